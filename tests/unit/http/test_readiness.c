/* Checks when a proxy says that it is ready, and which reasons it gives if not. */
#include "proxy/http/health/health.h"
#include "tests/support/test.h"

#define WALL_MS UINT64_C(1700000000000)

static struct quo_map map = {
    .partition_count = 16,
    .node_count = 3,
    .nodes = {{.name = "node-1", .port = 1},
              {.name = "node-2", .port = 2},
              {.name = "node-3", .port = 3}},
};

struct bed {
    struct quo_service_stats service[2];
    struct quo_http_stats http[2];
    struct quo_node_clocks clocks;
    struct quo_http_sources sources;
};

static uint64_t mono_us(struct quo_env *env)
{
    (void)env;
    return 5000000;
}

static uint64_t wall_ms(struct quo_env *env)
{
    (void)env;
    return WALL_MS;
}

static const struct quo_env_ops env_ops = {.mono_us = mono_us, .wall_ms = wall_ms};
static struct quo_env env = {.ops = &env_ops};

/* Two loops that reach all nodes. */
static int set_up(void **state)
{
    struct bed *bed = calloc(1, sizeof *bed);

    bed->sources = (struct quo_http_sources){.loops = 2, .clocks = &bed->clocks};
    for (int i = 0; i < 2; i++) {
        bed->sources.at[i].service = &bed->service[i];
        bed->sources.at[i].http = &bed->http[i];
        for (int node = 0; node < 3; node++)
            atomic_store(&bed->service[i].node_up[node], 1);
    }
    *state = bed;
    return 0;
}

static int tear_down(void **state)
{
    free(*state);
    return 0;
}

AROUND_EACH_TEST(set_up, tear_down);

static void assert_says(const struct bed *bed, bool needs_quorum, bool ready, const char *said)
{
    struct quo_text text = {0};

    assert_int_equal(
        quo_http_render_readiness(&bed->sources, &map, needs_quorum, true, &env, &text), ready);
    assert_string_equal(text.data, said);
    quo_text_free(&text);
}

TEST(a_lost_quorum_is_told_and_matters_only_if_asked_for)
{
    struct bed *bed = *state;

    assert_says(bed, true, true, "ready\n");
    atomic_store(&bed->http[1].lacking, 4);
    assert_says(bed, true, false, "not ready: 4 of 16 partitions lack a quorum\n");
    assert_says(
        bed, false, true,
        "ready\nbut 4 of 16 partitions lack a quorum: only requests at levels that need none "
        "are served there\n");
}

TEST(a_loop_that_reaches_nobody_is_not_ready)
{
    struct bed *bed = *state;

    for (int node = 0; node < 2; node++)
        atomic_store(&bed->service[1].node_up[node], 0);
    assert_says(bed, false, true, "ready\n");
    atomic_store(&bed->service[1].node_up[2], 0);
    assert_says(bed, false, false, "not ready: no storage node can be reached\n");
}

TEST(nodes_that_refuse_the_map_are_told_first)
{
    struct bed *bed = *state;

    atomic_store(&bed->service[0].map_refused, 16);
    assert_says(bed, false, false,
                "not ready: nodes refuse this proxy's cluster map in 16 of 16 partitions; give it "
                "the nodes' map and restart it\n");
}

TEST(clocks_that_differ_are_told)
{
    struct bed *bed = *state;

    quo_node_clocks_record_time(&bed->clocks, 0, WALL_MS + 4900, 5000000);
    assert_says(bed, false, true, "ready\n");
    quo_node_clocks_record_time(&bed->clocks, 1, WALL_MS - 3600000, 5000000);
    quo_node_clocks_record_time(&bed->clocks, 2, WALL_MS + 6000, 5000000);
    assert_says(bed, false, true,
                "ready\nbut the clocks of 2 of 3 nodes differ from this proxy's: that of node-2 is "
                "3600 s behind; set those that are wrong\n");
    quo_node_clocks_record_time(&bed->clocks, 1, WALL_MS, 5000000);
    quo_node_clocks_record_time(&bed->clocks, 2, WALL_MS, 5000000);
    assert_says(bed, false, true, "ready\n");
}
