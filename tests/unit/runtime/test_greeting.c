/* Who is at an address: asked before a node is taken into a cluster. */
#include "quorate/greeting.h"
#include "quorate/listen.h"
#include "quorate/net.h"
#include "tests/support/test.h"

enum { CLUSTER = 7, OTHER_CLUSTER = 8, REPLICA = 101 };

static struct {
    int calls;
    uint64_t replica, room, held;
    char why[256];
} said;

static void keep(void *context, const struct quo_greeted *greeted)
{
    (void)context;
    said.calls++;
    said.replica = greeted->replica;
    said.room = greeted->gauges[QUO_GAUGE_DISK_ROOM];
    said.held = greeted->gauges[QUO_GAUGE_DISK_HELD];
    snprintf(said.why, sizeof said.why, "%s", greeted->why);
}

/* Says whether it takes writes, if it is asked; releases that do not know the question say nothing
 * of the kind. */
static enum { TAKES_WRITES, IS_FULL, IS_OLD } room;
static void answer_gauge(void *receiver, uint64_t peer, const struct quo_frame *frame)
{
    struct quo_transport *transport = receiver;
    uint8_t values[QUO_GAUGE_DISK_HELD * 8] = {0}, *body; /* it does not know what it holds */
    const struct quo_msg_gauges says = {.status = QUO_OK,
                                        .values = quo_slice(values, sizeof values)};

    assert_int_equal(frame->type, QUO_MESSAGE_GAUGE);
    if (room == IS_OLD)
        return;
    quo_put_u64(values + 8 * (size_t)QUO_GAUGE_TAKES_WRITES, room == TAKES_WRITES);
    quo_put_u64(values + 8 * (size_t)QUO_GAUGE_DISK_ROOM, 5000);
    assert_int_equal(transport->ops->reserve(transport, peer, quo_msg_gauges_size(&says), &body),
                     QUO_OK);
    quo_msg_gauges_encode(&says, body);
    transport->ops->seal(transport, peer, QUO_MESSAGE_GAUGES, frame->id);
}
static void ignore(void *receiver, uint64_t peer)
{
    (void)receiver, (void)peer;
}

/* Greets for CLUSTER whoever calls itself so. */
static void greet(uint64_t cluster, uint64_t replica)
{
    static const struct quo_transport_events events = {answer_gauge, ignore, ignore};
    struct quo_loop *loop = quo_loop_new();
    struct quo_acceptor_options options = {
        .loop = loop, .cluster = cluster, .replica = replica, .epoch = 1};
    struct quo_greeting greeting = {.loop = loop, .cluster = CLUSTER, .host = "127.0.0.1"};
    char why[256];

    assert_non_null(loop);
    assert_int_equal(
        quo_listen("127.0.0.1", 0, 1, &options.listeners, &greeting.port, why, sizeof why), QUO_OK);
    struct quo_acceptor *acceptor = quo_acceptor_new(&options);
    assert_non_null(acceptor);
    quo_acceptor_transport(acceptor)->events = &events;
    quo_acceptor_transport(acceptor)->receiver = quo_acceptor_transport(acceptor);
    said.calls = 0;
    assert_true(quo_greet_node_for_id_and_gauges(&greeting, keep, NULL));
    while (said.calls == 0)
        quo_loop_turn(loop, 10);
    quo_acceptor_free(acceptor);
    quo_loop_free(loop);
}

/* Of a node that says how much room it has. Where this process stands still for a second, that is
 * not waited for. */
static void greet_until_answered(void)
{
    int tries = 10;

    do
        greet(CLUSTER, REPLICA);
    while (said.room == QUO_GAUGE_UNKNOWN && --tries > 0);
}

TEST(a_node_of_the_cluster_says_who_it_is)
{
    greet_until_answered();
    assert_int_equal(said.replica, REPLICA);
    assert_int_equal(said.room, 5000);
    assert_int_equal(said.held, QUO_GAUGE_UNKNOWN);
    room = IS_OLD;
    greet(CLUSTER, REPLICA);
    assert_int_equal(said.replica, REPLICA);
    assert_int_equal(said.room, QUO_GAUGE_UNKNOWN);
}

/* A plan would begin, and wait for it. */
TEST(a_node_without_room_is_of_no_use)
{
    room = IS_FULL;
    greet_until_answered();
    assert_int_equal(said.replica, 0);
    assert_non_null(strstr(said.why, "it takes no writes"));
}

/* Its data would be mixed with those of the cluster. */
TEST(a_node_of_another_cluster_is_of_no_use)
{
    greet(OTHER_CLUSTER, REPLICA);
    assert_int_equal(said.replica, 0);
    assert_non_null(strstr(said.why, "its data are of the cluster 0000000000000008"));
}

TEST(who_stores_nothing_is_of_no_use)
{
    greet(CLUSTER, 0);
    assert_int_equal(said.replica, 0);
    assert_string_equal(said.why, "it is not a storage node");
}
