/* WATCH: who is told of which change, when, and how many can be. */
#include "quorate/collection.h"
#include "tests/unit/server/harness.h"

enum { ALICE = 77, BOB = 78 };

static int setup(void **state)
{
    harness_setup(state);
    ((struct harness *)*state)->other_type = QUO_MESSAGE_WOKEN;
    return 0;
}

AROUND_EACH_TEST(setup, harness_teardown);

static void send_watch(struct harness *h, uint64_t peer, const char *key, bool is_prefix)
{
    const struct quo_msg_watch message = {
        .partition = h->partition, .ns = NS_LWW, .is_prefix = is_prefix, .key = quo_slice_of(key)};
    uint8_t body[64];

    quo_msg_watch_encode(&message, body);
    const struct quo_frame frame = {QUO_MESSAGE_WATCH, 1,
                                    quo_slice(body, quo_msg_watch_size(&message))};
    h->transport.events->on_frame(h->transport.receiver, peer, &frame);
}

static void watch(struct harness *h, uint64_t peer, const char *key)
{
    send_watch(h, peer, key, false);
}

static void write_key(struct harness *h, const char *key, uint64_t n)
{
    put_synced(h, key, n);
    settle(h);
}

static void store_element(struct harness *h, uint32_t ns, const char *key, size_t len, uint64_t n)
{
    uint8_t record[64];
    struct quo_msg_store message = {
        .ns = ns,
        .kind = QUO_KIND_CRDT,
        .flags = QUO_STORE_SYNC,
        .key = quo_slice(key, len),
        .record = quo_slice(record, make_record(record, version_of(n), quo_slice_of("v"))),
    };

    send_store(h, &message);
    settle(h);
}

TEST(all_who_watch_a_key_are_told_once)
{
    struct harness *h = *state;

    write_key(h, "a", 1);
    watch(h, ALICE, "a");
    watch(h, ALICE, "a");
    watch(h, BOB, "a");
    watch(h, BOB, "b");
    write_key(h, "c", 1);
    assert_int_equal(h->other_count, 0);
    write_key(h, "a", 2);
    assert_int_equal(h->other_count, 2);
    assert_int_equal(h->others[0].peer + h->others[1].peer, ALICE + BOB);
    for (size_t i = 0; i < h->other_count; i++) {
        assert_int_equal(h->others[i].woken.ns, NS_LWW);
        assert_true(quo_slice_equal(h->others[i].woken.key, quo_slice_of("a")));
    }
    write_key(h, "a", 3);
    assert_int_equal(h->other_count, 2);
    write_key(h, "b", 1);
    assert_int_equal(h->other_count, 3);
}

TEST(so_are_those_who_watch_how_it_begins)
{
    struct harness *h = *state;

    send_watch(h, ALICE, "app-", true);
    send_watch(h, ALICE, "app-", true);
    send_watch(h, BOB, "", true);
    send_watch(h, BOB, "app-colour/", true);
    write_key(h, "app-colour", 1);
    assert_int_equal(h->other_count, 2);
    assert_int_equal(h->others[0].peer + h->others[1].peer, ALICE + BOB);
    assert_int_equal(h->others[0].woken.key.len + h->others[1].woken.key.len, strlen("app-"));
    write_key(h, "app-colour", 2);
    assert_int_equal(h->other_count, 2);
    send_watch(h, ALICE, "first", true);
    for (uint32_t i = 0; i < QUO_WATCHES_MAX; i++) {
        char prefix[16];
        snprintf(prefix, sizeof prefix, "p%u", i);
        send_watch(h, ALICE, prefix, true);
    }
    write_key(h, "first", 1);
    assert_int_equal(h->other_count, 2);
    write_key(h, "p255", 1);
    assert_int_equal(h->other_count, 5);
}

/* Whoever reads a timeline, set or counter has read many records: any of them counts. */
TEST(so_are_those_who_watch_a_collection)
{
    const uint32_t ns = quo_collection_ns(NS_CRDT, QUO_COLLECTION_SET);
    struct harness *h = *state;
    struct quo_msg_watch message = {
        .partition = h->partition, .ns = ns, .key = quo_slice("\0\1s", 3)};
    uint8_t body[64];

    quo_msg_watch_encode(&message, body);
    const struct quo_frame frame = {QUO_MESSAGE_WATCH, 1,
                                    quo_slice(body, quo_msg_watch_size(&message))};
    h->transport.events->on_frame(h->transport.receiver, ALICE, &frame);
    store_element(h, ns, "\0\2sa", 4, 1);
    store_element(h, quo_collection_ns(NS_CRDT, QUO_COLLECTION_TIMELINE), "\0\1sa", 4, 1);
    assert_int_equal(h->other_count, 0);
    store_element(h, ns, "\0\1sa", 4, 1);
    assert_int_equal(h->other_count, 1);
    assert_int_equal(h->others[0].woken.ns, ns);
    assert_true(quo_slice_equal(h->others[0].woken.key, message.key));
    store_element(h, ns, "\0\1sb", 4, 1);
    assert_int_equal(h->other_count, 1);
}

/* Else who reads what is on disk would read too early, and hear no more of it. */
TEST(they_are_told_when_it_is_on_disk)
{
    struct harness *h = *state;

    watch(h, ALICE, "a");
    put_synced(h, "a", 1);
    turn(h);
    assert_int_equal(h->other_count, 0);
    turn(h);
    assert_int_equal(h->other_count, 1);
}

TEST(what_is_no_change_tells_nobody)
{
    struct harness *h = *state;

    write_key(h, "a", 5);
    watch(h, ALICE, "a");
    write_key(h, "a", 4); /* older than what is there */
    assert_int_equal(h->other_count, 0);
}

TEST(a_watch_ends)
{
    struct harness *h = *state;

    watch(h, ALICE, "a");
    h->mono_us += QUO_WATCH_MS * UINT64_C(1000);
    watch(h, ALICE, "b");
    write_key(h, "a", 1);
    assert_int_equal(h->other_count, 0);
    write_key(h, "b", 1);
    assert_int_equal(h->other_count, 1);
}

TEST(the_oldest_gives_way)
{
    struct harness *h = *state;
    char key[16];

    watch(h, ALICE, "first");
    watch(h, ALICE, "second");
    for (uint32_t i = 0; i < QUO_WATCHES_MAX - 1; i++) {
        snprintf(key, sizeof key, "k%u", i);
        watch(h, ALICE, key);
    }
    write_key(h, "first", 1);
    assert_int_equal(h->other_count, 0);
    write_key(h, "second", 1);
    assert_int_equal(h->other_count, 1);
}
