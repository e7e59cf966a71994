/* Runs a job on a new proxy, one round trip at a time, and checks what every job promises.
 *
 *   EXPECT("a b", 1, READ, .of = SET);   The answer is "a b", and takes one round trip.
 *   ENDURE("a b", 1, READ, .of = SET);   The same, after trying every fault at every round trip.
 */
#ifndef QUORATE_TESTS_SERVICE_JOB_TRIALS_H
#define QUORATE_TESTS_SERVICE_JOB_TRIALS_H

#include "proxy/service/state.h"
#include "tests/unit/service/job_calls.h"

#define CALL(...) (trial.line = __LINE__, &(struct job_call){.type = __VA_ARGS__})
#define EXPECT(text, trips, ...) job_expect(CALL(__VA_ARGS__), text, trips)
#define ENDURE(text, trips, ...) job_endure(CALL(__VA_ARGS__), text, trips)
#define JOB_CHECK(holds) job_check(holds, #holds)

enum job_fault {
    NO_FAULT,
    REFUSED_ONCE, /* Replicas refuse during one round trip. The other faults last. */
    REFUSED,
    SILENT,
    TWO_SILENT, /* A read may then fall back to level eventual. */
    LOOP_FULL,  /* Other requests take all the room for operations, */
    JOBS_FULL,  /* or all the memory for jobs. */
    ABANDONED,
    NO_MEMORY, /* This one counts allocations instead of round trips. */
    JOB_FAULTS,
};

static struct {
    int line;   /* of the test, for messages */
    int from;   /* the round trip or allocation at which the fault begins, from 0 */
    int trips;  /* until the answer */
    int widest; /* the most requests in one round trip */
    enum job_fault fault;
    /* If set, it makes the nth allocation from now fail, or none for 0. It returns whether the
     * failure that was ordered before has happened. */
    bool (*fail_allocation)(int nth);
} trial;

static inline int reset_jobs(void **state)
{
    (void)state;
    memset(&trial, 0, sizeof trial);
    reset_nodes();
    return 0;
}

static inline void job_check(bool holds, const char *what)
{
    if (!holds)
        fail_msg("line %d, fault %d from %d: %s; got \"%s\" in %d trips (rtt %d), refusal %d",
                 trial.line, trial.fault, trial.from, what, got.text, trial.trips,
                 got.response.receipt.round_trips, got.response.refusal);
}

static inline enum quo_status reserve_if_up(struct quo_transport *t, uint64_t peer, size_t len,
                                            uint8_t **ret)
{
    return w.replicas[peer].is_down ? QUO_UNAVAILABLE : world_reserve(t, peer, len, ret);
}

static inline struct quo_service *restart_proxy(void)
{
    static const struct quo_transport_ops ops = {reserve_if_up, world_seal};
    struct world_service *s = w.services;

    quo_service_free(s->service);
    world_start(&w, 0, trial.fault == LOOP_FULL ? 8 : 1024);
    s->transport.ops = &ops;
    EACH_REPLICA(r)
    {
        if (r->is_down)
            s->transport.events->on_down(s->transport.receiver, (uint64_t)(r - w.replicas));
    }
    memset(w.sent, 0, sizeof w.sent);
    return s->service;
}

static inline void fill_loop(void)
{
    static struct kept_answer ignored;
    const struct quo_request read = world_request(&w, 2, QUO_REQUEST_GET, "other", NULL);
    const int count = w.count;

    while (quo_service_submit(w.services[0].service, &read, keep_answer, &ignored, NULL) == QUO_OK)
        world_end_turn(&w);
    while (w.count > count)
        world_drop(&w, count);
}

static inline void answer_next_request(const struct job_call *c, enum job_fault fault)
{
    const struct world_frame sent = world_take(&w, 0);
    const struct quo_frame frame = {sent.type, sent.id, quo_slice(sent.body, sent.len)};
    const struct quo_transport *t = &w.services[0].transport;
    const uint64_t peer = (uint64_t)(-1 - sent.to);
    struct replica *r = &w.replicas[peer];
    const enum quo_status refusal = r->refusal;

    /* A full disk must accept every step of a delete. */
    if ((c->type == CLEAR || c->type == DELETE || c->type == ERASE) &&
        sent.type == QUO_MESSAGE_STORE)
        JOB_CHECK(replica_read(&frame).copy || (replica_read(&frame).kind & QUO_KIND_USES_RESERVE));
    if (fault == LOOP_FULL && got.calls == 0)
        fill_loop();
    if (fault == REFUSED || fault == REFUSED_ONCE)
        r->refusal = QUO_REMOVED;
    if (fault != SILENT && (fault != TWO_SILENT || peer == 0) && sent.type != QUO_MESSAGE_HINT) {
        const struct quo_frame answer = answer_as_node(r, &frame);
        t->events->on_frame(t->receiver, peer, &answer);
    }
    r->refusal = refusal;
    free(sent.body);
}

