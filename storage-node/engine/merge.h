/* Collects the smallest keys of several runs, for a range with heads (store.h). A run is the keys
 * that begin with one head. All engines use this: they visit the runs one after another, each in
 * key order. In a descending range that order is reversed, and so are "smallest", "greatest" and
 * "above" here. Threads: any, one at a time. */
#ifndef QUORATE_NODE_ENGINE_MERGE_H
#define QUORATE_NODE_ENGINE_MERGE_H

#include "quorate/limits.h"
#include "quorate/store.h"
#include "storage-node/engine/stub.h"

#define QUO_MERGE_END_MAX (QUO_STORAGE_KEY_MAX + 2)

struct quo_merge_entry;

struct quo_merge {
    struct quo_range *range;
    struct quo_merge_entry **heap; /* a max-heap of `count` entries */
    uint32_t count;
    size_t bytes;   /* the size of those entries in the range */
    uint32_t taken; /* entries taken from the current run */
    size_t passed;  /* bytes of unwanted entries in the current run */
    size_t passed_max;
    bool more;                   /* some entries were left out */
    bool is_cut;                 /* keys above the greatest in the heap are unknown */
    quo_read_rest_fn *read_rest; /* set by an engine that offers stubs */
    void *context;
};

/* Returns false when out of memory, with the range's status set. */
bool quo_merge_begin(struct quo_merge *merge, struct quo_range *range);
/* Looks up the filter's keys with `find`, which returns false if one is absent. Call this before
 * reading any run. Returns whether the runs still have to be read. */
bool quo_merge_look_up_listed_keys(struct quo_merge *merge,
                                   bool (*find)(void *context, struct quo_slice key,
                                                struct quo_slice *ret),
                                   void *context);
/* Returns the head of a run, which has head_len bytes. */
struct quo_slice quo_merge_run_prefix(const struct quo_merge *merge, uint32_t run);
/* Begins a run. Writes the key to seek to, at most QUO_STORAGE_KEY_MAX + 1 bytes, and returns its
 * length. */
size_t quo_merge_begin_run(struct quo_merge *merge, uint32_t run, uint8_t *out);
/* Writes the first key above the run, at most QUO_MERGE_END_MAX bytes, and returns its length. */
size_t quo_merge_write_run_end(const struct quo_merge *merge, uint32_t run, uint8_t *out);
/* Returns whether the key is in the run with this head, and below the range's end. */
bool quo_merge_is_key_in_run(const struct quo_merge *merge, struct quo_slice head,
                             struct quo_slice key);
/* If this key of the run is in the filter's gap, writes the key at which the run continues,
 * as quo_merge_begin_run does, and returns its length. Otherwise returns 0. */
size_t quo_merge_key_after_skip_range(struct quo_merge *merge, struct quo_slice key, uint8_t *out);
/* Returns whether the range has no room for this key or any greater one, and if so sets `more`. */
bool quo_merge_refuse_key_if_full(struct quo_merge *merge, struct quo_slice key);
/* Passes over an entry if the record's beginning shows that the filter does not want it. Returns
 * false if it has to be offered. */
bool quo_merge_try_pass_entry(struct quo_merge *merge, struct quo_slice key,
                              struct quo_slice beginning);
/* Offers an entry of the run. Returns false if the rest of the run is not needed. */
bool quo_merge_offer_entry(struct quo_merge *merge, struct quo_slice key, struct quo_slice value);
/* Returns the key, without its head, at which the range was cut; empty if it was not. */
struct quo_slice quo_merge_get_cutoff_key(const struct quo_merge *merge);
/* If the range is full, cuts it at its greatest key, so that no run is read beyond that. Returns
 * whether this call cut it. */
bool quo_merge_set_cutoff_if_full(struct quo_merge *merge);
/* Ends the run with the filter's stand-in at this key. The run must have no more entries below
 * it. */
void quo_merge_end_run_with_placeholder(struct quo_merge *merge, struct quo_slice key);
/* Puts what was found into the range, in order. */
void quo_merge_end(struct quo_merge *merge);

#endif
