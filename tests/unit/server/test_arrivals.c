/* Who comes: it begins with nothing, gets what every old replica has, and their gate at last. Who
 * has left keeps what it has for a time. */
#include "quorate/collection.h"
#include "storage-node/background/internal.h"
#include "tests/unit/server/moves.h"

static bool visit(void *context, struct quo_slice key, struct quo_slice value)
{
    (void)key, (void)value;
    ++*(uint32_t *)context;
    return true;
}
/* Entries of the family that belong to the partition. */
static uint32_t count_in(struct cluster *c, uint32_t node, enum quo_family family)
{
    const uint8_t lo[] = {0, MOVED}, hi[] = {0, MOVED + 1};
    struct quo_store *store = c->nodes[node].store;
    uint32_t count = 0;
    assert_int_equal(
        store->ops->scan(store, family, quo_slice(lo, 2), quo_slice(hi, 2), visit, &count), QUO_OK);
    return count;
}

static void write_at(struct cluster *c, uint32_t node, const char *key, uint64_t n)
{
    client_put(c, node, MOVED, NS_LWW, key, n, quo_slice_of("v"));
    cluster_run(c, 10000);
}

enum { VALUE_LEN = 1000 };

static void fill_old_replicas(struct cluster *c, uint32_t keys)
{
    static const uint8_t value[VALUE_LEN];
    char key[24];
    for (uint32_t i = 0; i < keys; i++) {
        snprintf(key, sizeof key, "key%u", (unsigned)i);
        for (uint32_t node = 0; node < COMER; node++)
            client_put(c, node, MOVED, NS_LWW, key, i + 1, quo_slice(value, sizeof value));
    }
    cluster_run(c, SECOND_US);
    assert_int_equal(c->refusals, 0);
}

TEST(test_it_gets_what_each_of_the_old_ones_has)
{
    static uint8_t large[QUO_SCAN_BYTES_MAX + 1];
    struct cluster c;
    cluster_prepare(&c, 1);
    for (uint32_t i = 0; i < c.map->namespace_count; i++)
        c.map->namespaces[i].value_max = sizeof large;
    cluster_open(&c);
    write_at(&c, 0, "a", 1);
    write_at(&c, 1, "b", 2);
    write_at(&c, LEAVER, "c", 3);
    client_acc(&c, 0, MOVED, NS_CAS, "proposed", 4, quo_slice_of("v"));
    client_put(&c, 0, MOVED, NS_LWW, "large", 5, quo_slice(large, sizeof large));
    cluster_run(&c, SECOND_US);
    assert_int_equal(c.refusals, 0);
    moves_publish(&c, QUO_ENTRY_JOINT);
    moves_tell_all(&c);
    assert_int_equal(moves_report(&c, COMER).stage, QUO_MOVING_FILLING);
    links_set(&c, true);
    assert_true(moves_reach(&c, QUO_MOVING_READY));
    assert_int_equal(moves_report(&c, COMER).waits, 0);
    assert_int_equal(count_in(&c, COMER, QUO_FAMILY_DATA), 5);
    cluster_stop(&c);
}

TEST(test_filling_goes_on_after_the_queue_of_comparisons_was_full)
{
    struct cluster c;
    cluster_prepare(&c, 1);
    cluster_open(&c);
    write_at(&c, 0, "a", 1);
    moves_publish(&c, QUO_ENTRY_JOINT);
    moves_tell_all(&c);
    struct quo_server *server = c.nodes[COMER].server;
    server->background->exchanges->recheck_count += QUO_RECHECKS_MAX;
    server->background->moves.arrive_us = 0;
    quo_arrivals_advance_filling(server);
    server->background->exchanges->recheck_count -= QUO_RECHECKS_MAX;
    assert_int_not_equal(server->background->moves.arrive_us, UINT64_MAX);
    links_set(&c, true);
    assert_true(moves_reach(&c, QUO_MOVING_READY));
    assert_int_equal(count_in(&c, COMER, QUO_FAMILY_DATA), 1);
    cluster_stop(&c);
}

static bool tell_no_room(struct quo_store *store, struct quo_store_space *ret)
{
    (void)store;
    *ret = (struct quo_store_space){.room = 0};
    return true;
}

