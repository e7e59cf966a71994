/* Which clock a proxy follows when replicas say that its own is ahead. */
#include "proxy/coordinator/clocks.h"
#include "quorate/limits.h"
#include "tests/support/test.h"

static struct quo_version version_at(uint64_t ms)
{
    return (struct quo_version){ms << 16, 1};
}

TEST(it_is_the_latest_that_enough_of_those_who_refused_have_reached)
{
    static const uint64_t by_need[] = {0, 3000, 2000, 1000, 1000};
    struct quo_clocks clocks = {.ms = {[4] = 5000, [5] = 5000}}; /* These have not refused. */
    uint64_t ms = 0;

    quo_clocks_take(&clocks, 3, version_at(9000), 9000); /* Its clock has jumped since. */
    assert_false(quo_clocks_choose(&clocks, 1, QUO_VERSION_NONE, &ms));
    for (uint8_t member = 0; member < 3; member++)
        quo_clocks_take(&clocks, member, version_at(9000), 1000 + (member + 1) % 3 * 1000);
    for (uint8_t need = 1; need <= 4; need++) {
        assert_true(quo_clocks_choose(&clocks, need, QUO_VERSION_NONE, &ms));
        assert_int_equal(ms, by_need[need]);
    }
    assert_true(quo_clocks_choose(&clocks, 2, version_at(2000 + QUO_SKEW_MAX_MS), &ms));
    assert_false(quo_clocks_choose(&clocks, 2, version_at(2001 + QUO_SKEW_MAX_MS), &ms));
}
