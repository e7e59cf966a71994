/* What it costs to show names: steps of a cursor over records that this test counts. */
#include "storage-node/engine/names.h"
#include "storage-node/engine/range.h"
#include "tests/support/test.h"

enum { RECORDS = 20000, NAMES = 4, LOOKS = 10 };

/* Records of the names a to d in turn, all of one run, in order. */
static struct {
    uint32_t at, steps;
    uint8_t key[8];
} cursor;

static struct quo_slice key_of(uint32_t number)
{
    const uint32_t of_name = RECORDS / NAMES;

    cursor.key[0] = 'h';
    quo_put_u16(cursor.key + 1, 1);
    cursor.key[3] = (uint8_t)('a' + number / of_name);
    quo_put_u32(cursor.key + 4, number % of_name);
    return quo_slice(cursor.key, sizeof cursor.key);
}

static int compare(struct quo_slice a, struct quo_slice b)
{
    const int order = memcmp(a.data, b.data, QUO_MIN(a.len, b.len));
    return order != 0 ? order : (a.len > b.len) - (a.len < b.len);
}

static void seek(void *context, struct quo_slice key)
{
    (void)context;
    cursor.steps++;
    for (cursor.at = 0; cursor.at < RECORDS && compare(key_of(cursor.at), key) < 0;)
        cursor.at++;
}

static void next(void *context)
{
    (void)context;
    cursor.steps++;
    cursor.at++;
}

static bool read_pair(void *context, struct quo_slice *ret_key, struct quo_slice *ret_value)
{
    (void)context;
    if (cursor.at >= RECORDS)
        return false;
    *ret_key = key_of(cursor.at);
    /* Of b nothing is there any more. */
    *ret_value = quo_slice_of(ret_key->data[3] == 'b' ? "gone" : "there");
    return true;
}

static bool is_there(const struct quo_range_names *names, struct quo_slice value)
{
    (void)names;
    return value.data[0] == 't';
}

TEST(a_name_costs_the_same_however_many_records_it_has)
{
    const struct quo_range_names names = {.looks_max = LOOKS, .is_there = is_there};
    const struct quo_cursor of = {NULL, seek, next, read_pair};
    struct quo_range range = {.names = &names,
                              .heads = (const uint8_t *)"h",
                              .head_count = 1,
                              .head_len = 1,
                              .count_max = 100,
                              .bytes_max = 100000,
                              .value_max = 100};
    struct quo_merge merge;

    quo_range_begin(&range);
    assert_true(quo_merge_begin(&merge, &range));
    quo_names_merge_collection_names(&merge, 0, &of);
    quo_merge_end(&merge);
    assert_int_equal(range.count, NAMES);
    assert_in_range(cursor.steps, NAMES, 3 * NAMES + LOOKS);
    quo_range_free(&range);
}
