#include "proxy/http/common/query.h"

#include <stdckdint.h>
#include <stdio.h>

#include "proxy/text/percent.h"

#define LIST_MAX 384u /* The bytes for all names and their separators. */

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
    [QUO_PARAMETER_DESTROYED] = "destroyed",
    [QUO_PARAMETER_SNAPSHOT] = "snapshot",
    [QUO_PARAMETER_NAMESPACES] = "namespaces",
    [QUO_PARAMETER_KEEP] = "keep",
    [QUO_PARAMETER_ID] = "id",
    [QUO_PARAMETER_SINCE] = "since",
    [QUO_PARAMETER_NOT_BEFORE] = "not-before",
    [QUO_PARAMETER_NOT_AFTER] = "not-after",
    [QUO_PARAMETER_WHOLE] = "whole",
};

const char *quo_parameter_name(enum quo_parameter parameter)
{
    return names[parameter];
}

bool quo_parameter_find(struct quo_slice name, enum quo_parameter *ret)
{
    for (int i = 0; i < QUO_PARAMETER_COUNT; i++) {
        if (quo_slice_equals_string(name, names[i])) {
            *ret = (enum quo_parameter)i;
            return true;
        }
    }
    return false;
}

static bool refuse_unknown_parameter(struct quo_slice name, uint64_t allowed,
                                     struct quo_problem *problem)
{
    char list[LIST_MAX] = "";
    size_t len = 0;

    for (int i = 0; i < QUO_PARAMETER_COUNT; i++) {
        if ((allowed >> i & 1) != 0)
            len += (size_t)snprintf(list + len, sizeof list - len, "%s%s", len > 0 ? ", " : "",
                                    names[i]);
        QUO_INVARIANT(len < sizeof list);
    }
    return QUO_FAIL(problem, QUO_PROBLEM_BAD_QUERY,
                    "There is no query parameter %s here; there %s %s.", QUO_QUOTE(name),
                    (allowed & (allowed - 1)) != 0 ? "are" : "is", allowed != 0 ? list : "none");
}

/* Parses one name=value pair. */
static bool parse_name_value(struct quo_slice pair, uint64_t allowed,
                             struct quo_query_string *query, struct quo_problem *problem)
{
    struct quo_slice value = pair;
    const struct quo_slice name = quo_slice_split_first(&value, '=');
    enum quo_parameter parameter;

    if (!quo_parameter_find(name, &parameter) || (allowed >> parameter & 1) == 0)
        return refuse_unknown_parameter(name, allowed, problem);
    if (quo_query_has(query, parameter))
        return QUO_FAIL(problem, QUO_PROBLEM_BAD_QUERY, "The query parameter %s is given twice.",
                        names[parameter]);
    query->given |= UINT64_C(1) << parameter;
    query->values[parameter] = value;
    return true;
}

bool quo_query_parse(struct quo_slice text, uint64_t allowed, struct quo_query_string *ret,
                     struct quo_problem *problem)
{
    ret->given = 0;
    while (text.len > 0) {
        const struct quo_slice pair = quo_slice_split_first(&text, '&');

        if (pair.len > 0 && !parse_name_value(pair, allowed, ret, problem))
            return false;
    }
    return true;
}

bool quo_query_parse_only_parameter(struct quo_slice text, enum quo_parameter parameter,
                                    struct quo_query_string *ret, struct quo_problem *problem)
{
    ret->given = 0;
    while (text.len > 0) {
        const struct quo_slice pair = quo_slice_split_first(&text, '&');
        struct quo_slice value = pair;

        if (quo_slice_equals_string(quo_slice_split_first(&value, '='), names[parameter]) &&
            !parse_name_value(pair, UINT64_C(1) << parameter, ret, problem))
            return false;
    }
    return true;
}

bool quo_query_refuse_value(const struct quo_query_string *query, enum quo_parameter parameter,
                            const char *wanted, struct quo_problem *problem)
{
    return QUO_FAIL(problem, QUO_PROBLEM_BAD_QUERY, "%s=%s is not valid: %s.", names[parameter],
                    QUO_QUOTE(query->values[parameter]), wanted);
}

bool quo_query_decode_value(const struct quo_query_string *query, enum quo_parameter parameter,
                            uint8_t *out, size_t size, struct quo_slice *ret,
                            struct quo_problem *problem)
{
    const struct quo_slice value = query->values[parameter];
    size_t len, at;

