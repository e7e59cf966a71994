/* Sweeps find tombstones and expired records by the index, and read a partition only if its index
 * is incomplete. */
#include "storage-node/background/internal.h"
#include "tests/unit/server/cluster.h"

#define SECOND_US UINT64_C(1000000)
#define DAY_MS UINT64_C(86400000)
enum { GRACE_MS = 2000, EVERY_MS = 500, PARTITION = 2, KEYS = 200, HISTORIES = 12 };

static struct cluster c;
static struct quo_store_ops counting_ops;
static const struct quo_store_ops *real_ops;
static uint32_t scanned_parts, stored_pages;
static size_t stored_bytes;
static bool is_index_damaged;
static struct quo_store_faults *faults;

static void count_range(struct quo_store *store, struct quo_range *range)
{
    const struct quo_server *server = c.nodes[0].server;
    scanned_parts += range == &server->background->collector->sweep.range &&
                     range->load.family == QUO_FAMILY_DATA;
    if (is_index_damaged && range->load.family == QUO_FAMILY_META && range->lo.data[0] == 0xff)
        *faults = (struct quo_store_faults){.load_in = 1, .load_status = QUO_CORRUPT};
    real_ops->range(store, range);
}

static void count_put(struct quo_store *store, struct quo_batch *batch, enum quo_family family,
                      struct quo_slice key, struct quo_slice value)
{
    stored_pages += family == QUO_FAMILY_META && key.data[0] == 0xff;
    stored_bytes += family == QUO_FAMILY_META && key.data[0] == 0xff ? value.len : 0;
    real_ops->batch_put(store, batch, family, key, value);
}

static void start_nodes(uint64_t seed)
{
    cluster_prepare(&c, seed);
    c.options.delete_grace_ms = GRACE_MS;
    c.options.collect_every_ms = EVERY_MS;
    faults = quo_store_memory_faults(c.nodes[0].store);
    real_ops = c.nodes[0].store->ops;
    counting_ops = *real_ops;
    counting_ops.range = count_range;
    counting_ops.batch_put = count_put;
    c.nodes[0].store->ops = &counting_ops;
    stored_bytes = scanned_parts = stored_pages = 0;
    is_index_damaged = false;
    cluster_open(&c);
    links_set(&c, true);
}

/* The keys have many lengths, so that pages fill. A `ttl_ms` of 0 is for ever. */
static void write_key(uint32_t number, bool deletes, uint64_t ttl_ms)
{
    char key[400];
    const struct quo_record record = {
        .flags = QUO_RECORD_BLIND | (deletes      ? QUO_RECORD_TOMBSTONE
                                     : ttl_ms > 0 ? QUO_RECORD_EXPIRES
                                                  : 0),
        .version = version_of((c.mono_us / 1000 << 16) + ++c.last_version % 65536),
        .ttl_ms = deletes ? 0 : ttl_ms,
    };
    snprintf(key, sizeof key, "%0*u", (int)(number % KEYS + 5), number);
    for (uint32_t i = 0; i < NODES; i++)
        client_store_record(&c, i, PARTITION, NS_LWW, quo_slice_of(key), record);
}

static void wait_until_idle(void)
{
    for (uint32_t i = 0; i < NODES; i++)
        while (!quo_server_idle(c.nodes[i].server))
            cluster_turn(&c);
}

static bool count_bytes(void *bytes, struct quo_slice key, struct quo_slice value)
{
    *(size_t *)bytes += key.len + value.len;
    return true;
}

static size_t index_bytes(void)
{
    uint8_t lo[QUO_EXPIRY_KEY_LEN], hi[QUO_EXPIRY_KEY_LEN];
    size_t bytes = 0;
    (void)real_ops->scan(c.nodes[0].store, QUO_FAMILY_META, quo_expiry_index_key(PARTITION, 0, lo),
                         quo_expiry_index_key(PARTITION, UINT64_MAX, hi), count_bytes, &bytes);
    return bytes;
}

