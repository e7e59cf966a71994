/* A node whose commits take long says so, but not after a short stall. */
#include "storage-node/admin/admin.h"
#include "tests/unit/server/harness.h"

static void commit_one_write(struct harness *h, uint64_t ms)
{
    put_synced(h, "a", h->last_id + 1);
    turn(h);
    h->mono_us += ms * 1000;
    turn(h);
}

static const char *no_failure(void *context)
{
    (void)context;
    return "";
}

static void no_advice(void *context, struct quo_text *text)
{
    (void)context, (void)text;
}

static void expect_readiness(struct harness *h, const char *expected)
{
    static struct quo_map map = {.node_count = 1, .nodes = {{.replica = SELF, .port = 1}}};
    const struct quo_admin_options options = {.server = h->server,
                                              .map = &map,
                                              .replica = SELF,
                                              .engine_failure = no_failure,
                                              .engine_advice = no_advice};
    struct quo_text text = {0};
    const char *awaits;

    assert_int_equal(quo_admin_ready(&options, false, &text, &awaits), expected[0] == 'r');
    assert_null(awaits);
    assert_string_equal(text.data, expected);
    quo_text_free(&text);
}

SERVER_TEST(slow_commits_count_even_with_fast_ones_between)
{
    struct harness *h = *state;

    for (int i = 0; i < 3; i++) {
        expect_readiness(h, "ready\n");
        commit_one_write(h, 2000);
        commit_one_write(h, 1);
    }
    expect_readiness(h, "not ready: its disk is slow; a commit takes 2000 ms\n");
    for (int i = 0; i < 100; i++)
        commit_one_write(h, 2000);
    h->mono_us += 19000000;
    assert_int_equal(quo_server_commit_ms_if_slow(h->server), 2000);
    h->mono_us += 2000000;
    expect_readiness(h, "ready\n");
}

SERVER_TEST(rare_stalls_and_a_busy_disk_do_not_count)
{
    struct harness *h = *state;

    for (int stall = 0; stall < 5; stall++) {
        commit_one_write(h, 3000);
        assert_int_equal(quo_server_commit_ms_if_slow(h->server), 0);
        for (int i = 0; i < 150; i++)
            commit_one_write(h, 200);
    }
}

SERVER_TEST(a_commit_that_does_not_end_counts)
{
    struct harness *h = *state;

    put_synced(h, "a", 1);
    turn(h);
    h->mono_us += 6000000;
    assert_int_equal(quo_server_commit_ms_if_slow(h->server), 6000);
}
