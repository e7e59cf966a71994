/* The snapshots of a node, and the pause of its commits in which they are taken
 * (api/protocol/snapshots.md). They are in memory only, and end with the process.
 */
#ifndef QUORATE_NODE_SERVER_SNAPSHOTS_H
#define QUORATE_NODE_SERVER_SNAPSHOTS_H

#include "quorate/snapshot.h"
#include "storage-node/server/tasks.h"

enum quo_snapshot_state {
    QUO_SNAPSHOT_AWAITS_COMMIT = 1, /* waits for the running commit; no other may begin */
    QUO_SNAPSHOT_PAUSED,
    QUO_SNAPSHOT_TAKEN,
    QUO_SNAPSHOT_KEPT,
    QUO_SNAPSHOT_ENDED, /* it is freed when its last reader is done */
};

/* An ACC that was acknowledged while a snapshot existed [I11]. */
struct quo_accepted {
    struct quo_version version;
    struct quo_version follows; /* The newest entry of its ring that an earlier ballot has made. */
};

struct quo_snapshot {
    struct quo_snapshot *next;
    struct quo_version id;
    enum quo_snapshot_state state;
    uint64_t peer, request;        /* the PAUSE request's connection and id */
    uint64_t taken_us, ends_us;    /* each use postpones `ends_us` */
    uint64_t room;                 /* the disk space free for writes when it was taken */
    struct quo_store_snapshot *of; /* the engine's snapshot, from TAKEN on */
    uint32_t namespace_count;      /* how many namespaces the node knew when it was taken */
    uint64_t last_line;            /* where the list of changes ended then */
    uint32_t readers;              /* ranges under way */
    uint32_t accepted_count;
    struct quo_accepted *accepted; /* the first ones since the pause began */
    /* From KEPT on */
    uint8_t *least_n;  /* by partition: the smallest N for which this node is read */
    uint8_t *read_set; /* shares the allocation of `least_n` */
    size_t read_set_len;
};

struct quo_snapshots {
    struct quo_snapshot *first;
    bool is_paused;    /* no commit may begin */
    uint64_t check_us; /* when to look at the disk's room */
    uint64_t holes;    /* stats.holes at the last check */
};

quo_message_fn quo_handle_snapshot, quo_handle_snapshot_range_read;

/* Renews and returns the snapshot if it is in state KEPT, or returns NULL. The caller releases
 * it. */
struct quo_snapshot *quo_snapshot_acquire(struct quo_server *server, struct quo_version id);
/* Accepts NULL. */
void quo_snapshot_release(struct quo_server *server, struct quo_snapshot *snapshot);

/* [I9] Whether the node knew the namespace when it took the snapshot. */
bool quo_snapshot_has_namespace(const struct quo_server *server,
                                const struct quo_snapshot *snapshot,
                                const struct quo_namespace *ns);

/* Returns whether this node is read for a namespace of `n` replicas in the partition. */
static inline bool quo_snapshot_is_node_in_read_set(const struct quo_snapshot *snapshot,
                                                    uint32_t partition, uint8_t n)
{
    return snapshot->least_n[partition] <= n;
}

/* Describes an ACC of this record, which must be well-formed. */
struct quo_accepted quo_accepted_from_record(struct quo_slice record);
/* Called when an ACC is acknowledged. It may complete a write that some snapshot has in part. */
void quo_snapshots_note_accepted(struct quo_server *server, const struct quo_accepted *accepted);
/* Called when a connection closes. Any pause that it requested ends with this turn. */
void quo_snapshots_end_pauses_of_peer(struct quo_server *server, uint64_t peer);
/* To be called before the turn's commit. */
void quo_snapshots_end_turn(struct quo_server *server);
uint64_t quo_snapshots_deadline(const struct quo_server *server);
/* Requires that nothing reads them. */
void quo_snapshots_free(struct quo_server *server);

#endif
