/* The maps, each published in the place of the one before, and read from its text. */
#include "api/shared/map/io/map_memory.h"
#include "quorate/map_file.h"
#include "tests/sim/repeats/repeats.h"
#include "tests/sim/shops/shops.h"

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
                                 .group_depth = s->group_depth,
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
    all->has_ledgers = true;
    all->replicas = s->n;
    if (s->n < s->nodes - s->spares && sim_chance(&sim->rng, 150))
        all->replicas++;
    if (s->resizes) { /* so that there are some to give up */
        const uint64_t replicas = s->n + (s->grows ? 2 : sim_below(&sim->rng, 3));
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
    if (s->features != 0) {
        struct quo_namespace *wide = &all->namespaces[all->namespace_count++];
        make_namespace(wide, SIM_WIDE_ID, "wide", QUO_KIND_CAS, s);
        all->replicas = wide->n = SIM_WIDE_N;
        wide->rs = wide->ws = SIM_WIDE_N / 2 + 1;
        struct quo_namespace *likes = &all->namespaces[all->namespace_count++];
        *likes = *wide;
        likes->id = SIM_LIKES_ID;
        likes->kind = QUO_KIND_CRDT;
        snprintf(likes->name, sizeof likes->name, "likes");
    }
    if (s->repeats) {
        make_namespace(&all->namespaces[all->namespace_count++], REPEAT_MIXED, "cache",
                       QUO_KIND_MIXED, s);
        make_namespace(&all->namespaces[all->namespace_count++], REPEAT_CRDT, "social",
                       QUO_KIND_CRDT, s);
    }
    char why[256];
    enum quo_status status = quo_map_check(all, why, sizeof why);
    QUO_REQUIRE(status == QUO_OK);
    quo_map_place(all);
    sim->map_count = sim->text_count = 0;
    sim_map_write(sim, all);
    all->node_count = s->nodes;
}

struct quo_map_snapshot *sim_map_parse(struct sim *sim, struct quo_slice text)
{
    char why[256];
    for (uint32_t i = sim->text_count; i-- > 0;)
        if (quo_slice_equal(sim->texts[i]->text, text))
            return sim->texts[i];
    QUO_REQUIRE(sim->text_count < QUO_COUNT(sim->texts));
    /* The memory of an earlier seed's map is cleared, and comes back at once. */
    if (sim->texts[sim->text_count] != NULL)
        quo_map_memory_recycle(sim->texts[sim->text_count]);
    struct quo_map_snapshot *snapshot = sim->texts[sim->text_count++] = quo_map_memory_alloc();
    QUO_REQUIRE(snapshot != NULL);
    snapshot->text = quo_map_memory_copy_text(snapshot, text);
    if (quo_map_parse(snapshot->text, &snapshot->map, why, sizeof why) != QUO_OK) {
        fprintf(stderr, "a map cannot be read: %s\n%.*s", why, (int)text.len, text.data);
        QUO_UNREACHABLE();
    }
    return snapshot;
}

/* These three stand in for api/shared/map/io/map_snapshot.c. All processes share the snapshot of a
 * text until the seed ends, because parsing it in each of them would take most of the time. */

enum quo_status quo_map_snapshot_parse(struct quo_slice text, struct quo_map_snapshot **ret,
                                       char *why, size_t why_size)
{
    (void)why, (void)why_size;
    *ret = sim_map_parse(sim_world, text);
    return QUO_OK;
}

struct quo_map_snapshot *quo_map_snapshot_acquire(struct quo_map_snapshot *snapshot)
{
    return snapshot;
}

void quo_map_snapshot_release(struct quo_map_snapshot *snapshot)
{
    (void)snapshot;
}

void sim_maps_free(struct sim *sim)
{
    for (size_t i = 0; i < QUO_COUNT(sim->texts); i++)
        quo_map_memory_free(sim->texts[i]);
}

void sim_map_publish(struct sim *sim, struct quo_map_snapshot *next)
{
    QUO_REQUIRE(next->map.epoch == sim->map_count + 1 && sim->map_count < SIM_MAPS_MAX);
    sim->maps[sim->map_count++] = next;
    sim->swarm.n = next->map.namespaces[0].n;
    sim->swarm.rs = next->map.namespaces[0].rs;
    sim->swarm.ws = next->map.namespaces[0].ws;
    sim_note(sim, "map %u is published%s", sim->map_count,
             next->map.plan.id != 0 ? ", with a plan" : "");
}

void sim_map_write(struct sim *sim, const struct quo_map *map)
{
    struct quo_text text = {0};
    quo_map_write(map, &text);
    QUO_REQUIRE(!text.failed);
    sim_map_publish(sim, sim_map_parse(sim, quo_slice(text.data, text.size)));
    quo_text_free(&text);
}

int sim_node_of(const struct sim *sim, uint64_t replica)
{
    for (uint32_t n = 0; n < sim->swarm.nodes; n++)
        if (sim->all->nodes[n].replica == replica)
            return (int)n;
    return -1;
}

const struct quo_namespace *sim_map_namespace_at(const struct sim *sim, uint32_t epoch)
{
    return &sim->maps[QUO_MIN(epoch, sim->map_count) - 1]->map.namespaces[0];
}

const struct quo_entry *sim_map_entry(const struct sim *sim, uint32_t partition)
{
    return &sim_map_newest(sim)->entries[partition];
}

const struct quo_entry *sim_map_entry_of(const struct sim *sim, uint32_t partition, uint32_t epoch)
{
    for (uint32_t i = sim->map_count; i-- > 0;)
        if (sim->maps[i]->map.entries[partition].epoch == epoch)
            return &sim->maps[i]->map.entries[partition];
    /* A proxy that defers a move uses the old replicas, under the epoch just before the move's. */
    if (epoch == 0 || epoch >= sim->map_count)
        return NULL;
    const struct quo_entry *next = &sim->maps[epoch]->map.entries[partition];
    const bool is_deferred = next->state == QUO_ENTRY_JOINT && next->epoch == epoch + 1;
    return is_deferred ? &sim->maps[epoch - 1]->map.entries[partition] : NULL;
}

bool sim_map_has_node(const struct sim *sim, uint32_t epoch, uint32_t node)
{
    return quo_map_node(&sim->maps[epoch - 1]->map, sim->all->nodes[node].replica) >= 0;
}

bool sim_map_is_at_rest(const struct sim *sim, uint32_t epoch)
{
    const struct quo_map *map = &sim->maps[epoch - 1]->map;
    bool rest = map->plan.id == 0;
    for (uint32_t i = 0; i < sim->swarm.partitions; i++)
        rest &= map->entries[i].state == QUO_ENTRY_NORMAL;
    return rest;
}
