/* Keys and counters: request.c and counter.c parse, keys.c begins, answer.c answers. */
#ifndef QUORATE_HTTP_KEYS_KEYS_H
#define QUORATE_HTTP_KEYS_KEYS_H

#include "proxy/http/common/answer.h"

/* Counters of kind crdt: what a request for one says, and what can be said of it. Pure.
 *
 * In kinds cas and mixed a counter is a key like any other, and its value a number.
 */

/* Checks name and wishes of a request for such a counter, and resolves its level. Requires a wish
 * whose route, key, ask and, of :add, conditions are known. Returns true with `prefix` and
 * consistency of *ret; or false with the problem: KEY_TOO_LONG, KIND_MISMATCH, BAD_CONSISTENCY. */
bool quo_counter_check(struct quo_wish *ret, struct quo_problem *problem);
/* Checks what the body of its :add says: KIND_MISMATCH for bounds. */
bool quo_counter_check_body(const struct quo_wish *wish, struct quo_problem *problem);

/* The body of POST /v1/counters/{ns}/{key}:add. Pure, but that the JSON library allocates.
 *
 *   {"by": -100, "min": 0, "max": 1000}
 */

/* Reads a JSON object with the member `by` and, if need be, `min` and `max`, whole numbers of 64
 * bits, as numbers or as text. Returns true with them in the write, or false with a BAD_BODY
 * problem that says what is wrong. */
bool quo_counter_body_parse(struct quo_slice body, struct quo_write *ret,
                            struct quo_problem *problem);

/* As `parse` of a handler. */
bool quo_key_parse(struct quo_wish *ret, struct quo_problem *problem);

/* Makes the answer to a data operation. */
void quo_answer_data(const struct quo_operation *operation, const struct quo_response *response,
                     const struct quo_map *map, const struct quo_answer_facts *facts,
                     struct quo_answer *ret);
/* Makes the answer to a read of a counter that is made of slots: FOUND with their sum, or what
 * quo_answer_data makes of the response. */
void quo_answer_sum(const struct quo_operation *operation, const struct quo_response *response,
                    const struct quo_slot_sum *sum, const struct quo_map *map,
                    const struct quo_answer_facts *facts, struct quo_answer *ret);
/* As quo_answer_is_news, of such a counter. */
bool quo_answer_sum_is_news(const struct quo_operation *operation,
                            const struct quo_response *response, const struct quo_slot_sum *sum);

#endif
