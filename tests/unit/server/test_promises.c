/* The table of promises that are in memory alone: what is in it, and when it leaves. */
#include "quorate/limits.h"
#include "storage-node/server/promises.h"
#include "tests/support/test.h"

static struct quo_version at(uint64_t hlc)
{
    return (struct quo_version){.hlc = hlc, .node = 7};
}

/* A storage key of partition 3 whose user key is this text. */
static struct quo_slice key_of(const char *text)
{
    static uint8_t bytes[2][QUO_STORAGE_KEY_MAX];
    static unsigned turn;
    uint8_t *out = bytes[turn++ % 2];
    const size_t len = strlen(text);
    quo_put_u16(out, 3);
    quo_put_u32(out + 2, 1);
    memcpy(out + QUO_STORAGE_KEY_PREFIX, text, len);
    return quo_slice(out, QUO_STORAGE_KEY_PREFIX + len);
}

static void expect_promised(const struct quo_promises *promises, const char *key, uint64_t hlc)
{
    assert_int_equal(quo_promises_find(promises, key_of(key)).hlc, hlc);
}

static void put_promise(struct quo_promises *promises, const char *key, uint64_t hlc,
                        uint64_t now_us)
{
    assert_true(quo_promises_put(promises, key_of(key), at(hlc), now_us));
}

TEST(test_record_ends_what_it_stands_for)
{
    struct quo_promises promises;
    assert_int_equal(quo_promises_init(&promises, 0), QUO_OK);
    expect_promised(&promises, "a", 0);
    put_promise(&promises, "a", 5, 1);
    put_promise(&promises, "b", 6, 2);
    put_promise(&promises, "a", 8, 3);
    expect_promised(&promises, "a", 8);
    quo_promises_drop_if_superseded(&promises, key_of("a"), at(7));
    expect_promised(&promises, "a", 8);
    quo_promises_drop_if_superseded(&promises, key_of("a"), at(8));
    expect_promised(&promises, "a", 0);
    expect_promised(&promises, "b", 6);
    quo_promises_drop_if_superseded(&promises, key_of("nobody"), at(8));
    quo_promises_free(&promises);
}

TEST(test_oldest_is_written_first_and_stays_until_then)
{
    struct quo_promises promises;
    assert_int_equal(quo_promises_init(&promises, 0), QUO_OK);
    assert_null(quo_promises_oldest(&promises));
    put_promise(&promises, "a", 5, 1);
    put_promise(&promises, "b", 6, 2);
    put_promise(&promises, "c", 7, 3);
    put_promise(&promises, "a", 8, 4); /* the youngest from here on */
    struct quo_promised *oldest = quo_promises_oldest(&promises);
    assert_int_equal(oldest->promised.hlc, 6);
    assert_int_equal(oldest->since_us, 2);
    quo_promises_mark_being_written(&promises, oldest, 11);
    quo_promises_mark_being_written(&promises, quo_promises_oldest(&promises), 12);
    assert_int_equal(quo_promises_oldest(&promises)->promised.hlc, 8);
    quo_promises_drop_stored(&promises, 10);
    expect_promised(&promises, "b", 6);
    quo_promises_drop_stored(&promises, 11);
    expect_promised(&promises, "b", 0);
    expect_promised(&promises, "c", 7);
    quo_promises_drop_stored(&promises, 12);
    expect_promised(&promises, "c", 0);
    expect_promised(&promises, "a", 8);
    quo_promises_free(&promises);
}

/* What is on its way to the disk is less than what is promised by now. */
TEST(test_promise_that_was_raised_meanwhile_stays)
{
    struct quo_promises promises;
    assert_int_equal(quo_promises_init(&promises, 0), QUO_OK);
    put_promise(&promises, "a", 5, 1);
    quo_promises_mark_being_written(&promises, quo_promises_oldest(&promises), 11);
    put_promise(&promises, "a", 8, 2);
    quo_promises_drop_stored(&promises, 11);
    expect_promised(&promises, "a", 8);
    /* Somebody else writes more than is here: it leaves with that. */
    quo_promises_mark_being_replaced(&promises, key_of("a"), at(9), 12);
    quo_promises_mark_being_replaced(&promises, key_of("nobody"), at(9), 12);
    expect_promised(&promises, "a", 9);
    assert_null(quo_promises_oldest(&promises));
    quo_promises_drop_stored(&promises, 12);
    expect_promised(&promises, "a", 0);
    expect_promised(&promises, "nobody", 0);
    quo_promises_free(&promises);
}

TEST(test_what_did_not_come_to_the_disk_is_written_again)
{
    struct quo_promises promises;
    assert_int_equal(quo_promises_init(&promises, 0), QUO_OK);
    for (uint64_t i = 1; i <= 4; i++) {
        const char name[] = {(char)('a' + i), 0};
        put_promise(&promises, name, i, i);
    }
    for (uint64_t i = 1; i <= 3; i++)
        quo_promises_mark_being_written(&promises, quo_promises_oldest(&promises), i);
    quo_promises_on_commit_failed(&promises);
    quo_promises_drop_stored(&promises, 3);
    for (uint64_t i = 1; i <= 4; i++) {
        struct quo_promised *oldest = quo_promises_oldest(&promises);
        assert_int_equal(oldest->promised.hlc, i);
        if (i == 2)
            quo_promises_renew(&promises, oldest, 9);
        else
            quo_promises_mark_being_written(&promises, oldest, 10 + i);
    }
    assert_int_equal(quo_promises_oldest(&promises)->promised.hlc, 2);
    assert_int_equal(quo_promises_oldest(&promises)->since_us, 9);
    quo_promises_drop_stored(&promises, 14);
    assert_int_equal(promises.table.count, 1);
    quo_promises_free(&promises);
}

TEST(test_partition_that_was_emptied)
{
    struct quo_promises promises;
    uint8_t other[] = {0, 4, 0, 0, 0, 1, 'a'};
    assert_int_equal(quo_promises_init(&promises, 0), QUO_OK);
    put_promise(&promises, "a", 5, 1);
    put_promise(&promises, "b", 5, 1);
    assert_true(quo_promises_put(&promises, quo_slice(other, sizeof other), at(6), 1));
    quo_promises_mark_being_written(&promises, quo_promises_oldest(&promises), 1);
    quo_promises_forget_partition(&promises, 3);
    assert_int_equal(promises.table.count, 1);
    assert_int_equal(quo_promises_oldest(&promises)->promised.hlc, 6);
    assert_null(promises.leaving.first);
    quo_promises_free(&promises);
}

TEST(test_table_is_bounded)
{
    static char name[QUO_KEY_MAX + 1];
    struct quo_promises promises;
    assert_int_equal(quo_promises_init(&promises, 0), QUO_OK);
    for (uint32_t i = 0; i < QUO_PROMISES_MAX; i++) {
        snprintf(name, sizeof name, "%u", (unsigned)i);
        put_promise(&promises, name, i + 1, i);
    }
    assert_false(quo_promises_put(&promises, key_of("one more"), at(5), 1));
    expect_promised(&promises, "one more", 0);
    put_promise(&promises, "0", 9, 1); /* which is there */
    quo_promises_drop_if_superseded(&promises, key_of("17"), at(18));
    memset(name, 'k', QUO_KEY_MAX);
    put_promise(&promises, name, 5, 1);
    expect_promised(&promises, name, 5);
    quo_promises_drop_if_superseded(&promises, key_of(name), at(5));
    expect_promised(&promises, name, 0);
    quo_promises_free(&promises);
}
