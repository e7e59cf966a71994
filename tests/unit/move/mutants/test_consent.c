/* A request that may lose writes is refused unless it accepts that. */
#include "proxy/cluster/rules/judge.h"
#include "quorate/testpoints.h"
#include "tests/support/small_map.h"
#include "tests/support/test.h"

static struct quo_map map, next;
static struct quo_cluster_facts facts = {.epoch = 1};
static struct quo_plan_spec spec = {.count = 1,
                                    .changes = {{.type = QUO_PLAN_REMOVE, .name = "node-3"}}};
static char why[512];

/* Only the first `answering` of four nodes answer. */
static enum quo_plan_fault judge_removal(uint32_t answering)
{
    struct quo_plan_size size;

    small_map_begin(&map, 1, 64, 1);
    small_map_add_node(&map, 4, "node-4");
    small_map_add_namespace(&map, 1, "bank", 3);
    quo_map_place(&map);
    for (facts.count = 0; facts.count < answering; facts.count++)
        facts.nodes[facts.count] = quo_facts_of_sound_node(facts.count + 1);
    return quo_judge_request(&map, &facts, &spec, &next, &size, why, sizeof why);
}

TEST(a_loss_needs_consent)
{
    spec.accept_loss = false;
    assert_int_equal(judge_removal(2), QUO_PLAN_NO_QUORUM);
    quo_mutant_planted = QUO_MUTANT_LOSS_WITHOUT_CONSENT;
    assert_int_equal(judge_removal(2), QUO_PLAN_FINE);
    quo_mutant_planted = QUO_MUTANT_NONE;
}

TEST(consent_is_not_enough_at_a_proxy_that_reaches_no_node)
{
    spec.accept_loss = true;
    assert_int_equal(judge_removal(2), QUO_PLAN_FINE);
    assert_int_equal(judge_removal(0), QUO_PLAN_NO_QUORUM);
    assert_non_null(strstr(why, "cannot tell what is left"));
}
