/* Reads the records of a partition's counters page by page, and asks proxies to work on some of
 * them (MEND). The next page is read only when those have answered. */
#ifndef QUORATE_NODE_BACKGROUND_COUNTER_WALK_H
#define QUORATE_NODE_BACKGROUND_COUNTER_WALK_H

#include "storage-node/background/ask.h"
#include "storage-node/server/internal.h"

/* Returns the key to ask a proxy about, which may borrow from the record, or an empty one. The
 * record's value is cut after QUO_RECORD_EXPIRY_HEAD bytes. */
typedef struct quo_slice quo_counter_choose_fn(struct quo_server *server,
                                               const struct quo_range_entry *record);

/* It begins zeroed. */
struct quo_counter_walk {
    struct quo_server *server;
    quo_counter_choose_fn *choose;
    bool is_reading;
    bool has_failed;  /* A page could not be read, so the walk has ended early. */
    uint64_t wake_us; /* Between walks, its owner may put the next one off with this. */
    struct quo_question questions[QUO_MENDS_MAX];
    struct quo_range range; /* The walk has ended if `lo` is empty. */
    uint8_t lo[QUO_STORAGE_KEY_MAX + 1], hi[3];
};

/* Returns the monotonic time from which the next two functions may be called, or UINT64_MAX. */
uint64_t quo_counter_walk_deadline(const struct quo_server *server,
                                   const struct quo_counter_walk *walk);
void quo_counter_walk_begin(struct quo_server *server, struct quo_counter_walk *walk,
                            uint32_t partition, quo_counter_choose_fn *choose);
/* Reads the next page. Returns false if the walk has ended, or none has begun. */
bool quo_counter_walk_go_on(struct quo_counter_walk *walk);
void quo_counter_walk_release(struct quo_server *server, struct quo_counter_walk *walk);

#endif
