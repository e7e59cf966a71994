/* Works out what a plan moves, and whether nodes have room for it. */
#include <stdio.h>

#include "api/shared/map/machines.h"
#include "proxy/cluster/rules/plan.h"
#include "quorate/own_namespace.h"

uint8_t quo_plan_max_data_replicas(const struct quo_map *map)
{
    const struct quo_namespace *own = quo_map_cluster_namespace(map);
    uint8_t used = 0;

    for (uint32_t i = 0; i < map->namespace_count; i++) {
        if (&map->namespaces[i] != own)
            used = QUO_MAX(used, map->namespaces[i].n);
    }
    return used;
}

/* Returns the largest strong quorum among the namespaces that have `n` replicas. */
static uint8_t largest_quorum(const struct quo_map *map, uint8_t n)
{
    uint8_t quorum = 0;

    for (uint32_t i = 0; i < map->namespace_count; i++) {
        const struct quo_namespace *ns = &map->namespaces[i];
        if (ns->n == n)
            quorum = QUO_MAX(quorum, QUO_MAX(ns->rs, ns->ws));
    }
    return quorum;
}

struct measure {
    const struct quo_map *map;
    const bool *up;
    uint8_t used; /* The number of replicas that hold keys. */
    uint8_t quorums[QUO_REPLICAS_MAX + 1];
    bool missing[QUO_NODES_MAX]; /* Unreachable nodes of partitions that lack a quorum. */
    uint32_t lacking;
};

static void tally_partition_without_quorum(struct measure *m, const struct quo_entry *entry)
{
    uint8_t answer = 0;

    for (uint8_t n = 1; n <= entry->n; n++) {
        const int node = quo_map_node(m->map, entry->replicas[n - 1]);
        answer += node >= 0 && m->up[node];
        if (answer >= m->quorums[n])
            continue;
        m->lacking++;
        for (uint8_t i = 0; i < n; i++) {
            const int other = quo_map_node(m->map, entry->replicas[i]);
            if (other >= 0)
                m->missing[other] |= !m->up[other];
        }
        return;
    }
}

/* Returns the index of the node at this position of the list, or -1 if there is none. */
static int replica_node_at(const struct quo_map *map, const struct quo_entry *entry, uint8_t place)
{
    return place < entry->n ? quo_map_node(map, entry->replicas[place]) : -1;
}

static bool gains_namespace_at(const struct quo_map *map, uint8_t place)
{
    const struct quo_namespace *growing = quo_map_find_growing(map);

    return growing != NULL && place >= growing->n && place < map->plan.n;
}

static void tally_partition_moves(struct measure *m, uint32_t partition, struct quo_plan_size *ret)
{
    const struct quo_entry *entry = &m->map->entries[partition];
    struct quo_entry target;
    uint8_t answer = 0;
    bool moves = false;

    quo_map_get_target_entry(m->map, partition, &target);
    for (uint8_t i = 0; i < entry->n || i < target.n; i++) {
        const int from = replica_node_at(m->map, entry, i),
                  to = replica_node_at(m->map, &target, i);
        answer += from >= 0 && m->up[from] && i < m->map->replicas;
        if (to >= 0)
            ret->holds[to]++;
        const bool gains = gains_namespace_at(m->map, i);
        if (from == to && !gains)
            continue;
        moves = true;
        if (from >= 0 && from != to)
            ret->gives[from]++;
        if (to >= 0) {
            ret->gets[to]++;
            ret->copies[to] += i < m->used || gains;
        }
    }
    if (!moves)
        return;
    ret->moving++;
    ret->fewest = QUO_MIN(ret->fewest, answer);
    /* A growth gives up no replica, so it can lose nothing. */
    if (!quo_entry_same_replicas(entry, &target))
        tally_partition_without_quorum(m, entry);
}

enum quo_plan_fault quo_plan_count_and_check_moves(const struct quo_map *next, const bool *up,
                                                   struct quo_plan_size *ret, char *why,
                                                   size_t why_size)
{
    struct measure m = {.map = next, .up = up, .used = quo_plan_max_data_replicas(next)};
    size_t at;

    *ret = (struct quo_plan_size){.fewest = next->replicas};
    for (uint8_t n = 1; n <= QUO_REPLICAS_MAX; n++)
        m.quorums[n] = largest_quorum(next, n);
    for (uint32_t i = 0; i < next->partition_count; i++)
        tally_partition_moves(&m, i, ret);
    ret->lacking = m.lacking;
    if (m.lacking == 0 || next->plan.accept_loss)
        return QUO_PLAN_FINE;
    at = (size_t)snprintf(why, why_size,
                          "%u partitions have fewer replicas left than hold every completed write. "
                          "These nodes have no vote yet, or do not answer:",
                          (unsigned)m.lacking);
    for (uint32_t i = 0; i < next->node_count && at < why_size; i++) {
        if (m.missing[i])
            at += (size_t)snprintf(why + at, why_size - at, " %s", next->nodes[i].name);
    }
    if (at < why_size)
        snprintf(why + at, why_size - at, ".");
    return QUO_PLAN_NO_QUORUM;
}

/* Room */

static void format_byte_size(uint64_t bytes, char out[32])
{
    static const char *const units[] = {"B", "kB", "MB", "GB", "TB"};
    double value = (double)bytes;
    size_t unit = 0;

    for (; value >= 1000 && unit + 1 < QUO_COUNT(units); unit++)
        value /= 1000;
    snprintf(out, 32, "%.*f %s", unit > 2 ? 1 : 0, value, units[unit]);
}

