/* Which namespaces of a partition are still to be taken, by what an old replica lists. */
#include "storage-node/background/moves/remaining.h"
#include "tests/support/test.h"

#define PARTITION 7u

struct list {
    uint8_t keys[4096];
    size_t len;
};

/* A key of this namespace, as LEAF_KEYS has it. */
static void add(struct list *list, uint32_t partition, uint32_t ns)
{
    uint8_t *out = list->keys + list->len;
    quo_put_u16(out, QUO_STORAGE_KEY_PREFIX + 1);
    quo_put_u16(out + 2, (uint16_t)partition);
    quo_put_u32(out + 4, ns);
    out[8] = 'k';
    memset(out + 9, 0, QUO_VERSION_SIZE + 1);
    list->len += 9 + QUO_VERSION_SIZE + 1;
}

static bool learn(struct quo_remaining *remaining, const struct list *list, struct quo_slice upto)
{
    const struct quo_msg_leaf_keys answer = {.keys = quo_slice(list->keys, list->len),
                                             .upto = upto};
    return quo_remaining_learn(remaining, PARTITION, &answer);
}

static void expect_next(struct quo_remaining *remaining, uint32_t ns)
{
    uint32_t id = 0;
    assert_true(quo_remaining_next(remaining, &id));
    assert_int_equal(id, ns);
}

static void expect_none(struct quo_remaining *remaining)
{
    uint32_t id;
    assert_false(quo_remaining_next(remaining, &id));
}

static void expect_asks_after(const struct quo_remaining *remaining, uint32_t ns)
{
    uint8_t out[QUO_STORAGE_KEY_PREFIX];
    const struct quo_slice after = quo_remaining_after(remaining, PARTITION, out);
    assert_int_equal(after.len, QUO_STORAGE_KEY_PREFIX);
    assert_int_equal(quo_get_u16(after.data), PARTITION);
    assert_int_equal(quo_get_u32(after.data + 2), ns);
}

TEST(test_each_namespace_once)
{
    struct quo_remaining remaining = {.count = 0};
    struct list list = {.len = 0};
    uint8_t out[QUO_STORAGE_KEY_PREFIX];
    expect_none(&remaining);
    assert_int_equal(quo_remaining_after(&remaining, PARTITION, out).len, 0);
    for (uint32_t i = 0; i < 6; i++)
        add(&list, PARTITION, 3 + i / 2);
    assert_true(learn(&remaining, &list, quo_slice(NULL, 0)));
    for (uint32_t ns = 3; ns < 6; ns++)
        expect_next(&remaining, ns);
    expect_none(&remaining);
    assert_true(remaining.whole);
}

/* The list ends within namespace 5, of which all keys come with the pages. */
TEST(test_a_list_that_ends_early_goes_on_behind_it)
{
    struct quo_remaining remaining = {.count = 0};
    struct list first = {.len = 0}, second = {.len = 0};
    const uint8_t upto[] = {0, PARTITION, 0, 0, 0, 5, 'k'};
    add(&first, PARTITION, 1);
    add(&first, PARTITION, 5);
    assert_true(learn(&remaining, &first, quo_slice(upto, sizeof upto)));
    assert_false(remaining.whole);
    expect_next(&remaining, 1);
    expect_next(&remaining, 5);
    expect_none(&remaining);
    expect_asks_after(&remaining, 6);
    add(&second, PARTITION, 6);
    assert_true(learn(&remaining, &second, quo_slice(NULL, 0)));
    expect_next(&remaining, 6);
    expect_none(&remaining);
    assert_true(remaining.whole);
}

/* Thousands of keys may have been read of which none counts. */
TEST(test_a_list_without_keys_gets_on)
{
    struct quo_remaining remaining = {.count = 0};
    const struct list none = {.len = 0};
    const uint8_t upto[] = {0, PARTITION, 0, 0, 0, 9, 'k'};
    assert_true(learn(&remaining, &none, quo_slice(upto, sizeof upto)));
    expect_none(&remaining);
    expect_asks_after(&remaining, 10);
    /* And never in a circle. */
    assert_false(learn(&remaining, &none, quo_slice(upto, sizeof upto)));
    expect_asks_after(&remaining, 10);
}

TEST(test_more_than_are_remembered_come_later)
{
    struct quo_remaining remaining = {.count = 0};
    struct list list = {.len = 0};
    for (uint32_t ns = 1; ns <= QUO_REMAINING_MAX + 1; ns++)
        add(&list, PARTITION, ns);
    assert_true(learn(&remaining, &list, quo_slice(NULL, 0)));
    for (uint32_t ns = 1; ns <= QUO_REMAINING_MAX; ns++)
        expect_next(&remaining, ns);
    expect_none(&remaining);
    assert_false(remaining.whole);
    expect_asks_after(&remaining, QUO_REMAINING_MAX + 1);
}

TEST(test_what_was_not_asked_for_is_refused)
{
    struct quo_remaining remaining = {.past = 4};
    struct list other = {.len = 0}, known = {.len = 0}, disorder = {.len = 0}, cut = {.len = 0};
    add(&other, PARTITION + 1, 5);
    add(&known, PARTITION, 3);
    add(&disorder, PARTITION, 6);
    add(&disorder, PARTITION, 5);
    add(&cut, PARTITION, 5);
    cut.len--;
    assert_false(learn(&remaining, &other, quo_slice(NULL, 0)));
    assert_false(learn(&remaining, &known, quo_slice(NULL, 0)));
    assert_false(learn(&remaining, &disorder, quo_slice(NULL, 0)));
    assert_false(learn(&remaining, &cut, quo_slice(NULL, 0)));
    assert_int_equal(remaining.past, 4);
    assert_int_equal(remaining.count, 0);
}
