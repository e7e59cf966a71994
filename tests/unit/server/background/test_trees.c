/* The hash trees of a server: what they speak of, and how they come to be after each kind of end.
 */
#include "storage-node/background/internal.h"
#include "tests/support/seeds.h"
#include "tests/unit/server/harness.h"
#include "tests/unit/server/late_store.h"

static uint64_t chance(uint64_t *state)
{
    uint64_t z = (*state += UINT64_C(0x9e3779b97f4a7c15));
    z = (z ^ (z >> 30)) * UINT64_C(0xbf58476d1ce4e5b9);
    z = (z ^ (z >> 27)) * UINT64_C(0x94d049bb133111eb);
    return z ^ (z >> 31);
}
static uint64_t below(uint64_t *state, uint64_t bound)
{
    return chance(state) % bound;
}

static void start(struct harness *h)
{
    harness_prepare(h);
    h->mesh = harness_empty_mesh();
    harness_open(h);
}
/* As after a crash: nothing was left in order. */
static void crash(struct harness *h)
{
    settle(h);
    quo_server_free(h->server);
    h->server = NULL;
}
static void on_written(struct quo_commit *commit)
{
    assert_int_equal(commit->status, QUO_OK);
}
/* Changes META while no server runs. Without a value the key is deleted. */
static void write_meta(struct harness *h, struct quo_slice key, struct quo_slice value)
{
    const struct quo_store_ops *ops = h->store->ops;
    struct quo_commit commit = {
        .batch = ops->batch_new(h->store), .sync = true, .done = on_written};
    if (value.len > 0)
        ops->batch_put(h->store, commit.batch, QUO_FAMILY_META, key, value);
    else
        ops->batch_delete(h->store, commit.batch, QUO_FAMILY_META, key);
    ops->commit(h->store, &commit);
    run_tasks(h);
    ops->batch_free(h->store, commit.batch);
}
/* As after a crash of an earlier release, which keeps no journal. */
static void crash_without_trees(struct harness *h)
{
    crash(h);
    write_meta(h, quo_slice_of("trees"), quo_slice(NULL, 0));
}
static void stop(struct harness *h)
{
    quo_server_drain(h->server);
    settle(h);
    assert_true(quo_server_idle(h->server));
    quo_server_free(h->server);
    h->server = NULL;
}
static uint64_t root(const struct harness *h)
{
    return quo_trees_root_hash(h->server, h->partition, 1);
}
static uint64_t hash_of(const struct harness *h, uint32_t ns, const char *key, uint64_t n,
                        uint8_t flags)
{
    uint8_t bytes[QUO_STORAGE_KEY_MAX];
    quo_put_u16(bytes, h->partition);
    quo_put_u32(bytes + 2, ns);
    memcpy(bytes + QUO_STORAGE_KEY_PREFIX, key, strlen(key));
    return quo_tree_hash(quo_slice(bytes, QUO_STORAGE_KEY_PREFIX + strlen(key)), version_of(n),
                         flags);
}

SERVER_TEST(test_without_a_mesh_there_are_none)
{
    struct harness *h = *state;
    put_synced(h, "k", 1);
    settle(h);
    assert_null(h->server->background->trees);
    assert_int_equal(quo_server_deadline(h->server), UINT64_MAX);
}

TEST(test_a_tree_speaks_of_what_is_on_disk)
{
    struct harness h;
    start(&h);
    assert_int_equal(ready_count(&h), PARTITIONS);
    put_synced(&h, "k", 1);
    turn(&h);
    assert_int_equal(root(&h), 0);
    settle(&h);
    uint64_t first = hash_of(&h, NS_LWW, "k", 1, QUO_RECORD_BLIND);
    assert_int_equal(root(&h), first);
    /* Two versions of a key in one batch, and another key. */
    put_synced(&h, "k", 2);
    put_synced(&h, "k", 3);
    acc(&h, "c", 5);
    assert_int_equal(root(&h), first);
    settle(&h);
    assert_int_equal(root(&h), hash_of(&h, NS_LWW, "k", 3, QUO_RECORD_BLIND) ^
                                   hash_of(&h, NS_CAS, "c", 5, 0));
    /* A promise is no record. */
    uint64_t before = root(&h);
    prep(&h, "c", 9);
    prep(&h, "d", 9);
    settle(&h);
    assert_int_equal(root(&h), before);
    acc(&h, "c", 9);
    settle(&h);
    assert_int_equal(root(&h), hash_of(&h, NS_LWW, "k", 3, QUO_RECORD_BLIND) ^
                                   hash_of(&h, NS_CAS, "c", 9, 0));
    assert_int_equal(ready_count(&h), PARTITIONS);
    harness_stop(&h);
}

