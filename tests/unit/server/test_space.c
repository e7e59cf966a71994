/* How a node counts the space of namespaces, and what it still accepts when its disk is full. */
#include "quorate/collection.h"
#include "storage-node/background/internal.h"
#include "tests/unit/server/harness.h"

#define SIZE 100000u
#define UNKNOWN UINT64_MAX

static uint8_t value[SIZE];
static struct quo_store_space space;

static int setup(void **state)
{
    static struct harness h;

    harness_prepare(&h);
    h.mesh = harness_empty_mesh();
    h.other_type = QUO_MESSAGE_USED;
    harness_open(&h);
    *state = &h;
    return 0;
}

AROUND_EACH_TEST(setup, harness_teardown);

static uint64_t ask_bytes(struct harness *h, uint32_t ns)
{
    uint8_t body[2];
    struct quo_msg_used used;

    quo_msg_usage_encode(&(struct quo_msg_usage){QUO_NAMESPACES_MAX}, body);
    send_frame(h, QUO_MESSAGE_USAGE, body, sizeof body);
    assert_int_equal(quo_msg_used_decode(quo_slice(last_other(h)->body, h->reserved_len), &used),
                     QUO_OK);
    for (size_t at = 0; at < used.items.len; at += QUO_USED_ITEM_SIZE) {
        assert_int_equal(quo_get_u32(used.items.data + at + 4), PARTITIONS);
        if (quo_get_u32(used.items.data + at) == ns)
            return quo_get_u64(used.items.data + at + 8);
    }
    return UNKNOWN;
}

static uint64_t store_record(struct harness *h, const char *key, uint64_t n, size_t len,
                             uint8_t mark)
{
    static uint8_t bytes[SIZE + QUO_RECORD_OVERHEAD_MAX];
    const struct quo_record record = {
        .flags = QUO_RECORD_BLIND | (len == 0 ? QUO_RECORD_TOMBSTONE : 0),
        .version = version_of(n),
        .value = quo_slice(value, len),
    };

    quo_record_encode(&record, bytes);
    return send_store(h, &(struct quo_msg_store){
                             .ns = NS_MIXED,
                             .kind = QUO_KIND_MIXED | mark,
                             .flags = QUO_STORE_SYNC,
                             .key = quo_slice_of(key),
                             .record = quo_slice(bytes, quo_record_size(&record)),
                         });
}

/* A `len` of 0 deletes the key. */
static void write_key(struct harness *h, const char *key, uint64_t n, size_t len,
                      enum quo_status status)
{
    const uint64_t id = store_record(h, key, n, len, 0);

    settle(h);
    expect(h, id, status);
}

static void restart_node(struct harness *h, bool is_orderly)
{
    if (is_orderly)
        quo_server_drain(h->server);
    turn(h);
    settle(h);
    quo_server_free(h->server);
    harness_open(h);
}

TEST(the_count_follows_writes_and_deletes)
{
    struct harness *h = *state;

    write_key(h, "a", 1, 1000, QUO_OK);
    const uint64_t one = ask_bytes(h, NS_MIXED);
    assert_in_range(one, 1000, 1100);
    store_record(h, "a", 2, 5000, 0);
    write_key(h, "a", 3, 3000, QUO_OK);
    write_key(h, "a", 2, 9000, QUO_SUPERSEDED);
    assert_int_equal(ask_bytes(h, NS_MIXED), one + 2000);
    assert_int_equal(ask_bytes(h, NS_CAS), 0);
    write_key(h, "a", 4, 0, QUO_OK);
    assert_int_equal(ask_bytes(h, NS_MIXED), 0);
}

TEST(a_failed_commit_does_not_count)
{
    struct harness *h = *state;

    settle(h);
    *quo_store_memory_faults(h->store) =
        (struct quo_store_faults){.commit_in = 1, .commit_status = QUO_DISK_FULL};
    write_key(h, "a", 1, SIZE, QUO_DISK_FULL);
    assert_int_equal(ask_bytes(h, NS_MIXED), 0);
}

