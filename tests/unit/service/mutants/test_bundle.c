/* Writes of one key that share a ballot: each has its own answer and takes effect once, whatever
 * becomes of the ballot. */
#include "quorate/testpoints.h"
#include "tests/unit/service/world.h"

enum { CAS = 0, MIXED = 1, OURS = 0, RIVAL = 1, FEW = 5, MANY = 300 };

static struct world w;
static struct kept_answer answers[MANY], others[MANY], last;

static int begin(void **state)
{
    (void)state;
    world_init(&w, 1, 1);
    world_start(&w, RIVAL, 0);
    for (int i = 0; i < WORLD_REPLICAS; i++)
        w.replicas[i].keeps_notes = true;
    return 0;
}

static int end(void **state)
{
    (void)state;
    quo_mutant_planted = QUO_MUTANT_NONE;
    world_free(&w);
    return 0;
}

AROUND_EACH_TEST(begin, end);

static void restart_with(enum quo_mutant mutant)
{
    end(NULL);
    begin(NULL);
    quo_mutant_planted = mutant;
}

static struct quo_request add_one(int ns)
{
    struct quo_request add = world_request(&w, ns, QUO_REQUEST_ADD, "n", NULL);

    add.write.by = 1;
    return add;
}

static void add_many(int service, int count, bool is_keyed, struct kept_answer *ret)
{
    struct quo_request add = add_one(CAS);

    add.write.has_opid = is_keyed;
    for (int i = 0; i < count; i++) {
        add.write.opid = quo_opid_of_key(quo_slice(&i, sizeof i));
        world_submit(&w, service, &add, &ret[i]);
    }
}

/* Reads the counter into `last`. */
static long read_sum(void)
{
    const struct quo_request get = world_request(&w, CAS, QUO_REQUEST_GET, "n", NULL);

    world_do(&w, RIVAL, &get, &last);
    return strtol((const char *)last.value, NULL, 10);
}

/* Lets the first write end, and leaves the ACCs of the bundle behind it on the wire. */
static void run_first(void)
{
    while (answers[0].calls == 0)
        world_deliver(&w, 0);
    world_run_but(&w, QUO_MESSAGE_ACC);
    assert_int_equal(w.count, WORLD_REPLICAS);
}

static struct world_frame take_acc(int replica)
{
    int at = 0;

    while (w.frames[at].to != -1 - replica || w.frames[at].type != QUO_MESSAGE_ACC)
        assert_true(++at < w.count);
    return world_take(&w, at);
}

static void deliver_acc(int replica)
{
    const struct world_frame acc = take_acc(replica);

    world_arrive(&w, &acc);
}

static void refuse_acc(int replica)
{
    w.replicas[replica].refusal = QUO_NACK;
    deliver_acc(replica);
    w.replicas[replica].refusal = QUO_OK;
}

static void set_reachable(int service, int replica, bool is_up)
{
    struct quo_transport *t = &w.services[service].transport;

    w.replicas[replica].is_down = !is_up;
    (is_up ? t->events->on_up : t->events->on_down)(t->receiver, (uint64_t)replica);
}

static void let_rival_add(int without)
{
    world_skip(&w, 1);
    set_reachable(RIVAL, without, false);
    add_many(RIVAL, MANY, false, others);
    world_pass(&w, 20);
    set_reachable(RIVAL, without, true);
    assert_int_equal(others[MANY - 1].response.verdict, QUO_VERDICT_WRITTEN);
}

static void expect_sums(int from, int count, int64_t first_sum)
{
    for (int i = from; i < count; i++) {
        assert_int_equal(answers[i].calls, 1);
        assert_int_equal(answers[i].response.change.code, QUO_CHANGE_DONE);
        assert_int_equal(answers[i].response.verdict, QUO_VERDICT_WRITTEN);
        assert_int_equal(answers[i].response.change.counter, first_sum + i - from);
        assert_false(answers[i].response.change.replayed);
    }
}

