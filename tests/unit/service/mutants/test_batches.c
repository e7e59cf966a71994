/* Atomic batches that meet each other beside an older release: at a key that is held, and at a hot
 * last key. Each test also shows what goes wrong when its rule is switched off. */
#include "proxy/service/atomic/atomic.h"
#include "proxy/service/forward/forward.h"
#include "quorate/testpoints.h"
#include "tests/unit/service/world.h"

enum { BATCHES = 30 };

struct batch {
    enum quo_atomic_ending ending; /* It is 0 until the batch is answered. */
    bool is_replayed;
    uint64_t expires_ms[QUO_ATOMIC_MAX];
};

static struct world w;
static struct batch batches[BATCHES];
static struct kept_answer answer;

static void begin_world(uint32_t proxies, uint32_t loops, enum quo_mutant mutant)
{
    world_free(&w);
    world_init(&w, proxies, loops);
    w.has_older_nodes = true;
    memset(batches, 0, sizeof batches);
    quo_mutant_planted = mutant;
}

static int start(void **state)
{
    (void)state;
    world_init(&w, 1, 1);
    w.has_older_nodes = true;
    return 0;
}

static int stop(void **state)
{
    (void)state;
    quo_mutant_planted = QUO_MUTANT_NONE;
    world_free(&w);
    return 0;
}

AROUND_EACH_TEST(start, stop);

static void keep_ending(void *context, const struct quo_atomic_answer *written)
{
    struct batch *batch = context;

    batch->ending = written->ending;
    batch->is_replayed = written->responses[0]->change.replayed;
    for (uint8_t i = 0; i < written->count; i++)
        batch->expires_ms[i] = quo_record_expires_ms(&written->responses[i]->record);
}

/* Adds 1 to each key, whose names are the characters of `keys`. With `max` 0 it is refused. */
static void submit_batch(int service, int number, const char *keys, int64_t max, uint64_t ttl_ms)
{
    struct quo_request lines[QUO_ATOMIC_MAX];
    struct quo_atomic_request request = {
        .lines = lines, .count = (uint8_t)strlen(keys), .timeout_ms = 1000, .digest = 0x100};
    struct quo_job *job;

    for (uint8_t i = 0; i < request.count; i++) {
        lines[i] = world_request(&w, 0, QUO_REQUEST_ADD, "", NULL);
        lines[i].key = quo_slice(keys + i, 1);
        lines[i].write = (struct quo_write){.by = 1, .has_max = true, .max = max, .ttl_ms = ttl_ms};
    }
    quo_put_u64(request.opid.bytes + 8, (uint64_t)number + 1);
    quo_opid_make_atomic(&request.opid);
    assert_int_equal(quo_service_write_atomic(w.services[service].service, &request, keep_ending,
                                              &batches[number], &job),
                     QUO_OK);
    quo_service_run_queued(w.services[service].service);
}

static void pay_keys(int service, int number, const char *keys)
{
    submit_batch(service, number, keys, INT64_MAX, 0);
}

static int64_t balance_of(const char *key)
{
    const struct quo_request add = world_request(&w, 0, QUO_REQUEST_ADD, key, NULL);

    world_do(&w, 0, &add, &answer);
    assert_int_equal(answer.response.verdict, QUO_VERDICT_WRITTEN);
    return answer.response.change.counter;
}

static int count_endings(enum quo_atomic_ending ending)
{
    int count = 0;

    for (int i = 0; i < BATCHES; i++)
        count += batches[i].ending == ending;
    return count;
}

/* ---- a key that is held ---- */

/* Runs a step of another batch on the key a. */
static void run_step(int service, enum quo_request_type type, enum quo_part_type part_type)
{
    const struct quo_part part = {
        .type = part_type, .attempt = {{1}}, .ns = 1, .key = quo_slice_of("z")};
    struct quo_request step = world_request(&w, 0, type, "a", NULL);

    step.write = (struct quo_write){.has_opid = true, .since = w.wall_ms << 16, .part = &part};
    quo_opid_make_atomic(&step.write.opid);
    world_do(&w, service, &step, &answer);
    assert_int_equal(answer.response.verdict, QUO_VERDICT_WRITTEN);
}

