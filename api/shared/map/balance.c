#include "api/shared/map/balance.h"

#include "quorate/testpoints.h"

static bool node_holds_partition(const struct quo_balance *b, uint32_t partition, uint32_t number)
{
    for (uint8_t i = 0; i < b->spread.replicas; i++) {
        if (b->holders[partition][i] == number)
            return true;
    }
    return false;
}

/* Compares the loads relative to size, as if each node had half a replica less. */
static bool is_node_fuller(const struct quo_node_load *a, const struct quo_node_load *b)
{
    return (2 * (uint64_t)a->held - 1) * b->size > (2 * (uint64_t)b->held - 1) * a->size;
}

static bool is_node_emptier(const struct quo_node_load *a, const struct quo_node_load *b)
{
    return (2 * (uint64_t)a->held + 1) * b->size < (2 * (uint64_t)b->held + 1) * a->size;
}

/* Returns the partition at position `at` of a permutation that depends on the seed; each step is a
 * bijection. In natural order, neighbouring nodes would share more partitions with each other than
 * with the rest. */
static uint32_t partition_in_shuffled_order(const struct quo_balance *b, uint32_t at)
{
    const uint32_t mask = b->partition_count - 1;
    const unsigned shift = (unsigned)__builtin_popcount(mask) / 2 + 1;

    for (unsigned round = 0; round < 3; round++) {
        at = (at * ((uint32_t)(b->seed >> (16 * round)) | 1) + 0x9e37u) & mask;
        at ^= at >> shift;
    }
    return at;
}

/* A node that already has a partition keeps its position in the list (quo_map_get_target_entry). So
 * with zones it must not be given another position: it could upset the spread of the first
 * replicas, which are all that the smaller namespaces use. */
static bool may_node_fill_replica_position(const struct quo_balance *b, uint32_t partition,
                                           uint8_t place, uint32_t number)
{
    const struct quo_entry *entry = b->entries != NULL ? &b->entries[partition] : NULL;

    if (node_holds_partition(b, partition, number))
        return false;
    if (entry == NULL || !quo_balance_has_zones(b))
        return true;
    for (uint8_t i = 0; i < b->spread.replicas && i < entry->n; i++) {
        if (i != place && entry->replicas[i] == load_of(b, number)->replica)
            return false;
    }
    return true;
}

/* Returns whether the node can take this position in the partition's list, without any zone ending
 * up with more replicas than it may have or fewer than it must have. */
static bool node_fits_zone_spread(const struct quo_balance *b, uint32_t partition, uint8_t place,
                                  uint32_t number)
{
    const uint16_t *list = b->holders[partition];
    const struct quo_zone *from = zone_of(b, list[place]), *to = zone_of(b, number);
    uint8_t gives = 0, takes = 0;

    if (!may_node_fill_replica_position(b, partition, place, number))
        return false;
    if (QUO_MUTANT(ZONES_NOT_SPREAD))
        return true;
    for (uint8_t n = 1; n <= b->spread.replicas && from != to; n++) {
        const struct quo_zone *zone = zone_of(b, list[n - 1]);
        gives += zone == from;
        takes += zone == to;
        if (n > place && (b->spread.sizes >> n & 1) != 0 &&
            (takes >= to->most[n] || gives <= from->least[n]))
            return false;
    }
    return true;
}

/* ---- replicas of leaving nodes ---- */

static void count_held_replicas(const struct quo_balance *b)
{
    for (uint32_t i = 0; i < b->node_count; i++)
        b->nodes[i].held = b->nodes[i].gives = b->nodes[i].takes = 0;
    for (uint32_t i = 0; i < b->spread.zone_count; i++)
        b->spread.zones[i].held = 0;
    for (uint32_t i = 0; i < b->partition_count; i++) {
        for (uint8_t place = 0; place < b->spread.replicas; place++) {
            load_of(b, b->holders[i][place])->held++;
            zone_of(b, b->holders[i][place])->held++;
        }
    }
}

static void transfer_held_replica_count(const struct quo_balance *b, uint32_t from, uint32_t to)
{
    load_of(b, from)->held--;
    zone_of(b, from)->held--;
    load_of(b, to)->held++;
    zone_of(b, to)->held++;
}

