/* These tests check how a proxy takes, lists and reads snapshots (api/protocol/snapshots.md). */
#include "proxy/listing/list.h"
#include "quorate/scan.h"
#include "tests/unit/service/scripted_nodes.h"

static const struct quo_slice nothing;
static struct quo_snapshot_answer found;

AROUND_EACH_TEST(start_nodes, stop_nodes);

static void keep_found(void *context, const struct quo_snapshot_answer *answer)
{
    ++*(int *)context;
    found = *answer;
}

static struct quo_job *request_step(enum quo_snapshot_step step, uint32_t timeout_ms)
{
    const struct quo_snapshot_request request = {.step = step,
                                                 .quorums =
                                                     quo_quorums_of_namespace(f.map.namespaces),
                                                 .timeout_ms = timeout_ms};
    struct quo_job *job = NULL;

    quo_hedge_observe(&f.service->phases, 100); /* Near nodes get the least patience. */
    a.calls = 0;
    assert_int_equal(
        quo_service_submit_snapshot_request(f.service, &request, keep_found, &a.calls, &job),
        QUO_OK);
    expect_step(step, "0123");
    return job;
}

static void expect_found(enum quo_status status, uint32_t count)
{
    assert_int_equal(a.calls, 1);
    assert_int_equal(found.status, status);
    assert_int_equal(found.count, count);
    fake_expect_nothing(&f);
}

/* Node 3 is silent, and node 2 is the fastest. */
static void take_snapshot(const char *dropping, const char *keeping)
{
    answer_step("012", QUO_OK, nothing);
    pass_ms(25);
    expect_step(QUO_SNAPSHOT_END, "3");
    expect_step(QUO_SNAPSHOT_RESUME, "012");
    answer_step("2", QUO_OK, read_set_of(QUO_MEMBER(2)));
    answer_step("1", QUO_OK, read_set_of(QUO_MEMBER(1)));
    answer_step("0", QUO_OK, read_set_of(QUO_MEMBER(0)));
    expect_step(QUO_SNAPSHOT_END, dropping);
    expect_step(QUO_SNAPSHOT_KEEP, keeping);
    answer_step(keeping, QUO_OK, nothing);
}

TEST(the_nodes_that_answer_and_stay_keep_a_snapshot_unless_its_client_has_left)
{
    request_step(QUO_SNAPSHOT_PAUSE, 1000);
    take_snapshot("3", "012");
    expect_found(QUO_OK, 1);
    assert_int_equal(COUNTED(snapshots_taken), 1);
    f.map.nodes[2].leaving = true;
    quo_begun_abandon(f.service,
                      &(struct quo_begun){.job = request_step(QUO_SNAPSHOT_PAUSE, 1000)});
    take_snapshot("23", "01");
    expect_step(QUO_SNAPSHOT_END, "0123");
    assert_int_equal(a.calls, 0);
    assert_int_equal(COUNTED(abandoned), 1);
}

TEST(each_attempt_has_twice_the_patience_until_attempts_or_time_run_out)
{
    static const uint32_t patience_ms[] = {25, 50, 100, 200, 300, 300, 300};

    request_step(QUO_SNAPSHOT_PAUSE, 60000);
    for (size_t i = 0; i < QUO_COUNT(patience_ms); i++) {
        expect_step(QUO_SNAPSHOT_PAUSE, i > 0 ? "0123" : "");
        pass_ms(patience_ms[i] - 1);
        fake_expect_nothing(&f);
        pass_ms(1);
        expect_step(QUO_SNAPSHOT_END, "0123");
        pass_ms(patience_ms[i]);
    }
    expect_found(QUO_UNAVAILABLE, 0);
    assert_int_equal(COUNTED(snapshot_pauses), 7);
    request_step(QUO_SNAPSHOT_PAUSE, 25);
    answer_step("0123", QUO_OK, nothing);
    expect_step(QUO_SNAPSHOT_RESUME, "0123");
    answer_step("0", QUO_OK, read_set_of(QUO_MEMBER(0)));
    answer_step("123", QUO_GONE, read_set_of(QUO_MEMBER(1)));
    expect_step(QUO_SNAPSHOT_END, "0123");
    expect_found(QUO_UNAVAILABLE, 0);
}

TEST(nodes_that_are_full_get_no_second_attempt)
{
    request_step(QUO_SNAPSHOT_PAUSE, 1000);
    answer_step("0123", QUO_TOO_LARGE, nothing);
    expect_step(QUO_SNAPSHOT_END, "0123");
    expect_found(QUO_TOO_LARGE, 0);
}

