/* Carries out the plan of the cluster map, in whichever proxy comes first: asks nodes how far they
 * are, takes the next step (proxy/cluster/rules/move.h), publishes the map that it makes.
 *
 * Who does it raises a counter beside the map; others take over when they have seen that stand
 * still, or could not read it for as long. Nothing depends on there being only one.
 *
 * Threads: those of one loop of the proxy.
 */
#ifndef QUORATE_CLUSTER_MOVER_H
#define QUORATE_CLUSTER_MOVER_H

#include "proxy/cluster/inquiry.h"
#include "proxy/cluster/update.h"

/* How often who moves says that it does, and for how long it may be silent. */
#define QUO_MOVER_RAISE_US 2000000u
#define QUO_MOVER_SILENT_US 6000000u

/* Set `updates`, zero the rest. */
struct quo_mover {
    struct quo_updates *updates;
    uint64_t id;  /* random; names this mover beside the map */
    bool is_busy; /* something is under way that will go on by itself */
    bool drives;
    uint64_t next_us;    /* when there is something to do, if it is not busy */
    uint64_t looked_us;  /* when the map was last compared with the one that is kept */
    uint64_t began_us;   /* since when nodes are asked */
    uint64_t stepped_us; /* when it published a map last */
    uint64_t count;      /* of raises */
    uint64_t raised_us;
    uint64_t away_us;                 /* since when nobody can say who drives; 0: they can */
    struct quo_version seen;          /* of the value of whoever else drives... */
    uint64_t seen_us;                 /* ...and since when it stands */
    uint64_t heard_us[QUO_NODES_MAX]; /* by index in the proxy's map; 0: not since began_us */
    struct quo_inquiry inquiry;
    struct quo_move_reports reports;
};

/* The next moment (monotonic us) at which quo_mover_expire wants to be called; UINT64_MAX: none. */
uint64_t quo_mover_deadline(const struct quo_mover *mover);
void quo_mover_expire(struct quo_mover *mover, uint64_t mono_us);

#endif
