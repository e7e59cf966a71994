/* A follower's position and its text. */
#include "proxy/change_feed/position.h"
#include "tests/support/small_map.h"
#include "tests/support/test.h"

static const struct quo_version snapshot = {.hlc = 5, .node = 1};
static const struct quo_position_scope usual = {.cluster = 7, .ns = 1};
static const struct quo_position written = {
    .complete_ms = UINT64_C(1700000000000),
    .count = 2,
    .nodes = {{.replica = 101, .cursor = {UINT64_C(0x123456789abc), 0xfedcba98}},
              {.replica = 102, .cursor = {3, 4}}}};
static char text[QUO_POSITION_TEXT_MAX + 4];
static struct quo_position parsed;

static bool is_accepted(struct quo_position_scope made, struct quo_position_scope shown)
{
    const size_t len = quo_position_format(&written, &made, text);

    return quo_position_parse(quo_slice(text, len), &shown, &parsed);
}

TEST(the_text_has_all_of_a_position_and_nothing_of_an_earlier_one)
{
    quo_position_set_cursor(&parsed, 103, (struct quo_line_cursor){1, 1});
    assert_true(is_accepted(usual, usual));
    assert_int_equal(parsed.complete_ms, written.complete_ms);
    assert_int_equal(parsed.count, written.count);
    for (uint32_t i = 0; i < written.count; i++) {
        const struct quo_line_cursor cursor =
            quo_position_get_cursor(&parsed, written.nodes[i].replica);
        assert_int_equal(cursor.number, written.nodes[i].cursor.number);
        assert_int_equal(cursor.boot, written.nodes[i].cursor.boot);
    }
}

TEST(the_text_has_cursors_that_run_ahead_and_witnesses)
{
    static struct quo_position ahead;

    ahead = written;
    ahead.skipped = 77;
    quo_position_run_ahead(&ahead, 102);
    assert_int_equal(quo_position_get_cursor(&ahead, 102).number, 3);
    quo_position_set_cursor(&ahead, 102, (struct quo_line_cursor){9, 5});
    quo_position_run_ahead(&ahead, 102);
    quo_position_add_witness(&ahead, 103);
    assert_true(quo_position_parse(quo_slice(text, quo_position_format(&ahead, &usual, text)),
                                   &usual, &parsed));
    assert_int_equal(parsed.skipped, 77);
    assert_int_equal(parsed.count, 3);
    assert_true(quo_position_find_node(&parsed, 103).is_witness);
    assert_int_equal(quo_position_get_cursor(&parsed, 102).number, 9);
    assert_true(quo_position_end_ahead(&parsed, false));
    assert_int_equal(quo_position_get_cursor(&parsed, 102).number, 3);
}

TEST(the_text_has_the_epoch_of_past_fills)
{
    static struct quo_position later;

    later = written;
    later.filled_epoch = 41;
    assert_true(quo_position_parse(quo_slice(text, quo_position_format(&later, &usual, text)),
                                   &usual, &parsed));
    assert_int_equal(parsed.filled_epoch, 41);
    assert_true(parsed.skipped == 0 && parsed.count == written.count);
    assert_true(is_accepted(usual, usual));
    assert_int_equal(parsed.filled_epoch, 0);
}

TEST(a_position_is_bound_to_its_scope)
{
    const struct quo_position_scope tail = {.cluster = 7, .ns = 1, .snapshot = snapshot};
    const struct quo_position_scope scopes[] = {
        tail,
        {.cluster = 8, .ns = 1, .snapshot = snapshot},
        {.cluster = 7, .ns = 2, .snapshot = snapshot},
        {.cluster = 7, .ns = 1, .snapshot = {.hlc = 6, .node = 1}},
        {.cluster = 7, .ns = 1, .prefix = quo_slice_of("a"), .snapshot = snapshot},
        {.cluster = 7, .ns = 1, .prefix = quo_slice_of("b"), .snapshot = snapshot}};

    for (size_t i = 0; i < QUO_COUNT(scopes); i++)
        for (size_t k = 0; k < QUO_COUNT(scopes); k++)
            assert_int_equal(is_accepted(scopes[i], scopes[k]), i == k);
    assert_true(is_accepted(usual, tail));
    assert_false(is_accepted(tail, usual));
}