TEST(test_an_old_one_with_a_full_disk_need_not_catch_up)
{
    struct cluster c;
    cluster_prepare(&c, 1);
    cluster_open(&c);
    write_at(&c, 0, "a", 1);
    write_at(&c, 1, "b", 2);
    static struct quo_store_ops ops;
    ops = *c.nodes[1].store->ops;
    ops.space = tell_no_room;
    c.nodes[1].store->ops = &ops;
    cluster_run(&c, SECOND_US);
    moves_publish(&c, QUO_ENTRY_JOINT);
    moves_tell_all(&c);
    links_set(&c, true);
    assert_true(moves_reach(&c, QUO_MOVING_READY));
    assert_int_equal(count_in(&c, COMER, QUO_FAMILY_DATA), 2);
    assert_int_equal(count_in(&c, 1, QUO_FAMILY_DATA), 1);
    cluster_stop(&c);
}

/* Pages of many namespaces and collections, more than one of each. */
TEST(test_pages_bring_it_all)
{
    enum { KEYS = 2500 };
    static const struct {
        uint32_t ns;
        enum quo_kind kind;
    } of[] = {{NS_MIXED, QUO_KIND_MIXED},
              {NS_CRDT | (uint32_t)QUO_COLLECTION_SET << 24, QUO_KIND_CRDT},
              {NS_MIXED | (uint32_t)QUO_COLLECTION_NOTES << 24, QUO_KIND_LWW}};
    struct cluster c;
    char key[24];
    cluster_start(&c, 2);
    for (uint32_t i = 0; i < KEYS; i++)
        for (uint32_t node = 0; node < COMER; node++) {
            snprintf(key, sizeof key, "key%u", (unsigned)i);
            struct cluster *at = &c;
            uint8_t entry[QUO_ENTRY_SIZE_MAX], bytes[256];
            quo_entry_encode(&at->map->entries[MOVED], entry);
            const struct quo_record record = {.flags = QUO_RECORD_BLIND,
                                              .version = version_of(i + 1),
                                              .value = quo_slice("v", 1)};
            quo_record_encode(&record, bytes);
            const struct quo_msg_store message = {
                .partition = MOVED,
                .ns = of[i % 3].ns,
                .kind = (uint8_t)of[i % 3].kind,
                .entry = quo_slice(entry, quo_entry_encoded_size(&at->map->entries[MOVED])),
                .flags = QUO_STORE_SYNC,
                .key = quo_slice_of(key),
                .record = quo_slice(bytes, quo_record_size(&record)),
            };
            struct packet *packet = packet_new(at, quo_msg_store_size(&message));
            quo_msg_store_encode(&message, packet->body);
            client_send(at, node, QUO_MESSAGE_STORE, packet);
        }
    cluster_run(&c, SECOND_US);
    assert_int_equal(c.refusals, 0);
    moves_publish(&c, QUO_ENTRY_JOINT);
    moves_tell_all(&c);
    links_set(&c, true);
    assert_true(moves_reach(&c, QUO_MOVING_READY));
    assert_int_equal(moves_report(&c, COMER).records, KEYS);
    assert_int_equal(count_in(&c, COMER, QUO_FAMILY_DATA), KEYS);
    assert_int_equal(NODE_STAT(&c, COMER, mends_pulled), 0);
    cluster_stop(&c);
}

/* The old ones need not even read to tell it: their disks could not. */
TEST(test_it_asks_each_once_where_there_is_nothing)
{
    struct cluster c;
    cluster_start(&c, 9);
    cluster_run(&c, SECOND_US);
    moves_publish(&c, QUO_ENTRY_JOINT);
    moves_tell_all(&c);
    for (uint32_t node = 0; node < COMER; node++) {
        struct quo_store_faults *faults = quo_store_memory_faults(c.nodes[node].store);
        faults->load_in = 1;
        faults->load_status = QUO_IO_ERROR;
    }
    links_set(&c, true);
    assert_true(moves_reach(&c, QUO_MOVING_READY));
    assert_int_equal(c.fetches, COMER);
    cluster_stop(&c);
}

