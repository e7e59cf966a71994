/* Reads ranges for SCAN_LIVE and LIST, skipping keys that are deleted or have expired by the
 * reader's clock. What a read has found is kept in the live index, so that later reads of the range
 * look up the live keys and do not meet the others. */
#ifndef QUORATE_NODE_SERVER_PASSING_H
#define QUORATE_NODE_SERVER_PASSING_H

#include "quorate/limits.h"
#include "quorate/store.h"

struct quo_group;
struct quo_server;

/* The namespace and partition of a read. */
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
    struct quo_slice lo, hi; /* the range's bounds as they were requested; `hi` is never empty */
    struct quo_range_filter filter;
    uint8_t stand_in[32];   /* storage for filter.stand_in */
    struct quo_slice *keys; /* storage for filter.keys and the bounds of its gap */
    uint64_t heads;         /* a digest of the partitions that it reads */
    uint64_t log_start;     /* the position of the index's log when it began */
    uint64_t skipped;       /* deleted and expired records that it has read */
    uint64_t since_ms;      /* a reader whose clock is behind this may see keys that it left out */
    bool is_first_page;     /* The caller sets this if the listing begins at its prefix. */
    uint8_t top[QUO_KEY_MAX + 1]; /* storage for `hi`, if the range has no upper bound */
};

/* Returns whether a reader of this range learns of the intent of a record with these flags. A
 * convoy answers before it carries its intents out, so those matter in the present too [X10]. A
 * LIST that includes deletes may serve a strong listing, which must know of every intent [X22]. */
bool quo_live_scan_is_intent_visible(const struct quo_range *range, uint8_t flags);

/* Returns whether the record is neither deleted nor expired at `now_ms`. */
bool quo_live_scan_is_record_live(struct quo_slice record, uint64_t now_ms);

/* Installs the filter in a range with heads that is about to be read, and may narrow its bounds.
 * `passing` and `range` must stay at their addresses until quo_live_scan_end. */
void quo_live_scan_begin(struct quo_server *server, struct quo_passing *passing,
                         struct quo_passing_place place, struct quo_range *range,
                         uint64_t heads_digest, uint64_t now_ms);
/* Adds what was found to the live index. The range must have been read, and still be valid. */
void quo_live_scan_update_index(struct quo_server *server, const struct quo_passing *passing);
void quo_live_scan_end(struct quo_server *server, struct quo_passing *passing);

/* Tells the live index about the records of a group that is now on disk. */
void quo_live_scan_on_group_stored(struct quo_group *group);

/* live_index.c. Running out of memory only makes the index cover less. `wall_ms` is the node's
 * clock. */

struct quo_live_index;

/* A record that has reached the disk. */
struct quo_live_write {
    struct quo_slice key; /* its storage key */
    uint64_t gone_ms;     /* when it expires; 0 for a delete, UINT64_MAX for never */
    bool is_newest;       /* false if a later write of the key may have been reported already */
};

/* Returns NULL when out of memory. */
struct quo_live_index *quo_live_index_new(void);
void quo_live_index_free(struct quo_live_index *index);
/* Gives the read's filter a gap and its keys, if the index covers some of the range. */
void quo_live_index_plan_read(struct quo_live_index *index, struct quo_passing *passing);
/* Takes the result of a planned read, unless that would not make later reads cheaper. */
void quo_live_index_add_read_result(struct quo_live_index *index, const struct quo_passing *passing,
                                    uint64_t wall_ms);
/* Must be called for every record that is written. `reads` is the chain of reads under way. */
void quo_live_index_apply_write(struct quo_live_index *index, const struct quo_passing *reads,
                                const struct quo_live_write *write, uint64_t wall_ms);

#endif