static void note_commit(struct quo_commit *commit)
{
    assert_int_equal(commit->status, QUO_OK);
}

static bool delete_entry(void *batch, struct quo_slice key, struct quo_slice value)
{
    (void)value;
    real_ops->batch_delete(c.nodes[0].store, batch, QUO_FAMILY_META, key);
    return true;
}

/* A node saves nothing of the index when it stops, so this stands for a crash too. Meanwhile it
 * loses the entries of META from `lo` up to `hi`. */
static void restart_without(const char *lo, const char *hi)
{
    struct node *node = &c.nodes[0];
    node_close(node);
    struct quo_commit commit = {
        .batch = real_ops->batch_new(node->store), .sync = true, .done = note_commit};
    (void)real_ops->scan(node->store, QUO_FAMILY_META, quo_slice_of(lo), quo_slice_of(hi),
                         delete_entry, commit.batch);
    real_ops->commit(node->store, &commit);
    while (node->tasks != NULL)
        node_turn(node);
    real_ops->batch_free(node->store, commit.batch);
    node_open(node);
    links_set(&c, true);
    cluster_run(&c, 10000);
}

/* Returns whether the index lacked nothing at any step, and was all that the sweeps needed. */
static bool run_history(uint64_t seed)
{
    bool is_live[KEYS] = {false}, holds = true;
    uint32_t ready, live = 0;

    start_nodes(seed);
    for (int step = 0; step < 60 && holds; step++) {
        for (uint64_t writes = below(&c, 60); writes > 0; writes--) {
            const uint32_t key = (uint32_t)below(&c, KEYS), kind = (uint32_t)below(&c, 4);
            write_key(key, kind == 0, kind == 1 ? 0 : 1 + below(&c, 6000));
            is_live[key] = kind == 1;
        }
        cluster_run(&c, 10000 + below(&c, SECOND_US));
        if (below(&c, 8) == 0)
            restart_without("a", "a");
        wait_until_idle();
        holds = quo_server_check_trees(c.nodes[0].server, &ready);
    }
    cluster_run(&c, 30 * SECOND_US);
    for (uint32_t key = 0; key < KEYS; key++)
        live += is_live[key];
    holds = holds && contents_of(&c.nodes[0]).records == live && all_equal(&c) &&
            scanned_parts == 0 && index_bytes() == 0;
    cluster_stop(&c);
    return holds;
}

TEST(the_index_finds_all_that_is_gone_across_overwrites_and_restarts)
{
    for (uint64_t seed = 1; seed <= HISTORIES; seed++)
        assert_true(run_history(seed));
}

TEST(its_rules_matter)
{
    static const enum quo_mutant mutants[] = {QUO_MUTANT_EXPIRY_NOT_REPLAYED,
                                              QUO_MUTANT_EXPIRY_NOT_RENEWED};
    for (size_t i = 0; i < QUO_COUNT(mutants); i++) {
        uint64_t seed = 1;
        quo_mutant_planted = mutants[i];
        while (seed <= HISTORIES && run_history(seed))
            seed++;
        quo_mutant_planted = QUO_MUTANT_NONE;
        assert_in_range(seed, 1, HISTORIES);
    }
}

static void write_keys(bool deletes, uint64_t ttl_ms, uint32_t first)
{
    for (uint32_t key = first; key < first + KEYS; key++)
        write_key(key, deletes, ttl_ms);
    cluster_run(&c, 10000);
}

/* Earlier releases delete the mark of the saved trees, and keep no index. */
TEST(a_partition_without_an_index_is_read_once)
{
    start_nodes(1);
    write_keys(true, 0, 0);
    write_keys(false, 20000, KEYS);
    restart_without("trees", "\xff\xff\xff");
    cluster_run(&c, 10 * SECOND_US);
    assert_int_equal(contents_of(&c.nodes[0]).records, KEYS);
    assert_true(scanned_parts > 0);
    scanned_parts = 0;
    restart_without("a", "a");
    cluster_run(&c, 20 * SECOND_US);
    assert_int_equal(contents_of(&c.nodes[0]).records, 0);
    assert_int_equal(scanned_parts, 0);
    cluster_stop(&c);
}

