/* Makes keys of a partition here what other replicas hold, and there what this one holds: for
 * comparisons that have found a difference (compare/exchange_keys.c), and for keys that were lost
 * with a damaged block (catch_up/heal.c).
 *
 * It goes page by page in key order. The other replicas say which keys they hold, ours are read
 * beside them, and the rules of the one that copies judge key by key. Then some keys at a time are
 * sent or asked for.
 */
#ifndef QUORATE_NODE_BACKGROUND_COPY_H
#define QUORATE_NODE_BACKGROUND_COPY_H

#include "quorate/store.h"
#include "storage-node/background/ask.h"

struct quo_copy;
struct quo_listed;

/* What another replica holds of the page. */
struct quo_copy_side {
    struct quo_copy *copy;
    struct quo_question question; /* LEAF */
    uint64_t replica;
    int peer;      /* -1: it is not in the map */
    uint8_t *keys; /* as in LEAF_KEYS; NULL: it has not told them */
    size_t len, at;
};

/* A key that differs. */
struct quo_copy_key {
    struct quo_copy_key *next;
    int what;                   /* is to be done: enum quo_mend or enum quo_heal */
    uint32_t peer;              /* that holds the record */
    struct quo_version version; /* of the record to be taken or dropped */
    bool is_settled;            /* a proxy says that it has settled the key */
    size_t len;
    uint8_t bytes[]; /* the storage key */
};

/* One key on its way. */
struct quo_copying {
    struct quo_copy *copy;
    struct quo_copy_key *key;     /* NULL: the slot is free */
    struct quo_question question; /* to a peer, or a write of this node to itself */
    struct quo_version version;   /* of the record that was sent */
    bool dropped;                 /* a replica that refuses the record has collected it */
};

struct quo_copy_rules {
    enum quo_mesh_part part;
    /* All replicas have told their keys, or will not. Returns whether keys can be judged by that.
     */
    bool (*may_judge)(struct quo_copy *copy);
    /* Notes with quo_copy_note what is to be done about the key, if anything. `ours`: what is held
     * here; NULL: nothing. */
    void (*judge)(struct quo_copy *copy, struct quo_slice key, const struct quo_range_entry *ours);
    /* Begins with a key that was noted; quo_copy_end_key ends it, perhaps before the return. */
    void (*start_key)(struct quo_copying *copying);
    /* The page is done: quo_copy_begin with the next one, or quo_copy_stop. */
    void (*end_page)(struct quo_copy *copy);
    void (*give_up)(struct quo_copy *copy);
};

enum quo_copy_step {
    QUO_COPY_REST,
    QUO_COPY_ASK,  /* the replicas are to be asked for a page */
    QUO_COPY_WAIT, /* they were */
    QUO_COPY_READ, /* our keys are being read */
    QUO_COPY_KEYS, /* those that were noted are on their way */
};

struct quo_copy {
    const struct quo_copy_rules *rules;
    struct quo_server *server;
    enum quo_copy_step step;
    uint32_t partition;
    struct quo_entry entry;              /* under which the replicas hold it */
    uint8_t replicas;                    /* of namespaces of at least so many */
    const uint64_t *leaves;              /* of these, a bit for each; NULL: of all */
    uint8_t lo[QUO_STORAGE_KEY_MAX + 1]; /* the page is of keys in [lo, hi) */
    uint8_t hi[QUO_STORAGE_KEY_MAX + 1];
    size_t lo_len, hi_len;
    struct quo_copy_side sides[QUO_REPLICAS_MAX];
    uint32_t side_count;
    bool ranging; /* `range` is under way, perhaps for a page that was given up */
    struct quo_range range;
    struct quo_copy_key *keys, **keys_end; /* to be begun with */
    struct quo_copying copying[QUO_EXCHANGE_WINDOW];
    uint32_t copying_count, window; /* under way; that may be */
};

static inline struct quo_slice quo_copy_lo(const struct quo_copy *copy)
{
    return quo_slice(copy->lo, copy->lo_len);
}
static inline struct quo_slice quo_copy_hi(const struct quo_copy *copy)
{
    return quo_slice(copy->hi, copy->hi_len);
}

/* Adds a replica to ask. */
void quo_copy_add_side(struct quo_copy *copy, uint64_t replica);
/* Begins a page from `lo` on. It ends with the partition or before `limit` (empty: none), or
 * earlier if there are too many keys. Requires that no range is under way. */
void quo_copy_begin(struct quo_copy *copy, struct quo_slice lo, struct quo_slice limit);
/* A range under way goes on; its end finds that nobody waits. */
void quo_copy_stop(struct quo_copy *copy);
void quo_copy_go_on(struct quo_copy *copy);
/* When it wants to go on; UINT64_MAX: it waits for answers, or rests. */
uint64_t quo_copy_deadline(const struct quo_copy *copy);

/* Sends QUERY for the record of a storage key. Returns false if that cannot be sent. */
bool quo_copy_query(struct quo_server *server, uint32_t peer, uint64_t id,
                    const struct quo_entry *entry, struct quo_slice key);

/* For rules: */

/* What the replica holds of the key that is being judged. Returns false if that is nothing. */
bool quo_copy_holds(const struct quo_copy_side *side, struct quo_slice key, struct quo_listed *ret);
/* Returns false when out of memory. */
bool quo_copy_note(struct quo_copy *copy, struct quo_slice key, int what, uint32_t peer,
                   struct quo_version version);
/* Asks the peer that holds the record for it. Returns false if that cannot be sent. */
bool quo_copy_fetch(struct quo_copying *copying, quo_answered_fn *answered);
/* Returns the id of a new request for the key: answers to the one before count no more. */
uint64_t quo_copy_ask(struct quo_copying *copying, quo_answered_fn *answered);
/* A record of this size is being copied: more keys go at once after small ones. */
void quo_copy_fit_window(struct quo_copy *copy, size_t record_len);
void quo_copy_end_key(struct quo_copying *copying);

static inline struct quo_slice quo_copy_key(const struct quo_copying *copying)
{
    return quo_slice(copying->key->bytes, copying->key->len);
}
static inline struct quo_slice quo_copy_user_key(const struct quo_copying *copying)
{
    return quo_slice(copying->key->bytes + QUO_STORAGE_KEY_PREFIX,
                     copying->key->len - QUO_STORAGE_KEY_PREFIX);
}
static inline uint32_t quo_copy_ns(const struct quo_copying *copying)
{
    return quo_get_u32(copying->key->bytes + 2);
}

#endif
