/* Reads an identity's lists: its credentials, and what it may read and write. */
#include <stdarg.h>
#include <stdio.h>

#include "proxy/access/file/access_parts.h"

bool quo_access_fail_parse(const struct quo_access_reader *r, const config_setting_t *setting,
                           const char *format, ...)
{
    const unsigned line = setting != NULL ? config_setting_source_line(setting) : 1;
    const int len = snprintf(r->why, r->why_size, "%s:%u: ", r->path, line);
    va_list arguments;

    if (len < 0 || (size_t)len >= r->why_size)
        return false;
    va_start(arguments, format);
    vsnprintf(r->why + len, r->why_size - (size_t)len, format, arguments);
    va_end(arguments);
    return false;
}

bool quo_access_parse_list(const struct quo_access_reader *r, const config_setting_t *setting,
                           quo_access_take_fn *take, struct quo_access_identity *ret)
{
    const char *text = config_setting_get_string(setting);
    const int count = config_setting_length(setting);

    if (text != NULL)
        return take(r, setting, text, ret);
    if (!config_setting_is_array(setting) && !config_setting_is_list(setting))
        return quo_access_fail_parse(r, setting,
                                     "'%s' must be a list of texts: [ \"...\", \"...\" ]",
                                     config_setting_name(setting));
    if (count > (int)QUO_ACCESS_LIST_MAX)
        return quo_access_fail_parse(r, setting, "'%s' has more than %u texts",
                                     config_setting_name(setting), QUO_ACCESS_LIST_MAX);
    for (unsigned i = 0; i < (unsigned)count; i++) {
        const config_setting_t *at = config_setting_get_elem(setting, i);

        text = config_setting_get_string(at);
        if (text == NULL)
            return quo_access_fail_parse(r, at, "'%s' must have texts only: [ \"...\", \"...\" ]",
                                         config_setting_name(setting));
        if (!take(r, at, text, ret))
            return false;
    }
    return true;
}

/* Tokens */

static bool parse_sha256_hex(const char *text, uint8_t out[QUO_SHA256_SIZE])
{
    if (strlen(text) != 2 * QUO_SHA256_SIZE)
        return false;
    for (size_t i = 0; i < QUO_SHA256_SIZE; i++) {
        const int high = quo_hex_digit(text[2 * i]), low = quo_hex_digit(text[2 * i + 1]);

        if (high < 0 || low < 0)
            return false;
        out[i] = (uint8_t)(high << 4 | low);
    }
    return true;
}

/* The hash that sha256sum prints if the shell variable with the token was empty. */
static const uint8_t of_nothing[QUO_SHA256_SIZE] = {
    0xe3, 0xb0, 0xc4, 0x42, 0x98, 0xfc, 0x1c, 0x14, 0x9a, 0xfb, 0xf4, 0xc8, 0x99, 0x6f, 0xb9, 0x24,
    0x27, 0xae, 0x41, 0xe4, 0x64, 0x9b, 0x93, 0x4c, 0xa4, 0x95, 0x99, 0x1b, 0x78, 0x52, 0xb8, 0x55,
};

bool quo_access_parse_token(const struct quo_access_reader *r, const config_setting_t *at,
                            const char *text, struct quo_access_identity *ret)
{
    struct quo_access_file *file = r->file;
    struct quo_access_token *token = &file->tokens[file->access.token_count];

    /* The text may be the token itself, so the message does not repeat it. */
    if (!parse_sha256_hex(text, token->sha256))
        return quo_access_fail_parse(r, at,
                                     "a token stands here as its SHA-256, 64 hexadecimal digits: "
                                     "printf %%s \"$token\" | sha256sum");
    if (memcmp(token->sha256, of_nothing, sizeof of_nothing) == 0)
        return quo_access_fail_parse(r, at, "this is the SHA-256 of nothing: the token was empty");
    for (uint32_t i = 0; i < file->access.token_count; i++) {
        if (memcmp(file->tokens[i].sha256, token->sha256, QUO_SHA256_SIZE) == 0)
            return quo_access_fail_parse(r, at, "\"%s\" has this token already",
                                         file->tokens[i].of->name);
    }
    token->of = ret;
    file->access.token_count++;
    return true;
}

/* Certificates */

bool quo_access_parse_certificate(const struct quo_access_reader *r, const config_setting_t *at,
                                  const char *text, struct quo_access_identity *ret)
{
    struct quo_access_file *file = r->file;
    struct quo_access_certificate *certificate =
        &file->certificates[file->access.certificate_count];

    if (*text == '\0' || *text == '.' || strchr(text, '*') != NULL)
        return quo_access_fail_parse(
            r, at,
            "a certificate is given by one whole name that it was issued to, "
            "as in \"ops.example.com\"");
    for (uint32_t i = 0; i < file->access.certificate_count; i++) {
        if (strcmp(file->certificates[i].name, text) == 0)
            return quo_access_fail_parse(r, at, "\"%s\" has this certificate already",
                                         file->certificates[i].of->name);
    }
    *certificate = (struct quo_access_certificate){text, ret};
    file->access.certificate_count++;
    return true;
}

/* Rights */

static bool parse_grant(const struct quo_access_reader *r, const config_setting_t *at,
                        const char *text, enum quo_right right, struct quo_access_identity *ret)
{
    const char *slash = strchr(text, '/');
    const size_t ns_len = slash != NULL ? (size_t)(slash - text) : strlen(text);
    struct quo_grant grant = {
        .right = right,
        .is_everywhere = strcmp(text, "*") == 0,
        .text = quo_slice_of(text),
        .ns = quo_slice(text, ns_len),
        .prefix = quo_slice_of(slash != NULL ? slash + 1 : ""),
    };

    if (ns_len == 0)
        return quo_access_fail_parse(r, at,
                                     "a right names a namespace, and perhaps what keys begin with: "
                                     "\"default\", \"default/shop/\", or \"*\" for everything");
    if (!grant.is_everywhere &&
        (memchr(text, '*', ns_len) != NULL || text[strlen(text) - 1] == '*'))
        return quo_access_fail_parse(
            r, at,
            "leave the * out of \"%.64s\": a right is one to all keys that "
            "begin so, and \"*\" alone is one to everything",
            text);
    r->file->grants[r->file->grant_count++] = grant;
    ret->grant_count++;
    return true;
}

bool quo_access_parse_read_grant(const struct quo_access_reader *r, const config_setting_t *at,
                                 const char *text, struct quo_access_identity *ret)
{
    return parse_grant(r, at, text, QUO_RIGHT_READ, ret);
}

bool quo_access_parse_write_grant(const struct quo_access_reader *r, const config_setting_t *at,
                                  const char *text, struct quo_access_identity *ret)
{
    return parse_grant(r, at, text, QUO_RIGHT_WRITE, ret);
}
