#include "proxy/http/syntax/headers.h"

#include <stdlib.h>
#include <strings.h>

#include "proxy/text/base64.h"
#include "quorate/limits.h"

struct quo_http_request *quo_request_copy(const struct quo_http_request *request, size_t *ret_size)
{
    size_t size = sizeof *request + request->header_count * sizeof *request->headers +
                  request->method.len + request->target.len + request->authority.len +
                  request->body.len;

    for (size_t i = 0; i < request->header_count; i++)
        size += request->headers[i].name.len + request->headers[i].value.len;
    *ret_size = size;
    struct quo_http_request *copy = malloc(size);
    if (copy == NULL)
        return NULL;
    struct quo_http_header *headers = (struct quo_http_header *)(copy + 1);
    uint8_t *at = (uint8_t *)(headers + request->header_count);
    *copy = *request;
    copy->headers = headers;
    for (size_t i = 0; i < request->header_count; i++) {
        headers[i].name = quo_slice_put(&at, request->headers[i].name);
        headers[i].value = quo_slice_put(&at, request->headers[i].value);
    }
    copy->method = quo_slice_put(&at, request->method);
    copy->target = quo_slice_put(&at, request->target);
    copy->authority = quo_slice_put(&at, request->authority);
    copy->body = quo_slice_put(&at, request->body);
    return copy;
}

size_t quo_request_header_count(const struct quo_http_request *request, const char *name)
{
    struct quo_slice wanted = quo_slice_of(name);
    size_t count = 0;

    for (size_t i = 0; i < request->header_count; i++)
        count += quo_slice_equal(request->headers[i].name, wanted);
    return count;
}

size_t quo_request_join_header_values(const struct quo_http_request *request, const char *name,
                                      char *out, size_t size)
{
    struct quo_slice wanted = quo_slice_of(name);
    size_t len = 0;

    for (size_t i = 0; i < request->header_count; i++) {
        const struct quo_http_header *header = &request->headers[i];

        if (!quo_slice_equal(header->name, wanted))
            continue;
        if (len > 0) {
            if (len < size)
                out[len] = ',';
            len++;
        }
        if (len < size && header->value.len > 0)
            memcpy(out + len, header->value.data, QUO_MIN(header->value.len, size - len));
        len += header->value.len;
    }
    return len;
}

struct quo_slice quo_request_traceparent(const struct quo_http_request *request)
{
    static const char zeros[] = "00-00000000000000000000000000000000-0000000000000000-00";
    const struct quo_http_header *header = quo_request_header(request, "traceparent");
    const struct quo_slice none = {NULL, 0};
    const size_t len = sizeof zeros - 1;

    if (header == NULL || header->value.len < len ||
        quo_request_header_count(request, "traceparent") > 1)
        return none;
    const uint8_t *text = header->value.data;
    for (size_t i = 0; i < len; i++) {
        const bool is_digit =
            (text[i] >= '0' && text[i] <= '9') || (text[i] >= 'a' && text[i] <= 'f');

        if (zeros[i] == '-' ? text[i] != '-' : !is_digit)
            return none;
    }
    /* Only later versions may have more fields. Version ff and ids of all zeros are forbidden. */
    if ((header->value.len > len && (text[len] != '-' || memcmp(text, "00", 2) == 0)) ||
        memcmp(text, "ff", 2) == 0 || memcmp(text + 3, zeros + 3, 32) == 0 ||
        memcmp(text + 36, zeros + 36, 16) == 0)
        return none;
    return quo_slice(text, len);
}

bool quo_is_token(struct quo_slice text, size_t max)
{
    if (text.len == 0 || text.len > max)
        return false;
    for (size_t i = 0; i < text.len; i++) {
        uint8_t c = text.data[i], lower = c | 0x20;
        bool alnum = (c >= '0' && c <= '9') || (lower >= 'a' && lower <= 'z' && c < 0x80);

        if (!alnum && (c == 0 || strchr("!#$%&'*+-.^_`|~", c) == NULL))
            return false;
    }
    return true;
}

bool quo_is_media_type(struct quo_slice field, const char *type)
{
    size_t len = strlen(type);

    if (field.len < len || strncasecmp((const char *)field.data, type, len) != 0)
        return false;
    while (len < field.len && (field.data[len] == ' ' || field.data[len] == '\t'))
        len++;
    return len == field.len || field.data[len] == ';';
}

