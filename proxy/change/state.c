#include "proxy/change/change.h"
#include "proxy/change/lineage.h"

bool quo_change_may_be_noted(const struct quo_record *record, const struct quo_opid *opid,
                             uint64_t since, bool is_cas, uint32_t retention_s)
{
    struct quo_ring_entry entry;

    if (record == NULL || quo_ring_find(record->ring, opid, &entry))
        return false;
    if (is_cas && quo_lineage_may_have_note_of_last_day(record, opid, since))
        return true;
    return quo_lineage_may_have_note(record, opid) &&
           (quo_opid_is_atomic(opid) || !quo_lineage_shows(record, QUO_LINEAGE_RING, opid,
                                                           QUO_VERSION_NONE, since, retention_s));
}

enum quo_operation_state quo_change_decided_state(const struct quo_ring_entry *entry)
{
    return entry->code == QUO_CHANGE_DONE ? QUO_OPERATION_APPLIED : QUO_OPERATION_NOT_APPLIED;
}

enum quo_operation_state quo_change_state(const struct quo_record *record,
                                          const struct quo_opid *opid, uint64_t since,
                                          uint32_t retention_s, struct quo_ring_entry *ret_entry)
{
    if (record == NULL)
        return QUO_OPERATION_IN_FLIGHT;
    if (quo_ring_find(record->ring, opid, ret_entry))
        return quo_change_decided_state(ret_entry);
    return quo_lineage_shows(record, QUO_LINEAGE_RING_AND_NOTES, opid, QUO_VERSION_NONE, since,
                             retention_s)
               ? QUO_OPERATION_IN_FLIGHT
               : QUO_OPERATION_EXPIRED;
}
