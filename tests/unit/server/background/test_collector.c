/* When three nodes collect deletes and drop removed namespaces, and what they do when that fails.
 * mutants/test_collect.c shows that nothing comes back. */
#include <inttypes.h>

#include "quorate/own_namespace.h"
#include "storage-node/background/internal.h"
#include "tests/unit/server/cluster.h"

#define SECOND_US UINT64_C(1000000)
enum { GRACE_MS = 5000, EVERY_MS = 4000, ALL_NODES = 7 };

static struct cluster c;

static int prepare_nodes(void **state)
{
    (void)state;
    cluster_prepare(&c, 1);
    /* A node without a port counts as one that has left. */
    for (uint32_t i = 0; i < NODES; i++)
        c.map->nodes[i].port = (uint16_t)(7000 + i);
    c.options.delete_grace_ms = GRACE_MS;
    c.options.collect_every_ms = EVERY_MS;
    return 0;
}

static int stop_nodes(void **state)
{
    (void)state;
    cluster_stop(&c);
    return 0;
}

AROUND_EACH_TEST(prepare_nodes, stop_nodes);

static void start_nodes(void)
{
    cluster_open(&c);
    links_set(&c, true);
}

static void follow_map(uint64_t grace_ms)
{
    for (uint32_t i = 0; i < NODES; i++)
        quo_server_follow_map(c.nodes[i].server, c.map, grace_ms);
}

static uint64_t version_now(void)
{
    return c.mono_us / 1000 << 16;
}

/* `nodes` has a bit for each node. */
static void delete_keys(unsigned nodes, uint16_t partition, uint32_t count)
{
    char key[40];

    for (uint32_t k = 0; k < count; k++) {
        snprintf(key, sizeof key, "%" PRIu64 "-%u", c.mono_us / 1000, k);
        for (uint32_t i = 0; i < NODES; i++)
            if ((nodes >> i & 1) != 0)
                client_acc(&c, i, partition, NS_CAS, key, version_now(), quo_slice(NULL, 0));
    }
    cluster_run(&c, 10000);
}

static uint32_t count_records(uint32_t node)
{
    return contents_of(&c.nodes[node]).records;
}

static struct quo_collector *collector_of(uint32_t node)
{
    return c.nodes[node].server->background->collector;
}

/* Stops at the first moment at which the condition holds. */
#define RUN_UNTIL(condition)                                                                       \
    do {                                                                                           \
        for (const uint64_t end_us = c.mono_us + 100 * SECOND_US; !(condition);) {                 \
            c.mono_us = QUO_MAX(c.mono_us + 1, cluster_next_us(&c));                               \
            assert_true(c.mono_us < end_us);                                                       \
            cluster_turn(&c);                                                                      \
        }                                                                                          \
    } while (0)

TEST(the_first_replica_collects_once_the_grace_is_over_and_only_where_it_is_worth_it)
{
    start_nodes();
    client_put(&c, 0, 1, NS_LWW, "value", 1, quo_slice_of("stays"));
    delete_keys(ALL_NODES, 2, 2 * QUO_SWEEP_ENTRIES_MAX + 1);
    cluster_run(&c, (GRACE_MS - 100) * UINT64_C(1000));
    assert_int_equal(SUM(&c, collections_done), 0);
    cluster_run(&c, 2 * SECOND_US);
    assert_int_equal(SUM(&c, collected), NODES * (2 * QUO_SWEEP_ENTRIES_MAX + 1));
    assert_int_equal(count_records(0), 1);
    cluster_run(&c, 20 * SECOND_US);
    assert_int_equal(NODE_STAT(&c, 0, collections_done), 1);
    assert_int_equal(SUM(&c, collections_done), 1);
    assert_int_equal(SUM(&c, collections_given_up), 0);
}

TEST(a_partition_rests_between_two_collections)
{
    c.options.collect_every_ms = 1000000;
    start_nodes();
    delete_keys(ALL_NODES, 2, 1);
    cluster_run(&c, 2 * SECOND_US);
    delete_keys(ALL_NODES, 2, 1);
    cluster_run(&c, 100 * SECOND_US);
    assert_int_equal(SUM(&c, collections_done), 1);
    assert_int_equal(count_records(0), 1);
}

