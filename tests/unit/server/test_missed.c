/* A node that was away fetches what it has missed, at a cost that follows from how much that is. */
#include "storage-node/background/internal.h"
#include "tests/support/seeds.h"
#include "tests/unit/server/cluster.h"

#define SECOND_US UINT64_C(1000000)
#define STORED 20000u
#define VALUE_LEN 500u

static const struct quo_store_ops *memory_ops;
static struct quo_store_ops counting_ops;
static uint64_t records_read[NODES]; /* by ranges */
static struct cluster c;

static void release_counted(struct quo_store *store, struct quo_range *range)
{
    for (uint32_t i = 0; i < NODES; i++)
        if (c.nodes[i].store == store && range->load.family == QUO_FAMILY_DATA)
            records_read[i] += range->count;
    memory_ops->range_release(store, range);
}

static void count_reads(struct quo_store *store)
{
    memory_ops = store->ops;
    counting_ops = *memory_ops;
    counting_ops.range_release = release_counted;
    store->ops = &counting_ops;
}

/* Keys from..to, on the nodes of a set, with versions of the moment. */
static void write_keys(uint32_t nodes, uint32_t from, uint32_t to)
{
    static const uint8_t value[VALUE_LEN];
    char key[24];
    for (uint32_t i = from; i < to; i++) {
        c.last_version = QUO_MAX(c.last_version + 1, c.mono_us / 1000 << 16);
        snprintf(key, sizeof key, "key-%06u", i);
        const uint32_t ns = i % 3 == 0 ? NS_CAS : NS_LWW;
        for (uint32_t node = 0; node < NODES; node++)
            if ((nodes >> node & 1) != 0)
                (i % 3 == 0 ? client_acc
                            : client_put)(&c, node, quo_map_partition(c.map, ns, quo_slice_of(key)),
                                          ns, key, c.last_version, quo_slice(value, VALUE_LEN));
        if (i % 500 == 0)
            cluster_run(&c, 10000);
    }
    cluster_run(&c, 10000);
    assert_int_equal(c.refusals, 0);
}

static void open_and_fill(uint32_t keys)
{
    for (uint32_t i = 0; i < NODES; i++)
        count_reads(c.nodes[i].store);
    cluster_open(&c);
    links_set(&c, true);
    cluster_run(&c, SECOND_US);
    write_keys(7, 0, keys);
    cluster_run(&c, 30 * SECOND_US);
}

static void start_filled(uint32_t keys, uint64_t rate)
{
    cluster_prepare(&c, 1);
    c.options.mend_rate = rate;
    c.options.keeps_changes = true;
    open_and_fill(keys);
}

static bool is_proven(void)
{
    for (uint32_t i = 0; i < NODES; i++)
        if (quo_server_differing(c.nodes[i].server) > 0)
            return false;
    return true;
}

/* Starts the node if it is down. Returns how long it takes until all know that they are equal. */
static uint64_t rejoin_node(uint32_t node)
{
    memset(records_read, 0, sizeof records_read);
    c.bytes = 0;
    if (c.nodes[node].server == NULL)
        node_open(&c.nodes[node]);
    cluster_run(&c, 10000);
    const uint64_t began_us = c.mono_us;
    links_set(&c, true);
    while (!is_proven() && c.mono_us < began_us + 60 * SECOND_US)
        cluster_run(&c, 10000);
    assert_true(is_proven() && all_equal(&c));
    return c.mono_us - began_us;
}

static void isolate_node(uint32_t node)
{
    for (uint32_t i = 0; i < NODES; i++)
        if (i != node) {
            link_set(&c, i, node, false);
            link_set(&c, node, i, false);
        }
}

TEST(writes_that_were_missed_while_connected_read_no_partition)
{
    start_filled(2000, 0);
    for (uint32_t node = 0; node < NODES; node++) {
        memset(records_read, 0, sizeof records_read);
        write_keys(7 & ~(1u << node), 1980, 2020);
        /* The difference counts as debt from when it is found. */
        for (uint32_t ms = 0; is_proven(); ms += 10) {
            assert_true(ms < 130000);
            cluster_run(&c, 10000);
        }
        cluster_run(&c, 130 * SECOND_US);
        assert_true(is_proven() && all_equal(&c));
        assert_int_equal(records_read[0] + records_read[1] + records_read[2], 0);
    }
    cluster_stop(&c);
}

