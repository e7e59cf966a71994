/* From a request to the handler of its route. quo_http_new (server/server.h) puts it to work. */
#ifndef QUORATE_HTTP_DISPATCH_H
#define QUORATE_HTTP_DISPATCH_H

#include "proxy/http/common/wish.h"

/* Reads a request.
 * Returns true with *ret. Returns false with the problem; then of *ret only method, route and
 * allowed are set. */
bool quo_request_parse(const struct quo_http_request *request, const struct quo_map *map,
                       struct quo_wish *ret, struct quo_problem *problem);

#endif