static void reassign_replica_to_node(const struct quo_balance *b, uint32_t partition, uint8_t place,
                                     uint32_t number)
{
    transfer_held_replica_count(b, b->holders[partition][place], number);
    b->holders[partition][place] = (uint16_t)number;
}

static void give_replicas_to_successor_nodes(const struct quo_balance *b)
{
    for (uint32_t i = 0; i < b->partition_count; i++) {
        for (uint8_t place = 0; place < b->spread.replicas; place++) {
            const struct quo_node_load *node = load_of(b, b->holders[i][place]);
            if (node->weight == 0 && node->heir != 0 && !node_holds_partition(b, i, node->heir))
                reassign_replica_to_node(b, i, place, node->heir);
        }
    }
}

/*
 * Returns the emptiest node that fits the list. If none fits, returns the emptiest node that lacks
 * the partition, and leaves the list to be repaired later.
 */
static uint32_t find_emptiest_node(const struct quo_balance *b, uint32_t partition, uint8_t place)
{
    uint32_t emptiest = 0, fitting = 0;

    for (uint32_t number = 1; number <= b->node_count; number++) {
        const struct quo_node_load *node = load_of(b, number);
        if (node->weight == 0 || node_holds_partition(b, partition, number))
            continue;
        if (emptiest == 0 || is_node_emptier(node, load_of(b, emptiest)))
            emptiest = number;
        if ((fitting == 0 || is_node_emptier(node, load_of(b, fitting))) &&
            node_fits_zone_spread(b, partition, place, number))
            fitting = number;
    }
    QUO_REQUIRE(emptiest != 0);
    return fitting != 0 ? fitting : emptiest;
}

static uint32_t count_zone_spread_violations(const struct quo_balance *b, uint32_t partition)
{
    uint16_t zones[QUO_REPLICAS_MAX];

    for (uint8_t i = 0; i < b->spread.replicas; i++)
        zones[i] = load_of(b, b->holders[partition][i])->zone;
    return quo_spread_count_zone_violations(&b->spread, zones);
}

/* Returns how many faults the list would have with the node in this position. */
static uint32_t count_zone_violations_with_node(const struct quo_balance *b, uint32_t partition,
                                                uint8_t place, uint32_t number)
{
    const uint16_t old = b->holders[partition][place];

    b->holders[partition][place] = (uint16_t)number;
    const uint32_t faults = count_zone_spread_violations(b, partition);
    b->holders[partition][place] = old;
    return faults;
}

/* Chooses the node for a new position in the list: the emptiest of the nodes that leave the list
 * with the fewest faults. */
static uint32_t find_node_for_new_replica(const struct quo_balance *b, uint32_t partition,
                                          uint8_t place)
{
    const bool has_zones = quo_balance_has_zones(b) && !QUO_MUTANT(ZONES_NOT_SPREAD);
    uint32_t best = 0;

    for (uint32_t i = 0; i < b->spread.zone_count; i++)
        b->spread.zones[i].faults = has_zones ? UINT8_MAX : 0;
    for (uint32_t number = 1; number <= b->node_count; number++) {
        struct quo_zone *zone = zone_of(b, number);
        if (load_of(b, number)->weight == 0 || node_holds_partition(b, partition, number))
            continue;
        if (zone->faults == UINT8_MAX)
            zone->faults = (uint8_t)count_zone_violations_with_node(b, partition, place, number);
        if (best == 0 || zone->faults < zone_of(b, best)->faults ||
            (zone->faults == zone_of(b, best)->faults &&
             is_node_emptier(load_of(b, number), load_of(b, best))))
            best = number;
    }
    QUO_REQUIRE(best != 0);
    return best;
}

static void replace_leaving_nodes(const struct quo_balance *b, uint32_t partition)
{
    for (uint8_t place = 0; place < b->spread.replicas; place++) {
        const struct quo_node_load *node = load_of(b, b->holders[partition][place]);
        if (node->weight == 0)
            reassign_replica_to_node(b, partition, place,
                                     node->is_vacancy
                                         ? find_node_for_new_replica(b, partition, place)
                                         : find_emptiest_node(b, partition, place));
    }
}