TEST(each_write_is_judged_by_the_one_before_it)
{
    static const struct {
        enum quo_request_type type;
        enum quo_condition_type condition;
        const char *value, *after;
        enum quo_change_code code;
    } rows[] = {
        {QUO_REQUEST_PUT, QUO_CONDITION_NONE, "first", "first", QUO_CHANGE_DONE},
        {QUO_REQUEST_ADD, QUO_CONDITION_NONE, NULL, "first", QUO_CHANGE_NOT_A_COUNTER},
        {QUO_REQUEST_PUT, QUO_CONDITION_PRESENT, "40", "40", QUO_CHANGE_DONE},
        {QUO_REQUEST_ADD, QUO_CONDITION_NONE, NULL, "42", QUO_CHANGE_DONE},
        {QUO_REQUEST_PUT, QUO_CONDITION_ABSENT, "no", "42", QUO_CHANGE_CONDITION},
        {QUO_REQUEST_DELETE, QUO_CONDITION_NONE, NULL, "", QUO_CHANGE_DONE},
        {QUO_REQUEST_PUT, QUO_CONDITION_ABSENT, "{\"a\":1}", "{\"a\":1}", QUO_CHANGE_DONE},
        {QUO_REQUEST_PATCH, QUO_CONDITION_NONE, "{\"b\":2}", "{\"a\":1,\"b\":2}", QUO_CHANGE_DONE},
    };
    struct quo_version etag = QUO_VERSION_NONE;

    for (size_t i = 0; i < QUO_COUNT(rows); i++) {
        struct quo_request request = world_request(&w, MIXED, rows[i].type, "k", rows[i].value);
        request.write.condition = rows[i].condition;
        request.write.by = 2;
        world_submit(&w, OURS, &request, &answers[i]);
    }
    world_run(&w);
    for (size_t i = 0; i < QUO_COUNT(rows); i++) {
        const struct quo_response *response = &answers[i].response;
        assert_int_equal(answers[i].order, i);
        assert_int_equal(response->change.code, rows[i].code);
        assert_int_equal(response->receipt.round_trips, 2);
        assert_true(response->receipt.stable);
        world_expect_value(&answers[i], rows[i].after);
        assert_int_equal(quo_version_compare(response->receipt.version, etag),
                         rows[i].code == QUO_CHANGE_DONE);
        etag = response->receipt.version;
    }
    assert_int_equal(WORLD_COUNTED(&w, OURS, accepts), 2);
    assert_int_equal(WORLD_COUNTED(&w, OURS, bundled), QUO_COUNT(rows) - 1);
    const struct quo_request get = world_request(&w, MIXED, QUO_REQUEST_GET, "k", NULL);
    world_do(&w, RIVAL, &get, &last);
    assert_true(quo_version_equal(last.response.receipt.version, etag));
}

TEST(a_refusal_at_a_new_key_precedes_the_writes_after_it)
{
    struct quo_request put = world_request(&w, MIXED, QUO_REQUEST_PUT, "k", "v");

    for (int i = 0; i < 3; i++) {
        put.write.condition = i < 2 ? QUO_CONDITION_PRESENT : QUO_CONDITION_ABSENT;
        world_submit(&w, OURS, &put, &answers[i]);
    }
    world_run(&w);
    assert_int_equal(WORLD_COUNTED(&w, OURS, bundled), 2);
    assert_int_equal(answers[1].response.change.code, QUO_CHANGE_CONDITION);
    assert_true(quo_version_compare(answers[1].response.receipt.version,
                                    answers[2].response.receipt.version) < 0);
}

TEST(false_conditions_share_one_look)
{
    struct quo_request put = world_request(&w, MIXED, QUO_REQUEST_PUT, "k", "v");

    put.write.condition = QUO_CONDITION_ABSENT;
    for (int i = 0; i < FEW; i++)
        world_submit(&w, OURS, &put, &answers[i]);
    world_run(&w);
    for (int i = 1; i < FEW; i++)
        assert_int_equal(answers[i].response.change.code, QUO_CHANGE_CONDITION);
    assert_int_equal(WORLD_COUNTED(&w, OURS, prepares), 2);
    assert_int_equal(WORLD_COUNTED(&w, OURS, accepts), 1);
}

