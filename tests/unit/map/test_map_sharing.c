/* Who is asked and told of newer maps, and what is done with the answers. */
#include "tests/unit/map/sharing_bed.h"

static int set_up(void **state)
{
    (void)state;
    return set_up_one(false);
}

AROUND_EACH_TEST(set_up, tear_down);

static void pass_second(void)
{
    bed.mono_us += QUO_MAP_SHARING_US;
    assert_true(bed.sharing.timed.deadline(&bed.sharing.timed) <= bed.mono_us);
    bed.sharing.timed.expire(&bed.sharing.timed, bed.mono_us);
}

static void expect_sent(uint32_t count, uint64_t peer, uint8_t type, uint32_t epoch, bool has_text)
{
    assert_int_equal(bed.sent_count, count);
    const struct sent *last = &bed.sent[count - 1];
    assert_int_equal(last->peer, peer);
    assert_int_equal(last->type, type);
    assert_int_equal(last->epoch, epoch);
    assert_int_equal(last->text_len > 0, has_text);
}

TEST(a_newer_map_is_learned_and_told)
{
    up(0);
    expect_sent(1, 0, QUO_MESSAGE_MAP, 5, false);
    up(2);
    receive(&bed.nodes, 0, QUO_MESSAGE_MAPPED, 6, true);
    assert_int_equal(bed.offered, 1);
    assert_false(bed.in_force);
    assert_int_equal(bed.newest->map.epoch, 6);
    assert_int_equal(bed.sharing.timed.deadline(&bed.sharing.timed), 0);
    pass_second(); /* all hear of it, who can be reached */
    expect_sent(4, 2, QUO_MESSAGE_MAP, UINT32_MAX, false);
    assert_int_equal(bed.sent[2].peer, 0);
    pass_second(); /* and then one is asked at a time */
    assert_int_equal(bed.sent_count, 5);
    assert_int_equal(bed.ups, 2);
    assert_int_equal(bed.frames, 0);
}

TEST_WITH(a_proxy_follows_most_nodes, set_up_proxy, tear_down)
{
    up(0);
    up(1);
    up(2);
    receive(&bed.nodes, 0, QUO_MESSAGE_MAPPED, 9, true); /* it alone has that */
    assert_int_equal(bed.offered, 0);
    expect_sent(6, 2, QUO_MESSAGE_MAP, UINT32_MAX, false); /* all were asked at once */
    receive(&bed.nodes, 1, QUO_MESSAGE_MAPPED, 5, false);
    receive(&bed.nodes, 2, QUO_MESSAGE_MAPPED, 5, false);
    assert_int_equal(bed.offered, 0);
    receive(&bed.nodes, 2, QUO_MESSAGE_MAPPED, 9, false);
    assert_int_equal(bed.offered, 1);
    assert_true(bed.in_force);
    assert_int_equal(bed.newest->map.epoch, 9);
}

TEST_WITH(a_refused_map_does_not_block_another_of_its_epoch, set_up, tear_down)
{
    up(0);
    up(1);
    bed.takes = false;
    receive(&bed.nodes, 0, QUO_MESSAGE_MAPPED, 6, true);
    bed.takes = bed.other_host = true;
    receive(&bed.nodes, 1, QUO_MESSAGE_MAPPED, 6, true);
    assert_int_equal(bed.newest->map.epoch, 6);
}

TEST_WITH(a_proxy_forgets_the_map_of_a_node_that_has_gone, set_up_proxy, tear_down)
{
    for (uint64_t node = 0; node < 3; node++)
        up(node);
    receive(&bed.nodes, 0, QUO_MESSAGE_MAPPED, 9, true);
    bed.nodes.events->on_down(bed.nodes.receiver, 0);
    receive(&bed.nodes, 1, QUO_MESSAGE_MAPPED, 6, true);
    receive(&bed.nodes, 2, QUO_MESSAGE_MAPPED, 6, false);
    assert_int_equal(bed.newest->map.epoch, 6);
}

TEST_WITH(only_one_node_at_a_time_is_asked_for_the_text, set_up_proxy, tear_down)
{
    for (uint64_t node = 0; node < 3; node++)
        up(node);
    receive(&bed.nodes, 1, QUO_MESSAGE_MAPPED, 6, false);
    receive(&bed.nodes, 2, QUO_MESSAGE_MAPPED, 6, false);
    expect_sent(4, 1, QUO_MESSAGE_MAP, 5, false);
    bed.mono_us += QUO_MAP_SHARING_US;
    receive(&bed.nodes, 2, QUO_MESSAGE_MAPPED, 6, false);
    expect_sent(5, 2, QUO_MESSAGE_MAP, 5, false);
}