TEST(a_listing_is_sorted_and_limited_and_shows_the_shortest_time_left)
{
    uint8_t items[QUO_COUNT(found.items) + 1][QUO_SNAPSHOT_ITEM_SIZE];

    request_step(QUO_SNAPSHOT_LIST, 1000);
    for (uint32_t i = 0; i < QUO_COUNT(items); i++) {
        /* Each group of four is in reverse order. */
        quo_version_encode(AT_MS(1 + (i ^ 3)), items[i]);
        quo_put_u32(items[i] + QUO_VERSION_SIZE, 500);
    }
    answer_step("02", QUO_OK, quo_slice(items, sizeof items));
    quo_put_u32(items[0] + QUO_VERSION_SIZE, 70);
    answer_step("1", QUO_OK, quo_slice(items, sizeof items[0]));
    pass_ms(1000);
    expect_found(QUO_OK, QUO_COUNT(found.items));
    for (uint32_t i = 0; i < found.count; i++) {
        assert_int_equal(quo_version_ms(found.items[i].id), i + 1);
        assert_int_equal(found.items[i].left_ms, i == 3 ? 70 : 500);
    }
    request_step(QUO_SNAPSHOT_END, 1000);
    pass_ms(1000);
    expect_found(QUO_UNAVAILABLE, 0);
}

/* The value was written at this time, and lives for 100 ms. With 0 there is none. */
static void answer_value(enum quo_status status, uint32_t ms)
{
    const struct quo_record record = {
        .flags = QUO_RECORD_BLIND | QUO_RECORD_EXPIRES, .version = AT_MS(ms), .ttl_ms = 100};

    answer_read(QUO_MESSAGE_AS_OF, quo_slice_of("key"), status, ms != 0 ? &record : NULL);
}

TEST(a_read_shows_the_newest_record_as_of_the_snapshots_time)
{
    static const struct {
        uint32_t first, second, acks, left_ms;
    } cases[] = {{950, 950, 2, 50}, {950, 960, 1, 60}, {960, 950, 1, 60},
                 {0, 901, 1, 1},    {900, 900, 2, 0},  {0, 0, 0, 0}};
    const struct quo_receipt *receipt = &a.response.receipt;

    for (size_t i = 0; i < QUO_COUNT(cases); i++) {
        read_as_of(1000);
        if (i == 0)
            open_snapshot(QUO_MEMBER(1) | QUO_MEMBER(2));
        answer_value(QUO_OK, cases[i].first);
        pass_ms(1000);
        answer_value(QUO_OK, cases[i].second);
        expect_verdict(cases[i].left_ms > 0 ? QUO_VERDICT_FOUND : QUO_VERDICT_ABSENT, QUO_OK);
        assert_int_equal(a.response.left_ms, cases[i].left_ms);
        assert_int_equal(quo_version_ms(receipt->version),
                         QUO_MAX(cases[i].first, cases[i].second));
        assert_true(receipt->acks == cases[i].acks && receipt->disk == cases[i].acks);
        assert_int_equal(receipt->stable, cases[i].acks == 2);
        assert_true(receipt->answered[0] == 102 && receipt->answered[1] == 103);
        assert_true(receipt->epoch == 1 && receipt->took_us == 1000000);
    }
}

static void count_listed_keys(void *context, const struct quo_list_answer *answer)
{
    assert_int_equal(answer->verdict, QUO_VERDICT_FOUND);
    assert_true(answer->more);
    assert_int_equal(answer->after.data[0], answer->count);
    *(uint32_t *)context = answer->count;
}

/* The keys are single bytes, counted from 1. */
static void answer_page(bool is_sorted, uint8_t count)
{
    const struct fake_frame frame = fake_next(&f, QUO_MESSAGE_AS_OF);
    const struct quo_record record = {.version = AT_MS(950), .changed = AT_MS(950)};
    uint8_t bytes[8192];
    size_t len = 0;

    for (uint8_t key = 1; key <= count; key++) {
        struct quo_scan_item item;

        quo_scan_item_of(quo_slice(&key, 1), &record, &item);
        quo_scan_item_encode(&item, bytes + len);
        len += quo_scan_item_size(&item);
    }
    if (is_sorted)
        DELIVER_MESSAGE(&f.transport, frame.peer, frame.id, LISTED, listed,
                        .items = quo_slice(bytes, len));
    else
        DELIVER_MESSAGE(&f.transport, frame.peer, frame.id, SCANNED, scanned,
                        .items = quo_slice(bytes, len));
}

TEST(a_page_ends_before_it_needs_too_many_separate_reads)
{
    const struct quo_record record = {.version = AT_MS(950), .changed = AT_MS(950)};
    struct quo_list_request request = {
        .ns = &f.map.namespaces[1],
        .limit = 1000,
        .consistency = fake_request(&f, QUO_REQUEST_GET, "key", QUO_LEVEL_QUORUM).consistency};
    struct quo_job *job;

    request.consistency.snapshot = AT_MS(1000);
    for (int is_sorted = 0; is_sorted < 2; is_sorted++) {
        uint32_t count = 0;

        assert_int_equal((is_sorted ? quo_service_list_sorted : quo_service_list)(
                             f.service, &request, 0, count_listed_keys, &count, &job),
                         QUO_OK);
        pass_ms(0);
        if (!is_sorted)
            open_snapshot(QUO_MEMBER(1) | QUO_MEMBER(2));
        answer_page(is_sorted, QUO_LIST_READS_MAX + 10);
        answer_page(is_sorted, 0);
        for (uint32_t i = 0; i < 2 * QUO_LIST_READS_MAX; i++) {
            const uint8_t key = (uint8_t)(1 + i / 2);

            pass_ms(0);
            answer_read(QUO_MESSAGE_AS_OF, quo_slice(&key, 1), QUO_OK, &record);
        }
        assert_int_equal(count, QUO_LIST_READS_MAX);
    }
}