TEST(keyed_writes_are_bundled_and_happen_once)
{
    add_many(OURS, MANY, true, answers);
    world_run(&w);
    expect_sums(0, MANY, 1);
    assert_int_equal(WORLD_COUNTED(&w, OURS, accepts), 2 + (MANY - 2) / QUO_BUNDLE_MAX);

    /* Most of them are notes by now. */
    add_many(RIVAL, MANY, true, others);
    world_pass(&w, 20);
    for (int i = 0; i < MANY; i++) {
        const struct quo_change_result *again = &others[i].response.change;
        assert_true(again->replayed);
        assert_int_equal(again->counter, i + 1);
        assert_true(quo_version_equal(again->changed, answers[i].response.change.changed));
    }
    assert_int_equal(read_sum(), MANY);
}

TEST(a_write_that_is_twice_in_a_bundle_happens_once)
{
    const struct quo_request add = add_one(CAS);

    world_submit(&w, OURS, &add, &last);
    add_many(OURS, FEW, true, answers);
    add_many(OURS, FEW, true, others);
    world_run(&w);
    expect_sums(0, FEW, 2);
    for (int i = 0; i < FEW; i++) {
        assert_true(others[i].response.change.replayed);
        assert_int_equal(others[i].response.change.counter, 2 + i);
    }
    assert_int_equal(WORLD_COUNTED(&w, OURS, accepts), 2);
}

/* The first replica accepts the bundle, and the others get it after the rival's writes. */
static void be_overtaken(int unseen_by_rival)
{
    add_many(OURS, FEW, false, answers);
    run_first();
    deliver_acc(0);
    const struct world_frame late[] = {take_acc(1), take_acc(2)};
    let_rival_add(unseen_by_rival);
    world_arrive(&w, &late[0]);
    world_arrive(&w, &late[1]);
    world_pass(&w, 100);
    assert_int_equal(read_sum(), FEW + MANY);
}

TEST(a_bundle_finds_itself_behind_hundreds_of_other_writes)
{
    be_overtaken(2);
    expect_sums(1, FEW, 2);
}

TEST(a_bundle_that_came_to_nothing_is_decided_again)
{
    be_overtaken(0);
    expect_sums(1, FEW, 2 + MANY);
}

static void wait_for_acc(void)
{
    for (int ms = 0; world_find(&w, QUO_MESSAGE_ACC) < 0; ms++) {
        assert_true(ms < 500);
        world_wait(&w, 1);
        world_run_but(&w, QUO_MESSAGE_ACC);
    }
}

/* The first ballot reaches one replica and the second none; the third finds the first. Returns
 * whether the last write was told the ETag that the key has. */
static bool tells_etag_of_first_ballot(void)
{
    add_many(OURS, FEW, false, answers);
    run_first();
    deliver_acc(0);
    refuse_acc(1);
    refuse_acc(2);
    world_run_but(&w, QUO_MESSAGE_ACC);
    w.replicas[0].is_down = true;
    wait_for_acc();
    free(take_acc(0).body);
    refuse_acc(1);
    refuse_acc(2);
    w.replicas[0].is_down = false;
    set_reachable(OURS, 2, false);
    world_pass(&w, 200);
    set_reachable(OURS, 2, true);
    expect_sums(0, FEW, 1);
    assert_int_equal(read_sum(), FEW);
    return quo_version_equal(last.response.receipt.version,
                             answers[FEW - 1].response.change.changed);
}

TEST(answers_are_those_of_the_ballot_that_took_effect)
{
    assert_true(tells_etag_of_first_ballot());
    restart_with(QUO_MUTANT_BUNDLE_OF_OTHER_BALLOT);
    assert_false(tells_etag_of_first_ballot());
}

/* The bundle is chosen, but the replies are lost, and its last write has little time. */
static void lose_replies(void)
{
    struct quo_request hurried = add_one(CAS);

    hurried.consistency.timeout_ms = 100;
    add_many(OURS, FEW, false, answers);
    world_submit(&w, OURS, &hurried, &answers[FEW]);
    run_first();
    world_run_but(&w, QUO_MESSAGE_REPLY);
    assert_int_equal(world_lose(&w, QUO_MESSAGE_REPLY), WORLD_REPLICAS);
}

