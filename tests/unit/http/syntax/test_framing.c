/* Checks how the heads and chunked bodies of HTTP/1 requests are parsed. */
#include "proxy/http/syntax/framing.h"
#include "tests/support/test.h"

#define FIELDS_MAX 4u

static struct quo_http_header fields[FIELDS_MAX];
static struct quo_head head;
static const char *why;
static uint8_t bytes[4096];

static enum quo_framing parse(const char *text)
{
    const size_t len = strlen(text);

    assert_true(len <= sizeof bytes);
    memcpy(bytes, text, len);
    why = NULL;
    return quo_head_parse(bytes, len, fields, FIELDS_MAX, &head, &why);
}

static void assert_slice(struct quo_slice slice, const char *text)
{
    assert_int_equal(slice.len, strlen(text));
    assert_memory_equal(slice.data, text, slice.len);
}

TEST(a_head_is_taken_apart)
{
    static const char text[] = "PUT /v1/kv/a/b?c HTTP/1.1\r\nHOST: x:80\r\nContent-Length: 5\r\n"
                               "X-Some: \t a b \r\nEmpty:\r\n\r\nvalue";

    assert_int_equal(parse(text), QUO_FRAMING_WHOLE);
    assert_slice(head.method, "PUT");
    assert_slice(head.target, "/v1/kv/a/b?c");
    assert_true(head.is_11 && head.persists && head.has_length && !head.is_chunked);
    assert_int_equal(head.length, 5);
    assert_int_equal(head.size, strlen(text) - 5);
    assert_int_equal(head.field_count, 2);
    assert_slice(fields[0].name, "x-some");
    assert_slice(fields[0].value, "a b");
    assert_slice(fields[1].name, "empty");
    assert_slice(fields[1].value, "");
    /* What was read once reads the same again. */
    assert_int_equal(quo_head_parse(bytes, head.size, fields, FIELDS_MAX, &head, &why),
                     QUO_FRAMING_WHOLE);
    assert_slice(fields[0].name, "x-some");
}

TEST(every_beginning_wants_more)
{
    static const char text[] = "GET / HTTP/1.1\r\nHost: x\r\nA: b\r\n\r\n";
    const size_t len = sizeof text - 1;

    for (size_t i = 1; i < len; i++) {
        memcpy(bytes, text, i);
        assert_int_equal(quo_head_parse(bytes, i, fields, FIELDS_MAX, &head, &why),
                         QUO_FRAMING_MORE);
        assert_true(quo_head_may_be_complete((const uint8_t *)text, len, i));
        assert_false(quo_head_may_be_complete((const uint8_t *)text, len - 1, i));
    }
}

TEST(lines_may_end_with_lf_alone)
{
    assert_int_equal(parse("GET / HTTP/1.1\nHost: x\n\n"), QUO_FRAMING_WHOLE);
    assert_true(quo_head_may_be_complete((const uint8_t *)"a\n\n", 3, 2));
}

/* RFC 9112 section 3.2.2: a Host field beside a whole URL is ignored. */
TEST(a_whole_url_names_the_host)
{
    assert_int_equal(parse("GET HTTP://a:80/b HTTP/1.1\r\nHost: c\r\n\r\n"), QUO_FRAMING_WHOLE);
    assert_slice(head.host, "a:80");
    assert_int_equal(parse("GET /?http://a HTTP/1.1\r\nHost: c\r\n\r\n"), QUO_FRAMING_WHOLE);
    assert_slice(head.host, "c");
    assert_int_equal(parse("GET http:///b HTTP/1.1\r\nHost: c\r\n\r\n"), QUO_FRAMING_BAD);
    assert_int_equal(parse("GET http://u@a/b HTTP/1.1\r\nHost: c\r\n\r\n"), QUO_FRAMING_BAD);
}

TEST(fields_without_room_are_counted)
{
    assert_int_equal(parse("GET / HTTP/1.1\r\nHost:\r\na:\r\nb:\r\nc:\r\nd:\r\ne:\r\nf:\r\n\r\n"),
                     QUO_FRAMING_WHOLE);
    assert_int_equal(head.field_count, 6);
    assert_slice(fields[3].name, "d");
}

