#include "proxy/http/syntax/etag.h"
#include "tests/support/test.h"

#define TAG "\"0102030405060708090a0b0c0d0e0f10\""
#define COMPRESSED(mark) "\"0102030405060708090a0b0c0d0e0f10" mark "\""
#define OTHER "\"ffffffffffffffffffffffffffffffff\""

TEST(a_tag_is_the_version_in_quotes)
{
    char out[QUO_ETAG_SIZE + 1];

    quo_etag_format((struct quo_version){0x0102030405060708, 0x090a0b0c0d0e0f10}, out);
    assert_string_equal(out, TAG);
}

TEST(lists_are_searched)
{
    static const struct {
        const char *field;
        bool weak, strong; /* matches in each kind of comparison */
    } rows[] = {
        {TAG, true, true},
        {OTHER ", " TAG, true, true},
        {OTHER "," TAG "," OTHER, true, true},
        {" ,, " TAG " ", true, true},
        {"*", true, true},
        {OTHER ", *", true, true},
        {"W/" TAG, true, false},
        {"W/" OTHER ", W/" TAG, true, false},
        {OTHER, false, false},
        {"", false, false},
        {"W/", false, false},
        {"W", false, false},
        {"\"", false, false},
        {"\"0102", false, false},
        {"0102030405060708090a0b0c0d0e0f10", false, false},
        {"\"0102030405060708090A0B0C0D0E0F10\"", false, false},
        {"w/" TAG, false, false},
        {"garbage " TAG, false, false},
        {"\"a,b\", " TAG, true, true},
        {COMPRESSED("-gzip"), true, true},
        {OTHER ", W/" COMPRESSED("-br"), true, false},
        {COMPRESSED("0"), false, false},
        {COMPRESSED("gzip"), false, false},
    };

    for (size_t i = 0; i < QUO_COUNT(rows); i++) {
        if (quo_etag_listed(quo_slice_of(rows[i].field), TAG, true) != rows[i].weak ||
            quo_etag_listed(quo_slice_of(rows[i].field), TAG, false) != rows[i].strong)
            fail_msg("%s", rows[i].field);
    }
}

TEST(only_our_own_tags_are_versions)
{
    static const char *const strange[] = {
        OTHER "x",
        "x",
        "",
        "\"\"",
        "\"0102030405060708090A0B0C0D0E0F10\"",
        "\"0102030405060708090a0b0c0d0e0f1g\"",
        "\"0102030405060708090a0b0c0d0e0f\"",
    };
    struct quo_version version = {7, 7};

    for (size_t i = 0; i < QUO_COUNT(strange); i++)
        assert_false(quo_etag_parse(quo_slice_of(strange[i]), &version));
    assert_true(quo_version_equal(version, (struct quo_version){7, 7}));
    assert_true(quo_etag_parse(quo_slice_of(TAG), &version));
    assert_true(
        quo_version_equal(version, (struct quo_version){0x0102030405060708, 0x090a0b0c0d0e0f10}));
}

/* As Apache, Jetty, Traffic Server, LiteSpeed and others mark the tags of what they compress. */
TEST(marks_of_compression_are_ignored)
{
    static const char *const marked[] = {
        COMPRESSED("-gzip"), COMPRESSED("-br"), COMPRESSED("-zstd"), COMPRESSED("--gzip"),
        COMPRESSED("-df"),   COMPRESSED(";gz"), COMPRESSED(";gzip"), COMPRESSED(";br"),
        COMPRESSED(":gzip"), COMPRESSED("+br"), COMPRESSED("_gzip"), COMPRESSED("-gzip-gzip"),
    };
    struct quo_version version;

    for (size_t i = 0; i < QUO_COUNT(marked); i++) {
        version = (struct quo_version){7, 7};
        assert_true(quo_etag_parse(quo_slice_of(marked[i]), &version));
        assert_true(quo_version_equal(
            version, (struct quo_version){0x0102030405060708, 0x090a0b0c0d0e0f10}));
        assert_true(quo_etag_listed(quo_slice_of(marked[i]), TAG, false));
        assert_false(quo_etag_listed(quo_slice_of(marked[i]), OTHER, true));
    }
    assert_false(quo_etag_parse(quo_slice_of(COMPRESSED("0")), &version));
    assert_false(quo_etag_parse(quo_slice_of(COMPRESSED("gzip")), &version));
}

TEST(tags_are_taken_one_by_one)
{
    struct quo_slice rest = quo_slice_of("\"a,b\"W/\"\" x"), tag;
    bool weak;

    assert_true(quo_etag_take(&rest, &tag, &weak));
    assert_true(!weak && quo_slice_equal(tag, quo_slice_of("\"a,b\"")));
    assert_true(quo_etag_take(&rest, &tag, &weak));
    assert_true(weak && quo_slice_equal(tag, quo_slice_of("\"\"")));
    assert_false(quo_etag_take(&rest, &tag, &weak));
    assert_true(quo_slice_equal(rest, quo_slice_of(" x")));
}
