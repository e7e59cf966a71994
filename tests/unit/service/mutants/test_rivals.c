/* Requests through a proxy whose every message reaches the replicas after another write of a nearer
 * one, and writes whose outcome a blind write has hidden. Each rule is also switched off. */
#include "proxy/service/atomic/atomic.h"
#include "proxy/service/forward/forward.h"
#include "quorate/testpoints.h"
#include "tests/unit/service/world.h"

enum { CAS = 0, MIXED = 1, LOOPS = 2 };
/* These are the second loops of two proxies. Other proxies connect to the first ones. */
enum { FAR = 1, NEAR = 3 };

static struct world w;
static struct kept_answer asked, written, other, queued;
static struct quo_request busy_write;
static int ns;
static const char *key;

static int stop(void **state)
{
    (void)state;
    quo_mutant_planted = QUO_MUTANT_NONE;
    world_free(&w);
    w.loops = 0;
    return 0;
}

AROUND_EACH_TEST(NULL, stop);

static struct quo_request request_of(enum quo_request_type type, const char *value)
{
    return world_request(&w, ns, type, key, value);
}

static struct quo_request weak_put(const char *value)
{
    struct quo_request put = request_of(QUO_REQUEST_PUT, value);
    const struct quo_ask ask = {.r = -1, .w = 2, .dw = 1};

    assert_int_equal(quo_consistency_resolve(put.ns, &ask, true, &put.consistency, NULL, 0),
                     QUO_OK);
    return put;
}

static struct quo_request false_condition(void)
{
    struct quo_request put = request_of(QUO_REQUEST_PUT, "never");

    put.write.condition = QUO_CONDITION_TAGS;
    return put;
}

static void begin_with_key_of(uint32_t proxy, int in_ns, enum quo_mutant mutant)
{
    static const bool all_up[QUO_PROXIES_MAX] = {true, true};

    if (w.loops != 0)
        world_free(&w);
    quo_mutant_planted = mutant;
    world_init(&w, 2, LOOPS);
    ns = in_ns;
    int nth = 0;
    do
        key = world_key_of_loop(&w, ns, 1, nth++);
    while (quo_affinity(&w.map, all_up, w.map.namespaces[ns].id, quo_slice_of(key)) != proxy);
    busy_write = request_of(QUO_REQUEST_PUT, "busy");
    world_do(&w, NEAR, &busy_write, &written);
}

/* The key belongs to the loop FAR, so forwarding it to its own proxy would not help. */
static void begin(int in_ns, enum quo_mutant mutant)
{
    begin_with_key_of(0, in_ns, mutant);
}

static bool is_from_afar(const struct world_frame *frame)
{
    return frame->from == FAR && frame->to < 0;
}

/* Lets a millisecond pass, in which NEAR writes the key. Then one request of FAR arrives. */
static void play_step(uint8_t held)
{
    world_wait(&w, 1);
    if (written.calls > 0)
        world_submit(&w, NEAR, &busy_write, &written);
    for (int i = 0; i < w.count;) {
        if (is_from_afar(&w.frames[i]) || w.frames[i].type == held)
            i++;
        else
            world_deliver(&w, i);
    }
    for (int i = 0; i < w.count; i++) {
        if (is_from_afar(&w.frames[i])) {
            world_deliver(&w, i);
            return;
        }
    }
}

/* Returns whether the request succeeds at FAR within so many steps. */
static bool succeeds(const struct quo_request *request, int steps)
{
    world_submit(&w, FAR, request, &asked);
    for (int i = 0; i < steps && asked.calls == 0; i++)
        play_step(0);
    return asked.calls == 1 && asked.response.verdict <= QUO_VERDICT_WRITTEN;
}

/* Plays until FAR forwards the request, and returns that message. The writer stops then. */
static struct world_frame take_forward(const struct quo_request *request)
{
    world_submit(&w, FAR, request, &asked);
    for (int i = 0; i < 100 && world_find(&w, QUO_MESSAGE_FORWARD) < 0; i++)
        play_step(QUO_MESSAGE_FORWARD);
    const struct world_frame frame = world_take(&w, world_find(&w, QUO_MESSAGE_FORWARD));
    world_run(&w);
    assert_int_equal(asked.calls, 0);
    return frame;
}