enum obstacle { HELD_HERE, HELD_ELSEWHERE, BEHIND_A_WRITE };

/* Returns whether the key b is free while a batch waits for a, and the batch is whole in the end.
 */
static bool gives_way(enum obstacle obstacle, uint32_t loops, enum quo_mutant mutant)
{
    static struct kept_answer ahead, later;

    begin_world(2, loops, mutant);
    const int holder = obstacle == HELD_HERE ? 0 : (int)loops;
    const struct quo_request add_a = world_request(&w, 0, QUO_REQUEST_ADD, "a", NULL);
    const struct quo_request add_b = world_request(&w, 0, QUO_REQUEST_ADD, "b", NULL);
    run_step(holder, QUO_REQUEST_ADD, QUO_PART_HOLD);
    if (obstacle == BEHIND_A_WRITE)
        world_submit(&w, 0, &add_a, &ahead);
    world_run(&w);
    pay_keys((int)loops - 1, 0, "abcd");
    world_pass(&w, QUO_HELD_PATIENCE_MS / 2);
    world_submit(&w, 0, &add_b, &later);
    world_pass(&w, 10);
    const bool was_free = later.calls == 1;
    assert_int_equal(batches[0].ending, 0);
    run_step(holder, QUO_REQUEST_RESOLVE, QUO_PART_DROP);
    world_pass(&w, 500);
    assert_int_equal(batches[0].ending, QUO_ATOMIC_WRITTEN);
    return was_free && balance_of("a") + balance_of("b") + balance_of("c") + balance_of("d") == 4;
}

TEST(a_batch_that_waits_for_a_key_holds_no_later_one)
{
    for (uint32_t loops = 1; loops <= 2; loops++) {
        assert_true(gives_way(HELD_HERE, loops, QUO_MUTANT_NONE));
        assert_true(gives_way(HELD_ELSEWHERE, loops, QUO_MUTANT_NONE));
        assert_true(gives_way(BEHIND_A_WRITE, loops, QUO_MUTANT_NONE));
    }
    assert_false(gives_way(HELD_ELSEWHERE, 1, QUO_MUTANT_ALL_INTENTS_WAIT));
    assert_false(gives_way(HELD_ELSEWHERE, 1, QUO_MUTANT_LATER_KEYS_KEPT));
    assert_false(gives_way(HELD_ELSEWHERE, 1, QUO_MUTANT_DROPPED_INTENT_COUNTED));
}

static bool expire_together(enum quo_mutant mutant)
{
    bool is_same = true;

    begin_world(1, 2, mutant);
    w.services[1].skew_ms = 50;
    submit_batch(0, 0, "abcdefghijklmnop", 1, 60000);
    world_run(&w);
    assert_int_equal(batches[0].ending, QUO_ATOMIC_WRITTEN);
    for (unsigned i = 1; i < QUO_ATOMIC_MAX; i++)
        is_same &= batches[0].expires_ms[i] == batches[0].expires_ms[0];
    return is_same;
}

TEST(values_expire_together_whichever_clock_sets_their_intents)
{
    assert_true(expire_together(QUO_MUTANT_NONE));
    assert_false(expire_together(QUO_MUTANT_TTL_WITHOUT_ORIGIN));
}

/* More batches wait for one key than can have it in time. Returns how many were begun in vain. */
static int overload_key(enum quo_mutant mutant)
{
    const uint64_t before = quo_probe_counts[QUO_PROBE_INTENT_SET];

    begin_world(1, 1, mutant);
    for (int i = 0; i < BATCHES; i++)
        pay_keys(0, i, "az");
    while (count_endings(0) > 0) {
        world_wait(&w, 17);
        for (int under_way = w.count; under_way > 0; under_way--)
            world_deliver(&w, 0);
    }
    assert_in_range(count_endings(QUO_ATOMIC_WRITTEN), 3, BATCHES - 1);
    return (int)(quo_probe_counts[QUO_PROBE_INTENT_SET] - before) -
           count_endings(QUO_ATOMIC_WRITTEN);
}

