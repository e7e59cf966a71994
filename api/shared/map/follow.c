/* Decides whether a running process may adopt a newer map, and applies that map. */
#include "api/shared/map/sentence.h"
#include "quorate/cluster.h"
#include "quorate/own_namespace.h"
#include "quorate/testpoints.h"

/* Concatenates the parts, up to a NULL, into `why`. */
static enum quo_status write_refusal(char *why, size_t why_size, const char *const *parts)
{
    struct quo_sentence sentence = quo_sentence(why, why_size);
    for (; *parts != NULL; parts++)
        quo_sentence_text(&sentence, *parts);
    return QUO_INVALID;
}
#define REFUSE(...) write_refusal(why, why_size, (const char *const[]){__VA_ARGS__, NULL})

static enum quo_status write_refusal_with_number(char *why, size_t why_size, const char *before,
                                                 uint64_t number, const char *after)
{
    struct quo_sentence sentence = quo_sentence(why, why_size);
    quo_sentence_text(&sentence, before);
    quo_sentence_number(&sentence, number);
    quo_sentence_text(&sentence, after);
    return QUO_INVALID;
}

static enum quo_status check_map_header(const struct quo_map *map, const struct quo_map *newer,
                                        char *why, size_t why_size)
{
    if (newer->cluster != map->cluster)
        return REFUSE("cluster: the map is for a different cluster than the one in force; give "
                      "this process a map of its own cluster");
    if (newer->epoch < map->epoch)
        return write_refusal_with_number(
            why, why_size, "epoch: the map is older than the one in force, ", map->epoch,
            ("; take the newest, GET /v1/cluster/map, change that one, and raise "
             "its epoch"));
    if (newer->epoch == map->epoch)
        return write_refusal_with_number(why, why_size,
                                         "epoch: must be above that of the map in force, ",
                                         map->epoch, "; raise it with each change");
    if (newer->partition_count != map->partition_count)
        return write_refusal_with_number(why, why_size, "partitions: must stay ",
                                         map->partition_count,
                                         ", their number is chosen once, with the cluster");
    if (newer->replicas != map->replicas && !quo_map_has_entries(newer))
        return write_refusal_with_number(
            why, why_size, "replicas: must stay ", map->replicas,
            ("; put it back, and have the cluster change their number: quorate "
             "replicas"));
    return QUO_OK;
}

static const struct quo_namespace *find_namespace(const struct quo_map *map, uint32_t id)
{
    for (uint32_t i = 0; i < map->namespace_count; i++) {
        if (map->namespaces[i].id == id)
            return &map->namespaces[i];
    }
    return NULL;
}

/* Returns whether plans have given the namespace these numbers. They leave a growth in every entry,
 * which a map that was edited by hand lacks. Only the last growth is named there. */
static bool has_plan_raised_replica_count(const struct quo_map *map, const struct quo_map *newer,
                                          const struct quo_namespace *ns,
                                          const struct quo_namespace *next)
{
    const struct quo_growth *growth = &newer->entries[0].growth;
    const bool is_named = growth->ns == ns->id && growth->from == 0 && growth->to == next->n;

    return next->n > ns->n && (is_named || growth->needs_map > map->epoch);
}

/* Returns the name of a setting that must never change but has, or NULL [C3]. Stored records were
 * written under the kind and placed by the depth, and quorums under both maps must intersect. */
static const char *find_forbidden_change(const struct quo_namespace *ns,
                                         const struct quo_namespace *next)
{
    if (next->group_depth != ns->group_depth && !QUO_MUTANT(GROUP_DEPTH_CHANGES))
        return "group_depth";
    return next->kind != ns->kind ? "kind"
           : next->n != ns->n     ? "n"
           : next->rs != ns->rs   ? "rs"
           : next->ws != ns->ws   ? "ws"
                                  : NULL;
}

