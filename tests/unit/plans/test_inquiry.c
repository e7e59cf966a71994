/* These tests check what a proxy asks nodes for a plan: their progress, what a loss would cost, and
 * sizes. */
#include "proxy/cluster/inquiry.h"
#include "tests/unit/plans/nodes.h"

AROUND_EACH_TEST(nodes_setup, nodes_teardown);

static struct quo_inquiry inquiry;
static struct quo_move_reports reports;

static void count_call(void *context)
{
    (void)context;
    calls++;
}

static void report_pages(uint32_t from, const uint32_t next[4])
{
    for (uint64_t node = 0; node < 4; node++) {
        assert_int_equal(quo_get_u32(expect_request(QUO_MESSAGE_MOVES, node).data), from);
        REPLY(MOVING, moving, .epoch = 1, .next = next[node]);
    }
}

TEST(the_next_page_begins_where_the_shortest_report_ended)
{
    fake_start(&f, 0, 0);
    quo_inquiry_ask_about_moves(&inquiry, f.service, &f.map, count_call, NULL);
    report_pages(0, (uint32_t[]){7, 5, 9, 0});
    /* A new inquiry abandons the one under way, and begins with the first page. */
    quo_inquiry_ask_about_moves(&inquiry, f.service, &f.map, count_call, NULL);
    report_pages(5, (uint32_t[4]){0});
    report_pages(0, (uint32_t[]){0, 0, 0, 3});
    report_pages(3, (uint32_t[]){0, 0, 2, 3});
    assert_int_equal(calls, 1);
    quo_inquiry_ask_about_moves(&inquiry, f.service, &f.map, count_call, NULL);
    for (uint32_t page = 0; page < 100 && calls == 1; page++)
        report_pages(page, (uint32_t[4]){page + 1});
    fake_expect_nothing(&f); /* Endless pages are given up. */
    quo_inquiry_free(&inquiry);
}

TEST(nodes_that_cannot_take_part_are_told_apart)
{
    f.map.epoch = 5;
    f.map.nodes[2].leaving = true;
    fake_start(&f, 0, 0);
    quo_inquiry_ask_about_moves(&inquiry, f.service, &f.map, count_call, NULL);
    expect_request(QUO_MESSAGE_MOVES, 0);
    REPLY(MOVING, moving, .status = QUO_BUSY, .epoch = 4, .digest = 9);
    expect_request(QUO_MESSAGE_MOVES, 1);
    REPLY(MOVING, moving, .status = QUO_BUSY);
    expect_request(QUO_MESSAGE_MOVES, 2);
    REPLY(REPLY, reply, .status = QUO_MALFORMED);
    expect_request(QUO_MESSAGE_MOVES, 3);
    REPLY(MOVING, moving, .epoch = 5, .digest = 9); /* This is another map of the same epoch. */
    assert_int_equal(calls, 1);
    quo_inquiry_make_move_reports(&inquiry, &f.map, &reports);
    for (int i = 0; i < 4; i++) {
        assert_int_equal(inquiry.nodes[i].catches_up, i == 0);
        assert_int_equal(inquiry.nodes[i].is_starting, i == 1);
        assert_int_equal(reports.nodes[i].answers, i == 3);
        assert_int_equal(reports.nodes[i].epoch, i == 0 ? 4 : 0);
    }
    quo_inquiry_free(&inquiry);
}

TEST(only_a_given_up_node_without_the_plans_map_counts_as_silent)
{
    f.map.nodes[0].leaving = f.map.nodes[1].leaving = true;
    fake_start(&f, 0, 0);
    for (int accepts_loss = 0; accepts_loss <= 1; accepts_loss++) {
        f.map.plan = (struct quo_map_plan){.id = 5, .accept_loss = accepts_loss};
        quo_inquiry_ask_about_moves(&inquiry, f.service, &f.map, count_call, NULL);
        for (uint64_t node = 0; node < 4; node++) {
            expect_request(QUO_MESSAGE_MOVES, node);
            REPLY(MOVING, moving, .epoch = node == 1 ? 5 : 4);
        }
        for (uint64_t node = 0; node < 4; node++) {
            assert_int_equal(inquiry.nodes[node].answers, node > 0 || !accepts_loss);
            if (f.map.nodes[node].leaving && inquiry.nodes[node].answers)
                expect_request(QUO_MESSAGE_DEBT, node);
        }
        quo_inquiry_free(&inquiry);
    }
}

