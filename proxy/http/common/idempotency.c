/* Inlined so that this object needs no symbol of a library. */
#define XXH_INLINE_ALL
#include <xxhash.h>

#include "proxy/http/common/parsed.h"
#include "proxy/http/syntax/sf.h"

static bool refuse(struct quo_slice field, const char *why, struct quo_problem *problem)
{
    return QUO_FAIL(problem, QUO_PROBLEM_BAD_HEADER, "Idempotency-Key: %s %s.", QUO_QUOTE(field),
                    why);
}

/* Takes the escapes out of a String. Requires room for `text`. Returns the length. */
static size_t unescape(struct quo_slice text, uint8_t *out)
{
    size_t len = 0;

    for (size_t i = 0; i < text.len; i++) {
        if (text.data[i] == '\\')
            i++;
        out[len++] = text.data[i];
    }
    return len;
}

static bool too_long(size_t len, struct quo_problem *problem)
{
    return QUO_FAIL_FOR_SIZE(problem, len, QUO_IDEMPOTENCY_KEY_MAX, QUO_PROBLEM_BAD_HEADER,
                             "Idempotency-Key has %zu characters; at most %u are allowed.", len,
                             QUO_IDEMPOTENCY_KEY_MAX);
}

static bool parse_string(struct quo_slice field, uint8_t *out, struct quo_slice *ret,
                         struct quo_problem *problem)
{
    uint8_t key[2 * QUO_IDEMPOTENCY_KEY_MAX];
    struct quo_sf_item item;
    const char *why = NULL;
    size_t at = 0, len;

    if (!quo_sf_parse_item(field, &item, &at, &why) || item.count > 0)
        return refuse(field, "is not a single string", problem);
    if (item.value.text.len == 0)
        return refuse(field, "is empty", problem);
    if (item.value.text.len > sizeof key)
        return too_long(item.value.text.len, problem);
    len = unescape(item.value.text, key);
    if (len > QUO_IDEMPOTENCY_KEY_MAX)
        return too_long(len, problem);
    *ret = quo_slice_copy(out, quo_slice(key, len));
    return true;
}

bool quo_idempotency_parse_text(const struct quo_http_request *request,
                                uint8_t out[QUO_IDEMPOTENCY_KEY_MAX], struct quo_slice *ret,
                                struct quo_problem *problem)
{
    const struct quo_http_header *header = quo_request_header(request, "idempotency-key");
    struct quo_slice field = header->value;

    if (quo_request_header_count(request, "idempotency-key") > 1)
        return refuse(field, "is not the only one", problem);
    if (field.len > 0 && field.data[0] == '"')
        return parse_string(field, out, ret, problem);
    if (field.len > QUO_IDEMPOTENCY_KEY_MAX)
        return too_long(field.len, problem);
    if (!quo_is_token(field, QUO_IDEMPOTENCY_KEY_MAX))
        return refuse(field, "is neither a string in quotes nor a token", problem);
    *ret = quo_slice_copy(out, field);
    return true;
}

bool quo_idempotency_parse(const struct quo_http_request *request, struct quo_opid *ret,
                           struct quo_problem *problem)
{
    uint8_t bytes[QUO_IDEMPOTENCY_KEY_MAX];
    struct quo_slice key;

    if (!quo_idempotency_parse_text(request, bytes, &key, problem))
        return false;
    *ret = quo_opid_of_key(key);
    return true;
}

/* Every part with its length, so that no two requests run together. */
static void add_number(XXH3_state_t *state, uint64_t number)
{
    uint8_t bytes[8];

    quo_put_u64(bytes, number);
    XXH3_64bits_update(state, bytes, sizeof bytes);
}

static void add_bytes(XXH3_state_t *state, struct quo_slice bytes)
{
    add_number(state, bytes.len);
    if (bytes.len > 0)
        XXH3_64bits_update(state, bytes.data, bytes.len);
}

static void add_conditions(XXH3_state_t *state, const struct quo_write *write)
{
    add_number(state, (uint64_t)write->condition);
    add_number(state, write->tag_count);
    for (size_t i = 0; i < write->tag_count; i++) {
        add_number(state, write->tags[i].hlc);
        add_number(state, write->tags[i].node);
    }
}

static void add_counter(XXH3_state_t *state, const struct quo_write *write)
{
    add_number(state, (uint64_t)write->by);
    add_number(state, write->has_min);
    add_number(state, write->has_min ? (uint64_t)write->min : 0);
    add_number(state, write->has_max);
    add_number(state, write->has_max ? (uint64_t)write->max : 0);
}

/* What the digest calls a method. */
static uint64_t method_code(enum quo_method method)
{
    switch (method) {
    case QUO_METHOD_PUT:
        return 1;
    case QUO_METHOD_DELETE:
        return 2;
    case QUO_METHOD_PATCH:
        return 3;
    case QUO_METHOD_POST:
        return 4;
    default:
        QUO_UNREACHABLE();
    }
}

/* The digest only catches a client that reuses its own Idempotency-Key for another request. With a
 * collision, that client gets the first answer again instead of an error, and nothing is written.
 */
uint64_t quo_idempotency_digest(const struct quo_parsed *parsed, struct quo_slice body)
{
    XXH3_state_t state;

    XXH3_INITSTATE(&state);
    XXH3_64bits_reset(&state);
    add_number(&state, method_code(parsed->method));
    add_conditions(&state, &parsed->write);
    if (parsed->method == QUO_METHOD_PUT || parsed->route == QUO_ROUTE_TIMELINE)
        add_bytes(&state, parsed->write.content_type);
    if (parsed->method == QUO_METHOD_PUT || parsed->method == QUO_METHOD_PATCH ||
        parsed->route == QUO_ROUTE_TIMELINE)
        add_bytes(&state, body);
    if (parsed->method == QUO_METHOD_POST)
        add_counter(&state, &parsed->write);
    if (parsed->ask.ttl_ms != 0)
        add_number(&state, parsed->ask.ttl_ms);
    if (parsed->ask.expires_ms != 0)
        add_number(&state, parsed->ask.expires_ms);
    return XXH3_64bits_digest(&state);
}
