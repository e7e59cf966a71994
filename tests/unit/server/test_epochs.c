/* Epochs: taken from the map at start and from requests, durable before any answer speaks for them.
 */
#include "tests/unit/server/harness.h"

static void fail_commit(struct harness *h, uint64_t countdown, enum quo_status status)
{
    quo_store_memory_faults(h->store)->commit_in = countdown;
    quo_store_memory_faults(h->store)->commit_status = status;
}

/* Stops the server and starts another on the same storage. */
static enum quo_status restart(struct harness *h, char *why, size_t why_size)
{
    settle(h);
    quo_server_free(h->server);
    h->server = NULL;
    enum quo_status status = server_open(h, why, why_size);
    if (status == QUO_OK)
        settle(h);
    return status;
}

SERVER_TEST(test_old_epoch_is_refused_with_ours)
{
    struct harness *h = *state;
    char why[200];
    map_fill(h->map, 4);
    assert_int_equal(restart(h, why, sizeof why), QUO_OK);
    uint64_t ids[] = {put_synced(h, "a", 1), query(h, "a")};
    for (size_t i = 0; i < QUO_COUNT(ids); i++) {
        const struct quo_msg_reply *reply = expect(h, ids[i], QUO_WRONG_EPOCH);
        struct quo_entry entry;
        assert_int_equal(quo_entry_decode(reply->entry, &entry), QUO_OK);
        assert_true(quo_entry_equal(&entry, &h->map->entries[h->partition]));
    }
    assert_int_equal(STAT(h, wrong_epochs), 2);
    assert_true(quo_server_idle(h->server));
}

SERVER_TEST(test_newer_epoch_is_adopted_before_any_answer)
{
    struct harness *h = *state;
    h->entry.epoch = 2;
    uint64_t read = query(h, "a");
    uint64_t careless = put(h, "a", 1, 0);
    uint64_t synced = put_synced(h, "b", 1);
    uint64_t another_read = query(h, "a");
    assert_int_equal(h->reply_count, 0);
    assert_int_equal(STAT(h, adopted), 1);
    h->entry.epoch = 1;
    uint64_t older = put_synced(h, "a", 3);
    turn(h);
    assert_int_equal(h->reply_count, 0);
    turn(h);
    expect(h, older, QUO_WRONG_EPOCH);
    /* Read when the epoch was on disk, so with the write that came along with it. */
    expect_version(h, read, QUO_OK, 1, true);
    expect_version(h, another_read, QUO_OK, 1, true);
    expect_version(h, careless, QUO_OK, 1, true);
    expect_version(h, synced, QUO_OK, 1, true);
    h->entry.epoch = 2;
    expect_shown(h, "a", 1);
    assert_int_equal(STAT(h, adopted), 1);
}

SERVER_TEST(test_reads_of_the_epoch_before_do_not_wait)
{
    struct harness *h = *state;
    put_synced(h, "a", 7);
    settle(h);
    h->entry.epoch = 2;
    uint64_t newer = put_synced(h, "a", 8);
    h->entry.epoch = 1;
    expect_shown(h, "a", 7);
    quo_server_end_turn(h->server); /* the adoption is under way */
    expect_shown(h, "a", 7);
    uint64_t write = put_synced(h, "a", 9);
    assert_false(answered(h, write));
    settle(h);
    /* It is over with the first answer of the new one. */
    expect_version(h, newer, QUO_OK, 8, true);
    expect(h, write, QUO_WRONG_EPOCH);
    expect(h, query(h, "a"), QUO_WRONG_EPOCH);
}

SERVER_TEST(test_reads_wait_where_two_epochs_are_on_the_way)
{
    struct harness *h = *state;
    for (uint32_t epoch = 2; epoch <= 3; epoch++) {
        h->entry.epoch = epoch;
        query(h, "a");
        quo_server_end_turn(h->server);
    }
    uint64_t reads[2];
    for (uint32_t epoch = 1; epoch <= 2; epoch++) {
        h->entry.epoch = epoch;
        reads[epoch - 1] = query(h, "a");
        assert_false(answered(h, reads[epoch - 1]));
    }
    settle(h);
    for (size_t i = 0; i < QUO_COUNT(reads); i++)
        expect(h, reads[i], QUO_WRONG_EPOCH);
}

SERVER_TEST(test_other_partitions_keep_theirs)
{
    struct harness *h = *state;
    h->entry.epoch = 2;
    uint64_t read = query(h, "a");
    h->partition = 5;
    h->entry.epoch = 1;
    expect_shown(h, "a", 0);
    uint64_t careless = put(h, "a", 1, 0);
    expect_version(h, careless, QUO_OK, 1, false);
    assert_false(answered(h, read));
}

