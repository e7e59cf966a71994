/* SCAN_LIVE on a node: a page costs what it shows, however much was deleted before. */
#include "quorate/scan.h"
#include "storage-node/server/internal.h"
#include "tests/unit/server/harness.h"
#include "tests/unit/server/late_store.h"

enum { DELETED = 2000 };

static struct harness h;
static struct late_store late;

static int setup(void **state)
{
    (void)state;
    harness_prepare(&h);
    h.other_type = QUO_MESSAGE_SCANNED;
    h.mesh = harness_empty_mesh(); /* with hash trees, as in life */
    late_store_init(&late, h.store);
    h.store = &late.store;
    harness_open(&h);
    h.partition = 3;
    return 0;
}
static int teardown(void **state)
{
    (void)state;
    h.store = late.inner;
    harness_stop(&h);
    return 0;
}

AROUND_EACH_TEST(setup, teardown);

/* Records that reads have looked at. */
static uint32_t looked_at;
static bool (*is_wanted)(const struct quo_range_filter *filter, struct quo_slice value);

static bool count_wanted(const struct quo_range_filter *filter, struct quo_slice value)
{
    looked_at++;
    return is_wanted(filter, value);
}

static void ask(const char *prefix, const char *after, uint16_t count_max, uint64_t now_ms)
{
    uint8_t entry[QUO_ENTRY_SIZE_MAX], body[200];
    const struct quo_msg_scan_live message = {
        .partition = h.partition,
        .ns = NS_LWW,
        .kind = QUO_KIND_LWW,
        .entry = quo_slice(entry, quo_entry_encoded_size(&h.entry)),
        .now_ms = now_ms,
        .count_max = count_max,
        .prefix = quo_slice_of(prefix),
        .after = quo_slice_of(after),
    };

    quo_entry_encode(&h.entry, entry);
    quo_msg_scan_live_encode(&message, body);
    send_frame(&h, QUO_MESSAGE_SCAN_LIVE, body, quo_msg_scan_live_size(&message));
    if (h.server->passings != NULL) {
        is_wanted = h.server->passings->filter.is_wanted;
        h.server->passings->filter.is_wanted = count_wanted;
    }
}

/* Returns the keys of the page. */
static const char *scan(const char *prefix, const char *after, uint16_t count_max, uint64_t now_ms)
{
    static char text[1024];
    const size_t before = h.other_count;
    struct quo_scan_item item;
    size_t at = 0, len = 0;

    looked_at = 0;
    ask(prefix, after, count_max, now_ms);
    settle(&h);
    assert_int_equal(h.other_count, before + 1);
    assert_true(quo_scan_items_check(last_other(&h)->scanned.items, quo_slice_of(prefix),
                                     quo_slice_of(after), false));
    text[0] = 0;
    while (quo_scan_item_next(last_other(&h)->scanned.items, &at, &item))
        len += (size_t)snprintf(text + len, sizeof text - len, "%.*s ", (int)item.key.len,
                                (const char *)item.key.data);
    return text;
}

static void store(const char *key, uint64_t n, uint8_t flags, uint64_t ttl_ms)
{
    uint8_t bytes[64];
    const struct quo_record record = {
        .flags = QUO_RECORD_BLIND | flags, .version = {HLC(n), 7}, .ttl_ms = ttl_ms};
    struct quo_msg_store message = {.ns = NS_LWW,
                                    .kind = QUO_KIND_LWW,
                                    .flags = QUO_STORE_SYNC,
                                    .key = quo_slice_of(key),
                                    .record = quo_slice(bytes, quo_record_size(&record))};

    quo_record_encode(&record, bytes);
    send_store(&h, &message);
    settle(&h);
}

/* Keys from k0000 on, all of them deleted. */
static void delete_many(void)
{
    char key[8];

    for (unsigned i = 0; i < DELETED; i++) {
        snprintf(key, sizeof key, "k%04u", i);
        store(key, i + 1, QUO_RECORD_TOMBSTONE, 0);
    }
}

TEST(deleted_and_expired_keys_are_left_out)
{
    store("a", 1, QUO_RECORD_TOMBSTONE, 0);
    store("b", 2, QUO_RECORD_EXPIRES, 1000);
    store("c", 3, 0, 0);
    store("d", 4, 0, 0);
    assert_string_equal(scan("", "", 10, START_MS), "b c d ");
    assert_string_equal(scan("", "", 10, START_MS + 1000), "c d ");
    assert_string_equal(scan("", "c", 10, START_MS + 1000), "d ");
    assert_string_equal(scan("c", "", 10, START_MS + 1000), "c ");
    assert_string_equal(scan("", "", 1, START_MS + 1000), "c ");
    assert_int_equal(last_other(&h)->scanned.more, 1);
    h.partition = 4;
    assert_string_equal(scan("", "", 10, START_MS), "");
}

