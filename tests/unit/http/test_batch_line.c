/* Lines of a batch: which request each stands for. */
#include "proxy/http/batches/batches.h"
#include "proxy/http/collections/collections.h"
#include "proxy/http/common/parsed.h"
#include "proxy/http/common/route.h"
#include "proxy/http/keys/keys.h"
#include "proxy/text/percent.h"
#include "tests/support/test.h"

static struct quo_batch_line line;
static struct quo_problem problem;

/* From memory of its own size, so that the sanitizer sees the end. */
static bool parse_bytes(const char *text, size_t len)
{
    char *exact = malloc(len + 1);
    bool parsed;

    assert_non_null(exact);
    memcpy(exact, text, len);
    parsed = quo_batch_line_parse(quo_slice(exact, len), &line, &problem);
    free(exact);
    return parsed;
}

static void parse(const char *text)
{
    if (!parse_bytes(text, strlen(text)))
        fail_msg("%s: %s", text, problem.detail);
}

static void assert_text(struct quo_slice got, const char *expected)
{
    if (!quo_slice_equal(got, quo_slice_of(expected)))
        fail_msg("%.*s is not %s", (int)got.len, (const char *)got.data, expected);
}

static const char *header(const char *name)
{
    static char out[256];
    const struct quo_http_header *found = quo_request_header(&line.request, name);

    if (found == NULL)
        return NULL;
    assert_true(found->value.len < sizeof out);
    memcpy(out, found->value.data, found->value.len);
    out[found->value.len] = 0;
    return out;
}

TEST(each_op_is_a_request)
{
    static const struct {
        const char *line, *method, *target, *body;
    } rows[] = {
        {"{\"op\":\"get\",\"ns\":\"n\",\"key\":\"k\"}", "GET", "/v1/kv/n/k", ""},
        {"{\"op\":\"put\",\"ns\":\"n\",\"key\":\"k\",\"value\":\"v\"}", "PUT", "/v1/kv/n/k", "v"},
        {"{\"op\":\"put\",\"ns\":\"n\",\"key\":\"k\"}", "PUT", "/v1/kv/n/k", ""},
        {"{\"op\":\"put\",\"ns\":\"n\",\"key\":\"k\",\"base64\":\"aGk=\"}", "PUT", "/v1/kv/n/k",
         "hi"},
        {"{\"op\":\"delete\",\"ns\":\"n\",\"key\":\"k\"}", "DELETE", "/v1/kv/n/k", ""},
        {"{\"op\":\"patch\",\"ns\":\"n\",\"key\":\"k\",\"value\":\"{}\"}", "PATCH", "/v1/kv/n/k",
         "{}"},
        {"{\"max\":9,\"op\":\"add\",\"ns\":\"n\",\"key\":\"k\",\"by\":-5,\"min\":0}", "POST",
         "/v1/counters/n/k:add", "{\"by\":-5,\"min\":0,\"max\":9}"},
        {"{\"op\":\"add\",\"ns\":\"n\",\"key\":\"k\",\"by\":\"9007199254740993\"}", "POST",
         "/v1/counters/n/k:add", "{\"by\":9007199254740993}"},
        {"\xef\xbb\xbf{\"op\":\"get\",\"ns\":\"n\",\"key\":\"\\ud83d\\ude00\"}", "GET",
         "/v1/kv/n/%F0%9F%98%80", ""},
        {"{\"op\":\"add\",\"ns\":\"n\",\"key\":\"k\"}", "POST", "/v1/counters/n/k:add", "{}"},
        {"{\"op\":\"append\",\"ns\":\"n\",\"key\":\"k\",\"value\":\"v\"}", "POST",
         "/v1/timelines/n/k", "v"},
        {"{\"op\":\"add-elements\",\"ns\":\"n\",\"key\":\"k\",\"elements\":[\"a\", \"b\"]}", "POST",
         "/v1/sets/n/k:add", "{\"elements\":[\"a\",\"b\"]}"},
        {"{\"elements\":[],\"op\":\"remove-elements\",\"ns\":\"n\",\"key\":\"k\"}", "POST",
         "/v1/sets/n/k:remove", "{\"elements\":[]}"},
        {"{\"op\":\"add-elements\",\"ns\":\"n\",\"key\":\"k\"}", "POST", "/v1/sets/n/k:add", "{}"},
    };

    for (size_t i = 0; i < QUO_COUNT(rows); i++) {
        parse(rows[i].line);
        assert_text(line.request.method, rows[i].method);
        assert_text(line.request.target, rows[i].target);
        assert_text(line.request.body, rows[i].body);
        quo_batch_line_free(&line);
    }
}

