/* These pure functions map the method and target of a request to a route in routes.def. */
#ifndef QUORATE_HTTP_COMMON_ROUTE_H
#define QUORATE_HTTP_COMMON_ROUTE_H

#include "proxy/http/common/problem.h"
#include "proxy/text/words.h"
#include "quorate/cluster.h"

enum quo_method {
    QUO_METHOD_GET = 1u << 0,
    QUO_METHOD_HEAD = 1u << 1,
    QUO_METHOD_PUT = 1u << 2,
    QUO_METHOD_DELETE = 1u << 3,
    QUO_METHOD_PATCH = 1u << 4,
    QUO_METHOD_POST = 1u << 5,
    QUO_METHOD_OPTIONS = 1u << 6, /* Every route allows it. */
    QUO_METHOD_OTHER = 1u << 7,
};

#define QUO_METHODS_READ (QUO_METHOD_GET | QUO_METHOD_HEAD)

enum quo_route {
    QUO_ROUTE_NONE = 0,
#define QUO_ROUTE(name, pattern, methods, access, handler, text) QUO_ROUTE_##name,
#include "proxy/http/routes.def"
#undef QUO_ROUTE
    QUO_ROUTE_COUNT
};

/* The access that a route requires; see routes.def. */
enum quo_route_access {
    QUO_ROUTE_IS_OPEN = 1,
    QUO_ROUTE_IS_KNOWN,
    QUO_ROUTE_IS_READER,
    QUO_ROUTE_IS_DATA,
    QUO_ROUTE_IS_CLUSTER,
    QUO_ROUTE_IS_TOKENS,
    QUO_ROUTE_IS_BACKUPS,
};

#define QUO_CAPTURES_MAX 3u

struct quo_target {
    enum quo_route route;
    struct quo_slice path;                       /* The path without scheme and authority. */
    struct quo_slice query;                      /* The text after the '?'. */
    struct quo_slice captures[QUO_CAPTURES_MAX]; /* The pattern's {x} parts, not decoded. */
};

/* Returns QUO_METHOD_OTHER for an unknown name. */
enum quo_method quo_method_parse(struct quo_slice name);
/* Returns "OTHER" unless it is exactly one known method. */
const char *quo_method_name(enum quo_method method);

static inline bool quo_method_is_write(enum quo_method method)
{
    return method == QUO_METHOD_PUT || method == QUO_METHOD_DELETE || method == QUO_METHOD_PATCH ||
           method == QUO_METHOD_POST;
}

/* Returns whether the request deletes a whole collection, a part of one, or the keys with a
 * prefix. */
static inline bool quo_route_is_bulk_delete(enum quo_route route, enum quo_method method)
{
    return method == QUO_METHOD_DELETE && route != QUO_ROUTE_KEY && route != QUO_ROUTE_ENTRY &&
           route != QUO_ROUTE_SNAPSHOT && route != QUO_ROUTE_TOKEN;
}

/* Returns whether the request is a POST only because the names that it reads need a body. */
static inline bool quo_route_reads_names(enum quo_route route)
{
    return route == QUO_ROUTE_MERGED_PAGE || route == QUO_ROUTE_MANY_KEYS ||
           route == QUO_ROUTE_MANY_COUNTERS;
}

/* Splits a request target, origin or absolute form (RFC 9112 section 3.2), and finds its route;
 * QUO_ROUTE_NONE when there is none. Never normalises: keys may hold %2F and "..". */
struct quo_target quo_route_find(struct quo_slice target);

/* Returns whether the route refuses unknown query parameters. All routes under /v1 do, except for
 * merging sessions. The others ignore them, since balancers, monitoring and browsers add their own.
 */
bool quo_route_reads_query(enum quo_route route);

/* Returns whether the route's path contains a key. Requires a route other than NONE. */
bool quo_route_has_key(enum quo_route route);

/* Returns the path as routes.def has it, with {key} and the like. Requires a route other than NONE.
 */
const char *quo_route_pattern(enum quo_route route);

/* Requires a route other than NONE. */
enum quo_route_access quo_route_access(enum quo_route route);

/* Returns the methods of a route as a bit mask, without OPTIONS. */
uint32_t quo_route_methods(enum quo_route route);

/* Writes "GET, HEAD, OPTIONS" for Allow. */
#define QUO_ALLOW_MAX 64u
void quo_methods_format(uint32_t methods, char out[QUO_ALLOW_MAX]);

/* Writes the plain text for "/", which lists and describes every route. Returns its length. */
size_t quo_routes_page(char *out, size_t size);

/* A body's size limit follows from the URL, so a body that is too large is refused unread. */

#define QUO_PLAN_BODY_MAX 4096u

/* Returns the size in bytes of the largest body that any request may have. */
size_t quo_body_limit_of_all(const struct quo_map *map);

/* Returns the size of the largest body that a request to `target` may have. If the target takes no
 * body, this is the overall limit: such a request is refused for another reason, or ignores it. */
size_t quo_body_limit(struct quo_slice target, const struct quo_map *map);

/* These set the problem for a body that is not read, because it exceeds `limit` or because the
 * memory for all bodies, `max` bytes, is used up. */
void quo_problem_too_large(struct quo_problem *problem, uint64_t size, uint64_t limit);
void quo_problem_no_memory_for_body(struct quo_problem *problem, uint64_t max);

#endif
