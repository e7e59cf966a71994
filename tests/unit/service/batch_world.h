/* One atomic batch at a time, in the world of world.h. */
#ifndef QUORATE_TESTS_SERVICE_BATCH_WORLD_H
#define QUORATE_TESTS_SERVICE_BATCH_WORLD_H

#include "proxy/service/atomic/atomic.h"
#include "tests/unit/service/world.h"

enum { TIMEOUT_MS = 1000 };

static struct world w;
static struct quo_request lines[QUO_ATOMIC_MAX];
static struct quo_atomic_request request;
static struct quo_job *job;
static int proposer; /* Batches are submitted to this service. */

static struct quo_atomic_answer ended; /* Its ending is 0 until the batch is answered. */
static struct kept_answer answers[QUO_ATOMIC_MAX], single;

static inline void init_batch_world(uint32_t proxies, uint32_t loops)
{
    world_init(&w, proxies, loops);
    request = (struct quo_atomic_request){.lines = lines, .timeout_ms = TIMEOUT_MS};
}

static inline int setup(void **state)
{
    (void)state;
    init_batch_world(1, 1);
    return 0;
}

static inline int teardown(void **state)
{
    (void)state;
    world_free(&w);
    return 0;
}

static inline void keep_batch(void *context, const struct quo_atomic_answer *answer)
{
    assert_ptr_equal(context, &ended);
    assert_int_equal(ended.ending, 0);
    ended = *answer;
    for (uint8_t i = 0; i < answer->count; i++)
        keep_answer(&answers[i], answer->responses[i]);
}

/* Makes a new batch with a line for each character of `keys`. Additions add 1. */
static inline void make_batch(enum quo_request_type type, const char *keys)
{
    request.count = (uint8_t)strlen(keys);
    for (uint8_t i = 0; i < request.count; i++) {
        lines[i] = world_request(&w, 0, type, "", type == QUO_REQUEST_PUT ? "value" : NULL);
        lines[i].key = quo_slice(keys + i, 1);
        lines[i].write.by = type == QUO_REQUEST_ADD;
    }
    request.digest += 0x100;
    quo_put_u64(request.opid.bytes + 8, request.digest);
    quo_opid_make_atomic(&request.opid);
}

static inline void submit_batch(void)
{
    ended.ending = 0;
    assert_int_equal(
        (lines[0].type == QUO_REQUEST_GET ? quo_service_read_atomic : quo_service_write_atomic)(
            w.services[proposer].service, &request, keep_batch, &ended, &job),
        QUO_OK);
    quo_service_run_queued(w.services[proposer].service);
}

static inline void expect_ending(enum quo_atomic_ending ending)
{
    world_run(&w);
    for (int ms = 0; ended.ending == 0 && ms <= TIMEOUT_MS + 10; ms++)
        world_pass(&w, 1);
    assert_int_equal(ended.ending, ending);
}

static inline void run_batch(enum quo_atomic_ending ending)
{
    submit_batch();
    expect_ending(ending);
}

static inline int64_t add_to_key(const char *key, int64_t by)
{
    struct quo_request add = world_request(&w, 0, QUO_REQUEST_ADD, key, NULL);

    add.write.by = by;
    world_do(&w, 0, &add, &single);
    assert_int_equal(single.response.verdict, QUO_VERDICT_WRITTEN);
    return single.response.change.counter;
}

static inline bool has_intent(const char *key)
{
    struct quo_record record;

    return quo_record_decode(replica_record(world_key(&w, 0, 0, key)), &record) == QUO_OK &&
           record.intent.len > 0;
}

static inline void set_refusal(enum quo_status refusal)
{
    for (int i = 0; i < WORLD_REPLICAS; i++)
        w.replicas[i].refusal = refusal;
}

static inline void expect_blamed(uint8_t line, enum quo_verdict verdict,
                                 enum quo_effectuality outcome)
{
    assert_int_equal(ended.line, line);
    assert_int_equal(answers[line].response.verdict, verdict);
    assert_int_equal(answers[line].response.outcome, outcome);
}

#endif