/* Lets the forwarded request reach the loop NEAR while one write runs there and another waits. */
static void arrive_behind_writes(const struct world_frame *forward)
{
    world_arrive(&w, forward);
    const struct world_frame relayed = world_take(&w, world_find(&w, QUO_MESSAGE_FORWARD));
    world_submit(&w, NEAR, &busy_write, &written);
    world_submit(&w, NEAR, &busy_write, &queued);
    world_arrive(&w, &relayed);
}

static void answer_forward(const struct world_frame *forward,
                           const struct quo_msg_forwarded *message)
{
    uint8_t body[1024];
    const struct quo_frame frame = {QUO_MESSAGE_FORWARDED, forward->id,
                                    quo_slice(body, quo_msg_forwarded_size(message))};
    struct quo_transport *seats = &w.services[FAR].seats;

    assert_true(frame.body.len <= sizeof body);
    quo_msg_forwarded_encode(message, body);
    seats->events->on_frame(seats->receiver, LOOPS + 1, &frame);
    free(forward->body);
    world_pass(&w, 20);
    assert_int_equal(asked.calls, 1);
    assert_int_equal(asked.response.verdict, QUO_VERDICT_FOUND);
}

/* The rival answers with a value that was never written. Returns whether the read shows it. */
static bool believes(const struct quo_request *read, uint32_t epoch)
{
    const struct world_frame forward = take_forward(read);
    const struct quo_record record = {
        .version = {1, 1}, .changed = {1, 1}, .value = quo_slice_of("foreign")};
    uint8_t bytes[256];

    quo_record_encode(&record, bytes);
    answer_forward(&forward, &(struct quo_msg_forwarded){
                                 .verdict = QUO_VERDICT_FOUND,
                                 .outcome = QUO_NOT_APPLIED,
                                 .level = QUO_LEVEL_STRONG,
                                 .n = 3,
                                 .epoch = epoch,
                                 .version = record.version,
                                 .record = quo_slice(bytes, quo_record_size(&record)),
                             });
    return asked.value_len == record.value.len;
}

static bool read_succeeds(int in_ns, enum quo_level level, enum quo_mutant mutant)
{
    begin(in_ns, mutant);
    struct quo_request read = request_of(QUO_REQUEST_GET, NULL);
    const struct quo_ask ask = quo_ask_of_level(level, 1000);

    assert_int_equal(quo_consistency_resolve(read.ns, &ask, false, &read.consistency, NULL, 0),
                     QUO_OK);
    return succeeds(&read, 30);
}

TEST(a_read_goes_to_the_loop_that_has_preempted_it)
{
    for (int in_ns = CAS; in_ns <= MIXED; in_ns++) {
        for (enum quo_level level = QUO_LEVEL_STRONG; level <= QUO_LEVEL_ALL; level++) {
            assert_true(read_succeeds(in_ns, level, QUO_MUTANT_NONE));
            world_expect_value(&asked, "busy");
            assert_int_equal(asked.response.receipt.level, level);
            assert_int_equal(asked.response.receipt.replies >= 3 || level != QUO_LEVEL_ALL, true);
            assert_int_equal(w.services[NEAR].forwards_in, 1);
            assert_int_equal(w.services[NEAR].forwards, 0);
            assert_false(read_succeeds(in_ns, level, QUO_MUTANT_READ_STAYS));
            assert_false(read_succeeds(in_ns, level, QUO_MUTANT_BALLOT_UNSIGNED));
        }
    }
}

/* Returns how many requests the bundle decides, although its ballot outlasts the read. */
static uint64_t count_bundled(enum quo_mutant mutant)
{
    begin(CAS, mutant);
    const struct quo_request read = request_of(QUO_REQUEST_GET, NULL);
    const struct world_frame forward = take_forward(&read);

    arrive_behind_writes(&forward);
    while (written.calls == 0)
        world_deliver(&w, 0);
    world_wait(&w, 400);
    world_pass(&w, 50);
    assert_int_equal(queued.response.verdict, QUO_VERDICT_WRITTEN);
    world_expect_value(&asked, "busy");
    return WORLD_COUNTED(&w, NEAR, bundled);
}

TEST(a_read_joins_a_bundle_but_does_not_shorten_its_time)
{
    assert_int_equal(count_bundled(QUO_MUTANT_NONE), 2);
    assert_int_equal(count_bundled(QUO_MUTANT_READ_ENDS_BUNDLE), 0);
}

