/* The hash trees of a server: what it holds, partition by partition, for comparison with peers.
 *
 * A tree speaks of what is on disk, as QUERY does: it is changed when a group is there. A partition
 * has a tree for each number of replicas that its namespaces ask for, since a namespace of fewer
 * replicas is on the first ones only: two replicas compare the trees of what both hold.
 *
 * Trees are kept in the store (saved.c), with a journal of their changes (journal.c), so a start
 * finds them also after a crash. Where it does not, after a damaged block, and when memory ran out,
 * a partition's trees are unknown until a scan in the background is through (rebuild.c).
 */
#ifndef QUORATE_NODE_BACKGROUND_TREES_H
#define QUORATE_NODE_BACKGROUND_TREES_H

#include "storage-node/antientropy/tree.h"
#include "storage-node/server/overlay.h"
#include "storage-node/server/server.h"
#include "storage-node/server/share.h"
#include "storage-node/server/tasks.h"

#define QUO_TREE_PAGES_MAX 524288u      /* pages of leaves on one node: 256 MiB */
#define QUO_TREES_SCRATCH (256u * 1024) /* for the trees of one partition, or a journal entry */
#define QUO_REBUILD_ENTRIES_MAX 1024u   /* read at once */
#define QUO_REBUILD_BYTES_MAX (256u * 1024)
#define QUO_REBUILD_PAUSE_US 2000u     /* between two reads */
#define QUO_REBUILD_RETRY_US 10000000u /* after one that failed */
#define QUO_REBUILD_TOUCHED_MAX 65536u /* keys written during one read */

enum quo_forest_state { QUO_FOREST_UNKNOWN, QUO_FOREST_SCANNED, QUO_FOREST_READY };

/* The trees of one partition, and what else is known of all its records. */
struct quo_forest {
    enum quo_forest_state state;
    uint64_t gone;    /* records that are gone, or will be: deletes, and what expires */
    uint64_t gone_ms; /* none of them is gone before; UINT64_MAX: there are none */
    uint64_t merging; /* records of kind crdt */
    struct quo_tree *trees[QUO_REPLICAS_MAX]; /* by replicas of the namespace, less one; NULL: 0 */
    /* In the store, with the group under way: */
    bool is_saved;   /* they are there, and the journal has their changes */
    bool is_stale;   /* some are there that no longer hold */
    bool is_changed; /* the partition is among `changed` of struct quo_saved */
    uint64_t since;  /* then: it needs no earlier entry of the journal */
};

/* What one write changes of all that. */
struct quo_tree_step {
    uint16_t partition, leaf;
    uint8_t replicas;
    bool was_gone, was_merging, is_merging;
    uint64_t difference;
    uint64_t gone_ms; /* of the new record; UINT64_MAX: never, or there is none */
};

/* The entries of the journal: first <= number < next. */
struct quo_journal_span {
    uint64_t first, next;
};

/* What the store has of the trees. */
struct quo_saved {
    uint64_t life;
    bool is_marked;    /* with this life and the namespaces of now */
    bool lags;         /* some trees are stale, or ready and not saved */
    uint8_t stale_for; /* commits that have to complete until no stale ones are on disk */
    struct quo_journal_span stored, coming; /* on disk; with the group under way */
    uint16_t *changed; /* a ring of partitions, in the order of their first change since saved */
    uint32_t oldest, changed_count;
    int64_t credit; /* bytes of trees that are due to be saved */
    uint8_t scratch[QUO_TREES_SCRATCH];
};

/* A key that was written while a part of its partition was being read. */
struct quo_touched {
    struct quo_overlay_entry entry;
    struct quo_touched *next;
    uint64_t sequence;      /* of the group that wrote it; 0: that is not on disk yet */
    struct quo_share share; /* of what is on disk */
    bool met;
    uint8_t key[];
};

