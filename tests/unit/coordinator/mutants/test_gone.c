/* Whom an operation asks while a partition moves without a replica that is gone. */
#include "proxy/coordinator/plan.h"
#include "quorate/testpoints.h"
#include "tests/support/test.h"

enum { A = 1, B, C, D };

/* C may be running and reach proxies, though not who moves the partition: what it alone has taken
 * since, nobody passes on to D. So no quorum may rest on it. Returns whether one does. */
static bool rests_on_who_is_gone(void)
{
    const struct quo_entry entry = {.epoch = 2,
                                    .state = QUO_ENTRY_GONE,
                                    .n = 3,
                                    .n_next = 3,
                                    .replicas = {A, B, C},
                                    .next = {A, B, D}};
    const struct quo_namespace ns = {.kind = QUO_KIND_CAS, .n = 3, .rs = 2, .ws = 2};
    struct quo_plan plan;
    quo_plan_init(&plan, &entry, &ns);
    for (uint8_t i = 0; i < plan.count; i++) {
        if (plan.replica[i] == C)
            return true;
    }
    return false;
}

TEST(test_who_is_gone_has_no_vote)
{
    assert_false(rests_on_who_is_gone());
    quo_mutant_planted = QUO_MUTANT_SILENT_VOTES;
    assert_true(rests_on_who_is_gone());
    quo_mutant_planted = QUO_MUTANT_NONE;
}
