#include "proxy/http/common/ask.h"

#include <inttypes.h>
#include <stdckdint.h>
#include <stdio.h>

#include "proxy/http/syntax/sf.h"
#include "proxy/text/moment.h"

#define VALUE_MAX 36u        /* Every valid value of a parameter has fewer bytes. */
#define COUNT_MAX 999999999u /* A larger number is not accepted as a count of replicas. */

static bool parse_consistency_level(struct quo_slice name, enum quo_level *ret,
                                    struct quo_problem *problem)
{
    if (quo_level_parse(name, ret))
        return true;
    return QUO_FAIL(problem, QUO_PROBLEM_BAD_CONSISTENCY,
                    "There is no level %s; the levels are eventual, session, bounded, quorum, "
                    "strong and all.",
                    QUO_QUOTE(name));
}

static bool set_consistency_level(struct quo_slice name, struct quo_ask *ask,
                                  struct quo_problem *problem)
{
    ask->has_level = parse_consistency_level(name, &ask->level, problem);
    return ask->has_level;
}

/* Returns the words to put before a number that may have saturated at UINT64_MAX. */
static const char *at_least_text_if_saturated(uint64_t number)
{
    return number == UINT64_MAX ? "at least " : "";
}

static bool set_duration_option(enum quo_parameter parameter, uint64_t ms, struct quo_ask *ask,
                                struct quo_problem *problem)
{
    const bool is_timeout = parameter == QUO_PARAMETER_TIMEOUT,
               is_within = parameter == QUO_PARAMETER_WITHIN;
    const uint32_t min = is_timeout ? QUO_TIMEOUT_MIN_MS : 1;
    const uint32_t max = is_timeout || is_within ? QUO_TIMEOUT_MAX_MS : QUO_STALE_MAX_MS;

    if (ms >= min && ms <= max) {
        *(is_timeout  ? &ask->timeout_ms
          : is_within ? &ask->within_ms
                      : &ask->stale_ms) = (uint32_t)ms;
        return true;
    }
    return QUO_FAIL(
        problem, QUO_PROBLEM_BAD_CONSISTENCY, "%s %s%" PRIu64 " ms%s; it must be from %u to %u ms.",
        is_timeout  ? "A timeout of"
        : is_within ? "within cannot be"
                    : "A max-stale of",
        at_least_text_if_saturated(ms), ms, is_within ? "" : " is not allowed", min, max);
}

static bool set_ttl(uint64_t ms, struct quo_ask *ask, struct quo_problem *problem)
{
    if (ms > 0 && ms <= QUO_TTL_MAX_MS) {
        ask->ttl_ms = ms;
        return true;
    }
    return QUO_FAIL(problem, QUO_PROBLEM_BAD_QUERY,
                    "A ttl of %s%" PRIu64 " ms is not allowed; it must be from 1ms to %" PRIu64
                    "d.",
                    at_least_text_if_saturated(ms), ms, (uint64_t)(QUO_TTL_MAX_MS / 86400000));
}

static void set_quorum_size(enum quo_parameter parameter, uint32_t count, struct quo_ask *ask)
{
    if (parameter == QUO_PARAMETER_R)
        ask->r = (int32_t)count;
    else if (parameter == QUO_PARAMETER_W)
        ask->w = (int32_t)count;
    else
        ask->dw = (int32_t)count;
}

static bool is_duration_option(enum quo_parameter parameter)
{
    return parameter == QUO_PARAMETER_TIMEOUT || parameter == QUO_PARAMETER_WITHIN ||
           parameter == QUO_PARAMETER_MAX_STALE;
}

/* Parses a duration such as "250ms" or "2s". All parameters but timeout and within also take "5m",
 * "1h" or "30d". All but ttl and wait also take a bare number of milliseconds. */
