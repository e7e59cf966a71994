/* The server counts each request for its namespace, and exchanges traffic reports with the nodes
 * (health/traffic.h).
 *
 * Threads: the loop's.
 */
#ifndef QUORATE_HTTP_SERVER_TRAFFIC_H
#define QUORATE_HTTP_SERVER_TRAFFIC_H

#include "proxy/http/server/exchange.h"

/* Notes the namespace of a parsed request, or of a line of an atomic batch. Keys are sampled only
 * from requests that are allowed. */
void quo_http_traffic_record_request(struct quo_http_exchange *exchange,
                                     const struct quo_parsed *parsed, bool is_allowed);
/* These count what was noted, with http->answer, or as cancelled if it has had no answer. */
void quo_http_traffic_count_answer(struct quo_http_exchange *exchange);
void quo_http_traffic_count_cancelled(struct quo_http_exchange *exchange);

/* Posts the proxy's report, logs its troubles, and keeps the monitor and the history up to date.
 * Call it every second, with a random `seed`. */
void quo_http_traffic_report_if_due(struct quo_http *http, uint64_t seed, uint64_t now_us);

/* Asks a few nodes for the reports of all proxies. It works like quo_service_start_survey, but may
 * call `done` at once. */
enum quo_status quo_http_traffic_ask_for_reports(const struct quo_http *http, uint32_t timeout_ms,
                                                 quo_survey_fn *done, void *context,
                                                 quo_ticket *ret_ticket);
/* Does the same for an exchange, which must be waiting. `done` gets it as its context, unless it is
 * refused. */
void quo_http_traffic_fetch_reports(struct quo_http_exchange *exchange, uint32_t timeout_ms,
                                    quo_survey_fn *done);
/* Adds up those answers and this proxy's own report. Returns a sum that the caller frees, or NULL
 * when out of memory. */
struct quo_traffic_sum *quo_http_traffic_sum_reports(const struct quo_http *http,
                                                     const struct quo_survey_answer *answers,
                                                     uint32_t count);

#endif
