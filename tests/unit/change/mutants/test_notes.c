/* A key that gets more operations with a key than its record has room for: what the change asks to
 * be noted and recalled, and what the ring keeps of it. */
#include "proxy/change/change.h"
#include "quorate/note.h"
#include "quorate/testpoints.h"
#include "tests/support/test.h"
#include "tests/unit/service/mutants/needed.h"

enum { RETENTION_S = 100, MAX = 6 };
#define START_MS 1700000000000u
#define NOTES_MAX 1000u

/* A record, and all that was ever noted beside it. */
struct world {
    struct quo_changer *changer;
    struct quo_record record;
    uint8_t bytes[QUO_RECORD_OVERHEAD_MAX];
    struct quo_ring_entry notes[NOTES_MAX];
    size_t noted;
    struct quo_change_context context;
    struct quo_change_result result;
};

static uint64_t hlc_at(uint64_t ms)
{
    return (START_MS + ms) << 16;
}

static struct quo_version at(uint64_t ms)
{
    return (struct quo_version){hlc_at(ms), 7};
}

static struct quo_opid keyed(unsigned number)
{
    return quo_opid_of_key(quo_slice(&number, sizeof number));
}

static int set_up(void **state)
{
    struct world *w = calloc(1, sizeof *w);

    assert_non_null(w);
    w->changer = quo_changer_new();
    assert_non_null(w->changer);
    w->context =
        (struct quo_change_context){.retention_s = RETENTION_S, .value_max = 100, .keyed_max = MAX};
    *state = w;
    return 0;
}

static int tear_down(void **state)
{
    struct world *w = *state;

    quo_changer_free(w->changer);
    free(w);
    return 0;
}

AROUND_EACH_TEST(set_up, tear_down);

static struct quo_write add_of(unsigned number, uint64_t ms)
{
    return (struct quo_write){.type = QUO_CHANGE_ADD,
                              .opid = keyed(number),
                              .since = hlc_at(ms),
                              .digest = number,
                              .by = 1};
}

/* Applies the change once, to what is there. */
static enum quo_decision apply_once(struct world *w, const struct quo_write *change, uint64_t ms,
                                    struct quo_record *made)
{
    const bool is_there = !quo_version_is_none(w->record.version);

    w->context.ballot = w->context.first = at(ms);
    w->context.now_ms = START_MS + ms;
    return quo_change_apply(w->changer, change, is_there ? &w->record : NULL, &w->context, made,
                            &w->result);
}

static void note_all(struct world *w, const struct quo_record *made)
{
    const struct quo_version upto = quo_ring_to_note(made->ring, w->context.keyed_max);
    size_t from = 0;

    while (quo_ring_next_note(made->ring, upto, quo_version_ms(made->version), w->context.is_cas,
                              RETENTION_S, &from, &w->notes[w->noted]))
        assert_true(++w->noted < NOTES_MAX);
}

static void recall(struct world *w, const struct quo_opid *opid)
{
    w->context.notes.recall = QUO_RECALL_NOTHING;
    for (size_t i = 0; i < w->noted; i++) {
        if (!quo_opid_equal(&w->notes[i].opid, opid))
            continue;
        w->context.notes.recall = QUO_RECALL_FOUND;
        w->context.notes.entry = w->notes[i];
    }
}

/* As a proposer does: whatever is asked for, until something is decided. */
static enum quo_decision decide(struct world *w, const struct quo_write *change, uint64_t ms)
{
    struct quo_record made;
    enum quo_decision decision;

    w->context.notes = (struct quo_notes){.is_chosen = true};
    while ((decision = apply_once(w, change, ms, &made)) == QUO_DECISION_RECALL ||
           decision == QUO_DECISION_NOTE) {
        if (decision == QUO_DECISION_RECALL) {
            assert_int_equal(w->context.notes.recall, QUO_RECALL_NOT_ASKED);
            recall(w, &change->opid);
        } else {
            assert_int_equal(w->context.notes.noting, QUO_NOTING_NOT_TRIED);
            note_all(w, &made);
            w->context.notes.noting = QUO_NOTING_DONE;
        }
    }
    if (decision == QUO_DECISION_WRITE) {
        const size_t size = quo_record_size(&made);
        uint8_t bytes[sizeof w->bytes];
        assert_true(size <= sizeof bytes);
        quo_record_encode(&made, bytes);
        memcpy(w->bytes, bytes, size);
        assert_int_equal(quo_record_decode(quo_slice(w->bytes, size), &w->record), QUO_OK);
    }
    return decision;
}