TEST(a_short_outage_reads_no_partition)
{
    start_filled(STORED, 0);
    /* Each node in turn: after a stop, after a crash, and after it was cut off. */
    for (uint32_t i = 0; i < 3 * NODES; i++) {
        const uint32_t node = i % NODES;
        isolate_node(node);
        if (i / NODES == 0) {
            node_close(&c.nodes[node]);
        } else if (i / NODES == 1) {
            quo_server_free(c.nodes[node].server);
            c.nodes[node].server = NULL;
        }
        write_keys(7 & ~(1u << node), STORED - 50 + 10 * i, STORED + 50 + 10 * i);
        assert_true(rejoin_node(node) < SECOND_US / 10);
        assert_int_equal(records_read[0] + records_read[1] + records_read[2], 0);
        assert_true(c.bytes < PARTITIONS * (QUO_MISSED_LEAVES_SIZE + 2000) + 100 * 2 * VALUE_LEN);
    }
    cluster_stop(&c);
}

TEST(nor_does_it_without_a_list_of_changes)
{
    cluster_prepare(&c, 1);
    c.options.recent_key_bytes = 10000; /* That is room for 450 keys. */
    open_and_fill(2000);
    /* Half of the keys are written again, and older ones are dropped during most outages. */
    for (uint32_t from = 1800; from < 3000; from += 200) {
        node_close(&c.nodes[2]);
        write_keys(3, from, from + 400);
        rejoin_node(2);
        assert_int_equal(records_read[0] + records_read[1] + records_read[2], 0);
    }
    /* After a longer outage, one replica reads each partition once. */
    node_close(&c.nodes[2]);
    write_keys(3, 0, 3200);
    rejoin_node(2);
    assert_int_equal(records_read[0] + records_read[1] + records_read[2], 3200);
    cluster_stop(&c);
}

TEST(nor_does_a_long_one)
{
    start_filled(STORED, 0);
    node_close(&c.nodes[2]);
    write_keys(3, STORED - 2000, STORED + 6000);
    assert_true(rejoin_node(2) < SECOND_US);
    assert_int_equal(records_read[0] + records_read[1] + records_read[2], 0);
    assert_int_equal(NODE_STAT(&c, 2, mends_pulled), 8000);
    assert_true(c.bytes < 8000 * VALUE_LEN * 2);
    cluster_stop(&c);
}

/* The keys take 32 MB, so the list is read for several runs of partitions, and sent in pages. */
TEST(nor_do_more_keys_than_fit_into_memory)
{
    char key[QUO_KEY_MAX + 1];
    start_filled(0, 0);
    node_close(&c.nodes[2]);
    for (uint32_t i = 0; i < (32u << 20) / QUO_KEY_MAX; i++) {
        snprintf(key, sizeof key, "%0*u", (int)QUO_KEY_MAX, i);
        for (uint32_t node = 0; node < 2; node++)
            client_put(&c, node, quo_map_partition(c.map, NS_LWW, quo_slice_of(key)), NS_LWW, key,
                       c.mono_us / 1000 << 16, quo_slice_of("v"));
        cluster_run(&c, 1000);
    }
    rejoin_node(2);
    assert_int_equal(NODE_STAT(&c, 2, mends_pulled), (32u << 20) / QUO_KEY_MAX);
    assert_int_equal(records_read[0] + records_read[1] + records_read[2], 0);
    cluster_stop(&c);
}

TEST(nor_does_a_restart_of_all_nodes)
{
    start_filled(STORED, 0);
    node_close(&c.nodes[2]);
    write_keys(3, STORED, STORED + 100);
    for (uint32_t node = 0; node < 2; node++) {
        node_close(&c.nodes[node]);
        node_open(&c.nodes[node]);
    }
    rejoin_node(2);
    assert_int_equal(records_read[0] + records_read[1] + records_read[2], 0);
    cluster_stop(&c);
}

static void on_committed(struct quo_commit *commit)
{
    assert_int_equal(commit->status, QUO_OK);
}

/* Leaves only the last thousand lines. */
static void trim_list(uint32_t node)
{
    struct quo_store *store = c.nodes[node].store;
    struct quo_commit commit = {.batch = store->ops->batch_new(store), .done = on_committed};
    uint8_t key[8];
    for (uint64_t line = 0; line < c.nodes[node].server->last_line - 1000; line++) {
        quo_put_u64(key, line);
        store->ops->batch_delete(store, commit.batch, QUO_FAMILY_CHANGES, quo_slice(key, 8));
    }
    store->ops->commit(store, &commit);
    cluster_run(&c, 10000);
    store->ops->batch_free(store, commit.batch);
}

TEST(if_the_lists_do_not_reach_each_partition_is_read_once_and_what_was_missed_is_sent)
{
    start_filled(STORED, 0);
    node_close(&c.nodes[2]);
    write_keys(3, STORED - 2000, STORED + 6000);
    trim_list(0);
    trim_list(1);
    assert_true(rejoin_node(2) < SECOND_US);
    assert_int_equal(records_read[2], 0);
    assert_int_equal(records_read[0] + records_read[1], STORED + 6000);
    assert_in_range(records_read[0], STORED / 2, STORED); /* both share the work */
    assert_int_equal(NODE_STAT(&c, 2, mends_pulled), 8000);
    assert_int_equal(SUM(&c, mends_pushed), 0);
    assert_true(c.bytes < 8000 * VALUE_LEN * 3 / 2);
    cluster_stop(&c);
}

