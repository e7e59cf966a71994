/* Ledgers over HTTP:
 *
 *   request.c   parses the requests for /v1/ledgers/
 *   ledgers.c   begins them
 *   answer.c    writes a statement
 *   payment.c   turns the `book` lines of a transaction into bookings
 *   guard.c     keeps other writes away from a ledger's keys
 *   enabling.c  changes the map before the cluster's first booking
 *
 * All but the second and the last are pure.
 */
#ifndef QUORATE_HTTP_LEDGERS_LEDGERS_H
#define QUORATE_HTTP_LEDGERS_LEDGERS_H

#include "proxy/http/common/answer.h"
#include "proxy/ledgers/statement.h"
#include "proxy/service/atomic/atomic.h"

struct quo_http;
struct quo_http_exchange;

/* This is the `parse` function of the handler. It leaves the key of the head in `key`. */
bool quo_ledger_parse_request(struct quo_parsed *ret, struct quo_problem *problem);

/* Answers a read of a head that needs no entries, and returns whether it was one: it has failed,
 * there is no such ledger, or the client's condition settles it. */
bool quo_answer_for_head_alone(const struct quo_answer_case *of, struct quo_answer *ret);
/* The answer borrows its body from `text`. */
void quo_answer_for_statement(const struct quo_answer_case *of,
                              const struct quo_statement *statement, struct quo_text *text,
                              struct quo_answer *ret);

/* Refuses a namespace whose values cannot hold every head and page. */
bool quo_ledger_check_value_limit(const struct quo_namespace *ns, struct quo_problem *problem);
/* Checks a `book` line, which has been parsed as an addition to its head. */
bool quo_payment_check_line(const struct quo_parsed *parsed, struct quo_slice text,
                            struct quo_problem *problem);
/* Finds the id of the payment in `batch`, and writes it to `out`. Requires an Idempotency-Key. */
bool quo_payment_parse_id(const struct quo_parsed *batch, uint8_t out[QUO_PAYMENT_ID_MAX],
                          struct quo_slice *ret, struct quo_problem *problem);
/* Returns how much memory the next function needs. */
size_t quo_payment_size(const struct quo_atomic_request *request, struct quo_slice id);
/* `lines` are those of `request`, and the value of each BOOK is its text. This replaces the texts
 * by bookings in `memory`, and names the operation. Returns false when out of memory. */
bool quo_payment_prepare(const struct quo_map *map, struct quo_slice id, struct quo_request *lines,
                         struct quo_atomic_request *request, uint8_t *memory);

/* [X41] Refuses a write that would change a ledger in part. Call it after the closings have let
 * the request in. A write that may go on loses its expiry. */
bool quo_ledger_guard_write(struct quo_parsed *parsed, struct quo_problem *problem);

/* [X39] Begins to change the map so that it allows ledgers, unless it does or that is under way. */
void quo_http_enable_ledgers(struct quo_http *http);
/* Returns true if the map allows ledgers. Otherwise the request in http->parsed has been refused,
 * or will be served anew in a moment. */
bool quo_http_await_ledgers(struct quo_http_exchange *exchange, const struct quo_namespace *ns,
                            uint32_t timeout_ms);

#endif