TEST(a_restart_keeps_the_count_and_a_crash_nearly_does)
{
    struct harness *h = *state;

    write_key(h, "a", 1, SIZE, QUO_OK);
    write_key(h, "b", 1, 10, QUO_OK);
    const uint64_t bytes = ask_bytes(h, NS_MIXED);
    restart_node(h, true);
    assert_int_equal(ask_bytes(h, NS_MIXED), bytes);
    write_key(h, "c", 1, SIZE, QUO_OK);
    write_key(h, "d", 1, 10, QUO_OK);
    restart_node(h, false);
    assert_in_range(ask_bytes(h, NS_MIXED), bytes + SIZE, 2 * bytes);
}

TEST(a_crash_does_not_bring_back_what_was_deleted)
{
    struct harness *h = *state;

    write_key(h, "a", 1, SIZE, QUO_OK);
    write_key(h, "a", 2, 0, QUO_OK);
    restart_node(h, false);
    assert_int_equal(ask_bytes(h, NS_MIXED), 0);
}

static void store_value(struct harness *h, uint32_t ns, size_t len)
{
    uint8_t bytes[1000 + QUO_RECORD_OVERHEAD_MAX];
    const uint64_t id = send_store(
        h, &(struct quo_msg_store){.ns = ns,
                                   .kind = kind_of(quo_collection_base(ns)),
                                   .flags = QUO_STORE_SYNC,
                                   .key = quo_slice("\0\1nkey", 6),
                                   .record = quo_slice(bytes, make_record(bytes, version_of(1),
                                                                          quo_slice(value, len)))});

    settle(h);
    expect(h, id, QUO_OK);
}

TEST(collections_count_for_their_namespace_and_each_namespace_for_itself)
{
    struct harness *h = *state;

    store_value(h, NS_LWW, 100);
    store_value(h, NS_CRDT, 1000);
    store_value(h, quo_collection_ns(NS_CRDT, QUO_COLLECTION_TIMELINE), 1000);
    store_value(h, quo_collection_ns(NS_CRDT, QUO_COLLECTION_SET), 1000);
    for (int life = 0; life < 2; life++) {
        assert_in_range(ask_bytes(h, NS_LWW), 100, 199);
        assert_in_range(ask_bytes(h, NS_CRDT), 3000, 3299);
        restart_node(h, true);
    }
}

TEST(notes_do_not_count)
{
    struct harness *h = *state;
    uint8_t key[QUO_STORAGE_KEY_PREFIX + 1] = {0}, bytes[256];
    struct quo_range_entry entry = {
        .key = quo_slice(key, sizeof key),
        .value = quo_slice(bytes, make_record(bytes, version_of(1), quo_slice_of("v"))),
        .value_len = 100};

    quo_put_u32(key + 2, quo_collection_ns(NS_CAS, QUO_COLLECTION_NOTES));
    quo_usage_adjust_for_record(h->server, &entry, 1);
    assert_int_equal(ask_bytes(h, NS_CAS), 0);
    quo_put_u32(key + 2, NS_CAS);
    quo_usage_adjust_for_record(h->server, &entry, 1);
    assert_int_equal(ask_bytes(h, NS_CAS), sizeof key + 100);
}

static uint64_t count_claim(struct harness *h, const char *content_type)
{
    uint8_t key[] = {0, 0, 0, 0, 0, 0, 0, 1, 'n', QUO_CLAIM_MARK, 7}, bytes[256];
    const struct quo_record record = {.flags = QUO_RECORD_BLIND | QUO_RECORD_EXPIRES,
                                      .version = version_of(1),
                                      .ttl_ms = 600000,
                                      .content_type = quo_slice_of(content_type)};
    const struct quo_range_entry entry = {.key = quo_slice(key, sizeof key),
                                          .value = quo_slice(bytes, quo_record_size(&record)),
                                          .value_len = 100};

    quo_record_encode(&record, bytes);
    quo_put_u32(key + 2, quo_collection_ns(NS_CRDT, QUO_COLLECTION_TIMELINE));
    quo_usage_adjust_for_record(h->server, &entry, 1);
    return ask_bytes(h, NS_CRDT);
}

TEST(the_claim_of_a_deleted_entry_does_not_count)
{
    assert_int_equal(count_claim(*state, "the entry's id"), 0);
    assert_int_equal(count_claim(*state, ""), 111);
}

static void fail_write(struct harness *h)
{
    *quo_store_memory_faults(h->store) =
        (struct quo_store_faults){.commit_in = 1, .commit_status = QUO_DISK_FULL};
    write_key(h, "lost", 1, 0, QUO_DISK_FULL);
}

