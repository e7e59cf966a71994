/* Reading runs of keys without those that are deleted, or have expired by the reader's clock: for
 * SCAN_LIVE and LIST. Where many follow each other is kept in mind as a gap, and the next read goes
 * around it, until a key is written there.
 */
#ifndef QUORATE_NODE_SERVER_PASSING_H
#define QUORATE_NODE_SERVER_PASSING_H

#include "quorate/limits.h"
#include "quorate/store.h"

struct quo_group;
struct quo_server;

/* Whose keys a read or a gap is of. */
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
    uint8_t stand_in[32];       /* of the filter */
    struct quo_range_gap *gaps; /* of the filter */
    /* Records passed over since the last that was wanted, and how many of those there were. */
    uint32_t passed, wanted;
    uint32_t longest, longest_at; /* likewise, of the longest such run */
    /* The smallest of the range's keys that was written since it began; empty: none. */
    size_t written_len;
    uint8_t written[QUO_KEY_MAX];
};

/* Whether a reader whose clock says so sees the record. */
bool quo_passing_shows(struct quo_slice record, uint64_t now_ms);

/* Requires a range with heads that is about to be read; may move its `lo`. Both stay where they are
 * until the end. */
void quo_passing_begin(struct quo_server *server, struct quo_passing *passing,
                       struct quo_passing_place place, struct quo_range *range, uint64_t now_ms);
/* The range was read, and shows what the node holds. */
void quo_passing_learn(struct quo_server *server, const struct quo_passing *passing);
void quo_passing_end(struct quo_server *server, struct quo_passing *passing);

/* The group is on disk: nobody passes over its keys any more. */
void quo_passing_committed(struct quo_group *group);

/* gaps.c */

/* Those that the range of `place` has, for its filter; to be freed. NULL: none. */
struct quo_range_gap *quo_gaps_copy(const struct quo_server *server, struct quo_passing_place place,
                                    uint64_t now_ms, const struct quo_range *range,
                                    uint32_t *ret_count);
/* Whoever's clock says now_ms or later sees nothing with lo <= key < hi. Both are at most
 * QUO_KEY_MAX + 1 bytes. */
void quo_gaps_learn(struct quo_server *server, struct quo_passing_place place, uint64_t now_ms,
                    struct quo_slice lo, struct quo_slice hi);
/* The key was written in this partition. */
void quo_gaps_end(struct quo_server *server, struct quo_passing_place place, struct quo_slice key);
void quo_gaps_clear(struct quo_server *server);

#endif