static bool parse_duration(struct quo_slice text, enum quo_parameter parameter, uint64_t *ret_ms)
{
    static const struct {
        const char *name;
        uint64_t ms;
    } units[] = {{"ms", 1}, {"s", 1000}, {"m", 60000}, {"h", 3600000}, {"d", 86400000}};
    const size_t unit_count =
        parameter == QUO_PARAMETER_TIMEOUT || parameter == QUO_PARAMETER_WITHIN ? 2
                                                                                : QUO_COUNT(units);
    uint64_t scale = parameter == QUO_PARAMETER_TTL || parameter == QUO_PARAMETER_WAIT ? 0 : 1;
    size_t digits = 0;
    uint64_t number;

    while (digits < text.len && text.data[digits] >= '0' && text.data[digits] <= '9')
        digits++;
    struct quo_slice unit = quo_slice(text.data + digits, text.len - digits);
    for (size_t i = 0; i < unit_count && unit.len > 0; i++) {
        if (quo_slice_equals_string(unit, units[i].name)) {
            scale = units[i].ms;
            unit.len = 0;
        }
    }
    if (unit.len > 0 || scale == 0 ||
        !quo_query_parse_number(quo_slice(text.data, digits), &number))
        return false;
    if (ckd_mul(ret_ms, number, scale))
        *ret_ms = UINT64_MAX;
    return true;
}

static bool parse_quorum_size(enum quo_parameter parameter, const struct quo_query_string *query,
                              struct quo_slice value, struct quo_ask *ask,
                              struct quo_problem *problem)
{
    uint64_t count;

    if (!quo_query_parse_number(value, &count))
        return quo_query_refuse_value(query, parameter, "a decimal number of replicas was expected",
                                      problem);
    if (count > COUNT_MAX)
        return quo_query_refuse_value(query, parameter, "there are not so many replicas", problem);
    set_quorum_size(parameter, (uint32_t)count, ask);
    return true;
}

static bool parse_timestamp(enum quo_parameter parameter, const struct quo_query_string *query,
                            struct quo_slice value, uint64_t *ret_ms, struct quo_problem *problem)
{
    uint64_t ms;

    if (!quo_moment_parse_rfc3339(value, &ms))
        return quo_query_refuse_value(
            query, parameter, "a moment like 2026-12-18T19:00:09.828Z was expected", problem);
    *ret_ms = QUO_MAX(ms, 1); /* 0 would mean that it was not given. */
    return true;
}

static bool parse_query_option(enum quo_parameter parameter, const struct quo_query_string *query,
                               struct quo_ask *ask, struct quo_problem *problem)
{
    uint8_t decoded[VALUE_MAX];
    struct quo_slice value;
    uint64_t ms;

    if (!quo_query_decode_value(query, parameter, decoded, sizeof decoded, &value, problem))
        return false;
    if (parameter == QUO_PARAMETER_LEVEL)
        return set_consistency_level(value, ask, problem);
    if (parameter == QUO_PARAMETER_ELSE)
        return parse_consistency_level(value, &ask->fallback, problem);
    if (is_duration_option(parameter)) {
        if (!parse_duration(value, parameter, &ms))
            return quo_query_refuse_value(
                query, parameter, "a duration like 250ms, 2s or 250 (milliseconds) was expected",
                problem);
        return set_duration_option(parameter, ms, ask, problem);
    }
    if (parameter == QUO_PARAMETER_SLOPPY) {
        ask->sloppy = quo_slice_equals_string(value, "1");
        return ask->sloppy || quo_slice_equals_string(value, "0") ||
               quo_query_refuse_value(query, parameter, "1 or 0 was expected", problem);
    }
    if (parameter == QUO_PARAMETER_TTL) {
        ask->never_expires = quo_slice_equals_string(value, "none");
        if (ask->never_expires)
            return true;
        if (!parse_duration(value, parameter, &ms))
            return quo_query_refuse_value(query, parameter,
                                          "a duration like 500ms, 30s, 5m, 12h or 30d was expected",
                                          problem);
        return set_ttl(ms, ask, problem);
    }
    if (parameter == QUO_PARAMETER_EXPIRES)
        return parse_timestamp(parameter, query, value, &ask->expires_ms, problem);
    if (parameter == QUO_PARAMETER_NOT_BEFORE)
        return parse_timestamp(parameter, query, value, &ask->period.not_before_ms, problem);
    if (parameter == QUO_PARAMETER_NOT_AFTER)
        return parse_timestamp(parameter, query, value, &ask->period.not_after_ms, problem);
    return parse_quorum_size(parameter, query, value, ask, problem);
}

bool quo_ask_parse_consistency_query(const struct quo_query_string *query, struct quo_ask *ret,
                                     struct quo_problem *problem)
{
    uint64_t rest = query->given & (QUO_PARAMETERS_OF_ASK | QUO_PARAMETERS_OF_PERIOD);
    struct quo_ask ask = QUO_ASK_NOTHING;