TEST(a_write_joins_the_bundle_of_a_read_in_a_namespace_that_was_restored)
{
    begin(CAS, QUO_MUTANT_NONE);
    w.map.closings.list[0] = (struct quo_closing){.ns = w.map.namespaces[CAS].id, .epoch = 1};
    w.map.closings.count = 1;
    const struct quo_request read = request_of(QUO_REQUEST_GET, NULL);
    const struct world_frame forward = take_forward(&read);

    world_arrive(&w, &forward);
    const struct world_frame relayed = world_take(&w, world_find(&w, QUO_MESSAGE_FORWARD));
    world_submit(&w, NEAR, &busy_write, &written);
    world_arrive(&w, &relayed);
    world_submit(&w, NEAR, &busy_write, &queued);
    world_pass(&w, 50);
    world_expect_value(&asked, "busy");
    assert_int_equal(WORLD_COUNTED(&w, NEAR, bundled), 2);
}

static bool outlives_silent_rival(enum quo_mutant mutant)
{
    begin(CAS, mutant);
    struct quo_request read = request_of(QUO_REQUEST_GET, NULL);
    read.consistency.timeout_ms = 1000;
    const struct world_frame late = take_forward(&read);

    world_pass(&w, 300);
    const bool is_answered = asked.calls == 1;
    world_arrive(&w, &late);
    world_pass(&w, 10);
    assert_int_equal(asked.calls, 1);
    world_expect_value(&asked, "busy");
    return is_answered;
}

TEST(a_read_does_not_depend_on_a_frozen_rival)
{
    assert_true(outlives_silent_rival(QUO_MUTANT_NONE));
    assert_false(outlives_silent_rival(QUO_MUTANT_READ_AWAITS_RIVAL));
}

TEST(a_read_goes_on_when_its_rival_dies)
{
    begin(CAS, QUO_MUTANT_NONE);
    const struct quo_request read = request_of(QUO_REQUEST_GET, NULL);
    struct quo_transport *seats = &w.services[FAR].seats;

    free(take_forward(&read).body);
    seats->events->on_down(seats->receiver, LOOPS + 1);
    world_pass(&w, 20);
    world_expect_value(&asked, "busy");
}

TEST(a_read_goes_on_when_a_proxy_of_the_last_release_refuses_it)
{
    begin(CAS, QUO_MUTANT_NONE);
    const struct quo_request read = request_of(QUO_REQUEST_GET, NULL);
    const struct world_frame forward = take_forward(&read);

    answer_forward(&forward, &(struct quo_msg_forwarded){.status = QUO_MALFORMED});
    world_expect_value(&asked, "busy");
    world_pass(&w, 2 * QUO_STALLED_MS);
    assert_false(quo_proposer_is_stalled(w.services[FAR].service, LOOPS + 1));
}

static bool believes_epoch(uint32_t epoch, enum quo_mutant mutant)
{
    begin(CAS, mutant);
    const struct quo_request read = request_of(QUO_REQUEST_GET, NULL);

    return believes(&read, epoch);
}

TEST(an_answer_under_another_entry_does_not_count)
{
    assert_true(believes_epoch(1, QUO_MUTANT_NONE));
    assert_false(believes_epoch(2, QUO_MUTANT_NONE));
    assert_true(believes_epoch(2, QUO_MUTANT_READ_OF_OTHER_ENTRY));
}

static bool session_goes_back(enum quo_mutant mutant)
{
    begin(MIXED, mutant);
    struct quo_request read = request_of(QUO_REQUEST_GET, NULL);

    read.fresh.least = written.response.receipt.version;
    read.consistency.fallback = QUO_LEVEL_SESSION;
    read.consistency.within_ms = read.consistency.timeout_ms / 2;
    return believes(&read, 1);
}

TEST(the_sender_holds_the_answer_against_its_session)
{
    assert_false(session_goes_back(QUO_MUTANT_NONE));
    assert_true(session_goes_back(QUO_MUTANT_RIVAL_READS_FOR_SESSION));
}

static bool weak_write_succeeds(enum quo_mutant mutant)
{
    begin(MIXED, mutant);
    const struct quo_request put = weak_put("weak");

    busy_write = false_condition();
    return succeeds(&put, 40);
}