TEST(more_partitions_than_are_collected_at_once_all_get_their_turn)
{
    start_nodes();
    for (uint16_t partition = 0; partition < PARTITIONS; partition++)
        delete_keys(ALL_NODES, partition, 1);
    RUN_UNTIL(SUM(&c, collections_done) > 0);
    cluster_run(&c, SECOND_US * 9 / 10);
    assert_int_equal(SUM(&c, collections_done), PARTITIONS);
    assert_int_equal(SUM(&c, collected), NODES * PARTITIONS);
}

TEST(a_map_may_change_the_grace)
{
    start_nodes();
    follow_map(UINT64_C(4) * GRACE_MS);
    delete_keys(ALL_NODES, 2, 1);
    cluster_run(&c, GRACE_MS * UINT64_C(3900));
    assert_int_equal(count_records(0), 1);
    cluster_run(&c, 2 * SECOND_US);
    assert_int_equal(count_records(0), 0);
}

TEST(records_that_merge_are_sealed_although_nothing_is_deleted)
{
    start_nodes();
    for (uint32_t i = 0; i < NODES; i++)
        client_put(&c, i, 2, NS_CRDT, "k", version_now(), quo_slice_of("v"));
    RUN_UNTIL(SUM(&c, collections_done) > 0);
    assert_false(quo_version_is_none(quo_server_sealed_gc_floor(c.nodes[2].server, 2, NS_CRDT)));
    assert_true(quo_version_is_none(quo_server_sealed_gc_floor(c.nodes[2].server, 3, NS_CRDT)));
}

/* Each sweep here ends with more to drop, and takes longer than a partition has to rest. */
TEST(the_last_partition_is_swept_although_the_first_ones_never_rest)
{
    c.options.collect_every_ms = 1;
    start_nodes();
    for (uint16_t partition = 0; partition < PARTITIONS; partition++)
        delete_keys(ALL_NODES, partition, 1);
    cluster_run(&c, 10 * SECOND_US);
    struct quo_forest *forests = c.nodes[1].server->background->trees->partitions;
    forests[PARTITIONS - 1].gone_ms = 0;
    for (int turn = 0; turn < 1000 && forests[PARTITIONS - 1].gone_ms == 0; turn++) {
        forests[0].gone_ms = forests[1].gone_ms = 0;
        cluster_run(&c, 1000);
    }
    assert_int_equal(forests[PARTITIONS - 1].gone_ms, UINT64_MAX);
}

static void expect_waiting_for_link(uint32_t from, uint32_t to)
{
    start_nodes();
    delete_keys(ALL_NODES, 2, 1);
    link_set(&c, from, to, false);
    cluster_run(&c, 20 * SECOND_US);
    assert_int_equal(SUM(&c, collections_given_up) + SUM(&c, collections_done), 0);
    link_set(&c, from, to, true);
    RUN_UNTIL(count_records(2) == 0);
}

TEST(nothing_is_begun_while_a_replica_is_away)
{
    expect_waiting_for_link(0, 2);
}

TEST(nor_while_the_second_replica_is_away_from_the_first)
{
    expect_waiting_for_link(0, 1);
}

TEST(only_batches_make_a_partition_wait_for_other_nodes)
{
    c.map->replicas = 1;
    for (uint32_t i = 0; i < PARTITIONS; i++)
        c.map->entries[i].n = 1;
    for (uint32_t i = 0; i < c.map->namespace_count; i++) {
        c.map->namespaces[i].n = 1;
        if (c.map->namespaces[i].kind == QUO_KIND_CAS)
            snprintf(c.map->namespaces[i].name, sizeof c.map->namespaces[i].name, "%s",
                     QUO_CLUSTER_NAMESPACE);
    }
    cluster_open(&c);
    delete_keys(1, 2, 1);
    cluster_run(&c, 15 * SECOND_US);
    assert_int_equal(count_records(0), 0);
}

static void skip_hours(uint64_t hours)
{
    c.mono_us += hours * 3600 * SECOND_US;
    cluster_run(&c, 30 * SECOND_US);
}

