/* Requests are passed to the handlers of their routes by a server from quo_http_new_server
 * (server.h). */
#ifndef QUORATE_HTTP_DISPATCH_H
#define QUORATE_HTTP_DISPATCH_H

#include "proxy/http/common/parsed.h"

/* Parses a request. Returns true with *ret, or false with the problem; in that case only `method`,
 * `route` and `allowed` of *ret are valid. */
bool quo_request_parse(const struct quo_http_request *request, const struct quo_map *map,
                       struct quo_parsed *ret, struct quo_problem *problem);

#endif
