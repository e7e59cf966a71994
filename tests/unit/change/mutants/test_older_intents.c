/* These tests check how the intent of a single batch, which older releases set, is settled at one
 * key [X21 to X24]. */
#include "tests/unit/change/batch_key.h"

enum { BATCH = 1, DIGEST = 0x500 };
#define SETTLE(...) take_step((struct quo_part){__VA_ARGS__})
#define ONE_MORE ((struct quo_record){.flags = QUO_RECORD_BLIND, .value = quo_slice_of("101")})

static enum quo_decision take_step(struct quo_part part)
{
    part.from = convoy.from;
    return apply_write((struct quo_write){.type = QUO_CHANGE_RESOLVE,
                                          .opid = id_of(BATCH),
                                          .digest = DIGEST,
                                          .since = convoy.from,
                                          .part = &part});
}

/* The intent gets the current ballot as its version. */
static void hold_key(struct quo_record next, bool heeds_cutoff)
{
    static uint8_t bytes[256];

    record.version = next.version = context.ballot;
    context.ballot.hlc++;
    const struct quo_intent intent = {.opid = id_of(BATCH),
                                      .attempt = {{heeds_cutoff ? QUO_ATTEMPT_HEEDS_CUTOFF : 0}},
                                      .digest = DIGEST,
                                      .key = convoy.key,
                                      .result = 101,
                                      .next = next};
    quo_intent_encode(&intent, bytes);
    record.flags |= QUO_RECORD_INTENT;
    record.intent = quo_slice(bytes, quo_intent_size(&intent));
}

static enum quo_decision cut_off_attempts(void)
{
    return SETTLE(.type = QUO_PART_REFUSE, .code = QUO_CHANGE_CUT_OFF);
}

static enum quo_decision carry_out_intent(void)
{
    return SETTLE(.type = QUO_PART_CARRY, .decided = at_ms(1));
}

TEST(an_intent_is_carried_out_once_and_leaves_its_sum_in_the_ring)
{
    hold_key(ONE_MORE, true);
    EXPECT_STEP(carry_out_intent(), WRITE, DONE);
    EXPECT_STEP(carry_out_intent(), KEEP, DONE);
    expect_account("101", false);
    assert_true(entry_of(BATCH).digest == DIGEST && entry_of(BATCH).result == 101);
}

TEST(an_intent_is_removed_by_its_version_or_by_a_later_cutoff_that_it_heeds)
{
    const struct quo_part drop = {.type = QUO_PART_DROP, .decided = at_ms(1)};

    hold_key(ONE_MORE, true);
    EXPECT_STEP(SETTLE(.type = QUO_PART_DROP, .decided = at_ms(0)), KEEP, DONE);
    EXPECT_STEP(resolve_batch(BATCH, &drop, 0), KEEP, DONE); /* Its digest is another. */
    EXPECT_STEP(take_step(drop), WRITE, DONE);
    EXPECT_STEP(take_step(drop), KEEP, DONE);
    hold_key(ONE_MORE, false);
    EXPECT_STEP(take_step(drop), KEEP, DONE);
    EXPECT_STEP(SETTLE(.type = QUO_PART_DROP, .set = at_ms(0)), KEEP, DONE);
    EXPECT_STEP(SETTLE(.type = QUO_PART_DROP, .set = record.version), WRITE, DONE);
    expect_account("100", false);
}

TEST(a_check_holds_its_key_and_leaves_it_as_it_was)
{
    hold_key((struct quo_record){.flags = QUO_RECORD_TOMBSTONE}, true);
    assert_int_equal(apply_write((struct quo_write){.type = QUO_CHANGE_ADD}), QUO_DECISION_HELD);
    assert_int_equal(resolve_batch(BATCH, NULL, 0), QUO_DECISION_HELD);
    EXPECT_STEP(resolve_batch(BATCH + 1, NULL, 0), WRITE, FENCED);
    EXPECT_STEP(carry_out_intent(), WRITE, DONE);
    expect_account("100", false);
    assert_int_equal(record.changed.hlc, 1);
}

TEST(a_value_ends_when_its_intent_says)
{
    const struct quo_record next = {.flags = QUO_RECORD_BLIND | QUO_RECORD_EXPIRES,
                                    .content_type = quo_slice_of("a/b"),
                                    .ttl_ms = 500};

    for (int ms = 498; ms <= 500; ms++) {
        reset_key();
        hold_key(next, true);
        context.ballot = at_ms(ms);
        EXPECT_STEP(carry_out_intent(), WRITE, DONE);
        assert_int_equal(record.ttl_ms, ms == 498 ? 2 : 1);
        assert_true(quo_slice_equal(record.content_type, next.content_type));
        assert_true(quo_version_equal(record.changed, at_ms(ms)));
    }
}

TEST(every_step_that_leads_to_an_entry_needs_room_for_it)
{
    fill_ring(QUO_RING_KEYED_MAX, false);
    EXPECT_STEP(cut_off_attempts(), KEEP, RING_FULL);
    hold_key(ONE_MORE, true);
    EXPECT_STEP(carry_out_intent(), KEEP, RING_FULL);
    context.keyed_max = 4;
    context.notes.is_chosen = true;
    assert_int_equal(carry_out_intent(), QUO_DECISION_NOTE);
    assert_int_equal(resolve_batch(BATCH + 1, NULL, 0), QUO_DECISION_NOTE);
    fill_ring(4, false);
    EXPECT_STEP(carry_out_intent(), WRITE, DONE);
}

