#include "storage-node/server/passing.h"

#include <stdlib.h>

#include "api/shared/base/list.h"
#include "quorate/scan.h"
#include "storage-node/server/internal.h"

bool quo_live_scan_is_record_live(struct quo_slice record, uint64_t now_ms)
{
    struct quo_version version;
    uint64_t expires_ms;
    uint8_t flags;

    return quo_record_peek(record, &version, &flags) == QUO_OK &&
           (flags & QUO_RECORD_TOMBSTONE) == 0 &&
           quo_record_peek_expiry(record, &expires_ms) == QUO_OK &&
           QUO_MAX(now_ms, quo_version_ms(version)) < expires_ms;
}

bool quo_live_scan_is_intent_visible(const struct quo_range *range, uint8_t flags)
{
    const bool shows_all =
        range->snapshot != NULL || (range->heads != NULL && range->filter == NULL);

    return (flags & (shows_all ? QUO_RECORD_INTENT : QUO_RECORD_CONVOY)) != 0;
}

/* A malformed record is not skipped, so that the reply reports it. A deleted key whose intent is
 * shown is not skipped either, because the intent may hold its value. */
static bool should_scan_keep_record(const struct quo_range_filter *filter, struct quo_slice value)
{
    struct quo_passing *passing = QUO_CONTAINER_OF(filter, struct quo_passing, filter);
    struct quo_version version;
    uint8_t flags;

    if (quo_live_scan_is_record_live(value, filter->now_ms) ||
        quo_record_peek(value, &version, &flags) != QUO_OK ||
        quo_live_scan_is_intent_visible(passing->range, flags))
        return true;
    passing->skipped++;
    if ((flags & QUO_RECORD_TOMBSTONE) == 0)
        passing->since_ms =
            QUO_MAX(passing->since_ms, QUO_MIN(quo_floors_gone_ms(value), filter->now_ms));
    return false;
}

/* Makes the stand-in: a tombstone older than any real record, which proxies skip like any other. */
static struct quo_slice make_placeholder_tombstone(struct quo_passing *passing)
{
    const struct quo_record record = {.flags = QUO_RECORD_TOMBSTONE | QUO_RECORD_BLIND,
                                      .version = {.hlc = 1, .node = 1}};

    QUO_INVARIANT(quo_record_size(&record) <= sizeof passing->stand_in);
    quo_record_encode(&record, passing->stand_in);
    return quo_slice(passing->stand_in, quo_record_size(&record));
}

/* The index describes current data, so it does not apply to snapshots. After a failed commit, the
 * store may show records that the index has not heard of. */
static bool may_use_live_index(const struct quo_server *server, const struct quo_range *range)
{
    return server->live_index != NULL && range->snapshot == NULL && !server->failed;
}

void quo_live_scan_begin(struct quo_server *server, struct quo_passing *passing,
                         struct quo_passing_place place, struct quo_range *range,
                         uint64_t heads_digest, uint64_t now_ms)
{
    struct quo_range_filter *filter = &passing->filter;

    *passing = (struct quo_passing){
        .next = server->passings,
        .place = place,
        .range = range,
        .lo = range->lo,
        .hi = range->hi.len > 0 ? range->hi : quo_slice(passing->top, sizeof passing->top),
        .filter = {.is_wanted = should_scan_keep_record,
                   .now_ms = now_ms,
                   .passed_max = QUO_LIST_PASSED_MAX / QUO_MAX(range->head_count, 1u)},
        .heads = heads_digest,
    };
    memset(passing->top, UINT8_MAX, sizeof passing->top);
    if (range->head_count > 1)
        filter->stand_in = make_placeholder_tombstone(passing);
    range->filter = filter;
    /* A read under way has missed the writes before the index was made, and must not add to it. */
    if (server->live_index == NULL && server->passings == NULL)
        server->live_index = quo_live_index_new();
    server->passings = passing;
    if (may_use_live_index(server, range))
        quo_live_index_plan_read(server->live_index, passing);
    if (filter->keys == NULL || quo_scan_key_compare(filter->gap_lo, range->lo) > 0)
        return;
    QUO_PROBE(LIVE_INDEX_USED);
    if (quo_scan_key_compare(filter->gap_hi, range->lo) > 0)
        range->lo = filter->gap_hi;
    if (quo_scan_key_compare(filter->gap_hi, passing->hi) >= 0)
        range->hi = range->lo; /* no run needs to be read */
}

void quo_live_scan_update_index(struct quo_server *server, const struct quo_passing *passing)
{
    if (may_use_live_index(server, passing->range))
        quo_live_index_add_read_result(server->live_index, passing, quo_wall_ms(server->env));
}

void quo_live_scan_end(struct quo_server *server, struct quo_passing *passing)
{
    QUO_CHAIN_REMOVE(server->passings, passing);
    quo_count(&server->stats.skipped, passing->skipped);
    free(passing->keys);
}

/* Returns until when scans show the key after this write; 0 after a delete or a drop. */
static uint64_t visible_until_ms(const struct quo_unsynced *unsynced)
{
    if (unsynced->has_intent && !QUO_MUTANT(INDEX_HIDES_HELD))
        return UINT64_MAX;
    const bool is_live = !quo_version_is_none(unsynced->view.version) &&
                         unsynced->after.gone_ms > quo_version_ms(unsynced->view.version);
    return is_live ? unsynced->after.gone_ms : 0;
}

void quo_live_scan_on_group_stored(struct quo_group *group)
{
    struct quo_server *server = group->server;

    if (server->live_index == NULL)
        return;
    const uint64_t wall_ms = quo_wall_ms(server->env);
    /* The group's writes come newest first, so only a key's newest one may remove it. */
    for (const struct quo_unsynced *at = group->unsynced; at != NULL; at = at->next_in_group) {
        const struct quo_live_write write = {at->entry.key, visible_until_ms(at),
                                             at->newest || QUO_MUTANT(INDEX_TAKES_OLDER_DELETE)};
        if (at->brings_record)
            quo_live_index_apply_write(server->live_index, server->passings, &write, wall_ms);
    }
}
