/* Builds the cluster maps of tests, node by node. */
#ifndef QUORATE_TESTS_SMALL_MAP_H
#define QUORATE_TESTS_SMALL_MAP_H

#include <stdio.h>
#include <string.h>

#include "quorate/cluster.h"

/* At 10.0.0.1, port 7000 + replica id. */
static inline struct quo_node_info *small_map_add_node(struct quo_map *map, uint64_t replica,
                                                       const char *name)
{
    struct quo_node_info *node = &map->nodes[map->node_count++];

    *node = (struct quo_node_info){
        .replica = replica, .host = "10.0.0.1", .port = (uint16_t)(7000 + replica), .weight = 100};
    snprintf(node->name, sizeof node->name, "%s", name);
    return node;
}

/* `n` replicas of each key, and quorums of a majority. */
static inline struct quo_namespace *small_map_add_namespace(struct quo_map *map, uint32_t id,
                                                            const char *name, uint8_t n)
{
    /* Maps are compared byte by byte, and only static objects have defined padding. */
    static const struct quo_namespace usual = {
        .kind = QUO_KIND_MIXED,
        .read_level = QUO_LEVEL_STRONG,
        .write_level = QUO_LEVEL_STRONG,
        .timeout_ms = QUO_TIMEOUT_DEFAULT_MS,
        .value_max = QUO_VALUE_MAX_DEFAULT,
        .retention_s = QUO_RETENTION_DEFAULT_S,
    };
    struct quo_namespace *ns = memcpy(&map->namespaces[map->namespace_count++], &usual, sizeof *ns);

    ns->id = id;
    ns->n = n;
    ns->rs = ns->ws = n / 2 + 1;
    snprintf(ns->name, sizeof ns->name, "%s", name);
    return ns;
}

/* Of three replicas, whose operations time out after a second. */
static inline struct quo_namespace *small_map_add_kind(struct quo_map *map, uint32_t id,
                                                       enum quo_kind kind, uint32_t value_max)
{
    struct quo_namespace *ns = small_map_add_namespace(map, id, quo_kind_name(kind), 3);

    ns->kind = kind;
    ns->timeout_ms = 1000;
    ns->value_max = value_max;
    ns->retention_s = 600;
    return ns;
}

/* Without namespaces. The nodes are node-1 to node-3, with replica ids from `first` on. */
static inline void small_map_begin(struct quo_map *map, uint32_t epoch, uint32_t partitions,
                                   uint64_t first)
{
    map->cluster = 7;
    map->epoch = epoch;
    map->replicas = 3;
    map->partition_count = partitions;
    map->entries_digest = 0;
    map->node_count = map->namespace_count = map->proxy_count = 0;
    for (uint64_t i = 0; i < 3; i++) {
        char name[16];
        snprintf(name, sizeof name, "node-%u", (unsigned)i + 1);
        small_map_add_node(map, first + i, name);
    }
}

#endif
