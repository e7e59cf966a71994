/* Keys that nodes ask to settle, with replicas that keep the rules of consensus. */
#include "tests/unit/service/world.h"

#define KEY quo_slice_of("key")

static struct world w;
static struct kept_answer answer;

static int start(void **state)
{
    (void)state;
    world_init(&w, 1, 1);
    return 0;
}

static int stop(void **state)
{
    (void)state;
    world_free(&w);
    return 0;
}

AROUND_EACH_TEST(start, stop);

static uint32_t put(void)
{
    struct quo_request request = world_request(&w, 0, QUO_REQUEST_PUT, "key", "one");

    world_do(&w, 0, &request, &answer);
    assert_int_equal(answer.response.verdict, QUO_VERDICT_WRITTEN);
    return request.ns->id;
}

/* The record that the last replica lacks is below what it has promised to somebody. */
TEST(gets_past_a_promise)
{
    uint32_t ns = put();
    struct replica_key *behind = world_key(&w, WORLD_REPLICAS - 1, 0, "key");
    const struct replica_key *other = world_key(&w, 0, 0, "key");

    replica_promise_above(behind, other->held.version);
    world_send_mend(&w, ns, KEY);
    world_run(&w);
    for (int i = 1; i < WORLD_REPLICAS; i++)
        assert_true(
            quo_version_equal(world_key(&w, i, 0, "key")->held.version, other->held.version));
    assert_true(quo_version_compare(other->held.version, answer.response.record.version) > 0);
    assert_int_equal(WORLD_COUNTED(&w, 0, mends), 1);
    /* Asked again at once, it does nothing; a while later it looks, and finds nothing to do. */
    int queries = w.sent[QUO_MESSAGE_QUERY], preps = w.sent[QUO_MESSAGE_PREP];
    world_send_mend(&w, ns, KEY);
    world_run(&w);
    assert_int_equal(w.sent[QUO_MESSAGE_QUERY], queries);
    world_pass(&w, QUO_MEND_EVERY_MS + 1);
    world_send_mend(&w, ns, KEY);
    world_run(&w);
    assert_int_equal(w.sent[QUO_MESSAGE_QUERY], queries + WORLD_REPLICAS);
    assert_int_equal(w.sent[QUO_MESSAGE_PREP], preps);
    assert_int_equal(WORLD_COUNTED(&w, 0, mends), 2);
}

/* A replica that is away, perhaps for good, keeps the others from nothing. */
TEST(waits_for_nobody_who_is_away)
{
    uint32_t ns = put();
    struct replica_key *behind = world_key(&w, WORLD_REPLICAS - 1, 0, "key");
    struct quo_transport *t = &w.services[0].transport;

    replica_promise_above(behind, behind->held.version);
    w.replicas[0].is_down = true;
    t->events->on_down(t->receiver, 0);
    world_send_mend(&w, ns, KEY);
    world_run(&w);
    assert_int_equal(WORLD_COUNTED(&w, 0, mends), 1);
    assert_true(quo_version_compare(behind->held.version, answer.response.record.version) > 0);
    assert_true(quo_version_equal(world_key(&w, 1, 0, "key")->held.version, behind->held.version));
}

/* One that answers, but not as a replica: it has no vote, or has lost the key with a damaged block.
 * Nor does it matter whether it is the one that has promised something. */
TEST(waits_for_nobody_who_cannot_vote)
{
    static const enum quo_status refusals[] = {QUO_BUSY, QUO_CORRUPT};

    uint32_t ns = put();
    struct replica_key *behind = world_key(&w, 1, 0, "key");
    const struct replica_key *other = world_key(&w, 2, 0, "key");

    for (size_t i = 0; i < QUO_COUNT(refusals); i++) {
        const struct quo_version before = other->held.version;
        replica_promise_above(behind, before);
        w.replicas[0].refusal = refusals[i];
        world_send_mend(&w, ns, KEY);
        world_run(&w);
        assert_int_equal(WORLD_COUNTED(&w, 0, mends), i + 1);
        assert_true(quo_version_compare(behind->held.version, before) > 0);
        assert_true(quo_version_equal(other->held.version, behind->held.version));
        world_pass(&w, QUO_MEND_EVERY_MS + 1);
    }
    /* What it has promised nobody can see: the others agree, and are written anew all the same. */
    const struct quo_version before = other->held.version;
    world_send_mend(&w, ns, KEY);
    world_run(&w);
    assert_int_equal(WORLD_COUNTED(&w, 0, mends), 3);
    assert_true(quo_version_compare(other->held.version, before) > 0);
}