TEST(long_lengths_do_not_wrap)
{
    assert_int_equal(
        parse("PUT / HTTP/1.1\r\nHost:\r\nContent-Length: 18446744073709551615\r\n\r\n"),
        QUO_FRAMING_WHOLE);
    assert_true(head.length == UINT64_MAX);
    for (int digits = 21; digits < 60; digits++) {
        char text[200];

        snprintf(text, sizeof text, "PUT / HTTP/1.1\r\nHost:\r\nContent-Length: 1%0*d\r\n\r\n",
                 digits, 5);
        assert_int_equal(parse(text), QUO_FRAMING_WHOLE);
        assert_true(head.length > UINT64_MAX / 16);
    }
}

TEST(what_is_no_request_is_known_at_once)
{
    assert_int_equal(parse("\x16\x03\x01"), QUO_FRAMING_BAD);
    assert_int_equal(parse(" GET"), QUO_FRAMING_BAD);
    assert_int_equal(parse("GET"), QUO_FRAMING_MORE);
}

TEST(control_characters_are_found_everywhere)
{
    char text[100];

    for (int at = 0; at < 20; at++) {
        for (int c = 1; c < 256; c++) {
            const int from = snprintf(text, sizeof text, "GET / HTTP/1.1\r\nHost:\r\na: ");
            const int is_bad = (c < 0x20 && c != '\t' && c != '\n') || c == 0x7f;

            snprintf(text + from, sizeof text - (size_t)from, "bbbb\tbbbbbbbbbbbbbbbbb\r\n\r\n");
            text[from + 1 + at] = (char)c;
            if (c == '\n') /* which ends the line */
                continue;
            assert_int_equal(parse(text), is_bad ? QUO_FRAMING_BAD : QUO_FRAMING_WHOLE);
        }
    }
}

/* Decodes `text` in pieces of `size` bytes, as a connection does. */
static enum quo_framing decode(const char *text, size_t size, size_t *ret_len, size_t *ret_rest)
{
    struct quo_chunks chunks = {0};
    size_t len = 0, at = 0;

    while (at < strlen(text)) {
        const size_t piece = QUO_MIN(size, strlen(text) - at);
        size_t content = 0, taken = 0;
        enum quo_framing framing;

        memcpy(bytes + len, text + at, piece);
        framing = quo_chunks_decode(&chunks, bytes + len, piece, &content, &taken, &why);
        if (framing == QUO_FRAMING_BAD)
            return framing;
        len += content;
        at += taken;
        *ret_len = len;
        *ret_rest = strlen(text) - at;
        if (framing == QUO_FRAMING_WHOLE)
            return framing;
        assert_int_equal(taken, piece);
    }
    return QUO_FRAMING_MORE;
}

TEST(chunks_make_the_same_body_in_any_pieces)
{
    static const char text[] = "3;a=\"b\"\r\nabc\r\n00A\r\ndefghijklm\r\n0\r\nX: y\r\n\r\nGET";

    for (size_t size = 1; size < sizeof text; size++) {
        size_t len = 0, rest = 0;

        assert_int_equal(decode(text, size, &len, &rest), QUO_FRAMING_WHOLE);
        assert_int_equal(len, 13);
        assert_memory_equal(bytes, "abcdefghijklm", 13);
        assert_int_equal(rest, 3);
    }
}

TEST(endless_lines_of_chunks_are_refused)
{
    struct quo_chunks chunks = {0};
    size_t content, taken;
    enum quo_framing framing;

    memcpy(bytes, "1;", 2);
    framing = quo_chunks_decode(&chunks, bytes, 2, &content, &taken, &why);
    for (int i = 0; i < 100 && framing == QUO_FRAMING_MORE; i++) {
        memset(bytes, 'a', 1000);
        framing = quo_chunks_decode(&chunks, bytes, 1000, &content, &taken, &why);
    }
    assert_int_equal(framing, QUO_FRAMING_BAD);
}
