/*
 * Carries out the cluster map's plan, in whichever proxy claims it first. The mover asks the nodes
 * for their progress, computes the next step (proxy/cluster/rules/move.h), and publishes its map.
 *
 * The active mover keeps raising a counter that is stored beside the map. Other proxies take over
 * if the counter stands still, or cannot be read, for too long. Two movers at once do no harm.
 *
 * Threads: one event loop of the proxy.
 */
#ifndef QUORATE_CLUSTER_MOVER_H
#define QUORATE_CLUSTER_MOVER_H

#include "proxy/cluster/inquiry.h"
#include "proxy/cluster/update.h"

/* How often the active mover raises the counter, and how long others wait before taking over. */
#define QUO_MOVER_RAISE_US 2000000u
#define QUO_MOVER_SILENT_US 6000000u

/* Set `updates`, zero the rest. */
struct quo_mover {
    struct quo_updates *updates;
    uint64_t id;  /* A random id, stored with the counter. */
    bool is_busy; /* A request is in progress, and its callback will continue. */
    bool drives;
    uint64_t next_us;   /* The time of the next action, unless busy. */
    uint64_t looked_us; /* When the map was last compared with the stored one. */
    /* The closings had the epoch `noted_epoch` at `noted_us`, and `settled_epoch` a while before.
     */
    uint64_t noted_us;
    uint32_t noted_epoch, settled_epoch;
    uint64_t began_us;   /* When this mover began to ask the nodes. */
    uint64_t stepped_us; /* When it last published a map. */
    uint64_t count;      /* How often it has raised the counter. */
    uint64_t raised_us;
    uint64_t away_us;        /* Since when the counter has been unreachable, or 0. */
    struct quo_version seen; /* The counter's version, as last read or written. */
    uint64_t seen_us;        /* When that version was first read. */
    /* When each node of the proxy's map last answered; 0 if not since began_us. */
    uint64_t heard_us[QUO_NODES_MAX];
    struct quo_inquiry inquiry;
    struct quo_move_reports reports;
};

/* Returns when quo_mover_run_if_due must next be called (monotonic us), or UINT64_MAX for never. */
uint64_t quo_mover_next_run_us(const struct quo_mover *mover);
void quo_mover_run_if_due(struct quo_mover *mover, uint64_t mono_us);

#endif