/* Fetching these keys one by one would cost more. */
TEST(test_even_a_small_partition_comes_as_one_page)
{
    struct cluster c;
    cluster_start(&c, 12);
    fill_old_replicas(&c, 20);
    moves_publish(&c, QUO_ENTRY_JOINT);
    moves_tell_all(&c);
    links_set(&c, true);
    assert_true(moves_reach(&c, QUO_MOVING_READY));
    assert_int_equal(moves_report(&c, COMER).records, 20);
    assert_int_equal(c.fetches, COMER + 1); /* the root of each, and the page */
    cluster_stop(&c);
}

static void begin_move_with_lists(struct cluster *c, uint32_t keys, bool do_old_ones_leave)
{
    cluster_prepare(c, 14);
    c->options.keeps_changes = true;
    c->options.mend_rate = 1 << 20;
    cluster_open(c);
    fill_old_replicas(c, keys);
    c->map->plan.id = 1;
    for (uint32_t i = 0; i < NODES; i++) {
        c->map->nodes[i].port = 1;
        c->map->nodes[i].leaving = do_old_ones_leave && i != COMER;
    }
    moves_publish(c, QUO_ENTRY_JOINT);
    moves_tell_all(c);
    links_set(c, true);
}

static void restart_comer(struct cluster *c)
{
    node_close(&c->nodes[COMER]);
    node_open(&c->nodes[COMER]);
    cluster_run(c, 10000);
    links_set(c, true);
}

/* Its list has the gaps of joining, and a line for each namespace that names the witnesses. */
TEST(test_its_fill_makes_no_lines_even_across_a_restart)
{
    struct cluster c;
    begin_move_with_lists(&c, 3000, false);
    const uint64_t gaps = c.nodes[COMER].server->last_line;
    cluster_run(&c, SECOND_US);
    assert_in_range(count_in(&c, COMER, QUO_FAMILY_DATA), 1, 2999);
    restart_comer(&c);
    assert_true(moves_reach(&c, QUO_MOVING_READY));
    assert_int_equal(count_in(&c, COMER, QUO_FAMILY_DATA), 3000);
    assert_int_equal(c.nodes[COMER].server->last_line, gaps + c.map->namespace_count);
    cluster_stop(&c);
}

/* A new namespace makes nodes rebuild their trees, and the first plan of a cluster adds one. */
TEST(test_its_fill_waits_for_old_ones_that_rebuild_their_trees)
{
    struct cluster c;
    begin_move_with_lists(&c, 20, false);
    const uint64_t gaps = c.nodes[COMER].server->last_line;
    for (uint32_t node = 0; node < COMER; node++)
        quo_trees_invalidate_on_failure(c.nodes[node].server, MOVED);
    assert_true(moves_reach(&c, QUO_MOVING_READY));
    assert_int_equal(count_in(&c, COMER, QUO_FAMILY_DATA), 20);
    assert_int_equal(c.nodes[COMER].server->last_line, gaps + c.map->namespace_count);
    cluster_stop(&c);
}

TEST(test_its_fill_is_listed_if_no_witness_stays)
{
    struct cluster c;
    begin_move_with_lists(&c, 20, true);
    const uint64_t gaps = c.nodes[COMER].server->last_line;
    assert_true(moves_reach(&c, QUO_MOVING_READY));
    assert_int_equal(c.nodes[COMER].server->last_line, gaps + 20);
    cluster_stop(&c);
}

/* The mover may act on its first report at any time. */
TEST(test_what_it_fetches_after_it_was_ready_is_listed)
{
    struct cluster c;
    begin_move_with_lists(&c, 20, false);
    assert_true(moves_reach(&c, QUO_MOVING_READY));
    const uint64_t lines = c.nodes[COMER].server->last_line;
    links_set(&c, false);
    write_at(&c, 0, "late", 100);
    restart_comer(&c);
    assert_true(moves_reach(&c, QUO_MOVING_READY));
    assert_int_equal(c.nodes[COMER].server->last_line, lines + 1);
    cluster_stop(&c);
}