SERVER_TEST(test_reads_wait_for_writes_of_the_epoch_before)
{
    struct harness *h = *state;
    uint64_t before = put_synced(h, "a", 7);
    h->entry.epoch = 2;
    uint64_t read = query(h, "a");
    settle(h);
    expect_version(h, before, QUO_OK, 7, true);
    /* The writer in the old epoch was answered; a reader in the new one must see it. */
    expect_version(h, read, QUO_OK, 7, true);
}

SERVER_TEST(test_unsynced_answer_waits_for_the_epoch_but_not_for_its_record)
{
    struct harness *h = *state;
    h->entry.epoch = 2;
    query(h, "a");
    quo_server_end_turn(h->server); /* the adoption is under way */
    uint64_t careless = put(h, "a", 1, 0);
    assert_false(answered(h, careless));
    run_tasks(h);
    expect_version(h, careless, QUO_OK, 1, false);
}

SERVER_TEST(test_adopted_epoch_survives_a_restart)
{
    struct harness *h = *state;
    char why[200];
    h->entry.epoch = 3;
    query(h, "a");
    settle(h);
    map_fill(h->map, 3);
    assert_int_equal(restart(h, why, sizeof why), QUO_OK);
    expect_shown(h, "a", 0);
    h->entry.epoch = 2;
    expect(h, query(h, "a"), QUO_WRONG_EPOCH);
    /* also if the map is older */
    map_fill(h->map, 2);
    assert_int_equal(restart(h, why, sizeof why), QUO_OK);
    expect(h, query(h, "a"), QUO_WRONG_EPOCH);
}

SERVER_TEST(test_leaver_answers_when_it_is_durable)
{
    struct harness *h = *state;
    h->entry = entry_of(3, STRANGER, SECOND, THIRD);
    uint64_t id = put_synced(h, "a", 1);
    uint64_t read = query(h, "a");
    assert_int_equal(h->reply_count, 0);
    settle(h);
    expect(h, id, QUO_NOT_REPLICA);
    expect(h, read, QUO_NOT_REPLICA);
    assert_int_equal(STAT(h, not_replica), 2);
    assert_int_equal(STAT(h, committed), 0);
}

SERVER_TEST(test_replicas_that_change_without_a_move)
{
    struct harness *h = *state;
    h->entry = entry_of(2, SELF, SECOND, STRANGER);
    expect(h, put_synced(h, "a", 1), QUO_WRONG_CLUSTER);
    h->entry = entry_of(1, SELF, SECOND, STRANGER);
    expect(h, query(h, "a"), QUO_WRONG_CLUSTER);
    assert_int_equal(STAT(h, wrong_cluster), 2);
    assert_int_equal(STAT(h, adopted), 0);
    h->entry = entry_of(1, SELF, SECOND, THIRD);
    expect_shown(h, "a", 0);
}

SERVER_TEST(test_several_adoptions_at_once)
{
    struct harness *h = *state;
    uint64_t ids[4];
    for (uint32_t i = 0; i < 4; i++) {
        h->entry.epoch = 2 + i;
        ids[i] = query(h, "a");
        if (i % 2 == 0)
            quo_server_end_turn(h->server);
    }
    settle(h);
    /* When the others' wait was over the epoch had moved on. */
    for (uint32_t i = 0; i < 3; i++)
        expect(h, ids[i], QUO_WRONG_EPOCH);
    expect(h, ids[3], QUO_OK);
    assert_int_equal(STAT(h, adopted), 4);
}

SERVER_TEST(test_adoption_lost_with_the_commit)
{
    struct harness *h = *state;
    fail_commit(h, 2, QUO_DISK_FULL);
    h->entry.epoch = 2;
    uint64_t kept = query(h, "a");
    quo_server_end_turn(h->server);
    h->entry.epoch = 3;
    uint64_t lost = query(h, "a");
    h->entry.epoch = 4;
    uint64_t lost_too = put_synced(h, "a", 1);
    settle(h);
    /* 4 was in force when its wait was over, and nobody hears of it. */
    expect(h, kept, QUO_DISK_FULL);
    expect(h, lost, QUO_DISK_FULL);
    expect(h, lost_too, QUO_DISK_FULL);
    /* What is on disk is in force again: 2, no more and no less. */
    h->entry.epoch = 2;
    expect_shown(h, "a", 0);
    h->entry.epoch = 1;
    expect(h, query(h, "a"), QUO_WRONG_EPOCH);
    h->entry.epoch = 5;
    expect(h, query(h, "a"), QUO_DISK_FULL);
    h->mono_us += 1000000;
    uint64_t again = query(h, "a");
    settle(h);
    expect(h, again, QUO_OK);
}

