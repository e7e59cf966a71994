#include "proxy/program/access_setting.h"

#include <stdlib.h>

#include "proxy/access/file/access_file.h"
#include "proxy/program/settings.h"
#include "quorate/log.h"

#define WHY_MAX 1024u

/* Rights to namespaces that are not there may be meant for later, or misspelt. */
static void warn_of_namespaces(const struct quo_identity *identity, const struct quo_map *map)
{
    char quoted[2 * QUO_NAME_MAX];

    for (uint32_t i = 0; i < identity->grant_count; i++) {
        const struct quo_grant *grant = &identity->grants[i];

        if (!grant->is_everywhere && quo_map_namespace(map, grant->ns) == NULL)
            quo_log(QUO_LOG_WARN, "access.unknown_namespace",
                    "identity=%s namespace=%s"
                    " do=\"correct the name, or add the namespace to the map\"",
                    identity->name, quo_log_quote(grant->ns, quoted, sizeof quoted));
    }
}

void quo_proxy_log_access(const struct quo_access *access, const struct quo_map *map)
{
    for (uint32_t i = 0; i < access->identity_count; i++)
        warn_of_namespaces(&access->identities[i], map);
    quo_log(QUO_LOG_INFO, "access.loaded", "identities=%u sha256=%s", access->identity_count,
            access->sha256);
}

static bool is_blank(const char *text)
{
    return text[strspn(text, " \t\r\n")] == '\0';
}

/* Elsewhere a blank variable counts as unset. Here somebody meant to name a file, and everybody
 * would be let in. */
struct quo_access *quo_proxy_read_access(const struct quo_program *program,
                                         const struct quo_map *map)
{
    const char *setting = quo_proxy_settings.access;
    const char *variable = getenv("QUORATE_PROXY_ACCESS");
    const bool is_open = strcmp(setting, "none") == 0;
    struct quo_access *access = NULL;
    char why[WHY_MAX];

    if (is_blank(setting))
        quo_program_refuse_setting(program, "access",
                                   "is blank: name a file, or say \"none\" to let everybody in");
    if (is_open && variable != NULL && is_blank(variable))
        quo_fail("QUORATE_PROXY_ACCESS: is blank: name a file, or say none to let everybody in");
    if (is_open)
        return NULL;
    if (quo_access_read(setting, &access, why, sizeof why) != QUO_OK)
        quo_fail("%s", why);
    quo_proxy_log_access(access, map);
    return access;
}
