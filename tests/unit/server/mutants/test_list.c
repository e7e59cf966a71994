/* LIST on a node: the first keys of all its partitions, without those that are deleted. */
#include "quorate/scan.h"
#include "quorate/testpoints.h"
#include "storage-node/background/catch_up/voting.h"
#include "storage-node/background/internal.h"
#include "storage-node/server/internal.h"
#include "tests/unit/server/harness.h"
#include "tests/unit/server/late_store.h"

#define PATIENCE_MS 500u

static struct harness h;
static struct late_store late;
static bool descends;

static int setup(void **state)
{
    (void)state;
    descends = false;
    harness_prepare(&h);
    h.other_type = QUO_MESSAGE_LISTED;
    h.mesh = harness_empty_mesh(); /* with hash trees, as in life */
    late_store_init(&late, h.store);
    h.store = &late.store;
    harness_open(&h);
    return 0;
}
static int teardown(void **state)
{
    (void)state;
    quo_mutant_planted = QUO_MUTANT_NONE;
    h.store = late.inner;
    harness_stop(&h);
    return 0;
}

AROUND_EACH_TEST(setup, teardown);

/* `deleted_ms`: the moment that lets deleted keys be left out; 0: they are shown. */
static void ask(struct quo_slice after, uint16_t count_max, uint64_t deleted_ms, uint32_t epoch)
{
    uint8_t entries[36], *out = entries;
    uint64_t digest = 0;
    struct quo_entry entry = h.entry;

    entry.epoch = epoch;
    for (uint16_t p = 0; p < PARTITIONS; p++)
        digest = quo_entry_add_to_digest(digest, p, &entry);
    if (deleted_ms != 0) {
        quo_put_u64(out, 0);
        quo_put_u64(out + 8, deleted_ms);
        out += 16;
    }
    quo_put_u64(out, SELF);
    quo_put_u64(out + 8, digest);
    quo_put_u32(out + 16, PATIENCE_MS);
    const struct quo_msg_list message = {
        .ns = NS_LWW,
        .kind = QUO_KIND_LWW | (descends ? QUO_KIND_DESCENDING : 0),
        .entries = quo_slice(entries, (size_t)(out + 20 - entries)),
        .count_max = count_max,
        .after = after,
    };
    uint8_t *body = malloc(quo_msg_list_size(&message));
    quo_msg_list_encode(&message, body);
    send_frame(&h, QUO_MESSAGE_LIST, body, quo_msg_list_size(&message));
    free(body);
}

static void list(struct quo_slice after, uint16_t count_max, uint64_t deleted_ms, uint32_t epoch)
{
    const size_t before = h.other_count;

    ask(after, count_max, deleted_ms, epoch);
    settle(&h);
    assert_int_equal(h.other_count, before + 1);
}

/* The first letters of the keys of the page. */
static const char *shown(void)
{
    static char text[100];
    struct quo_scan_item item;
    size_t at = 0, len = 0;

    assert_int_equal(last_other(&h)->listed.status, QUO_OK);
    while (quo_scan_item_next(last_other(&h)->listed.items, &at, &item))
        text[len++] = (char)item.key.data[0];
    text[len] = 0;
    return text;
}

static void send_write(struct quo_slice key, uint64_t n, uint8_t flags, uint64_t ttl_ms)
{
    uint8_t bytes[64];
    const struct quo_record record = {
        .flags = QUO_RECORD_BLIND | flags, .version = {HLC(n), 7}, .ttl_ms = ttl_ms};
    struct quo_msg_store message = {.ns = NS_LWW,
                                    .kind = QUO_KIND_LWW,
                                    .flags = QUO_STORE_SYNC,
                                    .key = key,
                                    .record = quo_slice(bytes, quo_record_size(&record))};

    quo_record_encode(&record, bytes);
    h.partition = (uint16_t)(n % PARTITIONS);
    send_store(&h, &message);
}

static void store(struct quo_slice key, uint64_t n, uint8_t flags, uint64_t ttl_ms)
{
    send_write(key, n, flags, ttl_ms);
    settle(&h);
}