TEST(test_it_keeps_to_the_rate_of_repairs)
{
    enum { KEYS = 3000, RATE = 1 << 20 };
    struct cluster c;
    cluster_prepare(&c, 13);
    c.options.mend_rate = RATE;
    cluster_open(&c);
    fill_old_replicas(&c, KEYS);
    moves_publish(&c, QUO_ENTRY_JOINT);
    moves_tell_all(&c);
    links_set(&c, true);
    cluster_run(&c, SECOND_US);
    assert_in_range(moves_report(&c, COMER).records, 1, RATE / VALUE_LEN);
    assert_true(moves_reach(&c, QUO_MOVING_READY));
    assert_int_equal(moves_report(&c, COMER).records, KEYS);
    cluster_stop(&c);
}

/* If no old replica sends pages, comparisons copy everything. */
TEST(test_it_is_filled_without_pages)
{
    enum { KEYS = 600 };
    struct cluster c;
    cluster_prepare(&c, 14);
    c.refuses_missed = true;
    cluster_open(&c);
    fill_old_replicas(&c, KEYS);
    moves_publish(&c, QUO_ENTRY_JOINT);
    moves_tell_all(&c);
    links_set(&c, true);
    assert_true(moves_reach(&c, QUO_MOVING_READY));
    assert_int_equal(count_in(&c, COMER, QUO_FAMILY_DATA), KEYS);
    assert_int_equal(c.fetches, 4 * COMER); /* It asks each of them in four rounds. */
    cluster_stop(&c);
}

/* Each old replica hears of the move from the first request, which it refuses. */
TEST(test_it_asks_again_when_the_old_ones_have_stored_the_entry)
{
    struct cluster c;
    cluster_start(&c, 15);
    fill_old_replicas(&c, 20);
    moves_publish(&c, QUO_ENTRY_JOINT);
    for (uint32_t node = 0; node < COMER; node++)
        link_set(&c, COMER, node, true);
    moves_follow(&c, COMER);
    assert_true(moves_reach(&c, QUO_MOVING_READY));
    assert_int_equal(moves_report(&c, COMER).records, 20);
    cluster_stop(&c);
}

TEST(test_it_goes_on_with_pages_after_it_was_cut_off)
{
    enum { KEYS = 3000 };
    struct cluster c;
    cluster_prepare(&c, 16);
    c.options.mend_rate = 1 << 20;
    cluster_open(&c);
    fill_old_replicas(&c, KEYS);
    moves_publish(&c, QUO_ENTRY_JOINT);
    moves_tell_all(&c);
    links_set(&c, true);
    cluster_run(&c, SECOND_US);
    links_set(&c, false);
    cluster_run(&c, MINUTE_US);
    assert_in_range(moves_report(&c, COMER).records, 1, KEYS - 1);
    links_set(&c, true);
    assert_true(moves_reach(&c, QUO_MOVING_READY));
    assert_int_equal(count_in(&c, COMER, QUO_FAMILY_DATA), KEYS);
    assert_int_equal(NODE_STAT(&c, COMER, mends_pulled), 0);
    cluster_stop(&c);
}

/* The move goes on without the leaver, which then answers again. */
TEST(test_it_takes_nothing_from_a_replica_without_a_vote)
{
    struct cluster c;
    cluster_start(&c, 17);
    write_at(&c, LEAVER, "a", 1);
    moves_publish(&c, QUO_ENTRY_GONE);
    moves_tell_all(&c);
    links_set(&c, true);
    assert_true(moves_reach(&c, QUO_MOVING_READY));
    assert_int_equal(count_in(&c, COMER, QUO_FAMILY_DATA), 0);
    assert_int_equal(c.fetches, COMER - 1);
    cluster_stop(&c);
}

TEST(test_it_is_ready_at_once_when_all_old_replicas_are_lost)
{
    struct cluster c;
    cluster_start(&c, 18);
    moves_publish(&c, QUO_ENTRY_GONE);
    struct quo_entry *entry = &c.map->entries[MOVED];
    entry->next[0] = STRANGER;
    entry->next[1] = STRANGER + 100;
    entry->next[2] = STRANGER + 101;
    c.map->entries_digest = quo_map_digest_entries(c.map);
    moves_follow(&c, COMER);
    assert_true(moves_reach(&c, QUO_MOVING_READY));
    cluster_stop(&c);
}