enum quo_status quo_map_check_fixed_settings(const struct quo_map *map, const struct quo_map *newer,
                                             char *why, size_t why_size)
{
    if (map->has_ledgers && !newer->has_ledgers)
        return REFUSE("ledgers: the cluster may have ledgers; add \"ledgers\": true to the map");
    for (uint32_t i = 0; i < map->namespace_count; i++) {
        const struct quo_namespace *ns = &map->namespaces[i];
        const struct quo_namespace *next = find_namespace(newer, ns->id);
        if (next == NULL)
            continue;
        const struct quo_namespace expected = quo_namespace_resized(
            ns, has_plan_raised_replica_count(map, newer, ns, next) ? next->n : ns->n);
        const char *member = find_forbidden_change(&expected, next);
        if (member != NULL)
            return REFUSE("namespaces: ", member, " of ", ns->name,
                          (" cannot change in a map file; leave it as it was, or add a namespace "
                           "with an id of its own"));
    }
    return QUO_OK;
}

static enum quo_status check_namespaces(const struct quo_map *map, const struct quo_map *newer,
                                        char *why, size_t why_size)
{
    for (uint32_t i = 0; i < map->namespace_count; i++) {
        const struct quo_namespace *ns = &map->namespaces[i];
        const struct quo_namespace *next = find_namespace(newer, ns->id);
        if (next == NULL && strcmp(ns->name, QUO_CLUSTER_NAMESPACE) == 0)
            return REFUSE("namespaces: ", ns->name,
                          (" is missing, where the cluster keeps its own state; take the newest "
                           "map, GET /v1/cluster/map, and change that one"));
        if (next == NULL)
            return REFUSE(
                "namespaces: ", ns->name,
                " is missing, and running processes give none up; put it back, or restart "
                "all nodes and then all proxies with this map");
        if (quo_namespace_is_removed(ns) && !quo_namespace_is_removed(next))
            return REFUSE("namespaces: ", next->name,
                          (" was removed, with its data; take the newest map, GET "
                           "/v1/cluster/map, and change that one"));
        if (next->retention_s > ns->retention_s)
            return REFUSE("namespaces: idempotency_retention of ", ns->name,
                          (" cannot be raised; put it back, and add a namespace with the longer "
                           "one"));
        /* The retention also determines how long nodes keep deletes. */
        if (next->retention_s != ns->retention_s)
            return REFUSE("namespaces: idempotency_retention of ", ns->name,
                          (" cannot change while the cluster runs; put it back, or restart all "
                           "nodes and then all proxies with this map"));
    }
    return QUO_OK;
}

static bool have_same_state_and_replicas(const struct quo_entry *a, const struct quo_entry *b)
{
    return a->state == b->state && quo_entry_same_replicas(a, b) && a->n_next == b->n_next &&
           memcmp(a->next, b->next, a->n_next * sizeof *a->next) == 0;
}

/* Returns the name of the first node that `with` has and `without` lacks, or "none" if they differ
 * only in order. */
static const char *name_missing_node(const struct quo_map *map, const struct quo_entry *with,
                                     const struct quo_entry *without)
{
    for (uint8_t i = 0; i < with->n; i++) {
        const int node = quo_map_node(map, with->replicas[i]);
        if (!quo_entry_has_replica(without, with->replicas[i]) && node >= 0)
            return map->nodes[node].name;
    }
    return "none";
}

/* For each partition, the entry with the higher epoch counts [C7]. Otherwise a copy of an older map
 * with a raised epoch would bring back replicas that have given their data away. */
enum quo_status quo_map_check_no_moves_lost(const struct quo_map *map, const struct quo_map *newer,
                                            char *why, size_t why_size)
{
    if (!quo_map_has_entries(newer))
        return quo_map_has_entries(map)
                   ? REFUSE("entries: the map does not say where partitions have moved; take the "
                            "newest, GET /v1/cluster/map, and change that one")
                   : QUO_OK;
    for (uint32_t i = 0; i < map->partition_count; i++) {
        const struct quo_entry *entry = &map->entries[i], *next = &newer->entries[i];
        if (next->epoch <= entry->epoch && !have_same_state_and_replicas(entry, next))
            return REFUSE("entries: partitions have moved since this map was made; take the "
                          "newest, GET /v1/cluster/map, and change that one");
    }
    return QUO_OK;
}

/* A node may disappear from the map only if it was marked as leaving. Only a process that has the
 * immediately preceding map can check that; others may have missed the mark. */