TEST(deleted_keys_are_left_out)
{
    store(quo_slice_of("a"), 1, QUO_RECORD_TOMBSTONE, 0);
    store(quo_slice_of("b"), 2, QUO_RECORD_EXPIRES, 1000);
    store(quo_slice_of("c"), 3, QUO_RECORD_TOMBSTONE, 0);
    store(quo_slice_of("d"), 4, 0, 0);
    store(quo_slice_of("e"), 5, QUO_RECORD_TOMBSTONE, 0);
    list(quo_slice_of(""), 1, START_MS + 1000, 1);
    assert_string_equal(shown(), "d");
    list(quo_slice_of(""), 2, START_MS + 1000, 1);
    assert_string_equal(shown(), "d");
    assert_int_equal(last_other(&h)->listed.more, 0);
    /* By the reader's clock, not by the node's. */
    h.wall_ms += 5000;
    list(quo_slice_of(""), 2, START_MS + 999, 1);
    assert_string_equal(shown(), "bd");
    list(quo_slice_of("b"), 2, START_MS + 999, 1);
    assert_string_equal(shown(), "d");
    /* As for proxies of earlier releases. */
    list(quo_slice_of(""), 9, 0, 1);
    assert_string_equal(shown(), "abcde");
}

/* A node does so much for one answer, and says how far it came. */
TEST(a_page_ends_among_many_deleted_keys)
{
    static const uint32_t count = 2 * QUO_LIST_PASSED_MAX / PARTITIONS / QUO_KEY_MAX;
    uint8_t key[QUO_KEY_MAX] = "a", after[QUO_KEY_MAX];
    struct quo_scan_item item;
    size_t at = 0, pages = 0;

    for (uint32_t i = 0; i < count; i++) {
        quo_put_u32(key + 1, i);
        store(quo_slice(key, sizeof key), PARTITIONS * (i + 1), QUO_RECORD_TOMBSTONE, 0);
    }
    store(quo_slice_of("b"), 1, 0, 0);
    list(quo_slice_of(""), 10, START_MS, 1);
    while (strcmp(shown(), "b") != 0) {
        assert_string_equal(shown(), "a");
        assert_int_equal(last_other(&h)->listed.more, 1);
        at = 0;
        quo_scan_item_next(last_other(&h)->listed.items, &at, &item);
        assert_int_equal(item.flags & QUO_RECORD_TOMBSTONE, QUO_RECORD_TOMBSTONE);
        memcpy(after, item.key.data, item.key.len);
        list(quo_slice(after, item.key.len), 10, START_MS, 1);
        assert_true(++pages < 4);
    }
    assert_int_equal(last_other(&h)->listed.more, 0);
    assert_true(pages > 0);
    /* They are not gone through again. */
    list(quo_slice_of(""), 10, START_MS, 1);
    assert_string_equal(shown(), "b");
}

/* The list has read what was there before, and says so afterwards. */
static const char *list_after_a_racing_write(void)
{
    char name[8];

    for (uint64_t i = 1; i <= 200; i++) {
        snprintf(name, sizeof name, "%03u", (unsigned)i);
        store(quo_slice_of(name), i, QUO_RECORD_TOMBSTONE, 0);
    }
    late.lazy = true;
    ask(quo_slice_of(""), 10, START_MS, 1);
    run_tasks(&h);
    store(quo_slice_of("100"), 1100, 0, 0);
    late_store_finish(&late, true);
    assert_int_equal(h.other_count, 0);
    late_store_finish(&late, false);
    assert_string_equal(shown(), "");
    late.lazy = false;
    list(quo_slice_of(""), 10, START_MS, 1);
    return shown();
}

TEST(what_is_written_meanwhile_is_shown_next)
{
    assert_string_equal(list_after_a_racing_write(), "1");
}

TEST(it_is_hidden_unless_the_index_takes_racing_writes)
{
    quo_mutant_planted = QUO_MUTANT_INDEX_MISSES_RACING_WRITE;
    assert_string_equal(list_after_a_racing_write(), "");
}

static const char *list_after_delete_and_put_in_one_group(void)
{
    list(quo_slice_of(""), 10, START_MS, 1);
    send_write(quo_slice_of("a"), PARTITIONS, QUO_RECORD_TOMBSTONE, 0);
    send_write(quo_slice_of("a"), 2 * PARTITIONS, 0, 0);
    settle(&h);
    list(quo_slice_of(""), 10, START_MS, 1);
    return shown();
}