/* The parser of requests finds the very bytes again. */
TEST(any_key_arrives)
{
    struct quo_target target;
    uint8_t key[256];
    size_t len, at;

    parse("{\"op\":\"get\",\"ns\":\"n\",\"key\":\"a/b:add?c=d&e\\u0000\\u00e9\\\"%2F\"}");
    target = quo_route_find(line.request.target);
    assert_int_equal(target.route, QUO_ROUTE_KEY);
    assert_int_equal(target.query.len, 0);
    assert_int_equal(quo_percent_decode(target.captures[1], key, sizeof key, &len, &at), QUO_OK);
    assert_true(
        quo_slice_equal(quo_slice(key, len), quo_slice("a/b:add?c=d&e\0\xc3\xa9\"%2F", 20)));
    quo_batch_line_free(&line);
    parse("{\"op\":\"get\",\"ns\":\"n\",\"key-base64\":\"//8AAA==\"}");
    assert_text(line.request.target, "/v1/kv/n/%FF%FF%00%00");
    quo_batch_line_free(&line);
}

TEST(headers_are_headers)
{
    parse("{\"op\":\"put\",\"ns\":\"n\",\"key\":\"k\",\"content-type\":\"a/b\",\"if-match\":\"*\","
          "\"if-none-match\":\"*\",\"prefer\":\"p\",\"session-token\":\"t\","
          "\"idempotency-key\":\"a\\\"b\\\\c\"}");
    assert_int_equal(line.request.header_count, 6);
    assert_text(line.request.target, "/v1/kv/n/k");
    assert_string_equal(header("content-type"), "a/b");
    assert_string_equal(header("if-match"), "*");
    assert_string_equal(header("if-none-match"), "*");
    assert_string_equal(header("prefer"), "p");
    assert_string_equal(header("session-token"), "t");
    assert_string_equal(header("idempotency-key"), "\"a\\\"b\\\\c\"");
    quo_batch_line_free(&line);
    parse("{\"op\":\"patch\",\"ns\":\"n\",\"key\":\"k\",\"content-type\":\"text/plain\"}");
    assert_string_equal(header("content-type"), "text/plain");
    quo_batch_line_free(&line);
}

/* Who says no type has not said that a patch is a merge patch. */
TEST(no_op_brings_a_content_type)
{
    static const char *const ops[] = {"get", "put",    "delete",       "patch",
                                      "add", "append", "add-elements", "remove-elements"};
    char text[96];

    for (size_t i = 0; i < QUO_COUNT(ops); i++) {
        snprintf(text, sizeof text, "{\"op\":\"%s\",\"ns\":\"n\",\"key\":\"k\"}", ops[i]);
        parse(text);
        assert_null(header("content-type"));
        quo_batch_line_free(&line);
    }
}

TEST(elements_are_the_same_texts)
{
    uint8_t out[64];
    uint32_t count;
    size_t len;

    parse("{\"op\":\"add-elements\",\"ns\":\"n\",\"key\":\"k\","
          "\"elements\":[\"\\b\\t\\n\\u000b\\f\\r\\u0000\\u001f\",\"\\\"\\\\\\u00e9/\"]}");
    assert_true(quo_set_body_parse(line.request.body, out, &count, &len, &problem));
    assert_int_equal(count, 2);
    assert_int_equal(len, 2 + 8 + 2 + 5);
    assert_memory_equal(out, "\0\10\b\t\n\v\f\r\0\37\0\5\"\\\303\251/", len);
    quo_batch_line_free(&line);
}

