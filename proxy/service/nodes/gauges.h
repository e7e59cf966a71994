/* Asks storage nodes for their gauges (GAUGE), and for the space of namespaces (USAGE). */
#ifndef QUORATE_SERVICE_GAUGES_H
#define QUORATE_SERVICE_GAUGES_H

#include "proxy/service/nodes/survey.h"
#include "quorate/gauge.h"

/* Asks these nodes, as quo_service_start_survey does. `nodes` is borrowed for the call. */
enum quo_status quo_gauges_ask_nodes(struct quo_service *service, const uint32_t *nodes,
                                     uint32_t count, uint32_t timeout_ms, quo_survey_fn *done,
                                     void *context, quo_ticket *ret_ticket);
/* Asks every node of the cluster, with the service as the context. If the survey cannot begin,
 * `done` is not called. */
void quo_gauges_ask_all_nodes(struct quo_service *service, uint32_t timeout_ms,
                              quo_survey_fn *done);
/* Decodes a node's reply, with QUO_GAUGE_UNKNOWN for each gauge that it lacks. Returns false, with
 * all gauges unknown, if there was no valid reply. */
bool quo_gauges_decode_reply(const struct quo_survey_answer *answer, uint64_t ret[QUO_GAUGE_COUNT]);

/* Sends USAGE to the reachable nodes that know it. Returns whether `done` is called, now or later.
 */
bool quo_usage_ask_nodes(struct quo_service *service, uint32_t timeout_ms, quo_survey_fn *done,
                         void *context);

#endif
