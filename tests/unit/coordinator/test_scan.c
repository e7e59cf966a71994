#include "proxy/coordinator/scan.h"
#include "tests/support/test.h"

static const struct quo_namespace ns = {
    .id = 1,
    .name = "ns",
    .kind = QUO_KIND_LWW,
    .n = 5,
    .rs = 3,
    .ws = 3,
    .read_level = QUO_LEVEL_STRONG,
    .timeout_ms = 700,
};
static char why[256];

static struct quo_ask nothing(void)
{
    return (struct quo_ask){.r = -1, .w = -1, .dw = -1};
}

/* Levels */

static void expect_ask(struct quo_ask ask, const struct quo_namespace *in, enum quo_level level,
                       uint8_t r)
{
    struct quo_consistency c;

    assert_int_equal(quo_scan_resolve(in, &ask, &c, why, sizeof why), QUO_OK);
    assert_int_equal(c.level, level);
    assert_int_equal(c.r, r);
    assert_int_equal(c.w, 0);
    assert_int_equal(c.dw, 0);
    assert_int_equal(c.n, in->n);
    assert_false(c.strong);
}

TEST(levels_mean_numbers)
{
    struct quo_ask ask = nothing();
    ask.has_level = true;
    ask.level = QUO_LEVEL_EVENTUAL;
    expect_ask(ask, &ns, QUO_LEVEL_EVENTUAL, 1);
    ask.level = QUO_LEVEL_QUORUM;
    expect_ask(ask, &ns, QUO_LEVEL_QUORUM, 3);
    ask.level = QUO_LEVEL_ALL;
    expect_ask(ask, &ns, QUO_LEVEL_ALL, 5);
    ask.level = QUO_LEVEL_QUORUM;
    ask.r = 4;
    expect_ask(ask, &ns, QUO_LEVEL_QUORUM, 4);
}

TEST(numbers_mean_levels)
{
    struct quo_ask ask = nothing();
    ask.r = 2;
    expect_ask(ask, &ns, QUO_LEVEL_EVENTUAL, 2);
    ask.r = 3;
    expect_ask(ask, &ns, QUO_LEVEL_QUORUM, 3);
    ask.r = 5;
    expect_ask(ask, &ns, QUO_LEVEL_QUORUM, 5);
}

TEST(namespaces_have_their_say)
{
    static const struct {
        enum quo_level of_ns, level;
        uint8_t r;
    } rows[] = {
        {QUO_LEVEL_EVENTUAL, QUO_LEVEL_EVENTUAL, 1}, {QUO_LEVEL_SESSION, QUO_LEVEL_QUORUM, 3},
        {QUO_LEVEL_QUORUM, QUO_LEVEL_QUORUM, 3},     {QUO_LEVEL_STRONG, QUO_LEVEL_QUORUM, 3},
        {QUO_LEVEL_ALL, QUO_LEVEL_ALL, 5},
    };
    for (size_t i = 0; i < QUO_COUNT(rows); i++) {
        struct quo_namespace other = ns;
        other.read_level = rows[i].of_ns;
        expect_ask(nothing(), &other, rows[i].level, rows[i].r);
    }
    struct quo_consistency c;
    struct quo_ask ask = nothing();
    assert_int_equal(quo_scan_resolve(&ns, &ask, &c, why, sizeof why), QUO_OK);
    assert_int_equal(c.timeout_ms, 700);
    ask.timeout_ms = 50;
    assert_int_equal(quo_scan_resolve(&ns, &ask, &c, why, sizeof why), QUO_OK);
    assert_int_equal(c.timeout_ms, 50);
}