TEST(test_what_could_not_be_written_is_not_in_it)
{
    struct harness h;
    start(&h);
    put_synced(&h, "k", 1);
    settle(&h);
    uint64_t before = root(&h);
    *quo_store_memory_faults(h.store) =
        (struct quo_store_faults){.commit_in = 1, .commit_status = QUO_DISK_FULL};
    put_synced(&h, "k", 2);
    put_synced(&h, "l", 2);
    settle(&h);
    assert_int_equal(root(&h), before);
    assert_int_equal(ready_count(&h), PARTITIONS);
    h.mono_us += QUO_PROBE_PAUSE_US;
    put_synced(&h, "k", 3);
    settle(&h);
    assert_int_equal(root(&h), hash_of(&h, NS_LWW, "k", 3, QUO_RECORD_BLIND));
    harness_stop(&h);
}

TEST(test_a_lost_storage_has_no_trees)
{
    struct harness h;
    start(&h);
    *quo_store_memory_faults(h.store) =
        (struct quo_store_faults){.commit_in = 1, .commit_status = QUO_IO_ERROR};
    put_synced(&h, "k", 2);
    settle(&h);
    assert_int_equal(ready_count(&h), 0);
    assert_int_equal(quo_server_deadline(h.server), UINT64_MAX);
    stop(&h);
    harness_stop(&h);
}

/* A namespace of fewer replicas is in trees of its own. */
TEST(test_replicas_compare_what_both_hold)
{
    struct harness h;
    harness_prepare(&h);
    h.mesh = harness_empty_mesh();
    h.map->namespaces[1].n = 2;
    harness_open(&h);
    put_synced(&h, "k", 1);
    acc(&h, "c", 5);
    settle(&h);
    uint64_t two = hash_of(&h, NS_LWW, "k", 1, QUO_RECORD_BLIND);
    uint64_t three = hash_of(&h, NS_CAS, "c", 5, 0);
    assert_int_equal(quo_trees_root_hash(h.server, h.partition, 2), two ^ three);
    assert_int_equal(quo_trees_root_hash(h.server, h.partition, 3), three);
    uint64_t branches[QUO_TREE_BRANCHES] = {0}, sum = 0;
    quo_trees_get_branch_hashes(h.server, h.partition, 3, branches);
    for (size_t i = 0; i < QUO_TREE_BRANCHES; i++) {
        uint64_t leaves[QUO_TREE_LEAVES] = {0}, all = 0;
        quo_trees_get_leaf_hashes(h.server, h.partition, 3, (uint32_t)i, leaves);
        for (size_t leaf = 0; leaf < QUO_TREE_LEAVES; leaf++)
            all ^= leaves[leaf];
        assert_int_equal(all, branches[i]);
        sum ^= branches[i];
    }
    assert_int_equal(sum, three);
    assert_int_equal(ready_count(&h), PARTITIONS);
    harness_stop(&h);
}

static void fill(struct harness *h, uint32_t count)
{
    char key[24];
    for (uint32_t i = 0; i < count; i++) {
        snprintf(key, sizeof key, "key-%u", i);
        h->partition = (uint16_t)(i % PARTITIONS);
        put_synced(h, key, i + 1);
        if (i % 500 == 0)
            settle(h);
    }
    settle(h);
    h->partition = 3;
}

TEST(test_a_server_that_stops_in_order_leaves_them)
{
    struct harness h;
    start(&h);
    fill(&h, 300);
    uint64_t kept = root(&h);
    stop(&h);
    for (int life = 0; life < 3; life++) {
        harness_open(&h);
        assert_int_equal(ready_count(&h), PARTITIONS);
        assert_int_equal(STAT(&h, trees_rebuilt), 0);
        assert_int_equal(root(&h), kept);
        /* Also a life that wrote nothing leaves them, however it ends. */
        if (life == 0)
            crash(&h);
        else
            stop(&h);
    }
    harness_open(&h);
    put_synced(&h, "k", 7);
    settle(&h);
    assert_int_equal(root(&h), kept ^ hash_of(&h, NS_LWW, "k", 7, QUO_RECORD_BLIND));
    stop(&h);
    harness_open(&h);
    assert_int_equal(ready_count(&h), PARTITIONS);
    harness_stop(&h);
}

