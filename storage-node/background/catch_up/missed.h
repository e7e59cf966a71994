/* A node that was unreachable, whose store was emptied, or that is a new replica, fetches what it
 * lacks before it is compared with others (api/protocol/repair.md, "Fetching what was missed").
 *
 *   missed.c          asks the other replicas, partition by partition, and takes their records
 *   missed_answers.c  answers such a question
 *   written.c         finds the keys in the list of changes, so that no partition has to be read
 *
 * Fetching need not be complete: comparisons follow, and find whatever it has left out. */
#ifndef QUORATE_NODE_BACKGROUND_MISSED_H
#define QUORATE_NODE_BACKGROUND_MISSED_H

#include "quorate/rpc.h"
#include "storage-node/background/ask.h"
#include "storage-node/server/tasks.h"

#define QUO_MISSED_LANES 4u             /* partitions that a node fetches at once */
#define QUO_MISSED_WINDOW 64u           /* records in flight for each partition */
#define QUO_MISSED_WINDOW_BYTES 262144u /* their bytes; the first may be larger */
#define QUO_MISSED_ANSWERS_MAX 16u      /* answers that a node prepares at once */
#define QUO_MISSED_READ_SHARE 8u        /* This many bytes read count as one byte sent. */

/* A key in the answer to MISSED:
 * be16 length | storage key | be32 bytes of the record | u8 1 and the record, or u8 0 */
struct quo_missed_item {
    struct quo_slice key;
    uint32_t size;           /* only a guess if the key comes from the list of changes */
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
    bool is_put_off;              /* A replica will answer once it has rebuilt its trees. */
    uint64_t wake_us;             /* The earliest time for the next request. */
    struct quo_question question; /* MISSED */
    uint8_t after[QUO_STORAGE_KEY_MAX];
    size_t after_len;
    uint8_t *page; /* the encoded items of the current answer */
    size_t len, at;
    struct quo_missed_slot slots[QUO_MISSED_WINDOW];
    uint32_t slot_count; /* the number of slots in use */
    size_t slot_bytes;
    uint32_t expected_size; /* The next record that is fetched may be this large. */
};

struct quo_missed_answer;

struct quo_missed {
    bool *wanted; /* by partition; NULL: there is no mesh */
    bool always_fetches_first;
    bool is_urgent;     /* A comparison has given up for a fetch that has not begun yet. */
    uint64_t *tried_us; /* by partition: when a difference last led to a fetch */
    uint32_t next;      /* Earlier partitions need no fetching, or cannot be fetched now. */
    struct quo_missed_lane lanes[QUO_MISSED_LANES];
    uint64_t fill_us; /* When the partition that was last given to quo_missed_try_start_filling may
                         begin. */

    struct quo_missed_answer *answers; /* the answers that are being prepared */
    uint32_t answer_count;

    /* On a node with a list of changes, this is NULL unless a replica has asked lately. */
    struct quo_written *written;
};

/* missed.c */

extern const struct quo_node_task quo_missed_task;
/* This node may have missed writes of the partition. */
void quo_missed_schedule_fetch(struct quo_server *server, uint32_t partition);
/* A comparison is about to read the partition. Returns true if it should give up instead, because
 * a fetch has been scheduled. That happens only in a large partition, and only once until all
 * replicas are found equal again, so a difference that fetching cannot mend still leads to reading.
 */
bool quo_missed_try_fetch_first(struct quo_server *server, uint32_t partition);
/* Starts fetching a partition in which this node is a new replica, if that is possible now. The
 * caller keeps trying until quo_arrivals_mark_filled is called. */
void quo_missed_try_start_filling(struct quo_server *server, uint32_t partition);
/* Called when a replica has come up or hash trees are ready, which partitions may have waited
 * for. */
void quo_missed_recheck_partitions(struct quo_server *server);
/* Returns whether the partition is being fetched, or soon will be. It is not compared meanwhile:
 * each other replica would send all that is missing, key by key. */
bool quo_missed_is_fetch_pending(const struct quo_server *server, uint32_t partition);

/* missed_answers.c */

quo_message_fn quo_handle_missed;
/* Requires that no range read is in progress, or that it will never call back. */
void quo_missed_answers_free(struct quo_server *server);
/* Reads the item at *at and advances. Returns false at the end, or if the bytes are malformed. */
bool quo_missed_decode_next_item(struct quo_slice items, size_t *at, struct quo_missed_item *ret);
/* Returns the line of this node's list after which the replica may lack records of the partition.
 */
uint64_t quo_missed_first_unshared_line(const struct quo_server *server, uint32_t partition,
                                        uint64_t replica);

/* written.c */

/* For a node without a list: keeps at least so many bytes of the latest keys in memory from now on.
 * Returns QUO_OK or QUO_NO_MEMORY. */
enum quo_status quo_written_keep_recent(struct quo_server *server, uint32_t bytes);
/* Returns QUO_OK if the keys written since that line are at hand, QUO_MORE while the list is being
 * read, and otherwise QUO_UNAVAILABLE. With `needs_all`, the list must reach back that far.
 */
enum quo_status quo_written_prepare(struct quo_server *server, uint32_t partition, uint64_t replica,
                                    bool needs_all);
/* Steps through those keys and some older ones, which may repeat. *at begins at 0. Requires that
 * quo_written_prepare has just returned QUO_OK. */
bool quo_written_next_key(const struct quo_server *server, uint32_t partition, uint32_t *at,
                          struct quo_slice *ret);
void quo_written_add_group(struct quo_group *group);
void quo_written_take_turn(struct quo_server *server);
uint64_t quo_written_deadline(const struct quo_server *server);
bool quo_written_is_reading(const struct quo_server *server);
/* Requires that no read is in progress, or that it will never call back. */
void quo_written_free(struct quo_server *server);

#endif
