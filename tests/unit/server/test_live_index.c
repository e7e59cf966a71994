/* These tests check which reads the live index may spare a range, and which keys it has them look
 * up instead. */
#include "storage-node/server/passing.h"
#include "tests/support/test.h"

enum { NOW_MS = 100000 };

static struct quo_live_index *live;
static struct quo_passing reader;

static int make_index(void **state)
{
    (void)state;
    live = quo_live_index_new();
    return live == NULL;
}

static int free_index(void **state)
{
    (void)state;
    quo_live_index_free(live);
    return 0;
}

AROUND_EACH_TEST(make_index, free_index);

/* Plans a read of the first partitions between two letters. `plan` is the gap, followed by the name
 * and the partition of each key. */
static void expect_plan(uint32_t ns, uint32_t partitions, const char *bounds, uint64_t now_ms,
                        const char *plan)
{
    static uint8_t heads[2][QUO_STORAGE_KEY_PREFIX] = {{0, 0}, {0, 1}};
    static struct quo_range range = {.heads = heads[0], .head_len = sizeof *heads, .count_max = 9};
    const struct quo_range_filter *filter = &reader.filter;
    char text[64] = "";

    quo_put_u32(heads[0] + 2, ns);
    quo_put_u32(heads[1] + 2, ns);
    range.head_count = partitions;
    reader = (struct quo_passing){.place = {ns, QUO_PASSING_EVERYWHERE},
                                  .range = &range,
                                  .lo = quo_slice(bounds, 1),
                                  .hi = quo_slice(bounds + 1, 1),
                                  .filter = {.now_ms = now_ms},
                                  .heads = partitions};
    quo_live_index_plan_read(live, &reader);
    if (filter->keys != NULL) {
        snprintf(text, sizeof text, "%c%c", filter->gap_lo.data[0], filter->gap_hi.data[0]);
        for (size_t i = 0; i < filter->key_count; i++)
            snprintf(text + 2 + 3 * i, 4, " %c%c", filter->keys[i].data[6],
                     '0' + filter->keys[i].data[1]);
    }
    free(reader.keys);
    assert_string_equal(text, plan);
}

static void find_nothing(uint64_t skipped)
{
    reader.skipped = skipped;
    quo_live_index_add_read_result(live, &reader, NOW_MS);
}

static void write_key(uint8_t ns, uint8_t partition, uint8_t name, uint64_t gone_ms)
{
    const uint8_t key[] = {0, partition, 0, 0, 0, ns, name};

    quo_live_index_apply_write(live, &reader,
                               &(struct quo_live_write){quo_slice(key, sizeof key), gone_ms, false},
                               NOW_MS);
}

TEST(a_span_serves_only_its_namespace_range_and_partitions)
{
    for (uint8_t ns = 2; ns <= 4; ns++) {
        expect_plan(ns, 2, "cm", NOW_MS, "");
        find_nothing(100);
    }
    for (uint8_t partition = 0; partition < 3; partition++)
        write_key(4, partition, 'd', UINT64_MAX);
    expect_plan(4, 2, "az", NOW_MS, "cm d0 d1");
    expect_plan(1, 2, "az", NOW_MS, "");
    expect_plan(4, 2, "ac", NOW_MS, "");
    expect_plan(4, 1, "ef", NOW_MS, "");
    find_nothing(100);
    expect_plan(4, 1, "az", NOW_MS, "ef");
}

TEST(merged_spans_do_not_serve_a_clock_that_is_behind_what_either_left_out)
{
    expect_plan(1, 2, "cm", NOW_MS, "");
    reader.since_ms = NOW_MS;
    find_nothing(100);
    expect_plan(1, 2, "ac", NOW_MS, "");
    find_nothing(0);
    expect_plan(1, 2, "az", NOW_MS - 1, "");
    for (uint8_t i = 0; i < 6; i++)
        write_key(1, 0, 'd' + i % 3, NOW_MS + i);
    expect_plan(1, 2, "az", NOW_MS + 3, "am e0 f0");
    assert_int_equal(reader.since_ms, NOW_MS + 3);
    find_nothing(0);
    expect_plan(1, 2, "az", NOW_MS + 3, "az");
}

TEST(a_read_teaches_nothing_if_too_many_writes_overtake_it_or_its_clock_is_far_ahead)
{
    for (uint8_t ns = 1; ns <= 3; ns++) {
        expect_plan(ns, 2, "cm", NOW_MS, "");
        reader.since_ms = NOW_MS + QUO_SKEW_MAX_MS + (ns == 1);
        for (int i = 0; i < 5000; i++) {
            write_key(2, 0, 'd', UINT64_MAX);
            write_key(3, 0, 'x', UINT64_MAX);
        }
        find_nothing(100);
        expect_plan(ns, 2, "cm", reader.since_ms, ns == 3 ? "cm" : "");
    }
}

TEST(tens_of_thousands_of_spans_are_kept_and_the_cheapest_make_room)
{
    for (uint32_t ns = 1; ns <= 66000; ns++) {
        expect_plan(ns, 1, "cm", NOW_MS, "");
        find_nothing(ns % 2 == 0 ? 100 : 1);
    }
    for (uint32_t ns = 2; ns <= 66000; ns += 2)
        expect_plan(ns, 1, "cm", NOW_MS, "cm");
    expect_plan(1, 1, "cm", NOW_MS, "");
}
