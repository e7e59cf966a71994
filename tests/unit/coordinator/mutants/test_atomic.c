/* The steps of an atomic batch: which ones run at once, and what follows from their results. */
#include <stdio.h>

#include "proxy/coordinator/atomic.h"
#include "quorate/ring.h"
#include "quorate/testpoints.h"
#include "tests/support/test.h"

static struct quo_atomic batch;
static struct quo_atomic_effects effects;

static void start_batch(uint8_t count, uint8_t ttls)
{
    quo_atomic_start_attempt(&batch, count, ttls, 1000, &effects);
}

static void report_step(uint8_t key, enum quo_atomic_result result)
{
    const struct quo_atomic_event event = {
        .key = key,
        .result = result,
        .at = {.hlc = result == QUO_ATOMIC_HELD ? 500u - key : 0},
        .code = result == QUO_ATOMIC_FAILED ? QUO_CHANGE_BOUND : 0,
        .line = result == QUO_ATOMIC_FAILED ? (uint8_t)(key + 1) : 0,
    };

    quo_atomic_handle_event(&batch, &event, &effects);
}

/* Each effect is written as a word and its key. A HOLD that must not wait is written as "try". */
static void expect_steps(const char *expected)
{
    static const char *const names[] = {"?", "hold", "decide", "refuse", "carry", "drop", "answer"};
    char text[256] = "";

    for (uint8_t i = 0; i < effects.count; i++) {
        const struct quo_atomic_effect *effect = &effects.list[i];
        const size_t len = strlen(text);

        snprintf(text + len, sizeof text - len, "%s%s%u", i > 0 ? " " : "",
                 effect->code == QUO_CHANGE_HELD ? "try" : names[effect->step], effect->key);
    }
    assert_string_equal(text, expected);
}

/* Lets every step succeed. Returns how many of them had to follow each other. */
static int count_steps(uint8_t count, uint8_t ttls)
{
    int steps = 0;

    for (start_batch(count, ttls); effects.list[0].step != QUO_ATOMIC_ANSWER; steps++) {
        const struct quo_atomic_effects running = effects;

        for (uint8_t i = running.count; i-- > 0;) {
            const struct quo_atomic_effect *step = &running.list[i];

            report_step(step->key,
                        step->step == QUO_ATOMIC_HOLD ? QUO_ATOMIC_HELD : QUO_ATOMIC_DONE);
            assert_int_equal(effects.count == 0, i > 0);
        }
    }
    assert_int_equal(effects.list[0].ending, QUO_ATOMIC_WRITTEN);
    assert_true(quo_atomic_is_over(&batch));
    return steps;
}

TEST(a_batch_takes_three_steps_however_many_keys_it_has)
{
    assert_int_equal(count_steps(2, 0), 3);
    assert_int_equal(count_steps(5, 0), 3);
    assert_int_equal(count_steps(16, 0), 3);
    assert_int_equal(count_steps(16, 1), 3);
}

TEST(several_ttls_count_from_a_first_intent)
{
    assert_int_equal(count_steps(2, 2), 3);
    assert_int_equal(count_steps(16, 16), 4);
    start_batch(4, 2);
    expect_steps("hold0");
    report_step(0, QUO_ATOMIC_HELD);
    expect_steps("try1 try2");
    assert_int_equal(effects.list[1].set.hlc, 500);
}

TEST(the_decision_knows_the_oldest_and_the_newest_intent)
{
    start_batch(4, 0);
    report_step(1, QUO_ATOMIC_HELD);
    report_step(2, QUO_ATOMIC_HELD);
    report_step(0, QUO_ATOMIC_HELD);
    expect_steps("decide3");
    assert_int_equal(effects.list[0].from, 498);
    assert_int_equal(effects.list[0].above, 500);
    assert_int_equal(effects.list[0].set.hlc, 500);
    quo_atomic_handle_event(
        &batch, &(struct quo_atomic_event){.key = 3, .result = QUO_ATOMIC_CUT_OFF, .at = {600, 1}},
        &effects);
    expect_steps("drop0 drop1 drop2");
    assert_int_equal(batch.cutoff.hlc, 600);
}

TEST(a_batch_gives_way_twice_and_then_goes_key_by_key)
{
    start_batch(7, 0);
    expect_steps("try0 try1 try2 try3 try4 try5");
    for (uint8_t key = 0; key < 5; key++)
        report_step(key, key == 1 || key == 3 ? QUO_ATOMIC_TAKEN : QUO_ATOMIC_HELD);
    report_step(5, QUO_ATOMIC_MAYBE);
    expect_steps("drop2 drop4 drop5");
    /* A version would also remove an intent that another attempt relies on. */
    assert_true(quo_version_is_none(effects.list[0].set));
    report_step(2, QUO_ATOMIC_DONE);
    report_step(4, QUO_ATOMIC_DONE);
    expect_steps("");
    report_step(5, QUO_ATOMIC_DONE);
    expect_steps("hold1");
    report_step(1, QUO_ATOMIC_HELD);
    expect_steps("try2 try3 try4 try5");
    for (uint8_t key = 2; key < 6; key++)
        report_step(key, QUO_ATOMIC_TAKEN);
    expect_steps("hold2");
    report_step(2, QUO_ATOMIC_HELD);
    expect_steps("hold3");
}