static uint32_t count_index_pages(struct cluster *c)
{
    uint8_t lo[QUO_EXPIRY_KEY_LEN], hi[QUO_EXPIRY_KEY_LEN];
    struct quo_store *store = c->nodes[COMER].store;
    uint32_t count = 0;
    (void)store->ops->scan(store, QUO_FAMILY_META, quo_expiry_index_key(MOVED, 0, lo),
                           quo_expiry_index_key(MOVED, UINT64_MAX, hi), visit, &count);
    return count;
}

/* Makes STRANGER hold a tombstone, a promise and a gate of an earlier membership. */
static void leave_something(struct cluster *c)
{
    moves_set_normal(c, STRANGER);
    client_prep(c, COMER, MOVED, NS_CAS, "promised", 2);
    cluster_run(c, 2 * SECOND_US);
    /* This write takes the promise to the disk. */
    client_acc(c, COMER, MOVED, NS_CAS, "dropped since", 3, quo_slice(NULL, 0));
    cluster_run(c, 10000);
    quo_saved_trees_save_soon(c->nodes[COMER].server, MOVED);
    cluster_run(c, 10000);
    assert_int_equal(count_index_pages(c), 1);
    assert_int_equal(c->refusals, 0);
    quo_floors_take_gate(c->nodes[COMER].server, MOVED, version_of(3), version_of(3));
    moves_set_normal(c, THIRD);
    moves_tell_all(c);
    assert_int_equal(count_in(c, COMER, QUO_FAMILY_DATA), 1);
    assert_int_equal(count_in(c, COMER, QUO_FAMILY_PROMISE), 1);
}

/* Clients of all nodes wait for the processor while a new replica asks for page after page. */
TEST(test_it_asks_for_pages_at_an_even_pace)
{
    struct cluster c;
    uint32_t before = 0, most = 0;
    cluster_start(&c, 10);
    for (uint32_t i = 0; i < c.map->partition_count; i++)
        for (uint32_t node = 0; node < COMER; node++)
            client_put(&c, node, (uint16_t)i, NS_LWW, "key", i + 1, quo_slice_of("v"));
    cluster_run(&c, 10000);
    moves_publish(&c, QUO_ENTRY_JOINT);
    for (uint32_t i = 0; i < c.map->partition_count; i++)
        c.map->entries[i] = c.map->entries[MOVED];
    c.map->entries_digest = quo_map_digest_entries(c.map);
    moves_tell_all(&c);
    links_set(&c, true);
    for (int i = 0; i < 1000; i++) {
        cluster_run(&c, 1000);
        const uint32_t records = contents_of(&c.nodes[COMER]).records;
        most = QUO_MAX(most, records - before);
        before = records;
    }
    assert_int_equal(before, c.map->partition_count);
    assert_int_equal(most, 1); /* Without spacing, all lanes would end in one millisecond. */
    cluster_stop(&c);
}

TEST(test_it_begins_with_nothing)
{
    struct cluster c;
    cluster_start(&c, 3);
    leave_something(&c);
    moves_publish(&c, QUO_ENTRY_JOINT);
    moves_follow(&c, COMER);
    while (c.nodes[COMER].server->partitions[MOVED].adopting != NULL)
        node_turn(&c.nodes[COMER]);
    /* Nothing is served before it is gone, and after a restart neither. */
    node_close(&c.nodes[COMER]);
    node_open(&c.nodes[COMER]);
    assert_int_equal(count_in(&c, COMER, QUO_FAMILY_DATA), 1);
    assert_int_equal(moves_report(&c, COMER).stage, QUO_MOVING_EMPTYING);
    client_put(&c, COMER, MOVED, NS_LWW, "new", 4, quo_slice_of("v"));
    c.packets->at_us = c.mono_us;
    deliver(&c);
    cluster_run(&c, SECOND_US);
    assert_int_equal(c.refusals, 1);
    assert_int_equal(moves_report(&c, COMER).stage, QUO_MOVING_FILLING);
    assert_int_equal(count_in(&c, COMER, QUO_FAMILY_DATA), 0);
    assert_int_equal(count_in(&c, COMER, QUO_FAMILY_PROMISE), 0);
    assert_int_equal(count_index_pages(&c), 0);
    assert_true(!quo_floors_have_gate(c.nodes[COMER].server->partitions[MOVED].floors));
    write_at(&c, COMER, "new", 4);
    cluster_run(&c, SECOND_US);
    assert_int_equal(count_in(&c, COMER, QUO_FAMILY_DATA), 1);
    cluster_stop(&c);
}

