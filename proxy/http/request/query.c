#include "proxy/http/request/query.h"

#include <stdio.h>

#include "proxy/text/percent.h"

#define LIST_MAX 256u /* of all names, with what stands between them */

static const char *const names[QUO_PARAMETER_COUNT] = {
    [QUO_PARAMETER_LEVEL] = "level",
    [QUO_PARAMETER_R] = "r",
    [QUO_PARAMETER_W] = "w",
    [QUO_PARAMETER_DW] = "dw",
    [QUO_PARAMETER_TIMEOUT] = "timeout",
    [QUO_PARAMETER_MAX_STALE] = "max-stale",
    [QUO_PARAMETER_SLOPPY] = "sloppy",
    [QUO_PARAMETER_ELSE] = "else",
    [QUO_PARAMETER_WITHIN] = "within",
    [QUO_PARAMETER_TTL] = "ttl",
    [QUO_PARAMETER_EXPIRES] = "expires",
    [QUO_PARAMETER_WAIT] = "wait",
    [QUO_PARAMETER_LIMIT] = "limit",
    [QUO_PARAMETER_PREFIX] = "prefix",
    [QUO_PARAMETER_CURSOR] = "cursor",
    [QUO_PARAMETER_BEFORE] = "before",
    [QUO_PARAMETER_AFTER] = "after",
    [QUO_PARAMETER_ORDER] = "order",
    [QUO_PARAMETER_VALUES] = "values",
    [QUO_PARAMETER_PARTITION] = "partition",
    [QUO_PARAMETER_PARTITIONS] = "partitions",
    [QUO_PARAMETER_NUMBERS] = "numbers",
    [QUO_PARAMETER_QUORUM] = "quorum",
    [QUO_PARAMETER_ATOMIC] = "atomic",
    [QUO_PARAMETER_AS] = "as",
};

const char *quo_parameter_name(enum quo_parameter parameter)
{
    return names[parameter];
}

bool quo_parameter_find(struct quo_slice name, enum quo_parameter *ret)
{
    for (int i = 0; i < QUO_PARAMETER_COUNT; i++) {
        if (quo_slice_equal(name, quo_slice_of(names[i]))) {
            *ret = (enum quo_parameter)i;
            return true;
        }
    }
    return false;
}

static bool refuse_name(struct quo_slice name, unsigned allowed, struct quo_problem *problem)
{
    char quoted[QUO_PROBLEM_QUOTE_MAX], list[LIST_MAX] = "";
    size_t len = 0;

    for (int i = 0; i < QUO_PARAMETER_COUNT; i++) {
        if ((allowed >> i & 1) != 0)
            len += (size_t)snprintf(list + len, sizeof list - len, "%s%s", len > 0 ? ", " : "",
                                    names[i]);
        QUO_INVARIANT(len < sizeof list);
    }
    quo_problem_set(problem, QUO_PROBLEM_BAD_QUERY,
                    "There is no query parameter %s here; there %s %s.",
                    quo_problem_quote(name, quoted), (allowed & (allowed - 1)) != 0 ? "are" : "is",
                    allowed != 0 ? list : "none");
    return false;
}

/* One name=value. */
static bool take_pair(struct quo_slice pair, unsigned allowed, struct quo_query_string *query,
                      struct quo_problem *problem)
{
    const uint8_t *equals = memchr(pair.data, '=', pair.len);
    const size_t len = equals != NULL ? (size_t)(equals - pair.data) : pair.len;
    const struct quo_slice name = quo_slice(pair.data, len);
    const size_t at = QUO_MIN(len + 1, pair.len);
    enum quo_parameter parameter;

    if (!quo_parameter_find(name, &parameter) || (allowed >> parameter & 1) == 0)
        return refuse_name(name, allowed, problem);
    if (quo_query_has(query, parameter)) {
        quo_problem_set(problem, QUO_PROBLEM_BAD_QUERY, "The query parameter %s is given twice.",
                        names[parameter]);
        return false;
    }
    query->given |= 1u << parameter;
    query->values[parameter] = quo_slice(pair.data + at, pair.len - at);
    return true;
}

/* Cuts off what stands before the next '&', which may be nothing. */
static struct quo_slice cut_pair(struct quo_slice *text)
{
    const uint8_t *amp = memchr(text->data, '&', text->len);
    const size_t len = amp != NULL ? (size_t)(amp - text->data) : text->len;
    const size_t cut = len + (amp != NULL);
    const struct quo_slice pair = quo_slice(text->data, len);

    *text = quo_slice(text->data + cut, text->len - cut);
    return pair;
}

bool quo_query_parse(struct quo_slice text, unsigned allowed, struct quo_query_string *ret,
                     struct quo_problem *problem)
{
    ret->given = 0;
    while (text.len > 0) {
        const struct quo_slice pair = cut_pair(&text);

        if (pair.len > 0 && !take_pair(pair, allowed, ret, problem))
            return false;
    }
    return true;
}

bool quo_query_parse_one(struct quo_slice text, enum quo_parameter parameter,
                         struct quo_query_string *ret, struct quo_problem *problem)
{
    const size_t len = strlen(names[parameter]);

    ret->given = 0;
    while (text.len > 0) {
        const struct quo_slice pair = cut_pair(&text);
        const bool is_it = pair.len >= len && memcmp(pair.data, names[parameter], len) == 0 &&
                           (pair.len == len || pair.data[len] == '=');

        if (is_it && !take_pair(pair, 1u << parameter, ret, problem))
            return false;
    }
    return true;
}

bool quo_query_refuse(enum quo_parameter parameter, struct quo_slice value, const char *wanted,
                      struct quo_problem *problem)
{
    char quoted[QUO_PROBLEM_QUOTE_MAX];

    quo_problem_set(problem, QUO_PROBLEM_BAD_QUERY, "%s=%s is not valid: %s.", names[parameter],
                    quo_problem_quote(value, quoted), wanted);
    return false;
}

bool quo_query_word(const struct quo_query_string *query, enum quo_parameter parameter,
                    uint8_t *out, size_t size, struct quo_slice *ret, struct quo_problem *problem)
{
    const struct quo_slice value = query->values[parameter];
    size_t len, at;

    if (quo_percent_decode_form(value, out, size, &len, &at) != QUO_OK)
        return quo_query_refuse(parameter, value, "it is too long or has a broken percent-escape",
                                problem);
    *ret = quo_slice(out, len);
    return true;
}

bool quo_query_number(struct quo_slice text, uint64_t *ret)
{
    uint64_t value = 0;

    for (size_t i = 0; i < text.len; i++) {
        const uint8_t c = text.data[i];

        if (c < '0' || c > '9')
            return false;
        if (__builtin_mul_overflow(value, 10u, &value) ||
            __builtin_add_overflow(value, (uint64_t)(c - '0'), &value))
            value = UINT64_MAX;
    }
    *ret = value;
    return text.len > 0;
}