TEST(a_page_falls_back_as_its_namespace_says_and_in_time)
{
    static const struct {
        enum quo_level of_ns, fallback;
        uint32_t timeout_ms, asked_ms, within_ms;
    } rows[] = {{QUO_LEVEL_EVENTUAL, QUO_LEVEL_EVENTUAL, 0, 0, 100},
                {QUO_LEVEL_EVENTUAL, QUO_LEVEL_EVENTUAL, 0, 30, 30},
                {QUO_LEVEL_EVENTUAL, QUO_LEVEL_EVENTUAL, 80, 0, 40},
                {QUO_LEVEL_SESSION, 0, 0, 0, 0}};

    for (size_t i = 0; i < QUO_COUNT(rows); i++) {
        struct quo_namespace other = ns;
        struct quo_ask ask = nothing();
        struct quo_consistency c;
        other.read_else = rows[i].of_ns;
        other.read_within_ms = 100;
        ask.timeout_ms = rows[i].timeout_ms;
        ask.within_ms = rows[i].asked_ms;
        assert_int_equal(quo_scan_resolve(&other, &ask, &c, why, sizeof why), QUO_OK);
        assert_int_equal(c.fallback, rows[i].fallback);
        assert_int_equal(c.within_ms, rows[i].within_ms);
    }
}

TEST(only_a_page_that_asks_for_nothing_gets_that_fallback)
{
    struct quo_ask asks[] = {nothing(), nothing(), nothing()};
    struct quo_namespace other = ns;
    struct quo_consistency c;

    other.read_else = QUO_LEVEL_EVENTUAL;
    asks[0].has_level = true;
    asks[0].level = QUO_LEVEL_QUORUM;
    asks[1].r = 3;
    for (size_t i = 0; i < QUO_COUNT(asks); i++) {
        other.read_level = i == 2 ? QUO_LEVEL_EVENTUAL : QUO_LEVEL_STRONG;
        assert_int_equal(quo_scan_resolve(&other, &asks[i], &c, why, sizeof why), QUO_OK);
        assert_int_equal(c.fallback, 0);
    }
    asks[0].fallback = QUO_LEVEL_SESSION;
    assert_int_equal(quo_scan_resolve(&ns, &asks[0], &c, why, sizeof why), QUO_INVALID);
    assert_string_equal(
        why, "else=session applies to a single key: of a page, else can only be eventual");
}

TEST(what_has_no_meaning_is_refused)
{
    struct quo_consistency c;
    struct quo_ask ask = nothing();
    ask.has_level = true;
    for (int level = QUO_LEVEL_EVENTUAL; level < (int)QUO_LEVELS; level++) {
        ask.level = (enum quo_level)level;
        if (level != QUO_LEVEL_BOUNDED && level != QUO_LEVEL_STRONG)
            continue;
        assert_int_equal(quo_scan_resolve(&ns, &ask, &c, why, sizeof why), QUO_INVALID);
        assert_non_null(strstr(why, quo_level_name(ask.level)));
        assert_non_null(strstr(why, "3 of 5"));
    }
    ask.level = QUO_LEVEL_EVENTUAL;
    ask.r = 3; /* a quorum is not to be called eventual */
    assert_int_equal(quo_scan_resolve(&ns, &ask, &c, why, sizeof why), QUO_INVALID);
    ask.level = QUO_LEVEL_QUORUM;
    ask.r = 2;
    assert_int_equal(quo_scan_resolve(&ns, &ask, &c, why, sizeof why), QUO_INVALID);
    ask.r = 6;
    assert_int_equal(quo_scan_resolve(&ns, &ask, &c, why, sizeof why), QUO_INVALID);
    ask = nothing();
    ask.r = 0;
    assert_int_equal(quo_scan_resolve(&ns, &ask, &c, why, sizeof why), QUO_INVALID);
}

/* Whom to ask */

static struct quo_plan plan;
static struct quo_scan scan;

static void make_plan(quo_members up, bool is_joint)
{
    struct quo_entry entry = {
        .epoch = 1, .state = QUO_ENTRY_NORMAL, .n = 5, .replicas = {1, 2, 3, 4, 5}};
    struct quo_health health[QUO_MEMBERS_MAX] = {{.up = false}};

    if (is_joint) {
        entry.state = QUO_ENTRY_JOINT;
        entry.n_next = 5;
        memcpy(entry.next, (uint64_t[]){4, 5, 6, 7, 8}, 5 * sizeof *entry.next);
    }
    for (uint8_t i = 0; i < QUO_MEMBERS_MAX; i++)
        health[i].up = quo_members_has(up, i);
    quo_plan_init(&plan, &entry, &ns);
    quo_plan_order(&plan, health, 0);
}

