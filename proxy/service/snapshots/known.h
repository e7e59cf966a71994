/* An event loop's cache of snapshot read sets, and its messages to nodes about snapshots
 * (api/protocol/snapshots.md). Any proxy can read any snapshot, by asking the nodes for the
 * read set. */
#ifndef QUORATE_SERVICE_SNAPSHOTS_KNOWN_H
#define QUORATE_SERVICE_SNAPSHOTS_KNOWN_H

#include "proxy/coordinator/read_set.h"
#include "proxy/coordinator/snapshot_choice.h"
#include "proxy/service/nodes/survey.h"

struct quo_known_snapshot {
    struct quo_version id;
    uint64_t used_us, renewed_us;
    struct quo_read_set_row *rows; /* By partition; NULL if the slot is free. */
    /* These nodes are read for this namespace, as long as the routes have this revision. */
    uint64_t revision;
    uint32_t ns;
    bool is_read[QUO_NODES_MAX];
};

void quo_snapshots_free_read_sets(struct quo_service *service);

/* Returns the read set's rows, borrowed until the next event, or NULL if it must be opened first.
 */
const struct quo_read_set_row *quo_snapshot_find_read_set(struct quo_service *service,
                                                          struct quo_version id);
/* Asks the nodes for the read set, as quo_service_start_survey does; `done` passes the answers on
 * to quo_snapshot_learn_read_set. */
enum quo_status quo_snapshot_request_read_set(struct quo_service *service, struct quo_version id,
                                              uint32_t timeout_ms, quo_survey_fn *done,
                                              void *context, quo_ticket *ret_ticket);
/* Returns QUO_OK once quo_snapshot_find_read_set has it, or QUO_GONE, QUO_UNAVAILABLE or
 * QUO_NO_MEMORY. */
enum quo_status quo_snapshot_learn_read_set(struct quo_service *service, struct quo_version id,
                                            const struct quo_survey_answer *answers,
                                            uint32_t count);
/* The verdict of a read that has failed with a status of these functions. */
static inline enum quo_verdict quo_snapshot_verdict_of_status(enum quo_status status)
{
    return status == QUO_UNAVAILABLE ? QUO_VERDICT_UNAVAILABLE : QUO_VERDICT_REFUSED;
}

/* Makes a plan of the counted replicas, all of which must answer [I4]. Returns QUO_OK, QUO_GONE if
 * one has left the cluster or a growth has ended since, QUO_UNAVAILABLE if this proxy's map is too
 * old, or QUO_NOT_FOUND if they are not a read quorum of this namespace. */
enum quo_status quo_snapshot_make_read_plan(struct quo_service *service, uint16_t partition,
                                            const struct quo_read_set_row *row,
                                            const struct quo_namespace *ns, struct quo_plan *ret);

/* Returns the replicas that decided the partition's writes, among those of such a plan. */
struct quo_snapshot_quorum quo_snapshot_find_quorum(const struct quo_service *service,
                                                    uint16_t partition,
                                                    const struct quo_read_set_row *row,
                                                    const struct quo_plan *plan,
                                                    const struct quo_namespace *ns);

/* Marks the nodes that the read set counts in any partition of the namespace. Requires that
 * quo_snapshot_find_read_set has the snapshot, and fails as quo_snapshot_make_read_plan does. */
enum quo_status quo_snapshot_mark_read_nodes(struct quo_service *service, struct quo_version id,
                                             const struct quo_namespace *ns,
                                             bool ret[QUO_NODES_MAX]);

/* Sends a step to these nodes of the map, or with NULL to all, as quo_service_start_survey does. */
enum quo_status quo_snapshot_send_command_and_await(struct quo_service *service,
                                                    const struct quo_msg_snapshot *step,
                                                    const bool *nodes, uint32_t timeout_ms,
                                                    quo_survey_fn *done, void *context,
                                                    quo_ticket *ret_ticket);
/* Sends a step to all nodes but those in `spared`, which may be NULL, and awaits no answer. */
void quo_snapshot_broadcast_command(struct quo_service *service, enum quo_snapshot_step step,
                                    struct quo_version id, const bool *spared);
/* Returns a reply's status, and sets *ret_bytes for QUO_OK. Returns QUO_UNAVAILABLE if there was no
 * reply. */
enum quo_status quo_snapshot_decode_reply(const struct quo_survey_answer *answer,
                                          struct quo_slice *ret_bytes);

/* Like quo_service_start_survey, but the nodes answer from a snapshot. */
enum quo_status quo_snapshot_start_survey_as_of(struct quo_service *service, struct quo_version id,
                                                const struct quo_survey_question *question,
                                                quo_survey_fn *done, void *context,
                                                quo_ticket *ret_ticket);

#endif
