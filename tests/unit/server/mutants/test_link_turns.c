/* Large answers take turns at a link whose proxy reads only when the test says so. */
#include "storage-node/server/internal.h"
#include "tests/unit/server/harness.h"

#define PHOTO_BYTES 50000u
#define CROWD 200u

static struct harness h;
static struct quo_overload_limits limits;
static size_t taken; /* The proxy has read so many replies. */

static size_t count_unsent(struct quo_transport *transport, uint64_t peer)
{
    size_t bytes = 0;

    (void)transport, (void)peer;
    for (size_t i = taken; i < h.reply_count; i++)
        bytes += h.replies[i].reply.record.len;
    return bytes;
}

static void read_link(void)
{
    taken = h.reply_count;
    turn(&h);
    run_tasks(&h);
}

static int start(void **state)
{
    static const uint8_t value[PHOTO_BYTES];

    (void)state;
    harness_prepare(&h);
    limits = quo_overload_limits_for_threads(4);
    limits.unsent_bytes = 2 * PHOTO_BYTES;
    h.limits = &limits;
    h.other_type = QUO_MESSAGE_CONGESTED;
    harness_open(&h);
    h.server->unsent = count_unsent;
    acc(&h, "account", 1);
    acc_value(&h, NS_CAS, "statement", 1, 0, quo_slice(value, sizeof value));
    put_value(&h, NS_CRDT, "photo", 1, QUO_STORE_SYNC, quo_slice(value, sizeof value));
    settle(&h);
    taken = h.reply_count;
    return 0;
}

static int stop(void **state)
{
    (void)state;
    quo_mutant_planted = QUO_MUTANT_NONE;
    h.transport.events->on_down(h.transport.receiver, h.replies[0].peer);
    harness_stop(&h);
    return 0;
}

AROUND_EACH_TEST(start, stop);

/* Returns the id of the last read. */
static uint64_t ask_for_photos(uint32_t count)
{
    while (count-- > 0) {
        query_of(&h, NS_CRDT, "photo", UINT32_MAX);
        run_tasks(&h);
    }
    return h.last_id;
}

TEST(a_link_holds_few_large_answers_and_all_come_in_the_end)
{
    const uint64_t last = ask_for_photos(CROWD);

    assert_false(quo_server_idle(h.server));
    for (uint32_t i = 0; i < CROWD / 2; i++) {
        assert_int_equal(h.reply_count - taken, 2);
        read_link();
    }
    assert_true(expect(&h, last, QUO_OK)->record.len > PHOTO_BYTES);
    assert_true(quo_server_idle(h.server));
    quo_mutant_planted = QUO_MUTANT_LINK_TAKES_ALL;
    assert_true(answered(&h, ask_for_photos(CROWD)));
}

TEST(a_small_answer_passes_and_a_large_one_of_another_namespace_is_next)
{
    ask_for_photos(CROWD);
    const uint64_t small = query_of(&h, NS_CAS, "account", UINT32_MAX);
    const uint64_t large = query_of(&h, NS_CAS, "statement", UINT32_MAX);

    run_tasks(&h);
    expect(&h, small, QUO_OK);
    assert_false(answered(&h, large));
    read_link();
    assert_true(expect(&h, large, QUO_OK)->record.len > PHOTO_BYTES);
}

TEST(a_namespace_that_is_alone_gets_more_of_the_link)
{
    h.mono_us += 60000000;
    ask_for_photos(CROWD);
    assert_int_equal(h.reply_count - taken, 16);
}

TEST(a_read_that_has_waited_is_judged_by_the_epoch_of_its_turn)
{
    const uint64_t last = ask_for_photos(3);

    h.entry.epoch++;
    query(&h, "other");
    settle(&h);
    read_link();
    expect(&h, last, QUO_WRONG_EPOCH);
}

TEST(the_reads_of_a_crowd_expire_but_not_a_few_on_a_slow_line)
{
    const uint64_t early = ask_for_photos(40);

    h.mono_us += QUO_NODE_WAIT_MS * UINT64_C(1000);
    read_link();
    assert_false(answered(&h, early));
    assert_int_equal(h.other_count, 1);
    assert_true(quo_server_deadline(h.server) <= h.mono_us + QUO_FAIR_SWEEP_US);
    const uint64_t late = ask_for_photos(CROWD);
    turn(&h);
    expect(&h, early, QUO_BUSY);
    assert_false(answered(&h, late));
}

TEST(the_reads_of_a_proxy_that_is_gone_are_forgotten)
{
    const uint64_t last = ask_for_photos(3);

    h.transport.events->on_down(h.transport.receiver, h.replies[0].peer);
    read_link();
    assert_false(answered(&h, last));
    assert_true(quo_server_idle(h.server));
}

static const struct quo_msg_reply *ask_for_promise(const char *key, uint64_t ballot)
{
    const uint64_t id = prep_of(&h, NS_CAS, key, ballot, UINT32_MAX);

    settle(&h);
    return expect(&h, id, QUO_OK);
}

TEST(a_promise_leaves_out_only_a_large_record_and_only_at_a_full_link)
{
    assert_true(ask_for_promise("statement", 2)->record.len > PHOTO_BYTES);
    ask_for_photos(1);
    assert_true(ask_for_promise("account", 2)->record.len > 0);
    const struct quo_msg_reply *bare = ask_for_promise("statement", 3);
    assert_int_equal(bare->record.len, 0);
    assert_false(bare->flags & QUO_REPLY_VALUE);
    assert_true(quo_version_equal(bare->version, version_of(1)));
}
