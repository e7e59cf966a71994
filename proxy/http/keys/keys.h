/* Keys and counters: request.c and counter.c parse, keys.c begins, answer.c answers. many.c
 * begins and answers the reads of many names, and many_read.c runs them. */
#ifndef QUORATE_HTTP_KEYS_KEYS_H
#define QUORATE_HTTP_KEYS_KEYS_H

#include "proxy/http/common/answer.h"
#include "proxy/http/common/write_json.h"

/* The pure checks for counters of kind crdt. In kinds cas and mixed, a counter is an ordinary key
 * whose value is a number. */

/* Checks the name and options of a request for such a counter, and resolves its level. Requires
 * that the route, key, `ask` and, for :add, the conditions are parsed. Returns true with `prefix`
 * and `consistency` of *ret, or false with KEY_TOO_LONG, KIND_MISMATCH or BAD_CONSISTENCY. */
bool quo_counter_check_crdt_request(struct quo_parsed *ret, struct quo_problem *problem);
/* Checks the parsed body of its :add. Returns false with KIND_MISMATCH if it has bounds. */
bool quo_counter_check_crdt_body(const struct quo_parsed *parsed, struct quo_problem *problem);

/* The body of POST /v1/counters/{ns}/{key}:add. Pure, but that the JSON library allocates.
 *
 *   {"by": -100, "min": 0, "max": 1000}
 */

/* Parses a JSON object with the member `by` and optionally `min` and `max`. Each is a 64-bit
 * integer, written as a number or a string. Returns true with them in *ret, or false with a
 * BAD_BODY problem that says what is wrong. */
bool quo_counter_body_parse(struct quo_slice body, struct quo_write *ret,
                            struct quo_problem *problem);

/* These are the `parse` functions of the handlers (struct quo_handler). */
bool quo_key_parse_request(struct quo_parsed *ret, struct quo_problem *problem);
bool quo_many_parse_request(struct quo_parsed *ret, struct quo_problem *problem);

/* A read of a counter can fail with NOT_A_COUNTER for these two reasons. */
#define QUO_COUNTER_IS_NO_NUMBER "The value of the key is not a number."
#define QUO_COUNTER_OVERFLOWS                                                                      \
    "The sum of what the replicas have added does not fit into 64 bits. Add in the other "         \
    "direction."

/* Writes a counter's member `value`, as a string if the request asked for that. */
void quo_counter_put_json_value(struct quo_json_writer *w, const struct quo_operation *operation,
                                int64_t value);

/* Makes the answer to a data operation. */
void quo_answer_for_key_operation(const struct quo_operation *operation,
                                  const struct quo_response *response, const struct quo_map *map,
                                  const struct quo_answer_facts *facts, struct quo_answer *ret);
/* Makes the answer to a read of a counter made of slots. It shows their sum if the verdict is
 * FOUND, and otherwise works like quo_answer_for_key_operation. */
void quo_answer_for_counter_sum(const struct quo_operation *operation,
                                const struct quo_response *response, const struct quo_slot_sum *sum,
                                const struct quo_map *map, const struct quo_answer_facts *facts,
                                struct quo_answer *ret);
/* Works like quo_value_is_new_to_client for such a counter. */
bool quo_counter_sum_is_new_to_client(const struct quo_operation *operation,
                                      const struct quo_response *response,
                                      const struct quo_slot_sum *sum);

#endif
