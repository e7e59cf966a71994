/* Saved hash trees and their journal: damaged ones are rebuilt, and the journal stays short. */
#include "tests/unit/server/scripted.h"

AROUND_EACH_TEST(scripted_setup, scripted_teardown);

#define ZERO "\0\0\0\0\0\0\0\0"
enum { HEAD_LEN = 40 }; /* The bytes that are saved before a partition's trees. */

struct row {
    struct quo_slice bytes;
    uint64_t rebuilt;
};

static uint64_t restart_and_count_scans(void)
{
    start_node();
    pass_us(100 * MS);
    assert_true(ready_count(&h) > 0 && quo_trees_are_ready(h.server, OURS));
    return STAT(&h, trees_rebuilt);
}

static bool copy_value(void *context, struct quo_slice key, struct quo_slice value)
{
    if (quo_slice_equal(key, BYTES("tree\0\3")))
        quo_slice_copy(context, value);
    return true;
}

static bool count_entry(void *context, struct quo_slice key, struct quo_slice value)
{
    (void)key, (void)value;
    ++*(size_t *)context;
    return true;
}

/* A tree is: u8 replicas | be64 with a bit for each page | pages. Only the first row is valid. */
TEST(malformed_trees_are_rebuilt)
{
    const struct row rows[] = {{BYTES("\2" ZERO "\1" ZERO "\7" ZERO), 0},
                               {BYTES("\0" ZERO), 1},
                               {BYTES("\10" ZERO), 1},
                               {BYTES("\3" ZERO "\3" ZERO), 1},
                               {BYTES("\3\0"), 1},
                               {BYTES("\3\1" ZERO), 1},
                               {BYTES(""), 1}};
    for (size_t i = 0; i < QUO_COUNT(rows); i++, reset_node()) {
        uint8_t value[80] = {0};
        start_node();
        (void)quo_tasks_scan_meta_prefix(h.server, "tree", copy_value, value);
        write_raw(QUO_FAMILY_META, BYTES("tree\0\10"), quo_slice(value, HEAD_LEN));
        quo_slice_copy(value + HEAD_LEN, rows[i].bytes);
        value[0] ^= rows[i].bytes.len == 0; /* These trees belong to another mark. */
        write_raw(QUO_FAMILY_META, BYTES("tree\0\3"),
                  quo_slice(value, HEAD_LEN + rows[i].bytes.len));
        assert_int_equal(restart_and_count_scans(), rows[i].rebuilt);
    }
}

/* A step is: be16 partition | be16 leaf | u8 replicas | u8 flags | be64 difference, and what its
 * flags announce. The first row is valid. The others have a wrong partition, leaf or number of
 * replicas, are cut short, or name a key of another partition. */
TEST(a_malformed_journal_is_not_believed)
{
    const struct row rows[] = {{BYTES("\0\7\17\377\7\0" ZERO "\0\3\0\0\1\0" ZERO), 0},
                               {BYTES("\0\10\0\0\3\0" ZERO), 1},
                               {BYTES("\0\3\20\0\3\0" ZERO), 1},
                               {BYTES("\0\3\0\0\0\0" ZERO), 1},
                               {BYTES("\0\3\0\0\10\0" ZERO), 1},
                               {BYTES("\0\3\0\0\3\2" ZERO), 1},
                               {BYTES("\0\3\0\0\3\22" ZERO ZERO "\0\7\0\4\0\0\0\1k"), 1}};
    for (size_t i = 0; i < QUO_COUNT(rows); i++, reset_node()) {
        start_node();
        write_raw(QUO_FAMILY_META, BYTES("journal" ZERO), rows[i].bytes);
        write_raw(QUO_FAMILY_META, BYTES("journals"), BYTES("not an entry"));
        assert_int_equal(restart_and_count_scans(), rows[i].rebuilt);
    }
}

TEST(the_journal_stays_short_and_right_through_crashes_and_failed_commits)
{
    h.map->entries[OURS + 1] = h.entry;
    start_node();
    for (uint64_t n = 1; n <= 200; n++) {
        size_t entries = 0;
        h.partition = (uint16_t)(OURS + n % 2);
        FAULTS(.commit_in = n > 60 && n % 11 == 0, .commit_status = QUO_DISK_FULL);
        if (answer_to(put_synced(&h, "k", n))->reply.status != QUO_OK)
            pass_us(5000 * MS);
        (void)quo_tasks_scan_meta_prefix(h.server, "journal", count_entry, &entries);
        assert_in_range(entries, 0, 20);
        /* Most writes do not pay for a page of leaves. */
        assert_true(n != 60 || STAT(&h, bytes) < n * QUO_TREE_LEAVES * 8);
        if (n > 60 && n % 12 == 0)
            assert_int_equal(restart_and_count_scans(), 0);
    }
}

TEST(a_write_without_trees_invalidates_the_saved_ones)
{
    start_node();
    script.options.mesh = NULL;
    start_node();
    answer_to(put_synced(&h, "k", 1));
    assert_int_equal(quo_server_count_tombstones(h.server) + quo_server_differing(h.server), 0);
    assert_false(quo_trees_are_ready(h.server, OURS));
    script.options.mesh = &script.mesh;
    assert_int_equal(restart_and_count_scans(), 1);
}

TEST(a_scan_in_parts_follows_writes_and_starts_over_when_it_is_invalidated)
{
    const uint32_t part = QUO_REBUILD_ENTRIES_MAX;
    start_node();
    for (uint32_t i = 0; i <= part; i++)
        put_synced(&h, name_of(i, i == part ? QUO_KEY_MAX : 8), 1);
    for (uint32_t again = OURS - 1; again <= OURS; again++) {
        pass_us(100 * MS);
        quo_trees_invalidate(h.server, OURS);
        pass_us(0);
        put_synced(&h, name_of(part - 1, 8), again);
        answer_to(put_synced(&h, name_of(part, 8), again));
        quo_trees_invalidate(h.server, again);
        pass_us((again == OURS ? 2 : 1) * QUO_REBUILD_PAUSE_US - 1);
        assert_false(quo_trees_are_ready(h.server, OURS));
        pass_us(1);
        assert_int_equal(ready_count(&h), PARTITIONS - 1);
    }
    write_raw(QUO_FAMILY_DATA, key_of(NS_LWW, "k"), BYTES("no record"));
    quo_trees_invalidate(h.server, OURS);
    pass_us(100 * MS);
    assert_false(quo_trees_are_ready(h.server, OURS));
}