TEST(test_what_is_under_way_is_left_as_well)
{
    struct harness h;
    start(&h);
    put_synced(&h, "k", 1);
    quo_server_end_turn(h.server);
    put_synced(&h, "l", 2);
    stop(&h);
    harness_open(&h);
    assert_int_equal(ready_count(&h), PARTITIONS);
    assert_int_equal(STAT(&h, trees_rebuilt), 0);
    assert_int_equal(root(&h), hash_of(&h, NS_LWW, "k", 1, QUO_RECORD_BLIND) ^
                                   hash_of(&h, NS_LWW, "l", 2, QUO_RECORD_BLIND));
    harness_stop(&h);
}

TEST(test_without_their_mark_they_are_made_anew)
{
    struct harness h;
    start(&h);
    fill(&h, 300);
    stop(&h);
    harness_open(&h);
    put_synced(&h, "k", 7);
    settle(&h);
    uint64_t kept = root(&h);
    crash_without_trees(&h);
    harness_open(&h);
    rest(&h);
    assert_int_equal(STAT(&h, trees_rebuilt), PARTITIONS);
    assert_int_equal(ready_count(&h), PARTITIONS);
    assert_int_equal(root(&h), kept);
    /* Once is enough, also if nothing is written. */
    crash(&h);
    harness_open(&h);
    assert_int_equal(ready_count(&h), PARTITIONS);
    harness_stop(&h);
}

struct journal {
    size_t entries, bytes;
    uint8_t second[32]; /* its key */
    size_t second_len;
};
static bool count_entry(void *context, struct quo_slice key, struct quo_slice value)
{
    struct journal *journal = context;
    journal->bytes += key.len + value.len;
    if (++journal->entries == 2) {
        journal->second_len = key.len;
        memcpy(journal->second, key.data, key.len);
    }
    return true;
}
static struct journal journal_of(struct harness *h)
{
    struct journal journal = {.entries = 0};
    assert_int_equal(quo_tasks_scan_meta_prefix(h->server, "journal", count_entry, &journal),
                     QUO_OK);
    return journal;
}

/* Values, deletes and records that merge, with a full disk now and then. */
TEST(test_a_crash_costs_no_scan)
{
    static const uint32_t namespaces[] = {NS_LWW, NS_CRDT};
    uint64_t seed, version = 1;
    char key[24];
    for (struct seeds seeds = seeds_draw(2); seeds_next(&seeds, &seed);) {
        struct harness h;
        start(&h);
        for (int life = 0; life < 20; life++) {
            for (uint64_t i = below(&seed, 3000); i-- > 0;) {
                snprintf(key, sizeof key, "key-%u", (unsigned)below(&seed, 300));
                h.partition = (uint16_t)below(&seed, PARTITIONS);
                put_value(&h, namespaces[below(&seed, 2)], key, ++version, QUO_STORE_SYNC,
                          below(&seed, 4) == 0 ? quo_slice(NULL, 0) : quo_slice_of("v"));
                if (below(&seed, 2000) == 0)
                    *quo_store_memory_faults(h.store) =
                        (struct quo_store_faults){.commit_in = 1, .commit_status = QUO_DISK_FULL};
                if (below(&seed, 8) == 0)
                    settle(&h);
                h.mono_us += 10000;
            }
            /* The disk has room again. */
            settle(&h);
            *quo_store_memory_faults(h.store) = (struct quo_store_faults){.commit_in = 0};
            h.mono_us += QUO_PROBE_PAUSE_US;
            put_synced(&h, "last", ++version);
            crash(&h);
            harness_open(&h);
            assert_int_equal(ready_count(&h), PARTITIONS);
            assert_int_equal(STAT(&h, trees_rebuilt), 0);
            /* The trees of a partition take 32 KiB at most, and the journal a fourth of that. */
            assert_true(journal_of(&h).bytes < PARTITIONS * 32768 / 3);
        }
        harness_stop(&h);
    }
}

TEST(test_a_journal_with_a_gap_is_not_believed)
{
    struct harness h;
    start(&h);
    fill(&h, 3000);
    for (uint64_t n = 1; n <= 5; n++) {
        put_synced(&h, "k", n);
        settle(&h);
    }
    const struct journal journal = journal_of(&h);
    assert_true(journal.entries >= 3);
    crash(&h);
    write_meta(&h, quo_slice(journal.second, journal.second_len), quo_slice(NULL, 0));
    harness_open(&h);
    rest(&h);
    assert_int_equal(STAT(&h, trees_rebuilt), PARTITIONS);
    assert_int_equal(ready_count(&h), PARTITIONS);
    harness_stop(&h);
}

