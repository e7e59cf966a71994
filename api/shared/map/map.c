#include "quorate/cluster.h"
#include "quorate/collection.h"
#include "quorate/own_namespace.h"

#include "api/shared/map/names.h"
#include "api/shared/map/sentence.h"

static bool is_power_of_two(uint32_t v)
{
    return v != 0 && (v & (v - 1)) == 0;
}

const struct quo_namespace *quo_map_find_growing(const struct quo_map *map)
{
    const struct quo_namespace *named = quo_map_namespace_by_id(map, map->plan.ns);
    const struct quo_namespace *own = quo_map_cluster_namespace(map);

    if (named != NULL && named->n < map->plan.n)
        return named;
    return own != NULL && own->n < map->plan.n ? own : NULL;
}

uint32_t quo_map_count_leaving(const struct quo_map *map)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < map->node_count; i++)
        count += map->nodes[i].leaving;
    return count;
}

static const char *check_replicas(const struct quo_map *map)
{
    const uint32_t leaving = quo_map_count_leaving(map);

    if (map->replicas < 1 || map->replicas > QUO_REPLICAS_MAX)
        return "replicas must be from 1 to 7";
    if (map->node_count < map->replicas)
        return "there must be at least as many nodes as replicas";
    if (leaving > map->node_count - map->replicas)
        return "there must be at least as many nodes that do not leave as replicas";
    if ((map->plan.ns != 0) != (map->plan.n != 0) || map->plan.n > map->replicas)
        return "a plan must name both a namespace and its n, at most the replicas of the map";
    if (map->plan.replicas == 0)
        return NULL;
    if (map->plan.replicas <= map->replicas || map->plan.replicas > QUO_REPLICAS_MAX)
        return "the replicas of a plan must be more than those of the map, and at most 7";
    if (map->plan.replicas > map->node_count - leaving)
        return "there must be at least as many nodes that do not leave as replicas of the plan";
    return NULL;
}

static const char *check_counts(const struct quo_map *map)
{
    if (map->cluster == 0)
        return "cluster must not be 0";
    if (map->epoch == 0)
        return "epoch must be at least 1";
    if (!is_power_of_two(map->partition_count) || map->partition_count > QUO_PARTITIONS_MAX)
        return "partitions must be a power of two, at most 65536";
    if (map->node_count > QUO_NODES_MAX)
        return "there must be at most 256 nodes";
    const char *trouble = check_replicas(map);
    if (trouble != NULL)
        return trouble;
    if (map->proxy_count > QUO_PROXIES_MAX)
        return "there must be at most 64 proxies";
    if (map->namespace_count > QUO_NAMESPACES_MAX)
        return "there must be at most 256 namespaces";
    for (uint32_t i = 0; i < map->removed_count; i++) {
        if (!quo_name_valid(map->removed[i].name))
            return "removed: each name must be that of a node";
        if (map->removed[i].zone[0] != '\0' && !quo_zone_valid(map->removed[i].zone))
            return "removed: each zone must be that of a node";
    }
    return NULL;
}

static_assert(QUO_REPLICAS_MAX == 7 && QUO_PARTITIONS_MAX == 65536 && QUO_NODES_MAX == 256 &&
                  QUO_PROXIES_MAX == 64 && QUO_NAMESPACES_MAX == 256 && QUO_WEIGHT_MAX == 1000000,
              "the sentences of this file name these limits");

static uint64_t seat_of(const struct quo_node_info *node)
{
    return node->seat != 0 ? node->seat : node->replica;
}

bool quo_map_has_zones(const struct quo_map *map)
{
    for (uint32_t i = 0; i < map->node_count; i++) {
        if (!map->nodes[i].leaving && map->nodes[i].port != 0 && map->nodes[i].zone[0] != '\0')
            return true;
    }
    return false;
}

/* A node whose zone was forgotten would count as a zone of its own, and could share a room with
 * another replica of the same key. */
static const char *check_zone(const struct quo_map *map, const struct quo_node_info *node)
{
    if (node->zone[0] != '\0' && !quo_zone_valid(node->zone))
        return "zone must be at most 63 of a-z, 0-9, _, . and -, first a letter or a digit";
    if (node->zone[0] == '\0' && !node->leaving && quo_map_has_zones(map))
        return "zone is missing, and other nodes have one";
    return NULL;
}

/* Of a host that is no valid one. */
static const char *explain_host(const char host[QUO_HOST_MAX + 1])
{
    const char *fault = memchr(host, 0, QUO_HOST_MAX + 1) != NULL ? quo_host_fault(host) : NULL;

    return fault != NULL ? fault : "host must be a host name or an address";
}

static const char *check_node(const struct quo_map *map, uint32_t at)
{
    const struct quo_node_info *node = &map->nodes[at];

    if (node->replica == 0)
        return "replica must not be 0";
    if (!quo_name_valid(node->name))
        return "name must be a lower-case letter, then at most 62 of a-z, 0-9, _ and -";
    if (!quo_host_valid(node->host))
        return explain_host(node->host);
    if (node->port == 0)
        return "port must not be 0";
    if (node->weight < 1 || node->weight > QUO_WEIGHT_MAX)
        return "weight must be from 1 to 1000000";
    for (uint32_t i = 0; i < at; i++) {
        const struct quo_node_info *other = &map->nodes[i];
        if (other->replica == node->replica)
            return "replica is the id of an earlier node";
        if (seat_of(other) == seat_of(node) && !other->leaving && !node->leaving)
            return "seat is that of an earlier node";
        if (strcmp(other->name, node->name) == 0)
            return "name is that of an earlier node";
        if (other->port == node->port && strcmp(other->host, node->host) == 0 && !other->leaving &&
            !node->leaving)
            return "host and port are those of an earlier node";
    }
    return check_zone(map, node);
}