static enum quo_status check_removed_nodes(const struct quo_map *map, const struct quo_map *newer,
                                           char *why, size_t why_size)
{
    for (uint32_t i = 0; i < map->node_count; i++) {
        if (map->nodes[i].port != 0 && quo_map_node(newer, map->nodes[i].replica) < 0 &&
            !map->nodes[i].leaving)
            return REFUSE("nodes: ", map->nodes[i].name,
                          (" is missing, and was not removed; put it back, and have the cluster "
                           "remove it: quorate remove "),
                          map->nodes[i].name);
    }
    return QUO_OK;
}

static enum quo_status check_same_replicas(const struct quo_map *map, const struct quo_map *newer,
                                           char *why, size_t why_size)
{
    for (uint32_t i = 0; i < map->partition_count; i++) {
        const struct quo_entry *entry = &map->entries[i], *next = &newer->entries[i];
        if (!have_same_state_and_replicas(entry, next))
            return REFUSE("nodes: the map gives partitions to other replicas (without: ",
                          name_missing_node(map, entry, next),
                          "; new: ", name_missing_node(newer, next, entry),
                          ("), and a map moves no data; name the nodes as before, with the same "
                           "replica ids, weights and zones"));
    }
    for (uint32_t i = 0; i < map->node_count; i++) {
        if (map->nodes[i].port != 0 && quo_map_node(newer, map->nodes[i].replica) < 0)
            return REFUSE(
                "nodes: ", map->nodes[i].name,
                " is missing, and running processes give none up; put it back, or restart "
                "all nodes and then all proxies with this map");
    }
    return QUO_OK;
}

/* [C17] A copy of an older map opens and closes nothing, whatever its epoch. */
static bool would_undo_closing(const struct quo_map *map, const struct quo_map *newer)
{
    return !newer->plan.accept_loss && !quo_closings_equal(&map->closings, &newer->closings) &&
           quo_closings_find_epoch(&newer->closings) <= quo_closings_find_epoch(&map->closings);
}

/* Some refusals advise a restart with this map. So the errors that a restart cannot fix are checked
 * first. */
enum quo_status quo_map_check_successor(const struct quo_map *map, const struct quo_map *newer,
                                        bool in_force, char *why, size_t why_size)
{
    enum quo_status status = check_map_header(map, newer, why, why_size);
    if (status == QUO_OK)
        status = quo_map_check_no_moves_lost(map, newer, why, why_size);
    if (status == QUO_OK)
        status = quo_map_check_fixed_settings(map, newer, why, why_size);
    if (status == QUO_OK && !in_force && would_undo_closing(map, newer))
        status = REFUSE(QUO_CLOSINGS_DIFFER_TEXT);
    if (status == QUO_OK && !in_force && !quo_map_has_entries(newer))
        status = check_same_replicas(map, newer, why, why_size);
    else if (status == QUO_OK && !in_force && newer->epoch == map->epoch + 1)
        status = check_removed_nodes(map, newer, why, why_size);
    return status == QUO_OK ? check_namespaces(map, newer, why, why_size) : status;
}

/* Requires that the map is full, and so has a node that has left. */
static uint32_t find_oldest_departed_node(const struct quo_map *map)
{
    uint32_t first = QUO_NODES_MAX;

    for (uint32_t i = 0; i < map->node_count; i++) {
        if (map->nodes[i].port == 0 &&
            (first == QUO_NODES_MAX || map->nodes[i].since < map->nodes[first].since))
            first = i;
    }
    QUO_INVARIANT(first < QUO_NODES_MAX);
    return first;
}

static void adopt_newer_nodes(struct quo_map *map, const struct quo_map *newer)
{
    for (uint32_t i = 0; i < map->node_count; i++) {
        const int next = quo_map_node(newer, map->nodes[i].replica);
        const bool leaves = next < 0 && map->nodes[i].port != 0;
        const uint32_t since = leaves ? newer->epoch : map->nodes[i].since;
        if (next >= 0)
            map->nodes[i] = newer->nodes[next];
        else
            map->nodes[i].port = 0;
        map->nodes[i].since = since;
    }
    for (uint32_t i = 0; i < newer->node_count; i++) {
        if (quo_map_node(map, newer->nodes[i].replica) >= 0)
            continue;
        const uint32_t at =
            map->node_count < QUO_NODES_MAX ? map->node_count++ : find_oldest_departed_node(map);
        map->nodes[at] = newer->nodes[i];
        map->nodes[at].since = newer->epoch;
    }
}

