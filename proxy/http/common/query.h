/* All routes that have parameters parse their query string with these pure functions.
 *
 *   ?prefix=old+stuff%2F&limit=100&level=quorum
 *
 * A '+' means a space, as HTML forms and most libraries write it; a real plus is %2B. (In a path, a
 * plus is a plus.) Unknown and repeated parameters are refused. Whether a value may be empty
 * depends on the parameter: an empty prefix or cursor is fine, an empty level is not.
 */
#ifndef QUORATE_HTTP_COMMON_QUERY_H
#define QUORATE_HTTP_COMMON_QUERY_H

#include "proxy/http/common/problem.h"

enum quo_parameter {
    QUO_PARAMETER_LEVEL,
    QUO_PARAMETER_R,
    QUO_PARAMETER_W,
    QUO_PARAMETER_DW,
    QUO_PARAMETER_TIMEOUT,
    QUO_PARAMETER_MAX_STALE,
    QUO_PARAMETER_SLOPPY,
    QUO_PARAMETER_ELSE,
    QUO_PARAMETER_WITHIN,
    QUO_PARAMETER_TTL,
    QUO_PARAMETER_EXPIRES,
    QUO_PARAMETER_WAIT,
    QUO_PARAMETER_LIMIT,
    QUO_PARAMETER_PREFIX,
    QUO_PARAMETER_CURSOR,
    QUO_PARAMETER_BEFORE,
    QUO_PARAMETER_AFTER,
    QUO_PARAMETER_ORDER,
    QUO_PARAMETER_VALUES,
    QUO_PARAMETER_PARTITION,
    QUO_PARAMETER_PARTITIONS,
    QUO_PARAMETER_NUMBERS,
    QUO_PARAMETER_QUORUM,
    QUO_PARAMETER_ATOMIC,
    QUO_PARAMETER_AS,
    QUO_PARAMETER_DESTROYED,
    QUO_PARAMETER_SNAPSHOT,
    QUO_PARAMETER_NAMESPACES,
    QUO_PARAMETER_KEEP,
    QUO_PARAMETER_ID,
    QUO_PARAMETER_SINCE,
    QUO_PARAMETER_NOT_BEFORE,
    QUO_PARAMETER_NOT_AFTER,
    QUO_PARAMETER_WHOLE,
    QUO_PARAMETER_COUNT
};

static_assert(QUO_PARAMETER_COUNT <= 64, "each parameter has a bit in a mask");

#define QUO_PARAMETER_BIT(name) (UINT64_C(1) << QUO_PARAMETER_##name)
/* The parameters that make up struct quo_ask. */
#define QUO_PARAMETERS_OF_ASK                                                                      \
    (QUO_PARAMETER_BIT(LEVEL) | QUO_PARAMETER_BIT(R) | QUO_PARAMETER_BIT(W) |                      \
     QUO_PARAMETER_BIT(DW) | QUO_PARAMETER_BIT(TIMEOUT) | QUO_PARAMETER_BIT(MAX_STALE) |           \
     QUO_PARAMETER_BIT(SLOPPY) | QUO_PARAMETER_BIT(ELSE) | QUO_PARAMETER_BIT(WITHIN) |             \
     QUO_PARAMETER_BIT(TTL) | QUO_PARAMETER_BIT(EXPIRES))
/* Writes of data take these as well. */
#define QUO_PARAMETERS_OF_PERIOD (QUO_PARAMETER_BIT(NOT_BEFORE) | QUO_PARAMETER_BIT(NOT_AFTER))

struct quo_query_string {
    uint64_t given; /* A bit for each parameter that is given. Other values are not set. */
    struct quo_slice values[QUO_PARAMETER_COUNT]; /* Borrowed, and not yet decoded. */
};

/* Returns the name in static storage. */
const char *quo_parameter_name(enum quo_parameter parameter);
/* Returns false, *ret untouched, for an unknown name. */
bool quo_parameter_find(struct quo_slice name, enum quo_parameter *ret);

/* Splits the text after the '?'. `allowed` is a bit mask. Returns false with BAD_QUERY. */
bool quo_query_parse(struct quo_slice text, uint64_t allowed, struct quo_query_string *ret,
                     struct quo_problem *problem);

/* Works like quo_query_parse, but ignores all other parameters, as health checks may send any. */
bool quo_query_parse_only_parameter(struct quo_slice text, enum quo_parameter parameter,
                                    struct quo_query_string *ret, struct quo_problem *problem);

static inline bool quo_query_has(const struct quo_query_string *query, enum quo_parameter parameter)
{
    return (query->given >> parameter & 1) != 0;
}

/* Decodes the value of a parameter, which must be given. `size` must be enough for every valid
 * value. Returns false with a BAD_QUERY problem. */
bool quo_query_decode_value(const struct quo_query_string *query, enum quo_parameter parameter,
                            uint8_t *out, size_t size, struct quo_slice *ret,
                            struct quo_problem *problem);

/* Refuses a value: "NAME=VALUE is not valid: WANTED." Returns false. */
bool quo_query_refuse_value(const struct quo_query_string *query, enum quo_parameter parameter,
                            const char *wanted, struct quo_problem *problem);

/* Parses decimal digits, saturating at UINT64_MAX. Returns false for any other text. */
bool quo_query_parse_number(struct quo_slice text, uint64_t *ret);

/* Reads 1 or 0, if the parameter is given. Returns false with a BAD_QUERY problem. */
bool quo_query_parse_bool(const struct quo_query_string *query, enum quo_parameter parameter,
                          bool *ret, struct quo_problem *problem);

/* The query parameters of a request for a page, apart from its consistency. For example:
 *
 *   ?prefix=user%2F&limit=100&cursor=...&level=quorum
 */

struct quo_paging {
    uint32_t limit; /* From 1 to QUO_SCAN_COUNT_MAX; the default is QUO_PAGE_DEFAULT. */
    size_t prefix_len;
    struct quo_slice cursor, before; /* Borrowed and not decoded; empty if not given. */
    uint8_t prefix[QUO_KEY_MAX];     /* Already decoded. */
};

/* Reads the paging parameters of a query. Returns true with *ret, or false with BAD_QUERY or, for
 * the prefix, BAD_KEY. */
bool quo_paging_parse_query(const struct quo_query_string *query, struct quo_paging *ret,
                            struct quo_problem *problem);

/* Reads `values`, if it is given: "1" for values as they are easiest to read, "bytes" for values as
 * text or base64, "0" for none. Returns false with a BAD_QUERY problem. */
bool quo_paging_parse_values_option(const struct quo_query_string *query, bool *ret_values,
                                    bool *ret_bytes, struct quo_problem *problem);

#endif
