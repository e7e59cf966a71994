/* Answers of counters: additions, sums, and what a slot refuses. */
#include "tests/support/test.h"
#include "tests/unit/http/answer_fixture.h"

static struct quo_namespace merging;

static struct quo_operation at(enum quo_route route, enum quo_method method)
{
    struct quo_operation ret = operation(method);

    merging = map->namespaces[0];
    merging.kind = QUO_KIND_CRDT;
    ret.route = route;
    ret.ns = &merging;
    return ret;
}

AROUND_ALL_TESTS(make_map, free_map);

TEST(an_addition_says_no_more_than_that)
{
    struct quo_response res = response(QUO_VERDICT_WRITTEN);

    answer_to(at(QUO_ROUTE_ADD, QUO_METHOD_POST), res);
    assert_int_equal(answer.status, 204);
    assert_false(answer.has_length);
    assert_int_equal(answer.body.len, 0);
    assert_null(header("etag"));
    assert_null(header("operation-id"));
    assert_null(header("idempotent-replayed"));
    res.change.replayed = true;
    answer_to(at(QUO_ROUTE_ADD, QUO_METHOD_POST), res);
    assert_string_equal(header("idempotent-replayed"), "?1");
}

TEST(what_a_slot_refuses_has_its_problem)
{
    static const struct {
        enum quo_status refusal;
        int status;
        const char *slug, *outcome;
    } rows[] = {
        {QUO_OUT_OF_BOUNDS, 412, "counter-bound", "\"not-applied\""},
        {QUO_KEY_REUSED, 422, "idempotency-key-reused", "\"not-applied\""},
        {QUO_RING_FULL, 429, "too-many-idempotency-keys", "\"not-applied\""},
        {QUO_HISTORY_LOST, 409, "history-lost", "\"unknown\""},
        {QUO_BUSY, 503, "overloaded", "\"not-applied\""},
        {QUO_SKEW, 503, "clock-skew", "\"not-applied\""},
    };

    for (size_t i = 0; i < QUO_COUNT(rows); i++) {
        struct quo_response res = response(QUO_VERDICT_REFUSED);

        res.refusal = rows[i].refusal;
        answer_to(at(QUO_ROUTE_ADD, QUO_METHOD_POST), res);
        assert_int_equal(answer.status, rows[i].status);
        assert_true(body_has(rows[i].slug));
        assert_true(body_has(rows[i].outcome));
    }
}

/* Two of three are enough for the level, and yet nobody may add it but one. */
TEST(an_addition_names_the_replica_that_it_waits_for)
{
    struct quo_response res = response(QUO_VERDICT_UNAVAILABLE);

    res.receipt.replies = 0;
    res.receipt.missing_count = 3;
    for (uint16_t i = 0; i < 3; i++) {
        res.receipt.missing[i] = i;
        res.receipt.is_down[i] = i == 1;
    }
    answer_to(at(QUO_ROUTE_ADD, QUO_METHOD_POST), res);
    assert_int_equal(answer.status, 503);
    assert_true(body_has("An addition with this Idempotency-Key belongs to one replica"));
    assert_true(body_has("cannot reach: node-2."));
    assert_true(body_has("\"need\":1,\"got\":0"));
    assert_true(body_has("the same Idempotency-Key until that replica is back"));
    res.receipt.is_down[2] = true;
    answer_to(at(QUO_ROUTE_ADD, QUO_METHOD_POST), res);
    assert_true(body_has("needs 2 of 3 replicas, and this proxy cannot reach node-2, node-3."));
}

/* Nobody could tell what became of it: the slots know it by its key alone. */
TEST(an_unknown_addition_has_no_operation)
{
    struct quo_response res = response(QUO_VERDICT_TIMEOUT);

    res.outcome = QUO_UNKNOWN;
    answer_to(at(QUO_ROUTE_ADD, QUO_METHOD_POST), res);
    assert_int_equal(answer.status, 504);
    assert_true(body_has("outcome-unknown"));
    assert_true(body_has("if it is sent again with its Idempotency-Key, it counts once"));
    assert_null(header("link"));
    assert_false(body_has("\"operation\""));
}

static void sum_to(struct quo_operation op, struct quo_response res, const int64_t *values,
                   size_t count)
{
    struct quo_slot_sum sum = {0};

    for (size_t i = 0; i < count; i++)
        quo_slot_sum_add(&sum, values[i]);
    quo_answer_for_counter_sum(&op, &res, &sum, map, &facts, &answer);
}

