/* A node's part in snapshots: how long it pauses, and when it lets one go. */
#include "quorate/snapshot.h"
#include "quorate/testpoints.h"
#include "tests/unit/server/harness.h"

#define MS UINT64_C(1000)
#define SILENT UINT8_MAX

/* Returns the status of the answer, or SILENT. KEEP gets the read set of the answer before. */
static uint8_t ask_step(struct harness *h, enum quo_snapshot_step step, uint64_t name)
{
    struct quo_msg_snapshot message = {.step = (uint8_t)step, .snapshot = {1, name}};
    uint8_t body[PARTITIONS * QUO_READ_SET_ROW_MAX + 64];

    if (step == QUO_SNAPSHOT_KEEP)
        message.read_set = last_other(h)->snapshots.bytes;
    h->other_type = QUO_MESSAGE_SNAPSHOTS;
    quo_msg_snapshot_encode(&message, body);
    send_frame(h, QUO_MESSAGE_SNAPSHOT, body, quo_msg_snapshot_size(&message));
    quo_server_end_turn(h->server);
    const bool is_answered = h->other_count > 0 && last_other(h)->id == h->last_id;
    return is_answered ? last_other(h)->snapshots.status : SILENT;
}

static void take_snapshot(struct harness *h, uint64_t name)
{
    assert_int_equal(ask_step(h, QUO_SNAPSHOT_PAUSE, name), QUO_OK);
    assert_int_equal(ask_step(h, QUO_SNAPSHOT_RESUME, name), QUO_OK);
    assert_int_equal(ask_step(h, QUO_SNAPSHOT_KEEP, name), QUO_OK);
}

static void pass_time(struct harness *h, uint64_t ms)
{
    h->mono_us += ms * MS;
    for (int i = 0; i < 5; i++)
        turn(h);
}

SERVER_TEST(a_pause_begins_after_the_commit_under_way)
{
    struct harness *h = *state;
    const uint64_t before = put_synced(h, "a", 1);

    quo_server_end_turn(h->server);
    assert_int_equal(ask_step(h, QUO_SNAPSHOT_PAUSE, 1), SILENT);
    const uint64_t during = put_synced(h, "b", 1);
    pass_time(h, 1);
    assert_int_equal(last_other(h)->snapshots.status, QUO_OK);
    assert_true(answered(h, before));
    assert_false(answered(h, during));
    expect_shown(h, "a", 1);
    assert_int_equal(ask_step(h, QUO_SNAPSHOT_RESUME, 1), QUO_OK);
    pass_time(h, 0);
    expect(h, during, QUO_OK);
}

/* Returns how many versions the node names when it is asked about this one. */
static size_t count_vouched(struct harness *h, uint64_t n)
{
    uint8_t versions[2 * QUO_VERSION_SIZE], body[128];
    const struct quo_msg_snapshot message = {
        QUO_SNAPSHOT_ACCEPTED, {1, 1}, quo_slice(versions, sizeof versions)};

    quo_version_encode(version_of(n), versions);
    quo_version_encode(version_of(n), versions + QUO_VERSION_SIZE);
    quo_msg_snapshot_encode(&message, body);
    send_frame(h, QUO_MESSAGE_SNAPSHOT, body, quo_msg_snapshot_size(&message));
    assert_int_equal(last_other(h)->snapshots.status, QUO_OK);
    return last_other(h)->snapshots.bytes.len / QUO_VERSION_SIZE;
}

SERVER_TEST(a_node_vouches_for_what_it_has_put_on_disk_since_its_pause)
{
    struct harness *h = *state;

    take_snapshot(h, 1);
    acc(h, "a", 5);
    assert_int_equal(count_vouched(h, 5), 0);
    pass_time(h, 1);
    const uint64_t refused = acc(h, "a", 4);
    pass_time(h, 1);
    expect(h, refused, QUO_NACK);
    assert_int_equal(count_vouched(h, 5), 1);
    assert_int_equal(count_vouched(h, 4), 0);
    quo_mutant_planted = QUO_MUTANT_SNAPSHOT_ACCEPTED_ALL;
    const size_t count = count_vouched(h, 4);
    quo_mutant_planted = QUO_MUTANT_NONE;
    assert_int_equal(count, 1);
}

SERVER_TEST(a_pause_ends_by_itself_however_many_join_it)
{
    struct harness *h = *state;

    assert_int_equal(ask_step(h, QUO_SNAPSHOT_PAUSE, 1), QUO_OK);
    const uint64_t write = put_synced(h, "a", 1);
    pass_time(h, QUO_SNAPSHOT_PAUSE_MS - 1);
    assert_int_equal(ask_step(h, QUO_SNAPSHOT_PAUSE, 2), QUO_OK);
    assert_false(answered(h, write));
    assert_true(quo_server_deadline(h->server) <= h->mono_us + MS);
    pass_time(h, 1);
    expect(h, write, QUO_OK);
    assert_int_equal(ask_step(h, QUO_SNAPSHOT_RESUME, 1), QUO_GONE);
    assert_int_equal(ask_step(h, QUO_SNAPSHOT_RESUME, 2), QUO_GONE);
}