/* A key is the same operation in a line as in a header of its own. */
TEST(idempotency_keys_name_the_same_operations)
{
    static const struct quo_http_header alone = {
        .name = {(const uint8_t *)"idempotency-key", 15},
        .value = {(const uint8_t *)"token", 5},
    };
    const struct quo_http_request single = {.headers = &alone, .header_count = 1};
    struct quo_opid a, b;

    parse("{\"op\":\"put\",\"ns\":\"n\",\"key\":\"k\",\"idempotency-key\":\"token\"}");
    assert_true(quo_idempotency_parse(&line.request, &a, &problem));
    assert_true(quo_idempotency_parse(&single, &b, &problem));
    assert_true(quo_opid_equal(&a, &b));
    quo_batch_line_free(&line);
}

TEST(everything_else_is_a_parameter)
{
    parse("{\"level\":\"strong\",\"op\":\"get\",\"ns\":\"n\",\"w\":2,\"key\":\"k\",\"sloppy\":true,"
          "\"order\":false,\"after\":\"c=d&e \",\"id\":\"\"}");
    assert_text(line.request.target,
                "/v1/kv/n/k?level=strong&w=2&sloppy=1&order=0&after=c%3Dd%26e%20&id=");
    quo_batch_line_free(&line);
}

static void assert_refused(const char *text, const char *word)
{
    problem.type = QUO_PROBLEM_NONE;
    if (parse_bytes(text, strlen(text)))
        fail_msg("accepted: %s", text);
    assert_int_equal(problem.type, QUO_PROBLEM_BAD_BODY);
    assert_int_equal(problem.outcome, QUO_NOT_APPLIED);
    if (strstr(problem.detail, word) == NULL)
        fail_msg("%s: %s", text, problem.detail);
    assert_null(line.members);
    assert_null(line.text);
}

TEST(what_is_no_line_is_refused)
{
    static const struct {
        const char *line, *word;
    } rows[] = {
        {"", "an object"},
        {"5", "an object"},
        {"\"x\"", "an object"},
        {"true", "an object"},
        {"null", "an object"},
        {"[]", "an object"},
        {"{", "an object"},
        {"{}}", "behind an object"},
        {"{\"op\":\"get\",\"ns\":\"n\",\"key\":\"a\"}{\"op\":\"get\"}", "--data-binary keeps them"},
        {"{\"op\":\"get\",\"ns\":\"n\",\"key\":\"a\"},", "a line of its own"},
        {"{\"op\":\"get\",\"ns\":\"n\",\"key\":\"\xff\"}",
         "in the member \"key\", stands a byte that is not UTF-8"},
        {"{\"op\":\"put\",\"ns\":\"n\",\"key\":\"name\\ud83d\",\"value\":\"x\"}",
         "at byte 32, in the member \"key\", stands half a surrogate pair"},
        {"{\"op\":\"put\",\"ns\":\"n\",\"key\":\"k\",\"value\":\"\\ude00\\ud83d\"}",
         "in the member \"value\", stands half a surrogate pair"},
        {"{\"op\":\"put\",\"ns\":\"n\",\"key\":\"k\",\"value\":\"\xc0\xaf\"}", "not UTF-8"},
        {"{\"op\":\"put\",\"ns\":\"n\",\"key\":\"k\",\"value\":\"\xed\xa0\xbd\"}", "not UTF-8"},
        {"{\"op\":\"get\",\"ns\":\"n\",\"key\":\"k\"} \"x", "a string that does not end"},
        {"[{\"op\":\"get\",\"ns\":\"n\",\"key\":\"k\"}]", "must be the whole body"},
        {"{}", "op must be one of"},
        {"{\"op\":\"GET\"}", "op must be one of"},
        {"{\"op\":1}", "op must be one of"},
        {"{\"op\":\"get\",\"key\":\"k\"}", "ns is missing"},
        {"{\"op\":\"get\",\"ns\":\"n\"}", "one of key and key-base64"},
        {"{\"op\":\"get\",\"ns\":\"n\",\"key\":\"k\",\"key-base64\":\"\"}", "one of key"},
        {"{\"op\":\"get\",\"ns\":\"n\",\"key-base64\":\"x\"}", "\"key-base64\" is not base64"},
        {"{\"op\":\"get\",\"ns\":\"n\",\"key\":\"k\",\"value\":\"\"}",
         "get has no member \"value\""},
        {"{\"op\":\"put\",\"ns\":\"n\",\"key\":\"k\",\"by\":1}", "put has no member \"by\""},
        {"{\"op\":\"add\",\"ns\":\"n\",\"key\":\"k\",\"base64\":\"\"}", "add has no member"},
        {"{\"op\":\"put\",\"ns\":\"n\",\"key\":\"k\",\"value\":\"\",\"base64\":\"\"}",
         "both there"},
        {"{\"op\":\"put\",\"ns\":\"n\",\"key\":\"k\",\"base64\":\"_w==\"}", "not base64"},
        {"{\"op\":\"put\",\"ns\":\"n\",\"key\":\"k\",\"r\":1,\"r\":1}", "\"r\" is given twice"},
    };

    for (size_t i = 0; i < QUO_COUNT(rows); i++)
        assert_refused(rows[i].line, rows[i].word);
}