static size_t keyed_count(const struct world *w)
{
    return quo_ring_count(w->record.ring);
}

TEST(every_operation_is_found_whatever_their_number)
{
    enum { OPERATIONS = 900 };
    struct world *w = *state;

    for (unsigned i = 0; i < OPERATIONS; i++) {
        const struct quo_write add = add_of(i, i);
        assert_int_equal(decide(w, &add, i), QUO_DECISION_WRITE);
        assert_int_equal(w->result.counter, i + 1);
        /* The one that stands for those that left comes besides. */
        assert_true(keyed_count(w) <= MAX + 2);
    }
    assert_true(w->noted >= OPERATIONS - MAX - 1);
    for (unsigned i = 0; i < OPERATIONS; i++) {
        const struct quo_write again = add_of(i, OPERATIONS);
        assert_int_equal(decide(w, &again, OPERATIONS + i), QUO_DECISION_FOUND);
        assert_true(w->result.replayed);
        assert_int_equal(w->result.counter, i + 1);
        assert_true(quo_version_equal(w->result.changed, at(i)));
    }
    /* Nor is one key good for two requests. */
    struct quo_write other = add_of(3, OPERATIONS);
    other.digest = 4;
    assert_int_equal(decide(w, &other, 2 * OPERATIONS), QUO_DECISION_KEEP);
    assert_int_equal(w->result.code, QUO_CHANGE_KEY_REUSED);
}

/* Proxies of release 0.10.0 treat kind cas like the others, and drop the keepsake early. */
TEST(kind_cas_remembers_for_a_day_and_refuses_no_fresh_write)
{
    enum { HOUR_MS = 3600000, WRITES = 2 * MAX };
    struct world *w = *state;

    for (unsigned i = 0; i < 3 * WRITES; i++) {
        const uint64_t ms = i < WRITES ? i : (i - WRITES + 1) * HOUR_MS;
        const struct quo_write fresh = add_of(i, ms);

        w->context.is_cas = i > WRITES;
        assert_int_equal(decide(w, &fresh, ms), QUO_DECISION_WRITE);
        assert_int_equal(w->result.code, QUO_CHANGE_DONE);
    }
    for (unsigned i = 0; i < 3 * WRITES; i++) {
        const uint64_t ms = 2 * WRITES * HOUR_MS + 1;
        const struct quo_write again = add_of(i, ms);
        struct quo_ring_entry entry;

        if (i >= MAX / 2 && i < WRITES)
            continue; /* The earlier release may have forgotten these. */
        assert_int_equal(
            quo_change_may_be_noted(&w->record, &again.opid, again.since, true, RETENTION_S),
            !quo_ring_find(w->record.ring, &again.opid, &entry));
        assert_int_equal(decide(w, &again, ms), QUO_DECISION_FOUND);
        assert_int_equal(w->result.counter, i + 1);
    }
}

/* A proxy of release 0.10.0 has noted the first addition, and dropped the keepsake an hour later.
 */
static bool finds_note_without_keepsake(void)
{
    enum { HOUR_MS = 3600000, WRITES = 2 * MAX };
    void *state;

    assert_int_equal(set_up(&state), 0);
    struct world *w = state;
    for (unsigned i = 0; i <= WRITES; i++) {
        const uint64_t ms = i < WRITES ? i : HOUR_MS;
        const struct quo_write fresh = add_of(i, ms);

        assert_int_equal(decide(w, &fresh, ms), QUO_DECISION_WRITE);
    }
    const struct quo_write again = add_of(0, HOUR_MS + 1);
    w->context.is_cas = true;
    const bool is_found = decide(w, &again, HOUR_MS + 1) == QUO_DECISION_FOUND;
    tear_down(&state);
    return is_found;
}

TEST(a_note_is_sought_although_the_keepsake_is_gone)
{
    EXPECT_ONLY_WITHOUT(QUO_MUTANT_BATCH_NEEDS_KEEPSAKE, finds_note_without_keepsake());
}