TEST(asks_as_few_as_it_needs)
{
    make_plan(0x1f, false);
    assert_int_equal(quo_scan_begin(&scan, &plan, 3, 0, 100), 0x07);
    assert_true(quo_scan_answered(&scan, 0));
    assert_false(quo_scan_answered(&scan, 0));
    assert_false(quo_scan_answered(&scan, 4));
    assert_int_equal(quo_scan_failed(&scan, 1, QUO_BUSY), 0x08);
    assert_int_equal(quo_scan_failed(&scan, 1, QUO_BUSY), 0);
    assert_int_equal(quo_scan_failed(&scan, 2, QUO_UNAVAILABLE), 0x10);
    assert_int_equal(quo_tally_vote(&scan.replies), QUO_VOTE_OPEN);
    assert_true(quo_scan_answered(&scan, 3));
    assert_true(quo_scan_answered(&scan, 4));
    assert_int_equal(quo_tally_vote(&scan.replies), QUO_VOTE_WON);
}

TEST(falls_back_to_the_first_answer_of_anybody_who_is_there)
{
    make_plan(0x0f, false);
    quo_scan_begin(&scan, &plan, 3, 0, 100);
    assert_int_equal(quo_scan_failed(&scan, 3, QUO_BUSY), 0); /* It was not asked. */
    assert_int_equal(quo_scan_lower(&scan), 0x08);
    assert_true(quo_scan_answered(&scan, 3));
    assert_int_equal(quo_tally_vote(&scan.replies), QUO_VOTE_WON);
    quo_scan_begin(&scan, &plan, 3, 0, 100);
    assert_true(quo_scan_answered(&scan, 0));
    assert_int_equal(quo_scan_lower(&scan), 0);
}

TEST(loses_when_too_many_fail)
{
    make_plan(0x1f, false);
    quo_scan_begin(&scan, &plan, 3, 0, 100);
    assert_int_equal(quo_scan_failed(&scan, 0, QUO_CORRUPT), 0x08);
    assert_int_equal(quo_scan_failed(&scan, 1, QUO_BUSY), 0x10);
    assert_int_equal(quo_tally_vote(&scan.replies), QUO_VOTE_OPEN);
    assert_int_equal(quo_scan_failed(&scan, 2, QUO_BUSY), 0);
    assert_int_equal(quo_tally_vote(&scan.replies), QUO_VOTE_LOST);
    assert_int_equal(quo_tally_blame(&scan.replies), QUO_VERDICT_REFUSED);
    assert_int_equal(scan.replies.refusal, QUO_CORRUPT);
}

TEST(asks_no_replica_that_a_session_has_left_out)
{
    const struct quo_consistency want = {
        .level = QUO_LEVEL_SESSION, .n = 5, .r = 3, .session = {.r_with_home = 1, .placement = 7}};

    make_plan(0x01, false);
    plan.home = 0x01;
    plan.placement = 7;
    assert_int_equal(quo_scan_narrow_for_session(&plan, &want, QUO_COLLECTION_TIMELINE), 1);
    assert_int_equal(quo_scan_begin(&scan, &plan, 1, 0, 100), 0x01);
    assert_int_equal(quo_scan_failed(&scan, 0, QUO_UNAVAILABLE), 0);
    assert_int_equal(quo_tally_vote(&scan.replies), QUO_VOTE_LOST);
}

TEST(asks_those_who_are_there_first)
{
    make_plan(0x1a, false);
    assert_int_equal(quo_scan_begin(&scan, &plan, 2, 0, 100), 0x0a);
}

TEST(asks_everybody_who_is_there_when_patience_ends)
{
    make_plan(0x0f, false);
    assert_int_equal(quo_scan_begin(&scan, &plan, 2, 1000, 100), 0x03);
    assert_int_equal(scan.patience_at, 1100);
    assert_int_equal(quo_scan_timer(&scan, 1099), 0);
    assert_int_equal(quo_scan_timer(&scan, 1100), 0x0c);
    assert_int_equal(scan.extra, 2);
    assert_int_equal(quo_scan_timer(&scan, 1200), 0);
    assert_int_equal(scan.patience_at, UINT64_MAX);
}