/* Gives the new positions in a partition's list to emptier nodes. Returns whether any changed. */
static bool rebalance_partition_new_replicas(const struct quo_balance *b, uint32_t partition)
{
    bool has_changed = false;

    for (uint8_t place = b->entries[partition].n; place < b->spread.replicas; place++) {
        const struct quo_node_load *from = load_of(b, b->holders[partition][place]);
        const uint32_t number = find_emptiest_node(b, partition, place);
        struct quo_node_load with_it = *load_of(b, number);
        with_it.held++;
        if (is_node_fuller(from, &with_it) && node_fits_zone_spread(b, partition, place, number)) {
            reassign_replica_to_node(b, partition, place, number);
            has_changed = true;
        }
    }
    return has_changed;
}

/* Zones leave some partitions no choice of node. After those, a node that was the emptiest when it
 * was chosen may be the fullest, so the choices are made again. That moves no data. */
static void rebalance_all_new_replicas(const struct quo_balance *b)
{
    uint32_t staying = 0;

    for (uint32_t i = 0; i < b->node_count; i++)
        staying += b->nodes[i].weight != 0;
    /* If every node has every partition, there is no other node to choose. */
    if (b->entries == NULL || !quo_balance_has_zones(b) || staying <= b->spread.replicas)
        return;
    /* This ends, since each change makes the nodes more even. */
    for (bool has_changed = true; has_changed;) {
        has_changed = false;
        for (uint32_t i = 0; i < b->partition_count; i++)
            has_changed |= rebalance_partition_new_replicas(b, partition_in_shuffled_order(b, i));
    }
}

/* ---- lists that are badly spread over zones ---- */

/* Returns the emptiest node that reduces the list's faults in this position, or 0 if none does. */
static uint32_t find_node_for_spread(const struct quo_balance *b, uint32_t partition, uint8_t place)
{
    const uint32_t faults = count_zone_spread_violations(b, partition);
    uint32_t best = 0;

    for (uint32_t i = 0; i < b->spread.zone_count; i++)
        b->spread.zones[i].faults = UINT8_MAX;
    for (uint32_t number = 1; number <= b->node_count; number++) {
        struct quo_zone *zone = zone_of(b, number);
        if (load_of(b, number)->weight == 0 ||
            !may_node_fill_replica_position(b, partition, place, number) ||
            (best != 0 && !is_node_emptier(load_of(b, number), load_of(b, best))))
            continue;
        if (zone->faults == UINT8_MAX)
            zone->faults = (uint8_t)count_zone_violations_with_node(b, partition, place, number);
        if (zone->faults < faults)
            best = number;
    }
    return best;
}

/* Each move replaces the fullest node for which there is a better choice. */
static void fix_zone_spread(const struct quo_balance *b, uint32_t partition)
{
    while (!QUO_MUTANT(ZONES_NOT_SPREAD) && count_zone_spread_violations(b, partition) > 0) {
        uint8_t place = b->spread.replicas;
        uint32_t to = 0;
        for (uint8_t i = 0; i < b->spread.replicas; i++) {
            if (to != 0 && !is_node_fuller(load_of(b, b->holders[partition][i]),
                                           load_of(b, b->holders[partition][place])))
                continue;
            const uint32_t help = find_node_for_spread(b, partition, i);
            place = help != 0 ? i : place;
            to = help != 0 ? help : to;
        }
        if (to == 0)
            return;
        reassign_replica_to_node(b, partition, place, to);
    }
}

/* ---- how many to move ---- */

/* A replica can move between zones only if one has a replica to spare and the other has room. */
static bool zones_allow_move(const struct quo_balance *b, const struct quo_node_load *from,
                             const struct quo_node_load *to)
{
    const struct quo_zone *a = &b->spread.zones[from->zone - 1];
    const struct quo_zone *other = &b->spread.zones[to->zone - 1];

    return a == other || (a->held > a->held_least && other->held < other->held_most);
}

/* Returns the fullest node that can give a replica to `poor`, or NULL if there is none. */
static struct quo_node_load *find_giving_node(const struct quo_balance *b,
                                              const struct quo_node_load *poor)
{
    struct quo_node_load *giver = NULL;

    for (uint32_t i = 0; i < b->node_count; i++) {
        struct quo_node_load *node = &b->nodes[i];
        if (node->weight != 0 && node->held > node->least &&
            (giver == NULL || is_node_fuller(node, giver)) && zones_allow_move(b, node, poor))
            giver = node;
    }
    return giver;
}

