/* Moves partitions to the replicas that they should have (quo_map_target), while they are served:
 *
 *   NORMAL(old) ──▶ JOINT(old, next) ──▶ NORMAL(next)
 *         └──▶ GONE(old, next) ◀──┘ ────────┘           when who leaves has fallen silent
 *
 * The mover only publishes maps, each in the place of the one before, and asks nodes how far they
 * are; nodes act by themselves on the entries that a map gives them. So a mover keeps nothing that
 * another one could miss, and two at once do no harm. The rules and their reasons are in
 * api/protocol/moves.md.
 *
 * Pure: a map and reports in, the next map out.
 */
#ifndef QUORATE_CLUSTER_RULES_MOVE_H
#define QUORATE_CLUSTER_RULES_MOVE_H

#include "quorate/cluster.h"

/* What the node of a member has said last of a moving partition (moving.h). */
struct quo_move_item {
    uint64_t replica;
    uint64_t records; /* that it holds */
    uint32_t epoch;   /* of its entry; 0: nothing was heard */
    uint16_t waits; /* with whom it was not found equal yet: a bit for each of quo_entry_members */
    uint8_t stage;  /* enum quo_move_stage */
};

/* What nodes have said, and what was found out with it. Zero-initialise; kept from step to step, it
 * spares asking and looking once more. */
struct quo_move_reports {
    /* By index in the map of the next call; but for `epoch` set by the caller before it. */
    struct quo_move_node {
        bool answers;   /* it has answered a moment ago */
        bool silent;    /* it has not for QUO_MOVE_SILENT_MS, or longer than anybody asks it */
        bool owes;      /* it keeps hints for others */
        uint32_t epoch; /* of the newest map whose entries it has on disk */
    } nodes[QUO_NODES_MAX];
    struct quo_move_heard {
        uint32_t partition;
        uint8_t count; /* 0: of none */
        struct quo_move_item items[QUO_ENTRY_MEMBERS_MAX];
    } heard[QUO_MOVES_MAX];
    uint32_t plan;                           /* the one that `settled` is of */
    uint8_t settled[QUO_PARTITIONS_MAX / 8]; /* partitions that have the replicas they should */
};

/* Takes in `epoch` and `items` of a node's answer to MOVES, before a step from this map. Returns
 * QUO_OK, or QUO_MALFORMED; what came before the fault counts. */
enum quo_status quo_move_hear(struct quo_move_reports *reports, const struct quo_map *map,
                              uint64_t replica, uint32_t epoch, struct quo_slice items);

enum quo_move_step {
    QUO_MOVE_PUBLISH = 1, /* *next takes the place of the map, if that is still the newest */
    QUO_MOVE_WAIT,        /* nothing changes before nodes say more */
    QUO_MOVE_DONE,        /* there is no plan, and nothing moves */
};

/* The next step for all partitions at once, from the newest map. `next` is memory of the caller's,
 * zeroed before its first use; it is written when the answer is QUO_MOVE_PUBLISH. */
enum quo_move_step quo_move_step(const struct quo_map *map, struct quo_move_reports *reports,
                                 struct quo_map *next);

/* Whether to publish a step, `rested_us` after the last one was: `next` as quo_move_step made it of
 * `map`. Each map gives all nodes and proxies some work while they serve, so a step waits until
 * every partition under way can take it, but no longer than QUO_MOVE_STEP_US. */
bool quo_move_is_due(const struct quo_map *map, const struct quo_map *next, uint64_t rested_us);

/* Why a partition, or at last the end of the plan, waits. */
enum quo_move_cause {
    QUO_MOVE_FOR_NOTHING = 0, /* it is where it should be, or the next step takes it on */
    QUO_MOVE_FOR_ITS_TURN,    /* others move first */
    QUO_MOVE_FOR_STAYING,     /* `replica` stays, and does not answer */
    QUO_MOVE_FOR_COMING,      /* `replica` comes, and does not answer */
    QUO_MOVE_FOR_LEAVING,     /* `replica` leaves, and has just fallen silent */
    QUO_MOVE_FOR_ADOPTION,    /* `replica` does not have the entry on disk */
    QUO_MOVE_FOR_EMPTYING,    /* `replica` comes, and deletes what it had before */
    QUO_MOVE_FOR_FILLING,     /* `replica` comes, and was not found equal with `other` */
    QUO_MOVE_FOR_QUORUM,      /* without the silent `replica` too few would be left for strong
                               * operations of some namespace; the plan may accept that */
    QUO_MOVE_FOR_DESTRUCTION, /* `replica` is silent and may still serve those who know nothing of
                               * the move; the plan may say that it never will */
    QUO_MOVE_FOR_HINTS,       /* `replica` has left all partitions, and keeps hints for others */
};

struct quo_move_wait {
    enum quo_move_cause cause;
    uint32_t partition; /* of FOR_HINTS none */
    uint64_t replica, other;
};

struct quo_move_progress {
    uint32_t left;    /* partitions that do not have the replicas they should have */
    uint32_t moving;  /* of them, those under way */
    uint64_t records; /* that those who come hold by now */
};

/* Explains where the plan stands: writes up to `max` waits, partitions that are under way first,
 * and returns how many there are. */
uint32_t quo_move_explain(const struct quo_map *map, struct quo_move_reports *reports,
                          struct quo_move_progress *ret_progress, struct quo_move_wait *ret,
                          uint32_t max);

#endif
