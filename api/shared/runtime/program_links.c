/* Reads the settings in the group `cluster`, which configure TLS between members. */
#include <stdio.h>
#include <string.h>

#include "api/shared/runtime/reload.h"
#include "quorate/base.h"
#include "quorate/log.h"
#include "quorate/program.h"

#define WHY_MAX 2048u

static bool is_plain(const struct quo_program_links *links)
{
    return strcmp(links->tls, "local") == 0 || strcmp(links->tls, "off") == 0;
}

static void check_tls_file_setting(const struct quo_program *program,
                                   const struct quo_program_links *links, const char *name,
                                   const char *path)
{
    const bool is_off = is_plain(links);

    if (is_off && path[0] != '\0')
        quo_program_fail_on_setting(program, name,
                                    "has no effect while cluster.tls is %s: make that both or only",
                                    links->tls);
    if (!is_off && path[0] == '\0')
        quo_program_fail_on_setting(program, "cluster.tls", "is \"%s\", which needs %s", links->tls,
                                    name);
}

struct quo_member_tls *quo_program_load_link_tls(const struct quo_program *program,
                                                 const struct quo_program_links *links,
                                                 uint64_t replica)
{
    const struct quo_member_tls_options options = {
        .certificate = links->certificate,
        .key = links->key,
        .authority = links->authority,
        .replica = replica,
        .takes_plain = strcmp(links->tls, "both") == 0,
    };
    struct quo_member_tls *tls;
    char why[WHY_MAX];

    check_tls_file_setting(program, links, "cluster.certificate", links->certificate);
    check_tls_file_setting(program, links, "cluster.key", links->key);
    check_tls_file_setting(program, links, "cluster.authority", links->authority);
    if (is_plain(links))
        return NULL;
    if (quo_member_tls_new(&options, &tls, why, sizeof why) != QUO_OK)
        quo_fail("%s", why);
    return tls;
}

void quo_program_check_public_links(const char *tls, const char *host)
{
    if (strcmp(tls, "local") == 0)
        quo_fail("anybody who reaches this program's cluster port at %s could read and change "
                 "everything. Set cluster.tls to \"only\", with certificates as "
                 "deploy/docs/reference/tls.md says, or to \"off\" if a firewall keeps strangers "
                 "away",
                 host);
}

bool quo_program_reload_link_tls(struct quo_member_tls *tls)
{
    char why[WHY_MAX], quoted[2 * WHY_MAX];

    if (tls == NULL ||
        quo_reload_note(QUO_RELOAD_LINKS, quo_member_tls_reload(tls, why, sizeof why) == QUO_OK))
        return true;
    quo_log(QUO_LOG_ERROR, "tls.not_reloaded",
            "why=%s stays=\"what was read before\""
            " do=\"correct the files, and send SIGHUP again\"",
            quo_log_quote(quo_slice_of(why), quoted, sizeof quoted));
    return false;
}
