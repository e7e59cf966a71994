/* A newer map while the server runs. */
#include "storage-node/background/internal.h"
#include "tests/unit/server/harness.h"

enum { NS_NEW = 5 };
#define GRACE_MS 1000000u

static void add_namespace(struct harness *h, uint32_t id)
{
    h->map->namespaces[h->map->namespace_count++] = (struct quo_namespace){
        .id = id, .name = "new", .kind = QUO_KIND_LWW, .n = 3, .value_max = 100000};
}

static void follow(struct harness *h)
{
    quo_server_follow_map(h->server, h->map, GRACE_MS);
}

static enum quo_status status_of(struct harness *h, uint64_t id)
{
    settle(h);
    const struct quo_msg_reply *reply = reply_to(h, id);
    assert_non_null(reply);
    return (enum quo_status)reply->status;
}

static uint64_t put_new(struct harness *h, const char *key, uint64_t n)
{
    return put_value(h, NS_NEW, key, n, QUO_STORE_SYNC, quo_slice_of("value"));
}

static void start(struct harness *h)
{
    harness_prepare(h);
    h->mesh = harness_empty_mesh();
    harness_open(h);
}

SERVER_TEST(test_a_new_namespace_is_served)
{
    struct harness *h = *state;
    assert_int_equal(status_of(h, put_new(h, "key", 1)), QUO_BAD_KIND);
    /* Ids in any order. */
    add_namespace(h, 9);
    add_namespace(h, NS_NEW);
    follow(h);
    assert_int_equal(status_of(h, put_new(h, "key", 1)), QUO_OK);
    for (uint32_t ns = NS_LWW; ns <= NS_CRDT; ns++)
        assert_int_equal(status_of(h, query_of(h, ns, "key", 10)), QUO_OK);
}

/* A write that waits for the disk points to its namespace. */
SERVER_TEST(test_limits_change_and_what_is_under_way_goes_on)
{
    static const uint8_t bytes[2 * VALUE_MAX_OF_LWW];
    struct harness *h = *state;
    const struct quo_slice large = quo_slice(bytes, sizeof bytes);
    const uint64_t under_way = put_synced(h, "other", 1), prepared = prep(h, "key", 1);
    add_namespace(h, NS_NEW);
    for (uint32_t i = 0; i < h->map->namespace_count; i++)
        h->map->namespaces[i].value_max = 1;
    follow(h);
    assert_int_equal(status_of(h, under_way), QUO_OK);
    assert_int_equal(status_of(h, prepared), QUO_OK);
    assert_int_equal(status_of(h, put_value(h, NS_LWW, "key", 1, QUO_STORE_SYNC, large)), QUO_OK);
}

/* A map without the namespace was in force for a time: its records were in no tree. */
TEST(test_trees_have_what_was_there_before)
{
    struct harness h;
    start(&h);
    add_namespace(&h, NS_NEW);
    follow(&h);
    assert_int_equal(status_of(&h, put_new(&h, "key", 1)), QUO_OK);
    assert_int_equal(ready_count(&h), PARTITIONS);
    const uint64_t root = quo_trees_root_hash(h.server, h.partition, 1);
    quo_server_free(h.server);
    h.map->namespace_count--;
    harness_open(&h);
    rest(&h);
    assert_int_equal(quo_trees_root_hash(h.server, h.partition, 1), 0);
    h.map->namespace_count++;
    follow(&h);
    rest(&h);
    assert_int_equal(ready_count(&h), PARTITIONS);
    assert_int_equal(quo_trees_root_hash(h.server, h.partition, 1), root);
    harness_stop(&h);
}

TEST(test_new_nodes_get_the_next_numbers)
{
    struct harness h;
    harness_prepare(&h);
    h.mesh = harness_empty_mesh();
    for (uint32_t i = 0; i < 3; i++)
        h.map->nodes[h.map->node_count++].replica = SELF * (i + 1);
    harness_open(&h);
    h.map->nodes[h.map->node_count++].replica = STRANGER;
    follow(&h);
    assert_int_equal(quo_exchanges_peer(h.server, STRANGER), 3);
    assert_int_equal(quo_exchanges_peer(h.server, SECOND), 1);
    assert_ptr_equal(quo_handoff_find(&h.server->background->hints->handoff, STRANGER),
                     &h.server->background->hints->handoff.targets[3]);
    h.mesh->events->on_up(h.mesh->receiver, 3);
    settle(&h);
    h.mesh->events->on_down(h.mesh->receiver, 3);
    harness_stop(&h);
}