TEST(a_leaving_node_owes_hints_unless_it_says_that_it_has_none)
{
    f.map.nodes[1].leaving = f.map.nodes[2].leaving = f.map.nodes[3].leaving = true;
    fake_start(&f, 0, 0);
    quo_inquiry_ask_about_moves(&inquiry, f.service, &f.map, count_call, NULL);
    report_pages(0, (uint32_t[4]){0});
    for (uint64_t node = 1; node < 4; node++) {
        expect_request(QUO_MESSAGE_DEBT, node);
        REPLY(DEBTS, debts, .status = node == 2 ? QUO_BUSY : QUO_OK,
              .hints = quo_slice("h", node == 3));
    }
    assert_int_equal(calls, 1);
    quo_inquiry_make_move_reports(&inquiry, &f.map, &reports);
    for (int i = 0; i < 4; i++)
        assert_int_equal(reports.nodes[i].owes, i >= 2);
    /* Meanwhile a newer map lets the node leave that was not asked. */
    static struct quo_map newer;
    quo_map_copy(&newer, &f.map);
    newer.nodes[0].leaving = true;
    quo_inquiry_make_move_reports(&inquiry, &newer, &reports);
    assert_true(reports.nodes[0].owes);
    quo_inquiry_free(&inquiry);
}

/* With an age of 0, the node refuses to answer. */
static void report_age(uint64_t node, uint16_t partition, uint32_t ns, uint32_t age_ms)
{
    struct quo_msg_fresh fresh;

    assert_int_equal(calls, 0);
    assert_int_equal(quo_msg_fresh_decode(expect_request(QUO_MESSAGE_FRESH, node), &fresh), QUO_OK);
    assert_int_equal(fresh.partition, partition);
    assert_int_equal(fresh.ns, ns);
    REPLY(FRESHNESS, freshness, .status = age_ms != 0 ? QUO_OK : QUO_BUSY, .age_ms = age_ms);
}

/* The text must also be cut cleanly in every buffer that is too small. */
static void expect_loss(const struct quo_safety *safety, const char *expected)
{
    assert_int_equal(calls, 1);
    for (size_t size = 8; size < 200; size++) {
        char text[400] = "Loss:", cut[400] = "";
        quo_safety_describe_data_loss(safety, 60000, text, size);
        snprintf(cut, size, "Loss: %s", expected);
        assert_memory_equal(text, cut, sizeof text);
    }
}

TEST(survivors_without_a_quorum_say_how_much_they_are_sure_to_have)
{
    struct quo_safety safety;

    small_map_add_node(&f.map, 105, "node-5");
    memcpy(f.map.entries[3].replicas, (uint64_t[]){103, 104, 101}, 3 * sizeof(uint64_t));
    memcpy(f.map.entries[4].replicas, (uint64_t[]){101, 104, 105}, 3 * sizeof(uint64_t));
    memcpy(f.map.entries[5].replicas, (uint64_t[]){103, 104, 105}, 3 * sizeof(uint64_t));
    memcpy(f.map.entries[15].replicas, (uint64_t[]){103, 102, 105}, 3 * sizeof(uint64_t));
    fake_start(&f, 0, 0);
    for (uint64_t node = 2; node < 5; node++)
        lose_node(node);
    quo_safety_assess_data_loss(&safety, f.service, &f.map, count_call, NULL);
    report_age(0, 3, 1, 9000);
    report_age(0, 4, 1, 2000);
    report_age(1, 15, 1, 0);
    expect_loss(&safety, "node-1 has all that was completed before 1970-01-01T00:00:51Z. node-2 "
                         "cannot tell how much it has. Nothing is left of 1 partition.");
}