TEST(a_weak_write_is_adopted_by_the_rival)
{
    assert_true(weak_write_succeeds(QUO_MUTANT_NONE));
    const struct quo_request read = request_of(QUO_REQUEST_GET, NULL);
    world_do(&w, NEAR, &read, &other);
    world_expect_value(&other, "weak");
    assert_true(quo_version_equal(other.response.receipt.version, asked.response.receipt.version));
    assert_false(weak_write_succeeds(QUO_MUTANT_ADOPTION_STAYS));
    assert_false(weak_write_succeeds(QUO_MUTANT_WEAK_WRITE_CHASES_PROMISE));
}

static bool is_adopted_behind_writes(enum quo_mutant mutant)
{
    begin(MIXED, mutant);
    const struct quo_request put = weak_put("weak");

    busy_write = false_condition();
    const struct world_frame forward = take_forward(&put);
    arrive_behind_writes(&forward);
    world_pass(&w, 20);
    return asked.calls == 1 && asked.response.verdict == QUO_VERDICT_WRITTEN;
}

TEST(an_adoption_joins_no_bundle)
{
    assert_true(is_adopted_behind_writes(QUO_MUTANT_NONE));
    assert_false(is_adopted_behind_writes(QUO_MUTANT_ADOPTING_READ_BUNDLED));
}

static bool strong_write_succeeds(enum quo_mutant mutant)
{
    begin(CAS, mutant);
    const struct quo_request put = request_of(QUO_REQUEST_PUT, "far");

    return succeeds(&put, 300);
}

/* Returns whether NEAR still forwards its writes when the call is long past. */
static bool keeps_following(enum quo_mutant mutant)
{
    assert_true(strong_write_succeeds(mutant));
    for (uint32_t ms = 0; ms < QUO_CONTENDED_MS + 100; ms++)
        play_step(0);
    const int before = w.services[NEAR].forwards;
    for (int ms = 0; ms < 100; ms++)
        play_step(0);
    return w.services[NEAR].forwards > before;
}

TEST(the_proxy_of_a_key_calls_its_writes_for_a_while)
{
    assert_false(strong_write_succeeds(QUO_MUTANT_WINNER_NOT_CALLED));
    assert_false(keeps_following(QUO_MUTANT_NONE));
    assert_true(keeps_following(QUO_MUTANT_CALL_OUTLASTS_CALLER));
}

static void keep_first_line(void *context, const struct quo_atomic_answer *answer)
{
    assert_int_equal(answer->ending, QUO_ATOMIC_WRITTEN);
    keep_answer(context, answer->responses[0]);
}

static void ignore_batch(void *context, const struct quo_atomic_answer *answer)
{
    (void)context;
    assert_int_equal(answer->ending, QUO_ATOMIC_WRITTEN);
}

/* The rival is the key's own proxy. It pauses for one write, behind which two share a bundle. */
static bool bundle_succeeds(enum quo_mutant mutant)
{
    begin_with_key_of(1, CAS, mutant);
    const struct quo_request put = request_of(QUO_REQUEST_PUT, "far");

    world_submit(&w, FAR, &put, &other);
    world_submit(&w, FAR, &put, &queued);
    world_submit(&w, FAR, &put, &asked);
    while (other.calls == 0) {
        world_wait(&w, w.count == 0);
        if (w.count > 0)
            world_deliver(&w, 0);
    }
    for (int ms = 0; ms < 100 && asked.calls == 0; ms++)
        play_step(0);
    return asked.response.verdict == QUO_VERDICT_WRITTEN && asked.calls == 1 && queued.calls == 1;
}

TEST(a_bundle_that_has_called_in_vain_gives_up)
{
    assert_true(bundle_succeeds(QUO_MUTANT_NONE));
    assert_false(bundle_succeeds(QUO_MUTANT_WINNER_NOT_CALLED));
}

