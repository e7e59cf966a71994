/* What proxies and nodes agree on about snapshots (api/protocol/snapshots.md).
 *
 * A snapshot's id has the form of a version: the moment by which values expire in it, and 64 random
 * bits. Its roster says which replicas are read, for each partition in turn:
 *
 *   be16 counted | u8 size of the entry, 0 if nobody is counted | the entry
 *
 * Pure.
 */
#ifndef QUORATE_SNAPSHOT_H
#define QUORATE_SNAPSHOT_H

#include "quorate/cluster.h"

#define QUO_SNAPSHOTS_MAX 16u          /* on a node, since each keeps old data on its disk */
#define QUO_SNAPSHOT_PAUSE_MS 400u     /* after which a node resumes its commits by itself */
#define QUO_SNAPSHOT_IDLE_MS 300000u   /* after its last use a snapshot ends... */
#define QUO_SNAPSHOT_LIFE_MS 86400000u /* ...and at the latest so long after it was taken */

/* A node answers QUO_GONE if it has no such snapshot. */
enum quo_snapshot_step {
    /* Commit nothing more. Answered when no commit is under way; QUO_TOO_LARGE: there are
     * QUO_SNAPSHOTS_MAX. */
    QUO_SNAPSHOT_PAUSE = 1,
    /* Keep what the store holds, and go on. Answered with a roster of this node alone. */
    QUO_SNAPSHOT_RESUME = 2,
    QUO_SNAPSHOT_KEEP = 3,  /* this is the roster, and reads may come */
    QUO_SNAPSHOT_OPEN = 4,  /* answered with the roster */
    QUO_SNAPSHOT_RENEW = 5, /* it is still in use */
    QUO_SNAPSHOT_END = 6,
    QUO_SNAPSHOT_LIST = 7, /* answered with an item for each snapshot that is kept */
};
#define QUO_SNAPSHOT_ITEM_SIZE (QUO_VERSION_SIZE + 4u) /* id | be32 ms until it ends, if unused */

/* What a roster says of one partition. */
struct quo_roster_row {
    struct quo_entry entry; /* at the snapshot's moment */
    uint16_t counted;       /* a bit for each of its members, as quo_entry_members orders them */
};
#define QUO_ROSTER_ROW_MAX (3u + QUO_ENTRY_SIZE_MAX)

/* Writes at most QUO_ROSTER_ROW_MAX bytes. Returns how many. */
size_t quo_roster_row_encode(const struct quo_roster_row *row, uint8_t *out);
/* Reads the row at *at, 0 at first, and moves on. Returns false at the end, and where the bytes are
 * no row. */
bool quo_roster_row_next(struct quo_slice roster, size_t *at, struct quo_roster_row *ret);
/* The bit that stands for a replica in `counted`; 0 if it is no member. */
uint16_t quo_roster_bit(const struct quo_entry *entry, uint64_t replica);
/* Whether the replica is read for a namespace of `n` replicas. */
bool quo_roster_counts(const struct quo_roster_row *row, uint64_t replica, uint8_t n);

#endif
