#include "proxy/cluster/rules/namespace_wish.h"

#include <stdio.h>

#include "api/map/names.h"
#include "quorate/collection.h"

/* Ids that people choose for map files are below this. */
#define FIRST_ID 0x10000u

#define AT(member)                                                                                 \
    offsetof(struct quo_namespace, member), sizeof(((struct quo_namespace *)0)->member)

static const char kind_lasts[] = ", since what is stored was written by its rules. Add another "
                                 "namespace, and copy the keys";
/* Proxies and nodes learn of a change one after the other. */
static const char quorums_last[] =
    ", since requests by the old number and by the new one could miss "
    "each other. Add another namespace, and copy the keys";
static const char retention_lasts[] = " while the cluster runs. Change it in the map file, restart "
                                      "all nodes with that, and then all proxies";

const struct quo_namespace_member quo_namespace_members[QUO_NAMESPACE_MEMBERS] = {
    {"kind", QUO_NAMESPACE_KIND, AT(kind), 0, kind_lasts},
    {"n", QUO_NAMESPACE_NUMBER, AT(n), QUO_REPLICAS_MAX, quorums_last},
    {"rs", QUO_NAMESPACE_NUMBER, AT(rs), QUO_REPLICAS_MAX, quorums_last},
    {"ws", QUO_NAMESPACE_NUMBER, AT(ws), QUO_REPLICAS_MAX, quorums_last},
    {"read", QUO_NAMESPACE_LEVEL, AT(read_level), 0, NULL},
    {"write", QUO_NAMESPACE_LEVEL, AT(write_level), 0, NULL},
    {"read_else", QUO_NAMESPACE_LEVEL, AT(read_else), 0, NULL},
    {"read_within_ms", QUO_NAMESPACE_NUMBER, AT(read_within_ms), QUO_TIMEOUT_MAX_MS, NULL},
    {"write_else", QUO_NAMESPACE_LEVEL, AT(write_else), 0, NULL},
    {"write_within_ms", QUO_NAMESPACE_NUMBER, AT(write_within_ms), QUO_TIMEOUT_MAX_MS, NULL},
    {"timeout_ms", QUO_NAMESPACE_NUMBER, AT(timeout_ms), QUO_TIMEOUT_MAX_MS, NULL},
    {"max_stale_ms", QUO_NAMESPACE_NUMBER, AT(stale_ms), QUO_STALE_MAX_MS, NULL},
    {"value_max", QUO_NAMESPACE_NUMBER, AT(value_max), QUO_VALUE_MAX, NULL},
    {"idempotency_retention", QUO_NAMESPACE_NUMBER, AT(retention_s), QUO_RETENTION_MAX_S,
     retention_lasts},
    {"require_idempotency_key", QUO_NAMESPACE_SWITCH, AT(require_idempotency_key), 0, NULL},
};

#define REFUSE(...) (snprintf(why, why_size, __VA_ARGS__), QUO_INVALID)

static bool has_said(const struct quo_namespace_wish *wish, size_t member)
{
    return (wish->said >> member & 1) != 0;
}

static bool is_equal(const struct quo_namespace *a, const struct quo_namespace *b, size_t member)
{
    const struct quo_namespace_member *its = &quo_namespace_members[member];

    return memcmp((const char *)a + its->offset, (const char *)b + its->offset, its->size) == 0;
}

/* The first member that the wish names and that `ns` has otherwise; QUO_NAMESPACE_MEMBERS: none. */
static size_t find_difference(const struct quo_namespace_wish *wish, const struct quo_namespace *ns)
{
    size_t i = 0;

    while (i < QUO_NAMESPACE_MEMBERS && (!has_said(wish, i) || is_equal(&wish->ns, ns, i)))
        i++;
    return i;
}

/* Nothing but the level itself will do: so people take back a weaker one. */
static void drop_fallbacks(struct quo_namespace *ns)
{
    if (ns->read_else == ns->read_level)
        ns->read_else = ns->read_within_ms = 0;
    if (ns->write_else == ns->write_level)
        ns->write_else = ns->write_within_ms = 0;
}

