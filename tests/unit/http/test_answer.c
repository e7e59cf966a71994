#include "tests/support/test.h"
#include "tests/unit/http/answer_fixture.h"

AROUND_ALL_TESTS(make_map, free_map);

TEST(a_value_is_given_as_it_was_stored)
{
    struct quo_response res = response(QUO_VERDICT_FOUND);

    answer_to(operation(QUO_METHOD_GET), res);
    assert_int_equal(answer.status, 200);
    assert_true(answer.has_length);
    assert_true(quo_slice_equal(answer.body, quo_slice_of("value")));
    assert_string_equal(header("etag"), TAG);
    assert_string_equal(header("content-type"), "text/plain");
    assert_string_equal(header("cache-control"), "no-cache");
    assert_string_equal(header("x-content-type-options"), "nosniff");
    assert_null(header("content-security-policy"));
    res.record.content_type.len = 0;
    res.record.value.len = 0;
    answer_to(operation(QUO_METHOD_GET), res);
    assert_int_equal(answer.status, 200);
    assert_true(answer.has_length);
    assert_int_equal(answer.body.len, 0);
    assert_string_equal(header("content-type"), "application/octet-stream");
}

TEST(stored_pages_have_no_rights)
{
    static const char *const plain[] = {"", "application/json", "text/plain; charset=utf-8",
                                        "Application/Octet-Stream"};
    static const char *const pages[] = {"text/html",    "image/svg+xml", "application/xhtml+xml",
                                        "text/plainer", "text",          "application/pdf"};

    for (size_t i = 0; i < QUO_COUNT(plain) + QUO_COUNT(pages); i++) {
        const bool is_page = i >= QUO_COUNT(plain);
        struct quo_response res = response(QUO_VERDICT_FOUND);

        res.record.content_type = quo_slice_of(is_page ? pages[i - QUO_COUNT(plain)] : plain[i]);
        answer_to(operation(QUO_METHOD_GET), res);
        assert_int_equal(header("content-security-policy") != NULL, is_page);
    }
}

TEST(pages_of_others_read_what_is_shared)
{
    answer_to(operation(QUO_METHOD_GET), response(QUO_VERDICT_FOUND));
    quo_answer_add_cors_headers(&answer, quo_slice(NULL, 0));
    assert_string_equal(header("vary"), "consistency, session-token, origin");
    assert_null(header("access-control-allow-origin"));
    answer_to(operation(QUO_METHOD_GET), response(QUO_VERDICT_FOUND));
    quo_answer_add_cors_headers(&answer, quo_slice_of("https://app.example"));
    assert_string_equal(header("access-control-allow-origin"), "https://app.example");
    assert_non_null(strstr(header("access-control-expose-headers"), "etag, "));
    assert_null(header("access-control-allow-methods"));
    quo_answer_for_http_options(QUO_METHOD_GET | QUO_METHOD_PUT, &facts, &answer);
    quo_answer_add_cors_headers(&answer, quo_slice_of("https://app.example"));
    assert_string_equal(header("vary"), "origin");
    assert_string_equal(header("access-control-allow-methods"), "GET, PUT");
    assert_non_null(strstr(header("access-control-allow-headers"), "authorization, "));
    quo_answer_for_index_page(quo_slice_of("text"), NULL, &facts, &answer);
    assert_string_equal(header("vary"), "accept");
    quo_answer_add_cors_headers(&answer, quo_slice(NULL, 0));
    assert_string_equal(header("vary"), "accept, origin");
}

TEST(what_a_value_has_to_live_is_told)
{
    struct quo_response res = response(QUO_VERDICT_FOUND);

    answer_to(operation(QUO_METHOD_GET), res);
    assert_null(header("quorate-ttl"));
    res.left_ms = 1;
    answer_to(operation(QUO_METHOD_GET), res);
    assert_string_equal(header("quorate-ttl"), "0.001");
    res.left_ms = QUO_TTL_MAX_MS;
    answer_to(operation(QUO_METHOD_HEAD), res);
    assert_string_equal(header("quorate-ttl"), "315619200.000");
}

TEST(a_settled_value_keeps_its_tag)
{
    struct quo_response res = response(QUO_VERDICT_FOUND);

    res.record.version = (struct quo_version){0xfff00, 1};
    answer_to(operation(QUO_METHOD_GET), res);
    assert_string_equal(header("etag"), TAG);
}