/* Records of a partition that is emptied were subtracted, and the lost commit has brought them
 * back. */
TEST(a_commit_that_fails_while_a_partition_is_emptied_makes_the_node_count_again)
{
    struct harness *h = *state;
    struct quo_moves *moves = &h->server->background->moves;

    write_key(h, "a", 1, 10, QUO_OK);
    for (int is_over = 0; is_over < 2; is_over++) {
        struct quo_group group = {.server = h->server};
        moves->emptying.active = !is_over;
        moves->emptied_count = is_over;
        group.sequence = h->server->stored_sequence;
        quo_usage_task.lost(&group);
        assert_int_equal(ask_bytes(h, NS_MIXED), UNKNOWN);
        assert_int_equal(quo_usage_task.deadline(h->server), UINT64_MAX);
        moves->emptying.active = false;
        moves->emptied_count = 0;
        rest(h);
        assert_in_range(ask_bytes(h, NS_MIXED), 10, 99);
    }
}

TEST(a_node_that_cannot_write_stops_without_saving)
{
    struct harness *h = *state;

    fail_write(h);
    quo_server_drain(h->server);
    quo_usage_task.turn(h->server);
    assert_null(h->server->groups);
}

TEST(a_node_holds_only_the_partitions_of_which_it_is_a_replica)
{
    struct harness *h = *state;
    uint8_t body[2];
    struct quo_msg_used used;

    quo_server_free(h->server);
    h->store->ops->close(h->store);
    h->store = quo_store_memory_new(&h->mailbox);
    h->map->entries[0] = entry_of(1, SECOND, THIRD, STRANGER);
    h->map->entries[1] = entry_of(1, SECOND, THIRD, SELF);
    h->map->namespaces[1].n = 2; /* This one has the lowest id. */
    harness_open(h);
    quo_msg_usage_encode(&(struct quo_msg_usage){2}, body);
    send_frame(h, QUO_MESSAGE_USAGE, body, sizeof body);
    assert_int_equal(quo_msg_used_decode(quo_slice(last_other(h)->body, h->reserved_len), &used),
                     QUO_OK);
    assert_int_equal(used.items.len, 2 * QUO_USED_ITEM_SIZE);
    assert_int_equal(quo_get_u32(used.items.data + 4), PARTITIONS - 2);
    assert_int_equal(quo_get_u32(used.items.data + QUO_USED_ITEM_SIZE + 4), PARTITIONS - 1);
}

/* The counts that a lost group was to save must not be missed, and a group that was still gathering
 * has added nothing yet. */
TEST(the_count_is_saved_again_after_a_failed_commit)
{
    struct harness *h = *state;

    write_key(h, "first", 1, 0, QUO_OK);
    write_key(h, "a", 1, 1000, QUO_OK);
    const uint64_t one = ask_bytes(h, NS_MIXED);
    *quo_store_memory_faults(h->store) =
        (struct quo_store_faults){.commit_in = 1, .commit_status = QUO_DISK_FULL};
    store_record(h, "b", 1, SIZE, 0);
    quo_server_end_turn(h->server);
    write_key(h, "c", 1, 500, QUO_DISK_FULL);
    assert_int_equal(ask_bytes(h, NS_MIXED), one);
    h->mono_us += QUO_PROBE_PAUSE_US;
    write_key(h, "d", 1, 1000, QUO_OK);
    restart_node(h, false);
    assert_int_equal(ask_bytes(h, NS_MIXED), 2 * one);
}

TEST(small_writes_do_not_save_the_count)
{
    struct harness *h = *state;

    write_key(h, "a", 1, SIZE, QUO_OK);
    const uint64_t saved = ask_bytes(h, NS_MIXED);
    for (int life = 0; life < 2; life++) {
        write_key(h, life == 0 ? "b" : "c", 1, 10, QUO_OK);
        restart_node(h, false);
        assert_int_equal(ask_bytes(h, NS_MIXED), saved);
    }
}

/* Leaves the node about to count 3,000 values of 100 bytes, and as many tombstones. Returns what it
 * should find. */
