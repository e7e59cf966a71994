/* A proxy reports its recent traffic, and the reports of several proxies add up. */
#include "proxy/http/health/monitor.h"
#include "tests/support/small_map.h"
#include "tests/support/test.h"

#define SECOND UINT64_C(1000000)
enum { BANK, SOCIAL };

static struct quo_map map;
static struct quo_http_stats loops[2];
static struct quo_http_sources sources = {.loops = 2, .at = {{.http = loops}, {.http = loops + 1}}};
static struct quo_traffic traffic;
static struct quo_traffic_sum sum;
static struct quo_key_sampler sampler;
static uint64_t now_us;

static void pass_seconds(uint64_t seconds)
{
    for (; seconds > 0; seconds--) {
        sampler.skip = sampler.taken = 0;
        quo_traffic_tick_report_schedule(&traffic, &sources, &map, 1, now_us += SECOND);
    }
}

static int setup(void **state)
{
    (void)state;
    small_map_begin(&map, 1, 8, 101);
    small_map_add_namespace(&map, 7, "bank", 3);
    small_map_add_namespace(&map, 9, "social", 3);
    memset(loops, 0, sizeof loops);
    memset(&sum, 0, sizeof sum);
    memset(&traffic, 0, sizeof traffic);
    pthread_mutex_init(&traffic.lock, NULL);
    pass_seconds(1);
    return 0;
}

AROUND_EACH_TEST(setup, NULL);

static void count_in_each_loop(int ns, enum quo_traffic_count result, uint64_t count)
{
    for (size_t i = 0; i < QUO_COUNT(loops); i++)
        quo_count(&loops[i].namespaces[ns].counts[result], count);
}

static bool add_report(uint64_t id, const char *name)
{
    struct quo_text report = {0};

    traffic.id = id;
    snprintf(traffic.name, sizeof traffic.name, "%s", name);
    const bool has_requests = quo_traffic_put_report(&traffic, &sources, &map, now_us, &report);
    quo_traffic_add_reports(&sum, &map, quo_slice(report.data, report.size));
    quo_text_free(&report);
    return has_requests;
}

static void request_key(const char *key)
{
    if (sampler.skip-- == 0)
        quo_traffic_sample_key(&traffic, &sampler, 9, quo_slice_of(key));
}

TEST(each_proxy_counts_once_and_the_worst_is_named)
{
    count_in_each_loop(BANK, QUO_TRAFFIC_SERVED, 100);
    count_in_each_loop(SOCIAL, QUO_TRAFFIC_SERVED, 400);
    pass_seconds(8);
    add_report(1, "calm:7000");
    count_in_each_loop(SOCIAL, QUO_TRAFFIC_OVERLOADED, 800);
    add_report(2, "flooded\n:7000");
    add_report(2, "again:7000");
    assert_int_equal(sum.proxy_count, 2);
    assert_string_equal(sum.namespaces[0].ns->name, "social");
    assert_int_equal(sum.namespaces[0].requests, 400 * QUO_TRAFFIC_SECONDS);
    assert_string_equal(sum.namespaces[0].worst_proxy, "flooded?:7000");
    assert_int_equal(quo_traffic_overloaded_percent(&sum.namespaces[0]), 50);
    assert_int_equal(quo_traffic_failed_percent(&sum.namespaces[0]), 0);
    assert_int_equal(quo_traffic_overloaded_percent(&sum.namespaces[1]), 0);
}

TEST(traffic_is_forgotten_after_ten_seconds)
{
    count_in_each_loop(BANK, QUO_TRAFFIC_FAILED, 100);
    request_key("a");
    request_key("a");
    pass_seconds(10);
    assert_false(add_report(1, "proxy"));
    assert_int_equal(sum.namespace_count + sum.key_count, 0);
}

static void time_requests(uint64_t count, uint64_t us)
{
    quo_count(&loops[0].namespaces[BANK].counts[QUO_TRAFFIC_SERVED], count);
    while (count-- > 0)
        quo_histogram_record(&loops[0].namespaces[BANK].latency, us);
}

TEST(the_p99_is_of_recent_requests_at_the_slowest_proxy)
{
    time_requests(1000, 900000);
    pass_seconds(10);
    time_requests(98, 300);
    time_requests(2, 15000);
    add_report(1, "slow");
    time_requests(900, 300);
    add_report(2, "fast");
    assert_int_equal(sum.namespaces[0].counts[QUO_TRAFFIC_P99_US], 15000);
}

TEST(a_single_request_is_reported_with_its_time)
{
    time_requests(1, 700);
    now_us += 7 * SECOND;
    add_report(1, "early");
    now_us += 4 * SECOND;
    assert_true(add_report(2, "late"));
    assert_int_equal(sum.namespaces[0].counts[QUO_TRAFFIC_TIMED], 2);
    assert_int_equal(sum.namespaces[0].counts[QUO_TRAFFIC_TIME_US], 1400);
}