TEST(a_write_has_a_tag_and_no_body)
{
    static const enum quo_method methods[] = {QUO_METHOD_PUT, QUO_METHOD_DELETE};

    for (size_t i = 0; i < QUO_COUNT(methods); i++) {
        answer_to(operation(methods[i]), response(QUO_VERDICT_WRITTEN));
        assert_int_equal(answer.status, 204);
        assert_false(answer.has_length);
        assert_int_equal(answer.body.len, 0);
        assert_string_equal(header("etag"), TAG);
        assert_null(header("content-type"));
        assert_null(header("operation-id"));
    }
}

TEST(conditions_of_reads_are_kept)
{
    static const struct {
        const char *if_match, *if_none_match;
        int found;
    } rows[] = {
        {"", TAG, 304},  {"", "W/" TAG, 304}, {"", "*", 304},           {"", OTHER, 200},
        {TAG, "", 200},  {"*", "", 200},      {OTHER, "", 412},         {"W/" TAG, "", 412},
        {TAG, TAG, 304}, {OTHER, TAG, 412},   {"", OTHER "," TAG, 304},
    };

    for (size_t i = 0; i < QUO_COUNT(rows); i++) {
        struct quo_operation op = operation(QUO_METHOD_GET);

        op.if_match = quo_slice_of(rows[i].if_match);
        op.if_none_match = quo_slice_of(rows[i].if_none_match);
        answer_to(op, response(QUO_VERDICT_FOUND));
        assert_int_equal(answer.status, rows[i].found);
        assert_string_equal(header("etag"), TAG);
        if (answer.status == 304) {
            assert_int_equal(answer.body.len, 0);
            assert_false(answer.has_length);
        }
        /* Conditions are for answers that would succeed without them. */
        answer_to(op, response(QUO_VERDICT_ABSENT));
        assert_int_equal(answer.status, 404);
        assert_true(body_has("key-not-found"));
    }
}

TEST(a_weak_tag_is_named_with_its_cause)
{
    struct quo_operation get = operation(QUO_METHOD_GET), put = operation(QUO_METHOD_PUT);
    struct quo_response failed = decided(QUO_CHANGE_CONDITION);

    get.if_match = quo_slice_of(OTHER ", W/" TAG);
    answer_to(get, response(QUO_VERDICT_FOUND));
    assert_int_equal(answer.status, 412);
    assert_true(body_has("a weak tag"));
    assert_true(body_has("\"do\":\"Send the tag without the W/"));
    get.if_match = quo_slice_of("W/" OTHER);
    answer_to(get, response(QUO_VERDICT_FOUND));
    assert_false(body_has("weak"));
    put.condition = QUO_CONDITION_TAGS;
    answer_to(put, failed);
    assert_int_equal(answer.status, 412);
    assert_false(body_has("weak"));
    put.has_weak_tag = true;
    answer_to(put, failed);
    assert_true(body_has("a weak tag"));
}

TEST(caches_ask_before_they_show_a_copy)
{
    static const char vary[] = "consistency, session-token";
    struct quo_problem problem;

    answer_to(operation(QUO_METHOD_GET), response(QUO_VERDICT_ABSENT));
    assert_string_equal(header("cache-control"), "no-cache");
    assert_string_equal(header("vary"), vary);
    answer_to(operation(QUO_METHOD_GET), response(QUO_VERDICT_UNAVAILABLE));
    assert_string_equal(header("cache-control"), "no-cache");
    answer_to(operation(QUO_METHOD_PUT), response(QUO_VERDICT_WRITTEN));
    assert_string_equal(header("cache-control"), "no-cache");
    assert_null(header("vary"));
    quo_problem_set(&problem, QUO_PROBLEM_KEY_TOO_LONG, "x");
    quo_answer_for_problem(&problem, &facts, &answer);
    assert_int_equal(answer.status, 414);
    assert_string_equal(header("cache-control"), "no-cache");
}

TEST(absence_is_told_at_its_level)
{
    struct quo_response res = response(QUO_VERDICT_ABSENT);

    res.receipt.version = QUO_VERSION_NONE;
    answer_to(operation(QUO_METHOD_HEAD), res);
    assert_int_equal(answer.status, 404);
    assert_true(body_has("no such key at level strong: 2 of 3"));
    assert_null(header("etag"));
    assert_null(strstr(header("consistency-receipt"), "version"));
}