    for (int i = 0; rest != 0; i++, rest >>= 1) {
        if ((rest & 1) != 0 && !parse_query_option((enum quo_parameter)i, query, &ask, problem))
            return false;
    }
    *ret = ask;
    return true;
}

bool quo_ask_parse_long_poll_wait(const struct quo_query_string *query, uint32_t *ret_ms,
                                  struct quo_problem *problem)
{
    uint8_t decoded[VALUE_MAX];
    struct quo_slice value;
    uint64_t ms;

    if (!quo_query_decode_value(query, QUO_PARAMETER_WAIT, decoded, sizeof decoded, &value,
                                problem))
        return false;
    if (!parse_duration(value, QUO_PARAMETER_WAIT, &ms) || ms > QUO_WAIT_MAX_MS)
        return quo_query_refuse_value(query, QUO_PARAMETER_WAIT,
                                      "a duration like 500ms, 50s or 2m was expected, 5m at most",
                                      problem);
    *ret_ms = (uint32_t)ms;
    return true;
}

static bool parse_header_option(const struct quo_sf_parameter *member, uint64_t *seen,
                                struct quo_ask *ask, struct quo_problem *problem)
{
    const uint64_t others =
        QUO_PARAMETER_BIT(LEVEL) | QUO_PARAMETER_BIT(TTL) | QUO_PARAMETER_BIT(EXPIRES);
    const bool is_number = member->value.type == QUO_SF_INTEGER && member->value.integer >= 0;
    enum quo_parameter parameter;

    const char *quoted = QUO_QUOTE(member->key);
    if (!quo_parameter_find(member->key, &parameter) ||
        ((QUO_PARAMETERS_OF_ASK & ~others) >> parameter & 1) == 0)
        return QUO_FAIL(problem, QUO_PROBLEM_BAD_HEADER,
                        "Consistency has no parameter %s; there are r, w, dw, timeout, max-stale, "
                        "sloppy, else, "
                        "within.",
                        quoted);
    if (*seen & UINT64_C(1) << parameter)
        return QUO_FAIL(problem, QUO_PROBLEM_BAD_HEADER,
                        "The parameter %s of Consistency is given twice.", quoted);
    *seen |= UINT64_C(1) << parameter;
    if (parameter == QUO_PARAMETER_ELSE && member->value.type == QUO_SF_TOKEN)
        return parse_consistency_level(member->value.text, &ask->fallback, problem);
    if (parameter == QUO_PARAMETER_ELSE)
        return QUO_FAIL(problem, QUO_PROBLEM_BAD_HEADER,
                        "The parameter else of Consistency must be a level, as in else=eventual.");
    if (parameter == QUO_PARAMETER_SLOPPY && member->value.type == QUO_SF_BOOLEAN) {
        ask->sloppy = member->value.boolean;
        return true;
    }
    if (parameter == QUO_PARAMETER_SLOPPY)
        return QUO_FAIL(problem, QUO_PROBLEM_BAD_HEADER,
                        "The parameter sloppy of Consistency is there or not: it has no value.");
    if (is_number && is_duration_option(parameter))
        return set_duration_option(parameter, (uint64_t)member->value.integer, ask, problem);
    if (!is_number || member->value.integer > COUNT_MAX)
        return QUO_FAIL(problem, QUO_PROBLEM_BAD_HEADER,
                        "The parameter %s of Consistency must be a whole number%s.", quoted,
                        is_duration_option(parameter) ? " of milliseconds" : " of replicas");
    set_quorum_size(parameter, (uint32_t)member->value.integer, ask);
    return true;
}

/* Sets a bit in *ret_given for each parameter that the header has, and for its level. */
static bool parse_header(struct quo_slice field, struct quo_ask *ask, uint64_t *ret_given,
                         struct quo_problem *problem)
{
    struct quo_sf_item item;
    const char *why = NULL;
    size_t at = 0;