TEST(needs_both_sets_during_a_move)
{
    make_plan(0xff, true);
    /* Members 3 and 4 are of both. */
    quo_members asked = quo_scan_begin(&scan, &plan, 3, 0, 100);
    assert_true(quo_members_count(asked & plan.sets.of[0]) >= 3);
    assert_true(quo_members_count(asked & plan.sets.of[1]) >= 3);
    for (uint8_t i = 0; i < 3; i++)
        quo_scan_answered(&scan, i);
    assert_int_equal(quo_tally_vote(&scan.replies), QUO_VOTE_OPEN);
}

/* Merging */

static uint8_t bytes[3][4096];
static size_t lens[3];

/* A text of items like "a5 b7x c2": key, version, x for a tombstone. */
static void page_of(int page, const char *text)
{
    lens[page] = 0;
    for (; *text != 0; text++) {
        if (*text == ' ')
            continue;
        struct quo_scan_item item = {.key = quo_slice(text, 1), .expires_ms = UINT64_MAX};
        item.version = item.changed = (struct quo_version){(uint64_t)(text[1] - '0'), 1};
        text++;
        if (text[1] == 'x')
            item.flags = QUO_RECORD_TOMBSTONE, text++;
        quo_scan_item_encode(&item, bytes[page] + lens[page]);
        lens[page] += quo_scan_item_size(&item);
    }
}

static const char *merged(uint8_t count, const bool more[], bool *ret_more)
{
    static char text[256];
    struct quo_slice items[3];
    struct quo_scan_merge merge;
    struct quo_scan_item item;
    size_t at = 0;

    for (uint8_t i = 0; i < count; i++)
        items[i] = quo_slice(bytes[i], lens[i]);
    quo_scan_merge_begin(&merge, count, items, more);
    while (quo_scan_merge_next(&merge, &item)) {
        text[at++] = (char)item.key.data[0];
        text[at++] = (char)('0' + item.version.hlc);
        if ((item.flags & QUO_RECORD_TOMBSTONE) != 0)
            text[at++] = 'x';
        for (uint8_t i = 0; i < count; i++) {
            if (quo_members_has(merge.behind, i))
                text[at++] = (char)('A' + i);
        }
        text[at++] = ' ';
    }
    text[at] = 0;
    *ret_more = merge.more;
    return text;
}

TEST(newest_of_each_key)
{
    bool more;
    page_of(0, "a1 b2 d4");
    page_of(1, "a1 b3 c1");
    page_of(2, "a2 b3 d5x");
    assert_string_equal(merged(3, (bool[]){false, false, false}, &more), "a2AB b3A c1AC d5xAB ");
    assert_false(more);
}

TEST(ends_with_the_shortest_page)
{
    bool more;
    page_of(0, "a1 b2");
    page_of(1, "a1 b2 c1 d1");
    page_of(2, "c1");
    assert_string_equal(merged(3, (bool[]){true, true, false}, &more), "a1C b2C ");
    assert_true(more);
    assert_string_equal(merged(3, (bool[]){false, true, false}, &more), "a1C b2C c1A d1AC ");
    assert_true(more);
    assert_string_equal(merged(1, (bool[]){true}, &more), "a1 b2 ");
    assert_true(more);
}

TEST(shows_the_record_that_any_page_shows)
{
    uint8_t record[64];
    const struct quo_record r = {.flags = QUO_RECORD_BLIND, .version = {5, 1}};
    struct quo_record read;
    struct quo_scan_merge merge;
    struct quo_scan_item item, got;

    quo_record_encode(&r, record);
    quo_record_decode(quo_slice(record, quo_record_size(&r)), &read);
    quo_scan_item_of(quo_slice_of("a"), &read, &item);
    quo_scan_item_encode(&item, bytes[0]);
    struct quo_slice items[2] = {quo_slice(bytes[0], quo_scan_item_size(&item))};
    item.record = quo_slice(record, quo_record_size(&r));
    quo_scan_item_encode(&item, bytes[1]);
    items[1] = quo_slice(bytes[1], quo_scan_item_size(&item));
    quo_scan_merge_begin(&merge, 2, items, (bool[]){false, false});
    assert_true(quo_scan_merge_next(&merge, &got));
    assert_int_equal(got.record.len, quo_record_size(&r));
    assert_int_equal(merge.behind, 0);
}
