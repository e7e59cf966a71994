/* Keeps requests out of closed namespaces and prefixes (api/protocol/closing.md). Pure. */
#ifndef QUORATE_HTTP_COMMON_CLOSED_H
#define QUORATE_HTTP_COMMON_CLOSED_H

#include "proxy/http/common/parsed.h"

/* Returns 0 unless the text is the id of a closing. */
uint64_t quo_closing_parse_id(struct quo_slice text);

/* Returns what the request's header Quorate-Closing says, for the lines of a batch to inherit. */
uint64_t quo_request_find_pass(const struct quo_http_request *request);

/* Returns false with NAMESPACE_CLOSED if a closing forbids this data request. If the request is
 * from the command that has closed its keys, its consistency gets the id. */
bool quo_request_check_closed(struct quo_parsed *parsed, struct quo_problem *problem);

#endif