/* The others were equal with it a moment ago, and know no better. */
TEST(an_emptied_store_is_filled_in_pages)
{
    struct quo_mark mark = {.is_there = true, .boot = {.number = 1, .random = 1}};
    start_filled(STORED, 0);
    node_close(&c.nodes[1]);
    c.nodes[1].store->ops->close(c.nodes[1].store);
    c.nodes[1].store = quo_store_memory_new(&c.nodes[1].mailbox);
    c.options.mark = &mark;
    c.frames = 0;
    assert_true(rejoin_node(1) < SECOND_US);
    assert_false(quo_server_is_voting_in(c.nodes[1].server, 0));
    assert_int_equal(records_read[0] + records_read[2], STORED);
    assert_true(c.frames < STORED / 50);
    cluster_stop(&c);
}

/* It may hold what all others have dropped. */
TEST(a_replica_that_may_have_forgotten_something_sends_no_pages)
{
    start_filled(10, 0);
    node_close(&c.nodes[2]);
    write_keys(2, 10, 100);
    for (uint32_t i = 0; i < PARTITIONS; i++)
        c.nodes[1].server->partitions[i].has_forgotten = true;
    link_set(&c, 0, 1, false);
    link_set(&c, 1, 0, false);
    node_open(&c.nodes[2]);
    link_set(&c, 2, 1, true);
    cluster_run(&c, SECOND_US / 10);
    assert_false(quo_missed_is_fetch_pending(c.nodes[2].server, PARTITIONS - 1));
    assert_int_equal(contents_of(&c.nodes[2]).records, 10);
    cluster_stop(&c);
}

TEST(the_rate_is_kept_and_the_estimate_is_true)
{
    const uint64_t rate = 1u << 20;
    start_filled(100, rate);
    node_close(&c.nodes[2]);
    write_keys(3, 0, STORED);
    cluster_run(&c, 100 * SECOND_US);
    node_open(&c.nodes[2]);
    const uint64_t began_us = c.mono_us;
    links_set(&c, true);
    while (quo_server_differing(c.nodes[0].server) > PARTITIONS / 2)
        cluster_run(&c, 10000);
    struct packet *packet = packet_new(&c, quo_msg_debt_size(&(struct quo_msg_debt){0}));
    client_send(&c, 0, QUO_MESSAGE_DEBT, packet);
    const uint64_t left_us = rejoin_node(2), took_us = c.mono_us - began_us;
    assert_in_range(took_us, STORED * VALUE_LEN * SECOND_US / rate,
                    STORED * VALUE_LEN * SECOND_US / rate * 3 / 2);
    assert_in_range(c.debts.round_ms * UINT64_C(1000), left_us / 2, left_us * 2);
    cluster_stop(&c);
}

TEST(large_records_come_by_themselves)
{
    static const uint8_t value[99000];
    char key[24];
    start_filled(100, 0);
    node_close(&c.nodes[0]);
    write_keys(6, 100, 6000);
    for (uint32_t i = 0; i < 2 * 40; i++) {
        snprintf(key, sizeof key, "large-%u", i / 2);
        client_put(&c, 1 + i % 2, quo_map_partition(c.map, NS_MIXED, quo_slice_of(key)), NS_MIXED,
                   key, c.last_version + 1 + i / 2, quo_slice(value, sizeof value));
    }
    assert_true(rejoin_node(0) < SECOND_US / 2);
    assert_int_equal(records_read[0], 0);
    cluster_stop(&c);
}

TEST(what_the_horizon_of_a_crash_refuses_is_left_to_a_proxy)
{
    start_filled(100, 0);
    const uint16_t partition = quo_map_partition(c.map, NS_CAS, quo_slice_of("under way"));
    client_prep(&c, 2, partition, NS_CAS, "other", c.last_version + 9);
    cluster_run(&c, 10000);
    isolate_node(2);
    quo_server_free(c.nodes[2].server);
    for (uint32_t node = 0; node < 2; node++)
        client_acc(&c, node, partition, NS_CAS, "under way", c.last_version + 5, quo_slice_of("v"));
    node_open(&c.nodes[2]);
    cluster_run(&c, 10000);
    links_set(&c, true);
    cluster_run(&c, SECOND_US / 10);
    assert_true(c.mends > 0);
    assert_string_equal(c.last_mend, "under way");
    cluster_stop(&c);
}

/* A proxy with a queue, which settles a few keys each millisecond. */
static struct {
    uint32_t count;
    struct asked {
        uint32_t node, key;
        uint64_t id;
    } queue[QUO_MENDS_WAITING_MAX];
} proxy;