/* What is written while a partition has no trees is in no journal. */
TEST(test_trees_that_were_lost_do_not_come_back)
{
    struct harness h;
    start(&h);
    fill(&h, 100);
    quo_trees_invalidate_on_failure(h.server, h.partition);
    put_synced(&h, "k", 7);
    crash(&h);
    harness_open(&h);
    rest(&h);
    assert_int_equal(STAT(&h, trees_rebuilt), 1);
    assert_int_equal(ready_count(&h), PARTITIONS);
    harness_stop(&h);
}

TEST(test_trees_left_under_other_namespaces_are_not_taken)
{
    struct harness h;
    start(&h);
    fill(&h, 100);
    stop(&h);
    h.map->namespaces[1].n = 2;
    harness_open(&h);
    rest(&h);
    assert_int_equal(STAT(&h, trees_rebuilt), PARTITIONS);
    assert_int_equal(ready_count(&h), PARTITIONS);
    harness_stop(&h);
}

/* Returns how many partitions the server rebuilds when the map's next namespace appears. */
static uint64_t count_rebuilt_for_next_namespace(struct harness *h)
{
    rest(h);
    const uint64_t before = STAT(h, trees_rebuilt);
    h->map->namespace_count++;
    quo_server_follow_map(h->server, h->map, 1000000);
    rest(h);
    assert_int_equal(ready_count(h), PARTITIONS);
    return STAT(h, trees_rebuilt) - before;
}

TEST(test_a_namespace_that_returns_rebuilds_only_the_trees_that_omitted_its_records)
{
    for (int restarts = 0; restarts < 3; restarts++) {
        struct harness h;
        start(&h);
        fill(&h, 100);
        h.map->namespaces[h.map->namespace_count] = (struct quo_namespace){
            .id = 9, .name = "new", .kind = QUO_KIND_LWW, .n = 3, .value_max = 100};
        crash(&h);
        harness_open(&h);
        assert_int_equal(count_rebuilt_for_next_namespace(&h), 0);
        put_value(&h, 9, "k", 1, QUO_STORE_SYNC, quo_slice_of("value"));
        settle(&h);
        const uint64_t whole = root(&h);
        stop(&h);
        h.map->namespace_count--;
        harness_open(&h);
        rest(&h);
        assert_int_not_equal(root(&h), whole);
        /* Earlier releases do not save whether trees omit anything. */
        for (uint32_t i = 0; restarts == 2 && i < PARTITIONS; i++) {
            h.server->background->trees->partitions[i].may_omit_records = true;
            quo_saved_trees_save_soon(h.server, i);
        }
        for (int i = 0; i < restarts; i++) {
            stop(&h);
            harness_open(&h);
        }
        assert_int_equal(count_rebuilt_for_next_namespace(&h), 1);
        assert_int_equal(root(&h), whole);
        harness_stop(&h);
    }
}

TEST(test_a_full_disk_at_the_end_loses_no_trees)
{
    struct harness h;
    start(&h);
    fill(&h, 100);
    *quo_store_memory_faults(h.store) =
        (struct quo_store_faults){.commit_in = 1, .commit_status = QUO_DISK_FULL};
    put_synced(&h, "k", 7);
    stop(&h);
    harness_open(&h);
    assert_int_equal(ready_count(&h), PARTITIONS);
    assert_int_equal(STAT(&h, trees_rebuilt), 0);
    harness_stop(&h);
}

TEST(test_only_partitions_of_ours_are_scanned)
{
    struct harness h;
    start(&h);
    fill(&h, 100);
    crash_without_trees(&h);
    for (uint32_t i = 0; i < PARTITIONS; i++)
        h.map->entries[i] = entry_of(i < 5 ? 1 : 3, SELF, SECOND, THIRD);
    h.map->entries[6].replicas[0] = STRANGER;
    harness_open(&h);
    rest(&h);
    assert_int_equal(ready_count(&h), PARTITIONS - 1);
    /* It comes back to us. */
    h.entry = entry_of(5, THIRD, SELF, SECOND);
    h.partition = 6;
    query(&h, "k");
    settle(&h);
    rest(&h);
    assert_int_equal(ready_count(&h), PARTITIONS);
    harness_stop(&h);
}