/* What a client is told of it. */
static const char *words_of(enum quo_status refusal)
{
    if (refusal == QUO_BAD_KIND)
        return "has a namespace bank (id 1) of kind cas with group_depth 0, and that of the nodes";
    if (refusal == QUO_DISK_FULL)
        return "a replica has no room";
    return refusal == QUO_BUSY ? "a limit is reached, or" : quo_status_text(refusal);
}

TEST(refusals_have_their_status)
{
    static const struct {
        enum quo_status refusal;
        int status;
        const char *slug;
    } rows[] = {
        {QUO_BUSY, 503, "overloaded"},          {QUO_DISK_FULL, 507, "storage-full"},
        {QUO_READ_ONLY, 503, "read-only"},      {QUO_IO_ERROR, 500, "storage-failed"},
        {QUO_CORRUPT, 500, "storage-failed"},   {QUO_WRONG_EPOCH, 503, "map-outdated"},
        {QUO_NOT_REPLICA, 503, "map-outdated"}, {QUO_BAD_KIND, 503, "maps-differ"},
        {QUO_SKEW, 503, "clock-skew"},          {QUO_NACK, 409, "contention"},
        {QUO_MALFORMED, 500, "internal"},
    };

    for (size_t i = 0; i < QUO_COUNT(rows); i++) {
        struct quo_response res = response(QUO_VERDICT_REFUSED);

        res.refusal = rows[i].refusal;
        answer_to(operation(QUO_METHOD_PUT), res);
        assert_int_equal(answer.status, rows[i].status);
        assert_true(body_has(rows[i].slug));
        assert_true(body_has("\"outcome\":\"not-applied\""));
        assert_true(body_has(words_of(rows[i].refusal)));
        assert_true((header("retry-after") != NULL) == (rows[i].status == 503));
        /* What may have happened is never reported as what did not. */
        res.outcome = QUO_UNKNOWN;
        answer_to(operation(QUO_METHOD_PUT), res);
        assert_int_equal(answer.status, 504);
        assert_true(body_has("outcome-unknown"));
        assert_true(body_has("\"outcome\":\"unknown\""));
        assert_null(header("retry-after"));
        assert_string_equal(header("link"), "<" BLIND_PATH ">; rel=\"/rels/operation\"");
        assert_true(body_has("\"operation\":\"" BLIND_PATH "\""));
    }
}

TEST(shortages_are_counted)
{
    struct quo_response res = response(QUO_VERDICT_UNAVAILABLE);

    res.receipt.replies = 1;
    answer_to(operation(QUO_METHOD_GET), res);
    assert_int_equal(answer.status, 503);
    assert_string_equal(header("retry-after"), "1");
    assert_true(body_has("\"need\":2"));
    assert_true(body_has("\"got\":1"));
    assert_null(strstr(header("consistency-receipt"), "level="));
    assert_non_null(strstr(header("consistency-receipt"), "asked=strong"));
    res.verdict = QUO_VERDICT_TIMEOUT;
    res.elapsed_us = 250123;
    {
        struct quo_operation op = operation(QUO_METHOD_GET);

        quo_answer_for_key_operation(&op, &res, map, &facts, &answer);
    }
    assert_int_equal(answer.status, 504);
    assert_true(body_has("strong needs 2 of 3 replicas; 1 answered within 250 ms"));
    assert_true(body_has("\"outcome\":\"not-applied\""));
}

TEST(missing_nodes_are_named)
{
    struct quo_response res = response(QUO_VERDICT_UNAVAILABLE);

    res.receipt.replies = 0;
    res.receipt.missing_count = 3;
    for (uint16_t i = 0; i < 3; i++) {
        res.receipt.missing[i] = i;
        res.receipt.is_down[i] = i != 1;
    }
    /* One can be reached, and was not even asked. */
    answer_to(operation(QUO_METHOD_GET), res);
    assert_true(body_has("needs 2 of 3 replicas, and this proxy cannot reach node-1, node-3."));
    assert_false(body_has("answered within"));
    assert_true(body_has("\"got\":1"));
    res.verdict = QUO_VERDICT_TIMEOUT;
    answer_to(operation(QUO_METHOD_GET), res);
    assert_true(body_has("0 answered within 0 ms. Cannot be reached: node-1, node-3. No answer "
                         "yet: node-2."));
    /* Who has refused has answered. A node that lost its disk refuses until it has caught up. */
    res.verdict = QUO_VERDICT_REFUSED;
    res.refusal = QUO_BUSY;
    answer_to(operation(QUO_METHOD_GET), res);
    assert_false(body_has("No answer yet"));
    assert_true(body_has("a replica is catching up after a loss"));
    assert_true(body_has("Missing: node-2."));
}

