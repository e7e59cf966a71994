/* What the list of changes of an emptied node says about the records that refill it [Y14]. */
#include "tests/unit/server/cluster.h"

#include "quorate/testpoints.h"
#include "storage-node/background/internal.h"
#include "storage-node/engine/store_memory.h"

#define SECOND_US UINT64_C(1000000)
#define KEYS 20000u
#define SMALL_BYTES 1000u

static struct cluster c;

struct line_counts {
    uint32_t records, witnessed;
};

static bool count_lines(void *context, struct quo_slice key, struct quo_slice entry)
{
    struct line_counts *counts = context;
    struct quo_line line;
    (void)key;
    for (size_t at = QUO_CHANGES_ENTRY_HEAD; quo_change_line_decode_next(entry, &at, &line);) {
        if ((line.flags & QUO_LINE_FILLED) == 0) {
            counts->records += line.key.len > 0;
            continue;
        }
        assert_int_equal(line.version.hlc, 0);
        assert_int_equal(line.key.len, 2 * 8);
        counts->witnessed++;
    }
    return true;
}

static void write_keys(void)
{
    static const uint8_t value[500];
    char key[24];
    for (uint32_t i = 0; i < KEYS; i++) {
        c.last_version = QUO_MAX(c.last_version + 1, c.mono_us / 1000 << 16);
        snprintf(key, sizeof key, "key-%06u", i);
        for (uint32_t node = 0; node < NODES; node++)
            client_put(&c, node, quo_map_partition(c.map, NS_LWW, quo_slice_of(key)), NS_LWW, key,
                       c.last_version, quo_slice(value, sizeof value));
        if (i % 500 == 0)
            cluster_run(&c, 10000);
    }
    cluster_run(&c, 30 * SECOND_US);
}

/* Empties a node, and counts its lines once all its partitions vote again. */
static struct line_counts refill(uint64_t line_bytes, enum quo_mutant mutant)
{
    struct quo_mark mark = {.is_there = true, .boot = {.number = 1, .random = 1}};
    struct line_counts counts = {};
    quo_mutant_planted = mutant;
    cluster_prepare(&c, 1);
    c.options.keeps_changes = true;
    cluster_open(&c);
    links_set(&c, true);
    cluster_run(&c, SECOND_US);
    write_keys();

    node_close(&c.nodes[1]);
    c.nodes[1].store->ops->close(c.nodes[1].store);
    struct quo_store *store = c.nodes[1].store = quo_store_memory_new(&c.nodes[1].mailbox);
    c.options.mark = &mark;
    c.options.forgotten_ms = 2000;
    c.options.refill_line_bytes = line_bytes;
    node_open(&c.nodes[1]);
    cluster_run(&c, 10000);
    links_set(&c, true);
    cluster_run(&c, 20 * SECOND_US);
    assert_true(all_equal(&c));
    for (uint16_t i = 0; i < PARTITIONS; i++)
        assert_true(quo_server_is_voting_in(c.nodes[1].server, i));
    assert_int_equal(store->ops->scan(store, QUO_FAMILY_CHANGES, quo_slice_of(""),
                                      quo_slice_of("\xff"), count_lines, &counts),
                     QUO_OK);
    cluster_stop(&c);
    quo_mutant_planted = QUO_MUTANT_NONE;
    return counts;
}

TEST(a_large_refill_names_both_witnesses_in_place_of_its_records)
{
    const struct line_counts counts = refill(SMALL_BYTES, QUO_MUTANT_NONE);
    assert_in_range(counts.records, 1, SMALL_BYTES / QUO_LINE_HEAD);
    assert_true(counts.witnessed >= PARTITIONS);

    assert_true(refill(SMALL_BYTES, QUO_MUTANT_REFILL_ALL_LISTED).records >= KEYS);
    assert_int_equal(refill(SMALL_BYTES, QUO_MUTANT_REFILL_UNWITNESSED).witnessed, 0);
}

TEST(a_small_refill_is_listed_and_needs_no_witness)
{
    const struct line_counts counts = refill(UINT64_C(16) << 20, QUO_MUTANT_NONE);
    assert_true(counts.records >= KEYS);
    assert_int_equal(counts.witnessed, 0);
}
