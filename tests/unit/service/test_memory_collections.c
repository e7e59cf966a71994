/* Every allocation of the jobs of timelines and sets fails once: nothing leaks, nobody is answered
 * twice or never, and afterwards everything works.
 */
#include "proxy/collections/sum.h"
#include "tests/unit/heap.h"
#include "tests/unit/service/collection_world.h"

static struct world w;
static int calls;
static enum quo_verdict verdict;
static enum quo_effectuality outcome;

static void note(enum quo_verdict answered, enum quo_effectuality done)
{
    calls++;
    verdict = answered;
    outcome = done;
}

static void on_appended(void *context, const struct quo_append_answer *answer)
{
    (void)context;
    note(answer->response->verdict, answer->response->outcome);
}
static void on_page(void *context, const struct quo_page_answer *answer)
{
    (void)context;
    note(answer->verdict, QUO_NOT_APPLIED);
}
static void on_changed(void *context, const struct quo_set_changed *answer)
{
    (void)context;
    note(answer->response->verdict, answer->response->outcome);
}
static void on_list(void *context, const struct quo_set_list *answer)
{
    (void)context;
    note(answer->verdict, QUO_NOT_APPLIED);
}
static void on_entry(void *context, const struct quo_response *response)
{
    (void)context;
    note(response->verdict, response->outcome);
}

static enum quo_status append(struct quo_job **job)
{
    const struct quo_append_request request = {
        .ns = &w.map.namespaces[0],
        .name = quo_slice_of("t"),
        .consistency = cw_want(&w, QUO_LEVEL_STRONG, true),
        .value = quo_slice_of("a"),
        .has_opid = true,
        .opid = quo_opid_of_key(quo_slice_of("1")),
    };

    return quo_service_append(w.services[0].service, &request, on_appended, NULL, job);
}

static enum quo_status read_page(struct quo_job **job)
{
    const struct quo_page_request request = {
        .ns = &w.map.namespaces[0],
        .name = quo_slice_of("t"),
        .limit = 10,
        .consistency = cw_want(&w, QUO_LEVEL_QUORUM, false),
    };

    return quo_service_page(w.services[0].service, &request, on_page, NULL, job);
}

static enum quo_status change(bool is_remove, struct quo_job **job)
{
    const struct quo_set_change_request request = {
        .is_remove = is_remove,
        .ns = &w.map.namespaces[0],
        .name = quo_slice_of("s"),
        .elements = quo_slice("\0\1a\0\1b", 6),
        .count = 2,
        .consistency = cw_want(&w, QUO_LEVEL_STRONG, true),
    };

    return quo_service_set_change(w.services[0].service, &request, on_changed, NULL, job);
}

static enum quo_status add(struct quo_job **job)
{
    return change(false, job);
}

static enum quo_status take_away(struct quo_job **job)
{
    return change(true, job);
}

static enum quo_status list(struct quo_job **job)
{
    const struct quo_set_list_request request = {
        .ns = &w.map.namespaces[0],
        .name = quo_slice_of("s"),
        .limit = 10,
        .consistency = cw_want(&w, QUO_LEVEL_QUORUM, false),
    };

    return quo_service_set_list(w.services[0].service, &request, on_list, NULL, job);
}

static bool is_news(void *context, const struct quo_page_answer *page)
{
    (void)context;
    (void)page;
    return true;
}

static enum quo_status wait_for_page(struct quo_job **job)
{
    const struct quo_page_request request = {
        .ns = &w.map.namespaces[0],
        .name = quo_slice_of("t"),
        .limit = 10,
        .consistency = cw_want(&w, QUO_LEVEL_QUORUM, false),
    };
    quo_ticket ticket;

    (void)job;
    return quo_service_long_poll_timeline(w.services[0].service, &request, 1000, is_news, on_page,
                                          NULL, &ticket);
}

static void on_sum(void *context, const struct quo_sum_answer *found)
{
    (void)context;
    note(found->response->verdict == QUO_VERDICT_ABSENT ? QUO_VERDICT_FOUND
                                                        : found->response->verdict,
         found->response->outcome);
}

static enum quo_status sum(struct quo_job **job)
{
    const struct quo_sum_request request = {
        .ns = &w.map.namespaces[0],
        .name = quo_slice_of("c"),
        .consistency = cw_want(&w, QUO_LEVEL_QUORUM, false),
    };

    return quo_service_sum_counter(w.services[0].service, &request, on_sum, NULL, job);
}

static enum quo_status delete_entry(struct quo_job **job)
{
    const struct quo_entry_request request = {
        .is_delete = true,
        .ns = &w.map.namespaces[0],
        .name = quo_slice_of("t"),
        .id = {.version = {w.wall_ms << 16, 1},
               .is_keyed = true,
               .opid = quo_opid_of_key(quo_slice_of("2"))},
        .consistency = cw_want(&w, QUO_LEVEL_STRONG, true),
    };

    return quo_service_get_or_delete_entry(w.services[0].service, &request, on_entry, NULL, job);
}

/* Something for each request to find. */
static void fill(void)
{
    struct cw_appended a[3];
    struct cw_changed c;

    for (unsigned i = 0; i < 3; i++)
        cw_append(&w, 1, "x", i + 2, QUO_LEVEL_STRONG, &a[i]);
    cw_change(&w, 1, false, "abc", QUO_LEVEL_STRONG, &c);
    world_run(&w);
    world_wait(&w, 5);
}

/* Returns whether an allocation failed. */
static bool try_with_failure(enum quo_status (*start)(struct quo_job **job), uint64_t at)
{
    struct quo_job *job = NULL;

    cw_init(&w, 1);
    fill();
    calls = 0;
    heap_fail(at);
    heap.is_watched = true;
    const enum quo_status status = start(&job);
    assert_true(status == QUO_OK || status == QUO_NO_MEMORY);
    world_run(&w);
    for (int i = 0; i < 30 && status == QUO_OK && calls == 0; i++) {
        world_wait(&w, 100);
        world_run(&w);
    }
    heap.is_watched = false;
    assert_int_equal(calls, status == QUO_OK);
    if (!heap.has_failed)
        assert_true(verdict == QUO_VERDICT_WRITTEN || verdict == QUO_VERDICT_FOUND);
    if (verdict == QUO_VERDICT_REFUSED)
        assert_int_equal(outcome, QUO_NOT_APPLIED);
    /* And once more, with memory. */
    calls = 0;
    assert_int_equal(start(&job), QUO_OK);
    world_run(&w);
    assert_int_equal(calls, 1);
    assert_true(verdict == QUO_VERDICT_WRITTEN || verdict == QUO_VERDICT_FOUND);
    world_free(&w);
    return heap.has_failed;
}

TEST(every_allocation_may_fail)
{
    enum quo_status (*const starts[])(struct quo_job * *job) = {
        append, read_page, add, take_away, list, delete_entry, wait_for_page, sum,
    };

    for (size_t i = 0; i < QUO_COUNT(starts); i++) {
        uint64_t at = 1;
        while (try_with_failure(starts[i], at))
            at++;
        assert_true(at > 1);
    }
}