TEST(the_partition_is_read_if_the_trees_count_records_that_the_index_has_lost)
{
    start_nodes(1);
    write_keys(true, 0, 0);
    restart_without("\xff", "\xff\xff\xff");
    cluster_run(&c, 10 * SECOND_US);
    assert_int_equal(contents_of(&c.nodes[0]).records, 0);
    assert_true(scanned_parts > 0);
    cluster_stop(&c);
}

TEST(deletes_are_dropped_although_the_index_cannot_be_read)
{
    start_nodes(1);
    write_keys(true, 0, 0);
    write_keys(false, 600000, KEYS);
    is_index_damaged = true;
    cluster_run(&c, 10 * SECOND_US);
    assert_int_equal(contents_of(&c.nodes[0]).records, KEYS);
    stored_pages = 0;
    write_key(0, true, 0);
    cluster_run(&c, 10 * SECOND_US);
    assert_int_equal(contents_of(&c.nodes[0]).records, KEYS);
    assert_in_range(stored_pages, 0, 1);
    cluster_stop(&c);
}

TEST(an_entry_is_copied_only_a_few_times_among_mixed_ttls)
{
    enum { COUNT = 150, ENTRY_BYTES = QUO_EXPIRY_ENTRY_HEAD + QUO_STORAGE_KEY_PREFIX + 5 };

    start_nodes(1);
    for (uint32_t i = 0; i < COUNT; i++)
        write_key(i * KEYS, false, 1 + below(&c, 120000));
    cluster_run(&c, 130 * SECOND_US);
    assert_int_equal(contents_of(&c.nodes[0]).records, 0);
    assert_in_range(stored_bytes / (COUNT * ENTRY_BYTES), 1, 12);
    cluster_stop(&c);
}

TEST(a_key_that_is_renewed_and_deleted_all_the_time_does_not_fill_the_index)
{
    size_t most[3] = {0};

    start_nodes(1);
    for (int round = 0; round < 3000; round++) {
        write_key(0, round % 3 == 0, 3000);
        cluster_run(&c, 20000);
        most[round / 1000] = QUO_MAX(most[round / 1000], index_bytes());
    }
    assert_in_range(most[2], 1, most[0] * 5 / 4);
    cluster_stop(&c);
}

TEST(writes_share_the_rows_of_the_index_and_renewals_add_none)
{
    start_nodes(1);
    write_keys(false, 60000, 0);
    assert_in_range(stored_pages, 1, KEYS / 10);
    quo_saved_trees_save_soon(c.nodes[0].server, PARTITION);
    cluster_run(&c, 10000);
    stored_pages = 0;
    write_keys(false, 60000, 0);
    write_keys(false, 0, KEYS);
    assert_int_equal(stored_pages, 0);
    cluster_stop(&c);
}

TEST(a_deleted_record_leaves_the_index_long_before_its_expiry)
{
    start_nodes(1);
    write_keys(false, 300 * DAY_MS, 0);
    write_keys(true, 0, 0);
    write_key(KEYS, false, 300 * DAY_MS);
    c.mono_us += 9 * DAY_MS * 1000;
    cluster_run(&c, 10 * SECOND_US);
    assert_int_equal(contents_of(&c.nodes[0]).records, 1);
    assert_in_range(index_bytes(), 1, 100);
    c.mono_us += 300 * DAY_MS * 1000;
    cluster_run(&c, 10 * SECOND_US);
    assert_int_equal(contents_of(&c.nodes[0]).records + scanned_parts, 0);
    cluster_stop(&c);
}
