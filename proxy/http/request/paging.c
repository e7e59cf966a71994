#include "proxy/http/request/paging.h"

#include <stdio.h>

#include "proxy/text/percent.h"

#define LIMIT_DIGITS_MAX 32u

static bool set_limit(const struct quo_query_string *query, struct quo_paging *paging,
                      struct quo_problem *problem)
{
    uint8_t digits[LIMIT_DIGITS_MAX];
    struct quo_slice text;
    char wanted[64];
    uint64_t limit;

    if (!quo_query_word(query, QUO_PARAMETER_LIMIT, digits, sizeof digits, &text, problem))
        return false;
    if (quo_query_number(text, &limit) && limit >= 1 && limit <= QUO_SCAN_COUNT_MAX) {
        paging->limit = (uint32_t)limit;
        return true;
    }
    snprintf(wanted, sizeof wanted, "a number from 1 to %u was expected", QUO_SCAN_COUNT_MAX);
    return quo_query_refuse(QUO_PARAMETER_LIMIT, query->values[QUO_PARAMETER_LIMIT], wanted,
                            problem);
}

static bool set_prefix(struct quo_slice text, struct quo_paging *paging,
                       struct quo_problem *problem)
{
    size_t at = 0;

    switch (quo_percent_decode_form(text, paging->prefix, sizeof paging->prefix,
                                    &paging->prefix_len, &at)) {
    case QUO_OK:
        return true;
    case QUO_MALFORMED:
        quo_problem_set(problem, QUO_PROBLEM_BAD_KEY,
                        "The percent-escape at offset %zu of the prefix is broken; "
                        "two hexadecimal digits must follow the '%%'.",
                        at);
        return false;
    default:
        quo_problem_set(problem, QUO_PROBLEM_BAD_QUERY,
                        "The prefix has %zu bytes; keys have at most %u.", paging->prefix_len,
                        QUO_KEY_MAX);
        return false;
    }
}

static struct quo_slice value_of(const struct quo_query_string *query, enum quo_parameter parameter)
{
    return quo_query_has(query, parameter) ? query->values[parameter] : quo_slice(NULL, 0);
}

bool quo_paging_of_query(const struct quo_query_string *query, struct quo_paging *ret,
                         struct quo_problem *problem)
{
    ret->limit = QUO_PAGE_DEFAULT;
    ret->cursor = value_of(query, QUO_PARAMETER_CURSOR);
    ret->before = value_of(query, QUO_PARAMETER_BEFORE);
    if (quo_query_has(query, QUO_PARAMETER_LIMIT) && !set_limit(query, ret, problem))
        return false;
    return set_prefix(value_of(query, QUO_PARAMETER_PREFIX), ret, problem);
}

bool quo_paging_values(const struct quo_query_string *query, bool *ret_values, bool *ret_bytes,
                       struct quo_problem *problem)
{
    const struct quo_slice text = value_of(query, QUO_PARAMETER_VALUES);

    *ret_bytes = quo_slice_equal(text, quo_slice_of("bytes"));
    *ret_values = *ret_bytes || quo_slice_equal(text, quo_slice_of("1"));
    return !quo_query_has(query, QUO_PARAMETER_VALUES) || *ret_values ||
           quo_slice_equal(text, quo_slice_of("0")) ||
           quo_query_refuse(QUO_PARAMETER_VALUES, text, "1, bytes or 0 was expected", problem);
}
