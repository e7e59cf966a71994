#include "proxy/cluster/rules/removal.h"

#include "api/shared/map/sentence.h"
#include "quorate/own_namespace.h"
#include "quorate/testpoints.h"

#define NAMES_SHOWN 4u

uint32_t quo_removal_count_removed_ns(const struct quo_map *map)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < map->namespace_count; i++)
        count += quo_namespace_is_removed(&map->namespaces[i]);
    return count;
}

static bool has_quorum_missed_ns_removal(const struct quo_map *map, const struct quo_namespace *ns,
                                         const uint64_t *replicas, uint8_t count,
                                         const bool *informed)
{
    uint32_t uninformed = 0;

    for (int i = 0; i < QUO_MIN(count, ns->n); i++) {
        const int node = quo_map_node(map, replicas[i]);
        uninformed += node < 0 || !informed[node];
    }
    return uninformed >= QUO_MIN(ns->rs, ns->ws);
}

/* While a partition moves, a quorum of its old or of its new replicas is enough to serve the
 * namespace, because an outdated proxy may use either list alone. */
bool quo_removal_is_unknown_to_quorum(const struct quo_map *map, const struct quo_namespace *ns,
                                      const bool *informed)
{
    for (uint32_t i = 0; i < map->partition_count; i++) {
        const struct quo_entry *entry = &map->entries[i];

        if (has_quorum_missed_ns_removal(map, ns, entry->replicas, entry->n, informed) ||
            has_quorum_missed_ns_removal(map, ns, entry->next, entry->n_next, informed))
            return true;
    }
    return false;
}

static void explain_namespace_add_refusal(const struct quo_map *map, const bool *informed,
                                          char *why, size_t why_size)
{
    struct quo_sentence sentence = quo_sentence(why, why_size);
    uint32_t count = 0;

    quo_sentence_text(&sentence, "No namespace can be added while nodes that were not reached may "
                                 "still serve a removed one, perhaps under the same name: ");
    for (uint32_t i = 0; i < map->node_count; i++) {
        if (informed[i] || count++ >= NAMES_SHOWN)
            continue;
        quo_sentence_text(&sentence, count > 1 ? ", " : "");
        quo_sentence_text(&sentence, map->nodes[i].name);
    }
    quo_sentence_text(&sentence, count > NAMES_SHOWN ? " and others." : ".");
}

/* The map does not keep the former name of a removed namespace, so every one of them counts. */
enum quo_plan_fault quo_removal_check_new_namespace(const struct quo_map *map, const bool *informed,
                                                    char *why, size_t why_size)
{
    for (uint32_t i = 0; i < map->namespace_count && !QUO_MUTANT(NAME_REUSED_EARLY); i++) {
        const struct quo_namespace *ns = &map->namespaces[i];

        if (quo_namespace_is_removed(ns) && quo_removal_is_unknown_to_quorum(map, ns, informed)) {
            explain_namespace_add_refusal(map, informed, why, why_size);
            return QUO_PLAN_SILENT_NODE;
        }
    }
    return QUO_PLAN_FINE;
}
