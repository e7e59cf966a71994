#include "proxy/coordinator/snapshot_choice.h"

#include "quorate/testpoints.h"

bool quo_snapshot_needs_proofs(const struct quo_namespace *ns, enum quo_collection collection,
                               const struct quo_consistency *want)
{
    return !quo_version_is_none(want->snapshot) && collection == QUO_COLLECTION_NONE &&
           (ns->kind == QUO_KIND_CAS || ns->kind == QUO_KIND_MIXED);
}

/* Returns the plan's members that are among the first `count` of the list. */
static quo_members members_in(const struct quo_plan *plan, const uint64_t *list, uint8_t count)
{
    quo_members members = 0;

    for (uint8_t i = 0; i < plan->count; i++) {
        for (uint8_t k = 0; k < count; k++)
            members |= list[k] == plan->replica[i] ? QUO_MEMBER(i) : 0;
    }
    return members;
}

struct quo_snapshot_quorum quo_snapshot_quorum_of(const struct quo_read_set_row *row,
                                                  const struct quo_plan *plan,
                                                  const struct quo_namespace *ns,
                                                  const struct quo_entry *now)
{
    const struct quo_entry *then = &row->entry;
    const uint8_t n = quo_entry_count_adders(then, ns), to = quo_entry_count_holders(then, ns);
    struct quo_snapshot_quorum quorum = {
        .counted = members_in(plan, then->replicas, QUO_MIN(n, then->n)),
        .n = n,
        .ws = quo_namespace_resized(ns, n).ws,
        .staying = members_in(plan, then->replicas, QUO_MIN(to, then->n)),
        .staying_need = (uint8_t)(to - quo_namespace_resized(ns, to).rs + 1),
    };

    if ((row->counted & QUO_READ_SET_MOVING) == 0 || QUO_MUTANT(SNAPSHOT_IGNORES_MOVE))
        return quorum;
    /* A proxy that has not heard of the move cannot tell who stays. */
    if (now->epoch < then->epoch)
        quorum.staying = 0;
    else if (now->n_next > 0)
        quorum.staying &= members_in(plan, now->next, QUO_MIN(to, now->n_next));
    quorum.staying &= members_in(plan, now->replicas, QUO_MIN(to, now->n));
    return quorum;
}

static bool are_enough(struct quo_snapshot_quorum quorum, quo_members members, uint8_t need)
{
    return quo_members_count(members & quorum.counted) >= need;
}

/* Returns whether no later write can overlook a record that these members have accepted. */
static bool is_proof(struct quo_snapshot_quorum quorum, quo_members members)
{
    /* Without a write quorum there can be no proof, and a backup must be possible all the same. */
    if (!are_enough(quorum, quorum.counted, quorum.ws))
        return (members & quorum.counted) == quorum.counted;
    return are_enough(quorum, members, quorum.ws) &&
           quo_members_count(members & quorum.staying) >= quorum.staying_need;
}

bool quo_snapshot_is_item_final(struct quo_snapshot_quorum quorum, const struct quo_scan_item *item,
                                quo_members holders, bool is_disputed)
{
    /* A node may end its page with a made-up delete of time 0. */
    const bool is_lone_delete =
        (item->flags & QUO_RECORD_TOMBSTONE) != 0 && !is_disputed &&
        (quo_snapshot_may_skip_deletes(quorum) || quo_version_ms(item->version) == 0);

    return (item->flags & QUO_RECORD_BLIND) != 0 || is_lone_delete || is_proof(quorum, holders) ||
           QUO_MUTANT(SNAPSHOT_LISTS_NEWEST);
}

/* ---- the choice ---- */

struct records {
    const struct quo_record *of;
    uint8_t count;
};

/* Returns the members whose version is below (-1), equal to (0) or above (1) this one. */
static quo_members members_at(struct records all, struct quo_version version, int side)
{
    quo_members members = 0;

    for (uint8_t i = 0; i < all.count; i++) {
        const int order = quo_version_compare(all.of[i].version, version);

        members |= (order > 0) - (order < 0) == side ? QUO_MEMBER(i) : 0;
    }
    return members;
}

/* Returns false if the record has no operation, and so none that could be refused. */
static bool find_last_operation(const struct quo_record *record, struct quo_ring_entry *ret)
{
    for (size_t i = quo_ring_count(record->ring); i-- > 0;) {
        const struct quo_ring_entry entry = quo_ring_at(record->ring, i);

        if (!quo_opid_equal(&entry.opid, &QUO_OPID_CUTOFF)) {
            *ret = entry;
            return true;
        }
    }
    return false;
}

static bool has_entry(const struct quo_record *record, const struct quo_ring_entry *entry)
{
    struct quo_ring_entry found;

    return quo_ring_find(record->ring, &entry->opid, &found) &&
           quo_version_equal(found.at, entry->at);
}

