/* Requests that read many keys, counters or timelines list them in their body:
 *
 *   {"names": ["ada", "grace"]}
 *
 * Pure, except that the JSON library allocates.
 */
#ifndef QUORATE_HTTP_COMMON_NAMES_H
#define QUORATE_HTTP_COMMON_NAMES_H

#include "proxy/http/common/answer.h"

/* Checks the body, and sets `name_count`. The names stay in the body. Requires that the namespace
 * is set. Returns false with the problem. */
bool quo_request_check_names(struct quo_parsed *ret, struct quo_problem *problem);

/* Answers with `problem`, after adding to it which of the names could not be read. */
void quo_answer_for_unread_name(const struct quo_answer_case *of, struct quo_slice name,
                                struct quo_problem *problem, struct quo_answer *ret);

#endif
