/* Estimates how much of the tables each partition takes. A key group cannot be split, so one
 * partition may be far larger than the others. The keeper measures, because that reads indexes.
 *
 * Threads: the loop, unless stated otherwise.
 */
#ifndef QUORATE_NODE_ENGINE_SIZES_ROCKSDB_H
#define QUORATE_NODE_ENGINE_SIZES_ROCKSDB_H

#include "quorate/store.h"

struct rocks_store;

/* Zero-initialise. */
struct quo_sizes {
    uint64_t asked_bytes; /* The store had so many when it last asked for a measurement. */
    int64_t asked_ms;
    _Atomic bool is_wanted;
    _Atomic int64_t rests_until_ms;
    /* The store's mutex guards these two. They are the partitions with data, the largest first. */
    struct quo_partition_size *ranked;
    uint32_t count;
};

/* Wakes the keeper if the tables, which now have `bytes`, have changed enough. */
void quo_sizes_note_store_bytes(struct rocks_store *s, uint64_t bytes);

/* Threads: the keeper, which must hold the gate. */
void quo_sizes_measure_if_wanted(struct rocks_store *s);

/* This is the store's `rank_partition`. */
struct quo_partition_size quo_sizes_rank_partition(struct quo_store *store, uint32_t rank);

#endif
