#include "proxy/cluster/rules/closing.h"

#include <inttypes.h>
#include <stdio.h>

#include "proxy/cluster/rules/removal.h"
#include "quorate/testpoints.h"

/* No namespace promises to remember an operation for longer. */
#define KEPT_MS (UINT64_C(1000) * QUO_RETENTION_MAX_S)
/* [C18] A prefix that was forgotten is replaced by these bytes and a number. */
#define ANONYMOUS "ff00ff00ff00ff00"
#define NO_NAMESPACE UINT32_MAX

static bool is_within(const struct quo_closing *inner, const struct quo_closing *outer)
{
    const size_t len = strlen(outer->prefix);

    return inner->ns == outer->ns && memcmp(inner->prefix, outer->prefix, len) == 0;
}

static bool do_overlap(const struct quo_closing *a, const struct quo_closing *b)
{
    return is_within(a, b) || is_within(b, a);
}

static bool has_prefix(const struct quo_closing *closing)
{
    return closing->prefix[0] != '\0';
}

static bool has_expired_prefix(const struct quo_closing *closing, uint64_t now_ms)
{
    return has_prefix(closing) && !quo_closing_is_closed(closing) &&
           closing->restored_ms + KEPT_MS < now_ms;
}

/* Returns the range's own place in the list, or a new one, or NULL if there is no room. Prefixes
 * leave a place for each namespace, so that they cannot stand in the way of a whole restore. */
static struct quo_closing *find_place(struct quo_map *map, const struct quo_closing *range,
                                      uint64_t now_ms)
{
    struct quo_closings *closings = &map->closings;
    struct quo_closing *place = NULL;
    uint32_t claimed = map->namespace_count;

    for (uint32_t i = 0; i < closings->count; i++) {
        struct quo_closing *old = &closings->list[i];

        if (is_within(old, range) && is_within(range, old))
            return old;
        claimed += has_prefix(old);
        if (has_expired_prefix(old, now_ms) && (place == NULL || old->epoch < place->epoch))
            place = old;
    }
    if (closings->count < QUO_CLOSINGS_MAX && (claimed < QUO_CLOSINGS_MAX || !has_prefix(range)))
        place = &closings->list[closings->count++];
    if (place != NULL)
        *place = (struct quo_closing){.ns = range->ns};
    return place;
}

/* [C14] A request that is repeated or late must not undo what others have done since. */
static const char *find_obstacle(const struct quo_closing *old, const struct quo_closing *range,
                                 uint32_t after)
{
    if (old->epoch > after && !QUO_MUTANT(LATE_CLOSING_COUNTS))
        return "Somebody has closed or opened these keys meanwhile.";
    if (!quo_closing_is_closed(old))
        return NULL;
    if (quo_closing_is_mirror(old) != quo_closing_is_mirror(range))
        return quo_closing_is_mirror(old) ? "These keys are the copy of a mirror."
                                          : "A restore has closed these keys.";
    return is_within(old, range) ? NULL : "Another restore has closed more than these keys.";
}

static void take_over(struct quo_closing *closing, const struct quo_closing *range, uint32_t epoch)
{
    closing->id = range->id;
    closing->epoch = epoch;
    memcpy(closing->command, range->command, sizeof closing->command);
}

static const char *close_range(struct quo_map *map, const struct quo_closing *range, uint32_t after,
                               uint32_t epoch, uint64_t now_ms)
{
    struct quo_closings *closings = &map->closings;

    for (uint32_t i = 0; i < closings->count; i++) {
        const struct quo_closing *old = &closings->list[i];

        if (quo_closing_is_closed(old) && old->id == range->id && is_within(range, old))
            return NULL;
    }
    for (uint32_t i = 0; i < closings->count; i++) {
        struct quo_closing *old = &closings->list[i];

        if (!do_overlap(old, range))
            continue;
        const char *obstacle = find_obstacle(old, range, after);
        if (obstacle != NULL)
            return obstacle;
        if (quo_closing_is_closed(old))
            take_over(old, range, epoch);
    }
    struct quo_closing *place = find_place(map, range, now_ms);
    if (place == NULL)
        return "The map has no room for this range, because so many prefixes were restored in the "
               "last week. Stop its clients yourself, and restore it with --leave-open.";
    take_over(place, range, epoch);
    memcpy(place->prefix, range->prefix, sizeof place->prefix);
    return NULL;
}