TEST(a_cutoff_is_written_unless_a_newer_one_than_the_intent_exists)
{
    fill_ring(QUO_RING_KEYED_MAX - 1, false);
    context.ballot = at_ms(5);
    quo_mutant_planted = QUO_MUTANT_INTENT_UNFENCED;
    EXPECT_STEP(cut_off_attempts(), KEEP, CUT_OFF);
    quo_mutant_planted = QUO_MUTANT_NONE;
    EXPECT_STEP(cut_off_attempts(), WRITE, CUT_OFF);
    EXPECT_STEP(cut_off_attempts(), KEEP, CUT_OFF);
    assert_true(quo_version_equal(result.changed, at_ms(5)));
    convoy.from = at_ms(5).hlc;
    EXPECT_STEP(cut_off_attempts(), WRITE, CUT_OFF);
    assert_int_equal(quo_ring_count(record.ring), QUO_RING_KEYED_MAX);
}

TEST(a_decision_outlasts_the_retention)
{
    for (int is_mutant = 1; is_mutant >= 0; is_mutant--) {
        quo_mutant_planted = is_mutant ? QUO_MUTANT_DECISION_FORGOTTEN : QUO_MUTANT_NONE;
        reset_key();
        EXPECT_STEP(SETTLE(.type = QUO_PART_REFUSE, .code = QUO_CHANGE_FENCED), WRITE, FENCED);
        context.ballot = at_ms(QUO_DECISION_KEPT_MS / 2);
        EXPECT_STEP(apply_write((struct quo_write){.type = QUO_CHANGE_ADD}), WRITE, DONE);
        assert_int_equal(cut_off_attempts() == QUO_DECISION_FOUND, !is_mutant);
    }
}

TEST(an_intent_newer_than_the_decision_is_removed)
{
    for (int is_mutant = 1; is_mutant >= 0; is_mutant--) {
        quo_mutant_planted = is_mutant ? QUO_MUTANT_HELD_ANEW : QUO_MUTANT_NONE;
        reset_key();
        context.ballot = at_ms(2);
        hold_key(ONE_MORE, true);
        EXPECT_STEP(carry_out_intent(), WRITE, DONE);
        expect_account(is_mutant ? "101" : "100", false);
    }
}

TEST(a_decision_that_may_be_forgotten_is_never_taken_for_none)
{
    context.ballot = at_ms(QUO_DECISION_KEPT_MS);
    record.version = record.keyed_from = record.hist_from = at_ms(0);
    const struct quo_record forgetful = record;
    assert_int_equal(cut_off_attempts(), QUO_DECISION_RECALL);
    assert_int_equal(resolve_batch(BATCH, NULL, 0), QUO_DECISION_RECALL);
    context.notes.recall = QUO_RECALL_NOTHING;
    EXPECT_STEP(resolve_batch(BATCH, NULL, 0), WRITE, FENCED);
    record = forgetful;
    context.ballot = at_ms(QUO_DECISION_KEPT_MS + 1);
    EXPECT_STEP(SETTLE(.type = QUO_PART_REFUSE), UNPROVABLE, HISTORY_LOST);
    EXPECT_STEP(resolve_batch(BATCH, NULL, 1), WRITE, DONE);
    assert_true(quo_version_is_none(result.changed));
    fill_ring(2, true);
    assert_true(quo_intent_are_decisions_kept(&record, at_ms(RING_MS - 1).hlc));
}

TEST(notes_are_asked_only_for_keyed_operations_that_the_ring_may_have_lost)
{
    const struct quo_opid keyed = {{0x80, 9}}, unkeyed = {{1}};
    const uint64_t early = at_ms(RING_MS).hlc, late = at_ms(700000).hlc;
    const struct quo_write replay = {
        .type = QUO_CHANGE_ADD, .opid = keyed, .since = late, .only_replays = true};

    fill_ring(2, true);
    assert_true(quo_change_may_be_noted(&record, &keyed, early, false, 600));
    assert_false(quo_change_may_be_noted(&record, &keyed, late, false, 600));
    assert_false(quo_change_may_be_noted(&record, &unkeyed, early, false, 600));
    assert_false(quo_change_may_be_noted(NULL, &keyed, early, false, 600));
    context.ballot.hlc = late;
    EXPECT_STEP(apply_write(replay), KEEP, IS_NEW);
    context.sent = true;
    context.first.hlc = early;
    assert_int_equal(apply_write(replay), QUO_DECISION_RECALL);
    EXPECT_STEP(apply_write((struct quo_write){.type = QUO_CHANGE_ADD}), UNPROVABLE, HISTORY_LOST);
    record.keyed_from.hlc++; /* An older release has dropped an entry without noting it. */
    assert_false(quo_change_may_be_noted(&record, &keyed, early, false, 600));
}