/* One that says nothing is waited for, since it may be the one, but not until the time is over. */
TEST(waits_for_the_silent_half_of_the_time)
{
    uint32_t ns = put();
    struct replica_key *behind = world_key(&w, 1, 0, "key");
    const struct quo_version before = behind->held.version;

    const int preps = w.sent[QUO_MESSAGE_PREP];
    replica_promise_above(behind, before);
    w.replicas[0].is_down = true;
    world_send_mend(&w, ns, KEY);
    world_run(&w);
    assert_int_equal(w.sent[QUO_MESSAGE_PREP], preps);
    world_pass(&w, QUO_TIMEOUT_DEFAULT_MS / 2 + 1);
    world_run(&w);
    assert_int_equal(WORLD_COUNTED(&w, 0, mends), 1);
    assert_true(quo_version_compare(behind->held.version, before) > 0);
}

static void send_mends(uint32_t ns, unsigned count)
{
    char name[16];

    for (unsigned i = 0; i < count; i++) {
        snprintf(name, sizeof name, "key-%u", i);
        world_send_mend(&w, ns, quo_slice_of(name));
    }
}

TEST(a_few_are_settled_at_once_and_the_others_wait)
{
    send_mends(put(), QUO_MENDS_MAX + QUO_MENDS_WAITING_MAX + 5);
    assert_int_equal(quo_service_in_flight(w.services[0].service), QUO_MENDS_MAX);
    world_run(&w);
    assert_int_equal(WORLD_COUNTED(&w, 0, mends), QUO_MENDS_MAX + QUO_MENDS_WAITING_MAX);
    assert_int_equal(quo_service_in_flight(w.services[0].service), 0);
    /* Older nodes send no id, and would not understand an answer. */
    assert_int_equal(w.sent[QUO_MESSAGE_MENDED], 0);
}

TEST(those_that_wait_end_with_their_namespace)
{
    send_mends(put(), QUO_MENDS_WAITING_MAX);
    const int queries = w.sent[QUO_MESSAGE_QUERY];
    w.map.namespaces[0].id = 99;
    world_run(&w);
    assert_int_equal(w.sent[QUO_MESSAGE_QUERY], queries);
    assert_int_equal(quo_service_in_flight(w.services[0].service), 0);
}

static enum quo_status ask_with_id(uint32_t ns)
{
    struct quo_msg_mended mended;

    w.mend_id++;
    world_send_mend(&w, ns, KEY);
    world_run_but(&w, QUO_MESSAGE_MENDED);
    assert_int_equal(w.count, 1);
    assert_int_equal(w.frames[0].id, w.mend_id);
    assert_int_equal(quo_msg_mended_decode(quo_slice(w.frames[0].body, w.frames[0].len), &mended),
                     QUO_OK);
    world_drop(&w, 0);
    return (enum quo_status)mended.status;
}

TEST(a_node_that_waits_is_answered)
{
    uint32_t ns = put();

    assert_int_equal(ask_with_id(ns), QUO_OK);
    assert_int_equal(ask_with_id(ns), QUO_BUSY);
    assert_int_equal(ask_with_id(99), QUO_BUSY);
    world_pass(&w, QUO_MEND_EVERY_MS);
    w.replicas[0].refusal = w.replicas[1].refusal = QUO_BUSY;
    assert_int_equal(ask_with_id(ns), QUO_UNAVAILABLE);
}

/* Bytes from outside. */
TEST(what_makes_no_sense_is_ignored)
{
    uint32_t ns = put();
    struct quo_frame cut = {.type = QUO_MESSAGE_MEND, .body = quo_slice_of("x")};
    struct quo_transport *t = &w.services[0].transport;

    world_send_mend(&w, 99, KEY);
    world_send_mend(&w, ns, quo_slice(NULL, 0));
    t->events->on_frame(t->receiver, 0, &cut);
    assert_int_equal(quo_service_in_flight(w.services[0].service), 0);
}