static const char *open_range(struct quo_closings *closings, const struct quo_closing *range,
                              uint32_t epoch, uint64_t restored_ms)
{
    bool is_own = false;

    for (uint32_t i = 0; i < closings->count; i++) {
        struct quo_closing *old = &closings->list[i];

        if (!is_within(old, range) || old->id != range->id)
            continue;
        is_own = true;
        if (!quo_closing_is_closed(old))
            continue;
        take_over(old, range, epoch);
        old->restored_ms = QUO_MAX(old->restored_ms, restored_ms);
    }
    return is_own ? NULL : "These keys are not closed under this id.";
}

const char *quo_closing_apply_change(const struct quo_closing_change *change, uint64_t now_ms,
                                     struct quo_map *map)
{
    const uint32_t epoch = map->epoch + 1;

    for (uint32_t i = 0; i < change->ranges.count; i++) {
        const struct quo_closing *range = &change->ranges.list[i];
        const char *why =
            quo_closing_is_closed(range)
                ? close_range(map, range, change->after, epoch, now_ms)
                : open_range(&map->closings, range, epoch, change->is_unchanged ? 0 : now_ms);
        if (why != NULL)
            return why;
    }
    map->epoch = QUO_MAX(map->epoch, quo_closings_find_epoch(&map->closings));
    return NULL;
}

bool quo_closings_forget_prefixes(const struct quo_map *map, uint32_t epoch, uint64_t now_ms,
                                  struct quo_map *next)
{
    bool has_changed = false;

    for (uint32_t i = 0; i < map->closings.count; i++) {
        const struct quo_closing *old = &map->closings.list[i];

        if (!has_expired_prefix(old, now_ms) || old->epoch > epoch ||
            strncmp(old->prefix, ANONYMOUS, strlen(ANONYMOUS)) == 0)
            continue;
        if (!has_changed)
            quo_map_copy(next, map);
        has_changed = true;
        char *prefix = next->closings.list[i].prefix;
        memset(prefix, 0, sizeof old->prefix);
        snprintf(prefix, sizeof old->prefix, ANONYMOUS "%08" PRIx32, i);
    }
    if (!has_changed)
        return false;
    /* [C17] Some closing needs a later epoch. On a real one, it would look like another restore. */
    const struct quo_closing witness = {
        .id = UINT64_MAX, .ns = NO_NAMESPACE, .epoch = ++next->epoch, .prefix = ANONYMOUS};
    struct quo_closing *place = find_place(next, &witness, now_ms);
    QUO_INVARIANT(place != NULL); /* One has just been found expired. */
    *place = witness;
    return true;
}

bool quo_closing_is_in_force(const struct quo_closing_change *change, const struct quo_map *map,
                             const bool *informed)
{
    for (uint32_t i = 0; i < change->ranges.count && !QUO_MUTANT(CLOSED_TOO_EARLY); i++) {
        const struct quo_namespace *ns = quo_map_namespace_by_id(map, change->ranges.list[i].ns);
        if (ns == NULL)
            return false;
        struct quo_namespace by_majority = *ns;

        by_majority.rs = by_majority.ws = (uint8_t)(ns->n / 2 + 1);
        /* A deletion that finds nothing hears only from a read quorum, which may be smaller. */
        if (quo_closing_is_closed(&change->ranges.list[i]))
            by_majority.rs = QUO_MIN(by_majority.rs, ns->rs);
        if (quo_removal_is_unknown_to_quorum(map, &by_majority, informed))
            return false;
    }
    return true;
}
