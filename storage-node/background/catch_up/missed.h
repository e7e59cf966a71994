/* A node that was unreachable, whose store was emptied, or that is a new replica, fetches what it
 * lacks before it is compared with others (api/protocol/repair.md, "Fetching what was missed").
 *
 *   missed.c          asks the other replicas, partition by partition, and takes their records
 *   missed_answers.c  answers such a question
 *   recent.c          the keys that were written last, so that most answers need not read anything
 *
 * Fetching need not be complete: comparisons follow, and find whatever it has left out. */
#ifndef QUORATE_NODE_BACKGROUND_MISSED_H
#define QUORATE_NODE_BACKGROUND_MISSED_H

#include "quorate/rpc.h"
#include "storage-node/background/ask.h"
#include "storage-node/server/tasks.h"

#define QUO_MISSED_LANES 4u              /* partitions that a node fetches at once */
#define QUO_MISSED_WINDOW 64u            /* records in flight for each partition */
#define QUO_MISSED_WINDOW_BYTES 262144u  /* their bytes; the first may be larger */
#define QUO_MISSED_ANSWERS_MAX 16u       /* answers that a node prepares at once */
#define QUO_RECENT_BYTES (8u << 20)      /* memory for the recent keys of all partitions */
#define QUO_RECENT_PARTITION_BYTES 8192u /* the most that one partition gets of it */

/* A key in the answer to MISSED, or among the recent ones:
 * be16 length | storage key | be32 bytes of the record | u8 1 and the record, or u8 0 */
struct quo_missed_item {
    struct quo_slice key;
    uint32_t size;
    struct quo_slice record; /* empty if the record has to be fetched separately */
};
#define QUO_MISSED_ITEM_OVERHEAD 7u

/* A record on its way to the disk. */
struct quo_missed_slot {
    struct quo_question question; /* QUERY, MEND, or a write of this node to itself */
    struct quo_missed_lane *lane;
    struct quo_missed_item item; /* points into the lane's page */
    struct quo_version version;  /* The version that is being written. */
};

/* A partition that is being fetched, from one replica after the other. */
struct quo_missed_lane {
    bool active;
    uint32_t partition;
    struct quo_entry entry;
    uint8_t asked;                /* Replicas asked, including the current one. */
    uint32_t peer;                /* The replica that is being asked. */
    bool differs;                 /* Its tree's root differs from ours. */
    bool more;                    /* The replica has more pages. */
    bool is_served;               /* A replica has sent its last page. */
    uint64_t wake_us;             /* The earliest time for the next request. */
    struct quo_question question; /* MISSED */
    uint8_t after[QUO_STORAGE_KEY_MAX];
    size_t after_len;
    uint8_t *page; /* the encoded items of the current answer */
    size_t len, at;
    struct quo_missed_slot slots[QUO_MISSED_WINDOW];
    uint32_t slot_count; /* the number of slots in use */
    size_t slot_bytes;
};

struct quo_missed_answer;

struct quo_missed {
    bool *wanted;  /* by partition; NULL: there is no mesh */
    uint32_t next; /* Earlier partitions need no fetching, or cannot be fetched now. */
    struct quo_missed_lane lanes[QUO_MISSED_LANES];
    uint64_t fill_us; /* When the partition that was last given to quo_missed_try_start_filling may
                         begin. */

    struct quo_missed_answer *answers; /* the answers that are being prepared */
    uint32_t answer_count;

    uint8_t *recent;       /* for each partition `recent_room` bytes of items, the oldest first */
    uint32_t *recent_lens; /* by partition */
    uint32_t recent_room;
};

/* missed.c */

extern const struct quo_node_task quo_missed_task;
/* This node may have missed writes of the partition. */
void quo_missed_schedule_fetch(struct quo_server *server, uint32_t partition);
/* Starts fetching a partition in which this node is a new replica, if that is possible now. The
 * caller keeps trying until quo_arrivals_mark_filled is called. */
void quo_missed_try_start_filling(struct quo_server *server, uint32_t partition);
/* Called when a replica has come up or hash trees are ready, which partitions may have waited
 * for. */
void quo_missed_recheck_partitions(struct quo_server *server);
/* Whether the partition is being fetched, or soon will be. It is not compared meanwhile: each other
 * replica would send all that is missing, key by key. */
bool quo_missed_is_fetch_pending(const struct quo_server *server, uint32_t partition);

/* missed_answers.c */

quo_message_fn quo_handle_missed;
/* Requires that no range read is in progress, or that it will never call back. */
void quo_missed_answers_free(struct quo_server *server);

/* recent.c */

/* Reads the item at *at and advances. Returns false at the end, or if the bytes are malformed. */
bool quo_missed_decode_next_item(struct quo_slice items, size_t *at, struct quo_missed_item *ret);
/* Returns how many bytes it has written. */
size_t quo_missed_encode_item(const struct quo_missed_item *item, uint8_t *out);
/* Returns false when out of memory. */
bool quo_recent_keys_init(struct quo_server *server);
/* Remembers the keys that a group has written. Called once the group is on disk. */
void quo_recent_keys_add_from_commit(struct quo_group *group);
/* Returns items without records, in which a key may repeat. They are valid until the next group. */
struct quo_slice quo_recent_keys_of_partition(const struct quo_server *server, uint32_t partition);

#endif