/* Wherever they are on the page: before, among and behind what it shows. */
TEST(they_are_passed_over_once)
{
    delete_many();
    store("j", 1, 0, 0);
    store("k1000", DELETED + 1, 0, 0);
    store("l", 1, 0, 0);
    assert_string_equal(scan("", "", 10, START_MS), "j k1000 l ");
    assert_int_equal(looked_at, DELETED + 2);
    assert_string_equal(scan("k", "", 10, START_MS), "k1000 ");
    assert_string_equal(scan("", "", 10, START_MS), "j k1000 l ");
    assert_int_equal(looked_at, 3);
    assert_string_equal(scan("", "k0500", 10, START_MS), "k1000 l ");
    assert_int_equal(looked_at, 2);
    /* One more is deleted, and others are written: nothing else is looked at again. */
    store("j", 2, QUO_RECORD_TOMBSTONE, 0);
    store("k0300", DELETED + 2, 0, 0);
    store("k1500", DELETED + 3, 0, 0);
    assert_string_equal(scan("", "", 10, START_MS), "k0300 k1000 k1500 l ");
    assert_int_equal(looked_at, 4);
    /* In other partitions nothing is known. */
    h.partition = 4;
    store("k0100", 1, 0, 0);
    assert_string_equal(scan("", "", 10, START_MS), "k0100 ");
}

/* A reader whose clock is behind may see what has only expired for others. */
TEST(clocks_that_are_behind_see_more)
{
    char key[8];

    for (unsigned i = 0; i < 200; i++) {
        snprintf(key, sizeof key, "k%04u", i);
        store(key, i + 1, QUO_RECORD_EXPIRES, 1000);
    }
    assert_string_equal(scan("", "", 2, START_MS + 1000), "");
    assert_string_equal(scan("", "", 2, START_MS + 999), "k0000 k0001 ");
    assert_string_equal(scan("", "", 2, START_MS + 1000), "");
    assert_int_equal(looked_at, 0);
}

/* The page has read what was there before, and what it learns is right afterwards. */
TEST(what_is_written_meanwhile_is_shown_next)
{
    delete_many();
    late.lazy = true;
    ask("", "", 10, START_MS);
    run_tasks(&h);
    store("k1000", DELETED + 1, 0, 0);
    late_store_finish(&late, true);
    late_store_finish(&late, false);
    late.lazy = false;
    assert_int_equal(last_other(&h)->scanned.items.len, 0);
    assert_string_equal(scan("", "", 10, START_MS), "k1000 ");
    assert_string_equal(scan("", "", 10, START_MS), "k1000 ");
    assert_int_equal(looked_at, 1);
}

/* Of many keys few are there, and others come, go and expire while reads are under way. */
TEST(what_was_passed_over_hides_nothing)
{
    enum { KEYS = 400, STEPS = 3000 };
    static uint64_t ends_ms[KEYS]; /* 0: deleted */
    uint64_t random = 88172645463325252u;

    memset(ends_ms, 0, sizeof ends_ms);
    for (uint64_t step = 1; step <= KEYS + STEPS; step++) {
        char name[8], after[8], expected[64] = "";
        random ^= random << 13, random ^= random >> 7, random ^= random << 17;
        const uint64_t number = step <= KEYS ? step - 1 : random % KEYS;
        const uint64_t from = random / KEYS % KEYS, now_ms = START_MS + random / 1000000 % 4 * 1000;
        const bool is_put = step > KEYS && random / 160000 % 64 == 0;
        const uint64_t ttl_ms = is_put && random / 10240000 % 2 == 0 ? 2000 : 0;

        snprintf(name, sizeof name, "%03u", (unsigned)number);
        snprintf(after, sizeof after, "%03u", (unsigned)from);
        if (step % 3 == 0)
            ask("", after, 3, now_ms);
        store(name, step,
              !is_put       ? QUO_RECORD_TOMBSTONE
              : ttl_ms != 0 ? QUO_RECORD_EXPIRES
                            : 0,
              ttl_ms);
        ends_ms[number] = !is_put ? 0 : ttl_ms != 0 ? START_MS + ttl_ms : UINT64_MAX;
        if (step <= KEYS)
            continue;
        for (uint64_t i = from + 1, found = 0; i < KEYS && found < 3; i++) {
            if (now_ms < ends_ms[i])
                snprintf(expected + 4 * found++, 8, "%03u ", (unsigned)i);
        }
        assert_string_equal(scan("", after, 3, now_ms), expected);
    }
}

TEST(many_cheap_reads_do_not_displace_a_costly_one)
{
    char prefix[8];

    delete_many();
    scan("k", "", 10, START_MS);
    for (unsigned i = 0; i < 600; i++) {
        snprintf(prefix, sizeof prefix, "x%03u-", i);
        scan(prefix, "", 10, START_MS);
    }
    scan("k", "", 10, START_MS);
    assert_int_equal(looked_at, 0);
}

/* A timeline gets its new entries in front of the old ones. */
TEST(a_read_that_begins_earlier_uses_what_is_known)
{
    delete_many();
    scan("", "k", 10, START_MS);
    store("b", 1, QUO_RECORD_TOMBSTONE, 0);
    store("k0500", DELETED + 1, 0, 0);
    assert_string_equal(scan("", "a", 10, START_MS), "k0500 ");
    assert_int_equal(looked_at, 2);
    assert_string_equal(scan("", "a", 10, START_MS), "k0500 ");
    assert_int_equal(looked_at, 1);
}

TEST(bad_questions_are_refused)
{
    ask("b", "a", 10, START_MS);
    ask("", "", 0, START_MS);
    ask("", "", QUO_SCAN_COUNT_MAX + 1, START_MS);
    settle(&h);
    send_frame(&h, QUO_MESSAGE_SCAN_LIVE, "junk", 4);
    settle(&h);
    assert_int_equal(h.other_count, 0);
}
