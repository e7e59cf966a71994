#include "proxy/http/health/health.h"
#include "tests/support/test.h"

static struct quo_service_stats service[2];
static struct quo_net_stats net[2];
static struct quo_http_stats http[2];

#define MONO_US 7000000u
#define WALL_MS UINT64_C(1700000000000)

static uint64_t mono_us(struct quo_env *env)
{
    (void)env;
    return MONO_US;
}

static uint64_t wall_ms(struct quo_env *env)
{
    (void)env;
    return WALL_MS;
}

static const struct quo_env_ops env_ops = {.mono_us = mono_us, .wall_ms = wall_ms};

static void assert_has(const struct quo_text *text, const char *line)
{
    if (strstr(text->data, line) == NULL)
        fail_msg("missing: %s", line);
}

TEST(loops_are_summed)
{
    static struct quo_map map = {.node_count = 1,
                                 .nodes = {{.replica = 0xab, .port = 1, .name = "node-1"}}};
    static struct quo_node_clocks clocks;
    struct quo_env env = {.ops = &env_ops};
    struct quo_http_sources sources = {.build = "7.0+gabc", .loops = 2, .clocks = &clocks};
    struct quo_text text = {0};

    for (size_t i = 0; i < 2; i++) {
        sources.at[i].service = &service[i];
        sources.at[i].net = &net[i];
        sources.at[i].http = &http[i];
        quo_count(&service[i].hedges, 1 + i);
        quo_count(&service[i].verdicts[1][QUO_LEVEL_ALL][QUO_VERDICT_WRITTEN], 5);
        quo_count(&service[i].verdicts[0][QUO_LEVEL_QUORUM][QUO_VERDICT_TIMEOUT], 7);
        quo_histogram_record(&service[i].latency[0][QUO_LEVEL_STRONG], 300);
        quo_count(&service[i].verdicts[1][QUO_LEVEL_STRONG][QUO_VERDICT_DECLINED], 1);
        quo_count(&service[i].warm_hits, 2);
        quo_count(&service[i].replays, 1 + i);
        quo_count(&service[i].scan_verdicts[QUO_VERDICT_FOUND], 6);
        quo_count(&service[i].scan_items, 50);
        quo_histogram_record(&service[i].scan_latency, 300);
        quo_count(&net[i].frames_in, 100);
        quo_count(&http[i].accepted, 10);
        quo_count(&http[i].closed, 4);
        quo_count(&http[i].requests, 30);
        quo_count(&http[i].cancelled, 3);
        quo_count(&http[i].lacking, 5 + i);
        quo_count(&http[i].responses[504], 2);
        quo_count(&http[i].floods[QUO_FLOOD_RESETS], 1);
    }
    atomic_store(&service[1].node_up[0], 1);
    quo_node_clocks_record_time(&clocks, 0, WALL_MS - 3600250, MONO_US);
    quo_http_render_metrics(&sources, &map, &env, &text);
    assert_false(text.failed);
    assert_has(&text, "\nquo_node_connections{node=\"node-1\",replica=\"00000000000000ab\"} 1\n");
    assert_has(&text,
               "\nquo_node_clock_offset_seconds{node=\"node-1\",replica=\"00000000000000ab\"} "
               "-3600.250\n");
    assert_has(&text, "\nquo_build_info{release=\"" QUO_RELEASE "\",build=\"7.0+gabc\"} 1\n");
    assert_has(&text, "\nquo_hedges_total 3\n");
    assert_has(&text, "\nquo_requests_total{op=\"write\",level=\"all\",verdict=\"written\"} 10\n");
    assert_has(&text,
               "\nquo_requests_total{op=\"read\",level=\"quorum\",verdict=\"timeout\"} 14\n");
    assert_has(&text, "\nquo_request_duration_seconds_count{op=\"read\",level=\"strong\"} 2\n");
    assert_has(&text,
               "\nquo_requests_total{op=\"write\",level=\"strong\",verdict=\"declined\"} 2\n");
    assert_has(&text, "\nquo_consensus_warm_hits_total 4\n");
    assert_has(&text, "\nquo_consensus_replays_total 3\n");
    assert_null(strstr(text.data, "op=\"read\",level=\"strong\",verdict=\"declined\""));
    assert_null(strstr(text.data, "op=\"write\",level=\"strong\",verdict=\"found\""));
    assert_has(&text, "\nquo_scans_total{verdict=\"found\"} 12\n");
    assert_has(&text, "\nquo_scans_total{verdict=\"timeout\"} 0\n");
    assert_has(&text, "\nquo_scan_keys_total 100\n");
    assert_has(&text, "\nquo_scan_duration_seconds_count 2\n");
    assert_has(&text, "\nquo_peer_frames_in_total 200\n");
    assert_has(&text, "\nquo_http_connections_accepted_total 20\n");
    assert_has(&text, "\nquo_http_connections 12\n");
    assert_has(&text, "\nquo_http_requests_waiting 50\n");
    assert_has(&text, "\nquo_partitions_lacking_quorum 6\n");
    assert_has(&text, "\nquo_http_responses_total{code=\"504\"} 4\n");
    assert_has(&text, "\nquo_http_floods_total{kind=\"resets\"} 2\n");
    assert_has(&text, "\nquo_http_floods_total{kind=\"bodies\"} 0\n");
    assert_has(&text, "\nprocess_resident_memory_bytes ");
    assert_null(strstr(text.data, "verdict=\"written\",op=\"read\""));
    quo_text_free(&text);
}

TEST(each_node_has_its_lines)
{
    static struct quo_map map = {
        .node_count = 2,
        .nodes = {{.replica = 0xab, .port = 1, .name = "a"}, {.replica = 0xcd, .name = "left"}}};
    static struct quo_node_clocks clocks;
    struct quo_env env = {.ops = &env_ops};
    const struct quo_http_sources sources = {.build = "", .clocks = &clocks};
    struct quo_text text = {0};

    quo_http_render_metrics(&sources, &map, &env, &text);
    assert_has(&text, "\nquo_node_up{node=\"a\",replica=\"00000000000000ab\"} 0\n");
    assert_null(strstr(text.data, "node=\"left\""));
    quo_text_free(&text);
}

TEST(each_namespace_has_its_line)
{
    static struct quo_map map = {.namespace_count = 1,
                                 .namespaces = {{.name = "prices", .n = 3, .rs = 1, .ws = 3}}};
    static struct quo_node_clocks clocks;
    struct quo_env env = {.ops = &env_ops};
    const struct quo_http_sources sources = {
        .build = "",
        .clocks = &clocks,
        .loops = 2,
        .at = {{&service[0], &net[0], &http[0]}, {&service[1], &net[1], &http[1]}}};
    struct quo_text text = {0};

    atomic_store(&http[0].below[3][3], 3);
    atomic_store(&http[1].below[3][3], 4);
    atomic_store(&http[1].below[3][2], 5);
    quo_http_render_metrics(&sources, &map, &env, &text);
    assert_has(&text, "\nquo_namespace_partitions_lacking_quorum{namespace=\"prices\"} 4\n");
    quo_text_free(&text);
}