static uint64_t lose_counts(struct harness *h)
{
    char key[16];

    for (unsigned i = 0; i < 6000; i++) {
        snprintf(key, sizeof key, "%04u", i);
        store_record(h, key, 1, i % 2 * 100, 0);
    }
    settle(h);
    const uint64_t bytes = ask_bytes(h, NS_MIXED);
    quo_group_delete(quo_group_gather(h->server, 0), QUO_FAMILY_META, quo_slice_of("usage"));
    restart_node(h, false);
    return bytes;
}

static void count_next_page(struct harness *h)
{
    h->mono_us = QUO_MAX(h->mono_us, quo_usage_task.deadline(h->server));
    quo_usage_task.turn(h->server);
    assert_false(quo_usage_task.idle(h->server));
    assert_int_equal(quo_usage_task.deadline(h->server), UINT64_MAX);
    settle(h);
}

TEST(a_count_whose_read_fails_begins_anew_and_is_saved)
{
    struct harness *h = *state;
    const uint64_t bytes = lose_counts(h);

    count_next_page(h);
    assert_int_equal(quo_usage_task.deadline(h->server), h->mono_us + QUO_REBUILD_PAUSE_US);
    *quo_store_memory_faults(h->store) =
        (struct quo_store_faults){.load_in = 1, .load_status = QUO_IO_ERROR};
    count_next_page(h);
    assert_int_equal(quo_usage_task.deadline(h->server), h->mono_us + QUO_REBUILD_RETRY_US);
    assert_int_equal(ask_bytes(h, NS_MIXED), UNKNOWN);
    store_record(h, "other", 1, 0, 0);
    quo_group_commit(h->server);
    assert_int_equal(quo_usage_task.deadline(h->server), UINT64_MAX); /* It needs a new snapshot. */
    settle(h);
    rest(h);
    assert_int_equal(ask_bytes(h, NS_MIXED), bytes);
    write_key(h, "none", 1, 0, QUO_OK);
    restart_node(h, false);
    assert_int_equal(ask_bytes(h, NS_MIXED), bytes);
}

TEST(half_a_count_is_never_saved)
{
    struct harness *h = *state;
    const uint64_t bytes = lose_counts(h);

    count_next_page(h);
    write_key(h, "none", 1, 0, QUO_OK);
    quo_server_drain(h->server);
    assert_int_equal(quo_usage_task.deadline(h->server), UINT64_MAX);
    restart_node(h, true);
    rest(h);
    assert_int_equal(ask_bytes(h, NS_MIXED), bytes);
}

/* The snapshot may or may not have the records of a commit that is under way. */
TEST(a_count_does_not_begin_during_a_commit)
{
    struct harness *h = *state;

    lose_counts(h);
    store_record(h, "a", 1, 10, 0);
    quo_group_commit(h->server);
    assert_int_equal(quo_usage_task.deadline(h->server), UINT64_MAX);
    run_tasks(h);
    count_next_page(h);
    store_record(h, "b", 1, 10, 0);
    quo_group_commit(h->server);
    assert_int_not_equal(quo_usage_task.deadline(h->server), UINT64_MAX);
}

TEST(a_node_that_counts_nothing_says_nothing)
{
    struct harness *h = *state;

    h->mesh = NULL;
    restart_node(h, true);
    write_key(h, "a", 1, 10, QUO_OK);
    fail_write(h);
    assert_int_equal(ask_bytes(h, NS_MIXED), UNKNOWN);
}

/* Otherwise a proxy would take those bytes for more data in the other partitions. */
TEST(a_partition_that_was_given_away_counts_while_its_records_are_kept)
{
    struct harness *h = *state;

    write_key(h, "a", 1, 1000, QUO_OK);
    h->entry = entry_of(h->entry.epoch + 2, 101, 102, 103);
    write_key(h, "b", 1, 1000, QUO_NOT_REPLICA);
    assert_in_range(ask_bytes(h, NS_MIXED), 1000, 1100);
}