TEST(a_quiet_key_of_kind_cas_asks_for_no_notes)
{
    struct world *w = *state;

    w->context.is_cas = true;
    for (unsigned i = 0; i < 3 * MAX; i++) {
        const uint64_t ms = i * (uint64_t)QUO_DECISION_KEPT_MS / 3;
        const struct quo_write fresh = add_of(i, ms);

        assert_int_equal(decide(w, &fresh, ms), QUO_DECISION_WRITE);
        assert_int_equal(w->context.notes.recall, QUO_RECALL_NOT_ASKED);
    }
    assert_int_equal(w->noted, 0);
}

TEST(resolving_finds_notes_and_fences_what_has_none)
{
    struct world *w = *state;
    struct quo_ring_entry entry;
    const struct quo_opid noted = keyed(0), unknown = keyed(1000);
    struct quo_write resolve = {.type = QUO_CHANGE_RESOLVE, .opid = noted, .since = hlc_at(0)};

    for (unsigned i = 0; i < 3 * MAX; i++) {
        const struct quo_write add = add_of(i, i);
        assert_int_equal(decide(w, &add, i), QUO_DECISION_WRITE);
    }
    assert_true(quo_change_may_be_noted(&w->record, &noted, hlc_at(0), false, RETENTION_S));
    assert_int_equal(decide(w, &resolve, 100), QUO_DECISION_FOUND);
    assert_int_equal(w->result.code, QUO_CHANGE_DONE);
    resolve.opid = unknown;
    resolve.since = hlc_at(50);
    /* Without a note it was not decided: the notes go back to the beginning. */
    assert_int_equal(quo_change_state(&w->record, &unknown, hlc_at(50), RETENTION_S, &entry),
                     QUO_OPERATION_IN_FLIGHT);
    assert_int_equal(decide(w, &resolve, 101), QUO_DECISION_WRITE);
    assert_int_equal(w->result.code, QUO_CHANGE_FENCED);
    assert_false(quo_change_may_be_noted(&w->record, &unknown, hlc_at(50), false, RETENTION_S));
}

TEST(who_cannot_ask_does_nothing)
{
    struct world *w = *state;
    struct quo_record made;
    const struct quo_write again = add_of(0, 50);

    for (unsigned i = 0; i < 3 * MAX; i++) {
        const struct quo_write add = add_of(i, i);
        assert_int_equal(decide(w, &add, i), QUO_DECISION_WRITE);
    }
    w->context.notes = (struct quo_notes){.is_chosen = true, .recall = QUO_RECALL_NOBODY};
    assert_int_equal(apply_once(w, &again, 100, &made), QUO_DECISION_KEEP);
    assert_int_equal(w->result.code, QUO_CHANGE_HISTORY_LOST);
}

TEST(without_notes_the_ring_grows_until_it_is_full)
{
    struct world *w = *state;
    struct quo_record made;
    unsigned i = 0;

    for (; i < MAX + 1; i++) {
        const struct quo_write add = add_of(i, i);
        assert_int_equal(decide(w, &add, i), QUO_DECISION_WRITE);
    }
    /* What a minority holds is not noted; when that goes on for long, it is to be chosen first. */
    const struct quo_write next = add_of(i, i);
    w->context.notes = (struct quo_notes){.is_chosen = false};
    assert_int_equal(apply_once(w, &next, i, &made), QUO_DECISION_WRITE);
    w->context.keyed_max = 3;
    assert_int_equal(apply_once(w, &next, i, &made), QUO_DECISION_CHOOSE);
    assert_true(quo_slice_equal(made.ring, w->record.ring));

    /* As replicas of an older release make it. */
    w->context.keyed_max = 0;
    for (; i < QUO_RING_KEYED_MAX; i++) {
        const struct quo_write add = add_of(i, i);
        assert_int_equal(decide(w, &add, i), QUO_DECISION_WRITE);
    }
    w->context.keyed_max = MAX;
    w->context.notes = (struct quo_notes){.is_chosen = true, .noting = QUO_NOTING_REFUSED};
    const struct quo_write last = add_of(i, i);
    assert_int_equal(apply_once(w, &last, i, &made), QUO_DECISION_KEEP);
    assert_int_equal(w->result.code, QUO_CHANGE_RING_FULL);
    /* Such a ring is emptied by the first who can. */
    assert_int_equal(decide(w, &last, i), QUO_DECISION_WRITE);
    assert_true(keyed_count(w) <= MAX);
}