/* Deletes many keys of kind cas and one of kind mixed, with a grace period of four hours. */
static void delete_in_two_kinds(void)
{
    c.options.delete_grace_ms = 4 * UINT64_C(3600000);
    start_nodes();
    for (int i = 0; i < 10; i++)
        delete_keys(ALL_NODES, 2, 100);
    for (uint32_t i = 0; i < NODES; i++)
        client_acc(&c, i, 2, NS_MIXED, "k", version_now(), quo_slice(NULL, 0));
    cluster_run(&c, 10000);
}

TEST(kind_cas_keeps_its_deletes_for_a_day_and_sweeps_do_not_read_them_meanwhile)
{
    delete_in_two_kinds();
    skip_hours(5);
    assert_int_equal(count_records(1), 1000);
    node_close(&c.nodes[1]);
    node_open(&c.nodes[1]);
    links_set(&c, true);
    skip_hours(19);
    assert_int_equal(count_records(1), 1000);
    RUN_UNTIL(!collector_of(1)->sweep.active);
    RUN_UNTIL(collector_of(1)->sweep.active);
    struct quo_store_faults *faults = quo_store_memory_faults(c.nodes[1].store);
    faults->load_in = 10000; /* It counts the reads down. */
    RUN_UNTIL(!collector_of(1)->sweep.active);
    assert_in_range(10000 - faults->load_in, 1, 2);
    skip_hours(1);
    assert_int_equal(count_records(0) + count_records(1) + count_records(2), 0);
}

/* A namespace that is taken out of the map keeps its records, and may come back. */
TEST(the_floors_of_kind_cas_lag_even_while_the_map_has_no_such_namespace)
{
    c.map->namespaces[3].kind = QUO_KIND_LWW;
    c.options.delete_grace_ms = 4 * UINT64_C(3600000);
    start_nodes();
    for (uint32_t i = 0; i < NODES; i++)
        client_put(&c, i, 2, NS_CRDT, "k", version_now(), quo_slice_of("v"));
    skip_hours(5);
    const struct quo_floors *floors = c.nodes[1].server->partitions[2].floors;
    assert_true(quo_version_ms(floors[QUO_FLOORS_CAS].gate) + 20 * UINT64_C(3600000) <
                quo_version_ms(floors[QUO_FLOORS_PLAIN].gate));
}

TEST(an_only_replica_needs_no_peer)
{
    c.map->replicas = c.map->node_count = 1;
    for (uint32_t i = 0; i < PARTITIONS; i++)
        c.map->entries[i].n = 1;
    for (uint32_t i = 0; i < c.map->namespace_count; i++)
        c.map->namespaces[i].n = 1;
    cluster_open(&c);
    for (int round = 0; round < 2; round++) {
        delete_keys(1, 2, 1);
        cluster_run(&c, 15 * SECOND_US);
        assert_int_equal(count_records(0), 0);
        follow_map(GRACE_MS);
    }
}

static void reach_stage(enum quo_floor_stage stage)
{
    const struct quo_collecting *first = &collector_of(0)->collecting[0];

    RUN_UNTIL(first->active && first->machine.stage == stage);
}

static void begin_collection(enum quo_floor_stage stage)
{
    start_nodes();
    delete_keys(ALL_NODES, 2, 1);
    reach_stage(stage);
}

static void expect_given_up(void)
{
    node_turn(&c.nodes[0]);
    assert_int_equal(NODE_STAT(&c, 0, collections_given_up), 1);
    assert_int_equal(count_records(0), 1);
}

TEST(a_collection_ends_with_a_new_namespace)
{
    begin_collection(QUO_FLOOR_GATE);
    c.map->namespaces[c.map->namespace_count++] =
        (struct quo_namespace){.id = 5, .name = "new", .kind = QUO_KIND_LWW, .n = 3};
    follow_map(GRACE_MS);
    expect_given_up();
    RUN_UNTIL(count_records(0) == 0);
}

TEST(a_collection_ends_with_a_new_entry)
{
    begin_collection(QUO_FLOOR_GATE);
    map_fill(c.map, 2);
    (void)quo_epochs_adopt(c.nodes[0].server, 2, &c.map->entries[2]);
    node_turn(&c.nodes[0]);
    expect_given_up();
}

TEST(a_collection_ends_when_the_node_stops)
{
    begin_collection(QUO_FLOOR_GATE);
    quo_server_drain(c.nodes[0].server);
    expect_given_up();
    assert_int_equal(quo_collector_task.deadline(c.nodes[0].server), UINT64_MAX);
}