TEST(the_history_goes_round)
{
    static struct quo_history history;

    count_in_each_loop(SOCIAL, QUO_TRAFFIC_SERVED, 30);
    count_in_each_loop(SOCIAL, QUO_TRAFFIC_FAILED, 10);
    add_report(1, "a");
    add_report(2, "b");
    for (uint32_t i = 0; i < QUO_HISTORY_POINTS; i++)
        quo_history_add_traffic_point(&history, &sum, &map);
    sum.namespace_count = 0;
    quo_history_add_traffic_point(&history, &sum, &map);
    assert_int_equal(history.points[SOCIAL][0].requests, 0);
    assert_int_equal(history.points[SOCIAL][1].requests, 32 * QUO_TRAFFIC_SECONDS);
    assert_int_equal(history.points[SOCIAL][1].errors, 8 * QUO_TRAFFIC_SECONDS);
    assert_int_equal(history.points[BANK][1].requests, 0);
}

/* Nothing moves while the epoch and the nodes' counts of copied records stay the same. */
TEST(a_plan_makes_progress_while_nodes_copy)
{
    static struct quo_monitor monitor;
    static struct quo_node_gauges gauges;
    static struct quo_map_sharing sharing = {.options.map = &map};

    map.plan.id = 1;
    gauges.more[0][QUO_GAUGE_COPIED] = 5;
    quo_monitor_track_epochs_and_plan(&monitor, &sharing, &gauges, 10 * SECOND);
    quo_monitor_track_epochs_and_plan(&monitor, &sharing, &gauges, 20 * SECOND);
    assert_int_equal(monitor.progress_us, 10 * SECOND);
    gauges.more[0][QUO_GAUGE_COPIED]++;
    quo_monitor_track_epochs_and_plan(&monitor, &sharing, &gauges, 30 * SECOND);
    assert_int_equal(monitor.progress_us, 30 * SECOND);
    map.epoch++;
    quo_monitor_track_epochs_and_plan(&monitor, &sharing, &gauges, 40 * SECOND);
    assert_int_equal(monitor.progress_us, 40 * SECOND);
    assert_int_equal(monitor.due_epoch, map.epoch - 1);
}

TEST(a_few_failures_are_no_trouble)
{
    struct quo_namespace_traffic one = {.requests = 19, .counts[QUO_TRAFFIC_FAILED] = 19};

    assert_int_equal(quo_traffic_failed_percent(&one), 0);
    one.requests = one.counts[QUO_TRAFFIC_FAILED] = 20;
    assert_int_equal(quo_traffic_failed_percent(&one), 100);
    one.requests = 2001;
    assert_int_equal(quo_traffic_failed_percent(&one), 0);
}

/* Every sixteenth request would hide from a sampler with regular gaps, or take all its samples. */
TEST(a_hot_key_is_found_among_many_by_few_samples)
{
    char key[32];

    for (unsigned second = 0; second < 8; second++, pass_seconds(1)) {
        for (unsigned i = 0; i < 160000; i++) {
            snprintf(key, sizeof key, "%u-%u", second, i);
            request_key(i % 16 == 0 ? "star" : key);
        }
        assert_in_range(sampler.taken, 700, 900);
    }
    add_report(1, "proxy");
    assert_int_equal(sum.key_count, 1);
    assert_memory_equal(sum.keys[0].bytes, "star", 4);
    assert_in_range(sum.keys[0].requests / QUO_TRAFFIC_SECONDS, 8000, 12000);
}

TEST(the_largest_report_fits_its_message)
{
    char key[2 * QUO_TRAFFIC_TEXT_MAX];
    struct quo_text report = {0};
    struct quo_proxy_facts facts = {.values[QUO_FACT_UNREACHED_FIRST] = UINT64_MAX - 1};

    while (map.namespace_count < QUO_NAMESPACES_MAX)
        small_map_add_namespace(&map, 10 + map.namespace_count, "more", 3);
    for (int ns = 0; ns < (int)QUO_NAMESPACES_MAX; ns++)
        count_in_each_loop(ns, QUO_TRAFFIC_SERVED, 100);
    for (unsigned i = 0; i < 16 * QUO_TRAFFIC_KEYS_MAX; i++) {
        pass_seconds(i == 8 * QUO_TRAFFIC_KEYS_MAX ? 5 : 0);
        snprintf(key, sizeof key, "%-200u", i / 2);
        quo_traffic_sample_key(&traffic, &(struct quo_key_sampler){0}, 9, quo_slice_of(key));
    }
    quo_traffic_put_report(&traffic, &sources, &map, now_us, &report);
    memset(facts.build, 'b', sizeof facts.build - 1);
    memset(facts.name, 'n', sizeof facts.name - 1);
    quo_traffic_put_proxy_health_facts(&traffic, &facts, &report);
    assert_in_range(report.size, 1, QUO_TRAFFIC_REPORT_MAX);
    quo_traffic_add_reports(&sum, &map, quo_slice(report.data, report.size));
    assert_int_equal(sum.namespace_count, QUO_NAMESPACES_MAX);
    assert_int_equal(sum.key_count, 2 * QUO_TRAFFIC_KEYS_MAX);
    assert_string_equal(sum.facts[0].build, facts.build);
    assert_string_equal(sum.facts[0].name, facts.name);
    assert_int_equal(sum.facts[0].values[QUO_FACT_UNREACHED_FIRST], UINT64_MAX - 1);
    quo_text_free(&report);
}
