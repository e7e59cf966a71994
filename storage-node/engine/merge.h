/* The smallest keys of several runs, for a range with heads. Alike for every engine, which visits
 * one run after the other and each in the order of its keys. Threads: any, one at a time.
 */
#ifndef QUORATE_NODE_ENGINE_MERGE_H
#define QUORATE_NODE_ENGINE_MERGE_H

#include "quorate/limits.h"
#include "quorate/store.h"

struct quo_merge_entry;

struct quo_merge {
    struct quo_range *range;
    struct quo_merge_entry **heap; /* [count], the greatest first */
    uint32_t count;
    size_t bytes;   /* that they take in the range */
    uint32_t taken; /* entries of the run */
    size_t passed;  /* bytes of the run that were not wanted */
    uint32_t gap;   /* of the filter: the first that the run is not past */
    bool more;      /* some were left out */
    bool is_cut;    /* what is greater than the greatest is not known */
};

/* Returns false when out of memory, with the range's status set. */
bool quo_merge_begin(struct quo_merge *merge, struct quo_range *range);
/* The head of a run: head_len bytes. */
struct quo_slice quo_merge_head(const struct quo_merge *merge, uint32_t run);
/* Begins a run. Writes where: at most QUO_STORAGE_KEY_MAX + 1 bytes. Returns how many. */
size_t quo_merge_first(struct quo_merge *merge, uint32_t run, uint8_t *out);
/* Whether the key is of the run. */
bool quo_merge_is_within(const struct quo_merge *merge, struct quo_slice head,
                         struct quo_slice key);
/* Whether the key, of the run, is in a gap of the filter. Then writes where the run goes on, as
 * quo_merge_first does, and returns how many bytes; else 0. */
size_t quo_merge_jump(struct quo_merge *merge, struct quo_slice key, uint8_t *out);
/* Whether there is no room for the key, nor for a greater one. Then it counts as left out. */
bool quo_merge_refuses(struct quo_merge *merge, struct quo_slice key);
/* Takes an entry of a run. Returns whether the run goes on: if not, all that follows in it is
 * greater than what will be wanted. */
bool quo_merge_add(struct quo_merge *merge, struct quo_slice key, struct quo_slice value);
/* Where a run was cut: the key, without its head, beyond which nothing is wanted. Else empty. */
struct quo_slice quo_merge_cut_at(const struct quo_merge *merge);
/* If there is no room for a greater key, nobody looks for one any more. Returns whether that is
 * new. */
bool quo_merge_cut_if_full(struct quo_merge *merge);
/* Ends the run with the filter's stand-in at this key, up to which it has nothing more. */
void quo_merge_stand_in(struct quo_merge *merge, struct quo_slice key);
/* Puts what was found into the range, in order. */
void quo_merge_end(struct quo_merge *merge);

#endif
