/* These tests cover what sessions and weak writes do about versions that no quorum has. */
#include "tests/unit/service/fake.h"

#include "proxy/http/common/session.h"
#include "quorate/gauge.h"
#include "tests/unit/service/mutants/needed.h"

#define OLD 400u
#define SEEN 500u
#define KEY ((struct quo_token_key){1, 1})
#define MINUTE_MS UINT64_C(60000)

static struct fake f;
static struct kept_answer a;
static struct quo_token token; /* Its session has seen a version that is on one replica. */

static int setup(void **state)
{
    (void)state;
    fake_init(&f);
    f.map.namespaces[0].kind = QUO_KIND_MIXED;
    fake_start(&f, 0, 0);
    token = (struct quo_token){0};
    quo_token_add(&token, KEY, (struct quo_version){SEEN, 1}, false, 0);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    quo_mutant_planted = QUO_MUTANT_NONE;
    fake_stop(&f);
    return 0;
}

AROUND_EACH_TEST(setup, teardown);

static void submit_in_session(enum quo_request_type type)
{
    struct quo_request request = fake_request(&f, type, "k", QUO_LEVEL_SESSION);

    quo_session_apply_to_request(&token, KEY, &request);
    fake_submit(&f, &request, &a);
}

static void answer_queries(int count, uint64_t hlc)
{
    while (count-- > 0) {
        const struct fake_frame query = fake_next(&f, QUO_MESSAGE_QUERY);
        fake_reply_query(&f, &query, hlc, "1");
    }
}

TEST(one_reply_is_enough_only_if_it_shows_the_firm_version_of_the_token)
{
    token.entries[0].is_firm = true;
    submit_in_session(QUO_REQUEST_GET);
    answer_queries(1, SEEN);
    assert_int_equal(a.response.verdict, QUO_VERDICT_FOUND);
    f.first = f.count;
    submit_in_session(QUO_REQUEST_GET);
    answer_queries(2, SEEN + 1);
    assert_true(a.response.receipt.stable);
    assert_int_equal(a.response.receipt.level, QUO_LEVEL_SESSION);
}

static void reply_with_rewritten_value(const struct fake_frame *query)
{
    const struct quo_record record = {.version = {SEEN + 1, 9}, .changed = {OLD, 9}};
    uint8_t bytes[QUO_RECORD_OVERHEAD_MAX];
    const struct quo_msg_reply reply = {.flags = QUO_REPLY_DURABLE | QUO_REPLY_VALUE,
                                        .version = record.version,
                                        .record_size = (uint32_t)quo_record_size(&record),
                                        .record = quo_slice(bytes, quo_record_size(&record))};

    quo_record_encode(&record, bytes);
    fake_deliver(&f, query->peer, query->id, &reply);
}

/* Two replicas have the old value under a newer ballot, and the third is busy. */
static enum quo_verdict read_rewritten_value(void)
{
    submit_in_session(QUO_REQUEST_GET);
    while (f.first < f.count) {
        const struct fake_frame query = fake_next(&f, QUO_MESSAGE_QUERY);
        if (query.peer == 2)
            fake_deliver(&f, query.peer, query.id, &(struct quo_msg_reply){.status = QUO_BUSY});
        else
            reply_with_rewritten_value(&query);
    }
    return a.response.verdict;
}

TEST(a_session_insists_on_a_version_that_an_absent_replica_may_have)
{
    assert_int_equal(read_rewritten_value(), QUO_VERDICT_UNSATISFIED);
    quo_mutant_planted = QUO_MUTANT_SESSION_GIVES_UP_EARLY;
    assert_int_equal(read_rewritten_value(), QUO_VERDICT_FOUND);
    /* A watermark protects a key that is no longer listed. */
    quo_token_make_room(&token, QUO_TOKEN_ENTRIES_MAX);
    assert_int_equal(read_rewritten_value(), QUO_VERDICT_UNSATISFIED);
}

