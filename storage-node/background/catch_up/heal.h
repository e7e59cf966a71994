/* Restores the keys of a hole (a corrupt range, server/holes.h) from the other replicas. A
 * partition with a hole has no hash trees and is not compared.
 *
 * One hole is healed at a time, in key order. This replica may have answered just before the damage
 * was found, and that answer counts until its operation ends. So the others are asked only after
 * the longest possible deadline, when any write that relied on the lost data is on one of them. */
#ifndef QUORATE_NODE_BACKGROUND_HEAL_H
#define QUORATE_NODE_BACKGROUND_HEAL_H

#include "quorate/limits.h"
#include "quorate/store.h"
#include "storage-node/background/copy.h"
#include "storage-node/replica/heal.h"
#include "storage-node/server/holes.h"
#include "storage-node/server/server.h"
#include "storage-node/server/tasks.h"

#define QUO_HEAL_AFTER_MS 65000u   /* the time between finding damage and healing it */
#define QUO_HEAL_PAUSE_US 2000000u /* the pause before a postponed hole is tried again */

static_assert(QUO_HEAL_AFTER_MS >= QUO_TIMEOUT_MAX_MS + QUO_SKEW_MAX_MS,
              "no operation outlives the wait");

struct quo_healing {
    struct quo_server *server;
    struct quo_hole_watcher watcher;
    uint64_t after_us;   /* the time between finding a hole and healing it */
    struct quo_lost *of; /* the hole that is being healed, or NULL */
    struct quo_copy copy;
    bool incomplete; /* some of the page has to be done again */
};

/* damage.c */

/* Returns whether the range [lo, hi) can contain a key of this namespace and partition. */
bool quo_holes_overlaps_namespace(uint32_t partition, struct quo_slice lo, struct quo_slice hi,
                                  const struct quo_namespace *ns);
/* Returns whether this node has a hole that can be healed. Healing requires that the partition does
 * not move. */
bool quo_holes_has_healable(const struct quo_server *server);
/* Removes an emptied partition from all holes, because its lost keys no longer matter. */
void quo_holes_forget_partition(struct quo_server *server, uint32_t partition);
/* Frees the hole, and has the store forget it when none of its parts is left. */
void quo_holes_close_healed(struct quo_server *server, struct quo_lost *lost);
void quo_holes_watch_store_for_damage(struct quo_server *server);

/* heal.c */

extern const struct quo_node_task quo_heal_task;
/* If this hole is being healed, stops and tries it again later. Otherwise does nothing. */
void quo_heal_postpone_hole(struct quo_server *server, const struct quo_lost *lost);

#endif
