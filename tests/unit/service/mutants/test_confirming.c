/* What a proxy does after it has shown a session something that only one replica may have. */
#include "tests/unit/service/collection_world.h"

#include "proxy/http/common/session.h"
#include "proxy/listing/names.h"
#include "proxy/service/state.h"
#include "tests/unit/service/mutants/needed.h"

#define HOME 0 /* This node is in the zone of the session's proxy. */
#define STRANGER 1
#define MINUTE_MS UINT64_C(60000)

static struct world w;
static struct quo_shared_reports reports;
static struct quo_service *service;
static struct quo_token token;
static struct cw_page page;
static uint32_t page_limit;

static int setup(void **state)
{
    (void)state;
    cw_init(&w, 1);
    quo_service_free(w.services[0].service);
    for (uint32_t i = 0; i < w.map.node_count; i++)
        w.map.nodes[i].zone[0] = (char)('a' + i);
    w.services[0].zone = "a";
    w.services[0].reports = memset(&reports, 0, sizeof reports);
    world_start(&w, 0, 0);
    service = w.services[0].service;
    token = (struct quo_token){0};
    page_limit = 500;
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    quo_mutant_planted = QUO_MUTANT_NONE;
    world_free(&w);
    return 0;
}

AROUND_EACH_TEST(setup, teardown);

static void set_distance(uint32_t us)
{
    for (uint32_t i = 0; i < WORLD_REPLICAS; i++)
        service->liveness.peers[i].distance = (struct quo_distance){us, us};
}

static void lose_node(uint64_t node)
{
    w.replicas[node].is_down = true;
    service->transport->events->on_down(service->transport->receiver, node);
}

static void append_posts(int count, bool is_only_at_home)
{
    struct cw_appended appended;

    w.replicas[1].is_down = w.replicas[2].is_down = is_only_at_home;
    while (count-- > 0) {
        cw_append(&w, STRANGER, "post", 0, QUO_LEVEL_EVENTUAL, &appended);
        world_run(&w);
        assert_int_equal(appended.verdict, QUO_VERDICT_WRITTEN);
    }
    w.replicas[1].is_down = w.replicas[2].is_down = false;
}

static void begin_page(uint32_t distance_us)
{
    struct quo_page_request request = {.ns = w.map.namespaces,
                                       .name = quo_slice_of("t"),
                                       .limit = page_limit,
                                       .consistency = cw_want(&w, QUO_LEVEL_SESSION, false)};

    set_distance(distance_us);
    quo_session_apply_to_job(&token, request.ns, &request.consistency);
    page.calls = 0;
    assert_int_equal(quo_service_page(service, &request, cw_on_page, &page, &page.job), QUO_OK);
    world_end_turn(&w);
}

/* Returns as soon as the page is there, so nothing has happened in the background yet. */
static void await_page(void)
{
    while (page.calls == 0) {
        if (w.count > 0)
            world_deliver(&w, 0);
        else
            world_wait(&w, 1);
    }
    assert_int_equal(page.verdict, QUO_VERDICT_FOUND);
    quo_session_record_page(&token, page.verdict, &page.receipt);
}

static void read_page(uint32_t distance_us)
{
    begin_page(distance_us);
    await_page();
}

static void read_local_page(void)
{
    read_page(30000);
}

static bool is_firm_after(uint32_t ms)
{
    world_pass(&w, ms);
    (void)quo_service_relieve_token(service, &token);
    return !quo_token_is_weak(&token);
}

TEST(one_scan_confirms_a_local_page_for_all_who_read_it)
{
    append_posts(20, false);
    read_local_page();
    assert_int_equal(page.receipt.replies, 1);
    assert_false(is_firm_after(0));
    assert_int_not_equal(service->windows.of[0].background, 0);
    assert_int_equal(service->windows.used, 0);
    assert_true(is_firm_after(50));
    token = (struct quo_token){0};
    read_local_page();
    assert_true(is_firm_after(0));
    assert_int_equal(WORLD_COUNTED(&w, 0, confirm_scans), 1);
    assert_int_equal(WORLD_COUNTED(&w, 0, confirm_reads), 0);
    assert_int_equal(WORLD_COUNTED(&w, 0, scan_verdicts[QUO_VERDICT_FOUND]), 2);
    assert_int_equal(service->windows.of[0].background, 0);
}

TEST(with_a_near_quorum_a_page_is_firm_when_it_is_answered)
{
    append_posts(2, true);
    read_page(100);
    assert_int_equal(page.count, 2);
    assert_false(quo_token_is_weak(&token));
    assert_true(w.replicas[1].count >= 2 || w.replicas[2].count >= 2);
    quo_mutant_planted = QUO_MUTANT_PAGE_LEFT_WEAK;
    append_posts(1, true);
    read_page(100);
    assert_true(quo_token_is_weak(&token));
}

