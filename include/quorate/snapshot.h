/* The definitions for snapshots that proxies and nodes share (api/protocol/snapshots.md).
 *
 * A snapshot's id has the form of a version: the time by which expiry is judged in it, a hash of
 * its owner, and random bits. Its read set says which replicas are read, for each partition in
 * turn:
 *
 *   be16 counted | u8 size of the entry, 0 if no replica is counted | the entry
 *
 * Pure.
 */
#ifndef QUORATE_SNAPSHOT_H
#define QUORATE_SNAPSHOT_H

#include "quorate/cluster.h"

#define QUO_SNAPSHOTS_MAX 16u            /* per node, because each keeps old data on disk */
#define QUO_SNAPSHOT_PAUSE_MS 400u       /* after this long, a node resumes commits by itself */
#define QUO_SNAPSHOT_IDLE_MS 300000u     /* a snapshot ends this long after its last use */
#define QUO_SNAPSHOT_LIFE_MS 86400000u   /* the longest that a snapshot can last */
#define QUO_SNAPSHOT_ACCEPTED_MAX 16384u /* so many ACCs after its pause are remembered */
#define QUO_SNAPSHOT_VERSIONS_MAX 16u    /* of records, in a question about them or in its reply */

/* A snapshot's id is a version, whose `node` begins with 16 bits that name its owner, or are 0. */
#define QUO_SNAPSHOT_OWNER_SHIFT 48u
#define QUO_SNAPSHOTS_OF_OWNER_MAX (QUO_SNAPSHOTS_MAX / 2)

/* A node answers QUO_GONE if it has no such snapshot. */
enum quo_snapshot_step {
    /* Stop committing. The node answers when no commit is in progress, or with QUO_TOO_LARGE if it
     * already has QUO_SNAPSHOTS_MAX snapshots, or QUO_SNAPSHOTS_OF_OWNER_MAX of this owner. */
    QUO_SNAPSHOT_PAUSE = 1,
    /* Take a snapshot of the store and resume commits. The reply is a read set of this node alone.
     */
    QUO_SNAPSHOT_RESUME = 2,
    QUO_SNAPSHOT_KEEP = 3,  /* delivers the read set; reads may follow */
    QUO_SNAPSHOT_OPEN = 4,  /* answered with the read set */
    QUO_SNAPSHOT_RENEW = 5, /* the snapshot is still in use */
    QUO_SNAPSHOT_END = 6,
    QUO_SNAPSHOT_LIST = 7, /* answered with an item for each snapshot that is kept */
    /* The request has the version of a ring's entry, and then versions of records. The reply has
     * the versions of the ACCs since the pause that were one of these records, or that followed
     * directly on this entry. */
    QUO_SNAPSHOT_ACCEPTED = 8,
};
#define QUO_SNAPSHOT_ITEM_SIZE (QUO_VERSION_SIZE + 4u) /* id | be32 ms left if it stays unused */

/* The read set's row for one partition. */
struct quo_read_set_row {
    struct quo_entry entry; /* the partition's entry at the snapshot's moment */
    uint16_t counted; /* a bit for each member that is read, in quo_entry_list_all_replicas order */
};
#define QUO_READ_SET_ROW_MAX (3u + QUO_ENTRY_SIZE_MAX)

/* Writes at most QUO_READ_SET_ROW_MAX bytes. Returns how many. */
size_t quo_read_set_row_encode(const struct quo_read_set_row *row, uint8_t *out);
/* Reads the row at *at, which starts at 0, and advances *at. Returns false at the end, or if the
 * bytes are malformed. */
bool quo_read_set_row_decode_next(struct quo_slice read_set, size_t *at,
                                  struct quo_read_set_row *ret);
/* Returns the replica's bit in `counted`, or 0 if it is not in the entry. */
uint16_t quo_read_set_replica_bit(const struct quo_entry *entry, uint64_t replica);
/* Returns whether the replica is read for a namespace of `n` replicas. */
bool quo_read_set_has_replica(const struct quo_read_set_row *row, uint64_t replica, uint8_t n);

#endif