/* NEAR runs one transaction after the other, so FAR gets no promise that would show it any. */
static bool succeeds_beside_transactions(enum quo_mutant mutant)
{
    begin(CAS, mutant);
    const struct quo_request put = request_of(QUO_REQUEST_PUT, "far");
    struct quo_atomic_request batch = {
        .lines = &busy_write, .count = 1, .timeout_ms = 1000, .digest = 0x100};
    struct quo_job *job;

    for (int i = 0; i < WORLD_REPLICAS; i++)
        w.replicas[i].keeps_notes = true;
    written.calls = 0; /* This keeps play_step from writing. */
    world_submit(&w, FAR, &put, &asked);
    for (uint64_t ms = 0; ms < 500 && asked.calls == 0; ms++) {
        batch.opid = quo_opid_make(w.wall_ms << 16, ms);
        quo_opid_make_atomic(&batch.opid);
        assert_int_equal(
            quo_service_write_atomic(w.services[NEAR].service, &batch, ignore_batch, NULL, &job),
            QUO_OK);
        play_step(0);
    }
    const bool has_succeeded = asked.calls == 1 && asked.response.verdict == QUO_VERDICT_WRITTEN;
    world_pass(&w, 100);
    return has_succeeded;
}

TEST(a_write_that_has_called_in_vain_calls_the_convoys)
{
    assert_true(succeeds_beside_transactions(QUO_MUTANT_NONE));
    assert_false(succeeds_beside_transactions(QUO_MUTANT_WINNER_NOT_CALLED));
}

/* Transactions have written a key of the second proxy, where two replicas now refuse every ballot.
 * Returns whether a write there goes to the first proxy without having to call. */
static bool follows_convoys(enum quo_mutant mutant)
{
    begin_with_key_of(1, CAS, mutant);
    struct quo_atomic_request batch = {
        .lines = &busy_write, .count = 1, .timeout_ms = 1000, .digest = 0x100};
    struct quo_job *job;

    quo_opid_make_atomic(&batch.opid);
    assert_int_equal(
        quo_service_write_atomic(w.services[0].service, &batch, ignore_batch, NULL, &job), QUO_OK);
    world_pass(&w, QUO_WARM_IDLE_MS + 1);
    const uint64_t before = WORLD_COUNTED(&w, 0, forwarded_in);
    w.replicas[1].refusal = w.replicas[2].refusal = QUO_NACK;
    const int sent = w.services[NEAR].forwards;
    world_submit(&w, NEAR, &busy_write, &asked);
    world_pass(&w, 500);
    return WORLD_COUNTED(&w, 0, forwarded_in) > before && w.services[NEAR].forwards == sent + 1;
}

TEST(a_write_that_keeps_losing_at_a_key_of_transactions_follows_them)
{
    assert_true(follows_convoys(QUO_MUTANT_NONE));
    assert_false(follows_convoys(QUO_MUTANT_LOSING_WRITE_STRAYS));
}

/* Returns whether the key can be written while a read at level all waits for the last replica. */
static bool is_free_beside_slow_node(enum quo_mutant mutant)
{
    begin(CAS, mutant);
    struct quo_request line = request_of(QUO_REQUEST_GET, NULL);
    const struct quo_ask all = quo_ask_of_level(QUO_LEVEL_ALL, 1000);
    const struct quo_atomic_request read = {
        .lines = &line, .count = 1, .timeout_ms = 1000, .are_keys_busy = true};
    struct quo_job *job;

    assert_int_equal(quo_consistency_resolve(line.ns, &all, false, &line.consistency, NULL, 0),
                     QUO_OK);
    asked.calls = 0;
    assert_int_equal(
        quo_service_read_atomic(w.services[NEAR].service, &read, keep_first_line, &asked, &job),
        QUO_OK);
    for (int ms = 0; ms < 20; ms++) {
        world_wait(&w, 1);
        if (ms == 10)
            world_submit(&w, NEAR, &busy_write, &written);
        for (int i = 0; i < w.count;) {
            if (w.frames[i].to == -WORLD_REPLICAS)
                i++;
            else
                world_deliver(&w, i);
        }
    }
    const bool is_free = written.calls == 1;
    assert_int_equal(asked.calls, 0);
    world_pass(&w, 100);
    world_expect_value(&asked, "busy");
    assert_int_equal(asked.response.receipt.level, QUO_LEVEL_ALL);
    return is_free;
}

TEST(the_convoy_of_a_read_at_level_all_waits_for_no_slow_node)
{
    assert_true(is_free_beside_slow_node(QUO_MUTANT_NONE));
    assert_false(is_free_beside_slow_node(QUO_MUTANT_READ_CONVOY_NEEDS_ALL));
}

