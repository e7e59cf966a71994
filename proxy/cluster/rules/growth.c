#include "proxy/cluster/rules/growth.h"

#include <stdio.h>

#include "quorate/own_namespace.h"
#include "quorate/testpoints.h"

#define REFUSE(...) (snprintf(why, why_size, __VA_ARGS__), QUO_INVALID)

/* Returns the bit of `said` for the setting at this offset of struct quo_namespace. */
static uint32_t find_namespace_setting_bit(size_t offset)
{
    const struct quo_map_members all = quo_namespace_setting_members();
    uint32_t at = 0;

    while (all.members[at].offset != offset)
        at++;
    return UINT32_C(1) << at;
}
#define BIT_OF(setting) find_namespace_setting_bit(offsetof(struct quo_namespace, setting))

const struct quo_namespace *quo_ns_growth_find_namespace(const struct quo_map *map,
                                                         const struct quo_namespace_spec *spec)
{
    return strcmp(spec->ns.name, QUO_CLUSTER_NAMESPACE) == 0 && spec->said == BIT_OF(n)
               ? quo_map_cluster_namespace(map)
               : quo_map_namespace(map, quo_slice_of(spec->ns.name));
}

bool quo_ns_growth_is_requested(const struct quo_map *map, const struct quo_namespace_spec *spec)
{
    const struct quo_namespace *known = quo_ns_growth_find_namespace(map, spec);
    const struct quo_namespace *own = quo_map_cluster_namespace(map);

    if (spec->verb != QUO_NAMESPACE_SET || known == NULL || (spec->said & BIT_OF(n)) == 0)
        return false;
    /* The last part of an earlier plan, for the cluster's own namespace, is not done. */
    const struct quo_growth *last = &map->entries[0].growth;
    const bool is_unfinished = spec->ns.n == known->n && own != NULL && own->n < known->n &&
                               (last->ns == known->id || last->needs_map != 0);
    return spec->ns.n > known->n || is_unfinished;
}

enum quo_status quo_ns_growth_check_request(const struct quo_map *map,
                                            const struct quo_namespace_spec *spec,
                                            struct quo_namespace_spec *ret_rest, char *why,
                                            size_t why_size)
{
    const struct quo_namespace *known = quo_ns_growth_find_namespace(map, spec);
    const unsigned n = spec->ns.n, majority = n / 2 + 1;

    if (n > map->replicas)
        return REFUSE("Namespace %s can have at most %u replicas, as many as the cluster. For "
                      "more, first run: quorate replicas %u",
                      known->name, (unsigned)map->replicas, n);
    if (known->rs != known->n / 2 + 1 || known->ws != known->rs)
        return REFUSE("Namespace %s cannot get more replicas, because its rs and ws are not both a "
                      "majority. Add another namespace, and copy the keys.",
                      known->name);
    if (((spec->said & BIT_OF(rs)) != 0 && spec->ns.rs != majority) ||
        ((spec->said & BIT_OF(ws)) != 0 && spec->ns.ws != majority))
        return REFUSE("With %u replicas, rs and ws of namespace %s become %u. Leave them out.", n,
                      known->name, majority);
    *ret_rest = *spec;
    ret_rest->said &= ~(BIT_OF(n) | BIT_OF(rs) | BIT_OF(ws));
    return QUO_OK;
}

/* An entry names only one growth, so processes must know the previous one from a map [K10]. */
struct quo_growth quo_ns_growth_for_joint_entry(const struct quo_map *map,
                                                const struct quo_entry *entry)
{
    const struct quo_namespace *ns = quo_map_find_growing(map);

    QUO_REQUIRE(ns != NULL);
    return (struct quo_growth){
        .ns = ns->id,
        .needs_map = entry->growth.ns != 0 ? entry->epoch : entry->growth.needs_map,
        .from = ns->n,
        .to = map->plan.n,
    };
}

bool quo_ns_growth_remove_from_entry(struct quo_entry *entry)
{
    if (entry->growth.from == 0)
        return false;
    entry->growth = (struct quo_growth){.needs_map = entry->growth.needs_map};
    entry->state = QUO_ENTRY_NORMAL;
    entry->n_next = 0;
    memset(entry->next, 0, sizeof entry->next);
    return true;
}

void quo_ns_growth_commit_in_map(struct quo_map *next)
{
    const struct quo_namespace *ns = quo_map_find_growing(next);

    QUO_PROBE(NAMESPACE_GROWN);
    next->namespaces[ns - next->namespaces] = quo_namespace_resized(ns, next->plan.n);
    for (uint32_t i = 0; i < next->partition_count; i++) {
        next->entries[i].growth.from = 0;
        next->entries[i].epoch = next->epoch;
    }
}

void quo_ns_growth_cancel_in_map(struct quo_map *next)
{
    for (uint32_t i = 0; i < next->partition_count; i++) {
        if (quo_ns_growth_remove_from_entry(&next->entries[i]))
            next->entries[i].epoch = next->epoch;
    }
}