/* Returns up to which hlc a read spares blind records, when it passes on what one replica has. */
static uint64_t spared_by_write_back(void)
{
    struct quo_request read = fake_request(&f, QUO_REQUEST_GET, "k", QUO_LEVEL_ALL);
    struct quo_msg_acc acc;

    f.first = f.count;
    fake_submit(&f, &read, &a);
    struct fake_frame frame = fake_next(&f, QUO_MESSAGE_QUERY);
    reply_with_rewritten_value(&frame);
    answer_queries(2, OLD - 1);
    frame = fake_next(&f, QUO_MESSAGE_ACC);
    assert_int_equal(quo_msg_acc_decode(quo_slice(frame.body, frame.body_len), &acc), QUO_OK);
    return acc.next.hlc;
}

TEST(a_write_back_spares_older_eventual_writes_only_if_it_completes_a_quorum)
{
    assert_int_equal(spared_by_write_back(), OLD);
    f.map.namespaces[0].ws = 3;
    assert_int_equal(spared_by_write_back(), 0);
    quo_mutant_planted = QUO_MUTANT_ANY_WRITE_BACK_IS_CHOSEN;
    assert_int_equal(spared_by_write_back(), OLD);
}

TEST(a_write_waits_for_a_quorum_for_half_of_its_time)
{
    submit_in_session(QUO_REQUEST_PUT);
    const struct fake_frame store = fake_next(&f, QUO_MESSAGE_STORE);
    fake_reply_store(&f, &store, QUO_OK);
    assert_int_equal(a.response.verdict, 0);
    f.mono_us += f.map.namespaces[0].timeout_ms * UINT64_C(500);
    quo_service_expire(f.service, f.mono_us);
    assert_int_equal(a.response.verdict, QUO_VERDICT_WRITTEN);
    assert_false(a.response.receipt.stable);
}

TEST(an_eventual_write_waits_for_a_quorum_only_briefly)
{
    struct quo_request put = fake_request(&f, QUO_REQUEST_PUT, "k", QUO_LEVEL_EVENTUAL);

    quo_session_apply_to_request(&token, KEY, &put);
    fake_submit(&f, &put, &a);
    const struct fake_frame store = fake_next(&f, QUO_MESSAGE_STORE);
    fake_reply_store(&f, &store, QUO_OK);
    assert_int_equal(a.response.verdict, 0);
    f.mono_us += f.map.namespaces[0].timeout_ms * UINT64_C(50);
    quo_service_expire(f.service, f.mono_us);
    assert_int_equal(a.response.verdict, QUO_VERDICT_WRITTEN);
}

TEST(an_addition_begins_only_when_a_quorum_has_what_its_session_saw)
{
    submit_in_session(QUO_REQUEST_ADD);
    answer_queries(3, OLD);
    assert_int_equal(a.response.verdict, QUO_VERDICT_UNSATISFIED);
    assert_int_equal(a.response.outcome, QUO_NOT_APPLIED);
    fake_expect_nothing(&f);
    submit_in_session(QUO_REQUEST_ADD);
    answer_queries(2, SEEN);
    fake_next(&f, QUO_MESSAGE_PREP);
}

TEST(without_that_rule_it_begins_at_once)
{
    quo_mutant_planted = QUO_MUTANT_SESSION_CHANGES_OLDER;
    submit_in_session(QUO_REQUEST_ADD);
    fake_next(&f, QUO_MESSAGE_PREP);
}

/* Returns the promise for which all replicas refuse an eventual write. */
static struct quo_version refuse_eventual_write(void)
{
    struct quo_request put = fake_request(&f, QUO_REQUEST_PUT, "k", QUO_LEVEL_EVENTUAL);
    struct quo_msg_reply nack = {.status = QUO_NACK};

    fake_submit(&f, &put, &a);
    for (int i = 0; i < 3; i++) {
        const struct fake_frame store = fake_next(&f, QUO_MESSAGE_STORE);
        nack.promised = (struct quo_version){fake_stored_version(&store).hlc + 100, 1};
        nack.now_ms = quo_version_ms(nack.promised);
        fake_deliver(&f, store.peer, store.id, &nack);
    }
    return nack.promised;
}