/* Without a mesh a node counts nothing, like one of an earlier release. */
TEST(a_store_without_counts_is_counted_while_writes_go_on)
{
    struct harness h;
    char key[16];

    (void)state;
    harness_start(&h);
    h.other_type = QUO_MESSAGE_USED;
    for (unsigned i = 0; i < 3000; i++) {
        snprintf(key, sizeof key, "%04u", i);
        write_key(&h, key, 1, 100, QUO_OK);
    }
    h.mesh = harness_empty_mesh();
    restart_node(&h, true);
    assert_int_equal(ask_bytes(&h, NS_MIXED), UNKNOWN);
    for (unsigned i = 3000; i-- > 1;) {
        snprintf(key, sizeof key, "%04u", i * 7 % 3000);
        write_key(&h, key, 2, 0, QUO_OK);
        h.mono_us += 10;
    }
    assert_in_range(ask_bytes(&h, NS_MIXED), 100, 199);
    harness_stop(&h);
}

static bool tell_space(struct quo_store *store, struct quo_store_space *ret)
{
    (void)store;
    *ret = space;
    return true;
}

static void set_space(struct harness *h, uint64_t room, uint64_t spare)
{
    static struct quo_store_ops ops;

    ops = *h->store->ops;
    ops.space = tell_space;
    h->store->ops = &ops;
    space = (struct quo_store_space){.room = room, .spare = spare};
    h->mono_us += 1000000;
    turn(h);
    settle(h);
}

TEST(a_full_disk_refuses_new_data_first_and_deletes_last)
{
    struct harness *h = *state;

    set_space(h, SIZE, 2 * (uint64_t)SIZE);
    write_key(h, "a", 1, SIZE, QUO_OK);
    const uint64_t deleted = store_record(h, "a", 2, 0, 0), promised = prep(h, "c", 3),
                   passed_on = store_record(h, "b", 1, SIZE, QUO_KIND_USES_RESERVE);
    write_key(h, "c", 1, 1, QUO_DISK_FULL);
    expect(h, deleted, QUO_OK);
    expect(h, promised, QUO_OK);
    expect(h, passed_on, QUO_OK);
    assert_false(quo_server_writable(h->server));

    expect(h, store_record(h, "d", 1, 1, QUO_KIND_USES_RESERVE), QUO_DISK_FULL);
    write_key(h, "b", 2, 0, QUO_OK);
    set_space(h, SIZE, SIZE);
    assert_true(quo_server_writable(h->server));
    write_key(h, "c", 1, 1, QUO_OK);
}

/* Adds or subtracts 100 bytes: a key of 10 and a record of 90. */
static void count_expiring(struct harness *h, uint8_t ns, uint64_t ttl_ms, int64_t sign)
{
    uint8_t key[10] = {[5] = ns}, bytes[256];
    const struct quo_record record = {
        .flags = QUO_RECORD_BLIND | QUO_RECORD_EXPIRES, .version = version_of(1), .ttl_ms = ttl_ms};
    const struct quo_range_entry entry = {quo_slice(key, sizeof key),
                                          quo_slice(bytes, quo_record_size(&record)), 90};

    quo_record_encode(&record, bytes);
    quo_usage_adjust_for_record(h->server, &entry, sign);
}

TEST(a_value_stops_counting_when_it_expires_and_is_not_subtracted_again)
{
    struct harness *h = *state;

    count_expiring(h, NS_MIXED, 60000, 1);
    count_expiring(h, NS_MIXED, 5000, 1);
    count_expiring(h, NS_LWW, 5000, 1);
    h->wall_ms += 4999;
    assert_int_equal(ask_bytes(h, NS_MIXED), 200);
    h->wall_ms += 1024;
    assert_int_equal(ask_bytes(h, NS_MIXED), 100);
    h->wall_ms = START_MS; /* The clock is set back. */
    restart_node(h, true);
    count_expiring(h, NS_MIXED, 5000, -1);
    assert_int_equal(ask_bytes(h, NS_MIXED), 100);
}

static uint64_t outdated_bytes;

static void add_outdated(struct quo_store *store, struct quo_slice key, uint64_t bytes)
{
    (void)store, (void)key;
    outdated_bytes += bytes;
}

TEST(the_engine_hears_how_many_bytes_a_delete_has_freed)
{
    struct harness *h = *state;
    static struct quo_store_ops ops;

    ops = *h->store->ops;
    ops.outdate = add_outdated;
    h->store->ops = &ops;
    outdated_bytes = 0;
    write_key(h, "a", 1, 5000, QUO_OK);
    write_key(h, "a", 2, 1000, QUO_OK);
    write_key(h, "a", 3, 0, QUO_OK);
    assert_in_range(outdated_bytes, 1000, 1099);
}