static void queue_mend(struct cluster *cluster, uint32_t node, uint64_t id,
                       const struct quo_msg_mend *mend)
{
    char key[24];
    (void)cluster;
    snprintf(key, sizeof key, "%.*s", (int)mend->key.len, (const char *)mend->key.data);
    assert_true(proxy.count < QUO_MENDS_WAITING_MAX);
    proxy.queue[proxy.count++] = (struct asked){node, (uint32_t)strtoul(key, NULL, 10), id};
}

static void accept_key(uint32_t nodes, uint32_t number)
{
    char key[24];
    snprintf(key, sizeof key, "%u", number);
    for (uint32_t node = 0; node < NODES; node++)
        if ((nodes >> node & 1) != 0)
            client_acc(&c, node, quo_map_partition(c.map, NS_CAS, quo_slice_of(key)), NS_CAS, key,
                       c.last_version, quo_slice_of("v"));
}

/* `nodes`: a bit for each one that gets the proxy's ACCs. */
static void settle_for(uint32_t ms, uint32_t nodes)
{
    for (; ms > 0; ms--) {
        for (uint32_t i = 0; i < 4 && proxy.count > 0; i++) {
            const struct asked asked = proxy.queue[0];
            memmove(proxy.queue, proxy.queue + 1, --proxy.count * sizeof asked);
            c.last_version = QUO_MAX(c.last_version + 1, c.mono_us / 1000 << 16);
            accept_key(nodes, asked.key);
            answer_mend(&c, asked.node, asked.id, QUO_OK);
        }
        cluster_run(&c, 1000);
    }
}

/* The last node crashes while it lacks so many keys, which are then below its horizon. */
static void crash_while_behind(uint32_t keys)
{
    start_filled(0, 0);
    isolate_node(2);
    c.last_version = c.mono_us / 1000 << 16;
    for (uint32_t i = 0; i < keys; i++)
        accept_key(3, i);
    client_prep(&c, 2, 3, NS_CAS, "other", c.last_version + 1);
    cluster_run(&c, 100000);
    quo_server_free(c.nodes[2].server);
    node_open(&c.nodes[2]);
    cluster_run(&c, 10000);
    proxy.count = 0;
    c.on_mend = queue_mend;
}

TEST(many_keys_below_the_horizon_are_settled_at_the_pace_of_the_proxy)
{
    /* Once they are fetched, and once they are found by comparisons. */
    for (int refuses_missed = 0; refuses_missed < 2; refuses_missed++) {
        crash_while_behind(3 * QUO_MENDS_WAITING_MAX);
        c.refuses_missed = refuses_missed != 0;
        links_set(&c, true);
        settle_for(5000, 7);
        assert_true(all_equal(&c) && is_proven());
        cluster_stop(&c);
    }
}

TEST(a_key_is_not_mended_just_because_a_proxy_says_so)
{
    crash_while_behind(1);
    links_set(&c, true);
    settle_for(1000, 0);
    assert_true(SUM(&c, mends_failed) > 0);
    assert_int_equal(SUM(&c, mends_pulled) + SUM(&c, mends_pushed), 0);
    assert_in_range(c.mends, 2, 10);
    cluster_stop(&c);
}

/* Frames are lost or garbled, reads and commits fail, and links come and go. */
TEST(faults_only_delay_it)
{
    uint64_t seed;
    for (struct seeds seeds = seeds_draw(10); seeds_next(&seeds, &seed);) {
        cluster_prepare(&c, seed);
        c.options.keeps_changes = seed % 2 == 0;
        c.options.recent_key_bytes = 20000;
        cluster_open(&c);
        write_keys(3, 0, (uint32_t)below(&c, 5000));
        links_set(&c, true);
        c.lost_in = 50;
        for (int i = 0; i < 100; i++) {
            struct quo_store_faults *faults = quo_store_memory_faults(c.nodes[below(&c, 3)].store);
            cluster_run(&c, below(&c, 2000));
            if (below(&c, 20) == 0)
                *faults = (struct quo_store_faults){.load_in = 1,
                                                    .load_status = QUO_IO_ERROR,
                                                    .commit_in = 1,
                                                    .commit_status = QUO_DISK_FULL};
            if (below(&c, 20) == 0)
                isolate_node(2);
            links_set(&c, true);
            for (struct packet *at = c.packets; at != NULL; at = at->next)
                if (at->frame.type == QUO_MESSAGE_MISSING && below(&c, 10) == 0)
                    at->body[below(&c, 14)] = (uint8_t)cluster_chance(&c);
        }
        c.lost_in = 0;
        cluster_run(&c, 180 * SECOND_US);
        assert_true(all_equal(&c) && is_proven());
        cluster_stop(&c);
    }
}