/* A proxy of an older release takes what stands for the noted ones for an entry like any other. */
TEST(old_proxies_lose_no_operation)
{
    struct world *w = *state;
    const uint64_t later = RETENTION_S * UINT64_C(3000);
    struct quo_record made;

    for (unsigned i = 0; i < 3 * MAX; i++) {
        const struct quo_write add = add_of(i, i);
        assert_int_equal(decide(w, &add, i), QUO_DECISION_WRITE);
    }
    /* It finds keyed_from too recent to do anything with a key... */
    assert_true(quo_version_compare(w->record.keyed_from, at(2 * MAX - 2)) >= 0);
    w->context.notes = (struct quo_notes){.recall = QUO_RECALL_NOBODY};
    const struct quo_write again = add_of(0, 60);
    assert_int_equal(apply_once(w, &again, 60, &made), QUO_DECISION_KEEP);
    assert_int_equal(w->result.code, QUO_CHANGE_HISTORY_LOST);
    /* ...until that is long ago. What it makes then says nothing of notes any more. */
    const struct quo_write add = add_of(500, later);
    struct quo_version from;
    assert_int_equal(apply_once(w, &add, later, &made), QUO_DECISION_WRITE);
    assert_false(quo_ring_has_notes(made.ring, made.keyed_from, &from));
}

TEST_WITH(a_note_is_the_same_for_everybody, NULL, NULL)
{
    static const uint8_t golden[QUO_NOTE_RECORD_SIZE] = {
        2,    6,                                     /* format, blind and expiring */
        0,    0,    0,    0,    0,    0,    0,    9, /* version */
        0,    0,    0,    0,    0,    0,    0,    8, /* */
        0,    0,    0,    0,    0,    0,    0,    1, /* for a millisecond */
        0,                                           /* no type */
        2,                                           /* code */
        0,    0,    0,    0,    0,    0,    1,    0, /* digest */
        0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xfe,
    };
    const struct quo_opid opid = keyed(1);
    const struct quo_ring_entry entry = {
        .opid = opid, .at = {9, 8}, .code = QUO_CHANGE_BOUND, .digest = 256, .result = -2};
    uint8_t bytes[QUO_NOTE_RECORD_SIZE];
    struct quo_record record;
    struct quo_ring_entry got;

    quo_note_encode_record(&entry, bytes);
    assert_memory_equal(bytes, golden, sizeof golden);
    assert_int_equal(quo_record_decode(quo_slice(bytes, sizeof bytes), &record), QUO_OK);
    assert_int_equal(quo_note_decode_record(&record, &opid, &got), QUO_OK);
    assert_true(quo_opid_equal(&got.opid, &opid) && quo_version_equal(got.at, entry.at));
    assert_int_equal(got.code, entry.code);
    assert_int_equal(got.digest, entry.digest);
    assert_int_equal(got.result, entry.result);
    bytes[sizeof bytes - QUO_NOTE_VALUE_SIZE] = QUO_CHANGE_STORED_COUNT;
    assert_int_equal(quo_note_decode_record(&record, &opid, &got), QUO_MALFORMED);
    record.value.len--;
    assert_int_equal(quo_note_decode_record(&record, &opid, &got), QUO_MALFORMED);
}

/* The first record was collected, and a warm start sees no floor. */
static enum quo_decision resolve_below_floor(struct world *w)
{
    const struct quo_write anew = add_of(2, 900000);
    const struct quo_write ask = {
        .type = QUO_CHANGE_RESOLVE, .opid = keyed(1), .since = hlc_at(1000)};

    w->context.floor = at(2000);
    assert_int_equal(decide(w, &anew, 900000), QUO_DECISION_WRITE);
    w->context.floor = QUO_VERSION_NONE;
    return decide(w, &ask, 900001);
}

TEST(a_record_made_above_a_floor_does_not_claim_what_is_below)
{
    assert_int_equal(resolve_below_floor(*state), QUO_DECISION_UNPROVABLE);
}

TEST(one_that_forgets_the_floor_fences_what_may_have_happened)
{
    quo_mutant_planted = QUO_MUTANT_FLOOR_FORGOTTEN;
    const enum quo_decision decision = resolve_below_floor(*state);
    quo_mutant_planted = QUO_MUTANT_NONE;
    assert_int_equal(decision, QUO_DECISION_WRITE);
}