static struct quo_node_load *find_taking_node(const struct quo_balance *b,
                                              const struct quo_node_load *rich)
{
    struct quo_node_load *taker = NULL;

    for (uint32_t i = 0; i < b->node_count; i++) {
        struct quo_node_load *node = &b->nodes[i];
        if (node->weight != 0 && node->held < node->most &&
            (taker == NULL || is_node_emptier(node, taker)) && zones_allow_move(b, rich, node))
            taker = node;
    }
    return taker;
}

static void record_planned_move(const struct quo_balance *b, struct quo_node_load *from,
                                struct quo_node_load *to)
{
    transfer_held_replica_count(b, (uint32_t)(from - b->nodes) + 1, (uint32_t)(to - b->nodes) + 1);
    if (from->takes > 0)
        from->takes--;
    else
        from->gives++;
    if (to->gives > 0)
        to->gives--;
    else
        to->takes++;
}

/* Counts one more replica to move, and returns false if there is none. Nodes with too few are
 * served first, from the fullest node; then nodes with too many give to the emptiest. */
static bool plan_next_move(const struct quo_balance *b)
{
    struct quo_node_load *poorest = NULL, *richest = NULL;

    for (uint32_t i = 0; i < b->node_count; i++) {
        struct quo_node_load *node = &b->nodes[i];
        if (node->weight == 0)
            continue;
        if (node->held > node->most && (richest == NULL || is_node_fuller(node, richest)))
            richest = node;
        if (node->held < node->least && (poorest == NULL || is_node_emptier(node, poorest)))
            poorest = node;
    }
    struct quo_node_load *giver = poorest != NULL ? find_giving_node(b, poorest) : NULL;
    struct quo_node_load *taker =
        giver == NULL && richest != NULL ? find_taking_node(b, richest) : NULL;
    if (giver != NULL)
        record_planned_move(b, giver, poorest);
    else if (taker != NULL)
        record_planned_move(b, richest, taker);
    return giver != NULL || taker != NULL;
}

/* ---- which replicas to move ---- */

static uint32_t find_replica_taker(const struct quo_balance *b, uint32_t partition, uint8_t place)
{
    uint32_t to = 0;

    for (uint32_t number = 1; number <= b->node_count; number++) {
        const uint32_t takes = load_of(b, number)->takes;
        if (takes > 0 && (to == 0 || takes > load_of(b, to)->takes) &&
            node_fits_zone_spread(b, partition, place, number))
            to = number;
    }
    return to;
}

/* Moves one replica of the partition from a node that must give to one that must take, preferring
 * those with the most moves left. Some namespaces use only the first replicas, so a new node should
 * be at the front of as many lists as other nodes: `turn` varies where the search begins. */
static bool move_one_replica(const struct quo_balance *b, uint32_t partition, uint32_t turn)
{
    uint32_t to = 0;
    uint8_t from = b->spread.replicas;

    for (uint8_t i = 0; i < b->spread.replicas; i++) {
        const uint8_t place = (uint8_t)((i + turn) % b->spread.replicas);
        const uint32_t gives = load_of(b, b->holders[partition][place])->gives;
        if (gives == 0 || (to != 0 && gives <= load_of(b, b->holders[partition][from])->gives))
            continue;
        const uint32_t taker = find_replica_taker(b, partition, place);
        from = taker != 0 ? place : from;
        to = taker != 0 ? taker : to;
    }
    if (to == 0)
        return false;
    load_of(b, b->holders[partition][from])->gives--;
    load_of(b, to)->takes--;
    b->holders[partition][from] = (uint16_t)to;
    return true;
}

/* A breadth-first search for a chain of moves from a node that must give to one that must take. */
struct search {
    uint32_t giver, last, taker; /* `last` is the node that was found most recently. */
    uint32_t left;               /* The number of nodes not found yet. */
};

static bool is_partition_in_move_chain(const struct quo_balance *b, const struct search *search,
                                       uint32_t number, uint32_t partition)
{
    for (; number != search->giver; number = load_of(b, number)->chain.from) {
        if (load_of(b, number)->chain.partition == partition)
            return true;
    }
    return false;
}