TEST(an_unknown_outcome_never_says_that_nothing_happened)
{
    static const enum quo_status refusals[] = {QUO_BUSY, QUO_DISK_FULL, QUO_UNAVAILABLE};

    for (size_t i = 0; i < QUO_COUNT(refusals); i++) {
        struct quo_response res = response(QUO_VERDICT_REFUSED);

        res.refusal = refusals[i];
        res.outcome = QUO_UNKNOWN;
        answer_to(operation(QUO_METHOD_PUT), res);
        assert_int_equal(answer.status, 504);
        assert_true(body_has("a replica"));
        assert_false(body_has("othing was"));
    }
}

TEST(late_answers_lead_somewhere)
{
    static const struct {
        enum quo_route route;
        enum quo_method method;
        enum quo_effectuality outcome;
        const char *advice;
    } rows[] = {
        {QUO_ROUTE_KEY, QUO_METHOD_GET, QUO_NOT_APPLIED, "Send the request again."},
        {QUO_ROUTE_KEY, QUO_METHOD_PUT, QUO_NOT_APPLIED, "Nothing was written"},
        {QUO_ROUTE_KEY, QUO_METHOD_PUT, QUO_UNKNOWN, "GET the operation that the answer links to"},
        {QUO_ROUTE_ADD, QUO_METHOD_POST, QUO_UNKNOWN, "If it had an Idempotency-Key"},
    };

    for (size_t i = 0; i < QUO_COUNT(rows); i++) {
        struct quo_operation op = operation(rows[i].method);
        struct quo_response res = response(QUO_VERDICT_TIMEOUT);
        struct quo_namespace merging = map->namespaces[0];

        merging.kind = QUO_KIND_CRDT;
        op.route = rows[i].route;
        if (op.route == QUO_ROUTE_ADD)
            op.ns = &merging;
        res.outcome = rows[i].outcome;
        answer_to(op, res);
        assert_int_equal(answer.status, 504);
        assert_true(body_has(rows[i].advice));
        assert_true(header("link") != NULL || !body_has("links to"));
    }
}

TEST(a_late_read_has_no_operation)
{
    struct quo_response res = response(QUO_VERDICT_TIMEOUT);

    answer_to(operation(QUO_METHOD_GET), res);
    assert_int_equal(answer.status, 504);
    assert_null(header("link"));
    /* Nor has a blind write that had no version yet. */
    res.receipt.version = QUO_VERSION_NONE;
    answer_to(operation(QUO_METHOD_PUT), res);
    assert_int_equal(answer.status, 504);
    assert_null(header("link"));
    assert_false(body_has("\"operation\""));
}

TEST(receipts_say_what_the_replicas_showed)
{
    static const char read[] =
        "level=strong, asked=strong, n=3, r=2, replies=2, acks=2, disk=1, rtt=1, "
        "version=\"0000000000000a000000000000000b00\", stable, repaired=?0, epoch=7, "
        "replicas=(\"node-2\" \"0000000000000063\")";
    static const char write[] =
        "level=strong, asked=strong, n=3, w=2, dw=2, replies=2, acks=2, disk=1, rtt=1, hedges=3, "
        "version=\"0000000000000a000000000000000b00\", stable=?0, epoch=7, "
        "replicas=(\"node-2\" \"0000000000000063\")";
    struct quo_operation op = operation(QUO_METHOD_GET);
    struct quo_response res = response(QUO_VERDICT_FOUND);
    char out[QUO_RECEIPT_MAX];
    size_t len;

    len = quo_receipt_format(&res, &op.consistency, false, op.ns, map, out);
    assert_int_equal(len, sizeof read - 1);
    assert_memory_equal(out, read, len);
    res.receipt.hedges = 3;
    res.receipt.stable = false;
    len = quo_receipt_format(&res, &op.consistency, true, op.ns, map, out);
    assert_int_equal(len, sizeof write - 1);
    assert_memory_equal(out, write, len);
}

