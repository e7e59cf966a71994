/* A server's hash trees, which summarise each partition for comparison with peers.
 *
 * Like QUERY, a tree describes what is on disk, so it changes when a group has been committed. A
 * partition has one tree for each number of replicas that its namespaces use, because a namespace
 * with fewer replicas lives only on the first ones. Two replicas compare the trees that both hold.
 *
 * Trees are saved in the store (saved.c) with a journal of changes (journal.c), so they survive a
 * crash. If they are missing, a block is damaged or memory runs out, a partition's trees are
 * unknown until a background scan has rebuilt them (rebuild.c).
 */
#ifndef QUORATE_NODE_BACKGROUND_TREES_H
#define QUORATE_NODE_BACKGROUND_TREES_H

#include "storage-node/antientropy/tree.h"
#include "storage-node/background/gc/expiry_index.h"
#include "storage-node/server/overlay.h"
#include "storage-node/server/server.h"
#include "storage-node/server/share.h"
#include "storage-node/server/tasks.h"

#define QUO_TREE_PAGES_MAX 524288u      /* pages of leaves on one node: 256 MiB */
#define QUO_TREES_SCRATCH (256u * 1024) /* for the trees of one partition, or a journal entry */
#define QUO_REBUILD_ENTRIES_MAX 1024u   /* entries per read */
#define QUO_REBUILD_BYTES_MAX (256u * 1024)
#define QUO_REBUILD_PAUSE_US 2000u     /* between two reads */
#define QUO_REBUILD_RETRY_US 10000000u /* after a failed read */
#define QUO_REBUILD_TOUCHED_MAX 65536u /* keys written during one read */

enum quo_forest_state { QUO_FOREST_UNKNOWN, QUO_FOREST_SCANNED, QUO_FOREST_READY };

/* The trees of one partition, and statistics about its records. */
struct quo_forest {
    enum quo_forest_state state;
    uint64_t gone;    /* the number of tombstones and expiring records */
    uint64_t gone_ms; /* none is deleted or expired before this time; UINT64_MAX if none exist */
    uint64_t merging; /* records of kind crdt */
    enum quo_expiry_index_state index;
    bool may_omit_records;                    /* of namespaces that are not in the map */
    struct quo_tree *trees[QUO_REPLICAS_MAX]; /* indexed by number of replicas - 1; NULL if empty */
    /* The state in the store, including the group being committed: */
    bool is_saved;    /* the trees are saved, and the journal has their changes */
    bool must_save;   /* the next group saves them again */
    bool is_page_due; /* the next group stores the open page of the expiry index */
    bool is_stale;    /* the store has outdated trees of this partition */
    bool is_changed;  /* the partition is among `changed` of struct quo_saved */
    uint64_t since;   /* if so, the first journal entry that it needs */
};

/* The change that one write makes to a forest. */
struct quo_tree_step {
    uint16_t partition, leaf;
    uint8_t replicas;
    bool was_gone, was_merging, is_merging;
    bool needs_entry; /* The expiry index may have no entry that is early enough. */
    uint64_t difference;
    uint64_t gone_ms; /* when the new record is gone; UINT64_MAX if never, or there is none */
};

/* The entries of the journal: first <= number < next. */
struct quo_journal_span {
    uint64_t first, next;
};

/* The state of the trees in the store. */
struct quo_saved {
    uint64_t life;
    bool is_marked;    /* the store's mark has this life and the current namespaces */
    bool lags;         /* some trees are stale, or ready and not saved */
    uint8_t stale_for; /* commits that must complete before no stale trees are on disk */
    struct quo_journal_span stored, coming; /* on disk, and after the current commit */
    uint16_t *changed; /* a circular queue of partitions, by first change since they were saved */
    uint32_t oldest, changed_count;
    int64_t credit; /* bytes of trees that are due to be saved */
    /* Entries of the journal may name deleted keys. So every `let_go_us`, those below `aging`
     * become `overdue`, and are then removed even if no writes pay for that. */
    uint64_t let_go_us, aged_us, aging, overdue;
    uint8_t scratch[QUO_TREES_SCRATCH];
};

/* A key that was written while a part of its partition was being read. */
struct quo_touched {
    struct quo_overlay_entry entry;
    struct quo_touched *next;
    uint64_t sequence;      /* the group that wrote it; 0 until that is on disk */
    struct quo_share share; /* What the record on disk adds to the hash tree. */
    bool met;
    uint8_t key[];
};

/* The scan under way. */
struct quo_rebuild {
    bool active;
    bool reading;       /* `range` is being read */
    bool lost;          /* the scan is obsolete, and only waits for its read */
    uint32_t partition; /* when not active: where to look for the next */
    size_t cursor_len;
    uint8_t cursor[QUO_STORAGE_KEY_MAX + 1]; /* the last key in the tree, with room for a 0 */
    uint8_t hi[QUO_STORAGE_KEY_MAX + 1];     /* the first key after the partition */
    size_t hi_len;
    struct quo_range range;
    struct quo_overlay table; /* an index of `touched` */
    struct quo_touched *touched;
    uint32_t touched_count;
};

