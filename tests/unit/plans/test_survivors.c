/* Without a quorum, a proxy takes the newest map that any surviving node has, and one of those
 * nodes decides which map follows it. */
#include "proxy/cluster/survivors.h"
#include "tests/unit/plans/nodes.h"

AROUND_EACH_TEST(nodes_setup, nodes_teardown);

static struct quo_survivors survivors;
static enum quo_state_result result;
static char found[16];

static void keep_map(void *context, const struct quo_state_answer *answer)
{
    (void)context;
    result = answer->result;
    snprintf(found, sizeof found, "%.*s %d", (int)answer->bytes.len,
             answer->bytes.len > 0 ? (const char *)answer->bytes.data : "",
             (int)answer->version.hlc);
}

static void start_proxy(void)
{
    f.map.epoch = 2;
    adopt_own_map();
    fake_start(&f, 0, 0);
    quo_survivors_init(&survivors, f.service, &f.map, &newest);
}

static void answer_with_map(uint64_t node, uint32_t epoch, const char *text)
{
    expect_request(QUO_MESSAGE_MAP, node);
    REPLY(MAPPED, mapped, .epoch = epoch, .text = quo_slice_of(text));
}

TEST(the_newest_map_wins_unless_its_text_is_missing)
{
    start_proxy();
    survivors.state.ops->get(&survivors.state, QUO_STATE_MAP, keep_map, NULL);
    answer_with_map(0, 1, "");
    answer_with_map(1, 4, "newest");
    answer_with_map(2, 3, "newer");
    answer_with_map(3, 5, "");
    assert_int_equal(result, QUO_STATE_DONE);
    assert_string_equal(found, "newest 4");
    survivors.state.ops->get(&survivors.state, QUO_STATE_MAP, keep_map, NULL);
    for (uint64_t node = 0; node < 4; node++)
        lose_node(node);
    assert_int_equal(result, QUO_STATE_AWAY);
}

static void offer_map(struct quo_slice text)
{
    result = 0;
    survivors.state.ops->cas(&survivors.state, QUO_STATE_MAP, (struct quo_version){1, 0}, text,
                             keep_map, NULL);
}

/* Expects that the node gets the map, and is then asked for one newer than its predecessor. */
static void offer_to(uint64_t node)
{
    offer_map(newest->text);
    assert_int_equal(quo_get_u32(expect_request(QUO_MESSAGE_MAP, node).data), 2);
    REPLY(MAPPED, mapped, .epoch = 2);
    assert_int_equal(quo_get_u32(expect_request(QUO_MESSAGE_MAP, node).data), 1);
}

TEST(a_map_counts_once_the_first_staying_node_has_returned_it)
{
    f.map.nodes[0].leaving = true;
    start_proxy();
    offer_to(1);
    REPLY(MAPPED, mapped, .epoch = 2, .text = newest->text);
    assert_int_equal(result, QUO_STATE_DONE);
    assert_string_equal(found, " 2");
    offer_to(1);
    REPLY(MAPPED, mapped, .epoch = 2, .text = quo_slice_of("that of another proxy"));
    assert_int_equal(result, QUO_STATE_CHANGED);
    offer_to(1);
    reply_with_bytes(QUO_MESSAGE_MAPPED, quo_slice_of("?"));
    assert_int_equal(result, QUO_STATE_UNKNOWN);
    offer_map(newest->text);
    lose_node(1);
    assert_int_equal(result, QUO_STATE_UNKNOWN);
    offer_map(quo_slice_of("no map"));
    assert_int_equal(result, QUO_STATE_AWAY);
    f.map.nodes[1].port = 0;
    offer_map(newest->text);
    assert_int_equal(result, QUO_STATE_AWAY);
}

/* No node leaves by the offered map, as when it cancels a plan. */
TEST(a_lost_node_does_not_decide_even_if_its_plan_is_cancelled)
{
    start_proxy();
    newest->map.nodes[0].leaving = true;
    for (uint64_t is_lost = 0; is_lost <= 1; is_lost++) {
        newest->map.plan.accept_loss = is_lost;
        offer_to(is_lost);
        REPLY(MAPPED, mapped, .epoch = 2);
    }
}