    if (quo_percent_decode_form(value, out, size, &len, &at) != QUO_OK)
        return quo_query_refuse_value(query, parameter,
                                      "it is too long or has a broken percent-escape", problem);
    *ret = quo_slice(out, len);
    return true;
}

bool quo_query_parse_number(struct quo_slice text, uint64_t *ret)
{
    uint64_t value = 0;

    for (size_t i = 0; i < text.len; i++) {
        const uint8_t c = text.data[i];

        if (c < '0' || c > '9')
            return false;
        if (ckd_mul(&value, value, 10u) || ckd_add(&value, value, (uint64_t)(c - '0')))
            value = UINT64_MAX;
    }
    *ret = value;
    return text.len > 0;
}

bool quo_query_parse_bool(const struct quo_query_string *query, enum quo_parameter parameter,
                          bool *ret, struct quo_problem *problem)
{
    if (!quo_query_has(query, parameter))
        return true;
    *ret = quo_slice_equals_string(query->values[parameter], "1");
    return *ret || quo_slice_equals_string(query->values[parameter], "0") ||
           quo_query_refuse_value(query, parameter, "1 or 0 was expected", problem);
}

#define LIMIT_DIGITS_MAX 32u

static bool parse_limit(const struct quo_query_string *query, struct quo_paging *paging,
                        struct quo_problem *problem)
{
    uint8_t digits[LIMIT_DIGITS_MAX];
    struct quo_slice text;
    char wanted[64];
    uint64_t limit;

    if (!quo_query_decode_value(query, QUO_PARAMETER_LIMIT, digits, sizeof digits, &text, problem))
        return false;
    if (quo_query_parse_number(text, &limit) && limit >= 1 && limit <= QUO_SCAN_COUNT_MAX) {
        paging->limit = (uint32_t)limit;
        return true;
    }
    snprintf(wanted, sizeof wanted, "a number from 1 to %u was expected", QUO_SCAN_COUNT_MAX);
    return quo_query_refuse_value(query, QUO_PARAMETER_LIMIT, wanted, problem);
}

static bool parse_prefix(struct quo_slice text, struct quo_paging *paging,
                         struct quo_problem *problem)
{
    size_t at = 0;

    switch (quo_percent_decode_form(text, paging->prefix, sizeof paging->prefix,
                                    &paging->prefix_len, &at)) {
    case QUO_OK:
        return true;
    case QUO_MALFORMED:
        return QUO_FAIL(problem, QUO_PROBLEM_BAD_KEY,
                        "The percent-escape at offset %zu of the prefix is broken; "
                        "two hexadecimal digits must follow the '%%'.",
                        at);
    default:
        return QUO_FAIL(problem, QUO_PROBLEM_BAD_QUERY,
                        "The prefix has %zu bytes; keys have at most %u.", paging->prefix_len,
                        QUO_KEY_MAX);
    }
}

static struct quo_slice value_or_empty(const struct quo_query_string *query,
                                       enum quo_parameter parameter)
{
    return quo_query_has(query, parameter) ? query->values[parameter] : quo_slice(NULL, 0);
}

bool quo_paging_parse_query(const struct quo_query_string *query, struct quo_paging *ret,
                            struct quo_problem *problem)
{
    ret->limit = QUO_PAGE_DEFAULT;
    ret->cursor = value_or_empty(query, QUO_PARAMETER_CURSOR);
    ret->before = value_or_empty(query, QUO_PARAMETER_BEFORE);
    if (quo_query_has(query, QUO_PARAMETER_LIMIT) && !parse_limit(query, ret, problem))
        return false;
    return parse_prefix(value_or_empty(query, QUO_PARAMETER_PREFIX), ret, problem);
}

bool quo_paging_parse_values_option(const struct quo_query_string *query, bool *ret_values,
                                    bool *ret_bytes, struct quo_problem *problem)
{
    const struct quo_slice text = value_or_empty(query, QUO_PARAMETER_VALUES);

    *ret_bytes = quo_slice_equals_string(text, "bytes");
    *ret_values = *ret_bytes || quo_slice_equals_string(text, "1");
    return !quo_query_has(query, QUO_PARAMETER_VALUES) || *ret_values ||
           quo_slice_equals_string(text, "0") ||
           quo_query_refuse_value(query, QUO_PARAMETER_VALUES, "1, bytes or 0 was expected",
                                  problem);
}