/* A file that only this proxy has read may be wrong. */
TEST_WITH(a_proxy_knows_whether_nodes_have_its_map, set_up_proxy, tear_down)
{
    up(0);
    receive(&bed.nodes, 0, QUO_MESSAGE_MAPPED, 4, false);
    assert_true(quo_map_sharing_is_ahead_of_nodes(&bed.sharing));
    assert_int_equal(bed.shared, 0);
    receive(&bed.nodes, 0, QUO_MESSAGE_MAPPED, 5, true);
    assert_false(quo_map_sharing_is_ahead_of_nodes(&bed.sharing));
    assert_int_equal(bed.shared, 1);
    up(1);
    receive(&bed.nodes, 0, QUO_MESSAGE_MAPPED, 6, true);
    assert_int_equal(bed.shared, 1);
    receive(&bed.nodes, 1, QUO_MESSAGE_MAPPED, 6, false);
    assert_int_equal(bed.newest->map.epoch, 6);
    assert_int_equal(bed.shared, 2);
}

/* What nodes said earlier proves nothing about a namespace that was added since. */
TEST_WITH(a_proxy_has_its_map_confirmed_every_second, set_up_proxy, tear_down)
{
    for (uint64_t node = 0; node < 3; node++)
        up(node);
    pass_second();
    expect_sent(6, 2, QUO_MESSAGE_MAP, UINT32_MAX, false);
    assert_int_equal(bed.sent[3].id, QUO_MAP_SHARING_ID | bed.mono_us);
    receive(&bed.nodes, 0, QUO_MESSAGE_MAPPED, 5, false);
    assert_int_equal(bed.current_us, 0);
    receive(&bed.nodes, 1, QUO_MESSAGE_MAPPED, 5, false);
    assert_int_equal(bed.current_us, QUO_MAP_SHARING_US);
    pass_second();
    receive(&bed.nodes, 0, QUO_MESSAGE_MAPPED, 5, false);
    receive(&bed.nodes, 2, QUO_MESSAGE_MAPPED, 6, false);
    assert_int_equal(bed.current_us, QUO_MAP_SHARING_US);
    receive(&bed.nodes, 1, QUO_MESSAGE_MAPPED, 5, false);
    assert_int_equal(bed.current_us, 2 * QUO_MAP_SHARING_US);
}

/* A proxy that starts reaches its nodes one by one, and must not need a second round. */
TEST_WITH(answers_to_different_questions_confirm_a_map, set_up_proxy, tear_down)
{
    for (uint64_t node = 0; node < 3; node++) {
        bed.mono_us = 10 + node;
        up(node);
        receive(&bed.nodes, node, QUO_MESSAGE_MAPPED, 5, false);
        assert_int_equal(bed.current_us, node == 0 ? 0 : bed.mono_us - 1);
    }
}

/* Returns how many nodes were asked for the text of their map in the next second. */
static uint32_t count_comparisons(void)
{
    uint32_t count = 0;

    bed.sent_count = 0;
    pass_second();
    for (uint32_t i = 0; i < bed.sent_count; i++)
        count += bed.sent[i].epoch == 4;
    return count;
}

TEST_WITH(a_proxy_compares_its_map_with_each_node_once, set_up_proxy, tear_down)
{
    bed.sharing.compare_us = UINT64_MAX; /* This leaves out the comparison of every minute. */
    for (uint64_t node = 0; node < 3; node++) {
        up(node);
        receive(&bed.nodes, node, QUO_MESSAGE_MAPPED, 5, false);
    }
    for (uint64_t node = 0; node < 3; node++) {
        assert_int_equal(count_comparisons(), 1);
        bed.other_host = node == 1;
        receive(&bed.nodes, node, QUO_MESSAGE_MAPPED, 5, true);
    }
    assert_int_equal(count_comparisons(), 0);
    assert_int_equal(quo_map_sharing_find_differing_node(&bed.sharing), 2);
    up(1); /* It has restarted. */
    receive(&bed.nodes, 1, QUO_MESSAGE_MAPPED, 5, false);
    assert_int_equal(count_comparisons(), 1);
    receive(&bed.nodes, 1, QUO_MESSAGE_MAPPED, 5, true);
    assert_int_equal(quo_map_sharing_find_differing_node(&bed.sharing), 0);
}