TEST(a_batch_that_cannot_end_in_time_is_not_begun)
{
    assert_int_equal(overload_key(QUO_MUTANT_NONE), 0);
    assert_int_equal(count_endings(QUO_ATOMIC_WRITTEN) + count_endings(QUO_ATOMIC_UNDONE), BATCHES);
    assert_true(overload_key(QUO_MUTANT_LATE_BATCH_BEGUN) > 0);
}

/* ---- a hot last key ---- */

/* Returns the proxy to which the key z is forwarded, and has all proxies do that from now on. */
static int mark_contended(void)
{
    static const bool all_up[QUO_PROXIES_MAX] = {true, true, true};

    for (uint32_t i = 0; i < w.proxies * w.loops; i++) {
        struct quo_service *service = w.services[i].service;
        const struct quo_name name = quo_name_of(service->name_seed, 1, quo_slice_of("z"));

        quo_contended_mark(&service->contended, name.hash, w.mono_us);
    }
    return (int)quo_affinity(&w.map, all_up, 1, quo_slice_of("z"));
}

/* Each batch has a key of its own besides z. Every fifth one is refused there. */
static void pay_fees(void)
{
    for (int i = 0; i < BATCHES; i++)
        submit_batch(i % (int)(w.proxies * w.loops), i, (char[]){(char)('A' + i), 'z', 0},
                     i % 5 == 0 ? 0 : BATCHES, 0);
    world_run(&w);
}

static bool are_fees_paid(void)
{
    int64_t sum = 0;

    assert_int_equal(count_endings(QUO_ATOMIC_REFUSED), BATCHES / 5);
    assert_int_equal(count_endings(QUO_ATOMIC_WRITTEN), BATCHES - BATCHES / 5);
    assert_int_equal(balance_of("z"), BATCHES - BATCHES / 5);
    for (int i = 0; i < BATCHES; i++)
        sum += balance_of((char[]){(char)('A' + i), 0});
    return sum == BATCHES - BATCHES / 5;
}

TEST(the_decisions_of_all_proxies_share_a_ballot)
{
    uint64_t bundled = 0;

    begin_world(3, 2, QUO_MUTANT_NONE);
    mark_contended();
    pay_fees();
    for (int i = 0; i < WORLD_SERVICES; i++) {
        bundled += WORLD_COUNTED(&w, i, bundled);
        assert_int_equal(WORLD_COUNTED(&w, i, preemptions), 0);
    }
    assert_in_range(bundled, BATCHES - 3, BATCHES);
    assert_true(are_fees_paid());
}

/* A write of z is slow, so the promise that it leaves behind is older than the intents. */
static bool decides_after_intents(enum quo_mutant mutant)
{
    struct world_frame slow[WORLD_REPLICAS];

    begin_world(1, 1, mutant);
    const struct quo_request add = world_request(&w, 0, QUO_REQUEST_ADD, "z", NULL);
    world_do(&w, 0, &add, &answer);
    world_submit(&w, 0, &add, &answer);
    for (int i = 0; i < WORLD_REPLICAS; i++)
        slow[i] = world_take(&w, 0);
    pay_fees();
    for (int i = 0; i < WORLD_REPLICAS; i++)
        world_arrive(&w, &slow[i]);
    world_run(&w);
    return are_fees_paid();
}

TEST(a_bundle_of_decisions_is_newer_than_their_intents)
{
    assert_true(decides_after_intents(QUO_MUTANT_NONE));
    assert_false(decides_after_intents(QUO_MUTANT_DECISION_BELOW_INTENTS));
}

