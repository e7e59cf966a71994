#include "storage-node/server/passing.h"

#include <stdlib.h>

#include "api/list.h"
#include "quorate/scan.h"
#include "storage-node/server/internal.h"

#define GAP_MIN 64u /* the shortest run of deleted records that is remembered as a gap */

bool quo_passing_shows(struct quo_slice record, uint64_t now_ms)
{
    struct quo_version version;
    uint64_t expires_ms;
    uint8_t flags;

    return quo_record_peek(record, &version, &flags) == QUO_OK &&
           (flags & QUO_RECORD_TOMBSTONE) == 0 &&
           quo_record_peek_expiry(record, &expires_ms) == QUO_OK &&
           QUO_MAX(now_ms, quo_version_ms(version)) < expires_ms;
}

/* A malformed record is not skipped, so that the reply reports it. In a snapshot, a deleted key
 * with an intent is not skipped either, because the intent may hold its value. */
static bool is_wanted(const struct quo_range_filter *filter, struct quo_slice value)
{
    struct quo_passing *passing = QUO_CONTAINER_OF(filter, struct quo_passing, filter);
    struct quo_version version;
    uint8_t flags;

    if (quo_passing_shows(value, filter->now_ms) ||
        quo_record_peek(value, &version, &flags) != QUO_OK ||
        (passing->range->snapshot != NULL && (flags & QUO_RECORD_INTENT) != 0)) {
        /* With several runs, only a gap before the first wanted key can be learned. */
        if (passing->range->head_count == 1) {
            passing->passed = 0;
            passing->wanted++;
        }
        return true;
    }
    if (++passing->passed > passing->longest) {
        passing->longest = passing->passed;
        passing->longest_at = passing->wanted;
    }
    return false;
}

/* Makes the stand-in: a tombstone older than any real record, which proxies skip like any other. */
static struct quo_slice oldest_tombstone(struct quo_passing *passing)
{
    const struct quo_record record = {.flags = QUO_RECORD_TOMBSTONE | QUO_RECORD_BLIND,
                                      .version = {.hlc = 1, .node = 1}};

    QUO_INVARIANT(quo_record_size(&record) <= sizeof passing->stand_in);
    quo_record_encode(&record, passing->stand_in);
    return quo_slice(passing->stand_in, quo_record_size(&record));
}

void quo_passing_begin(struct quo_server *server, struct quo_passing *passing,
                       struct quo_passing_place place, struct quo_range *range, uint64_t now_ms)
{
    uint32_t count = 0;

    passing->place = place;
    passing->range = range;
    passing->passed = passing->wanted = passing->longest = passing->longest_at = 0;
    passing->written_len = 0;
    /* Gaps describe current data, so they do not apply to snapshots. */
    passing->gaps =
        range->snapshot == NULL ? quo_gaps_copy(server, place, now_ms, range, &count) : NULL;
    if (count > 0 && quo_scan_key_compare(passing->gaps[0].lo, range->lo) <= 0)
        range->lo = passing->gaps[0].hi;
    passing->filter = (struct quo_range_filter){
        .is_wanted = is_wanted,
        .now_ms = now_ms,
        .passed_max = QUO_LIST_PASSED_MAX / QUO_MAX(range->head_count, 1u),
        .gap_count = count,
        .gaps = passing->gaps,
    };
    if (range->head_count > 1)
        passing->filter.stand_in = oldest_tombstone(passing);
    range->filter = &passing->filter;
    passing->next = server->passings;
    server->passings = passing;
}

void quo_passing_end(struct quo_server *server, struct quo_passing *passing)
{
    QUO_CHAIN_REMOVE(server->passings, passing);
    free(passing->gaps);
}

/* Learning */

static struct quo_slice key_of(const struct quo_range_entry *entry)
{
    return quo_slice(entry->key.data + QUO_STORAGE_KEY_PREFIX,
                     entry->key.len - QUO_STORAGE_KEY_PREFIX);
}

