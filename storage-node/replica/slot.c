#include "storage-node/replica/slot.h"

#include "quorate/testpoints.h"

bool quo_replica_may_add(const struct quo_entry *entry, uint8_t n, uint64_t self)
{
    for (uint8_t i = 0; i < QUO_MIN(n, entry->n); i++)
        if (entry->replicas[i] == self)
            return true;
    return false;
}

/* Our clock, which never shows less than it did: operations are kept by it alone, whatever clocks
 * those who asked have. None: there is no later moment. */
static struct quo_version time_of(const struct quo_slot *slot, uint64_t self, uint64_t now_ms)
{
    const struct quo_version last = quo_slot_last(slot);

    if (last.hlc == UINT64_MAX)
        return QUO_VERSION_NONE;
    return (struct quo_version){QUO_MAX(now_ms << 16, last.hlc + 1), self};
}

/* Whether the notes were not asked yet, or more keys have become notes since. */
static bool must_seek_note(const struct quo_replica_addition *addition, struct quo_version noted)
{
    if (addition->note != QUO_NOTE_UNSOUGHT)
        return !quo_version_equal(addition->noted, noted);
    return (addition->has_moved || !quo_version_is_none(noted)) &&
           !QUO_MUTANT(SLOT_NOTE_NOT_SOUGHT);
}

/* Looks for an addition with a key, and remembers it. */
static enum quo_status name(const struct quo_replica_addition *addition, uint64_t self,
                            struct quo_version floor, struct quo_slot *slot, bool *ret_replayed,
                            uint8_t *ring)
{
    const struct quo_version noted = quo_slot_noted(slot);
    /* Notes at or below the floor may have been dropped. */
    const struct quo_version forgotten =
        quo_version_max(slot->keyed_from, quo_version_compare(floor, noted) < 0 ? floor : noted);
    const struct quo_version at = time_of(slot, self, addition->now_ms);
    const struct quo_ring_entry entry = {
        .opid = addition->opid,
        .at = at,
        .code = QUO_CHANGE_DONE,
        .digest = addition->digest,
        .result = addition->by,
    };
    struct quo_ring_past past = {
        .ring = slot->ring, .hist_from = slot->keyed_from, .keyed_from = slot->keyed_from};
    struct quo_ring_entry found;

    const bool is_in_ring = quo_ring_find(slot->ring, &addition->opid, &found);
    if (is_in_ring || addition->note == QUO_NOTE_SAME || addition->note == QUO_NOTE_OTHER) {
        if (quo_closed_may_have_undone_addition(addition->restored_ms, addition->digest,
                                                is_in_ring ? found.digest : addition->note_digest,
                                                is_in_ring ? found.at.hlc : addition->note_hlc))
            return QUO_HISTORY_LOST;
        *ret_replayed =
            is_in_ring ? found.digest == addition->digest : addition->note == QUO_NOTE_SAME;
        return *ret_replayed ? QUO_OK : QUO_KEY_REUSED;
    }
    if (must_seek_note(addition, noted))
        return QUO_MORE;
    if (quo_version_is_none(at))
        return QUO_SKEW;
    if (!quo_ring_complete_keyed(forgotten, quo_version_ms(at), addition->retention_s))
        return QUO_HISTORY_LOST;
    if (addition->only_replays)
        return QUO_OUT_OF_BOUNDS;
    if (quo_ring_append(&past, &entry, addition->retention_s + addition->kept_s, ring, &past) !=
        QUO_OK)
        return QUO_RING_FULL;
    slot->ring = past.ring;
    slot->keyed_from = past.keyed_from;
    return QUO_OK;
}

/* Above what is held and above the floor, and not below the submission. Who asked has a clock that
 * other replicas accept; ours may be ahead of theirs. None: there is no such version. */
static struct quo_version version_above(const struct quo_replica_view *view, uint64_t since,
                                        uint64_t self)
{
    const uint64_t held = QUO_MAX(view->version.hlc, view->floor.hlc);

    if (held == UINT64_MAX)
        return QUO_VERSION_NONE;
    if (QUO_MUTANT(SLOT_REUSES_VERSION))
        return (struct quo_version){QUO_MAX(since, held), self};
    return (struct quo_version){QUO_MAX(since, held + 1), self};
}

/* Adding 0 changes the numbers too, so that it makes a deleted counter exist again. */
static bool add_number(struct quo_slot *slot, int64_t by)
{
    if (by == 0 && QUO_MAX(slot->added, slot->taken) < UINT64_MAX) {
        slot->added++;
        slot->taken++;
    }
    return quo_slot_add(slot, by, slot);
}

/* [W8] The clock counts too, for a replica that has joined since the slots were raised. */
static bool is_too_late(const struct quo_replica_addition *addition, struct quo_version version)
{
    return quo_period_is_over(addition->period,
                              QUO_MAX(quo_version_ms(version), addition->now_ms)) &&
           !QUO_MUTANT(LATE_ADDITION_COUNTS);
}

struct quo_replica_slot_verdict quo_replica_slot(const struct quo_replica_view *view,
                                                 struct quo_slice value, uint64_t self,
                                                 const struct quo_replica_addition *addition,
                                                 uint8_t *ring)
{
    const struct quo_version version = version_above(view, addition->since, self);
    struct quo_replica_slot_verdict verdict = {.status = QUO_OK};

    if (value.len > 0)
        verdict.status = quo_slot_decode(value, &verdict.slot) == QUO_OK ? QUO_OK : QUO_CORRUPT;
    if (verdict.status == QUO_OK && quo_version_is_none(version))
        verdict.status = QUO_SKEW;
    if (verdict.status == QUO_OK && quo_opid_is_keyed(&addition->opid) && !QUO_MUTANT(SLOT_FORGETS))
        verdict.status = name(addition, self, view->floor, &verdict.slot, &verdict.replayed, ring);
    if (verdict.status == QUO_OK && addition->is_upkeep)
        verdict.replayed = !quo_slot_shorten(&verdict.slot, addition->noted, ring);
    /* An answer shows a slot: for what another one has noted, an empty one is made. */
    if (verdict.status != QUO_OK || (verdict.replayed && value.len > 0))
        return verdict;
    if (!verdict.replayed && is_too_late(addition, version)) {
        verdict.status = QUO_TOO_LATE;
        return verdict;
    }
    if (!verdict.replayed && !addition->is_upkeep && !addition->only_raises &&
        !add_number(&verdict.slot, addition->by)) {
        verdict.status = QUO_OUT_OF_BOUNDS;
        return verdict;
    }
    verdict.write = true;
    verdict.record = (struct quo_record){.flags = QUO_RECORD_BLIND, .version = version};
    return verdict;
}
