/* Consensus writes and the allocator: small ones ask it for nothing once they run, and every
 * allocation of any may fail.
 */
#include "proxy/service/ops.h"
#include "tests/unit/heap.h"
#include "tests/unit/service/world.h"

static struct world w;
static struct kept_answer a;

static void watch(int service)
{
    heap_watch(&w.services[service].transport);
    heap_watch(&w.services[service].seats);
}

/* Returns whether it was taken; then it is answered. */
static bool try(int service, const struct quo_request *request)
{
    quo_ticket ticket;

    memset(&a, 0, sizeof a);
    heap.is_watched = true;
    enum quo_status status =
        quo_service_submit(w.services[service].service, request, keep_answer, &a, &ticket);
    quo_service_run_queued(w.services[service].service);
    heap.is_watched = false;
    assert_true(status == QUO_OK || status == QUO_NO_MEMORY);
    world_run(&w);
    for (int ms = 0; status == QUO_OK && a.calls == 0 && ms < 2000; ms++)
        world_pass(&w, 1);
    assert_int_equal(a.calls, status == QUO_OK);
    return status == QUO_OK;
}

TEST(a_small_write_asks_for_nothing)
{
    world_init(&w, 1, 1);
    struct quo_request put = world_request(&w, 0, QUO_REQUEST_PUT, "k", "some value");
    struct quo_request add = world_request(&w, 0, QUO_REQUEST_ADD, "n", NULL);
    struct quo_request mixed = world_request(&w, 1, QUO_REQUEST_PUT, "m", "some value");

    watch(0);
    add.write.by = 1;
    for (int i = 0; i < 300; i++) {
        /* The ring grows to its full size. */
        if (i == 100)
            heap.calls = 0;
        assert_true(try(0, &put));
        assert_true(try(0, &add));
        assert_true(try(0, &mixed));
        assert_int_equal(a.response.verdict, QUO_VERDICT_WRITTEN);
    }
    assert_int_equal(heap.calls, 0);
    assert_int_equal(WORLD_COUNTED(&w, 0, warm_hits), 2 * 299);
    world_free(&w);
}

/* Nothing is said to be done that is not, and nothing is lost. */
static void expect_honest(const struct quo_request *request, bool was_there)
{
    const struct quo_response *r = &a.response;

    if (r->verdict == QUO_VERDICT_REFUSED) {
        assert_int_equal(r->refusal, QUO_NO_MEMORY);
        assert_int_equal(r->outcome, QUO_NOT_APPLIED);
    } else if (r->verdict == QUO_VERDICT_DECLINED) {
        assert_int_equal(r->change.code, QUO_CHANGE_NO_MEMORY);
    } else {
        assert_int_equal(r->verdict, QUO_VERDICT_WRITTEN);
        assert_int_equal(r->record.value.len > 0, request->type != QUO_REQUEST_DELETE);
    }
    struct quo_version held =
        replica_key(&w.replicas[0], request->ns->id, request->key)->held.version;
    assert_true(was_there || r->verdict == QUO_VERDICT_WRITTEN || quo_version_is_none(held));
}

static void exercise(const char *large)
{
    struct quo_request put = world_request(&w, 0, QUO_REQUEST_PUT, "large", large);
    struct quo_request patch = world_request(&w, 0, QUO_REQUEST_PATCH, "doc", "{\"a\":1}");
    struct quo_request delete = world_request(&w, 0, QUO_REQUEST_DELETE, "large", NULL);

    for (int i = 0; i < 3; i++) {
        if (try(0, &put))
            expect_honest(&put, i > 0);
        if (try(0, &patch))
            expect_honest(&patch, i > 0);
    }
    /* Cold: the base has to be kept until enough have promised. */
    world_skip(&w, QUO_WARM_IDLE_MS + 1);
    if (try(0, &put))
        expect_honest(&put, true);
    if (try(0, &delete))
        expect_honest(&delete, true);
    struct quo_request get = world_request(&w, 0, QUO_REQUEST_GET, "large", NULL);
    if (try(0, &get))
        assert_true(a.response.verdict != QUO_VERDICT_REFUSED ||
                    a.response.refusal == QUO_NO_MEMORY);
}

static void fail_each(uint32_t loops)
{
    static char large[3 * QUO_OP_BUFFER];
    uint64_t nth = 0;

    memset(large, 'x', sizeof large - 1);
    do {
        nth++;
        world_init(&w, 1, loops);
        watch(0);
        heap_fail(nth);
        exercise(large);
        heap.fail_in = 0;
        /* Once more, with memory. */
        struct quo_request put = world_request(&w, 0, QUO_REQUEST_PUT, "large", large);
        assert_true(try(0, &put));
        assert_int_equal(a.response.verdict, QUO_VERDICT_WRITTEN);
        assert_int_equal(a.value_len, strlen(large));
        assert_int_equal(quo_service_in_flight(w.services[0].service), 0);
        world_free(&w);
    } while (heap.has_failed);
    assert_in_range(nth, 10, 200);
}

TEST(every_allocation_may_fail)
{
    fail_each(1);
}

TEST(also_of_one_that_hands_on)
{
    fail_each(2);
}
