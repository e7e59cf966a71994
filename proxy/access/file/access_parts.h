/* Declarations shared by the files that read the access file. */
#ifndef QUORATE_PROXY_ACCESS_PARTS_H
#define QUORATE_PROXY_ACCESS_PARTS_H

#include <libconfig.h>

#include "proxy/access/access.h"

/* A table with the memory that it points into. */
struct quo_access_file {
    struct quo_access access;
    config_t config; /* Owns all strings. */
    struct quo_access_identity *identities;
    struct quo_grant *grants;
    struct quo_access_token *tokens;
    struct quo_access_certificate *certificates;
    uint32_t grant_count;
};

struct quo_access_reader {
    struct quo_access_file *file;
    const char *path;
    char *why;
    size_t why_size;
};

/* Writes "file:line: what", with the line of `setting`, or 1 if it is NULL. Returns false. */
bool quo_access_fail_parse(const struct quo_access_reader *r, const config_setting_t *setting,
                           const char *format, ...) __attribute__((format(printf, 3, 4)));

/* Handles one string of a list. `at` gives the line for error messages. */
typedef bool quo_access_take_fn(const struct quo_access_reader *r, const config_setting_t *at,
                                const char *text, struct quo_access_identity *ret);
/* Calls `take` for each string of a list, or for a single string without brackets. */
bool quo_access_parse_list(const struct quo_access_reader *r, const config_setting_t *setting,
                           quo_access_take_fn *take, struct quo_access_identity *ret);

quo_access_take_fn quo_access_parse_token, quo_access_parse_certificate,
    quo_access_parse_read_grant, quo_access_parse_write_grant;

#endif
