/* Reads ranges for SCAN_LIVE and LIST, skipping keys that are deleted or have expired by the
 * reader's clock. A long run of such keys is remembered as a gap, which later reads jump over until
 * a key is written there. */
#ifndef QUORATE_NODE_SERVER_PASSING_H
#define QUORATE_NODE_SERVER_PASSING_H

#include "quorate/limits.h"
#include "quorate/store.h"

struct quo_group;
struct quo_server;

/* The namespace and partition of a read or a gap. */
struct quo_passing_place {
    uint32_t ns;
    uint32_t partition; /* or QUO_PASSING_EVERYWHERE: all that the node holds */
};
#define QUO_PASSING_EVERYWHERE UINT32_MAX

/* A read under way. */
struct quo_passing {
    struct quo_passing *next;
    struct quo_passing_place place;
    struct quo_range *range;
    struct quo_range_filter filter;
    uint8_t stand_in[32];       /* storage for filter.stand_in */
    struct quo_range_gap *gaps; /* storage for filter.gaps */
    /* The records skipped since the last wanted one, and the number of wanted ones so far. */
    uint32_t passed, wanted;
    uint32_t longest, longest_at; /* `passed` and `wanted` at the longest skipped run */
    /* The smallest of the range's keys that was written since it began; empty: none. */
    size_t written_len;
    uint8_t written[QUO_KEY_MAX];
};

/* Returns whether the record is neither deleted nor expired at `now_ms`. */
bool quo_passing_shows(struct quo_slice record, uint64_t now_ms);

/* Installs the filter in a range with heads that is about to be read, and may advance its `lo`.
 * `passing` and `range` must stay at their addresses until quo_passing_end. */
void quo_passing_begin(struct quo_server *server, struct quo_passing *passing,
                       struct quo_passing_place place, struct quo_range *range, uint64_t now_ms);
/* Remembers the longest skipped run as a gap. The range must have been read, and still be valid. */
void quo_passing_learn(struct quo_server *server, const struct quo_passing *passing);
void quo_passing_end(struct quo_server *server, struct quo_passing *passing);

/* Removes the keys of a committed group from the gaps, including those that reads may yet learn. */
void quo_passing_committed(struct quo_group *group);

/* gaps.c */

/* Returns a copy of the gaps in the range, for its filter, or NULL if none. The caller frees it. */
struct quo_range_gap *quo_gaps_copy(const struct quo_server *server, struct quo_passing_place place,
                                    uint64_t now_ms, const struct quo_range *range,
                                    uint32_t *ret_count);
/* Records that a reader at `now_ms` or later sees no key with lo <= key < hi. Both bounds have at
 * most QUO_KEY_MAX + 1 bytes. */
void quo_gaps_learn(struct quo_server *server, struct quo_passing_place place, uint64_t now_ms,
                    struct quo_slice lo, struct quo_slice hi);
/* Removes a key that was written in this partition from all gaps. */
void quo_gaps_end(struct quo_server *server, struct quo_passing_place place, struct quo_slice key);
void quo_gaps_clear(struct quo_server *server);

#endif
