/* The task that moves partitions to and from this node. It acts on its own once a partition's entry
 * is on disk (api/protocol/moves.md, "What nodes do in a move"):
 *
 *   emptying.c  a new replica deletes its leftovers before it serves the partition; a replica that
 *               has left deletes its data some time later
 *   arrival.c   a new replica fetches the records (catch_up/missed.h), is compared with all old
 *               replicas, adopts their gate, and is ready
 *   keyed.c     checks whether a former replica has already applied an addition to a counter
 *   report.c    reports progress to the mover
 */
#ifndef QUORATE_NODE_BACKGROUND_MOVES_H
#define QUORATE_NODE_BACKGROUND_MOVES_H

#include "quorate/moving.h"
#include "quorate/rpc.h"
#include "quorate/store.h"
#include "storage-node/server/server.h"
#include "storage-node/server/tasks.h"

struct quo_group;
struct quo_data_request;
struct quo_slot_search;

#define QUO_EMPTYING_ENTRIES_MAX 1024u /* entries read and deleted per page */
#define QUO_EMPTYING_BYTES_MAX (256u * 1024)
#define QUO_EMPTYING_PAUSE_US 2000u /* the pause after a read that found something */
#define QUO_EMPTIED_MAX 128u        /* emptied partitions that may wait for their commit */
#define QUO_MOVES_REST_US 20000u    /* the pause while writes queue up */
#define QUO_SLOT_SEARCHES_MAX 64u

/* The partition being emptied. */
struct quo_emptying {
    bool active;
    bool ranging; /* `range` is being read */
    bool again;   /* the entry has changed, so start again */
    bool found;   /* something was deleted */
    uint32_t partition;
    uint32_t family;                     /* the index of the family being emptied */
    uint8_t lo[QUO_STORAGE_KEY_MAX + 1]; /* the first key of the next page */
    uint8_t hi[QUO_STORAGE_KEY_MAX + 1]; /* the first key after the partition */
    size_t lo_len, hi_len;
    uint64_t wake_us;
    struct quo_range range;
};

/* A partition that will be empty once a group is on disk. */
struct quo_emptied {
    uint32_t partition;
    uint64_t sequence; /* that group's sequence number */
};

/* The progress of a partition in which this node is a new replica. */
struct quo_arrival {
    bool filled;       /* fetching is over, so comparisons may begin */
    uint64_t records;  /* the number of records copied */
    uint32_t epoch;    /* the epoch for which the members below are valid */
    uint64_t sequence; /* the group that stores the others' gate; 0 if none yet */
    uint16_t covered;  /* a bit for each old replica that quo_arrivals_mark_all_copied_from was
                          called for */
    bool ready;
};

/* The replicas that owned a partition's counter slots before the last change. */
struct quo_former {
    uint64_t since_ms;   /* the wall-clock time of the change; 0 if there was none */
    uint64_t earlier_ms; /* that of the change before, of which nothing else is known; or 0 */
    uint32_t ns;         /* the namespace that has grown; 0 if the change may concern any */
    uint8_t n;           /* 0 if they are unknown */
    uint64_t replicas[QUO_REPLICAS_MAX];
};

struct quo_moves {
    uint64_t keep_us;   /* how long a replica keeps the data after leaving */
    uint64_t *leave_us; /* by partition: when to delete its data; 0 for never */
    uint64_t look_us;   /* when to look for a partition to empty; UINT64_MAX for never */
    struct quo_emptying emptying;
    struct quo_emptied emptied[QUO_EMPTIED_MAX];
    uint32_t emptied_count;

    struct quo_arrival *arrivals; /* by partition; NULL: there are no other nodes */
    uint64_t arrive_us;           /* when to check the arrivals next; UINT64_MAX for never */
    uint32_t next;                /* the partition at which that check begins */

    struct quo_former *formers;       /* by partition */
    struct quo_slot_search *searches; /* searches in progress */
    uint32_t search_count;
};

/* moves.c */

extern const struct quo_node_task quo_moves_task;
/* Adds the deletion of the partition's "arrive" mark to the group. */
void quo_moves_delete_leftovers_mark(struct quo_group *group, uint32_t partition);

/* report.c */

quo_message_fn quo_handle_moves;

/* emptying.c */

/* Requires that no partition is being emptied. */
void quo_emptying_start(struct quo_server *server, uint32_t partition);
void quo_emptying_continue(struct quo_server *server);
/* Returns whether the partition has been emptied, and only waits for the commit. */
bool quo_emptying_is_awaiting_commit(const struct quo_server *server, uint32_t partition);
/* Called when the partition's entry changes. Restarts its emptying, if that is still needed. */
void quo_emptying_on_map_entry_changed(struct quo_server *server, uint32_t partition);
/* Called when groups are lost. Their deletions never reach the disk, so emptying starts again. */
void quo_emptying_on_commit_failed(struct quo_server *server);
uint64_t quo_emptying_deadline(const struct quo_server *server);

/* arrival.c */

/* Returns whether this new replica is still copying pages, and so is of no use to others yet. */
bool quo_arrivals_is_filling(const struct quo_server *server, uint32_t partition);
/* Returns whether this node is a new replica, which must compare itself with all old ones. */
bool quo_arrivals_is_new_replica(const struct quo_server *server, uint32_t partition);
/* Called when a comparison under `entry` has shown that this node has everything that `replica`
 * has, and that the two cannot become equal because the other's disk is full. */
void quo_arrivals_mark_all_copied_from(struct quo_server *server, uint32_t partition,
                                       const struct quo_entry *entry, uint64_t replica);
/* Called when fetching has ended, whether or not it has brought everything. */
void quo_arrivals_mark_filled(struct quo_server *server, uint32_t partition);
/* Called when the partition's leftovers have been deleted. */
void quo_arrivals_on_emptied(struct quo_server *server, uint32_t partition);
void quo_arrivals_advance_filling(struct quo_server *server);
uint64_t quo_arrivals_deadline(const struct quo_server *server);

/* keyed.c */

/* Reads the partitions' former replicas. Returns QUO_OK, QUO_NO_MEMORY, QUO_IO_ERROR or
 * QUO_CORRUPT. */
enum quo_status quo_keyed_load_former_replicas(struct quo_server *server);
/* Returns whether the namespace's counters got other replicas less than a retention before `ms`. */
bool quo_keyed_has_moved_before(const struct quo_server *server, uint32_t partition,
                                const struct quo_namespace *ns, uint64_t ms);
/* Returns whether a retained Idempotency-Key may have belonged to another replica. */
bool quo_keyed_may_have_former_slot_owner(const struct quo_server *server, uint32_t partition,
                                          const struct quo_namespace *ns);
/* Requires that no range is being read, or that its callback will never run. */
bool quo_keyed_is_reading(const struct quo_server *server);
void quo_keyed_free(struct quo_server *server);
/* `follow` records the former replicas when the entry changes; `put` stores them with the group. */
void quo_keyed_on_map_entry_changed(struct quo_server *server, uint32_t partition,
                                    const struct quo_entry *previous, const struct quo_entry *next);
void quo_keyed_save_former_replicas(struct quo_group *group, uint32_t partition);
/* Takes over a SLOT request if its Idempotency-Key may be in another slot, and searches all slots
 * before answering. Returns whether it took the request. */
bool quo_keyed_search_counter_slots_if_moved(struct quo_server *server,
                                             struct quo_data_request *request);
/* Returns whether the key is that of a slot whose replica has left. */
bool quo_keyed_has_counter_slot_owner_left(const struct quo_entry *entry, struct quo_slice key);

#endif
