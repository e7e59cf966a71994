/* Reads and changes what operators have chosen about the number of copies, which the nodes keep.
 *
 * Threads: the loop's.
 */
#ifndef QUORATE_HTTP_CLUSTER_COPIES_H
#define QUORATE_HTTP_CLUSTER_COPIES_H

#include "proxy/http/server/exchange.h"

/* Begins to bring http->copies up to date, unless every namespace has three copies. */
void quo_http_refresh_copies_choice(struct quo_http *http);

typedef void quo_copies_done_fn(void *context, bool is_confirmed);
/* Stores that a request has named the n of the namespace with this id. Calls `done` exactly once,
 * perhaps before it returns. */
void quo_http_store_given_copies(struct quo_http *http, uint32_t id, quo_copies_done_fn *done,
                                 void *context);

#endif