TEST(a_key_that_is_written_again_is_shown)
{
    assert_string_equal(list_after_delete_and_put_in_one_group(), "a");
}

TEST(it_is_hidden_if_an_older_delete_counts)
{
    quo_mutant_planted = QUO_MUTANT_INDEX_TAKES_OLDER_DELETE;
    assert_string_equal(list_after_delete_and_put_in_one_group(), "");
}

/* Writes messages with scattered names. `round` makes the version newer. */
static void store_messages(uint32_t from, uint32_t to, uint64_t round, uint8_t flags,
                           uint64_t ttl_ms)
{
    char name[16];

    for (uint32_t i = from; i < to; i++) {
        snprintf(name, sizeof name, "m%08x", i * 2654435761u);
        store(quo_slice_of(name), round * PARTITIONS + i % PARTITIONS, flags, ttl_ms);
    }
}

/* Returns how many records a listing skips, which must show `count` messages. */
static uint64_t skipped_by_listing(size_t count, uint64_t now_ms)
{
    const uint64_t before = h.server->stats.skipped;

    list(quo_slice_of(""), 90, now_ms, 1);
    assert_int_equal(strlen(shown()), count);
    assert_int_equal(last_other(&h)->listed.more, 0);
    return h.server->stats.skipped - before;
}

TEST(an_outbox_does_not_age)
{
    store_messages(0, 200, 1, QUO_RECORD_TOMBSTONE, 0);
    assert_int_equal(skipped_by_listing(0, START_MS), 200);
    for (uint32_t i = 200; i < 2200; i += 10) {
        store_messages(i, i + 10, 1, 0, 0);
        if (i % 500 == 0)
            assert_int_equal(skipped_by_listing(10, START_MS), 0);
        store_messages(i, i + 10, 2, QUO_RECORD_TOMBSTONE, 0);
    }
    /* Tombstones do not depend on the reader's clock. */
    assert_int_equal(skipped_by_listing(0, START_MS - 1000), 0);
}

TEST(expired_keys_do_not_age_it_for_readers_with_different_clocks)
{
    store_messages(0, 400, 1, QUO_RECORD_TOMBSTONE, 0);
    assert_int_equal(skipped_by_listing(0, START_MS), 400);
    for (uint32_t i = 0; i < 100; i++) {
        const uint64_t ttl_ms = (i + UINT64_C(1)) * 1000;
        store_messages(400 + 10 * i, 410 + 10 * i, 1, QUO_RECORD_EXPIRES, ttl_ms);
        h.wall_ms = START_MS + ttl_ms;
        assert_int_equal(skipped_by_listing(0, h.wall_ms), 0);
        assert_int_equal(skipped_by_listing(10, h.wall_ms - 1), 0);
    }
    /* A reader who is far behind does without the index. */
    assert_true(skipped_by_listing(80, h.wall_ms - 8000) >= 400);
}

/* More live keys than the index keeps for this few tombstones come and go. */
TEST(a_backlog_is_listed_completely)
{
    assert_int_equal(skipped_by_listing(0, START_MS), 0);
    store_messages(0, 80, 1, 0, 0);
    assert_int_equal(skipped_by_listing(80, START_MS), 0);
    store_messages(0, 77, 2, QUO_RECORD_TOMBSTONE, 0);
    assert_true(skipped_by_listing(3, START_MS) > 0);
    assert_int_equal(skipped_by_listing(3, START_MS), 0);
}

/* Returns how many keys of the index a listing of one key looks up. */
static uint32_t count_lookups(const char *after, const char *expected)
{
    late.lazy = true;
    ask(quo_slice_of(after), 1, START_MS, 1);
    run_tasks(&h);
    const uint32_t count = h.server->passings->filter.key_count;
    late.lazy = false;
    late_store_finish(&late, false);
    settle(&h);
    assert_string_equal(shown(), expected);
    assert_int_equal(last_other(&h)->listed.more, 1);
    return count;
}

TEST(a_short_first_page_is_kept_and_later_pages_are_not)
{
    store(quo_slice_of("b"), 1, 0, 0);
    store(quo_slice_of("d"), 2, 0, 0);
    store(quo_slice_of("f"), 3, 0, 0);
    assert_int_equal(count_lookups("c", "d"), 0);
    assert_int_equal(count_lookups("c", "d"), 0);
    assert_int_equal(count_lookups("", "b"), 0);
    assert_int_equal(count_lookups("", "b"), 1);
    store(quo_slice_of("a"), 4, 0, 0);
    assert_int_equal(count_lookups("", "a"), 2);
}