    if (!quo_sf_parse_item(field, &item, &at, &why))
        return QUO_FAIL(problem, QUO_PROBLEM_BAD_HEADER, "Consistency: %s at offset %zu.", why, at);
    if (item.value.type != QUO_SF_TOKEN && item.value.type != QUO_SF_NONE)
        return QUO_FAIL(
            problem, QUO_PROBLEM_BAD_HEADER,
            "Consistency must begin with a level or a parameter, as in strong;timeout=250 or r=2.");
    *ret_given = item.value.type == QUO_SF_TOKEN ? QUO_PARAMETER_BIT(LEVEL) : 0;
    if (*ret_given != 0 && !set_consistency_level(item.value.text, ask, problem))
        return false;
    for (size_t i = 0; i < item.count; i++) {
        if (!parse_header_option(&item.parameters[i], ret_given, ask, problem))
            return false;
    }
    return true;
}

/* Returns one of the `given` parameters on which the two differ, or NULL. */
static const char *find_conflict(const struct quo_ask *a, const struct quo_ask *b, uint64_t given)
{
    const bool differs[QUO_PARAMETER_COUNT] = {
        [QUO_PARAMETER_LEVEL] = a->level != b->level,
        [QUO_PARAMETER_R] = a->r != b->r,
        [QUO_PARAMETER_W] = a->w != b->w,
        [QUO_PARAMETER_DW] = a->dw != b->dw,
        [QUO_PARAMETER_TIMEOUT] = a->timeout_ms != b->timeout_ms,
        [QUO_PARAMETER_MAX_STALE] = a->stale_ms != b->stale_ms,
        [QUO_PARAMETER_SLOPPY] = a->sloppy != b->sloppy,
        [QUO_PARAMETER_ELSE] = a->fallback != b->fallback,
        [QUO_PARAMETER_WITHIN] = a->within_ms != b->within_ms,
    };

    for (int i = 0; given != 0; i++, given >>= 1) {
        if ((given & 1) != 0 && differs[i])
            return quo_parameter_name((enum quo_parameter)i);
    }
    return NULL;
}

bool quo_ask_add_consistency_header(struct quo_slice field, uint64_t in_query, struct quo_ask *ask,
                                    struct quo_problem *problem)
{
    struct quo_ask both = *ask;
    uint64_t in_header;

    if (!parse_header(field, &both, &in_header, problem))
        return false;
    const char *conflict = find_conflict(ask, &both, in_query & in_header);
    if (conflict != NULL)
        return QUO_FAIL(problem, QUO_PROBLEM_BAD_CONSISTENCY,
                        "The Consistency header and the query string say different things about "
                        "%s; give it in one of them.",
                        conflict);
    *ask = both;
    return true;
}

bool quo_ask_is_consistency_unset(const struct quo_ask *ask)
{
    struct quo_ask nothing = QUO_ASK_NOTHING;

    return quo_ask_is_same_consistency(ask, &nothing);
}

bool quo_ask_is_same_consistency(const struct quo_ask *a, const struct quo_ask *b)
{
    return a->has_level == b->has_level && (!a->has_level || a->level == b->level) &&
           a->r == b->r && a->w == b->w && a->dw == b->dw && a->timeout_ms == b->timeout_ms &&
           a->stale_ms == b->stale_ms && a->sloppy == b->sloppy && a->fallback == b->fallback &&
           a->within_ms == b->within_ms;
}

size_t quo_ask_format_consistency_query(const struct quo_ask *ask, char out[QUO_ASK_TEXT_MAX])
{
    char id[QUO_VERSION_TEXT + 1];
    int len = 0;

    out[0] = 0;
    if (!quo_version_is_none(ask->snapshot)) {
        quo_version_format(ask->snapshot, id);
        len += snprintf(out, QUO_ASK_TEXT_MAX, "snapshot=%s&", id);
    } else if (ask->has_level) {
        len += snprintf(out, QUO_ASK_TEXT_MAX, "level=%s&", quo_level_name(ask->level));
    }
    if (ask->r >= 0)
        len += snprintf(out + len, QUO_ASK_TEXT_MAX - (size_t)len, "r=%d&", ask->r);
    if (ask->timeout_ms != 0)
        len += snprintf(out + len, QUO_ASK_TEXT_MAX - (size_t)len, "timeout=%u&", ask->timeout_ms);
    if (ask->fallback != 0)
        len += snprintf(out + len, QUO_ASK_TEXT_MAX - (size_t)len, "else=%s&",
                        quo_level_name(ask->fallback));
    if (ask->within_ms != 0)
        len += snprintf(out + len, QUO_ASK_TEXT_MAX - (size_t)len, "within=%u&", ask->within_ms);
    return (size_t)len;
}
