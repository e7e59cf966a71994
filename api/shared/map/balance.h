/*
 * Decides which partitions move when nodes join, leave, or change their weight or zone. With
 * hashing alone (quo_map_place), chance gives some nodes more than their share, especially in large
 * clusters. So moves are calculated from what each node holds. Pure.
 *
 * The algorithm is greedy: replicas move from the fullest node to the emptiest, compared as in the
 * Webster/Sainte-Lague method of apportioning seats.
 */
#ifndef QUORATE_API_CLUSTER_BALANCE_H
#define QUORATE_API_CLUSTER_BALANCE_H

#include "api/shared/map/spread.h"

/* A node. Its number is its index in the list plus 1. */
struct quo_node_load {
    uint32_t weight; /* 0 if the node is leaving, and gives away all its replicas. */
    uint32_t heir;   /* The number of the node that replaces this leaving one, or 0. */
    uint16_t zone;   /* The number of its zone (spread.h). */
    uint64_t replica;
    bool is_vacancy; /* This is not a real node: it stands in for a new position in the lists. */
    /* The rest is for quo_balance_replicas. It sets `held` to the number of replicas that the node
     * should have, and `least` and `most` to the range that counts as its share. */
    uint64_t share; /* Its unit is a fraction of a partition (PARTS in shares.c). */
    uint64_t size;  /* Proportional to the share; used to compare nodes. */
    uint32_t held, least, most;
    uint32_t gives, takes;
    struct quo_link_of_chain {
        uint32_t from; /* The node that gives this one a replica; 0 if none was found. */
        uint32_t partition;
        uint8_t place;
        uint32_t next; /* The node that was found after this one. */
    } chain;
};

struct quo_balance {
    struct quo_node_load *nodes;
    uint32_t node_count;
    uint32_t partition_count;              /* a power of two */
    struct quo_spread spread;              /* Has no more replicas than there are staying nodes. */
    uint16_t (*holders)[QUO_REPLICAS_MAX]; /* By partition, the numbers of its nodes. */
    /* The current entries. If NULL, all replicas keep the positions that they have in `holders`. */
    const struct quo_entry *entries;
    uint64_t seed; /* Breaks ties between partitions. */
};

static inline struct quo_node_load *load_of(const struct quo_balance *b, uint32_t number)
{
    return &b->nodes[number - 1];
}

static inline struct quo_zone *zone_of(const struct quo_balance *b, uint32_t number)
{
    return &b->spread.zones[load_of(b, number)->zone - 1];
}

/* Returns whether some zone has several nodes. */
static inline bool quo_balance_has_zones(const struct quo_balance *balance)
{
    return balance->spread.zone_count < balance->node_count;
}

/* Changes `holders` to the target placement. An heir gets the replicas of the node that it
 * replaces. Other replicas of leaving nodes go to the emptiest node that can take them; vacancies
 * go first to zones that need a replica. If `evenly` is set, further replicas move until each key
 * is spread over the zones and each node has its share, within 5 % or to the next whole number; an
 * empty node gets its full share. Shares follow the weights, as far as zones allow. No node holds a
 * partition twice. */
void quo_balance_replicas(struct quo_balance *balance, bool evenly);

/* A step of quo_balance_replicas: sets `share`, `least` and `most` of each staying node. Requires
 * that `held` is up to date. */
void quo_balance_compute_node_shares(const struct quo_balance *balance);

#endif