TEST(the_steps_of_a_plan_are_not_waited_for)
{
    up(0);
    pass_second();
    assert_int_equal(bed.sharing.timed.deadline(&bed.sharing.timed),
                     bed.mono_us + QUO_MAP_SHARING_US);
    bed.map->plan.id = 5;
    pass_second();
    assert_int_equal(bed.sharing.timed.deadline(&bed.sharing.timed),
                     bed.mono_us + QUO_MAP_SHARING_PLAN_US);
}

/* Nodes 1 and 3 have gone since this proxy's map was made, and a partition moves between nodes that
 * it has never heard of. */
TEST_WITH(a_proxy_follows_among_strangers, set_up_proxy, tear_down)
{
    struct quo_map *map = quo_map_snapshot_copy_map(bed.newest);
    struct quo_text text = {0};
    uint8_t body[2048];
    map->epoch = 9;
    map->nodes[0].replica = 4;
    map->nodes[2].replica = 5;
    snprintf(map->nodes[0].name, sizeof map->nodes[0].name, "n4");
    snprintf(map->nodes[2].name, sizeof map->nodes[2].name, "n5");
    for (uint32_t i = 0; i < map->partition_count; i++)
        map->entries[i] = (struct quo_entry){.epoch = 9,
                                             .state = QUO_ENTRY_JOINT,
                                             .n = 1,
                                             .n_next = 1,
                                             .replicas = {4},
                                             .next = {5}};
    map->entries_digest = quo_map_digest_entries(map);
    quo_map_write(map, &text);
    const struct quo_msg_mapped message = {9, quo_slice(text.data, text.size)};
    assert_true(quo_msg_mapped_size(&message) <= sizeof body);
    quo_msg_mapped_encode(&message, body);
    const struct quo_frame frame = {QUO_MESSAGE_MAPPED, QUO_MAP_SHARING_ID | 7,
                                    quo_slice(body, quo_msg_mapped_size(&message))};
    up(1);
    bed.nodes.events->on_frame(bed.nodes.receiver, 1, &frame);
    assert_int_equal(bed.offered, 1);
    assert_int_equal(bed.newest->map.epoch, 9);
    quo_text_free(&text);
    quo_map_free(map);
}

/* Node 0 sends the next map, which has a plan if `plan` is not 0. Only two of four nodes answer. */
static void send_map_of_four(uint32_t epoch, uint32_t plan)
{
    struct quo_map *map = quo_map_snapshot_copy_map(bed.newest);
    struct quo_text text = {0};
    uint8_t body[2048];
    bed.map->nodes[3] = (struct quo_node_info){.name = "n4", .host = "h", .replica = 4, .port = 4};
    bed.map->nodes[3].weight = bed.map->nodes[0].weight;
    map->nodes[3] = bed.map->nodes[3];
    map->node_count = bed.map->node_count = 4;
    map->epoch = epoch;
    map->plan.id = plan;
    map->entries_digest = quo_map_digest_entries(map);
    quo_map_write(map, &text);
    const struct quo_msg_mapped message = {epoch, quo_slice(text.data, text.size)};
    assert_true(quo_msg_mapped_size(&message) <= sizeof body);
    quo_msg_mapped_encode(&message, body);
    const struct quo_frame frame = {QUO_MESSAGE_MAPPED, QUO_MAP_SHARING_ID | 7,
                                    quo_slice(body, quo_msg_mapped_size(&message))};
    bed.nodes.events->on_frame(bed.nodes.receiver, 0, &frame);
    quo_text_free(&text);
    quo_map_free(map);
}

TEST_WITH(a_proxy_follows_a_plan_although_half_of_the_nodes_are_dead, set_up_proxy, tear_down)
{
    up(0);
    send_map_of_four(6, 0);
    up(2);
    receive(&bed.nodes, 2, QUO_MESSAGE_MAPPED, 6, false);
    assert_int_equal(bed.offered, 0);
    send_map_of_four(7, 7);
    assert_int_equal(bed.offered, 0);
    receive(&bed.nodes, 2, QUO_MESSAGE_MAPPED, 7, false);
    assert_int_equal(bed.newest->map.epoch, 7);
}

TEST(who_is_behind_is_sent_the_map_once)
{
    up(1);
    receive(&bed.nodes, 1, QUO_MESSAGE_MAPPED, 4, false);
    expect_sent(2, 1, QUO_MESSAGE_MAP, 5, true);
    receive(&bed.nodes, 1, QUO_MESSAGE_MAPPED, 4, false); /* it does not take it */
    assert_int_equal(bed.sent_count, 2);
    bed.nodes.events->on_down(bed.nodes.receiver, 1);
    up(1);
    receive(&bed.nodes, 1, QUO_MESSAGE_MAPPED, 4, false);
    expect_sent(4, 1, QUO_MESSAGE_MAP, 5, true);
}