TEST(a_read_that_too_many_writes_overtake_teaches_nothing)
{
    late.lazy = true;
    ask(quo_slice_of(""), 10, START_MS, 1);
    run_tasks(&h);
    late.lazy = false;
    store_messages(0, 1, 1, 0, 0);
    store_messages(1, 4200, 1, QUO_RECORD_TOMBSTONE, 0);
    late_store_finish(&late, false);
    assert_int_equal(skipped_by_listing(1, START_MS), 4199);
}

/* Of many keys few are there, and others come, go and expire while lists are under way. */
TEST(what_was_passed_over_hides_nothing)
{
    enum { KEYS = 400, STEPS = 4000 };
    static uint64_t ends_ms[KEYS]; /* 0: deleted */
    uint64_t random = 88172645463325252u;

    memset(ends_ms, 0, sizeof ends_ms);
    for (uint64_t step = 1; step <= KEYS + STEPS; step++) {
        char name[8], after[8];
        random ^= random << 13, random ^= random >> 7, random ^= random << 17;
        const uint64_t number = step <= KEYS ? step - 1 : random % KEYS;
        const uint64_t from = random / KEYS % KEYS, now_ms = START_MS + random / 1000000 % 4 * 1000;
        const bool is_put = step > KEYS && random / 160000 % 64 == 0;
        const uint64_t ttl_ms = is_put && random / 10240000 % 2 == 0 ? 2000 : 0;

        snprintf(name, sizeof name, "%03u", (unsigned)number);
        snprintf(after, sizeof after, "%03u", (unsigned)from);
        if (step % 3 == 0)
            ask(quo_slice_of(after), 3, now_ms, 1);
        store(quo_slice_of(name), PARTITIONS * step + number % PARTITIONS,
              !is_put       ? QUO_RECORD_TOMBSTONE
              : ttl_ms != 0 ? QUO_RECORD_EXPIRES
                            : 0,
              ttl_ms);
        ends_ms[number] = !is_put ? 0 : ttl_ms != 0 ? START_MS + ttl_ms : UINT64_MAX;
        if (step <= KEYS)
            continue;
        list(quo_slice_of(after), 3, now_ms, 1);
        struct quo_scan_item item;
        size_t at = 0;
        uint32_t found = 0;
        for (uint64_t i = from + 1; i < KEYS && found < 3; i++) {
            if (now_ms >= ends_ms[i])
                continue;
            snprintf(name, sizeof name, "%03u", (unsigned)i);
            assert_true(quo_scan_item_next(last_other(&h)->listed.items, &at, &item));
            assert_true(quo_slice_equal(item.key, quo_slice_of(name)));
            found++;
        }
        assert_false(quo_scan_item_next(last_other(&h)->listed.items, &at, &item));
    }
}

TEST(only_who_has_the_same_entries_is_answered)
{
    store(quo_slice_of("a"), 1, 0, 0);
    list(quo_slice_of(""), 1, START_MS, 2);
    assert_int_equal(last_other(&h)->listed.status, QUO_WRONG_EPOCH);
    assert_true(last_other(&h)->listed.entries.len > 0);
    quo_mutant_planted = QUO_MUTANT_LIST_OF_ANY_EPOCH;
    list(quo_slice_of(""), 1, START_MS, 2);
    assert_string_equal(shown(), "a");
}

TEST(an_entry_that_is_still_being_stored_is_no_overload)
{
    h.entry.epoch = 2;
    send_write(quo_slice_of("a"), 1, 0, 0);
    ask(quo_slice_of(""), 1, START_MS, 2);
    assert_int_equal(last_other(&h)->listed.status, QUO_WRONG_EPOCH);
    settle(&h);
}

TEST(it_is_abandoned_when_the_proxy_waits_no_longer)
{
    late.lazy = true;
    ask(quo_slice_of(""), 10, 0, h.entry.epoch);
    h.mono_us += PATIENCE_MS * 1000 - 1;
    settle(&h);
    assert_false(late.range->is_abandoned);
    h.mono_us++;
    turn(&h);
    assert_true(late.range->is_abandoned);
    late_store_finish(&late, false);
}

