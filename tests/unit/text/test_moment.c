/* Checks how moments are parsed and written. */
#include "proxy/text/moment.h"
#include "tests/support/test.h"

TEST(a_moment_and_its_text)
{
    static const struct {
        uint64_t ms;
        const char *text;
    } rows[] = {
        {0, "1970-01-01T00:00:00.000Z"},
        {951782399999, "2000-02-28T23:59:59.999Z"},
        {951782400000, "2000-02-29T00:00:00.000Z"},
        {1709251199001, "2024-02-29T23:59:59.001Z"},
        {1767225599999, "2025-12-31T23:59:59.999Z"},
        {1767225600000, "2026-01-01T00:00:00.000Z"},
        {4107542400000, "2100-03-01T00:00:00.000Z"},
        {QUO_MOMENT_MAX_MS, "9999-12-31T23:59:59.999Z"},
    };
    char text[QUO_MOMENT_SIZE + 1];
    uint64_t ms = 1;

    for (size_t i = 0; i < QUO_COUNT(rows); i++) {
        quo_moment_format_rfc3339(rows[i].ms, text);
        assert_string_equal(text, rows[i].text);
        assert_true(quo_moment_parse_rfc3339(quo_slice_of(text), &ms));
        assert_true(ms == rows[i].ms);
    }
    quo_moment_format_rfc3339(UINT64_MAX, text);
    assert_string_equal(text, "9999-12-31T23:59:59.999Z");
    assert_true(quo_moment_parse_rfc3339(quo_slice_of("2000-02-29T00:00:00Z"), &ms));
    assert_true(ms == 951782400000);
}

/* What Python, Go, Java and others write. */
TEST(fractions_and_zones)
{
    static const struct {
        const char *text;
        uint64_t ms;
    } rows[] = {
        {"2026-01-01T00:00:00.5Z", 1767225600500},
        {"2026-01-01T00:00:00.123456789Z", 1767225600123},
        {"2026-01-01T00:00:00+00:00", 1767225600000},
        {"2026-01-01T00:00:00.999999-00:00", 1767225600999},
        {"2026-01-01T05:30:00.001000+05:30", 1767225600001},
        {"2026-01-01T05:30:00 05:30", 1767225600000},
        {"2025-12-31T16:00:00-08:00", 1767225600000},
        {"1970-01-01T01:00:00+01:00", 0},
    };
    uint64_t ms;

    for (size_t i = 0; i < QUO_COUNT(rows); i++) {
        if (!quo_moment_parse_rfc3339(quo_slice_of(rows[i].text), &ms) || ms != rows[i].ms)
            fail_msg("%s", rows[i].text);
    }
}

TEST(nothing_else_is_one)
{
    static const char *const texts[] = {
        "",
        "now",
        "1767225600000",
        "2026-01-01",
        "2026-01-01T00:00:00",
        "2026-01-01T00:00:00+0000",
        "2026-01-01T00:00:00+24:00",
        "2026-01-01T00:00:00+00:60",
        "2026-01-01T00:00:00+00:00Z",
        "2026-01-01T00:00:00*00:00",
        "1970-01-01T00:59:59+01:00",
        "2026-01-01 00:00:00Z",
        "2026-01-01T00:00:00.Z",
        "2026-01-01T00:00:00.",
        "2026-01-01T00:00:00,5Z",
        "2026-01-01T00:00:00.000Z ",
        "1969-12-31T23:59:59Z",
        "2026-02-29T00:00:00Z",
        "2100-02-29T00:00:00Z",
        "2026-00-01T00:00:00Z",
        "2026-13-01T00:00:00Z",
        "2026-01-00T00:00:00Z",
        "2026-04-31T00:00:00Z",
        "2026-02-31T00:00:00Z",
        "2026- 1-01T00:00:00Z",
        "2026-1-1T00:00:0000Z",
        "2026-01-01T00:00:00+ 1:00",
        "2026-01-01T24:00:00Z",
        "2026-01-01T00:60:00Z",
        "2026-01-01T00:00:60Z",
    };
    uint64_t ms = 7;

    for (size_t i = 0; i < QUO_COUNT(texts); i++) {
        if (quo_moment_parse_rfc3339(quo_slice_of(texts[i]), &ms))
            fail_msg("%s was taken", texts[i]);
    }
    assert_true(ms == 7);
}
