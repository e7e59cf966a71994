/* A fourth replica takes over the records of a namespace that has had three. */
#include "api/shared/rpc/deferred.h"
#include "quorate/testpoints.h"
#include "storage-node/background/internal.h"
#include "tests/unit/server/moves.h"

static void set_growth(struct cluster *c, enum quo_entry_state state, struct quo_growth growth)
{
    struct quo_entry *entry = &c->map->entries[MOVED];

    c->map->epoch++;
    *entry = (struct quo_entry){.epoch = c->map->epoch,
                                .state = (uint8_t)state,
                                .n = NODES,
                                .replicas = {SELF, SECOND, THIRD, STRANGER},
                                .growth = growth};
    entry->n_next = state == QUO_ENTRY_JOINT ? NODES : 0;
    memcpy(entry->next, entry->replicas, entry->n_next * sizeof *entry->next);
    c->map->entries_digest = quo_map_digest_entries(c->map);
}

static void begin_growth(struct cluster *c, uint32_t ns)
{
    set_growth(c, QUO_ENTRY_JOINT, (struct quo_growth){.ns = ns, .from = 3, .to = NODES});
    moves_tell_all(c);
}

/* The namespace of kind mixed is on all four nodes from the start. */
static void start_cluster(struct cluster *c, uint64_t seed)
{
    cluster_prepare(c, seed);
    for (uint32_t i = 0; i < c->map->namespace_count; i++)
        c->map->namespaces[i].n += c->map->namespaces[i].id == NS_MIXED;
    cluster_open(c);
    c->map->epoch++;
    set_growth(c, QUO_ENTRY_NORMAL, (struct quo_growth){0});
    moves_tell_all(c);
}

static void restart_comer(struct cluster *c)
{
    quo_server_free(c->nodes[COMER].server);
    node_open(&c->nodes[COMER]);
}

static void defer_addition(struct cluster *c, uint32_t node)
{
    uint8_t key[QUO_STORAGE_KEY_MAX], bytes[QUO_RECORD_OVERHEAD_MAX];
    struct quo_server *server = c->nodes[node].server;
    const struct quo_record record = {.flags = QUO_RECORD_BLIND,
                                      .version = {quo_wall_ms(server->env) << 16, 1}};
    const struct quo_slice name =
        quo_deferred_add_encode_key(quo_slice_of("likes"), &(struct quo_opid){{1}},
                                    QUO_DEFERRED_ADDITION, key + QUO_STORAGE_KEY_PREFIX);

    quo_put_u16(key, MOVED);
    quo_put_u32(key + 2, quo_collection_ns(NS_CRDT, QUO_COLLECTION_COUNTER));
    quo_record_encode(&record, bytes);
    assert_true(quo_write_copy(server, 0, &c->map->entries[MOVED],
                               quo_slice(key, QUO_STORAGE_KEY_PREFIX + name.len),
                               quo_slice(bytes, quo_record_size(&record))));
    quo_server_end_turn(server);
    cluster_run(c, SECOND_US / 100);
    assert_int_equal(quo_server_count_deferring_partitions(server), 1);
}

static bool may_have_moved(const struct cluster *c, uint32_t node, uint32_t id)
{
    const struct quo_namespace ns = {.id = id, .n = 3, .retention_s = 600};
    return quo_keyed_may_have_former_slot_owner(c->nodes[node].server, MOVED, &ns);
}

/* Only an addition that was deferred before the growth can be folded into the wrong slot. */
TEST(a_growth_holds_only_its_own_counters_and_longer_only_for_earlier_deferred_additions)
{
    enum { NS_GROWN = 99 };
    struct cluster c;

    start_cluster(&c, 1);
    begin_growth(&c, NS_GROWN);
    defer_addition(&c, 0);
    set_growth(&c, QUO_ENTRY_NORMAL, (struct quo_growth){.ns = NS_GROWN, .to = NODES});
    moves_tell_all(&c);
    defer_addition(&c, 1);
    quo_server_free(c.nodes[1].server);
    node_open(&c.nodes[1]);
    assert_true(may_have_moved(&c, 1, NS_GROWN));
    assert_false(may_have_moved(&c, 1, NS_CRDT));
    cluster_run(&c, 700 * SECOND_US);
    assert_true(may_have_moved(&c, 0, NS_GROWN));
    assert_false(may_have_moved(&c, 1, NS_GROWN));
    cluster_stop(&c);
}

/* Otherwise it could count an addition that another replica has already counted. */
TEST(a_node_that_was_down_during_a_move_notices_it_when_it_starts)
{
    struct cluster c;

    start_cluster(&c, 1);
    assert_false(may_have_moved(&c, 1, NS_CRDT));
    node_close(&c.nodes[1]);
    moves_set_normal(&c, STRANGER);
    node_open(&c.nodes[1]);
    cluster_run(&c, SECOND_US / 100);
    assert_true(may_have_moved(&c, 1, NS_CRDT));
    cluster_stop(&c);
}