TEST(it_is_abandoned_when_the_proxy_has_gone)
{
    ask(quo_slice_of(""), 10, 0, h.entry.epoch);
    h.transport.events->on_down(h.transport.receiver, 78);
    assert_false(late.range->is_abandoned);
    h.transport.events->on_down(h.transport.receiver, 77);
    assert_true(late.range->is_abandoned);
    settle(&h);
}

TEST(entries_that_come_while_it_reads_are_noticed)
{
    store(quo_slice_of("a"), 1, 0, 0);
    late.lazy = true;
    ask(quo_slice_of(""), 1, START_MS, 1);
    run_tasks(&h);
    h.entry.epoch = 2;
    store(quo_slice_of("b"), 2, 0, 0);
    late_store_finish(&late, true);
    assert_int_equal(h.other_count, 0);
    late_store_finish(&late, false);
    assert_int_equal(h.other_count, 1);
    assert_int_equal(last_other(&h)->listed.status, QUO_WRONG_EPOCH);
    late.lazy = false;
}

TEST(a_descending_page_includes_deletes)
{
    store(quo_slice_of("a"), 1, 0, 0);
    store(quo_slice_of("b"), 2, QUO_RECORD_TOMBSTONE, 0);
    store(quo_slice_of("c"), 3, 0, 0);
    descends = true;
    list(quo_slice_of(""), 2, START_MS, 1);
    assert_string_equal(shown(), "cb");
    assert_int_equal(last_other(&h)->listed.more, 1);
    list(quo_slice_of("b"), 2, START_MS, 1);
    assert_string_equal(shown(), "a");
    assert_int_equal(last_other(&h)->listed.more, 0);
}

static enum quo_status list_under_an_entry_that_was_replaced(void)
{
    list(quo_slice_of(""), 1, START_MS, 1);
    h.entry.epoch = 2;
    store(quo_slice_of("a"), 1, 0, 0);
    list(quo_slice_of(""), 1, START_MS, 1);
    return last_other(&h)->listed.status;
}

TEST(what_it_remembers_of_its_partitions_ends_with_their_entries)
{
    assert_int_equal(list_under_an_entry_that_was_replaced(), QUO_WRONG_EPOCH);
}

TEST(otherwise_it_answers_for_an_entry_that_it_has_left)
{
    quo_mutant_planted = QUO_MUTANT_STALE_HOLDINGS;
    assert_int_equal(list_under_an_entry_that_was_replaced(), QUO_OK);
}

/* The first partition catches up before the others. */
static enum quo_status list_with_one_vote(void)
{
    struct quo_returning returning[PARTITIONS];
    struct quo_voting voting = {.returning = returning}; /* This harness has no such task. */

    list(quo_slice_of(""), 1, START_MS, 1);
    h.server->background->voting = &voting;
    quo_voting_stop_until_caught_up(h.server, QUO_LOSS_CLOCK);
    h.server->background->voting = NULL;
    h.server->partitions[0].has_forgotten = false;
    list(quo_slice_of(""), 1, START_MS, 1);
    return last_other(&h)->listed.status;
}

TEST(it_lists_nothing_while_any_partition_lacks_its_vote)
{
    assert_int_equal(list_with_one_vote(), QUO_BUSY);
}

TEST(it_does_if_it_remembers_that_all_had_theirs)
{
    quo_mutant_planted = QUO_MUTANT_HOLDINGS_KEEP_VOTE;
    assert_int_equal(list_with_one_vote(), QUO_OK);
}

/* Returns whether a listing shows a write that has just been acknowledged from memory. */
static bool shows_write_from_memory(const char *key, uint64_t n)
{
    h.partition = PARTITIONS - 1;
    assert_true(answered(&h, put(&h, key, n, 0)));
    list(quo_slice(NULL, 0), 10, 0, h.entry.epoch);
    return strchr(shown(), key[0]) != NULL;
}

TEST(it_waits_for_writes_that_were_acknowledged_from_memory)
{
    assert_true(shows_write_from_memory("a", 1));
    quo_mutant_planted = QUO_MUTANT_LIST_OVERTAKES_ACK;
    assert_false(shows_write_from_memory("b", 2));
}