TEST(members_of_another_kind_are_named)
{
    static const struct {
        const char *line, *word;
    } rows[] = {
        {"{\"op\":\"get\",\"ns\":\"n\",\"key\":{}}", "\"key\" is an object; write JSON"},
        {"{\"op\":\"put\",\"ns\":\"n\",\"key\":\"k\",\"value\":{\"a\":1}}",
         "\"value\" is an object; write JSON as a text, as in \"{\\\"a\\\": 1}\"."},
        {"{\"op\":\"get\",\"ns\":\"n\",\"key\":[\"k\"]}", "\"key\" is not a string"},
        {"{\"op\":\"get\",\"ns\":\"n\",\"key\":\"k\",\"r\":[\"1\"]}", "\"r\" is a list"},
        {"{\"op\":\"add-elements\",\"ns\":\"n\",\"key\":\"k\",\"elements\":\"a\"}",
         "\"elements\" is not a list of strings"},
        {"{\"op\":\"add-elements\",\"ns\":\"n\",\"key\":\"k\",\"elements\":[1]}",
         "\"elements\" is a list with items that are not strings"},
        {"{\"op\":\"add-elements\",\"ns\":\"n\",\"key\":\"k\",\"elements\":[[]]}",
         "\"elements\" is a list with items that are not strings"},
        {"{\"op\":\"add-elements\",\"ns\":\"n\",\"key\":\"k\",\"elements\":[{}]}",
         "\"elements\" is a list with items that are not strings"},
        {"{\"op\":\"add-elements\",\"ns\":\"n\",\"key\":\"k\",\"elements\":[null]}",
         "\"elements\" is a list with items that are not strings"},
        {"{\"op\":\"get\",\"ns\":\"n\",\"key\":null}", "one of key and key-base64 must be"},
        {"{\"op\":\"put\",\"ns\":\"n\",\"key\":\"k\",\"value\":null,\"base64\":null}",
         "\"value\" is null; leave it out"},
        {"{\"op\":\"delete\",\"ns\":\"n\",\"key\":\"k\",\"if-match\":null}",
         "\"if-match\" is null; leave it out"},
        {"{\"op\":\"add\",\"ns\":\"n\",\"key\":\"k\",\"by\":-1,\"min\":null}",
         "\"min\" is null; leave it out"},
        {"{\"op\":\"delete-timeline\",\"ns\":\"n\",\"key\":\"k\",\"keep\":null}",
         "\"keep\" is null; leave it out"},
        {"{\"op\":\"get\",\"ns\":\"n\",\"key\":\"k\",\"elements\":[\"a\"]}",
         "get has no member \"elements\""},
        {"{\"op\":\"delete-timeline\",\"ns\":\"n\",\"key\":\"k\",\"keep\":false}",
         "\"keep\" is not a number"},
        {"{\"op\":\"get\",\"ns\":1,\"key\":\"k\"}", "\"ns\" is not a string"},
        {"{\"op\":\"get\",\"ns\":\"n\",\"key\":true}", "\"key\" is not a string"},
        {"{\"op\":\"get\",\"ns\":\"n\",\"key\":\"k\",\"if-match\":1}",
         "\"if-match\" is not a string"},
        {"{\"op\":\"add\",\"ns\":\"n\",\"key\":\"k\",\"by\":\"1,\"}", "\"by\" is not a number"},
    };

    for (size_t i = 0; i < QUO_COUNT(rows); i++)
        assert_refused(rows[i].line, rows[i].word);
}

