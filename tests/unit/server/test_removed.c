/* What a node answers for a namespace that has been removed, and for one that is newer than the
 * snapshot that is read. */
#include "quorate/own_namespace.h"
#include "quorate/snapshot.h"
#include "tests/unit/server/harness.h"

enum { NS_NEW = 9 };

static void follow_map(struct harness *h)
{
    h->map->epoch++;
    quo_server_follow_map(h->server, h->map, QUO_DELETE_GRACE_MS);
}

static void remove_namespace(struct harness *h, uint32_t id)
{
    for (uint32_t i = 0; i < h->map->namespace_count; i++) {
        if (h->map->namespaces[i].id == id)
            quo_namespace_remove(&h->map->namespaces[i]);
    }
    follow_map(h);
}

static void expect_status(struct harness *h, uint64_t id, enum quo_status status)
{
    settle(h);
    expect(h, id, status);
}

/* Sends the message as it is, or as a read of the snapshot if `snapshot` is not 0. */
static void send_read(struct harness *h, uint64_t snapshot, uint8_t type, struct quo_slice message)
{
    const struct quo_msg_as_of as_of = {{1, snapshot}, type, message};
    uint8_t body[512];

    quo_msg_as_of_encode(&as_of, body);
    if (snapshot == 0)
        send_frame(h, type, message.data, message.len);
    else
        send_frame(h, QUO_MESSAGE_AS_OF, body, quo_msg_as_of_size(&as_of));
    settle(h);
}

static uint8_t status_of_query(struct harness *h, uint64_t snapshot, uint32_t ns, uint8_t mark)
{
    uint8_t entry[QUO_ENTRY_SIZE_MAX], body[256];
    const struct quo_msg_query query = {.ns = ns,
                                        .kind = kind_of(ns) | mark,
                                        .entry = quo_entry_encode_to_slice(&h->entry, entry),
                                        .key = quo_slice_of("k")};

    quo_msg_query_encode(&query, body);
    send_read(h, snapshot, QUO_MESSAGE_QUERY, quo_slice(body, quo_msg_query_size(&query)));
    return reply_to(h, h->last_id)->status;
}

static uint8_t status_of_list(struct harness *h, uint64_t snapshot, uint32_t ns)
{
    const struct quo_msg_list list = {.ns = ns, .kind = kind_of(ns), .count_max = 10};
    uint8_t body[256];

    h->other_type = QUO_MESSAGE_LISTED;
    quo_msg_list_encode(&list, body);
    send_read(h, snapshot, QUO_MESSAGE_LIST, quo_slice(body, quo_msg_list_size(&list)));
    return last_other(h)->listed.status;
}

static void take_snapshot(struct harness *h, uint64_t name)
{
    uint8_t body[PARTITIONS * QUO_READ_SET_ROW_MAX + 64];

    h->other_type = QUO_MESSAGE_SNAPSHOTS;
    for (int step = QUO_SNAPSHOT_PAUSE; step <= QUO_SNAPSHOT_KEEP; step++) {
        struct quo_msg_snapshot message = {.step = (uint8_t)step, .snapshot = {1, name}};
        if (step == QUO_SNAPSHOT_KEEP)
            message.read_set = last_other(h)->snapshots.bytes;
        quo_msg_snapshot_encode(&message, body);
        send_frame(h, QUO_MESSAGE_SNAPSHOT, body, quo_msg_snapshot_size(&message));
        quo_server_end_turn(h->server);
        assert_int_equal(last_other(h)->snapshots.status, QUO_OK);
    }
}

SERVER_TEST(a_removed_namespace_serves_no_client)
{
    struct harness *h = *state;

    take_snapshot(h, 1);
    remove_namespace(h, NS_LWW);
    remove_namespace(h, NS_CAS);
    expect_status(h, put_synced(h, "k", 1), QUO_REMOVED);
    expect_status(h, prep_of(h, NS_CAS, "k", 1, 0), QUO_REMOVED);
    expect_status(h, acc_value(h, NS_CAS, "k", 1, 0, quo_slice_of("v")), QUO_REMOVED);
    for (uint64_t snapshot = 0; snapshot <= 1; snapshot++) {
        assert_int_equal(status_of_query(h, snapshot, NS_CAS, 0), QUO_REMOVED);
        assert_int_equal(status_of_list(h, snapshot, NS_CAS), QUO_REMOVED);
        assert_int_equal(status_of_query(h, snapshot, NS_CAS, QUO_KIND_SETTLES_REMOVED), QUO_OK);
        assert_int_equal(status_of_query(h, snapshot, NS_MIXED, 0), QUO_OK);
    }
}

SERVER_TEST(a_snapshot_does_not_show_a_later_namespace_as_empty)
{
    struct harness *h = *state;

    take_snapshot(h, 1);
    h->map->namespaces[h->map->namespace_count++] = (struct quo_namespace){
        .id = NS_NEW, .name = "new", .kind = QUO_KIND_LWW, .n = 3, .value_max = 100};
    follow_map(h);
    take_snapshot(h, 2);
    assert_int_equal(status_of_query(h, 1, NS_NEW, 0), QUO_GONE);
    assert_int_equal(status_of_list(h, 1, NS_NEW), QUO_GONE);
    assert_int_equal(status_of_list(h, 1, NS_LWW), QUO_OK);
    assert_int_equal(status_of_query(h, 2, NS_NEW, 0), QUO_OK);
    assert_int_equal(status_of_list(h, 2, NS_NEW), QUO_OK);
}
