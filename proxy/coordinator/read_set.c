#include "proxy/coordinator/read_set.h"

#include "quorate/testpoints.h"

static_assert(QUO_REPLICAS_MAX < 8, "N and Rs have three bits each");

static uint8_t count_voters(const struct quo_read_set_row *row, const uint64_t *list, uint8_t count)
{
    uint8_t voters = 0;

    for (uint8_t i = 0; i < count; i++)
        voters += quo_entry_is_voter(&row->entry, list[i]) &&
                  (row->counted & quo_read_set_replica_bit(&row->entry, list[i])) != 0;
    return voters;
}

static quo_quorums majority_quorum_bit(uint8_t n)
{
    return n == 0 ? 0 : UINT64_C(1) << (n * 8 + n / 2 + 1);
}

quo_quorums quo_quorums_of_growth(const struct quo_growth *growth)
{
    return majority_quorum_bit(growth->from) | majority_quorum_bit(growth->to);
}

bool quo_read_set_has_quorums(const struct quo_read_set_row *row, quo_quorums quorums)
{
    const struct quo_entry *entry = &row->entry;

    for (; quorums != 0; quorums &= quorums - 1) {
        const int pair = __builtin_ctzll(quorums);
        const uint8_t n = (uint8_t)(pair / 8);
        const uint8_t rs = QUO_MUTANT(SNAPSHOT_OF_ONE) ? 1 : (uint8_t)(pair % 8);

        if (count_voters(row, entry->replicas, QUO_MIN(entry->n, n)) < rs ||
            (entry->n_next > 0 && count_voters(row, entry->next, QUO_MIN(entry->n_next, n)) < rs))
            return false;
    }
    return true;
}

/* Outside a move the epoch may differ: a replica that has only missed a higher epoch would adopt it
 * and answer with the same data. */
static bool are_map_entries_equivalent(const struct quo_entry *a, const struct quo_entry *b)
{
    return quo_entry_equal(a, b) ||
           (a->n_next == 0 && b->n_next == 0 && quo_entry_same_replicas(a, b) &&
            a->growth.ns == b->growth.ns && a->growth.from == b->growth.from &&
            a->growth.to == b->growth.to);
}

/* A new replica may hold records that only one old replica has listed, and a tail would miss them
 * without that one [Y12]. In a growth it is read, so it counts only beside all old ones. */
static bool may_count(const struct quo_read_set_row *row, const struct quo_read_set_row *own)
{
    const struct quo_entry *entry = &row->entry;
    const uint8_t old = entry->growth.from;

    return entry->n_next == 0 || old == 0 || count_voters(own, entry->replicas, old) > 0 ||
           count_voters(row, entry->replicas, old) == old;
}

void quo_read_set_merge_partition_row(struct quo_read_set_row *row,
                                      const struct quo_read_set_row *own, quo_quorums quorums,
                                      bool is_leaving)
{
    if (own->counted == 0)
        return;
    if (!are_map_entries_equivalent(&row->entry, &own->entry)) {
        if (own->entry.epoch <= row->entry.epoch)
            return;
        *row = (struct quo_read_set_row){.entry = own->entry};
    }
    row->entry.epoch = QUO_MAX(row->entry.epoch, own->entry.epoch);
    quorums |= quo_quorums_of_growth(&row->entry.growth);
    if ((!is_leaving || !quo_read_set_has_quorums(row, quorums)) && may_count(row, own))
        row->counted |= own->counted;
}

void quo_read_set_keep_old_replicas(struct quo_read_set_row *row, quo_quorums quorums)
{
    struct quo_read_set_row old = *row;
    bool is_proven = true;

    if (row->entry.n_next == 0 || row->entry.growth.from != 0)
        return;
    old.entry.state = QUO_ENTRY_NORMAL;
    old.entry.n_next = 0;
    old.counted &= (uint16_t)((1u << old.entry.n) - 1);
    /* Without a quorum of the new list, the move may have ended, and the old list be behind. */
    for (quorums |= quo_quorums_of_growth(&row->entry.growth); quorums != 0; quorums &= quorums - 1)
        is_proven &= quo_read_set_has_quorums(row, quorums & -quorums) ||
                     !quo_read_set_has_quorums(&old, quorums & -quorums);
    row->counted = (uint16_t)(old.counted | QUO_READ_SET_MOVING);
    if (is_proven)
        row->entry = old.entry;
}
