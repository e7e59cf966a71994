/* These tests check what the steps of a single batch do to one key (api/protocol/older-batches.md).
 */
#include "tests/unit/change/batch_key.h"

enum { BATCH = 1, DIGEST = 0x500 };
/* These are the first bytes of the ids of attempts. */
enum { FIRST = 0x81, SECOND = 0x82, OF_OLD_RELEASE = 1 };
#define ADD_ONE ((struct quo_write){.type = QUO_CHANGE_ADD, .by = 1})
#define SETTLE(...)                                                                                \
    take_step((struct quo_write){.type = QUO_CHANGE_RESOLVE}, (struct quo_part){__VA_ARGS__})

static enum quo_decision take_step(struct quo_write write, struct quo_part part)
{
    part.key = convoy.key;
    part.from = write.since = convoy.from;
    write.opid = id_of(BATCH);
    write.digest += DIGEST;
    write.part = &part;
    return apply_write(write);
}

static enum quo_decision hold_key(struct quo_write write, uint8_t attempt)
{
    return take_step(write, (struct quo_part){.type = QUO_PART_HOLD, .attempt = {{attempt}}});
}

static enum quo_decision decide_batch(void)
{
    return take_step(ADD_ONE, (struct quo_part){.type = QUO_PART_DECIDE, .line = 3});
}

static enum quo_decision carry_out_intent(void)
{
    return SETTLE(.type = QUO_PART_CARRY, .decided = at_ms(1));
}

TEST(a_shared_intent_is_removed_by_a_later_cutoff_and_by_no_attempt)
{
    const struct quo_part drop = {.type = QUO_PART_DROP, .decided = at_ms(1)};

    EXPECT_STEP(hold_key(ADD_ONE, FIRST), WRITE, DONE);
    EXPECT_STEP(hold_key(ADD_ONE, FIRST), FOUND, DONE);
    EXPECT_STEP(hold_key(ADD_ONE, SECOND), WRITE, DONE);
    EXPECT_STEP(hold_key(ADD_ONE, FIRST), FOUND, DONE);
    EXPECT_STEP(SETTLE(.type = QUO_PART_DROP, .attempt = {{FIRST}}), KEEP, DONE);
    EXPECT_STEP(SETTLE(.type = QUO_PART_DROP, .decided = at_ms(0)), KEEP, DONE);
    EXPECT_STEP(resolve_batch(BATCH, &drop, 0), KEEP, DONE); /* Its digest is another. */
    EXPECT_STEP(SETTLE(.type = QUO_PART_DROP, .decided = at_ms(1)), WRITE, DONE);
    EXPECT_STEP(SETTLE(.type = QUO_PART_DROP, .decided = at_ms(1)), KEEP, DONE);
    EXPECT_STEP(hold_key(ADD_ONE, OF_OLD_RELEASE), WRITE, DONE);
    EXPECT_STEP(SETTLE(.type = QUO_PART_DROP, .decided = at_ms(1)), KEEP, DONE);
}

TEST(a_check_holds_its_key_and_leaves_it_as_it_was)
{
    struct quo_write check = {.type = QUO_CHANGE_CHECK, .condition = QUO_CONDITION_ABSENT};

    EXPECT_STEP(hold_key(check, FIRST), KEEP, CONDITION);
    check.condition = QUO_CONDITION_PRESENT;
    EXPECT_STEP(hold_key(check, FIRST), WRITE, DONE);
    assert_int_equal(decide_batch(), QUO_DECISION_HELD);
    EXPECT_STEP(resolve_batch(BATCH + 1, NULL, 0), WRITE, FENCED);
    EXPECT_STEP(carry_out_intent(), WRITE, DONE);
    expect_account("100", false);
    assert_int_equal(record.changed.hlc, 1);
}

TEST(a_value_ends_as_the_last_attempt_that_held_it_says)
{
    const struct quo_write put = {
        .type = QUO_CHANGE_PUT, .content_type = quo_slice_of("a/b"), .ttl_ms = 500};
    const struct quo_part again = {.type = QUO_PART_HOLD, .attempt = {{FIRST}}, .set = at_ms(20)};

    for (int ms = 519; ms <= 520; ms++) {
        reset_key();
        hold_key(put, FIRST);
        context.now_ms = BEGUN_MS + 10;
        EXPECT_STEP(hold_key(put, FIRST), FOUND, DONE);
        EXPECT_STEP(take_step(put, again), WRITE, DONE);
        context.ballot = at_ms(ms);
        EXPECT_STEP(carry_out_intent(), WRITE, DONE);
        assert_int_equal(record.ttl_ms, 1);
        assert_true(quo_slice_equal(record.content_type, put.content_type));
        assert_true(quo_version_equal(result.changed, at_ms(ms)));
    }
}

