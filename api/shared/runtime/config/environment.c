/* Reads settings from environment variables, and detects misspelled variable names. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "api/shared/runtime/config/internal.h"
#include "quorate/base.h"

#define NAME_MAX_BYTES 128u

/* For a Service "quorate-proxy" Kubernetes gives every container
 * QUORATE_PROXY_PORT=tcp://10.0.0.1:80, QUORATE_PROXY_SERVICE_HOST, QUORATE_PROXY_PORT_80_TCP_ADDR
 * and more. */
static bool is_kubernetes_address(const char *value)
{
    return strncmp(value, "tcp://", 6) == 0 || strncmp(value, "udp://", 6) == 0 ||
           strncmp(value, "sctp://", 7) == 0;
}

static bool is_kubernetes_variable(const char *name, const char *value)
{
    return is_kubernetes_address(value) || strstr(name, "_SERVICE_HOST") != NULL ||
           strstr(name, "_SERVICE_PORT") != NULL || strstr(name, "_TCP_") != NULL ||
           strstr(name, "_UDP_") != NULL || strstr(name, "_SCTP_") != NULL;
}

const char *quo_config_get_env_value(const struct quo_config_key *key)
{
    const char *text = key->environment != NULL ? getenv(key->environment) : NULL;
    if (text == NULL || text[strspn(text, " \t\r\n")] == '\0')
        return NULL;
    return key->type == QUO_CONFIG_NUMBER && is_kubernetes_address(text) ? NULL : text;
}

void quo_config_describe_value_source(const struct quo_config_key *key, const char *path, char *out,
                                      size_t size)
{
    if (quo_config_get_env_value(key) != NULL)
        snprintf(out, size, "%s", key->environment);
    else if (path != NULL)
        snprintf(out, size, "%s: %s", path, key->name);
    else
        snprintf(out, size, "%s", key->name);
}

/* Returns the prefix that all variables share, up to a "_": "QUORATE_PROXY_". */
static struct quo_slice common_env_var_prefix(const struct quo_config_key *keys, size_t count)
{
    const char *first = "";
    size_t len = 0;
    for (size_t i = 0; i < count; i++) {
        const char *name = keys[i].environment;
        if (name != NULL && *first == '\0') {
            first = name;
            len = strlen(first);
        }
        while (name != NULL && strncmp(name, first, len) != 0)
            len--;
    }
    while (len > 0 && first[len - 1] != '_')
        len--;
    return quo_slice(first, len);
}

/* Returns the Levenshtein distance of two names, using at most NAME_MAX_BYTES of `b`. */
static unsigned edit_distance(const char *a, const char *b)
{
    unsigned row[NAME_MAX_BYTES + 1];
    const size_t a_len = strlen(a), b_len = QUO_MIN(strlen(b), (size_t)NAME_MAX_BYTES);
    for (unsigned j = 0; j <= b_len; j++)
        row[j] = j;
    for (size_t i = 0; i < a_len; i++) {
        unsigned diagonal = row[0]++;
        for (size_t j = 0; j < b_len; j++) {
            const unsigned changed = diagonal + (a[i] != b[j]);
            diagonal = row[j + 1];
            row[j + 1] = QUO_MIN(changed, QUO_MIN(diagonal, row[j]) + 1);
        }
    }
    return row[b_len];
}

/* PORT is nearer to LISTEN_PORT than to NAME: a group that was left out counts as one mistake. */
static unsigned count_typos(const char *meant, const char *known)
{
    const size_t meant_len = strlen(meant), known_len = strlen(known);
    if (known_len > meant_len + 1 && known[known_len - meant_len - 1] == '_' &&
        strcmp(known + known_len - meant_len, meant) == 0)
        return 1;
    return edit_distance(meant, known);
}

/* Returns the known variable that is most like `name`, or NULL if `name` itself is known. */
static const char *find_closest_variable(const struct quo_config_key *keys, size_t count,
                                         size_t prefix, const char *name)
{
    const char *best = NULL;
    unsigned least = 0;
    for (size_t i = 0; i < count; i++) {
        if (keys[i].environment == NULL)
            continue;
        if (strcmp(keys[i].environment, name) == 0)
            return NULL;
        const unsigned found = count_typos(name + prefix, keys[i].environment + prefix);
        if (best == NULL || found < least) {
            best = keys[i].environment;
            least = found;
        }
    }
    return best;
}

void quo_config_find_unknown_env_vars(const struct quo_config_key *keys, size_t count,
                                      void (*found)(const char *variable, const char *nearest))
{
    const struct quo_slice prefix = common_env_var_prefix(keys, count);
    for (char **at = environ; prefix.len > 0 && at != NULL && *at != NULL; at++) {
        const char *equals = strchr(*at, '=');
        char name[NAME_MAX_BYTES];
        if (equals == NULL || strncmp(*at, (const char *)prefix.data, prefix.len) != 0)
            continue;
        snprintf(name, sizeof name, "%.*s",
                 (int)QUO_MIN(equals - *at, (ptrdiff_t)NAME_MAX_BYTES - 1), *at);
        const char *known = find_closest_variable(keys, count, prefix.len, name);
        if (known != NULL && !is_kubernetes_variable(name, equals + 1))
            found(name, known);
    }
}
