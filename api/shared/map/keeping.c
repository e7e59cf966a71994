#include "api/shared/map/keeping.h"

#include "quorate/own_namespace.h"
#include "quorate/testpoints.h"

/* A node serves nobody while it stores a map, so it leaves out the steps of other nodes'
 * partitions. After the loss of a majority its map may be the only one, and has to show what it
 * holds [G6]. */
bool quo_map_must_be_kept(const struct quo_map *map, const struct quo_map *newer, uint64_t replica)
{
    if (newer->plan.accept_loss || !quo_map_is_step_of_same_plan(map, newer))
        return true;
    for (uint32_t i = 0; i < map->partition_count && !QUO_MUTANT(OWN_STEP_NOT_KEPT); i++) {
        const struct quo_entry *entry = &map->entries[i], *next = &newer->entries[i];
        if (next->epoch != entry->epoch &&
            (quo_entry_has_replica(entry, replica) || quo_entry_has_replica(next, replica)))
            return true;
    }
    return false;
}

/* A command derives the id from the epoch, and skips those in use. People may choose any id. */
static bool has_id_from_command(const struct quo_map *map, const struct quo_namespace *ns)
{
    return ns->id >= QUO_COMMAND_NAMESPACE_ID_MIN &&
           ns->id - QUO_COMMAND_NAMESPACE_ID_MIN <= (uint64_t)map->epoch + QUO_NAMESPACES_MAX;
}

const struct quo_namespace *quo_map_find_undone_namespace(const struct quo_map *kept,
                                                          const struct quo_map *file)
{
    const struct quo_namespace *own = quo_map_cluster_namespace(kept);

    for (uint32_t i = 0; own != NULL && i < kept->namespace_count; i++) {
        const struct quo_namespace *ns = &kept->namespaces[i];
        const struct quo_namespace *same = quo_map_namespace_by_id(file, ns->id);
        if (same == NULL && !quo_namespace_is_hidden(ns) && has_id_from_command(kept, ns))
            return ns;
        if (same != NULL &&
            (same->n < ns->n || (quo_namespace_is_removed(ns) && !quo_namespace_is_removed(same))))
            return ns;
    }
    return quo_map_cluster_namespace(file) == NULL ? own : NULL;
}