/* Counts for each node the partitions in which it holds keys. */
static void count_partitions_per_node(const struct quo_map *map, uint32_t ret_held[QUO_NODES_MAX])
{
    const uint8_t used = quo_plan_max_data_replicas(map);

    for (uint32_t i = 0; i < map->partition_count; i++) {
        for (uint8_t at = 0; at < map->entries[i].n && at < used; at++) {
            const int node = quo_map_node(map, map->entries[i].replicas[at]);
            if (node >= 0)
                ret_held[node]++;
        }
    }
}

/* The partitions that are over twice as large as the average of a node that holds them. */
struct large_partitions {
    uint64_t held_bytes, held_count; /* The sums over all their replicas. */
    uint64_t gets_bytes[QUO_NODES_MAX];
    uint32_t gets_count[QUO_NODES_MAX];
};

/* Returns the partition's size on a node that holds `count`, or 0 if it is not large there. */
static uint64_t find_large_size(const struct quo_plan_disk *disk, uint32_t count,
                                uint32_t partition)
{
    for (uint32_t i = 0; i < QUO_LARGEST_PARTITIONS && disk->held != UINT64_MAX; i++) {
        const uint64_t bytes = quo_gauge_partition_bytes(disk->largest[i]);
        if (bytes / 2 <= disk->held / count)
            break;
        if ((uint16_t)disk->largest[i] == partition)
            return QUO_MIN(bytes, disk->held);
    }
    return 0;
}

static void tally_large_partitions(const struct quo_map *map, const struct quo_plan_disk *disks,
                                   const uint32_t *held, struct large_partitions *ret)
{
    const uint8_t used = quo_plan_max_data_replicas(map);
    struct quo_entry target;

    for (uint32_t partition = 0; partition < map->partition_count; partition++) {
        const struct quo_entry *entry = &map->entries[partition];
        uint64_t most = 0;
        for (uint8_t i = 0; i < used; i++) {
            const int node = replica_node_at(map, entry, i);
            const uint64_t bytes =
                node >= 0 ? find_large_size(&disks[node], held[node], partition) : 0;
            ret->held_bytes += bytes;
            ret->held_count += bytes > 0;
            most = QUO_MAX(most, bytes);
        }
        if (most == 0)
            continue;
        quo_map_get_target_entry(map, partition, &target);
        for (uint8_t i = 0; i < target.n; i++) {
            const int to = replica_node_at(map, &target, i);
            if (to < 0 ||
                !(gains_namespace_at(map, i) || (i < used && to != replica_node_at(map, entry, i))))
                continue;
            ret->gets_bytes[to] += most;
            ret->gets_count[to]++;
        }
    }
}

/* The nodes of a machine share its disk, and each reports all of its room. */
static enum quo_plan_fault check_room_of_machine(const struct quo_map *next, uint32_t node,
                                                 const struct quo_plan_size *size,
                                                 const uint64_t *needs, uint64_t room, char *why,
                                                 size_t why_size)
{
    uint64_t needed = 0;
    uint32_t copies = 0;
    char has_text[32], needs_text[32];

    for (uint32_t i = 0; i < next->node_count; i++) {
        if (quo_same_machine(&next->nodes[node], &next->nodes[i])) {
            needed += needs[i];
            copies += size->copies[i];
        }
    }
    if (room >= needed)
        return QUO_PLAN_FINE;
    format_byte_size(room, has_text);
    format_byte_size(needed, needs_text);
    snprintf(why, why_size,
             "%s has room for %s on its disk, and needs %s for the %u partitions that it would "
             "get.",
             next->nodes[node].name, has_text, needs_text, (unsigned)copies);
    return QUO_PLAN_NO_ROOM;
}

enum quo_plan_fault quo_plan_check_disk_space(const struct quo_map *next,
                                              struct quo_plan_size *size,
                                              const struct quo_plan_disk *disks, char *why,
                                              size_t why_size)
{
    uint32_t held[QUO_NODES_MAX] = {0};
    struct large_partitions large = {0};
    uint64_t needs[QUO_NODES_MAX], bytes = 0, partitions = 0;
    enum quo_plan_fault fault = QUO_PLAN_FINE;

    count_partitions_per_node(next, held);
    tally_large_partitions(next, disks, held, &large);
    for (uint32_t i = 0; i < next->node_count; i++) {
        if (held[i] == 0 || disks[i].held == UINT64_MAX)
            continue;
        bytes += disks[i].held;
        partitions += held[i];
    }
    size->stored = bytes;
    bytes -= QUO_MIN(bytes, large.held_bytes);
    partitions -= large.held_count;
    size->each = partitions > 0 ? bytes / partitions : 0;
    size->excess = 0;
    for (uint32_t i = 0; i < next->node_count; i++) {
        const uint64_t excess =
            large.gets_bytes[i] - QUO_MIN(large.gets_bytes[i], size->each * large.gets_count[i]);
        size->excess += excess;
        /* Add 10 %, because tables exist twice while they are being compacted. */
        needs[i] = (size->each * size->copies[i] + excess) / 10 * 11;
    }
    for (uint32_t i = 0; i < next->node_count && fault == QUO_PLAN_FINE; i++) {
        /* A joining node deletes any data that it has from an earlier membership. */
        const uint64_t old = held[i] == 0 && disks[i].held != UINT64_MAX ? disks[i].held : 0;
        if (disks[i].room != UINT64_MAX)
            fault = check_room_of_machine(next, i, size, needs, disks[i].room + old, why, why_size);
    }
    return fault;
}
