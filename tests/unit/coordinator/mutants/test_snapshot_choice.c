/* Which record a snapshot shows, and what proves it (api/protocol/snapshots.md, I10 and I11). */
#include "proxy/coordinator/snapshot_choice.h"
#include "quorate/testpoints.h"
#include "tests/support/test.h"

#define AT(n) ((struct quo_version){(uint64_t)(n) << 16, 9})

static const struct quo_namespace ns = {.id = 1, .kind = QUO_KIND_CAS, .n = 3, .rs = 2, .ws = 2};
static const struct quo_entry settled = {
    .epoch = 2, .state = QUO_ENTRY_NORMAL, .n = 3, .replicas = {1, 2, 3}};
static struct quo_snapshot_choice choice;

/* Each digit is an operation and its version, and the last one is also the record's version. */
static struct quo_record record_of(const char *operations, uint8_t *bytes)
{
    struct quo_ring_past past = {.ring = quo_slice(NULL, 0)};
    struct quo_record record = {.flags = 0};
    uint8_t out[QUO_RING_BYTES_MAX];

    for (; *operations != '\0'; operations++) {
        record.version = AT(*operations - '0');
        const struct quo_ring_entry entry = {quo_opid_make(record.version.hlc, 1), record.version,
                                             QUO_CHANGE_DONE, 0, 0};
        assert_int_equal(quo_ring_append(&past, &entry, 600, out, &past), QUO_OK);
        record.ring = past.ring = quo_slice_copy(bytes, past.ring);
    }
    return record;
}

static struct quo_snapshot_quorum quorum_of(uint8_t count, const struct quo_entry *now)
{
    const struct quo_plan plan = {.entry = settled, .count = count, .replica = {1, 2, 3}};
    const struct quo_read_set_row row = {settled, now == &settled ? 0 : QUO_READ_SET_MOVING};

    return quo_snapshot_quorum_of(&row, &plan, &ns, now);
}

/* The third replica is not counted if it is NULL. Returns the chosen version's digit. */
static uint64_t choose(const char *const replicas[3], const struct quo_entry *now)
{
    const uint8_t count = replicas[2] != NULL ? 3 : 2;
    uint8_t rings[3][9 * QUO_RING_ENTRY_SIZE];
    struct quo_record records[3];

    for (uint8_t i = 0; i < count; i++)
        records[i] = record_of(replicas[i], rings[i]);
    quo_snapshot_choose(&choice, quorum_of(count, now), records, count, QUO_VERSION_NONE);
    return quo_version_ms(choice.versions[0]);
}

TEST(the_choice_has_all_that_may_have_been_acknowledged)
{
    static const struct {
        const char *replicas[3];
        uint64_t shown;
        bool is_final;
    } cases[] = {
        {{"12", "1", "1"}, 1, true},    {{"1", "12", "12"}, 2, true},  {{"1", "", ""}, 0, true},
        {{"12", "12", NULL}, 2, true},  {{"1", "12", NULL}, 2, false}, {{"", "1", NULL}, 1, false},
        {{"123", "12", "1"}, 2, false}, {{"13", "12", "1"}, 3, false},
    };

    for (size_t i = 0; i < QUO_COUNT(cases); i++) {
        assert_int_equal(choose(cases[i].replicas, &settled), cases[i].shown);
        assert_int_equal(choice.is_final, cases[i].is_final);
    }
}

TEST(a_write_quorum_must_have_accepted_one_and_the_same_version)
{
    choose((const char *[]){"123", "12", "1"}, &settled);
    quo_snapshot_note_accepted(&choice, 1, AT(2));
    quo_snapshot_note_accepted(&choice, 2, AT(4));
    assert_false(choice.is_final);
    quo_snapshot_note_accepted(&choice, 2, AT(3));
    assert_true(choice.is_final);
}

TEST(the_same_operation_under_a_later_ballot_proves_nothing)
{
    uint8_t ring[9 * QUO_RING_ENTRY_SIZE];

    quo_mutant_planted = QUO_MUTANT_SNAPSHOT_UNPROVEN;
    choose((const char *[]){"12", "1", NULL}, &settled);
    quo_mutant_planted = QUO_MUTANT_NONE;
    assert_true(choice.is_final);
    choose((const char *[]){"12", "1", NULL}, &settled);
    struct quo_record present = record_of("13", ring);
    struct quo_ring_entry again = choice.last;
    again.at = AT(3);
    quo_snapshot_note_present(&choice, &present);
    quo_snapshot_note_entry(&choice, &again);
    assert_false(choice.is_final);
    present = record_of("124", ring);
    quo_snapshot_note_present(&choice, &present);
    assert_true(choice.is_final);
}

static bool is_final_in_move(const char *const replicas[3], const struct quo_entry *now)
{
    assert_int_equal(choose(replicas, now), 2);
    return choice.is_final;
}

TEST(in_a_move_a_proof_needs_the_replicas_that_stay)
{
    struct quo_entry now = settled;

    now.n_next = 3;
    memcpy(now.next, (uint64_t[]){1, 2, 4}, 3 * sizeof(uint64_t));
    assert_true(is_final_in_move((const char *[]){"12", "12", "1"}, &now));
    assert_false(is_final_in_move((const char *[]){"12", "1", "12"}, &now));
    now = settled;
    now.replicas[1] = 4;
    assert_false(is_final_in_move((const char *[]){"12", "12", NULL}, &now));
    quo_mutant_planted = QUO_MUTANT_SNAPSHOT_IGNORES_MOVE;
    const bool is_final = is_final_in_move((const char *[]){"12", "12", NULL}, &now);
    quo_mutant_planted = QUO_MUTANT_NONE;
    assert_true(is_final);
    now = settled;
    now.epoch--;
    assert_false(is_final_in_move((const char *[]){"12", "12", "12"}, &now));
}

TEST(a_listing_trusts_a_lone_delete_only_if_all_replicas_are_counted)
{
    const struct quo_scan_item item = {.flags = QUO_RECORD_TOMBSTONE, .version = AT(1)};

    assert_true(quo_snapshot_is_item_final(quorum_of(3, &settled), &item, QUO_MEMBER(0), false));
    assert_false(quo_snapshot_is_item_final(quorum_of(3, &settled), &item, QUO_MEMBER(0), true));
    assert_false(quo_snapshot_is_item_final(quorum_of(2, &settled), &item, QUO_MEMBER(0), false));
}
