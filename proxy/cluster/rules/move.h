/* Moves partitions to the replicas that they should have (quo_map_get_target_entry), while they are
 * served:
 *
 *   NORMAL(old) ──▶ JOINT(old, next) ──▶ NORMAL(next)
 *         └──▶ GONE(old, next) ◀──┘ ────────┘           if a node that leaves is silent
 *
 * The mover only publishes maps, each replacing the previous one, and asks nodes for their
 * progress; nodes act on the map's entries by themselves. So a mover has no state that its
 * successor would miss, and two at once do no harm. The rules and their reasons are in
 * api/protocol/moves.md.
 *
 * Pure: a map and reports in, the next map out.
 */
#ifndef QUORATE_CLUSTER_RULES_MOVE_H
#define QUORATE_CLUSTER_RULES_MOVE_H

#include "quorate/cluster.h"

/* The last report of one replica about a moving partition (moving.h). */
struct quo_move_item {
    uint64_t replica;
    uint64_t records; /* The number of records that it holds. */
    uint32_t epoch;   /* The epoch of its entry; 0 if it has not reported. */
    /* The replicas not yet found equal with it: a bit for each of quo_entry_list_all_replicas. */
    uint16_t waits;
    uint8_t stage; /* enum quo_moving_stage */
};

/* The nodes' reports, and conclusions drawn from them. Zero-initialise it, and keep it from step to
 * step, to avoid asking and checking again. */
struct quo_move_reports {
    /* Indexed like the map of the next call. The caller first sets all members but `epoch`. */
    struct quo_move_node {
        bool answers;   /* It has just answered. */
        bool silent;    /* It was asked, and has not answered for QUO_MOVE_SILENT_MS, or ever. */
        bool owes;      /* It holds hints for other nodes. */
        uint32_t epoch; /* The newest map whose entries it has on disk. */
    } nodes[QUO_NODES_MAX];
    struct quo_move_heard {
        uint32_t partition;
        uint8_t count; /* 0 if this slot is unused. */
        struct quo_move_item items[QUO_ENTRY_MEMBERS_MAX];
    } heard[QUO_MOVES_MAX];
    uint64_t target;                         /* Names the target to which `settled` applies. */
    uint8_t settled[QUO_PARTITIONS_MAX / 8]; /* A bit for each partition at its target. */
};

/* Records `epoch` and `items` from a node's reply to MOVES, before a step from this map. Returns
 * QUO_OK, or QUO_MALFORMED; the items before the fault still count. */
enum quo_status quo_move_store_node_reports(struct quo_move_reports *reports,
                                            const struct quo_map *map, uint64_t replica,
                                            uint32_t epoch, struct quo_slice items);

enum quo_move_step {
    QUO_MOVE_PUBLISH = 1, /* *next replaces the map, if that is still the newest. */
    QUO_MOVE_WAIT,        /* Nothing changes until nodes report more. */
    QUO_MOVE_DONE,        /* There is no plan, and nothing moves. */
};

/* Computes the next step for all partitions, from the newest map. The caller owns `next` and zeroes
 * it before its first use; it holds the new map if the result is QUO_MOVE_PUBLISH. */
enum quo_move_step quo_move_compute_next_map(const struct quo_map *map,
                                             struct quo_move_reports *reports,
                                             struct quo_map *next);

/* Returns whether to publish `next`, which quo_move_compute_next_map made from `map`, `rested_us`
 * after the previous step. Each map causes work on all nodes and proxies, so a step waits until
 * every moving partition can advance, but no longer than QUO_MOVE_STEP_US. */
bool quo_move_is_step_due(const struct quo_map *map, const struct quo_map *next,
                          uint64_t rested_us);

/* This says why a partition, or the end of the plan, is waiting. */
enum quo_move_cause {
    QUO_MOVE_FOR_NOTHING = 0, /* It is at its target, or the next step advances it. */
    QUO_MOVE_FOR_ITS_TURN,    /* Other partitions move first. */
    QUO_MOVE_FOR_STAYING,     /* `replica` stays in the cluster, and does not answer. */
    QUO_MOVE_FOR_COMING,      /* The new `replica` does not answer. */
    QUO_MOVE_FOR_LEAVING,     /* The leaving `replica` has just stopped answering. */
    QUO_MOVE_FOR_ADOPTION,    /* `replica` does not have the entry on disk. */
    QUO_MOVE_FOR_EMPTYING,    /* The new `replica` is deleting its old data. */
    QUO_MOVE_FOR_FILLING,     /* The new `replica` has not been found equal with `other`. */
    /* Without the silent `replica`, some namespace would lack a strong quorum. The plan may accept
     * that loss. */
    QUO_MOVE_FOR_QUORUM,
    /* The silent `replica` may still serve proxies that know nothing of the move. The plan may
     * declare it destroyed. */
    QUO_MOVE_FOR_DESTRUCTION,
    QUO_MOVE_FOR_HINTS, /* `replica` has left all partitions, but still holds hints. */
};

struct quo_move_wait {
    enum quo_move_cause cause;
    uint32_t partition; /* Not used with FOR_HINTS. */
    uint64_t replica, other;
};

struct quo_move_progress {
    uint32_t left;    /* Partitions that have not reached their target. */
    uint32_t moving;  /* How many of those are moving. */
    uint64_t records; /* The records that new replicas hold so far. */
};

/* Explains where the plan stands: writes up to `max` waits, partitions that are under way first,
 * and returns how many there are. */
uint32_t quo_move_explain_progress(const struct quo_map *map, struct quo_move_reports *reports,
                                   struct quo_move_progress *ret_progress,
                                   struct quo_move_wait *ret, uint32_t max);

#endif