static void let_rival_finish(void)
{
    quo_service_run_queued(f.service);
    fake_expect_nothing(&f);
    f.mono_us += 100000;
    quo_service_expire(f.service, f.mono_us);
}

TEST(without_that_rule_it_needs_consensus)
{
    quo_mutant_planted = QUO_MUTANT_PROMISE_REFUSES_WEAK;
    refuse_eventual_write();
    let_rival_finish();
    fake_next(&f, QUO_MESSAGE_PREP);
}

/* One replica takes a write with w=2, and two refuse it. The promises then show no record, and a
 * floor that is `above` the write's version. Returns whether the write succeeds. */
static bool is_overtaken_write_adopted(int above)
{
    struct quo_request put = fake_request(&f, QUO_REQUEST_PUT, "k", QUO_LEVEL_EVENTUAL);
    struct quo_version version = QUO_VERSION_NONE;
    struct quo_msg_prep prep;

    put.consistency.w = 2;
    f.first = f.count;
    fake_submit(&f, &put, &a);
    for (int i = 0; i < 3; i++) {
        const struct fake_frame store = fake_next(&f, QUO_MESSAGE_STORE);
        version = fake_stored_version(&store);
        const struct quo_msg_reply nack = {.status = QUO_NACK, .promised = {version.hlc + 9, 1}};
        if (i == 0)
            fake_reply_store(&f, &store, QUO_OK);
        else
            fake_deliver(&f, store.peer, store.id, &nack);
    }
    let_rival_finish();
    for (int i = 0; i < 3; i++) {
        const struct fake_frame frame = fake_next(&f, QUO_MESSAGE_PREP);
        assert_int_equal(quo_msg_prep_decode(quo_slice(frame.body, frame.body_len), &prep), QUO_OK);
        const struct quo_msg_reply promise = {.flags = QUO_REPLY_DURABLE,
                                              .promised = prep.ballot,
                                              .floor = {version.hlc + (uint64_t)above, 0}};
        fake_deliver(&f, frame.peer, frame.id, &promise);
    }
    for (int i = 0; i < 2 && a.response.outcome != QUO_UNKNOWN; i++) {
        const struct fake_frame acc = fake_next(&f, QUO_MESSAGE_ACC);
        fake_deliver(&f, acc.peer, acc.id, &(struct quo_msg_reply){.flags = QUO_REPLY_DURABLE});
    }
    assert_true(quo_version_equal(a.response.receipt.version, version));
    return a.response.verdict == QUO_VERDICT_WRITTEN;
}

TEST(an_overtaken_write_keeps_its_version_and_never_passes_a_floor)
{
    assert_true(is_overtaken_write_adopted(0));
    assert_true(a.response.receipt.stable && !a.response.receipt.superseded);
    assert_int_equal(a.response.receipt.round_trips, 3);
    EXPECT_ONLY_WITHOUT(QUO_MUTANT_ADOPTED_BELOW_FLOOR, !is_overtaken_write_adopted(1));
}

TEST(an_eventual_write_that_all_refuse_is_sent_above_their_promise)
{
    const struct quo_version promise = refuse_eventual_write();
    const struct fake_frame again = fake_next(&f, QUO_MESSAGE_STORE);
    assert_true(quo_version_compare(fake_stored_version(&again), promise) > 0);
    fake_reply_store(&f, &again, QUO_OK);
    assert_int_equal(a.response.verdict, QUO_VERDICT_WRITTEN);
}

static struct quo_consistency needs_of_page(void)
{
    struct quo_consistency want = {.level = QUO_LEVEL_SESSION, .n = 3, .r = 2, .session.r = 1};

    quo_session_apply_to_job(&token, &f.map.namespaces[0], &want);
    return want;
}