/* Returns whether the record cannot have been acknowledged: too many replicas had older ones. */
static bool is_unreached(struct quo_snapshot_quorum quorum, struct records all,
                         const struct quo_record *record)
{
    const uint8_t blocking = (uint8_t)(quorum.n - quorum.ws + !QUO_MUTANT(SNAPSHOT_OF_OLDEST));

    return (record->flags & QUO_RECORD_BLIND) == 0 &&
           are_enough(quorum, members_at(all, record->version, -1), QUO_MAX(blocking, 1));
}

/* Returns whether a newer record does not show that it was built on this one. */
static bool has_newer_rival(struct records all, const struct quo_record *record)
{
    struct quo_ring_entry last;

    if (!find_last_operation(record, &last))
        return false;
    for (uint8_t i = 0; i < all.count; i++) {
        if (quo_version_compare(all.of[i].version, record->version) > 0 &&
            !has_entry(&all.of[i], &last))
            return true;
    }
    return false;
}

/* Returns the oldest record above this one. Requires that there is one. */
static const struct quo_record *next_newer(struct records all, const struct quo_record *record)
{
    const struct quo_record *next = NULL;

    for (const struct quo_record *at = all.of; at < all.of + all.count; at++) {
        if (quo_version_compare(at->version, record->version) > 0 &&
            (next == NULL || quo_version_compare(at->version, next->version) < 0))
            next = at;
    }
    QUO_INVARIANT(next != NULL);
    return next;
}

/* Any record from the newest that may have been acknowledged upwards has all completed writes. Of
 * these, this takes the one that is most likely to be proven. */
static const struct quo_record *choose_record(struct quo_snapshot_quorum quorum, struct records all)
{
    const struct quo_record *record = NULL;

    for (const struct quo_record *at = all.of; at < all.of + all.count; at++) {
        if (!is_unreached(quorum, all, at) &&
            (record == NULL || quo_version_compare(at->version, record->version) > 0))
            record = at;
    }
    QUO_INVARIANT(record != NULL);
    while (are_enough(quorum, quorum.counted, quorum.ws) &&
           !are_enough(quorum, members_at(all, record->version, 0), quorum.ws) &&
           has_newer_rival(all, record))
        record = next_newer(all, record);
    return record;
}

/* Returns whether the other replicas have had this delete too, and have collected it. */
static bool is_collected_elsewhere(struct records all, const struct quo_record *record,
                                   struct quo_version floor)
{
    return (record->flags & (QUO_RECORD_TOMBSTONE | QUO_RECORD_EXPIRES)) != 0 &&
           quo_version_compare(record->version, floor) <= 0 &&
           members_at(all, record->version, -1) == members_at(all, QUO_VERSION_NONE, 0) &&
           members_at(all, record->version, 1) == 0;
}

void quo_snapshot_choose(struct quo_snapshot_choice *choice, struct quo_snapshot_quorum quorum,
                         const struct quo_record *records, uint8_t count, struct quo_version floor)
{
    const struct records all = {records, count};

    QUO_REQUIRE(count >= 1 && count <= QUO_REPLICAS_MAX);
    const struct quo_record *record = choose_record(quorum, all);
    *choice = (struct quo_snapshot_choice){.quorum = quorum};
    choice->is_final = !find_last_operation(record, &choice->last) ||
                       !are_enough(quorum, quorum.counted, quorum.ws) ||
                       is_collected_elsewhere(all, record, floor) || QUO_MUTANT(SNAPSHOT_UNPROVEN);
    for (const struct quo_record *at = record;; at = next_newer(all, at)) {
        if (at == record || has_entry(at, &choice->last)) {
            const quo_members holders = members_at(all, at->version, 0);

            choice->versions[choice->count] = at->version;
            choice->accepted[choice->count++] = holders;
            choice->is_final |= is_proof(quorum, holders);
        }
        if (members_at(all, at->version, 1) == 0)
            break;
    }
}

/* ---- the proofs ---- */

void quo_snapshot_note_accepted(struct quo_snapshot_choice *choice, uint8_t member,
                                struct quo_version version)
{
    uint8_t i = 0;

    while (i < choice->count && !quo_version_equal(choice->versions[i], version))
        i++;
    if (i == QUO_COUNT(choice->versions))
        return;
    choice->count = QUO_MAX(choice->count, (uint8_t)(i + 1));
    choice->versions[i] = version;
    choice->accepted[i] |= QUO_MEMBER(member);
    choice->is_final |= is_proof(choice->quorum, choice->accepted[i]);
}

void quo_snapshot_note_present(struct quo_snapshot_choice *choice, const struct quo_record *record)
{
    choice->is_final |= has_entry(record, &choice->last);
}

void quo_snapshot_note_entry(struct quo_snapshot_choice *choice, const struct quo_ring_entry *entry)
{
    choice->is_final |= quo_version_equal(entry->at, choice->last.at);
}