TEST(a_misspelt_member_is_refused_with_all_that_a_line_may_have)
{
    static const char text[] = "{\"op\":\"put\",\"ns\":\"n\",\"key\":\"k\",\"if_match\":\"*\"}";

    assert_false(parse_bytes(text, strlen(text)));
    assert_int_equal(problem.type, QUO_PROBLEM_BAD_QUERY);
    assert_non_null(strstr(problem.detail, " if-match, if-none-match,"));
}

TEST(unfinished_lines_are_refused)
{
    static const char whole[] = "{\"op\":\"add\",\"ns\":\"n\\u0041\",\"key\":\"k\",\"by\":1}";

    for (size_t len = 0; len < sizeof whole - 1; len++)
        assert_false(parse_bytes(whole, len));
    assert_true(parse_bytes(whole, sizeof whole - 1));
    quo_batch_line_free(&line);
}

TEST(members_are_limited)
{
    char text[1024];
    int at = snprintf(text, sizeof text, "{\"op\":\"get\",\"ns\":\"n\",\"key\":\"k\"");

    for (int i = 0; i < 29; i++)
        at += snprintf(text + at, sizeof text - (size_t)at, ",\"a%d\":%d", i, i);
    snprintf(text + at, sizeof text - (size_t)at, "}");
    assert_false(parse_bytes(text, strlen(text)));
    assert_non_null(strstr(problem.detail, "\"a0\" is no member"));
    snprintf(text + at, sizeof text - (size_t)at, ",\"z\":1}");
    assert_false(parse_bytes(text, strlen(text)));
    assert_non_null(strstr(problem.detail, "too many members"));
}

static char *fill(char c, size_t len)
{
    char *out = malloc(len + 1);

    assert_non_null(out);
    memset(out, c, len);
    out[len] = 0;
    return out;
}

/* Nothing is longer than the room made for it. */
TEST(the_longest_of_everything_fits)
{
    enum { LEN = 5000, ROOM = 6 * LEN };
    static const char *const ops[] = {"get", "append"};
    char *slashes = fill('/', LEN), *spaces = fill(' ', LEN), *marks = fill('\\', 2 * LEN);
    char *text = malloc(ROOM);

    assert_non_null(text);
    for (size_t i = 0; i < QUO_COUNT(ops); i++) {
        snprintf(text, ROOM,
                 "{\"op\":\"%s\",\"ns\":\"%s\",\"key\":\"%s\",\"idempotency-key\":\"%s\","
                 "\"level\":\"%s\"}",
                 ops[i], slashes, spaces, marks, slashes);
        parse(text);
        quo_batch_line_free(&line);
    }
    free(text);
    free(marks);
    free(spaces);
    free(slashes);
}

enum relation { SAME_RECORD = 1, PEERS = 2 };