SERVER_TEST(test_all_adoptions_lost)
{
    struct harness *h = *state;
    fail_commit(h, 1, QUO_IO_ERROR);
    for (uint32_t epoch = 2; epoch < 5; epoch++) {
        h->entry.epoch = epoch;
        query(h, "a");
        quo_server_end_turn(h->server);
    }
    settle(h);
    h->entry.epoch = 1;
    expect_shown(h, "a", 0);
    h->entry.epoch = 2;
    expect(h, query(h, "a"), QUO_READ_ONLY);
}

SERVER_TEST(test_store_that_waited_for_a_load_meets_a_newer_epoch)
{
    struct harness *h = *state;
    put_synced(h, "a", 5);
    settle(h);
    quo_store_memory_faults(h->store)->get_would_block = true;
    uint64_t store = put_synced(h, "a", 6);
    uint64_t read = query(h, "a");
    h->entry.epoch = 2;
    uint64_t adopting = query(h, "b");
    run_tasks(h);
    assert_false(answered(h, store));
    expect_version(h, read, QUO_OK, 5, true); /* nobody has an answer in the newer one yet */
    settle(h);
    expect(h, store, QUO_WRONG_EPOCH);
    expect(h, adopting, QUO_OK);
    quo_store_memory_faults(h->store)->get_would_block = false;
    expect_shown(h, "a", 5);
}

/* The load is started in the newer epoch, which is lost and carried anew meanwhile. */
SERVER_TEST(test_query_that_waited_for_a_load_carries_its_epoch_again)
{
    struct harness *h = *state;
    put_synced(h, "a", 5);
    settle(h);
    quo_store_memory_faults(h->store)->get_would_block = true;
    uint64_t read = query(h, "a");
    h->entry.epoch = 2;
    uint64_t store = put_synced(h, "a", 6); /* waits for a load, and for the adoption */
    run_tasks(h);
    expect_version(h, read, QUO_OK, 5, true);
    assert_false(answered(h, store));
    uint64_t newer = query(h, "a");
    settle(h);
    expect_version(h, store, QUO_OK, 6, true);
    expect_version(h, newer, QUO_OK, 6, true);
}

SERVER_TEST(test_bad_kind_waits_for_the_epoch_too)
{
    struct harness *h = *state;
    h->entry.epoch = 2;
    uint64_t id = put_value(h, NS_CAS, "a", 1, QUO_STORE_SYNC, quo_slice_of("x"));
    assert_false(answered(h, id));
    settle(h);
    expect(h, id, QUO_BAD_KIND);
}

TEST(test_nothing_is_served_before_the_map_is_stored)
{
    struct harness h;
    char why[200];
    harness_prepare(&h);
    assert_int_equal(server_open(&h, why, sizeof why), QUO_OK);
    assert_false(quo_server_serving(h.server));
    assert_false(quo_server_idle(h.server));
    expect(&h, query(&h, "a"), QUO_BUSY);
    expect(&h, put_synced(&h, "a", 1), QUO_BUSY);
    settle(&h);
    assert_true(quo_server_serving(h.server));
    expect_shown(&h, "a", 0);
    /* With nothing new in the map the next start has nothing to wait for. */
    quo_server_free(h.server);
    assert_int_equal(server_open(&h, why, sizeof why), QUO_OK);
    assert_true(quo_server_serving(h.server));
    assert_true(quo_server_idle(h.server));
    harness_stop(&h);
}

static void start_with(struct harness *h, enum quo_status expected, const char *part)
{
    char why[200] = "";
    assert_int_equal(restart(h, why, sizeof why), expected);
    if (part != NULL)
        assert_non_null(strstr(why, part));
    if (expected != QUO_OK) {
        assert_null(h->server);
        map_fill(h->map, 1);
        assert_int_equal(server_open(h, why, sizeof why), QUO_OK);
    }
}

SERVER_TEST(test_maps_that_are_refused)
{
    struct harness *h = *state;
    h->map->entries[6] = entry_of(2, SELF, SECOND, STRANGER);
    start_with(h, QUO_INVALID, "partition 6: the map names other replicas");
    h->map->entries[2] = entry_of(1, SELF, SECOND, STRANGER);
    start_with(h, QUO_INVALID, "partition 2");
    h->map->partition_count = PARTITIONS * 2;
    start_with(h, QUO_INVALID, "more partitions");
    h->map->partition_count = PARTITIONS / 2;
    start_with(h, QUO_INVALID, "fewer");
    map_fill(h->map, 2);
    start_with(h, QUO_OK, NULL);
    h->map->entries[6] = entry_of(4, SELF, SECOND, STRANGER);
    start_with(h, QUO_OK, NULL);
}

