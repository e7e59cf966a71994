/* Tells from a partition's entries whether a replica joins or leaves, and whether it must be
 * emptied or filled. */
#include "storage-node/replica/replica.h"

#include "quorate/testpoints.h"

static bool list_has_replica(const uint64_t *list, uint8_t count, uint64_t replica)
{
    for (uint8_t i = 0; i < count; i++)
        if (list[i] == replica)
            return true;
    return false;
}

bool quo_replica_is_joining(const struct quo_entry *entry, uint64_t self)
{
    return list_has_replica(entry->next, entry->n_next, self) &&
           !list_has_replica(entry->replicas, entry->n, self);
}

bool quo_replica_is_leaving(const struct quo_entry *entry, uint64_t replica)
{
    return entry->state != QUO_ENTRY_NORMAL &&
           !list_has_replica(entry->next, entry->n_next, replica);
}

/* Returns whether this is still the same move, with the leaving replica now marked as gone. */
static bool is_same_move_with_leaver_gone(const struct quo_entry *previous,
                                          const struct quo_entry *next)
{
    return previous->state == QUO_ENTRY_JOINT && next->state == QUO_ENTRY_GONE &&
           previous->n == next->n && previous->n_next == next->n_next &&
           memcmp(previous->replicas, next->replicas, next->n * sizeof *next->replicas) == 0 &&
           memcmp(previous->next, next->next, next->n_next * sizeof *next->next) == 0;
}

bool quo_replica_must_start_empty(const struct quo_entry *previous, const struct quo_entry *next,
                                  uint64_t self)
{
    return quo_replica_is_joining(next, self) && !is_same_move_with_leaver_gone(previous, next) &&
           !QUO_MUTANT(JOINS_WITH_LEFTOVERS);
}

bool quo_replica_must_fill(const struct quo_entry *entry, uint64_t self)
{
    return quo_replica_is_joining(entry, self) ||
           (entry->state == QUO_ENTRY_JOINT && quo_entry_is_new_in_namespace_growth(entry, self));
}

bool quo_replica_is_growth_undone(const struct quo_entry *previous, const struct quo_entry *next,
                                  uint64_t self)
{
    return quo_entry_is_new_in_namespace_growth(previous, self) &&
           next->growth.ns != previous->growth.ns && !QUO_MUTANT(STRAYS_STAY);
}

uint8_t quo_replica_count_fill_sources(const struct quo_entry *entry)
{
    return entry->state == QUO_ENTRY_JOINT && entry->growth.from != 0 ? entry->growth.from
                                                                      : entry->n;
}
