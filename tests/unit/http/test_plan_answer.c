/* What operators read of a plan: what it costs, and whom it waits for. */
#include "proxy/http/cluster/plans.h"
#include "quorate/own_namespace.h"
#include "tests/support/small_map.h"
#include "tests/support/test.h"

static struct quo_map map, next;
static struct quo_plan_spec spec;
static struct quo_plan_size size;
static struct quo_move_reports reports;
static struct quo_plan_silence silences[QUO_NODES_MAX];
static const struct quo_advice advice = {.step = QUO_ADVICE_REQUEST, .sentence = "Start it."};
static struct quo_text text;

/* A node comes to three others. */
static int setup(void **state)
{
    char why[256];

    (void)state;
    memset(&map, 0, sizeof map);
    small_map_begin(&map, 3, 8, 101);
    small_map_add_namespace(&map, 1, "one", 1);
    quo_map_place(&map);
    spec = (struct quo_plan_spec){.count = 1, .accept_loss = true};
    spec.changes[0] = (struct quo_plan_change){
        .type = QUO_PLAN_REPLACE,
        .name = "node-2",
        .node = {.replica = 104, .name = "node-4", .host = "10.0.0.1", .port = 7004}};
    assert_int_equal(quo_plan_start(&map, &spec, &next, why, sizeof why), QUO_PLAN_FINE);
    memset(&reports, 0, sizeof reports);
    memset(silences, 0, sizeof silences);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    quo_text_free(&text);
    text = (struct quo_text){0};
    return 0;
}

AROUND_EACH_TEST(setup, teardown);

static void assert_says(const char *part)
{
    assert_false(text.failed);
    if (strstr(text.data, part) == NULL)
        fail_msg("%s is not in %s", part, text.data);
}

TEST(a_loss_is_said_before_it_is_accepted)
{
    const bool up[QUO_NODES_MAX] = {true, false, true, true};
    char why[256], part[64];

    assert_int_equal(quo_plan_count_and_check_moves(&next, up, &size, why, sizeof why),
                     QUO_PLAN_FINE);
    assert_int_not_equal(size.lacking, 0);
    quo_plan_render_proposal("x", &(struct quo_plan_spec){0}, &next, &size, &advice, &text);
    snprintf(part, sizeof part, "\"partitions_without_quorum\":%u,", (unsigned)size.lacking);
    assert_says(part);
}

TEST(who_runs_and_does_not_serve_is_not_called_silent)
{
    const struct quo_state_trouble trouble = {0};

    for (uint32_t i = 0; i < 3; i++)
        reports.nodes[i].answers = true;
    silences[3].seconds = 12;
    quo_plan_render_progress(next.plan.id, &next, NULL, &trouble, &reports, silences, &advice,
                             &text);
    assert_says("\"next\":\"Start it.\"");
    teardown(NULL);
    next.plan.accept_loss = false;
    quo_plan_render_progress(next.plan.id, &next, NULL, &trouble, &reports, silences, &advice,
                             &text);
    assert_says("waits for the new node node-4, which does not answer");
    assert_says("\"silent_seconds\":12");
    assert_says("\"summary\":\"plan 4: 0 of 8 partitions are where they should be; partition ");
    assert_says("which does not answer (silent for 12 s)\",");
    teardown(NULL);
    silences[3].is_starting = true;
    quo_plan_render_progress(next.plan.id, &next, NULL, &trouble, &reports, silences, &advice,
                             &text);
    assert_says("waits for node-4, which runs and does not serve");
    assert_null(strstr(text.data, "silent_seconds"));
    teardown(NULL);
    silences[3] = (struct quo_plan_silence){.catches_up = true};
    quo_plan_render_progress(next.plan.id, &next, NULL, &trouble, &reports, silences, &advice,
                             &text);
    assert_says("waits for node-4, which may have forgotten writes");
    assert_null(strstr(text.data, "silent_seconds"));
}

TEST(a_growth_names_its_stages)
{
    const struct quo_state_trouble trouble = {0};
    struct quo_namespace *own = small_map_add_namespace(&map, 9, QUO_CLUSTER_NAMESPACE, 1);

    map.plan.id = map.epoch;
    map.plan.ns = 1;
    map.plan.n = 3;
    quo_plan_render_progress(map.epoch, &map, NULL, &trouble, &reports, silences, &advice, &text);
    assert_says("plan 3, stage 1 of 2: 0 of 8 partitions have 3 replicas of one");
    teardown(NULL);
    own->n = 3;
    quo_plan_render_progress(map.epoch, &map, NULL, &trouble, &reports, silences, &advice, &text);
    assert_says("plan 3: 0 of 8 partitions have 3 replicas of one");
    teardown(NULL);
    own->n = 1;
    map.namespaces[0].n = 3;
    quo_plan_render_progress(map.epoch, &map, NULL, &trouble, &reports, silences, &advice, &text);
    assert_says("plan 3, stage 2 of 2: 0 of 8 partitions have 3 replicas of the cluster's own");
}

TEST(all_waits_for_a_service_that_takes_no_changes)
{
    const struct quo_state_trouble trouble = {.us = 1, .answers = true, .why = "no space"};

    quo_plan_render_progress(next.plan.id, &next, "etcd", &trouble, &reports, silences, &advice,
                             &text);
    assert_says(
        "\"waits\":[{\"why\":\"waits for etcd, which keeps the cluster's state and takes no "
        "changes: no space\"}");
    assert_says(
        "should be; it waits for etcd, which keeps the cluster's state and takes no changes: "
        "no space\",");
    teardown(NULL);
    next.plan.id = 0;
    quo_plan_render_progress(4, &next, "etcd", &trouble, &reports, silences, &advice, &text);
    assert_says("\"summary\":\"plan 4 is over\"");
}