static void adopt_newer_namespaces(struct quo_map *map, const struct quo_map *newer)
{
    const uint32_t count = map->namespace_count;
    for (uint32_t i = 0; i < count; i++)
        map->namespaces[i] = *find_namespace(newer, map->namespaces[i].id);
    for (uint32_t i = 0; i < newer->namespace_count; i++) {
        if (find_namespace(map, newer->namespaces[i].id) == NULL)
            map->namespaces[map->namespace_count++] = newer->namespaces[i];
    }
}

void quo_map_adopt_newer(struct quo_map *map, const struct quo_map *newer)
{
    map->epoch = newer->epoch;
    map->replicas = newer->replicas;
    adopt_newer_nodes(map, newer);
    adopt_newer_namespaces(map, newer);
    quo_closings_copy(&map->closings, &newer->closings);
    map->plan = newer->plan;
    map->cancelled = newer->cancelled;
    map->has_ledgers = newer->has_ledgers;
    map->entries_digest = newer->entries_digest;
    for (uint32_t i = 0; i < map->partition_count; i++) {
        if (quo_map_has_entries(newer)
                ? newer->entries[i].epoch > map->entries[i].epoch
                : !have_same_state_and_replicas(&map->entries[i], &newer->entries[i]))
            map->entries[i] = newer->entries[i];
    }
}

bool quo_map_is_step_of_same_plan(const struct quo_map *map, const struct quo_map *newer)
{
    const size_t from = offsetof(struct quo_map, node_count);
    const size_t to = offsetof(struct quo_map, entries_digest);

    return newer->plan.id != 0 && quo_map_has_entries(map) && quo_map_has_entries(newer) &&
           memcmp((const char *)map + from, (const char *)newer + from, to - from) == 0 &&
           memcmp(map->nodes, newer->nodes, map->node_count * sizeof *map->nodes) == 0 &&
           memcmp(map->proxies, newer->proxies, map->proxy_count * sizeof *map->proxies) == 0 &&
           quo_closings_equal(&map->closings, &newer->closings) &&
           memcmp(map->namespaces, newer->namespaces,
                  map->namespace_count * sizeof *map->namespaces) == 0;
}

static bool entry_has_known_node(const struct quo_map *map, const struct quo_entry *entry)
{
    for (uint8_t i = 0; i < entry->n; i++) {
        const int node = quo_map_node(map, entry->replicas[i]);
        if (node >= 0 && (map->nodes[node].since != map->epoch || map->nodes[node].port == 0))
            return true;
    }
    return false;
}

void quo_map_defer_unconfirmed_moves(struct quo_map *map)
{
    for (uint32_t i = 0; i < map->partition_count; i++) {
        struct quo_entry *entry = &map->entries[i];
        if (entry->state != QUO_ENTRY_JOINT || entry->growth.from != 0 ||
            entry_has_known_node(map, entry))
            continue;
        entry->state = QUO_ENTRY_NORMAL;
        entry->n_next = 0;
        entry->epoch--;
    }
}

void quo_map_copy(struct quo_map *to, const struct quo_map *from)
{
    memcpy(to, from, offsetof(struct quo_map, nodes));
    memcpy(to->nodes, from->nodes, from->node_count * sizeof *from->nodes);
    memcpy(to->proxies, from->proxies, from->proxy_count * sizeof *from->proxies);
    memcpy(to->namespaces, from->namespaces, from->namespace_count * sizeof *from->namespaces);
    memcpy(to->removed, from->removed, from->removed_count * sizeof *from->removed);
    quo_closings_copy(&to->closings, &from->closings);
    memcpy(to->entries, from->entries, from->partition_count * sizeof *from->entries);
    if (from->plan.id != 0)
        memcpy(to->wanted, from->wanted, from->partition_count * sizeof *from->wanted);
}
