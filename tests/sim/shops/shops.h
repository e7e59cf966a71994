/* A world in which features meet on the same keys. Two shops, in namespaces with different numbers
 * of replicas, each have a few items and two pairs of accounts. An order writes an item and adds 1
 * to both accounts of a pair, atomically. As soon as a write is answered, it is read in other ways.
 *
 *   features.c     draws a seed's features, and counts which of them have met on one key
 *   shops.c        the course of a seed: faults and plans, then an outage that may last for days
 *   shop_writes.c  writes, and what a key may show after them
 *   shop_reads.c   every way of reading
 *   shop_likes.c   a counter of kind crdt beside the shops, whose additions may be deferred
 *
 * An item has one write at a time, and accounts only grow. So the writes alone say what a read may
 * show, and the oracle, which knows only the keys of other worlds, is off. */
#ifndef QUORATE_SIM_SHOPS_H
#define QUORATE_SIM_SHOPS_H

#include "tests/sim/sim.h"

#define SIM_WIDE_ID 3u
#define SIM_LIKES_ID 4u
#define SIM_WIDE_N 5u

enum sim_feature {
    SIM_CONVOYS,  /* Items are written by orders, and not only by themselves. */
    SIM_SPANNING, /* An order's item and accounts may be in different shops. */
    SIM_LOCKS,    /* Items expire, and are written only if they are absent. */
    SIM_PERIODS,
    SIM_PREFIXES, /* Groups of items are deleted by their prefix. */
    SIM_QUOTAS,   /* Proxies find a namespace full now and then, and writes are repeated. */
    SIM_DEFERRED, /* There is a counter of likes. */
    /* The ways of reading follow. */
    SIM_READS,
    SIM_SESSIONS,
    SIM_SORTED,
    SIM_UNSORTED,
    SIM_NAMES,
    SIM_WAITS,
    SIM_SNAPSHOTS,
    SIM_CHANGES,
    /* The rest happens to all keys of a shop. */
    SIM_PLANS,
    SIM_GROWTH,
    SIM_DAYS,    /* The outage outlasts every retention and the grace period. */
    SIM_REMOVAL, /* The wide shop is removed during the outage. */
    SIM_FEATURES,
};

enum { SHOP_NARROW, SHOP_WIDE, SHOPS, SHOP_LIKES = SHOPS };
#define SHOP_ITEMS 6u /* They come first among the keys. */
#define SHOP_GROUP 3u /* So many items share a prefix. */
#define SHOP_KEYS (SHOP_ITEMS + 4u)
#define SHOP_ALL_KEYS ((1u << SHOP_KEYS) - 1)
#define SHOP_TIMEOUT_MS 2000u
#define SHOP_PRESENT INT64_MAX /* A read has shown that the key exists, but not its value. */

/* A request that a proxy still has to answer. */
struct shop_call {
    struct sim_process *proxy; /* NULL if there is none. */
    uint32_t life;
};

/* When a read began, and how much it may show that is not final. */
struct shop_look {
    uint64_t asked, asked_ms; /* A stamp, and the true time. */
    bool is_strong;
    bool is_copy; /* Nobody is told when a value expires. */
    const char *way;
};

static inline bool sim_has_feature(const struct sim *sim, enum sim_feature feature)
{
    return (sim->swarm.features >> feature & 1) != 0;
}

/* features.c */
struct sim_swarm sim_shops_draw(uint64_t seed, bool has_all);
/* Appends the names of these features to a line, and ends it. */
void sim_features_end_line(FILE *out, uint32_t features);
/* Notes that a feature has worked on these keys, given as bits. */
void sim_feature_used(enum sim_feature feature, uint32_t shop, uint32_t keys);
/* Counts the pairs of the seed that has just ended. */
void sim_features_count_pairs(void);
/* Names the pairs that never met on one key. Returns whether there are any. */
bool sim_features_report_unmet(FILE *out);

/* shops.c */
void sim_shops_play(struct sim *sim);
struct quo_slice shop_key(uint32_t key);
/* Returns SHOP_KEYS for a name that no key has. */
uint32_t shop_key_named(struct quo_slice name);
/* Returns the time in ms that all clocks would show without skew. */
uint64_t shop_true_ms(const struct sim *sim);
/* Chooses a proxy that runs, and returns the shop in its map. Returns NULL if there is none. */
const struct quo_namespace *shop_begin_call(struct shop_call *call, uint32_t shop);
/* Ends the proxy's turn after a request was submitted to it with this status. Returns whether the
 * request was accepted. */
bool shop_send_call(struct shop_call *call, struct sim_process *proxy, enum quo_status status);
/* Returns whether an answer is still to come; it is not if the proxy has died. */
bool shop_awaits(struct shop_call *call);
/* The processes that still run die and start again. Much of what proxies were sending is lost. */
void shop_restart_processes(struct sim *sim, bool nodes_too);
/* Draws whether a proxy takes a namespace for full. Each has its own estimate, which changes. */
bool shop_seems_full(struct sim *sim, bool is_repeated);

/* shop_likes.c */
void shop_likes_reset(void);
/* Begins an addition or a deletion, and perhaps a read. */
void shop_likes_write_some(struct sim *sim);
/* These three are like their namesakes for the shops. */
bool shop_likes_go_on(struct sim *sim);
void shop_likes_give_up(void);
bool shop_likes_read_now(struct sim *sim, enum sim_feature way);

/* shop_writes.c */
void shop_writes_reset(void);
/* Begins a write, unless its keys are busy. */
void shop_write_some(struct sim *sim, uint32_t shop);
/* Sends writes again whose outcome is unknown. Returns whether any write is under way. */
bool shop_writes_go_on(struct sim *sim);
/* No write that has begun is sent again, because its Idempotency-Key may be forgotten. */
void shop_writes_give_up(void);
uint32_t shop_orders_done(void);
/* Makes a keyed write that changes nothing but the ring. Returns whether it succeeded. With
 * `is_final`, no earlier write can take effect any more, and their outcomes are taken from it. */
bool shop_touch(struct sim *sim, uint32_t shop, uint32_t key, bool is_final);
/* Accuses a read that shows this value, or 0 for none, unless the writes allow it. */
void shop_judge(const struct shop_look *look, uint32_t shop, uint32_t key, int64_t value);
/* Returns whether a put or an order of the key was made and answered between these stamps. */
bool shop_was_changed(uint32_t shop, uint32_t key, uint64_t after, uint64_t before);
/* Returns the first stamp at which this value of an item was known to be written, or else 0. */
uint64_t shop_written_at(int64_t value);

/* shop_reads.c */
void shop_reads_reset(void);
/* Has the key read at the next call of shop_reads_go_on. */
void shop_read_soon(uint32_t shop, uint32_t key);
/* Returns whether any read is under way. */
bool shop_reads_go_on(struct sim *sim);
/* Reads the key in this way, and waits. Returns whether that has succeeded. */
bool shop_read_now(struct sim *sim, enum sim_feature way, uint32_t shop, uint32_t key);
/* The key's session has made the atomic batch that wrote this value. */
void shop_session_order(uint32_t shop, uint32_t key, const struct quo_response *line, int64_t value,
                        uint64_t placement);
/* The key's session has made or seen the write with this value. */
void shop_session_learn(uint32_t shop, uint32_t key, const struct quo_response *response,
                        int64_t value);

#endif
