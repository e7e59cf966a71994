/* Copies a partition's keys between this node and other replicas. It serves comparisons that have
 * found a difference (antientropy/exchange_keys.c), and the repair of keys that were lost with a
 * damaged block (catch_up/heal.c).
 *
 * It works page by page, in key order. The other replicas list their keys, this node reads its own,
 * and the caller's rules judge each key. Then records are sent or fetched, a few at a time. */
#ifndef QUORATE_NODE_BACKGROUND_COPY_H
#define QUORATE_NODE_BACKGROUND_COPY_H

#include "quorate/store.h"
#include "storage-node/background/ask.h"

struct quo_copy;
struct quo_listed;

/* Another replica's list of keys for the current page. */
struct quo_copy_side {
    struct quo_copy *copy;
    struct quo_question question; /* LEAF */
    uint64_t replica;
    int peer;      /* -1: it is not in the map */
    uint8_t *keys; /* Encoded as in LEAF_KEYS; NULL if it has not sent them. */
    size_t len, at;
};

/* A key that differs. */
struct quo_copy_key {
    struct quo_copy_key *next;
    int what;                   /* The action: enum quo_mend or enum quo_heal. */
    uint32_t peer;              /* The peer that holds the record. */
    struct quo_version version; /* The version of the record to fetch or drop. */
    bool is_settled;            /* a proxy says that it has settled the key */
    size_t len;
    uint8_t bytes[]; /* the storage key */
};

/* A key that is being copied. */
struct quo_copying {
    struct quo_copy *copy;
    struct quo_copy_key *key;     /* NULL: the slot is free */
    struct quo_question question; /* to a peer, or a write of this node to itself */
    struct quo_version version;   /* The version of the record that was sent. */
    bool dropped;                 /* a replica that refuses the record has collected it */
};

struct quo_copy_rules {
    enum quo_mesh_part part;
    /* Called when each replica has listed its keys or failed. Returns whether that is enough. */
    bool (*may_judge)(struct quo_copy *copy);
    /* Calls quo_copy_queue_key if the key needs work. `ours` is this node's record, or NULL if it
     * has none. */
    void (*judge)(struct quo_copy *copy, struct quo_slice key, const struct quo_range_entry *ours);
    /* Starts work on a queued key. quo_copy_finish_key ends it, perhaps before this returns. */
    void (*start_key)(struct quo_copying *copying);
    /* Called when the page is done. It must call quo_copy_begin_page or quo_copy_stop. */
    void (*end_page)(struct quo_copy *copy);
    void (*give_up)(struct quo_copy *copy);
};

enum quo_copy_step {
    QUO_COPY_REST,
    QUO_COPY_ASK,  /* the replicas are to be asked for a page */
    QUO_COPY_WAIT, /* their answers are awaited */
    QUO_COPY_READ, /* our keys are being read */
    QUO_COPY_KEYS, /* the queued keys are being copied */
};

struct quo_copy {
    const struct quo_copy_rules *rules;
    struct quo_server *server;
    enum quo_copy_step step;
    uint32_t partition;
    struct quo_entry entry;              /* The entry under which the replicas hold it. */
    uint8_t replicas;                    /* Only namespaces with N at least this count. */
    const uint64_t *leaves;              /* A bit for each leaf to copy; NULL for all. */
    uint8_t lo[QUO_STORAGE_KEY_MAX + 1]; /* The page covers the keys in [lo, hi). */
    uint8_t hi[QUO_STORAGE_KEY_MAX + 1];
    size_t lo_len, hi_len;
    struct quo_copy_side sides[QUO_REPLICAS_MAX];
    uint32_t side_count;
    bool ranging; /* `range` is under way, perhaps for a page that was given up */
    struct quo_range range;
    struct quo_copy_key *keys, **keys_end; /* The queue of keys that wait to be copied. */
    struct quo_copying copying[QUO_EXCHANGE_WINDOW];
    uint32_t copying_count, window; /* The number of keys in flight, and its limit. */
};

static inline struct quo_slice quo_copy_page_lo(const struct quo_copy *copy)
{
    return quo_slice(copy->lo, copy->lo_len);
}
static inline struct quo_slice quo_copy_page_hi(const struct quo_copy *copy)
{
    return quo_slice(copy->hi, copy->hi_len);
}

/* Adds a replica to ask. */
void quo_copy_add_peer(struct quo_copy *copy, uint64_t replica);
/* Begins a page at `lo`. It ends with the partition or before `limit` (empty: no limit), or earlier
 * if there are too many keys. Requires that no range read is in progress. */
void quo_copy_begin_page(struct quo_copy *copy, struct quo_slice lo, struct quo_slice limit);
/* Stops copying. A range read in progress runs to its end, and its result is ignored. */
void quo_copy_stop(struct quo_copy *copy);
void quo_copy_continue_page(struct quo_copy *copy);
/* Returns when quo_copy_continue_page is next due, or UINT64_MAX if the copy awaits answers or is
 * idle. */
uint64_t quo_copy_deadline(const struct quo_copy *copy);

/* Sends QUERY for the record of a storage key. Returns false if that cannot be sent. */
bool quo_copy_send_record_query(struct quo_server *server, uint32_t peer, uint64_t id,
                                const struct quo_entry *entry, struct quo_slice key);

/* Functions for the rules to call */

/* Returns whether the replica holds the key that is being judged, and if so sets *ret. */
bool quo_copy_peer_has_key(const struct quo_copy_side *side, struct quo_slice key,
                           struct quo_listed *ret);
/* Queues the key for the rules' `start_key`. Returns false when out of memory. */
bool quo_copy_queue_key(struct quo_copy *copy, struct quo_slice key, int what, uint32_t peer,
                        struct quo_version version);
/* Asks the peer that holds the record for it. Returns false if that cannot be sent. */
bool quo_copy_fetch_record(struct quo_copying *copying, quo_answered_fn *answered);
/* Returns the id for a new request about the key. Answers to the previous one are ignored. */
uint64_t quo_copy_begin_question(struct quo_copying *copying, quo_answered_fn *answered);
/* Adapts the window to a record's size: it grows after a small one and shrinks after a large
 * one. */
void quo_copy_adjust_window(struct quo_copy *copy, size_t record_len);
void quo_copy_finish_key(struct quo_copying *copying);

static inline struct quo_slice quo_copying_storage_key(const struct quo_copying *copying)
{
    return quo_slice(copying->key->bytes, copying->key->len);
}
static inline struct quo_slice quo_copying_user_key(const struct quo_copying *copying)
{
    return quo_slice(copying->key->bytes + QUO_STORAGE_KEY_PREFIX,
                     copying->key->len - QUO_STORAGE_KEY_PREFIX);
}
static inline uint32_t quo_copying_ns(const struct quo_copying *copying)
{
    return quo_get_u32(copying->key->bytes + 2);
}

#endif