/* The next ACC of FAR reaches one replica, and the others refuse it. Returns its version. */
static struct quo_version lose_ballot(void)
{
    for (int ms = 0; ms < 100 && world_find(&w, QUO_MESSAGE_ACC) < 0; ms++) {
        world_wait(&w, 1);
        world_run_but(&w, QUO_MESSAGE_ACC);
    }
    w.replicas[1].refusal = w.replicas[2].refusal = QUO_NACK;
    world_run_but(&w, QUO_MESSAGE_PREP);
    w.replicas[1].refusal = w.replicas[2].refusal = QUO_OK;
    return world_key(&w, 0, ns, key)->held.version;
}

/* A blind write replaces whatever so many ballots have left. Returns the first one's version. */
static struct quo_version overwrite(int ballots, bool is_bundled, enum quo_mutant mutant)
{
    begin(MIXED, mutant);
    const struct quo_request put = request_of(QUO_REQUEST_PUT, "strong"), weak = weak_put("weak");

    world_pass(&w, 10);
    if (is_bundled) {
        world_submit(&w, FAR, &put, &written);
        world_submit(&w, FAR, &put, &queued);
    }
    world_submit(&w, FAR, &put, &asked);
    while (is_bundled && written.calls == 0)
        world_deliver(&w, 0);
    /* The first write's last ACC would be taken for that of the bundle. */
    world_lose(&w, QUO_MESSAGE_ACC);
    const struct quo_version first = lose_ballot();
    /* The next promises do not show the first record, so the put makes another. */
    for (int i = 1; i < ballots; i++) {
        replica_drop(world_key(&w, 0, ns, key));
        lose_ballot();
    }
    world_skip(&w, 1);
    world_submit(&w, NEAR, &weak, &other);
    world_run(&w);
    assert_int_equal(other.response.verdict, QUO_VERDICT_WRITTEN);
    world_pass(&w, 100);
    assert_int_equal(asked.calls, 1);
    return first;
}

TEST(a_put_that_a_blind_write_has_replaced_succeeds)
{
    for (int is_bundled = 0; is_bundled <= 1; is_bundled++) {
        const struct quo_version only = overwrite(1, is_bundled, QUO_MUTANT_NONE);
        assert_int_equal(asked.response.verdict, QUO_VERDICT_WRITTEN);
        assert_true(quo_version_equal(asked.response.change.changed,
                                      is_bundled ? quo_version_in_bundle(only, 1) : only));
        const struct quo_request read = request_of(QUO_REQUEST_GET, NULL);
        world_do(&w, NEAR, &read, &other);
        world_expect_value(&other, "weak");
        overwrite(1, is_bundled, QUO_MUTANT_OVERWRITTEN_IS_UNKNOWN);
        assert_int_equal(asked.response.outcome, QUO_UNKNOWN);
    }
}

TEST(a_put_that_readers_may_know_by_two_versions_is_given_neither)
{
    overwrite(2, false, QUO_MUTANT_NONE);
    assert_int_equal(asked.response.outcome, QUO_UNKNOWN);
    const struct quo_version first = overwrite(2, false, QUO_MUTANT_OVERWRITTEN_OF_TWO_BALLOTS);
    assert_true(quo_version_equal(asked.response.change.changed, first));
}

/* While a put is on its way to the key's own proxy, a blind write erases a later ballot's ring. */
static enum quo_effectuality forward_past_blind_write(enum quo_mutant mutant)
{
    begin(MIXED, mutant);
    struct quo_service *sender = w.services[NEAR].service;
    const struct quo_request put = request_of(QUO_REQUEST_PUT, "strong"), weak = weak_put("weak");

    quo_contended_mark(&sender->contended, quo_name_of(sender->name_seed, put.ns->id, put.key).hash,
                       w.mono_us);
    world_submit(&w, NEAR, &put, &asked);
    const struct world_frame forward = world_take(&w, world_find(&w, QUO_MESSAGE_FORWARD));
    world_skip(&w, 1);
    world_do(&w, FAR, &busy_write, &other);
    world_do(&w, FAR, &weak, &other);
    world_arrive(&w, &forward);
    world_pass(&w, 20);
    assert_int_equal(asked.calls, 1);
    return asked.response.outcome;
}

TEST(a_forwarded_write_that_may_have_been_fenced_goes_back_to_its_sender)
{
    assert_int_equal(forward_past_blind_write(QUO_MUTANT_NONE), QUO_APPLIED);
    assert_int_equal(forward_past_blind_write(QUO_MUTANT_DOUBTED_WRITE_KEPT), QUO_UNKNOWN);
}