TEST(a_read_needs_every_counted_replica)
{
    read_as_of(1000);
    open_snapshot(QUO_MEMBER(0) | QUO_MEMBER(1) | QUO_MEMBER(2));
    answer_value(QUO_GONE, 0);
    answer_value(QUO_BUSY, 0);
    answer_value(QUO_OK, 950);
    expect_verdict(QUO_VERDICT_REFUSED, QUO_GONE);
    assert_true(quo_version_is_none(a.response.record.version));
    assert_true(a.response.receipt.need == 3 && a.response.receipt.missing_count == 2);
    read_as_of(1000);
    for (int i = 0; i < 3; i++)
        answer_value((enum quo_status)250, 0); /* No release knows this status. */
    expect_verdict(QUO_VERDICT_REFUSED, QUO_CORRUPT);
    read_as_of(1000);
    pass_ms(1001);
    expect_verdict(QUO_VERDICT_TIMEOUT, QUO_OK);
    f.refuse[0] = f.refuse[1] = f.refuse[2] = QUO_UNAVAILABLE;
    read_as_of(1000);
    expect_verdict(QUO_VERDICT_UNAVAILABLE, QUO_OK);
    f.map.nodes[1].port = 0;
    read_as_of(1000);
    expect_verdict(QUO_VERDICT_REFUSED, QUO_GONE);
}

TEST(a_snapshot_is_gone_once_most_nodes_lack_it)
{
    for (int is_gone = 0; is_gone < 2; is_gone++) {
        read_as_of(1000);
        expect_step(QUO_SNAPSHOT_OPEN, "0123");
        answer_step(is_gone ? "012" : "01", QUO_GONE, nothing);
        pass_ms(1000);
        expect_verdict(is_gone ? QUO_VERDICT_REFUSED : QUO_VERDICT_UNAVAILABLE,
                       is_gone ? QUO_GONE : QUO_OK);
    }
}

/* Only one replica is counted, so a snapshot that is still valid lacks a quorum. */
TEST(a_growth_that_has_ended_since_ends_a_snapshot)
{
    static const struct {
        struct quo_growth then, now; /* namespace, map needed, old n, new n */
        uint32_t epoch;
        enum quo_status refusal;
    } cases[] = {
        {{1, 1, 2, 3}, {1, 1, 2, 3}, 2, QUO_NOT_FOUND},
        {{1, 1, 0, 3}, {1, 1, 0, 3}, 2, QUO_NOT_FOUND},
        {{1, 1, 2, 3}, {1, 1, 0, 3}, 1, QUO_NOT_FOUND},
        {{1, 1, 2, 3}, {1, 1, 0, 3}, 2, QUO_GONE},
        {{1, 1, 0, 2}, {1, 1, 0, 3}, 2, QUO_GONE},
        {{1, 1, 0, 3}, {2, 1, 0, 3}, 2, QUO_GONE},
        {{1, 1, 0, 3}, {2, 2, 2, 3}, 2, QUO_GONE},
        {{1, 2, 0, 3}, {0}, 1, QUO_OK},
    };

    for (uint32_t i = 0; i < QUO_COUNT(cases); i++) {
        entry_then.growth = cases[i].then;
        f.map.entries[0].growth = cases[i].now;
        f.map.entries[0].epoch = cases[i].epoch;
        read_as_of(1000 + i);
        open_snapshot(QUO_MEMBER(0));
        expect_verdict(cases[i].refusal != QUO_OK ? QUO_VERDICT_REFUSED : QUO_VERDICT_UNAVAILABLE,
                       cases[i].refusal);
    }
}

TEST(a_snapshot_in_use_is_renewed_and_stays_open_beside_many_others)
{
    for (uint32_t i = 0; i < 2 * QUO_SNAPSHOTS_MAX; i++) {
        read_as_of(1000 + i);
        open_snapshot(QUO_MEMBER(0));
        pass_ms(5000);
        read_as_of(1000);
        expect_step(QUO_SNAPSHOT_RENEW, i % 2 == 1 ? "0123" : "");
        fake_expect_nothing(&f);
    }
}

TEST(only_the_read_whose_client_has_left_goes_unanswered)
{
    const struct quo_begun first = {.ticket = read_as_of(1000)};

    read_as_of(1000);
    quo_begun_abandon(f.service, &first);
    open_snapshot(QUO_MEMBER(0));
    assert_int_equal(a.calls, 0);
    open_snapshot(QUO_MEMBER(0));
    assert_int_equal(a.calls, 1);
}