static enum quo_status check_namespace(const struct quo_map *map, const struct quo_namespace *ns,
                                       char *why, size_t why_size)
{
    const char *fault;

    if (quo_namespace_check(ns, &fault) != QUO_OK)
        return REFUSE("Of namespace %s, %s.", ns->name, fault);
    if (ns->n > map->replicas)
        return REFUSE(
            "Of namespace %s, n must be at most %u, the replicas of the cluster. For more, "
            "first run: quorate replicas %u",
            ns->name, (unsigned)map->replicas, (unsigned)ns->n);
    return QUO_OK;
}

/* An id is never used twice, or the new namespace would show what is left of one that was given up.
 * No two maps have the same epoch. */
static uint32_t choose_id(const struct quo_map *map, uint32_t epoch)
{
    uint32_t id = FIRST_ID + epoch % (QUO_NAMESPACE_ID_MAX / 2);

    while (quo_map_namespace_by_id(map, id) != NULL)
        id++;
    return id;
}

static enum quo_status add_namespace(struct quo_map *map, const struct quo_namespace_wish *wish,
                                     uint32_t epoch, bool *ret_changed, char *why, size_t why_size)
{
    const struct quo_namespace *known = quo_map_namespace(map, quo_slice_of(wish->ns.name));
    struct quo_namespace ns = wish->ns;

    if (!quo_name_valid(ns.name))
        return REFUSE(
            "The name of a namespace must be a lower-case letter, then at most 62 of a-z, "
            "0-9, _ and -.");
    if (known != NULL) {
        const size_t other = find_difference(wish, known);
        *ret_changed = false;
        return other == QUO_NAMESPACE_MEMBERS
                   ? QUO_OK
                   : REFUSE("There is a namespace %s already, with another %s.", ns.name,
                            quo_namespace_members[other].name);
    }
    if (map->namespace_count == QUO_NAMESPACES_MAX)
        return REFUSE("There are %u namespaces, which is the most.", QUO_NAMESPACES_MAX);
    ns.id = choose_id(map, epoch);
    quo_namespace_complete(&ns, map->replicas);
    drop_fallbacks(&ns);
    const enum quo_status status = check_namespace(map, &ns, why, why_size);
    if (status == QUO_OK)
        map->namespaces[map->namespace_count++] = ns;
    *ret_changed = true;
    return status;
}

static enum quo_status change_members(struct quo_map *map, const struct quo_namespace_wish *wish,
                                      bool *ret_changed, char *why, size_t why_size)
{
    const struct quo_namespace *known = quo_map_namespace(map, quo_slice_of(wish->ns.name));

    if (known == NULL) {
        snprintf(why, why_size, "The cluster has no namespace %s.", wish->ns.name);
        return QUO_NOT_FOUND;
    }
    struct quo_namespace next = *known;
    for (size_t i = 0; i < QUO_NAMESPACE_MEMBERS; i++) {
        const struct quo_namespace_member *member = &quo_namespace_members[i];
        if (!has_said(wish, i) || is_equal(&wish->ns, known, i))
            continue;
        if (member->lasts != NULL)
            return REFUSE("The %s of namespace %s cannot change%s.", member->name, known->name,
                          member->lasts);
        memcpy((char *)&next + member->offset, (const char *)&wish->ns + member->offset,
               member->size);
    }
    drop_fallbacks(&next);
    *ret_changed = find_difference(wish, known) != QUO_NAMESPACE_MEMBERS;
    const enum quo_status status = check_namespace(map, &next, why, why_size);
    if (status == QUO_OK)
        map->namespaces[known - map->namespaces] = next;
    return status;
}

enum quo_status quo_namespace_change(struct quo_map *map, const struct quo_namespace_wish *wish,
                                     uint32_t epoch, bool *ret_changed, char *why, size_t why_size)
{
    return wish->verb == QUO_NAMESPACE_ADD
               ? add_namespace(map, wish, epoch, ret_changed, why, why_size)
               : change_members(map, wish, ret_changed, why, why_size);
}
