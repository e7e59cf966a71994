/* The cluster state: maps, each published in the place of the one before. Only what can change is
 * kept of each. */
#include "sim.h"

static void name_node(struct quo_node_info *node, uint32_t number, uint64_t seed)
{
    uint64_t at = seed + number;
    *node = (struct quo_node_info){
        .replica = sim_splitmix(&at) | 1, .port = (uint16_t)(7000 + number), .weight = 100};
    snprintf(node->name, sizeof node->name, "node-%u", number);
    snprintf(node->host, sizeof node->host, "127.0.0.1");
}

static void name_proxy(struct quo_proxy_info *proxy, uint32_t number)
{
    *proxy = (struct quo_proxy_info){.port = (uint16_t)(8000 + number)};
    snprintf(proxy->name, sizeof proxy->name, "proxy-%u", number);
    snprintf(proxy->host, sizeof proxy->host, "127.0.0.1");
}

static void make_namespace(struct quo_namespace *ns, uint32_t id, const char *name,
                           enum quo_kind kind, const struct sim_swarm *s)
{
    *ns = (struct quo_namespace){.id = id,
                                 .kind = kind,
                                 .n = s->n,
                                 .rs = s->rs,
                                 .ws = s->ws,
                                 .read_level = QUO_LEVEL_STRONG,
                                 .write_level = QUO_LEVEL_STRONG,
                                 .timeout_ms = 1000,
                                 .retention_s = s->retention_s,
                                 .value_max = SIM_VALUE_LEN_MAX};
    snprintf(ns->name, sizeof ns->name, "%s", name);
}

/* Of all that there are, the last ones are not in the cluster at first. */
void sim_maps_make(struct sim *sim)
{
    const struct sim_swarm *s = &sim->swarm;
    struct quo_map *all = sim->all;
    all->cluster = sim->seed | 1;
    all->epoch = 1;
    all->replicas = s->n;
    if (s->n < s->nodes - s->spares && sim_chance(&sim->rng, 150))
        all->replicas++;
    if (s->resizes) { /* so that there are some to give up */
        const uint64_t replicas = s->n + sim_below(&sim->rng, 3);
        all->replicas = (uint8_t)QUO_MIN(replicas, s->nodes - s->spares);
    }
    all->partition_count = s->partitions;
    all->node_count = s->nodes - s->spares;
    for (uint32_t n = 0; n < s->nodes; n++) {
        name_node(&all->nodes[n], n, sim->seed * 1000);
        sim_zone_name(sim, n, !s->is_told_zones, &all->nodes[n]);
    }
    all->proxy_count = sim_seats_proxies(sim);
    for (uint32_t p = 0; p < all->proxy_count; p++)
        name_proxy(&all->proxies[p], p);
    all->namespace_count = 2;
    make_namespace(&all->namespaces[0], 1, "fruit", s->kind, s);
    /* Proxies are wrong about this one, so that they send what its nodes must refuse. */
    make_namespace(&all->namespaces[1], 2, "bank", QUO_KIND_LWW, s);
    char why[256];
    enum quo_status status = quo_map_check(all, why, sizeof why);
    QUO_REQUIRE(status == QUO_OK);
    quo_map_place(all);
    sim->map_count = 1;
    sim_map_keep(sim, all, &sim->maps[0]);
    all->node_count = s->nodes;
}

void sim_map_keep(const struct sim *sim, const struct quo_map *map, struct sim_map *ret)
{
    *ret = (struct sim_map){.epoch = map->epoch,
                            .node_count = map->node_count,
                            .replicas = map->replicas,
                            .has_zones = quo_map_has_zones(map),
                            .plan = map->plan,
                            .entries_digest = map->entries_digest};
    for (uint32_t i = 0; i < map->node_count; i++) {
        int node = sim_node_of(sim, map->nodes[i].replica);
        QUO_REQUIRE(node >= 0);
        ret->nodes[i] = (struct sim_map_node){.number = (uint32_t)node,
                                              .seat = map->nodes[i].seat,
                                              .weight = map->nodes[i].weight,
                                              .leaving = map->nodes[i].leaving};
    }
    memcpy(ret->entries, map->entries, map->partition_count * sizeof *ret->entries);
    memcpy(ret->wanted, map->wanted, map->partition_count * sizeof *ret->wanted);
    for (uint32_t i = sim->all->namespace_count; i < map->namespace_count; i++)
        ret->added[ret->added_count++] = map->namespaces[i];
}

bool sim_map_publish(struct sim *sim, const struct sim_map *map)
{
    if (map->epoch != sim->map_count + 1 || sim->map_count == SIM_MAPS_MAX)
        return false;
    sim->maps[sim->map_count++] = *map;
    return true;
}

void sim_map_get(const struct sim *sim, uint32_t epoch, struct quo_map *ret)
{
    const struct quo_map *all = sim->all;
    const struct sim_map *kept = &sim->maps[epoch - 1];
    QUO_REQUIRE(epoch >= 1 && epoch <= sim->map_count);
    ret->cluster = all->cluster;
    ret->epoch = epoch;
    ret->replicas = kept->replicas;
    ret->partition_count = all->partition_count;
    ret->node_count = kept->node_count;
    for (uint32_t i = 0; i < kept->node_count; i++) {
        ret->nodes[i] = all->nodes[kept->nodes[i].number];
        ret->nodes[i].seat = kept->nodes[i].seat;
        ret->nodes[i].weight = kept->nodes[i].weight;
        ret->nodes[i].leaving = kept->nodes[i].leaving;
        sim_zone_name(sim, kept->nodes[i].number, kept->has_zones, &ret->nodes[i]);
    }
    ret->proxy_count = all->proxy_count;
    memcpy(ret->proxies, all->proxies, all->proxy_count * sizeof *ret->proxies);
    ret->namespace_count = all->namespace_count;
    memcpy(ret->namespaces, all->namespaces, all->namespace_count * sizeof *ret->namespaces);
    for (uint32_t i = 0; i < kept->added_count; i++)
        ret->namespaces[ret->namespace_count++] = kept->added[i];
    ret->plan = kept->plan;
    ret->entries_digest = kept->entries_digest;
    memcpy(ret->entries, kept->entries, all->partition_count * sizeof *ret->entries);
    memcpy(ret->wanted, kept->wanted, all->partition_count * sizeof *ret->wanted);
}

int sim_node_of(const struct sim *sim, uint64_t replica)
{
    for (uint32_t n = 0; n < sim->swarm.nodes; n++)
        if (sim->all->nodes[n].replica == replica)
            return (int)n;
    return -1;
}

const struct quo_entry *sim_map_entry(const struct sim *sim, uint32_t partition)
{
    return &sim->maps[sim->map_count - 1].entries[partition];
}

const struct quo_entry *sim_map_entry_of(const struct sim *sim, uint32_t partition, uint32_t epoch)
{
    for (uint32_t i = sim->map_count; i-- > 0;)
        if (sim->maps[i].entries[partition].epoch == epoch)
            return &sim->maps[i].entries[partition];
    /* A proxy that defers a move uses the old replicas, under the epoch just before the move's. */
    if (epoch == 0 || epoch >= sim->map_count)
        return NULL;
    const struct quo_entry *next = &sim->maps[epoch].entries[partition];
    const bool is_deferred = next->state == QUO_ENTRY_JOINT && next->epoch == epoch + 1;
    return is_deferred ? &sim->maps[epoch - 1].entries[partition] : NULL;
}