/* The leaver falls silent. What was got goes on to count, what was found equal does not. */
TEST(test_it_goes_on_when_the_leaver_is_gone)
{
    struct cluster c;
    cluster_start(&c, 4);
    write_at(&c, 0, "a", 1);
    moves_publish(&c, QUO_ENTRY_JOINT);
    moves_tell_all(&c);
    cluster_run(&c, SECOND_US);
    write_at(&c, COMER, "its own", 2);
    links_set(&c, true);
    assert_true(moves_reach(&c, QUO_MOVING_READY));
    links_set(&c, false);
    moves_publish(&c, QUO_ENTRY_GONE);
    moves_tell_all(&c);
    cluster_run(&c, SECOND_US);
    assert_int_equal(moves_report(&c, COMER).stage, QUO_MOVING_FILLING);
    assert_int_equal(moves_report(&c, COMER).waits, 3);
    assert_int_equal(count_in(&c, COMER, QUO_FAMILY_DATA), 2);
    for (uint32_t i = 0; i < COMER; i++) {
        link_set(&c, i, COMER, i != LEAVER);
        link_set(&c, COMER, i, i != LEAVER);
    }
    assert_true(moves_reach(&c, QUO_MOVING_READY));
    cluster_stop(&c);
}

/* Time goes by until the answer to a question that the one that comes has asked for its pages is
 * the next thing to happen. */
static void await_answer_for_pages(struct cluster *c)
{
    for (int i = 0; i < 10000; i++) {
        const struct packet *next = c->packets;
        c->mono_us = QUO_MAX(c->mono_us, cluster_next_us(c));
        if (next != NULL && next->at_us <= c->mono_us && next->node == COMER &&
            next->frame.id >> QUO_MESH_PART_SHIFT == QUO_MESH_MISSED)
            return;
        cluster_turn(c);
    }
    fail_msg("no answer comes");
}

/* The leaver has nothing, which is all that there is to take while it alone can be asked. When the
 * answer comes it does not vote any more, and somebody who does has a record. */
TEST(test_it_takes_no_answer_that_an_earlier_entry_asked_for)
{
    struct cluster c;
    cluster_start(&c, 11);
    write_at(&c, 0, "a", 1);
    moves_publish(&c, QUO_ENTRY_JOINT);
    moves_tell_all(&c);
    link_set(&c, COMER, LEAVER, true);
    await_answer_for_pages(&c);
    moves_publish(&c, QUO_ENTRY_GONE);
    quo_server_follow_map(c.nodes[COMER].server, c.map, QUO_DELETE_GRACE_MS);
    cluster_turn(&c);
    moves_tell_all(&c);
    links_set(&c, true);
    assert_true(moves_reach(&c, QUO_MOVING_READY));
    assert_int_equal(moves_report(&c, COMER).records, 1);
    cluster_stop(&c);
}

/* If that was taken back in between, it begins anew. */
TEST(test_a_move_that_was_taken_back_counts_for_nothing)
{
    struct cluster c;
    cluster_start(&c, 5);
    moves_publish(&c, QUO_ENTRY_JOINT);
    moves_tell_all(&c);
    write_at(&c, COMER, "deleted since", 1);
    cluster_run(&c, SECOND_US);
    moves_set_normal(&c, THIRD);
    moves_tell_all(&c);
    assert_int_equal(count_in(&c, COMER, QUO_FAMILY_DATA), 1);
    moves_publish(&c, QUO_ENTRY_GONE);
    moves_tell_all(&c);
    cluster_run(&c, SECOND_US);
    assert_int_equal(count_in(&c, COMER, QUO_FAMILY_DATA), 0);
    cluster_stop(&c);
}