TEST(a_node_does_not_pass_on_a_map_that_it_has_just_received)
{
    up(1);
    receive(&bed.asked, 9, QUO_MESSAGE_MAP, 6, true);
    expect_sent(2, 9, QUO_MESSAGE_MAPPED, 6, false);
    receive(&bed.nodes, 1, QUO_MESSAGE_MAPPED, 5, false);
    assert_int_equal(bed.sent_count, 2);
    pass_second();
    receive(&bed.nodes, 1, QUO_MESSAGE_MAPPED, 5, false);
    expect_sent(4, 1, QUO_MESSAGE_MAP, 6, true);
}

TEST(what_cannot_be_taken_is_looked_at_once)
{
    bed.takes = false;
    up(0);
    receive(&bed.nodes, 0, QUO_MESSAGE_MAPPED, 6, true);
    receive(&bed.nodes, 0, QUO_MESSAGE_MAPPED, 6, true);
    receive(&bed.asked, 77, QUO_MESSAGE_MAP, 6, true);
    assert_int_equal(bed.offered, 1);
    expect_sent(2, 77, QUO_MESSAGE_MAPPED, 5, false);
    pass_second(); /* nobody need send it again */
    expect_sent(3, 0, QUO_MESSAGE_MAP, 6, false);
    bed.takes = true;
    receive(&bed.asked, 77, QUO_MESSAGE_MAP, 7, true);
    assert_false(bed.in_force);
    expect_sent(4, 77, QUO_MESSAGE_MAPPED, 7, false);
}

TEST(who_asks_is_answered)
{
    receive(&bed.asked, 77, QUO_MESSAGE_MAP, 4, false);
    expect_sent(1, 77, QUO_MESSAGE_MAPPED, 5, true);
    receive(&bed.asked, 77, QUO_MESSAGE_MAP, 5, false);
    expect_sent(2, 77, QUO_MESSAGE_MAPPED, 5, false);
    receive(&bed.asked, 77, QUO_MESSAGE_MAP, 9, false);
    expect_sent(3, 77, QUO_MESSAGE_MAPPED, 5, false);
}

/* A node of a release that does not know the message. */
TEST(who_does_not_understand_is_left_alone)
{
    const struct quo_frame reply = {QUO_MESSAGE_REPLY, QUO_MAP_SHARING_ID | 1, quo_slice(NULL, 0)};
    up(0);
    bed.nodes.events->on_frame(bed.nodes.receiver, 0, &reply);
    pass_second();
    assert_int_equal(bed.sent_count, 1);
    assert_int_equal(bed.frames, 0);
    bed.nodes.events->on_down(bed.nodes.receiver, 0);
    up(0); /* perhaps another release */
    assert_int_equal(bed.sent_count, 2);
}

/* So two maps of one epoch are noticed. */
TEST(the_map_in_force_is_compared_now_and_then)
{
    uint32_t count = 0;

    up(0);
    for (int i = 0; i < 100; i++) {
        bed.sent_count = 0;
        pass_second();
        expect_sent(1, 0, QUO_MESSAGE_MAP, bed.sent[0].epoch, false);
        count += bed.sent[0].epoch == 4;
    }
    assert_int_equal(count, 2);
    receive(&bed.nodes, 0, QUO_MESSAGE_MAPPED, 5, true);
    assert_int_equal(bed.offered, 0);
}

TEST(everything_else_goes_on)
{
    const struct quo_frame reply = {QUO_MESSAGE_REPLY, 12, quo_slice(NULL, 0)};
    const struct quo_frame cut = {QUO_MESSAGE_MAP, 13, quo_slice_of("x")};
    bed.nodes.events->on_frame(bed.nodes.receiver, 0, &reply);
    bed.asked.events->on_frame(bed.asked.receiver, 0, &reply);
    bed.asked.events->on_frame(bed.asked.receiver, 0, &cut);
    bed.asked.events->on_up(bed.asked.receiver, 0);
    bed.asked.events->on_down(bed.asked.receiver, 0);
    assert_int_equal(bed.frames, 3);
    assert_int_equal(bed.ups, 1);
    assert_int_equal(bed.downs, 1);
}