static inline void play_trip(const struct job_call *c, int trip)
{
    const bool has_fault = trial.fault == REFUSED_ONCE ? trip == trial.from : trip >= trial.from;
    const int count = w.count;

    JOB_CHECK(trip < 1000);
    trial.trips += got.calls == 0;
    trial.widest = QUO_MAX(trial.widest, count);
    if (nodes.before_trip != NULL)
        nodes.before_trip(trip);
    const uint64_t due_us = QUO_MAX(quo_service_deadline(w.services[0].service), w.mono_us + 1);
    world_skip(&w, count > 0 ? nodes.trip_ms : (uint32_t)((due_us - w.mono_us + 999) / 1000));
    for (int i = 0; i < count; i++)
        answer_next_request(c, has_fault ? trial.fault : NO_FAULT);
    world_wait(&w, 0);
}

/* Returns once the proxy has nothing left to do. */
static inline void job_run_on(struct quo_service *service, const struct job_call *c)
{
    static uint8_t prefix[3];
    const uint64_t began_us = w.mono_us - (c->first != NULL ? c->first->elapsed_us : 0);
    struct quo_job *job = NULL, *other = NULL; /* The other job takes the memory for JOBS_FULL. */

    got = (struct job_result){.calls = 0};
    trial.trips = trial.widest = 0;
    assert_int_equal(quo_job_new(service, sizeof *other, 0, 0, &other), QUO_OK);
    if (trial.fault == NO_MEMORY)
        trial.fail_allocation(trial.from + 1);
    quo_collection_prefix(quo_slice_of("c"), prefix);
    const enum quo_status status = job_start(c, quo_slice(prefix, sizeof prefix), &job);
    bool is_awaited = status == QUO_OK;
    /* DEFER and FOLD give no reason when they do not start. */
    JOB_CHECK(is_awaited || (trial.fault == NO_MEMORY && status == QUO_NO_MEMORY) ||
              c->type == DEFER || c->type == FOLD);
    prefix[2] = '?'; /* The job must have made a copy. */
    JOB_CHECK(got.calls == 0);
    world_end_turn(&w);
    for (int trip = 0; w.count > 0 || service->jobs.count > 1 || quo_service_in_flight(service) > 0;
         trip++) {
        if (trial.fault == JOBS_FULL && trip >= trial.from)
            quo_job_hold(other, quo_job_room(other));
        if (trial.fault == ABANDONED && trip == trial.from && job != NULL) {
            quo_job_abandon(job);
            is_awaited = false;
        }
        play_trip(c, trip);
    }
    quo_job_end(other);
    JOB_CHECK(got.calls == is_awaited && service->scans.repairs == 0);
    if (is_awaited && c->type != EXISTS)
        JOB_CHECK(got.response.elapsed_us == got.answered_us - began_us);
    if (is_awaited && c->type != FOLD && c->type != ERASE)
        JOB_CHECK(got.answered_us - began_us <
                  (job_want(c).timeout_ms + 2 * nodes.trip_ms) * UINT64_C(1000));
}

static inline void job_run(const struct job_call *c)
{
    job_run_on(restart_proxy(), c);
}

static inline void job_expect(const struct job_call *c, const char *text, int trips)
{
    job_run(c);
    JOB_CHECK(got.calls == 1 && strcmp(got.text, text) == 0 && trial.trips == trips);
    if (has_failed() || c->type == DEFER || c->type == FOLD || c->type == ERASE)
        return;
    JOB_CHECK(got.response.receipt.n == 3);
    JOB_CHECK(got.response.receipt.level == job_want(c).level || c->fallback != 0 ||
              c->type == CLEAR);
    /* A listing leaves its reads of hidden values out of the receipt. */
    if (!nodes.hides_values)
        JOB_CHECK(got.response.receipt.round_trips == trips);
}

static inline void copy_replicas(struct replica *to, const struct replica *from)
{
    for (int i = 0; i < WORLD_REPLICAS; i++) {
        replica_free(&to[i]);
        to[i] = from[i];
        to[i].answer = NULL;
        for (int k = 0; k < from[i].count; k++) {
            struct replica_key *key = to[i].keys[k] = replica_alloc(sizeof *key);
            *key = *from[i].keys[k];
            key->record = replica_alloc(key->held.record_size);
            quo_slice_copy(key->record, replica_record(from[i].keys[k]));
        }
    }
}

/* Counts the records of the first replica that stay for good. */
static inline int count_lasting(void)
{
    int count = 0;

    for (int i = 0; i < w.replicas->count; i++) {
        const struct quo_slice record = replica_record(w.replicas->keys[i]);
        count += record.len > 0 && quo_floors_gone_ms(record) == UINT64_MAX;
    }
    return count;
}

/* A success despite a fault has the right answer, or its first part. A write leaves as many lasting
 * records as it does without faults. */