TEST(test_it_takes_over_the_highest_gate_at_last)
{
    struct cluster c;
    cluster_start(&c, 6);
    for (uint32_t i = 0; i < COMER; i++)
        client_acc(&c, i, MOVED, NS_CAS, "below it", 1, quo_slice_of("v"));
    cluster_run(&c, SECOND_US);
    quo_floors_take_gate(c.nodes[0].server, MOVED, version_of(5), version_of(2));
    quo_floors_take_gate(c.nodes[1].server, MOVED, version_of(3), version_of(3));
    moves_publish(&c, QUO_ENTRY_JOINT);
    moves_tell_all(&c);
    links_set(&c, true);
    assert_true(moves_reach(&c, QUO_MOVING_READY));
    assert_int_equal(count_in(&c, COMER, QUO_FAMILY_DATA), 1);
    for (int life = 0; life < 2; life++) {
        const struct quo_floors *floors = c.nodes[COMER].server->partitions[MOVED].floors;
        assert_true(quo_version_equal(floors[QUO_FLOORS_PLAIN].gate, version_of(5)));
        assert_true(quo_version_equal(floors[QUO_FLOORS_CAS].gate, version_of(3)));
        node_close(&c.nodes[COMER]);
        node_open(&c.nodes[COMER]);
    }
    cluster_stop(&c);
}

static uint64_t outdated_bytes;

static void note_outdated(struct quo_store *store, struct quo_slice key, uint64_t bytes)
{
    (void)store;
    assert_int_equal(quo_get_u16(key.data), MOVED);
    outdated_bytes += bytes;
}

TEST(test_who_has_left_deletes_it_later)
{
    struct cluster c;
    cluster_prepare(&c, 7);
    c.options.leave_keep_us = MINUTE_US;
    cluster_open(&c);
    write_at(&c, LEAVER, "a", 1);
    cluster_run(&c, SECOND_US);
    moves_publish(&c, QUO_ENTRY_JOINT);
    moves_tell_all(&c);
    moves_publish(&c, QUO_ENTRY_NORMAL);
    moves_tell_all(&c);
    assert_int_equal(moves_report(&c, LEAVER).stage, QUO_MOVING_ADOPTED);
    cluster_run(&c, MINUTE_US / 2);
    assert_int_equal(count_in(&c, LEAVER, QUO_FAMILY_DATA), 1);
    /* It is kept for as long after a restart. */
    node_close(&c.nodes[LEAVER]);
    node_open(&c.nodes[LEAVER]);
    cluster_run(&c, MINUTE_US - SECOND_US);
    assert_int_equal(count_in(&c, LEAVER, QUO_FAMILY_DATA), 1);
    /* The engine is told, so that the space comes back. */
    const struct quo_store_ops *memory = c.nodes[LEAVER].store->ops;
    struct quo_store_ops told = *memory;
    told.outdate = note_outdated;
    c.nodes[LEAVER].store->ops = &told;
    cluster_run(&c, 2 * SECOND_US);
    assert_int_equal(count_in(&c, LEAVER, QUO_FAMILY_DATA), 0);
    assert_true(outdated_bytes > QUO_VERSION_SIZE);
    c.nodes[LEAVER].store->ops = memory;
    assert_int_equal(c.refusals, 0);
    cluster_stop(&c);
}

static void give_all(struct cluster *c, uint64_t first)
{
    c->map->epoch += 2;
    for (uint32_t i = 0; i < c->map->partition_count; i++)
        c->map->entries[i] = entry_of(c->map->epoch, first, SECOND, THIRD);
    c->map->entries_digest = quo_map_digest_entries(c->map);
}

/* While it waits to be added it has nothing to compare. Of two it is who has the smaller id that
 * compares. */
TEST(test_it_is_compared_however_long_it_has_waited)
{
    struct cluster c;
    cluster_prepare(&c, 8);
    give_all(&c, STRANGER);
    cluster_open(&c);
    links_set(&c, true);
    cluster_run(&c, 5 * MINUTE_US + 3 * SECOND_US);
    give_all(&c, SELF);
    moves_tell_all(&c);
    /* Some seconds, since they ask for sums over all at once; pair by pair it takes a minute. */
    cluster_run(&c, MINUTE_US / 2);
    for (uint32_t node = 0; node < COMER; node++)
        assert_int_equal(quo_server_differing(c.nodes[node].server), 0);
    cluster_stop(&c);
}