/* Where nobody moves partitions, no epoch makes other replicas good: neither in the map nor in a
 * request of a proxy that was given such a map. */
TEST(test_fixed_replicas)
{
    struct harness h;
    char why[400] = "";
    harness_prepare(&h);
    h.fixed_replicas = true;
    harness_open(&h);
    put_synced(&h, "a", 7);
    settle(&h);
    h.entry = entry_of(9, SELF, SECOND, STRANGER);
    expect(&h, query(&h, "a"), QUO_WRONG_CLUSTER);
    expect(&h, put_synced(&h, "a", 8), QUO_WRONG_CLUSTER);
    h.entry = entry_of(9, STRANGER, SECOND, THIRD);
    expect(&h, query(&h, "a"), QUO_WRONG_CLUSTER);
    assert_int_equal(STAT(&h, adopted), 0);
    h.entry = entry_of(1, SELF, SECOND, THIRD);
    expect_shown(&h, "a", 7);

    map_fill(h.map, 9);
    h.map->entries[6] = entry_of(9, SELF, SECOND, STRANGER);
    assert_int_equal(
        quo_server_check_map_against_store(h.store, h.map, SELF, false, why, sizeof why),
        QUO_INVALID);
    start_with(&h, QUO_INVALID, "partition 6: the map names other replicas");
    map_fill(h.map, 9);
    assert_int_equal(
        quo_server_check_map_against_store(h.store, h.map, SELF, false, why, sizeof why), QUO_OK);
    start_with(&h, QUO_OK, NULL);
    harness_stop(&h);
}

static void expect_taken(struct harness *h, struct quo_entry entry, enum quo_status expected)
{
    char why[800];
    map_fill(h->map, 9);
    for (uint32_t i = 0; i < h->map->namespace_count; i++)
        h->map->namespaces[i].ws = h->map->namespaces[i].n / 2 + 1;
    h->map->entries[6] = entry;
    assert_int_equal(
        quo_server_check_map_against_store(h->store, h->map, SELF, true, why, sizeof why),
        expected);
}

/* Other replicas are taken at the operator's word if one that stays has each strong write. */
SERVER_TEST(test_new_replicas)
{
    struct harness *h = *state;
    char why[800];
    expect_taken(h, entry_of(9, SELF, SECOND, STRANGER), QUO_OK);
    expect_taken(h, entry_of(9, STRANGER, SELF, SECOND), QUO_OK);
    expect_taken(h, entry_of(9, SELF, STRANGER, STRANGER + 1), QUO_INVALID);
    expect_taken(h, entry_of(1, SELF, SECOND, STRANGER), QUO_INVALID);
    /* The only replica of a namespace is the first of the partition. */
    expect_taken(h, entry_of(9, STRANGER, SELF, SECOND), QUO_OK);
    h->map->namespaces[1].n = h->map->namespaces[1].ws = 1;
    assert_int_equal(
        quo_server_check_map_against_store(h->store, h->map, SELF, true, why, sizeof why),
        QUO_INVALID);
}

/* A joint entry says that quorums of both sets are asked: it may come. */
/* A request brought a newer entry than the map that the node is started with: it stays in force. */
TEST(test_an_older_map_with_the_same_replicas_is_taken)
{
    struct harness h;
    char why[200];
    harness_prepare(&h);
    h.fixed_replicas = true;
    harness_open(&h);
    h.entry.epoch = 3;
    uint64_t id = put_synced(&h, "a", 1);
    settle(&h);
    expect(&h, id, QUO_OK);
    assert_int_equal(restart(&h, why, sizeof why), QUO_OK);
    expect_shown(&h, "a", 1);
    h.entry.epoch = 1;
    expect(&h, query(&h, "a"), QUO_WRONG_EPOCH);
    harness_stop(&h);
}