static inline void judge_success(const struct job_call *c, const char *text, int lasting_after)
{
    const size_t len = got.more ? strlen(got.text) - strlen("...") : sizeof got.text;
    const bool is_eventual_sum = c->fallback != 0 && c->of == COUNTER;
    const bool was_never_served =
        trial.from == 0 && (trial.fault == REFUSED || trial.fault == SILENT);

    JOB_CHECK(!was_never_served);
    if (c->fallback != 0 && !got.more)
        JOB_CHECK(got.response.receipt.level == c->fallback);
    if (c->type == DEFER) /* The addition may have gone to its owner instead. */
        return;
    if (!is_eventual_sum)
        JOB_CHECK(strncmp(got.text, text, len) == 0);
    if (!job_is_read(c))
        JOB_CHECK(count_lasting() == lasting_after);
}

/* A failure names its cause, and tells the truth about what may have been written. */
static inline void judge_failure(const struct job_call *c, int lasting_before)
{
    const struct quo_response *r = &got.response;
    const bool has_sent_writes = w.sent[QUO_MESSAGE_STORE] + w.sent[QUO_MESSAGE_SLOT_UNTIL] > 0;
    const bool is_silence = trial.fault == SILENT || trial.fault == TWO_SILENT;

    JOB_CHECK(c->fallback == 0);
    if (r->refusal == QUO_OK)
        JOB_CHECK(r->verdict == QUO_VERDICT_UNAVAILABLE || r->verdict == QUO_VERDICT_TIMEOUT);
    else
        JOB_CHECK(r->verdict ==
                  (r->outcome == QUO_UNKNOWN ? QUO_VERDICT_TIMEOUT : QUO_VERDICT_REFUSED));
    if (r->verdict == QUO_VERDICT_REFUSED)
        JOB_CHECK(r->outcome == QUO_NOT_APPLIED);

    if (is_silence)
        JOB_CHECK(r->refusal == QUO_OK && r->receipt.n == 3);
    else if (trial.fault == REFUSED || trial.fault == REFUSED_ONCE)
        JOB_CHECK(r->refusal == QUO_REMOVED && r->receipt.n == 3);
    else
        JOB_CHECK(r->refusal == QUO_BUSY || r->refusal == QUO_NO_MEMORY);

    if (c->type == DELETE || c->type == ADD || c->type == REMOVE || c->type == CLEAR) {
        JOB_CHECK(has_sent_writes || r->outcome == QUO_NOT_APPLIED);
        JOB_CHECK(count_lasting() == lasting_before || r->outcome == QUO_UNKNOWN);
    }
    if (c->type == DEFER && !is_silence)
        JOB_CHECK(r->outcome == c->first->outcome);
    if (c->type == DEFER && trial.fault == SILENT && has_sent_writes)
        JOB_CHECK(r->outcome == QUO_UNKNOWN);
}

/* With memory, the same service must serve the request. Returns whether an allocation had failed.
 */
static inline bool retry_with_memory(const struct job_call *c, const char *text)
{
    const bool has_struck = trial.fail_allocation(0);

    if (!has_struck) /* The job must have allocated something, and succeeded. */
        JOB_CHECK(trial.from > 0 && !has_failed());
    trial.fault = NO_FAULT;
    job_run_on(w.services[0].service, c);
    JOB_CHECK(got.calls == 1 && !has_failed());
    if (job_is_read(c)) /* A write may find its work done. */
        JOB_CHECK(strcmp(got.text, text) == 0);
    trial.fault = NO_MEMORY;
    return has_struck;
}

static inline void job_endure(struct job_call *c, const char *text, int trips)
{
    static struct replica saved[WORLD_REPLICAS];
    const uint64_t wall_ms = w.wall_ms;
    const int before = count_lasting();

    copy_replicas(saved, w.replicas);
    job_run(c);
    const int after = count_lasting();
    for (int fault = REFUSED_ONCE; fault < JOB_FAULTS; fault++) {
        if (fault == NO_MEMORY && trial.fail_allocation == NULL)
            continue;
        trial.fault = (enum job_fault)fault;
        c->fallback = fault == TWO_SILENT && job_is_read(c) ? QUO_LEVEL_EVENTUAL : 0;
        trial.from = 0;
        for (bool has_more = true; has_more; trial.from++) {
            copy_replicas(w.replicas, saved);
            w.wall_ms = wall_ms;
            job_run(c);
            if (got.calls > 0 && has_failed())
                judge_failure(c, before);
            else if (got.calls > 0)
                judge_success(c, text, after);
            has_more = fault == NO_MEMORY ? retry_with_memory(c, text) : trial.from + 1 < trips;
        }
    }
    trial.fault = NO_FAULT;
    copy_replicas(w.replicas, saved);
    w.wall_ms = wall_ms;
    job_expect(c, text, trips);
}

#endif