static void delete_new_post(void)
{
    struct cw_appended appended;
    struct kept_answer deleted = {.calls = 0};
    struct quo_job *job;

    cw_append(&w, STRANGER, "post", 0, QUO_LEVEL_ALL, &appended);
    world_run(&w);
    const struct quo_entry_request request = {.is_delete = true,
                                              .ns = w.map.namespaces,
                                              .name = quo_slice_of("t"),
                                              .id = appended.id,
                                              .consistency = cw_want(&w, QUO_LEVEL_ALL, true)};
    assert_int_equal(quo_service_get_or_delete_entry(w.services[STRANGER].service, &request,
                                                     keep_answer, &deleted, &job),
                     QUO_OK);
    world_run(&w);
    assert_int_equal(deleted.calls, 1);
}

static bool is_new_session_weak_after_page(void)
{
    token = (struct quo_token){0};
    page_limit = 1;
    read_page(100);
    return quo_token_is_weak(&token);
}

TEST(replicas_that_leave_deletes_out_become_the_holders_unless_all_have_answered)
{
    for (int i = 0; i < 300; i++)
        delete_new_post();
    assert_false(is_new_session_weak_after_page());
    assert_int_equal(page.receipt.replies, 3);
    /* A replica that is silent does not fail the page. */
    w.replicas[2].is_down = true;
    assert_true(is_new_session_weak_after_page());
    assert_int_equal(page.receipt.replies, 2);
    lose_node(2);
    EXPECT_ONLY_WITHOUT(QUO_MUTANT_QUORUM_LEAVES_OUT_FIRMLY, is_new_session_weak_after_page());
}

static void on_names(void *context, const struct quo_list_answer *names)
{
    (void)context;
    page.calls++;
    page.verdict = names->verdict;
    page.receipt = names->receipt;
}

static bool is_new_session_weak_after_names(void)
{
    const struct quo_list_request request = {.ns = w.map.namespaces,
                                             .collection = QUO_COLLECTION_TIMELINE,
                                             .limit = 10,
                                             .consistency = cw_want(&w, QUO_LEVEL_SESSION, false)};

    token = (struct quo_token){0};
    page.calls = 0;
    assert_int_equal(
        quo_service_list_collection_names(service, &request, on_names, NULL, &page.job), QUO_OK);
    await_page();
    return quo_token_is_weak(&token);
}

TEST(nodes_that_list_names_become_the_holders_unless_all_have_answered)
{
    delete_new_post();
    assert_false(is_new_session_weak_after_names());
    lose_node(2);
    EXPECT_ONLY_WITHOUT(QUO_MUTANT_NAMES_LEFT_OUT_FIRMLY, is_new_session_weak_after_names());
    /* The session can still do without the node that is down. */
    assert_true(is_new_session_weak_after_names());
    read_page(100);
}

TEST(a_page_does_without_a_home_that_is_silent)
{
    append_posts(1, false);
    read_local_page();
    assert_true(is_firm_after(200));
    w.replicas[HOME].is_down = true;
    read_local_page();
    assert_int_equal(page.count, 1);
    assert_int_equal(page.receipt.replies, 2);
}

TEST(a_page_waits_for_its_home_if_no_other_replica_can_answer_in_time)
{
    read_local_page();
    begin_page(w.map.namespaces[0].timeout_ms * 1000);
    world_wait(&w, w.map.namespaces[0].timeout_ms / 2);
    await_page();
    assert_int_equal(page.receipt.replies, 1);
}

/* The session is away, and a post arrives between the replies of its home and of the far replica.
 */
static void read_page_beside_a_post(bool does_home_stall)
{
    quo_token_cover(&token, 1, true, 0);
    begin_page(30000);
    const struct world_frame far = world_take(&w, w.count - 1);
    assert_int_equal(far.type, QUO_MESSAGE_SCAN);
    append_posts(1, false);
    w.replicas[HOME].is_down = does_home_stall;
    world_arrive(&w, &far);
    await_page();
    assert_int_equal(page.count, 1);
    assert_int_equal(page.receipt.replies, 2);
}

TEST(a_post_that_is_under_way_does_not_keep_a_session_from_home)
{
    read_page_beside_a_post(false);
    assert_int_equal(page.receipt.placement, service->liveness.placement);
}

TEST(a_page_does_not_need_the_second_reply_of_its_home)
{
    read_page_beside_a_post(true);
    assert_int_equal(page.receipt.placement, 0);
}

/* Returns the cost of the reads that begin at once for a page which no scan can confirm. */
static uint64_t confirm_long_page(void)
{
    append_posts(200, true);
    read_local_page();
    world_wait(&w, 100);
    const uint64_t cost = service->windows.of[0].background;
    assert_int_equal(service->windows.of[0].requests, 0);
    assert_true(is_firm_after(100));
    assert_int_equal(service->windows.of[0].background, 0);
    assert_int_equal(WORLD_COUNTED(&w, 0, verdicts[0][QUO_LEVEL_STRONG][QUO_VERDICT_FOUND]), 0);
    return cost;
}

