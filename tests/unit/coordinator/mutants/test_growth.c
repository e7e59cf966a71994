/* The quorums of a namespace that grows from three replicas to five. */
#include "proxy/coordinator/consistency.h"
#include "proxy/coordinator/plan.h"
#include "quorate/testpoints.h"
#include "tests/support/test.h"

enum { A = 1, B = 2, C = 4, D = 8, E = 16 };

static const struct quo_namespace three = {.id = 7, .n = 3, .rs = 2, .ws = 2};
static const struct quo_namespace five = {.id = 7, .n = 5, .rs = 3, .ws = 3};
static const struct quo_namespace other = {.id = 8, .n = 3, .rs = 2, .ws = 2};

/* Plans a request whose numbers are for three replicas. `from` is 0 once the growth has ended. */
static bool wins_vote(const struct quo_namespace *ns, uint8_t from, uint8_t need, quo_members yes)
{
    const struct quo_entry entry = {.epoch = 2,
                                    .state = QUO_ENTRY_NORMAL,
                                    .n = 5,
                                    .replicas = {11, 12, 13, 14, 15},
                                    .growth = {.ns = 7, .from = from, .to = 5}};
    struct quo_plan plan;

    quo_plan_init(&plan, &entry, ns);
    quo_plan_rebase(&plan, 3);
    return quo_tally_would_win(plan.sets, yes, need) == QUO_VOTE_WON;
}

static int plant_nothing(void **state)
{
    (void)state;
    quo_mutant_planted = QUO_MUTANT_NONE;
    return 0;
}

AROUND_EACH_TEST(plant_nothing, NULL);

TEST(a_phase_needs_both_majorities)
{
    assert_true(wins_vote(&three, 3, 2, A | B | C));
    assert_true(wins_vote(&three, 3, 2, B | C | E));
    assert_false(wins_vote(&three, 3, 2, A | B));
    assert_false(wins_vote(&three, 3, 2, A | D | E));
    assert_true(wins_vote(&other, 3, 2, A | B));
    quo_mutant_planted = QUO_MUTANT_GROWTH_OLD_QUORUM_ONLY;
    assert_true(wins_vote(&three, 3, 2, A | B));
    quo_mutant_planted = QUO_MUTANT_GROWTH_NEW_QUORUM_ONLY;
    assert_true(wins_vote(&three, 3, 2, A | D | E));
}

TEST(one_reply_is_from_an_old_replica_and_all_are_five)
{
    assert_true(wins_vote(&three, 3, 1, C));
    assert_false(wins_vote(&three, 3, 1, D | E));
    assert_false(wins_vote(&three, 3, 3, A | B | C | D));
    assert_true(wins_vote(&three, 3, 3, A | B | C | D | E));
}

TEST(an_older_map_does_not_bring_back_the_old_majority)
{
    assert_true(wins_vote(&three, 0, 2, A | D | E));
    assert_false(wins_vote(&three, 0, 2, A | B));
    quo_mutant_planted = QUO_MUTANT_GROWTH_BY_MAP_ONLY;
    assert_true(wins_vote(&three, 0, 2, A | B));
}

TEST(nor_does_an_older_request)
{
    const struct quo_consistency want = {.n = 3, .r = 1, .w = 3, .dw = 2};
    const struct quo_consistency fitted = quo_consistency_fitted(want, &five);

    assert_memory_equal(((uint8_t[]){fitted.n, fitted.r, fitted.w, fitted.dw}),
                        ((uint8_t[]){5, 1, 5, 3}), 4);
    assert_true(wins_vote(&five, 0, 2, C | D | E));
    assert_false(wins_vote(&five, 0, 2, A | B));
    quo_mutant_planted = QUO_MUTANT_GROWTH_KEEPS_NUMBERS;
    assert_true(wins_vote(&five, 0, 2, A | B));
}
