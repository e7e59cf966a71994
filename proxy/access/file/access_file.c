#include "proxy/access/file/access_file.h"

#include <errno.h>
#include <libconfig.h>
#include <stdio.h>
#include <stdlib.h>

#include "api/shared/runtime/config/parse.h"
#include "api/shared/runtime/config/scan.h"
#include "api/shared/runtime/read_file.h"
#include "proxy/access/file/access_parts.h"
#include "proxy/text/utf8.h"
#include "quorate/sha256.h"

/* Identities */

/* The anonymous identity is recognised by name, so that removing another identity's last token does
 * not make that one anonymous. */
static bool is_anonymous_identity(const struct quo_access_identity *identity)
{
    return strcmp(identity->name, "anyone") == 0;
}

static const char *get_identity_name(const config_setting_t *identity)
{
    const char *name;

    return config_setting_lookup_string(identity, "name", &name) == CONFIG_TRUE ? name : "";
}

static bool parse_identity_name(const struct quo_access_reader *r, const config_setting_t *identity,
                                struct quo_access_identity *ret)
{
    static const char allowed[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-@";

    ret->name = get_identity_name(identity);
    if (ret->name[0] == '\0')
        return quo_access_fail_parse(r, identity,
                                     "an identity needs a name: { name = \"shop\"; ... }");
    if (strlen(ret->name) > QUO_IDENTITY_NAME_MAX || ret->name[strspn(ret->name, allowed)] != '\0')
        return quo_access_fail_parse(r, config_setting_get_member(identity, "name"),
                                     "a name has 1 to %u letters, digits, '.', '_', '-' and '@'",
                                     QUO_IDENTITY_NAME_MAX);
    for (uint32_t i = 0; i < r->file->access.identity_count; i++) {
        if (strcmp(r->file->identities[i].name, ret->name) == 0)
            return quo_access_fail_parse(r, identity, "there is another identity \"%s\"",
                                         ret->name);
    }
    return true;
}

static bool parse_right(const struct quo_access_reader *r, const config_setting_t *setting,
                        enum quo_right right, struct quo_access_identity *ret)
{
    if (config_setting_type(setting) != CONFIG_TYPE_BOOL)
        return quo_access_fail_parse(r, setting, "'%s' must be true or false",
                                     config_setting_name(setting));
    if (config_setting_get_bool(setting) != 0)
        ret->rights |= right;
    return true;
}

static bool parse_rate_limit(const struct quo_access_reader *r, const config_setting_t *setting,
                             const char *unit, uint32_t max, uint32_t *ret)
{
    const int type = config_setting_type(setting);
    const long long rate = type == CONFIG_TYPE_INT || type == CONFIG_TYPE_INT64
                               ? config_setting_get_int64(setting)
                               : 0;

    if (rate < 1 || rate > max)
        return quo_access_fail_parse(
            r, setting,
            "'%s' must be a whole number of %s a second, 1 to %u; without one there is no limit",
            config_setting_name(setting), unit, max);
    *ret = (uint32_t)rate;
    return true;
}

static bool parse_identity_setting(const struct quo_access_reader *r,
                                   const config_setting_t *setting, struct quo_access_identity *ret)
{
    const char *name = config_setting_name(setting);

    if (strcmp(name, "name") == 0)
        return true;
    if (strcmp(name, "tokens") == 0)
        return quo_access_parse_list(r, setting, quo_access_parse_token, ret);
    if (strcmp(name, "certificate") == 0)
        return quo_access_parse_list(r, setting, quo_access_parse_certificate, ret);
    if (strcmp(name, "read") == 0)
        return quo_access_parse_list(r, setting, quo_access_parse_read_grant, ret);
    if (strcmp(name, "write") == 0)
        return quo_access_parse_list(r, setting, quo_access_parse_write_grant, ret);
    if (strcmp(name, "watch") == 0)
        return parse_right(r, setting, QUO_RIGHT_WATCH, ret);
    if (strcmp(name, "operate") == 0)
        return parse_right(r, setting, QUO_RIGHT_OPERATE, ret);
    if (strcmp(name, "grant") == 0)
        return parse_right(r, setting, QUO_RIGHT_GRANT, ret);
    if (strcmp(name, "rate") == 0)
        return parse_rate_limit(r, setting, "requests", QUO_ACCESS_RATE_MAX, &ret->rate);
    if (strcmp(name, "rate_bytes") == 0)
        return parse_rate_limit(r, setting, "bytes", INT32_MAX, &ret->rate_bytes);
    return quo_access_fail_parse(
        r, setting,
        "unknown key '%s'; an identity has name, tokens, certificate, read, "
        "write, watch, operate, grant, rate and rate_bytes",
        name);
}

static bool check_credentials(const struct quo_access_reader *r, const config_setting_t *setting,
                              const struct quo_access_identity *identity)
{
    const bool shows = config_setting_get_member(setting, "tokens") != NULL ||
                       config_setting_get_member(setting, "certificate") != NULL;

    if (is_anonymous_identity(identity) && shows)
        return quo_access_fail_parse(r, setting,
                                     "\"anyone\" is who shows nothing, and has no tokens and no "
                                     "certificate; choose another name");
    return is_anonymous_identity(identity) || shows ||
           quo_access_fail_parse(r, setting,
                                 "\"%s\" needs tokens or a certificate; only \"anyone\" has none",
                                 identity->name);
}

static bool parse_identity(const struct quo_access_reader *r, const config_setting_t *setting)
{
    struct quo_access_file *file = r->file;
    struct quo_access_identity *identity = &file->identities[file->access.identity_count];

    if (!config_setting_is_group(setting))
        return quo_access_fail_parse(r, setting,
                                     "an identity is a group: { name = \"shop\"; ... }");
    if (!parse_identity_name(r, setting, identity) || !check_credentials(r, setting, identity))
        return false;
    identity->grants = &file->grants[file->grant_count];
    identity->meter = calloc(1, sizeof *identity->meter);
    if (identity->meter == NULL)
        return quo_access_fail_parse(r, setting, "out of memory");
    file->access.identity_count++;
    if (is_anonymous_identity(identity))
        file->access.anyone = identity;
    for (unsigned i = 0; i < (unsigned)config_setting_length(setting); i++) {
        if (!parse_identity_setting(r, config_setting_get_elem(setting, i), identity))
            return false;
    }
    if (!quo_identity_has_right(identity, QUO_RIGHT_GRANT))
        return true;
    if (is_anonymous_identity(identity))
        return quo_access_fail_parse(r, setting, "\"anyone\" cannot have the right grant");
    return (identity->rate == 0 && identity->rate_bytes == 0) ||
           quo_access_fail_parse(r, setting,
                                 "\"%s\" cannot have both grant and a rate, which it could "
                                 "escape with a new token",
                                 identity->name);
}

/* The file */

/* Returns an upper bound for the number of strings in all lists of all identities. */
static size_t count_list_strings(const config_setting_t *identities)
{
    size_t count = 0;

    for (unsigned i = 0; i < (unsigned)config_setting_length(identities); i++) {
        const config_setting_t *identity = config_setting_get_elem(identities, i);

        for (unsigned j = 0; j < (unsigned)config_setting_length(identity); j++)
            count += (size_t)config_setting_length(config_setting_get_elem(identity, j)) + 1;
    }
    return count;
}

static bool allocate_tables(struct quo_access_file *file, size_t identities, size_t texts)
{
    file->identities = calloc(identities + 1, sizeof *file->identities);
    file->grants = calloc(texts + 1, sizeof *file->grants);
    file->tokens = calloc(texts + 1, sizeof *file->tokens);
    file->certificates = calloc(texts + 1, sizeof *file->certificates);
    file->access.identities = file->identities;
    file->access.tokens = file->tokens;
    file->access.certificates = file->certificates;
    return file->identities != NULL && file->grants != NULL && file->tokens != NULL &&
           file->certificates != NULL;
}

static int compare_token_hashes(const void *a, const void *b)
{
    return memcmp(((const struct quo_access_token *)a)->sha256,
                  ((const struct quo_access_token *)b)->sha256, QUO_SHA256_SIZE);
}

static bool parse_all_identities(const struct quo_access_reader *r)
{
    struct quo_access_file *file = r->file;
    const config_setting_t *root = config_root_setting(&file->config);
    const config_setting_t *identities = config_setting_get_member(root, "identities");

    for (unsigned i = 0; i < (unsigned)config_setting_length(root); i++) {
        const config_setting_t *setting = config_setting_get_elem(root, i);

        if (setting != identities)
            return quo_access_fail_parse(r, setting, "unknown key '%s'; there is 'identities' only",
                                         config_setting_name(setting));
    }
    if (identities == NULL || !config_setting_is_list(identities))
        return quo_access_fail_parse(r, identities,
                                     "there must be a list: identities = ( { ... }, { ... } );");
    if (config_setting_length(identities) > (int)QUO_IDENTITIES_MAX)
        return quo_access_fail_parse(r, identities, "there are more than %u identities",
                                     QUO_IDENTITIES_MAX);
    if (!allocate_tables(file, (size_t)config_setting_length(identities),
                         count_list_strings(identities)))
        return quo_access_fail_parse(r, identities, "out of memory");
    for (unsigned i = 0; i < (unsigned)config_setting_length(identities); i++) {
        if (!parse_identity(r, config_setting_get_elem(identities, i)))
            return false;
    }
    qsort(file->tokens, file->access.token_count, sizeof *file->tokens, compare_token_hashes);
    return true;
}

/* libconfig ends a string at a zero byte, and the shorter prefix would grant more. */
static bool has_nul_escape(struct quo_slice line)
{
    for (size_t i = 0; i + 4 <= line.len; i++) {
        if (line.data[i] != '\\')
            continue;
        if (memcmp(line.data + i, "\\x00", 4) == 0)
            return true;
        i++;
    }
    return false;
}

/* Refuses text that libconfig would read differently from how it looks. */
static bool check_text_encoding(const struct quo_access_reader *r, const char *text)
{
    const char *trouble = NULL;
    unsigned number = 0;

    for (; *text != '\0' && trouble == NULL; number++) {
        const struct quo_slice line = quo_slice(text, strcspn(text, "\n"));

        if (!quo_utf8_is_valid(line))
            trouble = "there are bytes that are not UTF-8: save the file as UTF-8, and write other "
                      "bytes of a key as \\xHH";
        else if (has_nul_escape(line))
            trouble = "\\x00 cannot be part of a text here";
        text += line.len + (text[line.len] != '\0');
    }
    if (trouble != NULL)
        snprintf(r->why, r->why_size, "%s:%u: %s", r->path, number, trouble);
    return trouble == NULL;
}

static bool parse_access_file(const struct quo_access_reader *r, struct quo_slice bytes)
{
    config_t *config = &r->file->config;
    const char *trouble;
    char cause[256];
    unsigned line = 0;
    const struct quo_slice text = quo_text_of_file(bytes, &trouble);

    if (trouble != NULL) {
        snprintf(r->why, r->why_size, "%s:1: %s", r->path, trouble);
        return false;
    }
    if (quo_config_scan((const char *)text.data, text.len, &line, &trouble) != QUO_OK) {
        snprintf(r->why, r->why_size, "%s:%u: %s", r->path, line, trouble);
        return false;
    }
    line = quo_config_find_joined((const char *)text.data);
    if (line != 0) {
        snprintf(r->why, r->why_size, "%s:%u: a comma is missing before this text", r->path, line);
        return false;
    }
    if (!check_text_encoding(r, (const char *)text.data))
        return false;
    if (!quo_config_parse(config, (const char *)text.data, &line, cause, sizeof cause)) {
        snprintf(r->why, r->why_size, "%s:%u: %s", r->path, line, cause);
        return false;
    }
    return parse_all_identities(r);
}

enum quo_status quo_access_parse(const char *path, struct quo_slice bytes, struct quo_access **ret,
                                 char *why, size_t why_size)
{
    struct quo_access_file *file = calloc(1, sizeof *file);
    const struct quo_access_reader r = {file, path, why, why_size};
    uint8_t sha256[QUO_SHA256_SIZE];

    if (file == NULL || !quo_sha256(bytes, sha256)) {
        free(file);
        snprintf(why, why_size, "%s: out of memory", path);
        return QUO_NO_MEMORY;
    }
    for (size_t i = 0; i < sizeof sha256; i++)
        snprintf(file->access.sha256 + 2 * i, 3, "%02x", sha256[i]);
    file->access.digest = quo_get_u64(sha256);
    config_init(&file->config);
    if (!parse_access_file(&r, bytes)) {
        quo_access_free(&file->access);
        return QUO_INVALID;
    }
    *ret = &file->access;
    return QUO_OK;
}

enum quo_status quo_access_read_file(const char *path, struct quo_access **ret, char *why,
                                     size_t why_size)
{
    char *bytes = NULL;
    size_t len = 0;
    enum quo_status status = quo_read_file(path, QUO_ACCESS_FILE_MAX, &bytes, &len);

    if (status == QUO_TOO_LARGE)
        snprintf(why, why_size, "%s: larger than %u bytes", path, QUO_ACCESS_FILE_MAX);
    else if (status != QUO_OK)
        snprintf(why, why_size, "%s: %s", path, strerror(errno));
    if (status != QUO_OK)
        return QUO_INVALID;
    status = quo_access_parse(path, quo_slice(bytes, len), ret, why, why_size);
    free(bytes);
    return status;
}

static struct quo_access_file *file_of_access(struct quo_access *access)
{
    return QUO_CONTAINER_OF(access, struct quo_access_file, access);
}

void quo_access_inherit_rate_meters(struct quo_access *next, struct quo_access *before)
{
    for (uint32_t i = 0; i < next->identity_count; i++) {
        struct quo_access_identity *mine = &file_of_access(next)->identities[i];

        for (uint32_t j = 0; j < before->identity_count; j++) {
            if (strcmp(before->identities[j].name, mine->name) != 0)
                continue;
            free(mine->meter);
            mine->meter = before->identities[j].meter;
            file_of_access(before)->identities[j].is_succeeded = true;
        }
    }
}

void quo_access_free(struct quo_access *access)
{
    struct quo_access_file *file;

    if (access == NULL)
        return;
    file = file_of_access(access);
    for (uint32_t i = 0; i < access->identity_count; i++) {
        if (!file->identities[i].is_succeeded)
            free(file->identities[i].meter);
    }
    free(file->identities);
    free(file->grants);
    free(file->tokens);
    free(file->certificates);
    config_destroy(&file->config);
    free(file);
}
