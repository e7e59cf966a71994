/* An operator states the outcomes of the batches in a convoy whose decision is forgotten [X13]. */
#include "tests/unit/change/batch_key.h"

/* Three batches that add to the account have held it for more than a day. */
static void hold_for_a_day(void)
{
    add_amount(1, 10);
    add_amount(3, 1000);
    add_amount(5, 5);
    EXPECT_STEP(hold_for_convoy(), WRITE, DONE);
    context.ballot = (struct quo_version){at_ms(QUO_DECISION_KEPT_MS + 1).hlc, 2000};
    context.now_ms = BEGUN_MS + QUO_DECISION_KEPT_MS + 1;
    context.lag_ms = QUO_DECISION_KEPT_MS + 1;
}

/* This is the step of a proxy that has found the decision to be lost. */
static enum quo_decision state_outcome(uint8_t batch, bool is_applied)
{
    const uint64_t member = BATCH_BIT(batch);
    const struct quo_part part = {.type = QUO_PART_CONVOY_CARRY,
                                  .verdicts = {member, is_applied ? member : 0},
                                  .is_stated = true};

    return resolve_batch(CONVOY, &part, 0);
}

TEST(each_batch_gets_its_own_outcome)
{
    hold_for_a_day();
    assert_int_equal(state_outcome(1, true), QUO_DECISION_WRITE);
    expect_account("110", true);
    assert_int_equal(state_outcome(3, false), QUO_DECISION_WRITE);
    expect_account("110", true);
    assert_int_equal(state_outcome(5, true), QUO_DECISION_WRITE);
    expect_account("115", false);
    assert_int_equal(entry_of(1).code, QUO_CHANGE_DONE);
    assert_int_equal(entry_of(3).code, QUO_CHANGE_FENCED);
    assert_int_equal(quo_ring_count(record.ring), 3);
}

TEST(a_statement_that_is_early_or_repeated_changes_nothing)
{
    hold_for_a_day();
    assert_int_equal(state_outcome(3, true), QUO_DECISION_KEEP);
    assert_int_equal(state_outcome(1, true), QUO_DECISION_WRITE);
    assert_int_equal(state_outcome(1, true), QUO_DECISION_KEEP);
    expect_account("110", true);
}

TEST(a_statement_needs_its_own_convoy_and_room_in_the_ring)
{
    add_amount(1, 10);
    add_amount(3, 1000);
    hold_for_convoy();
    fill_ring(QUO_RING_KEYED_MAX, false);
    EXPECT_STEP(state_outcome(1, true), KEEP, RING_FULL);
    EXPECT_STEP(state_outcome(1, false), KEEP, RING_FULL);
    reset_key();
    add_amount(1, 10);
    convoy.opid = id_of(CONVOY + 1);
    hold_for_convoy();
    EXPECT_STEP(state_outcome(1, true), KEEP, DONE);
}