TEST(a_collection_ends_when_a_replica_cannot_be_asked)
{
    begin_collection(QUO_FLOOR_GATE);
    c.nodes[0].up[2] = false;
    cluster_run(&c, 10000);
    expect_given_up();
    c.nodes[0].up[2] = true;
}

/* The deletes are gone by then, so only the floors say that something is left to do. */
TEST(a_collection_that_has_sealed_is_finished_later)
{
    begin_collection(QUO_FLOOR_DROP);
    quo_collector_stop(c.nodes[0].server);
    RUN_UNTIL(SUM(&c, collected) == NODES);
}

static void begin_sweep(uint32_t count)
{
    start_nodes();
    delete_keys(ALL_NODES, 2, count);
    RUN_UNTIL(collector_of(1)->sweep.reads > 0);
}

static void expect_second_sweep(void)
{
    cluster_run(&c, (EVERY_MS - 500) * UINT64_C(1000));
    assert_int_equal(count_records(0), 0);
    assert_int_not_equal(count_records(1), 0);
    cluster_run(&c, 2 * SECOND_US);
    assert_int_equal(count_records(1), 0);
}

TEST(a_sweep_whose_read_fails_is_repeated_after_a_pause)
{
    begin_sweep(QUO_SWEEP_ENTRIES_MAX + 1);
    assert_false(quo_collector_task.idle(c.nodes[1].server));
    RUN_UNTIL(NODE_STAT(&c, 1, collected) > 0);
    *quo_store_memory_faults(c.nodes[1].store) =
        (struct quo_store_faults){.load_in = 1, .load_status = QUO_IO_ERROR};
    expect_second_sweep();
    assert_int_equal(NODE_STAT(&c, 1, io_errors), 1);
}

TEST(so_is_one_whose_drops_fail)
{
    begin_sweep(1);
    RUN_UNTIL(collector_of(1)->sweep.has_part);
    *quo_store_memory_faults(c.nodes[1].store) =
        (struct quo_store_faults){.commit_in = 1, .commit_status = QUO_DISK_FULL};
    expect_second_sweep();
}

TEST(a_sweep_pauses_between_pages_and_yields_to_clients)
{
    begin_sweep(4 * QUO_SWEEP_ENTRIES_MAX);
    struct quo_server *server = c.nodes[1].server;
    RUN_UNTIL(NODE_STAT(&c, 1, collected) > 0);
    cluster_run(&c, QUO_SWEEP_PAUSE_US / 2);
    const uint32_t left = count_records(1);
    assert_true(left > 0);
    server->memory += server->memory_max / 4;
    cluster_run(&c, SECOND_US);
    assert_int_equal(count_records(1), left);
    server->memory -= server->memory_max / 4;
    cluster_run(&c, 2 * (uint64_t)QUO_EXCHANGE_REST_US);
    assert_int_equal(count_records(1), 0);
}

/* Nobody has compared it with the replicas of its namespace. */
TEST(a_tombstone_stays_on_a_node_that_is_no_replica_of_its_namespace)
{
    start_nodes();
    delete_keys(ALL_NODES, 2, 1);
    for (uint32_t i = 0; i < NODES; i++)
        node_close(&c.nodes[i]);
    c.map->namespaces[3].n = 2;
    start_nodes();
    RUN_UNTIL(count_records(0) + count_records(1) == 0);
    cluster_run(&c, 10 * SECOND_US);
    assert_int_equal(count_records(2), 1);
}

/* ---- removed namespaces ---- */

static void put_keys(uint32_t ns, uint32_t count)
{
    char key[16];

    for (uint32_t k = 0; k < count; k++) {
        snprintf(key, sizeof key, "%u", k);
        if (ns == NS_CAS)
            client_acc(&c, 0, k % PARTITIONS, ns, key, version_now(), quo_slice_of("v"));
        else
            client_put(&c, 0, k % PARTITIONS, ns, key, version_now(), quo_slice_of("v"));
    }
    cluster_run(&c, 10000);
}

static void remove_namespace(uint32_t index)
{
    quo_namespace_remove(&c.map->namespaces[index]);
    follow_map(GRACE_MS);
}