TEST(a_sum_is_a_value)
{
    static const int64_t some[] = {INT64_MAX, -5, INT64_MIN, 7}, many[] = {INT64_MAX, 1};
    struct quo_response res = response(QUO_VERDICT_FOUND);

    res.receipt.version = QUO_VERSION_NONE;
    sum_to(at(QUO_ROUTE_COUNTER, QUO_METHOD_GET), res, some, 4);
    assert_int_equal(answer.status, 200);
    assert_true(body_is("{\"value\":1}\n"));
    assert_string_equal(header("content-type"), "application/json");
    assert_string_equal(header("cache-control"), "no-cache");
    assert_non_null(header("consistency-receipt"));
    struct quo_operation op = at(QUO_ROUTE_COUNTER, QUO_METHOD_GET);
    op.if_match = quo_slice_of(TAG);
    sum_to(op, res, some, 4);
    assert_int_equal(answer.status, 412);
    op.if_match = op.if_none_match = quo_slice_of("*");
    sum_to(op, res, some, 4);
    assert_int_equal(answer.status, 304);
    sum_to(at(QUO_ROUTE_COUNTER, QUO_METHOD_GET), res, many, 2);
    assert_int_equal(answer.status, 409);
    assert_true(body_has("not-a-counter"));
}

static bool is_news(struct quo_operation op, enum quo_verdict verdict, const char *known,
                    int64_t value)
{
    const struct quo_response res = response(verdict);
    struct quo_slot_sum sum = {0};

    op.if_none_match = quo_slice_of(known);
    quo_slot_sum_add(&sum, value);
    return quo_counter_sum_is_new_to_client(&op, &res, &sum);
}

/* Whatever the parts are that make it. */
TEST(the_tag_of_a_sum_is_that_of_its_value)
{
    static const int64_t some[] = {7, -3}, others[] = {4}, more[] = {5};
    struct quo_response res = response(QUO_VERDICT_FOUND);
    struct quo_operation op = at(QUO_ROUTE_COUNTER, QUO_METHOD_GET);
    char tag[QUO_ANSWER_TEXT_MAX + 1];

    sum_to(op, res, some, 2);
    snprintf(tag, sizeof tag, "%s", header("etag"));
    sum_to(op, res, others, 1);
    assert_string_equal(header("etag"), tag);
    op.if_none_match = quo_slice_of(tag);
    sum_to(op, res, others, 1);
    assert_int_equal(answer.status, 304);
    assert_int_equal(answer.body.len, 0);
    sum_to(op, res, more, 1);
    assert_int_equal(answer.status, 200);
    assert_string_not_equal(header("etag"), tag);
    assert_false(is_news(op, QUO_VERDICT_FOUND, tag, 4));
    assert_true(is_news(op, QUO_VERDICT_FOUND, tag, 5));
    assert_true(is_news(op, QUO_VERDICT_FOUND, "", 4));
    assert_true(is_news(op, QUO_VERDICT_ABSENT, tag, 0));
    assert_false(is_news(op, QUO_VERDICT_ABSENT, "", 0));
    op.numbers_are_text = true;
    assert_true(is_news(op, QUO_VERDICT_FOUND, tag, 4));
}

TEST(without_a_sum)
{
    struct quo_response res = response(QUO_VERDICT_ABSENT);

    res.record = (struct quo_record){0};
    res.receipt.version = QUO_VERSION_NONE;
    sum_to(at(QUO_ROUTE_COUNTER, QUO_METHOD_GET), res, NULL, 0);
    assert_int_equal(answer.status, 404);
    assert_true(body_has("key-not-found"));
    res.verdict = QUO_VERDICT_UNAVAILABLE;
    sum_to(at(QUO_ROUTE_COUNTER, QUO_METHOD_GET), res, NULL, 0);
    assert_int_equal(answer.status, 503);
    res.verdict = QUO_VERDICT_REFUSED;
    res.refusal = QUO_CORRUPT;
    sum_to(at(QUO_ROUTE_COUNTER, QUO_METHOD_GET), res, NULL, 0);
    assert_int_equal(answer.status, 500);
    assert_true(body_has("storage-failed"));
}

TEST(a_key_can_be_a_counter)
{
    struct quo_operation op = operation(QUO_METHOD_GET);
    struct quo_response res = response(QUO_VERDICT_FOUND);

    op.route = QUO_ROUTE_COUNTER;
    res.record.value = quo_slice_of("-42");
    answer_to(op, res);
    assert_int_equal(answer.status, 200);
    assert_true(body_is("{\"value\":-42}\n"));
    assert_string_equal(header("etag"), TAG);
    op.numbers_are_text = true;
    answer_to(op, res);
    assert_true(body_is("{\"value\":\"-42\"}\n"));
    op.if_none_match = quo_slice_of(TAG);
    answer_to(op, res);
    assert_int_equal(answer.status, 304);
    assert_int_equal(answer.body.len, 0);
    op.if_match = quo_slice_of(OTHER);
    answer_to(op, res);
    assert_int_equal(answer.status, 412);
    res.record.value = quo_slice_of("042");
    answer_to(op, res);
    assert_int_equal(answer.status, 409);
    assert_true(body_has("not-a-counter"));
    answer_to(op, response(QUO_VERDICT_ABSENT));
    assert_int_equal(answer.status, 404);
}