/* Returns how two lines for the key "k" are related. Each has an op, and may have more members. */
static int relation_of(const char *op, const char *more, const char *other_op,
                       const char *other_more)
{
    struct quo_batch_line lines[2];
    struct quo_problem refusal;
    char text[200];

    for (int i = 0; i < 2; i++) {
        snprintf(text, sizeof text, "{\"op\":\"%s\",\"ns\":\"n\",\"key\":\"k\"%s}",
                 i == 0 ? op : other_op, i == 0 ? more : other_more);
        assert_true(quo_batch_line_parse(quo_slice_of(text), &lines[i], &refusal));
    }
    struct quo_line_turn second = {.order = lines[1].order};
    const struct quo_line_turn first = {.order = lines[0].order, .next = &second};
    const int relation =
        (quo_batch_order_is_same_record(&first.order, &second.order) ? SAME_RECORD : 0) |
        (quo_line_has_follower(&first) ? PEERS : 0);
    quo_batch_line_free(&lines[0]);
    quo_batch_line_free(&lines[1]);
    return relation;
}

TEST(additions_overlap_unless_they_have_a_bound_or_a_condition)
{
    const char *guarded = ",\"by\":1,\"if-match\":\"*\"";

    assert_int_equal(relation_of("add", ",\"by\":1", "add", ",\"by\":-1"), SAME_RECORD | PEERS);
    assert_int_equal(relation_of("add", ",\"by\":1", "add", ",\"by\":-1,\"min\":0"), SAME_RECORD);
    assert_int_equal(relation_of("add", guarded, "add", guarded), SAME_RECORD);
}

TEST(writes_form_a_sequence_only_if_they_take_the_same_path)
{
    const char *put = ",\"value\":\"1\",\"ttl\":5";

    parse("{\"op\":\"put\",\"ns\":\"n\",\"key\":\"k\"}");
    assert_true(line.order.needs_sequence);
    quo_batch_line_free(&line);
    assert_int_equal(relation_of("put", put, "delete", ""), SAME_RECORD | PEERS);
    assert_int_equal(relation_of("put", ",\"w\":1,\"dw\":1", "put", ",\"dw\":1,\"w\":1"),
                     SAME_RECORD | PEERS);
    assert_int_equal(relation_of("put", put, "patch", ""), SAME_RECORD);
    assert_int_equal(relation_of("put", put, "put", ",\"w\":1"), SAME_RECORD);
    assert_int_equal(relation_of("put", put, "put", ",\"idempotency-key\":\"a\""), SAME_RECORD);
    assert_int_equal(relation_of("put", put, "put", ",\"session-token\":\"a\""), SAME_RECORD);
}

TEST(a_counter_may_be_a_key_but_no_other_collection_is)
{
    assert_int_equal(relation_of("get", "", "add", ""), SAME_RECORD);
    assert_int_equal(relation_of("get", "", "append", ""), 0);
    assert_int_equal(relation_of("append", "", "elements", ""), 0);
    assert_int_equal(relation_of("append", "", "entries", ""), SAME_RECORD);
}

TEST(a_bounced_line_runs_again_only_if_no_later_one_can_overtake_it)
{
    struct quo_line_turn third = {.state = QUO_LINE_RUNNING}, *running;
    struct quo_line_turn second = {.state = QUO_LINE_BOUNCED, .next = &third};
    const struct quo_line_turn first = {.state = QUO_LINE_BOUNCED, .next = &second};

    assert_int_equal(quo_line_judge_bounced(&first), QUO_LINE_BOUNCED);
    third.state = QUO_LINE_DONE;
    assert_int_equal(quo_line_judge_bounced(&first), QUO_LINE_DONE);
    third = (struct quo_line_turn){.state = QUO_LINE_WAITING, .previous = &second};
    assert_int_equal(quo_line_judge_bounced(&first), QUO_LINE_WAITING);
    assert_false(quo_line_may_begin(&third, &running));
}