TEST(one_deadline_does_not_end_the_other_writes)
{
    lose_replies();
    world_pass(&w, 100);
    assert_int_equal(answers[FEW].response.verdict, QUO_VERDICT_TIMEOUT);
    assert_int_equal(answers[FEW].response.outcome, QUO_UNKNOWN);
    expect_sums(0, FEW, 1);
    assert_int_equal(read_sum(), FEW + 1);
}

static long sum_after_entries_have_left(void)
{
    lose_replies();
    let_rival_add(2);
    world_pass(&w, 200);
    return read_sum();
}

TEST(a_write_that_has_left_its_bundle_does_not_trust_older_entries)
{
    assert_int_equal(sum_after_entries_have_left(), FEW + 1 + MANY);
    assert_int_equal(answers[1].response.outcome, QUO_UNKNOWN);
    restart_with(QUO_MUTANT_BUNDLE_ENTRY_TRUSTED);
    assert_true(sum_after_entries_have_left() > FEW + 1 + MANY);
}

TEST(a_write_that_asks_for_more_replicas_gets_them)
{
    struct quo_request all = add_one(CAS);

    all.consistency.level = QUO_LEVEL_ALL;
    all.consistency.w = all.consistency.dw = WORLD_REPLICAS;
    add_many(OURS, FEW, false, answers);
    world_submit(&w, OURS, &all, &answers[FEW]);
    world_run(&w);
    expect_sums(0, FEW + 1, 1);
    assert_int_equal(answers[FEW].response.receipt.disk, WORLD_REPLICAS);
    assert_int_equal(WORLD_COUNTED(&w, OURS, bundled), FEW - 1);
}

TEST(large_values_make_small_bundles)
{
    static char large[400000];
    const int count = 10;

    memset(large, 'x', sizeof large - 1);
    const struct quo_request put = world_request(&w, CAS, QUO_REQUEST_PUT, "k", large);
    for (int i = 0; i < count; i++)
        world_submit(&w, OURS, &put, &answers[i]);
    world_run(&w);
    for (int i = 0; i < count; i++) {
        assert_int_equal(answers[i].order, i);
        assert_int_equal(answers[i].response.verdict, QUO_VERDICT_WRITTEN);
    }
    assert_int_equal(WORLD_COUNTED(&w, OURS, accepts), 1 + (count - 1) / 3);
    assert_int_equal(quo_service_in_flight(w.services[OURS].service), 0);
}

/* Adds under one Idempotency-Key after the other, until the ring needs notes. All nodes refuse
 * those with this status, and nothing else. */
static enum quo_verdict add_with_notes_refused(enum quo_status refusal)
{
    struct quo_request add = add_one(CAS);
    bool is_refused = false;

    restart_with(QUO_MUTANT_NONE);
    add.write.has_opid = true;
    for (int i = 0; !is_refused; i++) {
        assert_true(i < 1000);
        add.write.opid = quo_opid_of_key(quo_slice(&i, sizeof i));
        world_submit(&w, OURS, &add, &last);
        while (w.count > 0) {
            const bool is_note = w.frames[0].type == QUO_MESSAGE_STORE;
            for (int k = 0; k < WORLD_REPLICAS; k++)
                w.replicas[k].refusal = is_note ? refusal : QUO_OK;
            is_refused |= is_note;
            world_deliver(&w, 0);
        }
        world_skip(&w, 1);
    }
    assert_int_equal(last.calls, 1);
    return last.response.verdict;
}

TEST(only_a_harmless_refusal_of_notes_lets_a_write_go_on)
{
    assert_int_equal(add_with_notes_refused(QUO_BAD_KIND), QUO_VERDICT_WRITTEN);
    assert_int_equal(add_with_notes_refused(QUO_NACK), QUO_VERDICT_WRITTEN);
    assert_int_equal(add_with_notes_refused(QUO_DISK_FULL), QUO_VERDICT_REFUSED);
}