TEST(test_fixed_replicas_follow_a_joint_entry)
{
    struct harness h;
    harness_prepare(&h);
    h.fixed_replicas = true;
    harness_open(&h);
    h.entry = entry_of(2, SELF, SECOND, THIRD);
    h.entry.state = QUO_ENTRY_JOINT;
    h.entry.n_next = 3;
    memcpy(h.entry.next, (uint64_t[]){SELF, SECOND, STRANGER}, 3 * sizeof(uint64_t));
    query(&h, "a");
    settle(&h);
    assert_int_equal(STAT(&h, adopted), 1);
    h.entry = entry_of(3, SELF, SECOND, STRANGER);
    uint64_t id = query(&h, "a");
    settle(&h);
    expect(&h, id, QUO_OK);
    /* It ends before the map of the move has come, and begins with the one before. */
    char why[200];
    assert_int_equal(restart(&h, why, sizeof why), QUO_OK);
    expect_shown(&h, "a", 0);
    harness_stop(&h);
}

static void ignore_commit(struct quo_commit *commit)
{
    assert_int_equal(commit->status, QUO_OK);
}

static void put_meta(struct harness *h, struct quo_slice key, struct quo_slice value)
{
    struct quo_store *store = h->store;
    struct quo_batch *batch = store->ops->batch_new(store);
    store->ops->batch_put(store, batch, QUO_FAMILY_META, key, value);
    struct quo_commit commit = {.batch = batch, .sync = true, .done = ignore_commit};
    store->ops->commit(store, &commit);
    run_tasks(h);
    store->ops->batch_free(store, batch);
}

TEST(test_stored_epochs_that_cannot_be_read)
{
    static const struct {
        const char *key;
        size_t key_len;
        const char *value;
    } table[] = {
        {"epoch\0\3", 7, "rubbish"},
        {"epoch\0\3\0", 8, "rubbish"},
        {"epoch", 5, ""},
    };
    for (size_t i = 0; i < QUO_COUNT(table); i++) {
        struct harness h;
        char why[200] = "";
        harness_prepare(&h);
        put_meta(&h, quo_slice(table[i].key, table[i].key_len), quo_slice_of(table[i].value));
        assert_int_equal(server_open(&h, why, sizeof why), QUO_CORRUPT);
        assert_non_null(strstr(why, "cannot be read"));
        assert_null(h.server);
        harness_stop(&h);
    }
}

TEST(test_other_meta_is_none_of_ours)
{
    struct harness h;
    char why[200];
    harness_prepare(&h);
    put_meta(&h, quo_slice_of("epocg"), quo_slice_of("x"));
    put_meta(&h, quo_slice_of("epoci"), quo_slice_of("x"));
    put_meta(&h, quo_slice_of("identity"), quo_slice_of("x"));
    assert_int_equal(server_open(&h, why, sizeof why), QUO_OK);
    harness_stop(&h);
}

static enum quo_status failing_scan(struct quo_store *store, enum quo_family family,
                                    struct quo_slice lo, struct quo_slice hi,
                                    bool (*visit)(void *, struct quo_slice, struct quo_slice),
                                    void *context)
{
    (void)store, (void)family, (void)lo, (void)hi, (void)visit, (void)context;
    return QUO_IO_ERROR;
}

TEST(test_scan_that_fails)
{
    struct harness h;
    char why[200] = "";
    harness_prepare(&h);
    const struct quo_store_ops *memory = h.store->ops;
    struct quo_store_ops failing = *memory;
    failing.scan = failing_scan;
    h.store->ops = &failing;
    assert_int_equal(server_open(&h, why, sizeof why), QUO_IO_ERROR);
    assert_true(strlen(why) > 0);
    h.store->ops = memory;
    harness_stop(&h);
}

SERVER_TEST(a_map_that_replaces_a_replica_is_refused_with_both_names)
{
    struct harness *h = *state;
    struct quo_map *next = calloc(1, sizeof *next);
    char why[800];

    assert_non_null(next);
    map_fill(next, 9);
    for (uint32_t i = 0; i < next->namespace_count; i++)
        next->namespaces[i].ws = 2;
    next->nodes[next->node_count++] = (struct quo_node_info){.replica = STRANGER, .name = "dora"};
    next->entries[2] = next->entries[6] = entry_of(9, SELF, SECOND, STRANGER);
    assert_int_equal(quo_server_check_map_against_map(h->map, next, SELF, false, why, sizeof why),
                     QUO_INVALID);
    assert_non_null(strstr(why, "partition 2:"));
    assert_non_null(strstr(why, "(without: 0000000000000021; new: dora)"));
    assert_int_equal(quo_server_check_map_against_map(h->map, next, SELF, true, why, sizeof why),
                     QUO_OK);
    next->entries_digest = quo_map_digest_entries(next); /* Such a map comes from moves. */
    assert_int_equal(quo_server_check_map_against_map(h->map, next, SELF, false, why, sizeof why),
                     QUO_OK);
    free(next);
}