TEST(a_removed_namespace_is_dropped_page_by_page_and_no_other)
{
    cluster_open(&c);
    put_keys(NS_LWW, 2 * QUO_SCAN_COUNT_MAX + 1);
    put_keys(NS_MIXED, 5);
    put_keys(NS_CRDT, 3);
    assert_int_equal(quo_removed_task.deadline(c.nodes[0].server), UINT64_MAX);
    remove_namespace(1);
    node_turn(&c.nodes[0]);
    assert_false(quo_removed_task.idle(c.nodes[0].server));
    cluster_run(&c, QUO_SWEEP_PAUSE_US / 2);
    assert_int_equal(count_records(0), QUO_SCAN_COUNT_MAX + 9);
    cluster_run(&c, 10 * (uint64_t)QUO_SWEEP_PAUSE_US);
    assert_int_equal(count_records(0), 8);
    cluster_run(&c, 20 * SECOND_US);
    remove_namespace(0);
    cluster_run(&c, 10 * (uint64_t)QUO_SWEEP_PAUSE_US);
    assert_int_equal(count_records(0), 3);
}

TEST(a_removed_cas_namespace_is_kept_while_it_may_decide_a_batch)
{
    start_nodes();
    put_keys(NS_CAS, 3);
    remove_namespace(3);
    cluster_run(&c, QUO_FORGOTTEN_MS * UINT64_C(1000) - SECOND_US);
    follow_map(GRACE_MS);
    assert_int_equal(count_records(0), 3);
    /* A node that cannot be reached may have an intent that needs one of these keys. */
    link_set(&c, 0, 2, false);
    cluster_run(&c, 10 * SECOND_US);
    assert_int_equal(count_records(0), 3);
    link_set(&c, 0, 2, true);
    cluster_run(&c, 3 * SECOND_US);
    assert_int_equal(count_records(0), 0);
}

TEST(waiting_for_a_node_does_not_make_passes_more_frequent)
{
    struct quo_store_faults *faults;

    start_nodes();
    remove_namespace(1);
    link_set(&c, 0, 2, false);
    cluster_run(&c, 2 * QUO_FORGOTTEN_MS * UINT64_C(1000));
    faults = quo_store_memory_faults(c.nodes[0].store);
    faults->load_in = 1000; /* It counts the reads down. */
    cluster_run(&c, 60 * SECOND_US);
    assert_in_range(1000 - faults->load_in, 0, 20);
}

TEST(a_removed_cas_namespace_is_dropped_at_once_if_batches_turn_out_settled_during_a_pass)
{
    const uint32_t last = c.map->namespace_count++;

    c.map->namespaces[last] = (struct quo_namespace){
        .id = 9, .name = "last", .kind = QUO_KIND_LWW, .n = 3, .value_max = 100};
    start_nodes();
    put_keys(NS_CAS, 3);
    remove_namespace(3);
    remove_namespace(last);
    cluster_run(&c, QUO_FORGOTTEN_MS * UINT64_C(1000) + SECOND_US);
    assert_int_equal(count_records(0), 0);
}

TEST(dropping_is_repeated_less_and_less_often_and_begins_again_after_a_restart)
{
    cluster_open(&c);
    put_keys(NS_LWW, 3);
    node_close(&c.nodes[0]);
    quo_namespace_remove(&c.map->namespaces[1]);
    node_open(&c.nodes[0]);
    struct quo_server *server = c.nodes[0].server;
    server->memory += server->memory_max / 4;
    cluster_run(&c, SECOND_US);
    assert_int_equal(count_records(0), 3);
    *quo_store_memory_faults(c.nodes[0].store) =
        (struct quo_store_faults){.load_in = 1, .load_status = QUO_IO_ERROR};
    server->memory -= server->memory_max / 4;
    cluster_run(&c, SECOND_US / 2);
    assert_int_equal(count_records(0), 3);
    cluster_run(&c, SECOND_US);
    assert_int_equal(count_records(0), 0);
    assert_in_range(quo_removed_task.deadline(server) - c.mono_us, SECOND_US, 2 * SECOND_US);
    quo_server_drain(server);
    assert_int_equal(quo_removed_task.deadline(server), UINT64_MAX);
}
