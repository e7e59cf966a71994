/* A write gives up a ballot that is far below the clocks of all replicas that have promised it. */
#include "tests/unit/coordinator/dialogue.h"
#include "tests/unit/service/mutants/needed.h"

enum { BALLOT_MS = 9, BALLOT = BALLOT_MS << 16 };

static bool is_refused_when_behind_by(uint64_t ms)
{
    quo_coordinator_rmw(
        &c, &plan,
        &(struct quo_rmw_options){.purpose = QUO_RMW_WRITE, .want = want, .dated = true});
    THEN(start_operation(), "tag");
    THEN(give_tag(BALLOT), "prep012");
    THEN(REPLY(0, .promised = {BALLOT, 1}, .now_ms = BALLOT_MS + ms), "");
    return strstr(REPLY(1, .promised = {BALLOT, 1}, .now_ms = BALLOT_MS + ms), "refused") != NULL;
}

TEST(a_ballot_beyond_the_allowed_skew_is_not_used)
{
    assert_false(is_refused_when_behind_by(QUO_SKEW_MAX_MS));
    EXPECT_ONLY_WITHOUT(QUO_MUTANT_STALE_BALLOT, is_refused_when_behind_by(QUO_SKEW_MAX_MS + 1));
}