TEST(receipts_name_zones_where_there_are_some)
{
    struct quo_operation op = operation(QUO_METHOD_GET);
    struct quo_response res = response(QUO_VERDICT_FOUND);

    res.receipt.answered[1] = 13;
    for (uint32_t i = 0; i < 3; i++)
        snprintf(map->nodes[i].zone, sizeof map->nodes[i].zone, "%s", i == 0 ? "a" : "eu-west-1b");
    answer_to(op, res); /* node-2 and node-3 */
    assert_non_null(strstr(header("consistency-receipt"),
                           "replicas=(\"node-2\" \"node-3\"), zones=(\"eu-west-1b\")"));
    res.receipt.answered[1] = 11;
    answer_to(op, res);
    assert_non_null(strstr(header("consistency-receipt"), "), zones=(\"eu-west-1b\" \"a\")"));
    res.receipt.replies = 0;
    answer_to(op, res);
    assert_null(strstr(header("consistency-receipt"), "zones"));
    for (uint32_t i = 0; i < 3; i++)
        memset(map->nodes[i].zone, 0, sizeof map->nodes[i].zone);
}

/* Of the longest names, each in a zone of its own. */
TEST(the_names_of_all_members_fit)
{
    struct quo_operation op = operation(QUO_METHOD_PUT);
    struct quo_response res = response(QUO_VERDICT_WRITTEN);
    const uint32_t count = map->node_count;
    struct quo_node_info nodes[QUO_MEMBERS_MAX];
    char out[QUO_RECEIPT_MAX];

    memcpy(nodes, map->nodes, sizeof nodes);
    map->node_count = res.receipt.replies = QUO_MEMBERS_MAX;
    for (uint8_t i = 0; i < QUO_MEMBERS_MAX; i++) {
        struct quo_node_info *node = &map->nodes[i];
        *node = (struct quo_node_info){.replica = 100 + i};
        memset(node->name, 'a' + i, QUO_NAME_MAX);
        memset(node->zone, 'a' + i, QUO_NAME_MAX);
        res.receipt.answered[i] = node->replica;
    }
    op.consistency.sloppy = op.consistency.session.is_passive = true;
    res.receipt.hedges = res.receipt.hints = 255;
    res.receipt.epoch = UINT32_MAX;
    assert_true(quo_receipt_format(&res, &op.consistency, true, op.ns, map, out) < sizeof out);
    memcpy(map->nodes, nodes, sizeof nodes);
    map->node_count = count;
}

TEST(receipts_tell_that_something_newer_was_there)
{
    struct quo_operation op = operation(QUO_METHOD_PUT);
    struct quo_response res = response(QUO_VERDICT_WRITTEN);

    answer_to(op, res);
    assert_null(strstr(header("consistency-receipt"), "superseded"));
    res.receipt.superseded = true;
    answer_to(op, res);
    assert_non_null(strstr(header("consistency-receipt"), ", superseded, "));
}

TEST(receipts_tell_replicas_from_those_who_stand_in)
{
    struct quo_operation op = operation(QUO_METHOD_PUT);
    struct quo_response res = response(QUO_VERDICT_WRITTEN);

    op.consistency = (struct quo_consistency){
        .level = QUO_LEVEL_EVENTUAL, .sloppy = true, .n = 3, .w = 2, .dw = 2};
    res.receipt.level = QUO_LEVEL_EVENTUAL;
    res.receipt.acks = 1;
    res.receipt.hints = 1;
    res.receipt.sloppy = true;
    answer_to(op, res);
    assert_non_null(strstr(header("consistency-receipt"),
                           "w=2, dw=2, replies=2, acks=1, disk=1, sloppy, hints=1, rtt=1"));
    res.receipt.hints = 0;
    res.receipt.sloppy = false;
    answer_to(op, res);
    assert_non_null(strstr(header("consistency-receipt"), "disk=1, sloppy=?0, hints=0, rtt=1"));
    op.consistency.sloppy = false;
    answer_to(op, res);
    assert_null(strstr(header("consistency-receipt"), "sloppy"));
    assert_null(strstr(header("consistency-receipt"), "hints"));
}

