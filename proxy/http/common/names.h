/* Requests for many keys, counters or timelines list them in their body:
 *
 *   {"names": ["ada", "grace"]}
 *
 * A copy may have the member "names-base64" instead, for names that are not UTF-8.
 *
 * Pure, except that the JSON library allocates.
 */
#ifndef QUORATE_HTTP_COMMON_NAMES_H
#define QUORATE_HTTP_COMMON_NAMES_H

#include "proxy/http/common/answer.h"
#include "proxy/http/common/read_json.h"

/* Checks the body, and sets `name_count`. The names stay in the body. Requires that the namespace
 * is set. Returns false with the problem. */
bool quo_request_check_names(struct quo_parsed *ret, struct quo_problem *problem);

/* Calls `take` for each name of a request that has passed that check. Returns false with the
 * problem of `take`, or if memory runs out. */
bool quo_request_visit_names(const struct quo_parsed *parsed, quo_string_take_fn *take,
                             void *context, struct quo_problem *problem);

/* These answer with `problem`, after adding to it which name could not be written, or read. */
void quo_answer_for_unwritten_name(const struct quo_answer_case *of, struct quo_slice name,
                                   struct quo_problem *problem, struct quo_answer *ret);
void quo_answer_for_unread_name(const struct quo_answer_case *of, struct quo_slice name,
                                struct quo_problem *problem, struct quo_answer *ret);

#endif