TEST(a_partition_that_a_new_replica_may_have_is_not_called_lost)
{
    struct quo_safety safety;

    f.map.partition_count = 2;
    small_map_add_node(&f.map, 105, "node-5");
    for (int i = 0; i < 2; i++)
        memcpy(f.map.entries[i].replicas, (uint64_t[]){103, 104, 105}, 3 * sizeof(uint64_t));
    f.map.entries[1].state = QUO_ENTRY_GONE;
    f.map.entries[1].n_next = 3;
    memcpy(f.map.entries[1].next, (uint64_t[]){103, 101, 102}, 3 * sizeof(uint64_t));
    fake_start(&f, 0, 0);
    for (uint64_t node = 2; node < 5; node++)
        lose_node(node);
    quo_safety_assess_data_loss(&safety, f.service, &f.map, count_call, NULL);
    expect_loss(&safety, "Only new replicas are left of 1 partition: a copy that is complete is "
                         "kept, and an unfinished one is deleted. Nothing is left of 1 partition.");
}

TEST(namespaces_with_other_quorums_are_asked_about_separately)
{
    struct quo_safety safety;

    f.map.partition_count = 1;
    f.map.namespaces[1].rs = 3;
    small_map_add_namespace(&f.map, 3, "pair", 2);
    fake_start(&f, 0, 0);
    lose_node(0);
    quo_safety_assess_data_loss(&safety, f.service, &f.map, count_call, NULL);
    report_age(1, 0, 2, 1000);
    expect_request(QUO_MESSAGE_FRESH, 2);
    lose_node(2);
    report_age(1, 0, 3, 5000);
    expect_loss(&safety, "node-2 has all that was completed before 1970-01-01T00:00:55Z. node-3 "
                         "cannot tell how much it has.");
}

static void report_size(uint64_t node, uint16_t partition, enum quo_status status)
{
    assert_int_equal(calls, 0);
    assert_int_equal(quo_get_u16(expect_request(QUO_MESSAGE_DIGEST, node).data), partition);
    REPLY(DIGESTED, digested, .status = (uint8_t)status, .bytes = 100u * partition);
}

TEST(moving_partitions_are_sampled_evenly_at_their_first_reachable_replica)
{
    static const uint16_t moving[] = {2, 3, 7, 10}, target[] = {1, 2, 4};
    struct quo_sample sample;

    f.map.plan.id = 1;
    fake_start(&f, 0, 0);
    quo_sample_ask_partition_sizes(&sample, f.service, &f.map, &f.map, count_call, NULL);
    assert_int_equal(calls, 1);
    calls = 0;
    for (size_t i = 0; i < QUO_COUNT(moving); i++)
        memcpy(f.map.wanted[moving[i]], target, sizeof target);
    quo_sample_ask_partition_sizes(&sample, f.service, &f.map, &f.map, count_call, NULL);
    report_size(0, 2, QUO_OK);
    report_size(0, 7, QUO_BUSY);
    report_size(0, 10, QUO_OK);
    assert_int_equal(calls, 1);
    calls = 0;
    assert_int_equal(sample.count, 2);
    assert_int_equal(sample.bytes, 1200);
    /* A growth copies keys in every partition. */
    f.map.plan.ns = 1;
    lose_node(0);
    quo_sample_ask_partition_sizes(&sample, f.service, &f.map, &f.map, count_call, NULL);
    for (uint16_t partition = 0; partition < 16; partition += 2)
        report_size(1, partition, QUO_OK);
    assert_int_equal(calls, 1);
}

TEST_WITH(a_plan_is_charged_for_uncompressed_bytes, NULL, NULL)
{
    struct quo_plan_size size = {
        .each = QUO_MEND_RATE, .stored = UINT64_C(300) * QUO_MEND_RATE, .copies = {100}};
    quo_sample_estimate_plan_size(&(struct quo_sample){.raw = 2 * size.stored}, 1, &size);
    assert_int_equal(size.bytes, UINT64_C(200) * QUO_MEND_RATE);
    assert_in_range(size.seconds, 200, 205);
}

TEST_WITH(a_size_is_unknown_only_if_keys_move_and_nothing_was_measured, NULL, NULL)
{
    enum { HAS_SIZE, NOTHING_MOVES, MEASURED, UNMEASURED, CASES };
    for (uint32_t i = 0; i < CASES; i++) {
        struct quo_plan_size size = {.each = i == HAS_SIZE, .copies = {i != NOTHING_MOVES}};
        quo_sample_estimate_plan_size(&(struct quo_sample){.count = i == MEASURED}, 1, &size);
        assert_int_equal(size.is_sampled, i != UNMEASURED);
    }
}
