/* What may stand in the strings of a JSON text. */
#include <stdio.h>

#include "proxy/text/json/text.h"
#include "proxy/text/utf8.h"
#include "tests/support/test.h"

TEST(what_is_text_passes)
{
    static const char *const texts[] = {
        "",
        "{}",
        "\"\\ud83d\\ude00\"",
        "\"\\uD83D\\uDE00\\uDBFF\\uDFFF\"",
        "\"\\\\ud83d\"",
        "\"\\u0000\\\"\\\\\"",
        "{\"a\":\"\xf0\x9f\x98\x80\xed\x9f\xbf\xee\x80\x80\"}",
        "\xef\xbb\xbf{\"a\":1}",
        /* Of these the library tells. */
        "{\"\\u12\"}",
        "{\"a\" 1",
        "\xff",
    };
    struct quo_json_fault fault;

    for (size_t i = 0; i < QUO_COUNT(texts); i++) {
        if (!quo_json_check_strings(quo_slice_of(texts[i]), &fault))
            fail_msg("%s: %zu %s", texts[i], fault.at, fault.what);
    }
}

/* Plain bytes are passed eight at a time. */
TEST(a_fault_is_found_at_every_place_in_a_long_string)
{
    static const char *const faults[] = {"\xff", "\x80", "\\ud83d"};
    static const char plain[] = "aaaaaaaaaaaaaaaaaaaaaaaa";
    struct quo_json_fault fault;
    char text[96];

    for (int before = 0; before < 24; before++) {
        for (size_t i = 0; i < QUO_COUNT(faults); i++) {
            snprintf(text, sizeof text, "\"%.*s%s%s\"", before, plain, faults[i], plain);
            assert_false(quo_json_check_strings(quo_slice_of(text), &fault));
            assert_int_equal(fault.at, 1 + before);
        }
        snprintf(text, sizeof text, "\"%.*s\"%s", before, plain, plain);
        assert_true(quo_json_check_strings(quo_slice_of(text), &fault));
    }
}

TEST(what_is_none_is_found)
{
    static const struct {
        const char *text, *what, *name;
        size_t at;
    } rows[] = {
        {"\"\\ud83d\"", "surrogate", "", 1},
        {"\"\\ude00\\ud83d\"", "surrogate", "", 1},
        {"\"\\ud83d\\u0041\"", "surrogate", "", 1},
        {"\"\\ud83d\\ud83d\\ude00\"", "surrogate", "", 1},
        {"\"\\ud83d\\", "surrogate", "", 1},
        {"\xef\xbb\xbf{\"a\":\"b\",\"c d\" : \"xy\\ud83d\"}", "surrogate", "c d", 23},
        {"{\"a\":[\"b\",\"\xc0\xaf\"]}", "UTF-8", "a", 11},
        {"{\"a\":1,\"b\xff\":2}", "UTF-8", "", 9},
        {"\"\xed\xa0\xbd\"", "UTF-8", "", 1},
        {"\"\xf4\x90\x80\x80\"", "UTF-8", "", 1},
        {"\"\xe2\x82\"", "UTF-8", "", 1},
        {"{} \"abc", "does not end", "", 3},
        {"{\"a\\\"", "does not end", "", 1},
        {"\xff\xfe{", "UTF-16", "", 0},
        {"\xfe\xff", "UTF-16", "", 0},
    };
    struct quo_json_fault fault;

    for (size_t i = 0; i < QUO_COUNT(rows); i++) {
        if (quo_json_check_strings(quo_slice_of(rows[i].text), &fault))
            fail_msg("passed: %s", rows[i].text);
        if (strstr(fault.what, rows[i].what) == NULL || fault.at != rows[i].at ||
            !quo_slice_equal(fault.name, quo_slice_of(rows[i].name)))
            fail_msg("%s: %zu %s", rows[i].text, fault.at, fault.what);
    }
    assert_false(quo_json_check_strings(quo_slice("{\0\"\0", 4), &fault));
    assert_non_null(strstr(fault.what, "UTF-16"));
    assert_true(quo_json_is_utf16(quo_slice("\0{", 2)));
}

/* Every number as "\uXXXX", alone and before each kind of neighbour. */
TEST(only_pairs_of_surrogates_pass)
{
    static const unsigned neighbours[] = {0x41, 0xd800, 0xdbff, 0xdc00, 0xdfff, 0xe000};
    struct quo_json_fault fault;
    char text[32];

    for (unsigned unit = 0; unit <= 0xffff; unit++) {
        for (size_t i = 0; i < QUO_COUNT(neighbours); i++) {
            const unsigned next = neighbours[i];
            const bool is_high = unit >= 0xd800 && unit < 0xdc00;
            const bool is_low = unit >= 0xdc00 && unit < 0xe000;
            const bool is_next_high = next >= 0xd800 && next < 0xdc00;
            const bool is_next_low = next >= 0xdc00 && next < 0xe000;
            const bool is_text = !is_low && !is_next_high && is_high == is_next_low;

            snprintf(text, sizeof text, "\"\\u%04x\\u%04X\"", unit, next);
            if (quo_json_check_strings(quo_slice_of(text), &fault) != is_text)
                fail_msg("%s", text);
        }
    }
}

TEST(any_bytes_become_text)
{
    char out[16];

    assert_int_equal(quo_utf8_from_utf8_or_latin1(quo_slice_of("caf\xc3\xa9"), out), 5);
    assert_memory_equal(out, "caf\xc3\xa9", 5);
    assert_int_equal(quo_utf8_from_utf8_or_latin1(quo_slice_of("caf\xe9"), out), 5);
    assert_memory_equal(out, "caf\xc3\xa9", 5);
    assert_int_equal(quo_utf8_from_utf8_or_latin1(quo_slice("\x80\xff\x7f", 3), out), 5);
    assert_memory_equal(out, "\xc2\x80\xc3\xbf\x7f", 5);
    assert_int_equal(quo_utf8_from_utf8_or_latin1(quo_slice(NULL, 0), out), 0);
}
