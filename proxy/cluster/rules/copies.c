#include "proxy/cluster/rules/copies.h"

#include <stdio.h>
#include <string.h>

#include "api/shared/map/machines.h"
#include "quorate/own_namespace.h"

#define APPEND(text, ...)                                                                          \
    snprintf((text) + strlen(text), QUO_COPIES_ADVICE_MAX - strlen(text), __VA_ARGS__)

/* The choice */

static bool is_given(const struct quo_copies_choice *choice, uint32_t id)
{
    for (uint32_t i = 0; i < choice->count; i++) {
        if (choice->given[i] == id)
            return true;
    }
    return false;
}

void quo_copies_note_given(struct quo_copies_choice *choice, const struct quo_map *map, uint32_t id)
{
    if (is_given(choice, id))
        return;
    if (choice->count == QUO_NAMESPACES_MAX) {
        choice->count = 0;
        for (uint32_t i = 0; i < QUO_NAMESPACES_MAX; i++) {
            if (quo_map_namespace_by_id(map, choice->given[i]) != NULL)
                choice->given[choice->count++] = choice->given[i];
        }
    }
    if (choice->count < QUO_NAMESPACES_MAX)
        choice->given[choice->count++] = id;
}

struct quo_slice quo_copies_encode_choice(const struct quo_copies_choice *choice,
                                          uint8_t out[QUO_COPIES_CHOICE_SIZE_MAX])
{
    out[0] = choice->is_declined;
    for (size_t i = 0; i < choice->count; i++)
        quo_put_u32(out + 1 + 4 * i, choice->given[i]);
    return quo_slice(out, 1 + 4 * (size_t)choice->count);
}

struct quo_copies_choice quo_copies_decode_choice(struct quo_slice bytes)
{
    struct quo_copies_choice choice = {.is_declined = bytes.len > 0 && bytes.data[0] == 1};

    for (size_t at = 1; at + 4 <= QUO_MIN(bytes.len, QUO_COPIES_CHOICE_SIZE_MAX); at += 4)
        choice.given[choice.count++] = quo_get_u32(bytes.data + at);
    return choice;
}

/* What should grow */

/* The cluster's own namespace gets the replicas of the first map. Only a growth changes that, and
 * it leaves a mark in every entry. */
static bool began_with_three_copies(const struct quo_map *map)
{
    const struct quo_namespace *own = quo_map_cluster_namespace(map);
    const struct quo_growth *last = &map->entries[0].growth;

    return (own != NULL ? own->n : map->replicas) >= QUO_COPIES && last->ns == 0 &&
           last->needs_map == 0;
}

/* Only a namespace whose quorums are majorities can get more replicas. In a cluster that began with
 * three copies, a smaller n was given, if only in a map file. */
static bool lacks_copies(const struct quo_map *map, const struct quo_copies_choice *choice,
                         const struct quo_namespace *ns, uint32_t machines)
{
    const unsigned majority = ns->n / 2u + 1;

    return ns->n < QUO_MIN(machines, QUO_COPIES) && ns->rs == majority && ns->ws == majority &&
           !quo_namespace_is_removed(ns) && !is_given(choice, ns->id) &&
           !began_with_three_copies(map);
}

bool quo_copies_should_grow(const struct quo_map *map, const struct quo_copies_choice *choice,
                            const struct quo_namespace *ns)
{
    const uint32_t machines = quo_map_count_machines(map);

    return machines >= QUO_COPIES && lacks_copies(map, choice, ns, machines);
}

bool quo_advise_on_copies(const struct quo_map *map, const struct quo_copies_choice *choice,
                          char ret[QUO_COPIES_ADVICE_MAX])
{
    const uint32_t machines = quo_map_count_machines(map);
    const struct quo_namespace *state = quo_map_cluster_namespace(map), *worst = NULL;

    ret[0] = '\0';
    for (uint32_t i = 0; i < map->namespace_count; i++) {
        const struct quo_namespace *ns = &map->namespaces[i];
        if (ns != state && lacks_copies(map, choice, ns, machines) &&
            (worst == NULL || ns->n < worst->n))
            worst = ns;
    }
    if (worst != NULL)
        APPEND(ret, "Namespace %s has %s.", worst->name,
               worst->n == 1
                   ? "one copy of each key, so a lost disk loses keys"
                   : "two copies of each key, so its strong requests fail when one node does");
    else if (state != NULL && lacks_copies(map, choice, state, machines))
        APPEND(ret, "The cluster's own state has %s, so one failed node can block changes to it.",
               state->n == 1 ? "one copy" : "two copies");
    else
        return false;
    if (choice->is_declined)
        APPEND(ret, " That was chosen; quorate copies grow changes it.");
    else if (machines < QUO_COPIES)
        APPEND(ret, " For three copies, add a third %s.",
               quo_map_has_divided_vote(map) ? "machine" : "node");
    else
        APPEND(ret, " For three copies, run quorate copies grow; to decline, quorate copies keep.");
    return machines >= QUO_COPIES && !choice->is_declined;
}