/* After a crash partitions may come all the time, and each is emptied first. */
TEST(test_a_partition_that_comes_delays_no_scan)
{
    struct harness h;
    start(&h);
    fill(&h, 100);
    crash_without_trees(&h);
    h.map->entries[6] = entry_of(3, STRANGER, SECOND, THIRD);
    harness_open(&h);
    h.partition = 6;
    h.entry = entry_of(5, STRANGER, SECOND, THIRD);
    h.entry.state = QUO_ENTRY_JOINT;
    h.entry.n_next = 3;
    memcpy(h.entry.next, (uint64_t[]){SELF, SECOND, THIRD}, 3 * sizeof(uint64_t));
    query(&h, "k");
    settle(&h);
    const uint64_t until_us = h.mono_us + 1000000;
    while (quo_server_deadline(h.server) <= until_us) {
        h.mono_us = QUO_MAX(h.mono_us, quo_server_deadline(h.server)) + 1;
        turn(&h);
        settle(&h);
    }
    assert_int_equal(ready_count(&h), PARTITIONS);
    harness_stop(&h);
}

TEST(test_a_scan_that_fails_is_tried_again)
{
    struct harness h;
    start(&h);
    fill(&h, 100);
    crash_without_trees(&h);
    *quo_store_memory_faults(h.store) =
        (struct quo_store_faults){.load_in = 3, .load_status = QUO_IO_ERROR};
    harness_open(&h);
    rest(&h);
    assert_int_equal(STAT(&h, trees_rebuilt), PARTITIONS);
    assert_int_equal(STAT(&h, io_errors), 1);
    assert_int_equal(ready_count(&h), PARTITIONS);
    harness_stop(&h);
}

/* Writes go on while a partition is scanned; the engine shows a batch before it says so, and a part
 * is read at any moment between the call and its completion. */

#define KEYS 2600u /* of one partition: three parts */

static void write_some(struct harness *h, uint64_t *seed, uint64_t *version)
{
    char key[24];
    for (uint64_t i = below(seed, 6); i-- > 0;) {
        /* Some keys are hot, some are new. */
        uint64_t number = below(seed, 2) == 0 ? below(seed, 40) * 65 : below(seed, 2 * KEYS);
        snprintf(key, sizeof key, "key-%04u", (unsigned)number);
        ++*version;
        if (below(seed, 8) == 0)
            prep_of(h, NS_MIXED, key, *version, 0);
        else if (below(seed, 2) == 0)
            put_value(h, NS_MIXED, key, *version, QUO_STORE_SYNC, quo_slice(NULL, 0));
        else
            acc_value(h, NS_MIXED, key, *version, *version - 1, quo_slice(NULL, 0));
    }
}

static void make_trees_while_writes_go_on(uint64_t seed)
{
    uint64_t version = 1, rebuilt = 0;
    struct harness h;
    struct late_store late;
    char key[24];
    start(&h);
    for (unsigned i = 0; i < KEYS; i++) {
        snprintf(key, sizeof key, "key-%04u", 2 * i);
        put_value(&h, NS_MIXED, key, version, QUO_STORE_SYNC, quo_slice(NULL, 0));
    }
    crash(&h);
    late_store_init(&late, h.store);
    h.store = &late.store;
    for (int life = 0; life < 60; life++) {
        late.lazy = false;
        harness_open(&h);
        late.lazy = true;
        for (int step = 0; step < 400; step++) {
            switch (below(&seed, 5)) {
            case 0:
                write_some(&h, &seed, &version);
                break;
            case 1:
                turn(&h);
                break;
            case 2:
                late_store_finish(&late, below(&seed, 2) == 0);
                break;
            case 3:
                h.mono_us += below(&seed, QUO_REBUILD_PAUSE_US);
                break;
            default:
                quo_server_end_turn(h.server);
                break;
            }
        }
        late.lazy = false;
        late_store_finish_all(&late);
        settle(&h);
        rest(&h);
        rebuilt += STAT(&h, trees_rebuilt);
        assert_int_equal(ready_count(&h), PARTITIONS);
        if (below(&seed, 4) == 0)
            stop(&h);
        else
            crash(&h);
        if (below(&seed, 4) != 0)
            write_meta(&h, quo_slice_of("trees"), quo_slice(NULL, 0));
        /* What that has made it promise is over. */
        version += BEYOND_HORIZON;
        h.wall_ms += QUO_HORIZON_LEAD_MS + 1;
    }
    /* Three lives in four begin without trees. */
    assert_true(rebuilt > 25 * PARTITIONS);
    h.store = late.inner;
    harness_stop(&h);
}

TEST(test_trees_made_while_writes_go_on_are_right)
{
    uint64_t seed;

    for (struct seeds seeds = seeds_draw(1); seeds_next(&seeds, &seed);)
        make_trees_while_writes_go_on(seed);
}
