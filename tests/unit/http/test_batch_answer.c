/* Lines of the answer to a batch. */
#include "tests/unit/http/answer_fixture.h"

#include "proxy/http/batches/batches.h"

static struct quo_text out;
static struct quo_batch_sum sum;

/* The line of the answer made last. */
static const char *line(bool is_write)
{
    quo_text_free(&out);
    quo_batch_write_line_answer_json(&answer, is_write, &out, &sum);
    assert_false(out.failed);
    assert_ptr_equal(strchr(out.data, '\n'), out.data + out.size - 1);
    return out.data;
}

static void assert_has(const char *text, const char *part)
{
    if (strstr(text, part) == NULL)
        fail_msg("%s is not in %s", part, text);
}

static void assert_lacks(const char *text, const char *part)
{
    if (strstr(text, part) != NULL)
        fail_msg("%s is in %s", part, text);
}

static const char *value_line(const char *bytes, size_t len)
{
    struct quo_response res = response(QUO_VERDICT_FOUND);

    res.record.value = quo_slice(bytes, len);
    answer_to(operation(QUO_METHOD_GET), res);
    return line(false);
}

AROUND_ALL_TESTS(make_map, free_map);

TEST(a_value_comes_with_what_is_said_of_it)
{
    const char *text = value_line("value", 5);

    assert_has(text, "{\"status\":200,");
    assert_has(text, "\"consistency-receipt\":\"level=strong, ");
    assert_has(text, "replicas=(\\\"node-2\\\"");
    assert_has(text, "\"etag\":\"\\\"0000000000000a000000000000000b00\\\"\"");
    assert_has(text, "\"content-type\":\"text/plain\",\"value\":\"value\"}\n");
    assert_lacks(text, "outcome");
    assert_lacks(text, "request-id");
    assert_lacks(text, "server-timing");
    assert_lacks(text, "cache-control");
    assert_lacks(text, "nosniff");
}

TEST(values_are_text_or_base64)
{
    assert_has(value_line("", 0), ",\"value\":\"\"}");
    assert_has(value_line("a\"b\\\n\t\r\xc3\xa9", 9),
               ",\"value\":\"a\\\"b\\\\\\n\\t\\r\xc3\xa9\"}");
    assert_has(value_line("\xff", 1), ",\"base64\":\"/w==\"}");
    assert_has(value_line("a\0", 2), ",\"base64\":\"YQA=\"}");
    assert_has(value_line("\x1b", 1), ",\"base64\":\"Gw==\"}");
    assert_has(value_line("\x7f", 1), ",\"base64\":\"fw==\"}");
    assert_has(value_line("\xed\xa0\x80", 3), ",\"base64\":\"7aCA\"}");
}

/* What a client stored as Content-Type may be any bytes. */
TEST(headers_that_are_no_text_become_it)
{
    struct quo_response res = response(QUO_VERDICT_FOUND);

    res.record.content_type = quo_slice_of("caf\xe9");
    answer_to(operation(QUO_METHOD_GET), res);
    assert_has(line(false), ",\"content-type\":\"caf\xc3\xa9\",");
}

TEST(writes_say_their_outcome)
{
    struct quo_response res = response(QUO_VERDICT_WRITTEN);

    answer_to(operation(QUO_METHOD_PUT), res);
    assert_has(line(true), "{\"status\":204,\"outcome\":\"applied\",");
    assert_lacks(out.data, "\"value\"");
    answer_to(operation(QUO_METHOD_PUT), decided(QUO_CHANGE_CONDITION));
    assert_has(line(true), "{\"status\":412,\"outcome\":\"not-applied\",");
    assert_has(out.data, ",\"problem\":{\"type\":\"/problems/precondition-failed\",");
    assert_lacks(out.data, "content-type");
    struct quo_operation shown = operation(QUO_METHOD_PUT);
    shown.prefers_representation = true;
    answer_to(shown, decided(QUO_CHANGE_CONDITION));
    assert_has(line(true), "{\"status\":412,\"outcome\":\"not-applied\",");
    assert_has(out.data, ",\"value\":\"value\"}");
    res = response(QUO_VERDICT_TIMEOUT);
    res.outcome = QUO_UNKNOWN;
    answer_to(operation(QUO_METHOD_PUT), res);
    assert_has(line(true), "{\"status\":504,\"outcome\":\"unknown\",");
}

TEST(documents_stand_as_they_are)
{
    struct quo_operation adding = operation(QUO_METHOD_POST);
    struct quo_response res = decided(QUO_CHANGE_DONE);

    adding.route = QUO_ROUTE_ADD;
    res.change.has_counter = true;
    res.change.counter = -7;
    answer_to(adding, res);
    assert_has(line(true), ",\"document\":{\"value\":-7}}\n");
    assert_lacks(out.data, "content-type");
}

TEST(all_are_counted)
{
    struct quo_response res = response(QUO_VERDICT_TIMEOUT);

    memset(&sum, 0, sizeof sum);
    value_line("x", 1);
    answer_to(operation(QUO_METHOD_GET), res);
    line(false);
    res.outcome = QUO_UNKNOWN;
    answer_to(operation(QUO_METHOD_PUT), res);
    line(true);
    answer_to(operation(QUO_METHOD_PUT), response(QUO_VERDICT_WRITTEN));
    line(true);
    quo_text_free(&out);
    quo_batch_write_summary_json(&sum, false, NULL, &out);
    assert_string_equal(out.data,
                        "{\"summary\":{\"lines\":4,\"succeeded\":2,\"failed\":2,\"unknown\":1}}\n");
    quo_text_free(&out);
    const struct quo_answer_facts slow = {.total_us = 2500, .node = "node-2", .node_us = 2001};
    quo_batch_write_summary_json(&sum, false, &slow, &out);
    assert_non_null(
        strstr(out.data,
               "1},\"server-timing\":\"total;dur=2.500, node;dur=2.001;desc=\\\"node-2\\\"\"}\n"));
    quo_text_free(&out);
}