TEST(every_step_that_leads_to_an_entry_needs_room_for_it)
{
    fill_ring(QUO_RING_KEYED_MAX, false);
    EXPECT_STEP(hold_key(ADD_ONE, FIRST), KEEP, RING_FULL);
    EXPECT_STEP(decide_batch(), KEEP, RING_FULL);
    assert_int_equal(result.counter, 0);
    EXPECT_STEP(SETTLE(.type = QUO_PART_REFUSE, .code = QUO_CHANGE_CUT_OFF), KEEP, RING_FULL);
    fill_ring(0, false);
    hold_key(ADD_ONE, FIRST);
    fill_ring(QUO_RING_KEYED_MAX, false);
    EXPECT_STEP(carry_out_intent(), KEEP, RING_FULL);
    context.keyed_max = 4;
    context.notes.is_chosen = true;
    assert_int_equal(carry_out_intent(), QUO_DECISION_NOTE);
    assert_int_equal(resolve_batch(BATCH + 1, NULL, 0), QUO_DECISION_NOTE);
    fill_ring(4, false);
    EXPECT_STEP(carry_out_intent(), WRITE, DONE);
}

TEST(an_attempt_below_a_cutoff_or_older_than_any_is_not_decided)
{
    fill_ring(QUO_RING_KEYED_MAX - 1, false);
    context.ballot = at_ms(5);
    EXPECT_STEP(SETTLE(.type = QUO_PART_REFUSE, .code = QUO_CHANGE_CUT_OFF), WRITE, CUT_OFF);
    EXPECT_STEP(decide_batch(), KEEP, CUT_OFF);
    assert_true(quo_version_equal(result.changed, at_ms(5)));
    convoy.from = at_ms(5).hlc;
    EXPECT_STEP(SETTLE(.type = QUO_PART_REFUSE, .code = QUO_CHANGE_CUT_OFF), WRITE, CUT_OFF);
    assert_int_equal(quo_ring_count(record.ring), QUO_RING_KEYED_MAX);
    reset_key();
    context.ballot = at_ms(QUO_RING_FENCE_MS + 1);
    EXPECT_STEP(decide_batch(), WRITE, CUT_OFF);
    reset_key();
    context.ballot = at_ms(QUO_RING_FENCE_MS);
    EXPECT_STEP(decide_batch(), WRITE, DONE);
    assert_int_equal(entry_of(BATCH).digest, DIGEST);
}

TEST(a_refusal_is_told_again_with_its_line_and_sum)
{
    context.ballot = context.first = at_ms(1);
    EXPECT_STEP(SETTLE(.type = QUO_PART_REFUSE, .code = QUO_CHANGE_BOUND, .line = 2, .counter = 7),
                WRITE, BOUND);
    context.sent_elsewhere = true;
    EXPECT_STEP(decide_batch(), FOUND, BOUND);
    assert_true(result.replayed && result.line == 2 && result.counter == 7);
    context.sent = true;
    SETTLE(.type = QUO_PART_REFUSE, .code = QUO_CHANGE_BOUND);
    assert_false(result.replayed);
    SETTLE(.type = QUO_PART_REFUSE, .code = QUO_CHANGE_CONDITION);
    assert_true(result.replayed);
    context.first = context.ballot;
    decide_batch();
    assert_true(result.replayed);
    EXPECT_STEP(hold_key((struct quo_write){.digest = 0x100}, FIRST), KEEP, KEY_REUSED);
    assert_int_equal(result.counter, QUO_EARLIER_REFUSED);
}

TEST(a_fence_is_a_replay_only_for_attempts_that_began_after_it)
{
    SETTLE(.type = QUO_PART_REFUSE, .code = QUO_CHANGE_FENCED);
    EXPECT_STEP(hold_key((struct quo_write){.digest = 0x100}, FIRST), FOUND, FENCED);
    assert_true(result.replayed);
    convoy.from--;
    EXPECT_STEP(decide_batch(), FOUND, FENCED);
    assert_false(result.replayed);
}

TEST(an_intent_newer_than_the_decision_is_removed_once_the_notes_are_asked)
{
    EXPECT_STEP(carry_out_intent(), KEEP, DONE);
    context.ballot = at_ms(2);
    hold_key(ADD_ONE, FIRST);
    fill_ring(2, true);
    assert_int_equal(carry_out_intent(), QUO_DECISION_RECALL);
    context.notes.recall = QUO_RECALL_NOTHING;
    EXPECT_STEP(carry_out_intent(), WRITE, DONE);
    expect_account("100", false);
}

TEST(a_decision_that_may_be_forgotten_is_never_taken_for_none)
{
    context.ballot = at_ms(QUO_DECISION_KEPT_MS);
    record.version = record.keyed_from = record.hist_from = at_ms(0);
    const struct quo_record forgetful = record;
    assert_int_equal(decide_batch(), QUO_DECISION_RECALL);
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
    assert_true(quo_change_may_be_noted(&record, &keyed, early, 600));
    assert_false(quo_change_may_be_noted(&record, &keyed, late, 600));
    assert_false(quo_change_may_be_noted(&record, &unkeyed, early, 600));
    assert_false(quo_change_may_be_noted(NULL, &keyed, early, 600));
    context.ballot.hlc = late;
    EXPECT_STEP(apply_write(replay), KEEP, IS_NEW);
    context.sent = true;
    context.first.hlc = early;
    assert_int_equal(apply_write(replay), QUO_DECISION_RECALL);
    EXPECT_STEP(apply_write(ADD_ONE), UNPROVABLE, HISTORY_LOST);
    record.keyed_from.hlc++; /* An older release has dropped an entry without noting it. */
    assert_false(quo_change_may_be_noted(&record, &keyed, early, 600));
}
