#include "proxy/service/liveness.h"

_Static_assert(QUO_LIVENESS_TABLE >= 4 * QUO_NODES_MAX, "at most a quarter full");

#define LATENCY_MAX_US 1000000u
/* What one reply counts for in the smoothed latency: one part in so many. */
#define FAST_PARTS 2u
#define SLOW_PARTS 8u

/* Replica ids are random already. */
static uint32_t home(uint64_t replica)
{
    return (uint32_t)(replica ^ replica >> 32) % QUO_LIVENESS_TABLE;
}

void quo_liveness_init(struct quo_liveness *liveness, const struct quo_map *map, const char *zone)
{
    memset(liveness, 0, sizeof *liveness);
    liveness->map = map;
    liveness->zone = zone;
    quo_liveness_follow_map(liveness);
}

void quo_liveness_follow_map(struct quo_liveness *liveness)
{
    const struct quo_map *map = liveness->map;

    memset(liveness->table, 0, sizeof liveness->table);
    for (uint32_t i = 0; i < map->node_count; i++) {
        liveness->near[i] =
            quo_liveness_has_zone(liveness) && strcmp(map->nodes[i].zone, liveness->zone) == 0;
        uint32_t at = home(map->nodes[i].replica);
        while (liveness->table[at] != 0)
            at = (at + 1) % QUO_LIVENESS_TABLE;
        liveness->table[at] = (uint16_t)(i + 1);
    }
}

int quo_liveness_find(const struct quo_liveness *liveness, uint64_t replica)
{
    uint32_t at = home(replica);

    while (liveness->table[at] != 0) {
        int index = liveness->table[at] - 1;
        if (liveness->map->nodes[index].replica == replica)
            return index;
        at = (at + 1) % QUO_LIVENESS_TABLE;
    }
    return -1;
}

bool quo_liveness_is_up(const struct quo_liveness *liveness, uint64_t replica)
{
    int index = quo_liveness_find(liveness, replica);

    return index >= 0 && liveness->peers[index].up;
}

void quo_liveness_up(struct quo_liveness *liveness, uint64_t peer)
{
    QUO_REQUIRE(peer < liveness->map->node_count);
    /* What it was before it went away says nothing about it now. */
    liveness->peers[peer] = (struct quo_peer){.up = true, .behind = true, .is_new = true};
}

void quo_liveness_down(struct quo_liveness *liveness, uint64_t peer)
{
    QUO_REQUIRE(peer < liveness->map->node_count);
    liveness->peers[peer].up = false;
}

static bool has_answered(const struct quo_receipt *receipt, uint64_t replica)
{
    for (size_t i = 0; i < QUO_MIN(receipt->replies, QUO_COUNT(receipt->answered)); i++) {
        if (receipt->answered[i] == replica)
            return true;
    }
    return false;
}

void quo_liveness_note_missing(const struct quo_liveness *liveness, const struct quo_plan *plan,
                               struct quo_receipt *receipt)
{
    receipt->missing_count = 0;
    for (uint8_t i = 0; i < plan->count; i++) {
        if (has_answered(receipt, plan->replica[i]))
            continue;
        receipt->missing[receipt->missing_count] = plan->peer[i];
        receipt->is_down[receipt->missing_count++] = !liveness->peers[plan->peer[i]].up;
    }
}

void quo_liveness_observe(struct quo_liveness *liveness, uint64_t peer, uint64_t us)
{
    QUO_REQUIRE(peer < liveness->map->node_count);
    uint32_t *latency = &liveness->peers[peer].latency_us;
    const uint64_t sample = QUO_MAX(QUO_MIN(us, LATENCY_MAX_US), 1u);
    const uint64_t parts = sample < *latency ? FAST_PARTS : SLOW_PARTS;

    *latency =
        *latency == 0 ? (uint32_t)sample : (uint32_t)((*latency * (parts - 1) + sample) / parts);
    *latency = QUO_MAX(*latency, 1u);
    quo_distance_observe(&liveness->peers[peer].distance, us);
}

void quo_liveness_observe_none(struct quo_liveness *liveness, uint64_t peer, uint64_t us)
{
    QUO_REQUIRE(peer < liveness->map->node_count);
    uint32_t *latency = &liveness->peers[peer].latency_us;

    *latency = QUO_MAX(*latency, (uint32_t)QUO_MIN(us, LATENCY_MAX_US));
}