static struct quo_slice next_key(struct quo_slice key, uint8_t out[QUO_KEY_MAX + 1])
{
    memcpy(out, key.data, key.len);
    out[key.len] = 0;
    return quo_slice(out, key.len + 1);
}

/* Finds the end of the longest skipped run. Returns false if the range does not show it. */
static bool find_end(const struct quo_passing *passing, size_t at, uint8_t out[QUO_KEY_MAX + 1],
                     struct quo_slice *ret)
{
    const struct quo_range *range = passing->range;
    struct quo_range_entry next;

    if (quo_range_next(range, &at, &next)) {
        /* If the range ended among deleted keys, this key is one of them and belongs to the gap. */
        const bool is_shown = quo_passing_shows(next.value, passing->filter.now_ms);
        *ret = is_shown ? key_of(&next) : next_key(key_of(&next), out);
        return true;
    }
    if (range->more)
        return false;
    memset(out, UINT8_MAX, QUO_KEY_MAX + 1); /* above all keys */
    *ret = range->hi.len > 0 ? range->hi : quo_slice(out, QUO_KEY_MAX + 1);
    return true;
}

void quo_passing_learn(struct quo_server *server, const struct quo_passing *passing)
{
    const struct quo_slice written = quo_slice(passing->written, passing->written_len);
    struct quo_slice lo = passing->range->lo, hi;
    struct quo_range_entry last;
    uint8_t first[QUO_KEY_MAX + 1], end[QUO_KEY_MAX + 1];
    size_t at = 0;

    if (passing->longest < GAP_MIN || passing->range->snapshot != NULL)
        return;
    for (uint32_t i = 0; i < passing->longest_at; i++) {
        if (!quo_range_next(passing->range, &at, &last))
            return;
    }
    if (passing->longest_at > 0)
        lo = next_key(key_of(&last), first);
    if (!find_end(passing, at, end, &hi))
        return;
    if (written.len > 0 && quo_scan_key_compare(written, hi) < 0)
        hi = written; /* greater keys may have been written too */
    quo_gaps_learn(server, passing->place, passing->filter.now_ms, lo, hi);
}

/* Writing */

static void note_written(struct quo_passing *passing, struct quo_slice key)
{
    const struct quo_slice written = quo_slice(passing->written, passing->written_len);
    const struct quo_range *range = passing->range;

    if (quo_scan_key_compare(key, range->lo) < 0 ||
        (range->hi.len > 0 && quo_scan_key_compare(key, range->hi) >= 0) ||
        (written.len > 0 && quo_scan_key_compare(key, written) >= 0))
        return;
    memcpy(passing->written, key.data, key.len);
    passing->written_len = key.len;
}

/* Returns whether the write makes the key visible. Deletes and drops do not end a gap. */
static bool shows_key(const struct quo_unsynced *unsynced)
{
    return unsynced->brings_record && !quo_version_is_none(unsynced->view.version) &&
           unsynced->after.gone_ms > quo_version_ms(unsynced->view.version);
}

void quo_passing_committed(struct quo_group *group)
{
    struct quo_server *server = group->server;

    if (group->adoptions != NULL) {
        server->adoptions++;
        quo_gaps_clear(server);
    }
    if (server->gaps == NULL && server->passings == NULL)
        return;
    for (const struct quo_unsynced *at = group->unsynced; at != NULL; at = at->next_in_group) {
        const struct quo_slice stored = at->entry.key;
        const struct quo_passing_place place = {quo_get_u32(stored.data + 2),
                                                quo_get_u16(stored.data)};
        const struct quo_slice key =
            quo_slice(stored.data + QUO_STORAGE_KEY_PREFIX, stored.len - QUO_STORAGE_KEY_PREFIX);
        if (!shows_key(at))
            continue;
        quo_gaps_end(server, place, key);
        for (struct quo_passing *passing = server->passings; passing != NULL;
             passing = passing->next) {
            if (passing->place.ns == place.ns &&
                (passing->place.partition == place.partition ||
                 passing->place.partition == QUO_PASSING_EVERYWHERE))
                note_written(passing, key);
        }
    }
}
