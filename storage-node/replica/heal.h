/* The rules for a key in a hole, whose records or promises may have been lost with a damaged block:
 * when the replica may still answer for the key, and how the key is healed.
 *
 * Threads: pure functions of their arguments.
 */
#ifndef QUORATE_NODE_HEAL_H
#define QUORATE_NODE_HEAL_H

#include "storage-node/replica/replica.h"

/* Returns whether the replica may judge and answer a request with this `version`. `below` is above
 * all lost versions and promises. So the replica can answer if it holds a record above `below`, or
 * if the request writes one. */
bool quo_replica_may_answer_damaged_key(const struct quo_replica_view *view, enum quo_replica_op op,
                                        struct quo_version version, struct quo_version below);

/* Returns how many other replicas must answer so that one of them has every completed write, or
 * UINT8_MAX if such a write may be on none of them. */
uint8_t quo_heal_quorum_size(const struct quo_namespace *ns);

/* The versions that the replicas hold of one key. */
struct quo_heal_votes {
    struct quo_version held;   /* the version left on this replica, or none */
    struct quo_version newest; /* the newest version among a quorum of the others */
    uint8_t holders;           /* how many others hold `newest` */
    struct quo_version sealed; /* this replica's sealed floor for the partition */
};
enum quo_heal {
    QUO_HEAL_KEEP,   /* nobody else has something newer */
    QUO_HEAL_TAKE,   /* take the others' newest */
    QUO_HEAL_DROP,   /* what is left here was deleted everywhere */
    QUO_HEAL_SETTLE, /* nobody can tell which record was chosen: a proposer has to decide */
};
enum quo_heal quo_heal_choose_action(const struct quo_namespace *ns,
                                     const struct quo_heal_votes *votes);

/* Carries out that decision. It replaces the remaining record by the others', unless a newer one
 * has arrived meanwhile; with a `record_size` of 0, it drops exactly that version. In kinds with
 * promises, it also promises `below`. Here `gone` refers to the cleared floor, and such a
 * record is taken only to replace an older one. The status is QUO_OK or QUO_SUPERSEDED. */
struct quo_replica_verdict quo_replica_judge_heal_write(const struct quo_replica_view *view,
                                                        const struct quo_replica_incoming *incoming,
                                                        bool blind, struct quo_version below);

#endif