SERVER_TEST(a_pause_ends_with_its_connection)
{
    struct harness *h = *state;

    assert_int_equal(ask_step(h, QUO_SNAPSHOT_PAUSE, 1), QUO_OK);
    h->transport.events->on_down(h->transport.receiver, 77);
    const uint64_t write = put_synced(h, "a", 1);
    pass_time(h, 0);
    expect(h, write, QUO_OK);
}

SERVER_TEST(a_snapshot_lasts_while_it_is_used_and_a_day_at_most)
{
    struct harness *h = *state;

    take_snapshot(h, 1);
    take_snapshot(h, 2);
    for (uint64_t ms = 0; ms + QUO_SNAPSHOT_IDLE_MS < QUO_SNAPSHOT_LIFE_MS;
         ms += QUO_SNAPSHOT_IDLE_MS - 1) {
        pass_time(h, QUO_SNAPSHOT_IDLE_MS - 1);
        assert_int_equal(STAT(h, snapshots), ms == 0 ? 2 : 1);
        assert_int_equal(ask_step(h, QUO_SNAPSHOT_RENEW, 1), QUO_OK);
    }
    pass_time(h, QUO_SNAPSHOT_IDLE_MS - 1);
    assert_int_equal(STAT(h, snapshots_dropped), 2);
    assert_int_equal(ask_step(h, QUO_SNAPSHOT_OPEN, 1), QUO_GONE);
}

static uint64_t room;

static bool tell_space(struct quo_store *store, struct quo_store_space *ret)
{
    (void)store;
    *ret = (struct quo_store_space){.free = room, .size = UINT64_C(1) << 41, .room = room};
    return true;
}

SERVER_TEST(a_snapshot_ends_when_half_of_the_room_is_gone)
{
    struct harness *h = *state;
    static struct quo_store_ops ops;

    ops = *h->store->ops;
    ops.space = tell_space;
    h->store->ops = &ops;
    room = UINT64_C(1) << 40;
    take_snapshot(h, 1);
    room /= 2;
    pass_time(h, 1000);
    assert_int_equal(STAT(h, snapshots), 1);
    room--;
    pass_time(h, 1000);
    assert_int_equal(ask_step(h, QUO_SNAPSHOT_OPEN, 1), QUO_GONE);
}

SERVER_TEST(a_node_and_an_owner_have_only_so_many_snapshots)
{
    struct harness *h = *state;
    const uint64_t owner = UINT64_C(1) << QUO_SNAPSHOT_OWNER_SHIFT;

    take_snapshot(h, 1);
    assert_int_equal(ask_step(h, QUO_SNAPSHOT_PAUSE, 1), QUO_BUSY);
    for (uint64_t i = 0; i < QUO_SNAPSHOTS_OF_OWNER_MAX; i++)
        take_snapshot(h, owner + i);
    assert_int_equal(ask_step(h, QUO_SNAPSHOT_PAUSE, owner + 99), QUO_TOO_LARGE);
    assert_int_equal(ask_step(h, QUO_SNAPSHOT_END, owner), QUO_OK);
    for (uint64_t i = QUO_SNAPSHOTS_OF_OWNER_MAX; i < QUO_SNAPSHOTS_MAX; i++)
        take_snapshot(h, i);
    assert_int_equal(ask_step(h, QUO_SNAPSHOT_PAUSE, 99), QUO_TOO_LARGE);
    assert_int_equal(ask_step(h, QUO_SNAPSHOT_END, 1), QUO_OK);
    quo_server_drain(h->server);
    assert_int_equal(ask_step(h, QUO_SNAPSHOT_PAUSE, 99), QUO_BUSY);
}

SERVER_TEST(a_snapshot_is_listed_only_after_all_steps_in_their_order)
{
    struct harness *h = *state;

    take_snapshot(h, 1);
    h->transport.events->on_down(h->transport.receiver, 77);
    assert_int_equal(ask_step(h, QUO_SNAPSHOT_PAUSE, 2), QUO_OK);
    h->transport.events->on_down(h->transport.receiver, 78);
    assert_int_equal(ask_step(h, QUO_SNAPSHOT_KEEP, 2), QUO_GONE);
    assert_int_equal(ask_step(h, QUO_SNAPSHOT_RESUME, 2), QUO_OK);
    assert_int_equal(ask_step(h, QUO_SNAPSHOT_OPEN, 2), QUO_GONE);
    pass_time(h, 1000);
    assert_int_equal(ask_step(h, QUO_SNAPSHOT_KEEP, 2), QUO_MALFORMED); /* It has no read set. */
    assert_int_equal(ask_step(h, QUO_SNAPSHOT_LIST, 0), QUO_OK);
    const struct quo_slice items = last_other(h)->snapshots.bytes;
    assert_int_equal(items.len, QUO_SNAPSHOT_ITEM_SIZE);
    assert_int_equal(quo_version_decode(items.data).node, 1);
    assert_int_equal(quo_get_u32(items.data + QUO_VERSION_SIZE), QUO_SNAPSHOT_IDLE_MS - 1000);
    h->mono_us += QUO_SNAPSHOT_IDLE_MS * MS;
    assert_int_equal(ask_step(h, QUO_SNAPSHOT_RENEW, 1), QUO_GONE);
}