/* Otherwise a proxy would have to rewrite every old key. */
TEST(records_below_the_gate_and_the_horizon_are_copied)
{
    struct cluster c;

    start_cluster(&c, 1);
    for (uint32_t node = 0; node < COMER; node++)
        client_acc(&c, node, MOVED, NS_CAS, "old", 1, quo_slice_of("v"));
    client_prep(&c, COMER, MOVED, NS_MIXED, "promised", 2);
    cluster_run(&c, SECOND_US / 100);
    quo_floors_take_gate(c.nodes[COMER].server, MOVED, version_of(9), version_of(9));
    quo_server_end_turn(c.nodes[COMER].server);
    cluster_run(&c, SECOND_US / 100);
    restart_comer(&c);
    begin_growth(&c, NS_CAS);
    assert_int_equal(moves_report(&c, COMER).stage, QUO_MOVING_FILLING);
    links_set(&c, true);
    assert_true(moves_reach(&c, QUO_MOVING_READY));
    assert_int_equal(contents_of(&c.nodes[COMER]).records, 1);
    assert_int_equal(c.mends + c.refusals, 0);
    client_acc(&c, COMER, MOVED, NS_CAS, "late", 5, quo_slice_of("v"));
    cluster_run(&c, SECOND_US / 100);
    assert_int_equal(c.refusals, 1);
    cluster_stop(&c);
}

/* The stray stands for a key whose delete the others have collected between the two attempts. If
 * `is_down`, the new replica learns of the cancel from its map at a start. */
static uint32_t count_records_after_two_attempts(bool is_down)
{
    struct cluster c;

    start_cluster(&c, 2);
    begin_growth(&c, NS_LWW);
    client_put(&c, COMER, MOVED, NS_LWW, "stray", 1, quo_slice_of("v"));
    client_put(&c, COMER, MOVED, NS_MIXED, "of another namespace", 1, quo_slice_of("v"));
    cluster_run(&c, SECOND_US / 100);
    set_growth(&c, QUO_ENTRY_NORMAL, (struct quo_growth){0});
    if (is_down)
        restart_comer(&c);
    for (uint32_t node = 0; node < NODES; node++)
        moves_follow(&c, node);
    begin_growth(&c, NS_LWW);
    links_set(&c, true);
    assert_true(moves_reach(&c, QUO_MOVING_READY));
    cluster_run(&c, MINUTE_US);
    const uint32_t count = (uint32_t)contents_of(&c.nodes[0]).records;
    cluster_stop(&c);
    return count;
}

/* The node has stored an entry, and then starts with a map that is older than the entry needs. */
TEST(strays_stay_while_the_node_lacks_the_map_of_an_earlier_growth)
{
    struct cluster c;

    start_cluster(&c, 3);
    begin_growth(&c, NS_LWW);
    client_put(&c, COMER, MOVED, NS_LWW, "stray", 1, quo_slice_of("v"));
    cluster_run(&c, SECOND_US / 100);
    const struct quo_growth filling = c.map->entries[MOVED].growth;
    const struct quo_growth ended = {.ns = NS_MIXED, .needs_map = c.map->epoch + 1, .to = NODES};
    set_growth(&c, QUO_ENTRY_NORMAL, ended);
    moves_follow(&c, COMER);
    node_close(&c.nodes[COMER]);
    c.map->epoch -= 2;
    set_growth(&c, QUO_ENTRY_JOINT, filling);
    node_open(&c.nodes[COMER]);
    cluster_run(&c, MINUTE_US);
    assert_int_equal(contents_of(&c.nodes[COMER]).records, 1);
    set_growth(&c, QUO_ENTRY_NORMAL, ended);
    moves_tell_all(&c);
    cluster_run(&c, MINUTE_US);
    assert_int_equal(contents_of(&c.nodes[COMER]).records, 0);
    cluster_stop(&c);
}

TEST(only_the_strays_are_deleted)
{
    assert_int_equal(count_records_after_two_attempts(false), 1);
    assert_int_equal(count_records_after_two_attempts(true), 1);
    quo_mutant_planted = QUO_MUTANT_STRAYS_STAY;
    assert_int_equal(count_records_after_two_attempts(false), 2);
    quo_mutant_planted = QUO_MUTANT_NONE;
}

/* Nobody would fold it here. The planted bug only keeps the stray from being deleted first. */
TEST(a_stray_addition_does_not_count_as_deferred)
{
    const struct quo_opid opid = {{1}};
    uint8_t key[QUO_DEFERRED_KEY_MAX], value[QUO_DEFERRED_VALUE_SIZE];
    struct cluster c;

    start_cluster(&c, 4);
    begin_growth(&c, NS_CRDT);
    client_store(&c, COMER, MOVED, quo_collection_ns(NS_CRDT, QUO_COLLECTION_COUNTER),
                 quo_deferred_add_encode_key(quo_slice_of("likes"), &opid, QUO_DEFERRED_VOID, key),
                 1, quo_deferred_add_encode_value(&(struct quo_deferred_value){.by = 1}, value));
    cluster_run(&c, SECOND_US / 100);
    assert_int_equal(quo_server_count_deferring_partitions(c.nodes[COMER].server), 1);
    quo_mutant_planted = QUO_MUTANT_STRAYS_STAY;
    set_growth(&c, QUO_ENTRY_NORMAL, (struct quo_growth){0});
    moves_tell_all(&c);
    links_set(&c, true);
    cluster_run(&c, 2 * SECOND_US);
    quo_mutant_planted = QUO_MUTANT_NONE;
    assert_int_equal(contents_of(&c.nodes[COMER]).records, 1);
    assert_int_equal(quo_server_count_deferring_partitions(c.nodes[COMER].server), 0);
    cluster_stop(&c);
}
