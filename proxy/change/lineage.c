#include "proxy/change/lineage.h"

#include "quorate/testpoints.h"

struct quo_version quo_lineage_from(const struct quo_record *record, enum quo_lineage lineage,
                                    const struct quo_opid *opid, struct quo_version floor)
{
    struct quo_version from = quo_opid_is_keyed(opid) ? record->keyed_from : record->hist_from;

    if (quo_opid_is_keyed(opid) && lineage == QUO_LINEAGE_RING_AND_NOTES)
        quo_ring_has_notes(record->ring, record->keyed_from, &from);
    return quo_version_max(from, floor);
}

bool quo_lineage_shows(const struct quo_record *record, enum quo_lineage lineage,
                       const struct quo_opid *opid, struct quo_version floor, uint64_t since,
                       uint32_t retention_s)
{
    const struct quo_version from = quo_lineage_from(record, lineage, opid, floor);

    if (quo_opid_is_keyed(opid))
        return quo_ring_complete_keyed(from, quo_version_ms((struct quo_version){.hlc = since}),
                                       retention_s);
    return from.hlc < since;
}

/* Until an entry leaves, the watermark is none or a floor, and neither has a node. */
static bool has_lost_entry(const struct quo_record *record)
{
    return record->keyed_from.node != 0 && !QUO_MUTANT(BATCH_NEEDS_KEEPSAKE);
}

bool quo_lineage_may_have_note_of_last_day(const struct quo_record *record,
                                           const struct quo_opid *opid, uint64_t since)
{
    return quo_opid_is_keyed(opid) && has_lost_entry(record) &&
           !quo_lineage_shows(record, QUO_LINEAGE_RING, opid, QUO_VERSION_NONE, since,
                              QUO_DECISION_KEPT_MS / 1000);
}

bool quo_lineage_may_have_note(const struct quo_record *record, const struct quo_opid *opid)
{
    struct quo_version from;

    if (quo_opid_is_atomic(opid) && has_lost_entry(record))
        return true;
    return quo_opid_is_keyed(opid) && quo_ring_has_notes(record->ring, record->keyed_from, &from);
}
