/* What one event loop has logged, another one need not say again. */
#include "api/shared/runtime/log_once.h"
#include "tests/support/test.h"

static struct quo_log_once told;
static const char loops[2];

static bool is_told(int loop, const char *event, const char *peer, uint64_t second)
{
    return quo_log_once_is_repeated(&told, &loops[loop], event, peer, quo_slice_of("gone"),
                                    second * 1000000);
}

TEST(only_another_loop_is_spared_and_not_for_long)
{
    assert_false(is_told(0, "down", "node-1", 100));
    assert_true(is_told(1, "down", "node-1", 101));
    assert_false(is_told(0, "down", "node-1", 102)); /* it has been up again meanwhile */
    assert_false(is_told(1, "down", "node-2", 102));
    assert_false(is_told(1, "unreachable", "node-1", 102));
    assert_false(is_told(1, "down", "node-1", 102 + QUO_LOG_ONCE_S));
    assert_false(quo_log_once_is_repeated(NULL, loops, "down", "node-1", quo_slice_of(""), 0));
}

/* All loops lose a peer at about the same time, and each reads the clock for itself. */
TEST(one_of_many_loops_tells)
{
    for (uintptr_t loop = 0; loop < 1000; loop++) {
        const uint64_t second = 200 - (loop & 1);
        assert_int_equal(quo_log_once_is_repeated(&told, (const void *)(loop * 4096), "down",
                                                  "node-3", quo_slice_of("gone"), second * 1000000),
                         loop > 0);
    }
}