TEST(a_damaged_position_is_refused)
{
    const size_t len = quo_position_format(&written, &usual, text);

    for (size_t at = 0; at < len; at++) {
        const char right = text[at];
        assert_false(quo_position_parse(quo_slice(text, at), &usual, &parsed));
        text[at] = right == 'A' ? 'w' : 'A';
        assert_false(quo_position_parse(quo_slice(text, len), &usual, &parsed));
        text[at] = right;
    }
    static char endless[64 * QUO_POSITION_TEXT_MAX];
    memset(endless, 'A', sizeof endless);
    assert_false(quo_position_parse(quo_slice(endless, sizeof endless), &usual, &parsed));
}

TEST(a_cursor_moves_with_its_number_or_its_boot)
{
    parsed = written;
    assert_false(quo_position_set_cursor(&parsed, 102, (struct quo_line_cursor){3, 4}));
    assert_true(quo_position_set_cursor(&parsed, 102, (struct quo_line_cursor){3, 5}));
    assert_true(quo_position_set_cursor(&parsed, 102, (struct quo_line_cursor){4, 5}));
    for (uint64_t replica = 1000; replica < 1000 + QUO_NODES_MAX - 2; replica++)
        assert_true(quo_position_set_cursor(&parsed, replica, (struct quo_line_cursor){1, 1}));
    assert_false(quo_position_set_cursor(&parsed, 1, (struct quo_line_cursor){1, 1}));
    assert_false(quo_position_run_ahead(&parsed, 1) || quo_position_add_witness(&parsed, 1));
}

TEST(a_history_is_known_by_its_replicas_and_by_the_seats_that_plans_hand_on)
{
    static struct quo_map map;
    bool is_void[QUO_NODES_MAX] = {false};

    small_map_begin(&map, 1, 1, 102);
    assert_true(quo_position_is_of_history(&written, &map, is_void));
    is_void[0] = true;
    assert_false(quo_position_is_of_history(&written, &map, is_void));
    is_void[0] = false;
    map.nodes[0].replica = 201;
    map.nodes[0].seat = 102;
    assert_false(quo_position_is_of_history(&written, &map, is_void));
    map.entries_digest = 1;
    assert_true(quo_position_is_of_history(&written, &map, is_void));
    parsed = (struct quo_position){.count = 1, .nodes = {{.replica = 201}}};
    quo_position_drop_removed_nodes(&parsed, &map);
    map.nodes[0].replica = 301;
    assert_true(quo_position_is_of_history(&parsed, &map, is_void));
    map.nodes[0].seat = 0;
    assert_false(quo_position_is_of_history(&parsed, &map, is_void));
}

TEST(pruning_keeps_only_the_nodes_of_the_map)
{
    static struct quo_map map;

    small_map_begin(&map, 1, 1, 102);
    map.nodes[1].port = 0;
    parsed = written;
    quo_position_set_cursor(&parsed, 103, (struct quo_line_cursor){1, 1});
    quo_position_drop_removed_nodes(&parsed, &map);
    assert_int_equal(parsed.count, 1);
    assert_int_equal(quo_position_get_cursor(&parsed, 102).number, 3);
    assert_int_equal(quo_position_get_cursor(&parsed, 103).number, 0);
    quo_position_run_ahead(&parsed, 102);
    for (uint64_t witness = 104; witness >= 103; witness--) {
        quo_position_set_cursor(&parsed, 101, (struct quo_line_cursor){1, 1});
        quo_position_add_witness(&parsed, witness);
        quo_position_drop_removed_nodes(&parsed, &map);
        assert_int_equal(quo_position_find_node(&parsed, 102).is_ahead, witness == 104);
    }
}