/* Takes the text before the next `end` outside quotes and drops that byte, or else takes it all. */
static struct quo_slice cut_at_unquoted_delimiter(struct quo_slice *rest, uint8_t end)
{
    struct quo_slice taken = *rest;
    bool quoted = false;

    for (size_t i = 0; i < rest->len; i++) {
        uint8_t c = rest->data[i];

        if (quoted && c == '\\')
            i++;
        else if (c == '"')
            quoted = !quoted;
        else if (c == end && !quoted) {
            taken.len = i;
            *rest = quo_slice(rest->data + i + 1, rest->len - i - 1);
            return quo_slice_trim(taken, " \t");
        }
    }
    *rest = quo_slice(NULL, 0);
    return quo_slice_trim(taken, " \t");
}

static bool equals_any_case(struct quo_slice text, const char *word)
{
    return text.len == strlen(word) && strncasecmp((const char *)text.data, word, text.len) == 0;
}

/* Returns the value of a preference, without its quotes; empty if it is not there. */
static struct quo_slice find_preference(const struct quo_http_request *request, const char *wanted)
{
    for (size_t i = 0; i < request->header_count; i++) {
        struct quo_slice field = request->headers[i].value;

        if (!quo_slice_equals_string(request->headers[i].name, "prefer"))
            continue;
        while (field.len > 0) {
            struct quo_slice preference = cut_at_unquoted_delimiter(&field, ',');
            struct quo_slice value =
                cut_at_unquoted_delimiter(&preference, ';'); /* Parameters are ignored. */
            struct quo_slice name = cut_at_unquoted_delimiter(&value, '=');

            value = quo_slice_trim(value, " \t");
            if (value.len >= 2 && value.data[0] == '"' && value.data[value.len - 1] == '"')
                value = quo_slice(value.data + 1, value.len - 2);
            /* "If any preference is specified more than once, only the first is considered." */
            if (equals_any_case(name, wanted))
                return value;
        }
    }
    return quo_slice_of("");
}

bool quo_prefers_representation(const struct quo_http_request *request)
{
    return equals_any_case(find_preference(request, "return"), "representation");
}

bool quo_prefers_passive_session(const struct quo_http_request *request)
{
    return equals_any_case(find_preference(request, "session"), "passive");
}

bool quo_prefers_fence_check(const struct quo_http_request *request)
{
    return equals_any_case(find_preference(request, "check"), "fence");
}

static bool is_bearer_token_char(uint8_t c)
{
    const uint8_t lower = c | 0x20;

    return (c >= '0' && c <= '9') || (lower >= 'a' && lower <= 'z' && c < 0x80) ||
           (c != 0 && strchr("-._~+/=", c) != NULL);
}

/* Removes the scheme and the spaces after it. Returns false if the value has another scheme. */
static bool strip_auth_scheme(struct quo_slice *value, const char *scheme)
{
    size_t begin = strlen(scheme);

    if (value->len < begin || strncasecmp((const char *)value->data, scheme, begin) != 0)
        return false;
    while (begin < value->len && value->data[begin] == ' ')
        begin++;
    *value = quo_slice(value->data + begin, value->len - begin);
    return true;
}

static bool parse_bearer_token(struct quo_slice text, struct quo_slice *ret)
{
    for (size_t i = 0; i < text.len; i++) {
        if (!is_bearer_token_char(text.data[i]))
            return false;
    }
    *ret = text;
    return text.len >= QUO_BEARER_MIN && text.len <= QUO_BEARER_MAX;
}

bool quo_parse_bearer_authorization(struct quo_slice value, struct quo_slice *ret)
{
    return strip_auth_scheme(&value, "Bearer ") && parse_bearer_token(value, ret);
}

bool quo_parse_basic_auth_password(struct quo_slice value, uint8_t out[QUO_BASIC_MAX],
                                   struct quo_slice *ret)
{
    size_t len;

    if (!strip_auth_scheme(&value, "Basic ") || value.len > QUO_BASE64_SIZE(QUO_BASIC_MAX) ||
        !quo_base64_decode(value, out, &len))
        return false;
    const uint8_t *colon = memchr(out, ':', len);
    return colon != NULL &&
           parse_bearer_token(quo_slice(colon + 1, len - (size_t)(colon + 1 - out)), ret);
}