/* The sender loses its connection and gives up. Then the other proxy gets the decision. */
static bool survives_late_decision(enum quo_mutant mutant)
{
    begin_world(3, 1, mutant);
    const int home = mark_contended(), sender = (home + 1) % 3;
    struct quo_transport *seats = &w.services[sender].seats;
    pay_keys(sender, 0, "az");
    world_run_but(&w, QUO_MESSAGE_FORWARD_PART);
    const struct world_frame late = world_take(&w, world_find(&w, QUO_MESSAGE_FORWARD_PART));
    for (int i = 0; i < WORLD_REPLICAS; i++)
        w.replicas[i].refusal = QUO_IO_ERROR;
    seats->events->on_down(seats->receiver, 1 + (uint64_t)home);
    while (batches[0].ending == 0)
        world_deliver(&w, 0);
    for (int i = 0; i < WORLD_REPLICAS; i++)
        w.replicas[i].refusal = QUO_OK;
    world_run(&w);
    world_arrive(&w, &late);
    world_run(&w);
    assert_int_equal(balance_of("z"), 1);
    return balance_of("a") == 1 && batches[0].ending == QUO_ATOMIC_UNKNOWN;
}

TEST(intents_stay_while_another_proxy_may_decide)
{
    assert_true(survives_late_decision(QUO_MUTANT_NONE));
    assert_false(survives_late_decision(QUO_MUTANT_DECISION_FORGETS_FORWARD));
}

TEST(a_repeated_batch_says_so_although_its_forward_is_lost)
{
    begin_world(3, 1, QUO_MUTANT_NONE);
    const int home = mark_contended(), sender = (home + 1) % 3;
    struct quo_transport *seats = &w.services[sender].seats;
    pay_keys(sender, 0, "az");
    world_run(&w);
    assert_false(batches[0].is_replayed);
    pay_keys(sender, 0, "az");
    world_run_but(&w, QUO_MESSAGE_FORWARD_PART);
    assert_int_equal(world_lose(&w, QUO_MESSAGE_FORWARD_PART), 1);
    seats->events->on_down(seats->receiver, 1 + (uint64_t)home);
    world_pass(&w, 100);
    assert_true(batches[0].ending == QUO_ATOMIC_WRITTEN && batches[0].is_replayed);
}

static bool is_older(struct quo_transport *transport, uint64_t peer, uint32_t version)
{
    (void)transport;
    (void)peer;
    return version < QUO_PROTOCOL_DECISIONS;
}

TEST(an_older_proxy_gets_no_decision)
{
    begin_world(3, 1, QUO_MUTANT_NONE);
    const int sender = (mark_contended() + 1) % 3;
    w.services[sender].service->node_knows = is_older;
    pay_keys(sender, 0, "az");
    world_run(&w);
    assert_int_equal(batches[0].ending, QUO_ATOMIC_WRITTEN);
    assert_int_equal(w.sent[QUO_MESSAGE_FORWARD_PART], 0);
}

TEST(another_proxy_takes_nothing_but_a_sound_decision)
{
    static const struct {
        uint8_t type, code, line;
        const char *key;
    } faults[] = {
        {QUO_PART_CARRY, 0, 2, "z"},
        {QUO_PART_DECIDE, 0, 2, "y"},
        {QUO_PART_DECIDE, 0, QUO_ATOMIC_MAX + 1, "z"},
        {QUO_PART_DECIDE, QUO_CHANGE_CUT_OFF, 2, "z"},
        {QUO_PART_REFUSE, QUO_CHANGE_BOUND, 2, "z"},
    };

    for (size_t i = 0; i < QUO_COUNT(faults); i++) {
        struct quo_msg_forward_part part;

        begin_world(3, 1, QUO_MUTANT_NONE);
        const int home = mark_contended();
        pay_keys((home + 1) % 3, 0, "az");
        world_run_but(&w, QUO_MESSAGE_FORWARD_PART);
        const struct world_frame *frame = &w.frames[world_find(&w, QUO_MESSAGE_FORWARD_PART)];
        uint8_t body[512];
        assert_true(frame->len <= sizeof body);
        memcpy(body, frame->body, frame->len);
        assert_int_equal(quo_msg_forward_part_decode(quo_slice(body, frame->len), &part), QUO_OK);
        part.type = faults[i].type;
        part.code = faults[i].code;
        part.line = faults[i].line;
        part.key = quo_slice_of(faults[i].key);
        quo_msg_forward_part_encode(&part, frame->body);
        world_run(&w);
        assert_int_equal(WORLD_COUNTED(&w, home, forwarded_in), 0);
        assert_int_equal(batches[0].ending, QUO_ATOMIC_WRITTEN);
    }
}