static bool is_node_address(const struct quo_map *map, const struct quo_proxy_info *proxy)
{
    for (uint32_t i = 0; i < map->node_count; i++) {
        const struct quo_node_info *node = &map->nodes[i];
        if (node->port == proxy->port && strcmp(node->host, proxy->host) == 0)
            return true;
    }
    return false;
}

static const char *check_proxy(const struct quo_map *map, uint32_t at)
{
    const struct quo_proxy_info *proxy = &map->proxies[at];

    if (!quo_name_valid(proxy->name))
        return "name must be a lower-case letter, then at most 62 of a-z, 0-9, _ and -";
    if (!quo_host_valid(proxy->host))
        return explain_host(proxy->host);
    if (proxy->port == 0)
        return "port must not be 0";
    if (is_node_address(map, proxy))
        return "host and port are those of a node";
    for (uint32_t i = 0; i < at; i++) {
        const struct quo_proxy_info *other = &map->proxies[i];
        if (strcmp(other->name, proxy->name) == 0)
            return "name is that of an earlier proxy";
        if (other->port == proxy->port && strcmp(other->host, proxy->host) == 0)
            return "host and port are those of an earlier proxy";
    }
    return NULL;
}

static const char *check_namespace(const struct quo_map *map, uint32_t at)
{
    const struct quo_namespace *ns = &map->namespaces[at];
    const char *why = NULL;

    if (quo_namespace_check(ns, &why) != QUO_OK)
        return why;
    if (ns->n > map->replicas)
        return "n must be at most the replicas of the map";
    for (uint32_t i = 0; i < at; i++) {
        if (map->namespaces[i].id == ns->id)
            return "id is that of an earlier namespace";
        if (strcmp(map->namespaces[i].name, ns->name) == 0)
            return "name is that of an earlier namespace";
    }
    return NULL;
}

/* Writes "list[at]: why". */
static enum quo_status refuse(const char *list, uint32_t at, const char *why, char *out,
                              size_t size)
{
    struct quo_sentence sentence = quo_sentence(out, size);
    quo_sentence_text(&sentence, list);
    quo_sentence_text(&sentence, "[");
    quo_sentence_number(&sentence, at);
    quo_sentence_text(&sentence, "]: ");
    quo_sentence_text(&sentence, why);
    return QUO_INVALID;
}

enum quo_status quo_map_check(const struct quo_map *map, char *why, size_t why_size)
{
    const char *trouble = check_counts(map);
    if (trouble != NULL) {
        struct quo_sentence sentence = quo_sentence(why, why_size);
        quo_sentence_text(&sentence, trouble);
        return QUO_INVALID;
    }
    for (uint32_t i = 0; i < map->node_count; i++) {
        trouble = check_node(map, i);
        if (trouble != NULL)
            return refuse("nodes", i, trouble, why, why_size);
    }
    for (uint32_t i = 0; i < map->proxy_count; i++) {
        trouble = check_proxy(map, i);
        if (trouble != NULL)
            return refuse("proxies", i, trouble, why, why_size);
    }
    for (uint32_t i = 0; i < map->namespace_count; i++) {
        trouble = check_namespace(map, i);
        if (trouble != NULL)
            return refuse("namespaces", i, trouble, why, why_size);
    }
    for (uint32_t i = 0; i < map->closings.count; i++) {
        const struct quo_closing *closing = &map->closings.list[i];
        trouble = closing->epoch > map->epoch ? "epoch must be at most that of the map"
                                              : quo_closing_find_fault(closing);
        if (trouble != NULL)
            return refuse("closings", i, trouble, why, why_size);
    }
    return QUO_OK;
}

static const struct quo_namespace *find_namespace(const struct quo_map *map, struct quo_slice name)
{
    for (uint32_t i = 0; i < map->namespace_count; i++) {
        if (quo_slice_equal(name, quo_slice_of(map->namespaces[i].name)))
            return &map->namespaces[i];
    }
    return NULL;
}

const struct quo_namespace *quo_map_cluster_namespace(const struct quo_map *map)
{
    return find_namespace(map, quo_slice_of(QUO_CLUSTER_NAMESPACE));
}

const struct quo_namespace *quo_map_namespace(const struct quo_map *map, struct quo_slice name)
{
    return name.len > 0 && name.data[0] == '_' ? NULL : find_namespace(map, name);
}

const struct quo_namespace *quo_map_namespace_by_id(const struct quo_map *map, uint32_t id)
{
    const uint32_t base = quo_collection_base(id);

    for (uint32_t i = 0; i < map->namespace_count; i++) {
        if (map->namespaces[i].id == base)
            return quo_collection_fits(id, map->namespaces[i].kind) ? &map->namespaces[i] : NULL;
    }
    return NULL;
}

int quo_map_node(const struct quo_map *map, uint64_t replica)
{
    for (uint32_t i = 0; i < map->node_count; i++) {
        if (map->nodes[i].replica == replica)
            return (int)i;
    }
    return -1;
}