TEST(the_longest_receipt_fits)
{
    struct quo_operation op = operation(QUO_METHOD_GET);
    struct quo_response res = response(QUO_VERDICT_FOUND);
    static const uint8_t long_key[QUO_KEY_MAX];
    char out[QUO_RECEIPT_MAX], id[QUO_REQUEST_ID_MAX + 1];
    struct quo_answer_facts long_facts = {.request_id = id, .total_us = UINT64_MAX};

    memset(id, 'i', sizeof id);
    id[QUO_REQUEST_ID_MAX] = 0;
    memset(map->nodes[0].name, 'n', QUO_NAME_MAX);
    memset(&res.receipt.replies, 0xff, 1);
    res.receipt.acks = res.receipt.disk = res.receipt.round_trips = res.receipt.hedges = 255;
    res.receipt.epoch = UINT32_MAX;
    res.receipt.stable = false;
    res.receipt.hints = 255;
    op.consistency.sloppy = true;
    res.elapsed_us = UINT64_MAX;
    for (size_t i = 0; i < QUO_COUNT(res.receipt.answered); i++)
        res.receipt.answered[i] = 11;
    assert_true(quo_receipt_format(&res, &op.consistency, true, op.ns, map, out) < sizeof out);
    quo_answer_for_key_operation(&op, &res, map, &long_facts, &answer);
    op = operation(QUO_METHOD_PUT);
    op.key = quo_slice(long_key, sizeof long_key);
    res.is_consensus = true;
    res.since = 1;
    res.verdict = QUO_VERDICT_TIMEOUT;
    res.outcome = QUO_UNKNOWN;
    quo_answer_for_key_operation(&op, &res, map, &long_facts, &answer);
    assert_int_equal(answer.status, 504);
    res.verdict = QUO_VERDICT_WRITTEN;
    op.prefers_representation = true;
    res.change.changed = res.record.changed;
    res.change.replayed = true;
    quo_answer_for_key_operation(&op, &res, map, &long_facts, &answer);
    assert_int_equal(answer.status, 200);
    assert_non_null(strstr(header("content-location"), "%00%00"));
    snprintf(map->nodes[0].name, sizeof map->nodes[0].name, "node-1");
}

TEST(who_was_waited_for_is_named)
{
    struct quo_response res = response(QUO_VERDICT_FOUND);
    bool suspects[3] = {true, true, true};
    char names[QUO_WAITED_MAX];

    res.receipt.waited = quo_waited(2, 500000, 100);
    assert_int_equal(quo_waited_for(&res.receipt, map, suspects, names), 6);
    assert_memory_equal(names, "node-3", 6);
    res.receipt.missing_count = 2;
    res.receipt.missing[0] = 1;
    assert_int_equal(quo_waited_for(&res.receipt, map, suspects, names), 13);
    assert_memory_equal(names, "node-2 node-1", 13);
    suspects[0] = suspects[1] = false;
    assert_int_equal(quo_waited_for(&res.receipt, map, suspects, names), 6);
    suspects[2] = false;
    assert_int_equal(quo_waited_for(&res.receipt, map, suspects, names), 0);
    suspects[2] = true;
    res.receipt.waited = (struct quo_waited){0};
    assert_int_equal(quo_waited_for(&res.receipt, map, suspects, names), 0);
}

TEST(problems_and_options_list_methods)
{
    struct quo_problem problem;

    quo_problem_set(&problem, QUO_PROBLEM_METHOD_NOT_ALLOWED, "x");
    problem.allowed = QUO_METHOD_GET | QUO_METHOD_OPTIONS;
    quo_answer_for_problem(&problem, &facts, &answer);
    assert_int_equal(answer.status, 405);
    assert_string_equal(header("allow"), "GET, OPTIONS");
    assert_string_equal(header("content-type"), "application/problem+json");
    assert_string_equal(header("server-timing"), "total;dur=1234.567");
    quo_problem_set(&problem, QUO_PROBLEM_BAD_KEY, "x");
    quo_answer_for_problem(&problem, &facts, &answer);
    assert_null(header("allow"));
    assert_null(header("accept-patch"));
    quo_problem_set(&problem, QUO_PROBLEM_PATCH_TYPE_UNSUPPORTED, "x");
    quo_answer_for_problem(&problem, &facts, &answer);
    assert_int_equal(answer.status, 415);
    assert_string_equal(header("accept-patch"), "application/merge-patch+json");
    quo_answer_for_http_options(QUO_METHOD_PUT, &facts, &answer);
    assert_int_equal(answer.status, 204);
    assert_string_equal(header("allow"), "PUT");
    assert_null(header("accept-patch"));
    quo_answer_for_http_options(QUO_METHOD_PATCH, &facts, &answer);
    assert_string_equal(header("accept-patch"), "application/merge-patch+json");
}
