/* After a counter's replicas have changed, an Idempotency-Key may be in another slot [J6]. */
#include "quorate/slot.h"
#include "storage-node/background/internal.h"
#include "tests/unit/server/moves.h"

enum { RETENTION_S = 10 };

static struct cluster c;
static struct quo_msg_reply last;

static void keep_reply(struct cluster *cluster, uint32_t node, uint64_t id,
                       const struct quo_msg_reply *reply)
{
    (void)cluster, (void)node, (void)id;
    last = *reply;
}

static int setup(void **state)
{
    (void)state;
    cluster_prepare(&c, 1);
    c.map->namespaces[2].retention_s = RETENTION_S;
    c.on_reply = keep_reply;
    cluster_open(&c);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    cluster_stop(&c);
    return 0;
}

AROUND_EACH_TEST(setup, teardown);

/* Sends so many copies of an addition whose key belonged to `owner` before any move. */
static uint8_t add_at(uint32_t node, uint64_t owner, uint64_t digest, uint32_t copies)
{
    uint8_t entry[QUO_ENTRY_SIZE_MAX];
    struct quo_msg_slot message = {
        .partition = MOVED,
        .ns = quo_collection_ns(NS_CRDT, QUO_COLLECTION_COUNTER),
        .kind = QUO_KIND_CRDT,
        .entry = quo_entry_encode_to_slice(&c.map->entries[MOVED], entry),
        .by = 1,
        .opid_high = UINT64_C(1) << 63,
        .since = node_wall_ms(&c.nodes[node].env) << 16,
        .digest = digest,
        .key = quo_slice("\0\4hits", 6),
    };
    while (quo_slot_choose(message.opid_high, (uint64_t[]){SELF, SECOND, THIRD}, 3) != owner)
        message.opid_high++;
    while (copies-- > 0) {
        struct packet *packet = packet_new(&c, quo_msg_slot_size(&message));
        quo_msg_slot_encode(&message, packet->body);
        client_send(&c, node, QUO_MESSAGE_SLOT, packet);
    }
    last.status = QUO_UNAVAILABLE;
    cluster_run(&c, SECOND_US);
    return last.status;
}

static void restart_first_node(void)
{
    node_close(&c.nodes[0]);
    node_open(&c.nodes[0]);
    cluster_run(&c, 10000);
}

TEST(a_new_key_waits_for_a_comparison_with_its_former_owner_or_else_with_all)
{
    moves_set_normal(&c, STRANGER);
    restart_first_node();
    restart_first_node();
    moves_tell_all(&c);
    assert_int_equal(add_at(0, SELF, 1, 1), QUO_OK);
    link_set(&c, 0, COMER, true);
    for (int i = 0; i < 2; i++)
        assert_int_equal(add_at(0, THIRD, 1, 1), QUO_BUSY);
    assert_int_equal(add_at(0, SECOND, 1, 1), QUO_BUSY);
    cluster_run(&c, quo_ring_keyed_ms(RETENTION_S) * 1000);
    assert_int_equal(add_at(0, SECOND, 1, 1), QUO_OK);
}

TEST(after_two_moves_the_former_owner_is_unknown)
{
    moves_set_normal(&c, STRANGER);
    moves_tell_all(&c);
    moves_set_normal(&c, THIRD);
    for (int i = 0; i < 2; i++) {
        restart_first_node();
        assert_int_equal(add_at(0, SELF, 1, 1), QUO_BUSY);
    }
}

TEST(a_known_key_is_answered_without_a_comparison)
{
    assert_int_equal(add_at(0, THIRD, 1, 1), QUO_OK);
    moves_set_normal(&c, STRANGER);
    moves_tell_all(&c);
    assert_int_equal(add_at(0, THIRD, 1, QUO_SLOT_SEARCHES_MAX + 1), QUO_OK);
    assert_true((last.flags & QUO_REPLY_FOUND) != 0);
    assert_int_equal(c.refusals, 1);
    assert_int_equal(add_at(0, THIRD, 2, 1), QUO_KEY_REUSED);
    /* Slots that cannot be read may have the key. */
    *quo_store_memory_faults(c.nodes[0].store) =
        (struct quo_store_faults){.load_in = 1, .load_status = QUO_IO_ERROR};
    assert_int_equal(add_at(0, SELF, 1, 1), QUO_BUSY);
}

TEST(only_a_change_of_its_own_replicas_concerns_a_namespace_and_only_for_a_retention)
{
    static const struct {
        struct quo_growth before, after; /* Each is {ns, needs_map, from, to}. */
        bool concerns_counters, concerns_others;
    } cases[PARTITIONS] = {
        {{NS_CRDT, 0, 2, 3}, {NS_CRDT, 0, 0, 3}, true, false},
        {{NS_CRDT, 0, 0, 2}, {NS_CRDT, 0, 0, 3}, true, false},
        {{NS_LWW, 0, 0, 3}, {NS_CRDT, 1, 0, 3}, true, true},
        {{NS_CRDT, 0, 2, 3}, {NS_LWW, 1, 2, 3}, true, true},
        {{NS_CRDT, 0, 0, 3}, {NS_CRDT, 0, 0, 3}, false, false},
        {{NS_CRDT, 0, 0, 3}, {NS_LWW, 1, 2, 3}, false, false},
        {{NS_CRDT, 0, 2, 3}, {0}, false, false},
        {{NS_LWW, 0, 2, 3}, {NS_LWW, 0, 0, 3}, false, false},
    };
    struct quo_server *server = c.nodes[0].server;
    const struct quo_namespace *counters = &c.map->namespaces[2], *other = &c.map->namespaces[1];
    const uint64_t end_ms = node_wall_ms(&c.nodes[0].env) + quo_ring_keyed_ms(RETENTION_S);

    for (uint32_t i = 0; i < PARTITIONS; i++) {
        struct quo_entry before = c.map->entries[i], after = before;
        before.growth = cases[i].before;
        after.growth = cases[i].after;
        quo_keyed_on_map_entry_changed(server, i, &before, &after);
        assert_int_equal(quo_keyed_has_moved_before(server, i, counters, end_ms - 1),
                         cases[i].concerns_counters);
        assert_false(quo_keyed_has_moved_before(server, i, counters, end_ms));
        assert_int_equal(quo_keyed_may_have_former_slot_owner(server, i, other),
                         cases[i].concerns_others);
    }
}