struct quo_coverage_check {
    uint32_t partitions_left; /* the last of them is being checked */
    uint32_t next_ns;         /* its records with lower ids are covered */
    bool is_reading;
    struct quo_range range;
    uint8_t lo[QUO_STORAGE_KEY_PREFIX], hi[QUO_STORAGE_KEY_MAX + 1];
};

struct quo_trees {
    struct quo_forest *partitions;
    struct quo_expiry_page *open_pages; /* by partition */
    uint32_t pages;
    bool wanted;      /* some partition may have to be scanned */
    uint64_t wake_us; /* the earliest time for the next scan */
    struct quo_rebuild rebuild;
    struct quo_coverage_check coverage;
    struct quo_saved saved;
};

struct quo_group;

extern const struct quo_node_task quo_trees_task;

/* Computes the step for a key whose share changes from `before` to `after`. Returns false if the
 * trees do not change. */
bool quo_trees_compute_change(const struct quo_server *server, struct quo_slice key,
                              struct quo_share before, struct quo_share after,
                              struct quo_tree_step *ret);
/* Applies the step. If memory runs out, the partition's trees become unknown. */
void quo_trees_apply_change(struct quo_server *server, const struct quo_tree_step *step);
/* Computes the step and applies it. */
void quo_trees_update_key(struct quo_server *server, struct quo_slice key, struct quo_share before,
                          struct quo_share after);
/* Frees the trees of a partition. */
void quo_trees_free_partition(struct quo_trees *trees, struct quo_forest *forest);
/* Discards the partition's trees. A scan rebuilds them if this node holds the partition. */
void quo_trees_invalidate(struct quo_server *server, uint32_t partition);
/* Like quo_trees_invalidate, but after a failure, so scanning pauses for a while. */
void quo_trees_invalidate_on_failure(struct quo_server *server, uint32_t partition);
/* Partitions whose trees are not known are scanned soon, unless they have holes. */
void quo_trees_schedule_rebuild(struct quo_server *server);
/* Resets the trees of a partition that has been emptied. */
void quo_trees_reset_to_empty(struct quo_server *server, uint32_t partition);
bool quo_trees_are_ready(const struct quo_server *server, uint32_t partition);
/* These combine the partition's trees for namespaces with at least `replicas` replicas, giving the
 * root, the branches, or the leaves of one branch. The trees must be ready, and `out` zeroed. */
uint64_t quo_trees_root_hash(const struct quo_server *server, uint32_t partition, uint8_t replicas);
void quo_trees_get_branch_hashes(const struct quo_server *server, uint32_t partition,
                                 uint8_t replicas, uint64_t out[QUO_TREE_BRANCHES]);
void quo_trees_get_leaf_hashes(const struct quo_server *server, uint32_t partition,
                               uint8_t replicas, uint32_t branch, uint64_t out[QUO_TREE_LEAVES]);

/* rebuild.c */

void quo_rebuild_end_turn(struct quo_server *server);
/* Called when a record of the partition being scanned has been committed. */
void quo_rebuild_touch(struct quo_server *server, struct quo_slice key, uint64_t sequence,
                       struct quo_share before, struct quo_share after);
/* Frees the list of touched keys. */
void quo_rebuild_forget(struct quo_rebuild *rebuild);

/* coverage.c */

bool quo_coverage_check_is_due(const struct quo_server *server);
void quo_coverage_check_end_turn(struct quo_server *server);

/* saved.c */

/* Loads the saved trees. Returns QUO_OK, QUO_NO_MEMORY, QUO_IO_ERROR or QUO_CORRUPT. */
enum quo_status quo_saved_trees_load(struct quo_server *server);
/* Adds the writes that keep the saved trees correct to a group that is about to be committed. */
void quo_saved_trees_write_in_group(struct quo_group *group);
/* `settle` is called when that group is on disk, and `revert` when it is lost. */
void quo_saved_trees_on_group_stored(struct quo_server *server);
void quo_saved_trees_on_commit_failed(struct quo_server *server);
/* The next group saves the partition's trees, and with them its open page of the expiry index. */
void quo_saved_trees_save_soon(struct quo_server *server, uint32_t partition);
/* The next group stores only that page. */
void quo_saved_trees_store_page_soon(struct quo_server *server, uint32_t partition);
/* The next group deletes the partition's trees. Its expiry index becomes incomplete. */
void quo_saved_trees_drop_partition(struct quo_server *server, uint32_t partition);
/* Returns when trees need a commit of their own to be saved or deleted; UINT64_MAX for never. */
uint64_t quo_saved_trees_deadline(const struct quo_server *server);
/* Returns when more entries of the journal become overdue; UINT64_MAX for never. */
uint64_t quo_saved_trees_aging_deadline(const struct quo_server *server);
/* Starts a group for either purpose, if one is due. */
void quo_saved_trees_end_turn(struct quo_server *server);

/* journal.c */

/* Adds what the group changes in saved trees to the journal and to the expiry index. Returns how
 * many bytes of trees should be saved in return. */
size_t quo_journal_add_changes(struct quo_group *group);
/* Deletes some entries that no partition needs any more. */
void quo_journal_trim(struct quo_group *group);
/* Applies the journal to the loaded trees. Returns the same statuses as quo_saved_trees_load. */
enum quo_status quo_journal_replay(struct quo_server *server);

#endif