TEST(a_removal_that_fails_ends_the_attempt)
{
    start_batch(3, 0);
    report_step(0, QUO_ATOMIC_TAKEN);
    report_step(1, QUO_ATOMIC_HELD);
    report_step(1, QUO_ATOMIC_OPEN);
    expect_steps("answer1 drop1");
    assert_int_equal(effects.list[0].ending, QUO_ATOMIC_UNDONE);
}

TEST(the_first_key_that_fails_is_named_and_later_intents_are_removed)
{
    start_batch(5, 0);
    report_step(3, QUO_ATOMIC_FAILED);
    report_step(1, QUO_ATOMIC_FAILED);
    report_step(0, QUO_ATOMIC_HELD);
    report_step(2, QUO_ATOMIC_HELD);
    expect_steps("refuse4");
    assert_int_equal(effects.list[0].line, 2);
    const struct quo_atomic_event refused = {
        .key = 4, .result = QUO_ATOMIC_FAILED, .code = QUO_CHANGE_BOUND, .line = 2, .line_key = 1};
    quo_atomic_handle_event(&batch, &refused, &effects);
    expect_steps("refuse1 drop0 drop2");
    report_step(0, QUO_ATOMIC_DONE);
    expect_steps("");
    report_step(2, QUO_ATOMIC_DONE);
    report_step(1, QUO_ATOMIC_DONE);
    expect_steps("answer4");
}

/* The last key has an earlier refusal of the first line, whose key is then asked to record it. */
static void repeat_refusal(enum quo_atomic_result recording)
{
    const struct quo_atomic_event refused = {
        .key = 1, .result = QUO_ATOMIC_FAILED, .code = QUO_CHANGE_BOUND, .line = 1, .line_key = 0};

    start_batch(2, 0);
    report_step(0, QUO_ATOMIC_HELD);
    quo_atomic_handle_event(&batch, &refused, &effects);
    expect_steps("refuse0");
    report_step(0, recording);
}

TEST(an_earlier_refusal_is_answered_only_once_the_key_of_its_line_has_it)
{
    repeat_refusal(QUO_ATOMIC_FAILED);
    expect_steps("answer1 drop0");
    assert_int_equal(effects.list[0].ending, QUO_ATOMIC_REFUSED);
    repeat_refusal(QUO_ATOMIC_MAYBE);
    expect_steps("answer0 drop0");
    assert_int_equal(effects.list[0].ending, QUO_ATOMIC_UNDONE);

    quo_mutant_planted = QUO_MUTANT_REFUSAL_HALF_RECORDED;
    repeat_refusal(QUO_ATOMIC_MAYBE);
    quo_mutant_planted = QUO_MUTANT_NONE;
    assert_int_equal(effects.list[0].ending, QUO_ATOMIC_REFUSED);
}

TEST(a_step_that_fails_leaves_no_intent_behind)
{
    start_batch(5, 0);
    report_step(0, QUO_ATOMIC_HELD);
    report_step(1, QUO_ATOMIC_OPEN);
    report_step(2, QUO_ATOMIC_MAYBE);
    report_step(3, QUO_ATOMIC_HELD);
    expect_steps("answer1 drop0 drop2 drop3");
}

TEST(only_a_batch_that_has_waited_is_too_late)
{
    assert_true(quo_atomic_is_too_late_to_start(900, 100, 30));
    assert_false(quo_atomic_is_too_late_to_start(900, 100, 10));
    assert_false(quo_atomic_is_too_late_to_start(900, 80, 10));
    assert_false(quo_atomic_is_too_late_to_start(0, 100, 30));
}

TEST(the_answer_is_the_refusal_that_the_last_key_has_recorded)
{
    static const struct {
        enum quo_atomic_result hold, refuse;
        uint8_t code, line;
        enum quo_atomic_ending ending;
    } rows[] = {{QUO_ATOMIC_FAILED, QUO_ATOMIC_FAILED, QUO_CHANGE_BOUND, 2, QUO_ATOMIC_REFUSED},
                {QUO_ATOMIC_FAILED, QUO_ATOMIC_FAILED, QUO_CHANGE_CONDITION, 1, QUO_ATOMIC_REFUSED},
                {QUO_ATOMIC_DONE, QUO_ATOMIC_FAILED, QUO_CHANGE_FENCED, 0, QUO_ATOMIC_LOST},
                {QUO_ATOMIC_FAILED, QUO_ATOMIC_MAYBE, 0, 0, QUO_ATOMIC_UNDONE}};

    for (size_t i = 0; i < QUO_COUNT(rows); i++) {
        const struct quo_atomic_event event = {1, rows[i].refuse, {0}, rows[i].code, rows[i].line,
                                               1};
        start_batch(2, 0);
        report_step(0, rows[i].hold);
        quo_atomic_handle_event(&batch, &event, &effects);
        expect_steps("answer1");
        assert_int_equal(effects.list[0].ending, rows[i].ending);
        assert_true(effects.list[0].code == event.code && effects.list[0].line == event.line);
    }
}
