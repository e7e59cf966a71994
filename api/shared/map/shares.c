/* Calculates how many replicas each node should have. */
#include "api/shared/map/balance.h"

#define PARTS (UINT64_C(1) << 20) /* One partition, in the units of a share. */

/* Returns whether the node stays and is in this zone. Zone 0 means any unsettled zone. */
static bool is_node_staying_in_zone(const struct quo_balance *b, uint32_t number, uint32_t zone)
{
    const struct quo_node_load *node = load_of(b, number);

    return node->weight != 0 && (zone != 0 ? node->zone == zone : !zone_of(b, number)->is_settled);
}

/* Divides the replicas by weight among the nodes of a zone, or of all unsettled zones if `zone` is
 * 0. A node whose share exceeds the number of partitions gets one replica of each, and the others
 * divide the rest. */
static void divide_replicas_by_weight(const struct quo_balance *b, uint32_t zone, uint64_t replicas)
{
    const uint64_t all = b->partition_count;
    uint64_t weight = 0;
    bool has_changed = true;

    for (uint32_t number = 1; number <= b->node_count; number++) {
        if (!is_node_staying_in_zone(b, number, zone))
            continue;
        weight += load_of(b, number)->weight;
        load_of(b, number)->share = 0;
    }
    while (has_changed) {
        has_changed = false;
        for (uint32_t number = 1; number <= b->node_count; number++) {
            struct quo_node_load *node = load_of(b, number);
            if (!is_node_staying_in_zone(b, number, zone) || node->share != 0 ||
                replicas * node->weight < all * weight)
                continue;
            node->share = all * PARTS;
            replicas -= all;
            weight -= node->weight;
            has_changed = true;
        }
    }
    for (uint32_t number = 1; number <= b->node_count; number++) {
        struct quo_node_load *node = load_of(b, number);
        if (is_node_staying_in_zone(b, number, zone) && node->share == 0)
            node->share = (PARTS * replicas * node->weight + weight / 2) / weight;
    }
}

/* Fixes the shares of the zones that are above their maximum, or of those below their minimum,
 * whichever are further off in total. Returns how many replicas they take, or 0 if there are
 * none. */
static uint64_t clamp_zone_shares(const struct quo_balance *b)
{
    uint64_t over = 0, under = 0, settled = 0;

    for (uint32_t i = 0; i < b->spread.zone_count; i++)
        b->spread.zones[i].share = 0;
    for (uint32_t number = 1; number <= b->node_count; number++) {
        if (is_node_staying_in_zone(b, number, 0))
            zone_of(b, number)->share += load_of(b, number)->share;
    }
    for (uint32_t i = 0; i < b->spread.zone_count; i++) {
        const struct quo_zone *zone = &b->spread.zones[i];
        const uint64_t least = zone->held_least * PARTS, most = zone->held_most * PARTS;
        if (zone->nodes == 0 || zone->is_settled)
            continue;
        over += zone->share > most ? zone->share - most : 0;
        under += zone->share < least ? least - zone->share : 0;
    }
    /* Rounding changes each node's share by less than one unit. */
    if (over <= b->node_count && under <= b->node_count)
        return 0;
    for (uint32_t i = 0; i < b->spread.zone_count; i++) {
        struct quo_zone *zone = &b->spread.zones[i];
        const bool is_over = zone->share > zone->held_most * PARTS;
        const bool is_under = zone->share < zone->held_least * PARTS;
        if (zone->nodes == 0 || zone->is_settled || (over >= under ? !is_over : !is_under))
            continue;
        const uint32_t share = is_over ? zone->held_most : zone->held_least;
        divide_replicas_by_weight(b, i + 1, share);
        zone->is_settled = true;
        settled += share;
    }
    return settled;
}

void quo_balance_compute_node_shares(const struct quo_balance *b)
{
    uint64_t left = (uint64_t)b->partition_count * b->spread.replicas, settled = 0;

    for (uint32_t i = 0; i < b->spread.zone_count; i++) {
        struct quo_zone *zone = &b->spread.zones[i];
        zone->held_least = b->partition_count * zone->least[b->spread.replicas];
        zone->held_most = b->partition_count * zone->most[b->spread.replicas];
        zone->is_settled = false;
    }
    do {
        left -= settled;
        divide_replicas_by_weight(b, 0, left);
        settled = clamp_zone_shares(b);
    } while (settled > 0);
    for (uint32_t i = 0; i < b->node_count; i++) {
        struct quo_node_load *node = &b->nodes[i];
        /* Unless a zone limits a share, weights give the same proportions without rounding. */
        node->size = quo_balance_has_zones(b) ? node->share : node->weight;
        const uint64_t below = node->share / PARTS, above = (node->share + PARTS - 1) / PARTS;
        const uint64_t least = (95 * node->share + 100 * PARTS - 1) / (100 * PARTS);
        const uint64_t most = QUO_MIN(105 * node->share / (100 * PARTS), b->partition_count);
        node->least = (uint32_t)(node->held == 0 ? below : QUO_MIN(below, least));
        node->most = (uint32_t)QUO_MAX(above, most);
    }
}