/* Adds to the search all nodes that can take a replica from this node. */
static void extend_move_chain_search(const struct quo_balance *b, struct search *search,
                                     uint32_t from)
{
    for (uint32_t i = 0; i < b->partition_count && search->left > 0; i++) {
        const uint32_t partition = partition_in_shuffled_order(b, i);
        uint8_t place = 0;
        while (place < b->spread.replicas && b->holders[partition][place] != from)
            place++;
        if (place == b->spread.replicas || is_partition_in_move_chain(b, search, from, partition))
            continue;
        for (uint32_t number = 1; number <= b->node_count; number++) {
            struct quo_node_load *node = load_of(b, number);
            if (node->chain.from != 0 || node->weight == 0 ||
                !node_fits_zone_spread(b, partition, place, number))
                continue;
            node->chain = (struct quo_link_of_chain){from, partition, place, 0};
            load_of(b, search->last)->chain.next = number;
            search->last = number;
            search->left--;
            if (node->takes == 0)
                continue;
            search->taker = number;
            return;
        }
    }
}

/* No replica of the giver fits a node that must take one, so other nodes pass it on, each giving up
 * a replica of another partition. With at least as many zones as replicas such a chain always
 * exists: giving each partition the same fractions of the nodes would be a solution, so by the
 * integral flow theorem there is one in whole replicas. */
static bool move_replica_via_other_nodes(const struct quo_balance *b, uint32_t giver)
{
    struct search search = {.giver = giver, .last = giver};

    for (uint32_t i = 0; i < b->node_count; i++) {
        b->nodes[i].chain = (struct quo_link_of_chain){0};
        search.left += b->nodes[i].weight != 0;
    }
    load_of(b, giver)->chain.from = giver;
    search.left--;
    for (uint32_t at = giver; at != 0 && search.taker == 0; at = load_of(b, at)->chain.next)
        extend_move_chain_search(b, &search, at);
    if (search.taker == 0)
        return false;
    load_of(b, giver)->gives--;
    load_of(b, search.taker)->takes--;
    for (uint32_t at = search.taker; at != giver; at = load_of(b, at)->chain.from)
        b->holders[load_of(b, at)->chain.partition][load_of(b, at)->chain.place] = (uint16_t)at;
    return true;
}

/* Each pass moves at most one replica per partition, so that moves are spread over partitions. */
static void make_planned_moves(const struct quo_balance *b)
{
    uint32_t left = 0;
    bool has_moved = true;

    for (uint32_t i = 0; i < b->node_count; i++)
        left += b->nodes[i].takes;
    while (has_moved && left > 0) {
        has_moved = false;
        for (uint32_t i = 0; i < b->partition_count && left > 0; i++) {
            if (!move_one_replica(b, partition_in_shuffled_order(b, i), i))
                continue;
            has_moved = true;
            left--;
        }
    }
    for (uint32_t number = 1; number <= b->node_count; number++) {
        while (load_of(b, number)->gives > 0 && move_replica_via_other_nodes(b, number))
            continue;
    }
}

/* The second attempt ignores `entries`, so a node may return to a partition that it has given away.
 * That is better than a crowded zone, or a node without its share. */
static void fix_all_zone_spreads(struct quo_balance *balance)
{
    const struct quo_entry *entries = balance->entries;

    for (uint32_t i = 0; i < balance->partition_count; i++) {
        fix_zone_spread(balance, partition_in_shuffled_order(balance, i));
        balance->entries = NULL;
        fix_zone_spread(balance, partition_in_shuffled_order(balance, i));
        balance->entries = entries;
    }
}

void quo_balance_replicas(struct quo_balance *balance, bool evenly)
{
    QUO_REQUIRE(balance->spread.replicas >= 1 && balance->spread.replicas <= QUO_REPLICAS_MAX);
    count_held_replicas(balance);
    give_replicas_to_successor_nodes(balance);
    quo_balance_compute_node_shares(balance);
    for (uint32_t i = 0; i < balance->partition_count; i++)
        replace_leaving_nodes(balance, partition_in_shuffled_order(balance, i));
    if (!evenly) {
        rebalance_all_new_replicas(balance);
        return;
    }
    fix_all_zone_spreads(balance);
    while (plan_next_move(balance))
        continue;
    make_planned_moves(balance);
    balance->entries = NULL;
    make_planned_moves(balance);
}