TEST(a_full_window_holds_no_confirming_read_back)
{
    quo_windows_reserve_room(&service->windows,
                             &(struct quo_fair_item){.flow = 1, .cost = 1u << 24});
    assert_true(confirm_long_page() >= 200 * QUO_COST_REQUEST);
}

TEST(beside_another_namespace_only_a_few_reads_run_but_all_get_their_turn)
{
    service->windows.shared_until_us = UINT64_MAX;
    assert_in_range(confirm_long_page(), 1, 32 * QUO_COST_REQUEST);
}

TEST(congested_nodes_get_only_a_few_reads_and_no_second_scan)
{
    service->windows.of[0].shrunk_us = quo_mono_us(service->env);
    append_posts(300, true);
    quo_windows_count_background(&service->windows, 0, 1, 1);
    read_local_page();
    world_wait(&w, 100);
    assert_in_range(service->windows.of[0].background, 2, 32 * QUO_COST_REQUEST);
    assert_true(is_firm_after(200));
    assert_int_equal(WORLD_COUNTED(&w, 0, confirm_scans), 0);
}

static void acknowledge_reports(uint64_t node)
{
    const struct quo_msg_confirmed message = {.known = reports.stamper.table.revision};
    uint8_t body[32];
    const struct quo_frame frame = {QUO_MESSAGE_CONFIRMED, 0,
                                    quo_slice(body, quo_msg_confirmed_size(&message))};

    quo_msg_confirmed_encode(&message, body);
    service->transport->events->on_frame(service->transport->receiver, node, &frame);
}

TEST(a_request_waits_only_for_a_report_that_is_due)
{
    append_posts(1, true);
    read_local_page();
    assert_false(quo_service_relieve_token(service, &token));
    lose_node(HOME);
    assert_true(quo_service_relieve_token(service, &token));
    assert_false(is_firm_after(1600));
    acknowledge_reports(1);
    acknowledge_reports(1);
    assert_true(quo_service_relieve_token(service, &token));
    acknowledge_reports(2);
    assert_false(quo_service_relieve_token(service, &token));
    assert_true(WORLD_COUNTED(&w, 0, unconfirmed_us) > 1500000);
    assert_true(WORLD_COUNTED(&w, 0, confirm_failures) > 0);
}

TEST(a_proxy_stops_once_the_nodes_have_its_last_report)
{
    assert_true(quo_service_finish_confirming(service));
    append_posts(1, true);
    read_local_page();
    assert_true(is_firm_after(200));
    for (uint64_t node = 0; node < WORLD_REPLICAS; node++) {
        assert_false(quo_service_finish_confirming(service));
        acknowledge_reports(node);
    }
    assert_true(quo_service_finish_confirming(service));
}

TEST(a_proxy_that_cannot_confirm_stops_after_two_seconds)
{
    append_posts(1, true);
    read_local_page();
    w.replicas[1].is_down = w.replicas[2].is_down = true;
    assert_false(quo_service_finish_confirming(service));
    world_pass(&w, 2000);
    assert_true(quo_service_finish_confirming(service));
    world_pass(&w, 1000);
    assert_int_equal(quo_service_in_flight(service), 0);
}

/* The token goes to a client and back first. */
static bool is_at_home_by(uint64_t equal_ms)
{
    const struct quo_token_secret secret = {.size = 16};
    char text[QUO_TOKEN_TEXT_MAX + 1];
    struct quo_token back;

    assert_int_equal(quo_token_encode(&token, &secret, text), QUO_OK);
    assert_int_equal(quo_token_decode(quo_slice_of(text), &secret, &back), QUO_OK);
    quo_token_make_firm(&back, equal_ms, equal_ms + 1);
    return back.low_away == 0;
}

TEST(a_session_comes_home_once_all_replicas_have_been_equal)
{
    quo_token_cover(&token, 1, true, 7);
    for (uint64_t minute = 30000000; minute < 30000130; minute++) {
        const uint64_t at_ms = minute * MINUTE_MS, end_ms = at_ms + MINUTE_MS + QUO_SKEW_MAX_MS;

        quo_token_cover(&token, 1, true, minute % 2 * minute);
        assert_false(is_at_home_by(end_ms + 1));
        quo_token_stamp(&token, at_ms);
        assert_false(is_at_home_by(at_ms - MINUTE_MS));
        assert_false(is_at_home_by(end_ms));
        assert_true(is_at_home_by(end_ms + 1));
    }
    quo_mutant_planted = QUO_MUTANT_AWAY_ENDS_EARLY;
    assert_true(is_at_home_by(0));
}
