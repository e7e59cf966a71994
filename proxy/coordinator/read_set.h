/* Chooses the replicas that a snapshot is read from (api/protocol/snapshots.md). Pure. */
#ifndef QUORATE_COORDINATOR_READ_SET_H
#define QUORATE_COORDINATOR_READ_SET_H

#include "quorate/snapshot.h"

/* This spare bit of a row's `counted` says that the partition was moving. Nodes ignore it. */
#define QUO_READ_SET_MOVING (1u << 15)
static_assert(QUO_ENTRY_MEMBERS_MAX <= 15, "no member has that bit");

/* A set of read quorums: a bit for each pair of N and Rs. */
typedef uint64_t quo_quorums;

static inline quo_quorums quo_quorums_of_namespace(const struct quo_namespace *ns)
{
    return UINT64_C(1) << (ns->n * 8 + ns->rs);
}

/* Returns the quorums that a namespace needs under an entry that names its growth. A proxy's own
 * map may have only one of the two. */
quo_quorums quo_quorums_of_growth(const struct quo_growth *growth);

/* Returns whether the counted replicas are enough for a strong read with each of these quorums. */
bool quo_read_set_has_quorums(const struct quo_read_set_row *row, quo_quorums quorums);

/* Merges one node's report, `own`, into `row`, which starts zeroed. Only replicas with the newest
 * entry count, and one that is leaving only if the row lacks one of `quorums` [I3]. A new replica
 * of a growth counts only once all old ones do, so the caller offers each report twice. */
void quo_read_set_merge_partition_row(struct quo_read_set_row *row,
                                      const struct quo_read_set_row *own, quo_quorums quorums,
                                      bool is_leaving);
/* Takes the new replicas of a move out of a finished row, because they have not listed all that
 * they hold [Y12]. They have shown that the move had not ended, so every completed write is on a
 * quorum of the old list, and the row gets an entry with only that list. */
void quo_read_set_keep_old_replicas(struct quo_read_set_row *row, quo_quorums quorums);

#endif