TEST(a_page_needs_all_replicas_or_the_home_that_has_all_weak_writes)
{
    assert_int_equal(needs_of_page().r, 3);
    assert_int_equal(needs_of_page().session.r_with_home, 0);
    token = (struct quo_token){0};
    quo_token_cover(&token, SEEN, false, 7);
    assert_int_equal(needs_of_page().session.r_with_home, 1);
    quo_token_cover(&token, SEEN, true, 0);
    assert_int_equal(needs_of_page().session.r_with_home, 2);
    quo_token_add(&token, KEY, (struct quo_version){SEEN + 1, 1}, false, 0);
    assert_int_equal(needs_of_page().session.r_with_home, 0);
    quo_mutant_planted = QUO_MUTANT_SESSION_SCANS_TOO_FEW;
    assert_int_equal(needs_of_page().r, 2);
}

/* The token goes to a client and back first. */
static bool is_firm_by(uint64_t equal_ms)
{
    struct quo_token_secret secret;
    struct quo_token back;
    char text[QUO_TOKEN_TEXT_MAX + 1];

    assert_int_equal(quo_token_secret(quo_slice(NULL, 0), 1, &secret), QUO_OK);
    assert_int_equal(quo_token_encode(&token, &secret, text), QUO_OK);
    assert_int_equal(quo_token_decode(quo_slice_of(text), &secret, &back), QUO_OK);
    quo_token_make_firm(&back, equal_ms, equal_ms + 1);
    return !quo_token_is_weak(&back);
}

TEST(weak_versions_become_firm_by_a_comparison_after_their_minute)
{
    /* The stamp wraps around within these minutes. */
    for (uint64_t minute = 450 * 65535 - 2; minute < 450 * 65535 + 2; minute++) {
        const uint64_t at_ms = minute * MINUTE_MS, end_ms = at_ms + MINUTE_MS + QUO_SKEW_MAX_MS;

        quo_token_cover(&token, SEEN, false, minute % 2);
        assert_false(is_firm_by(end_ms + 1));
        quo_token_stamp(&token, at_ms);
        assert_false(is_firm_by(at_ms - 60 * MINUTE_MS));
        assert_false(is_firm_by(end_ms));
        assert_true(is_firm_by(end_ms + 1));
    }
    quo_mutant_planted = QUO_MUTANT_FIRM_BEFORE_COMPARED;
    assert_true(is_firm_by(0));
}

TEST(an_old_version_that_is_met_late_keeps_a_token_weak)
{
    const uint64_t at_ms = 30000000 * MINUTE_MS;

    quo_token_stamp(&token, at_ms);
    struct quo_token later = token;
    quo_token_add(&later, (struct quo_token_key){2, 1}, (struct quo_version){OLD, 1}, false, 0);
    quo_token_stamp(&later, at_ms + 5 * MINUTE_MS);
    assert_true(is_firm_by(at_ms + 5 * MINUTE_MS));
    quo_token_merge(&token, &later);
    assert_false(is_firm_by(at_ms + 5 * MINUTE_MS));
}

/* Returns the moment that the loop knows after a survey in which so many nodes report none. */
static uint64_t survey_without(uint64_t missing)
{
    for (uint32_t i = 0; i < f.map.node_count; i++)
        f.map.nodes[i].port = 7101;
    f.mono_us += MINUTE_MS * 1000;
    quo_service_refresh_equal(f.service);
    quo_service_run_queued(f.service);
    while (f.first < f.count) {
        const struct fake_frame asked = fake_next(&f, QUO_MESSAGE_GAUGE);
        fake_reply_gauge(&f, &asked, QUO_GAUGE_EQUAL_MS,
                         asked.peer < missing ? QUO_GAUGE_UNKNOWN : 1000 + asked.peer);
    }
    return quo_service_equal_ms(f.service);
}

TEST(with_kind_mixed_all_nodes_must_report_and_the_result_outlives_one)
{
    f.map.namespaces[0].kind = QUO_KIND_MIXED;
    assert_int_equal(survey_without(1), 0);
    assert_int_equal(survey_without(0), 1000);
    assert_int_equal(survey_without(1), 1000);
}

TEST(otherwise_the_report_of_one_node_may_be_missing_but_not_that_of_two)
{
    for (uint32_t i = 0; i < f.map.namespace_count; i++)
        f.map.namespaces[i].kind = QUO_KIND_LWW;
    assert_int_equal(survey_without(2), 0);
    assert_int_equal(survey_without(1), 1001);
}
