/* When a cursor may pass a line [Y4]. */
#include "proxy/changes/lines.h"
#include "quorate/testpoints.h"
#include "tests/support/test.h"

static const struct quo_version older = {.hlc = 1}, listed = {.hlc = 2}, newer = {.hlc = 3};

static int clear_mutant(void **state)
{
    (void)state;
    quo_mutant_planted = QUO_MUTANT_NONE;
    return 0;
}

AROUND_EACH_TEST(clear_mutant, clear_mutant);

TEST(a_read_that_missed_the_record_counts_only_if_its_node_took_part)
{
    const struct quo_line line = {.version = listed};

    assert_int_equal(quo_line_judge(&line, newer, false), QUO_LINE_PASSES);
    assert_int_equal(quo_line_judge(&line, listed, false), QUO_LINE_PASSES);
    assert_int_equal(quo_line_judge(&line, older, false), QUO_LINE_IS_UNSEEN);
    assert_int_equal(quo_line_judge(&line, older, true), QUO_LINE_PASSES);
    quo_mutant_planted = QUO_MUTANT_ANY_READ_PASSES;
    assert_int_equal(quo_line_judge(&line, older, false), QUO_LINE_PASSES);
}

TEST(a_line_is_held_while_its_record_has_an_intent)
{
    const struct quo_line line = {.flags = QUO_LINE_INTENT, .version = listed};

    assert_int_equal(quo_line_judge(&line, newer, false), QUO_LINE_PASSES);
    assert_int_equal(quo_line_judge(&line, listed, true), QUO_LINE_IS_HELD);
    quo_mutant_planted = QUO_MUTANT_INTENT_PASSED;
    assert_int_equal(quo_line_judge(&line, listed, true), QUO_LINE_PASSES);
}