/* The scan under way. */
struct quo_rebuild {
    bool active;
    bool reading;       /* `range` is */
    bool lost;          /* of no use any more, wait for the range only */
    uint32_t partition; /* when not active: where to look for the next */
    size_t cursor_len;
    uint8_t
        cursor[QUO_STORAGE_KEY_MAX + 1]; /* the last key that the tree knows, and room for a 0 */
    uint8_t hi[QUO_STORAGE_KEY_MAX + 1]; /* past the partition */
    size_t hi_len;
    struct quo_range range;
    struct quo_overlay table; /* of what is in `touched` */
    struct quo_touched *touched;
    uint32_t touched_count;
};

struct quo_trees {
    struct quo_forest *partitions;
    uint32_t pages;
    bool wanted;      /* some partition may have to be scanned */
    uint64_t wake_us; /* not before */
    struct quo_rebuild rebuild;
    struct quo_saved saved;
};

struct quo_group;

extern const struct quo_node_task quo_trees_task;

/* What it means that a key has one share in place of another. Returns false if that is nothing. */
bool quo_trees_find_step(const struct quo_server *server, struct quo_slice key,
                         struct quo_share before, struct quo_share after,
                         struct quo_tree_step *ret);
/* On failure the partition is unknown. */
void quo_trees_take_step(struct quo_server *server, const struct quo_tree_step *step);
/* Both in one. */
void quo_trees_change(struct quo_server *server, struct quo_slice key, struct quo_share before,
                      struct quo_share after);
/* Frees the trees of a partition. */
void quo_trees_clear(struct quo_trees *trees, struct quo_forest *forest);
/* What is known of a partition counts no more; it is scanned if it is held. */
void quo_trees_forget(struct quo_server *server, uint32_t partition);
/* As quo_trees_forget, but something has failed: nothing is scanned for a while. */
void quo_trees_lose(struct quo_server *server, uint32_t partition);
/* Partitions whose trees are not known are scanned soon, unless they have holes. */
void quo_trees_want(struct quo_server *server);
/* Nothing is held of the partition any more. */
void quo_trees_empty(struct quo_server *server, uint32_t partition);
bool quo_trees_ready(const struct quo_server *server, uint32_t partition);
/* Adds up the trees of the partition for namespaces of at least `replicas` replicas: the root, the
 * branches, or the leaves of a branch. Requires that they are ready, and zeros in `out`. */
uint64_t quo_trees_root(const struct quo_server *server, uint32_t partition, uint8_t replicas);
void quo_trees_branches(const struct quo_server *server, uint32_t partition, uint8_t replicas,
                        uint64_t out[QUO_TREE_BRANCHES]);
void quo_trees_leaves(const struct quo_server *server, uint32_t partition, uint8_t replicas,
                      uint32_t branch, uint64_t out[QUO_TREE_LEAVES]);

/* rebuild.c */

void quo_rebuild_end_turn(struct quo_server *server);
/* A record of the partition being scanned is on disk. */
void quo_rebuild_touch(struct quo_server *server, struct quo_slice key, uint64_t sequence,
                       struct quo_share before, struct quo_share after);
/* Forgets what was touched. */
void quo_rebuild_forget(struct quo_rebuild *rebuild);

/* saved.c */

/* Takes the trees that the store has. QUO_OK, QUO_NO_MEMORY, QUO_IO_ERROR or QUO_CORRUPT. */
enum quo_status quo_saved_read(struct quo_server *server);
/* Adds to a group that is about to be committed what keeps the store's trees right. */
void quo_saved_commit(struct quo_group *group);
/* That group is on disk, or is lost. */
void quo_saved_settle(struct quo_server *server);
void quo_saved_revert(struct quo_server *server);
/* The next group deletes the partition's trees. */
void quo_saved_forget(struct quo_server *server, uint32_t partition);
/* When trees are to be saved or deleted although nothing else is written; UINT64_MAX: never. */
uint64_t quo_saved_deadline(const struct quo_server *server);
/* Makes a group for that. */
void quo_saved_end_turn(struct quo_server *server);

/* journal.c */

/* Adds the group's entry, if it changes saved trees; returns its bytes. */
size_t quo_journal_add(struct quo_group *group);
/* Deletes some entries that no partition needs any more. */
void quo_journal_trim(struct quo_group *group);
/* Brings the trees that were read up to date. Returns as quo_saved_read does. */
enum quo_status quo_journal_replay(struct quo_server *server);

#endif
