/* Every allocation of the jobs on collections and listings fails once: nothing leaks, nobody is
 * answered twice or never, and no answer is wrong. */
#include "tests/unit/heap.h"
#include "tests/unit/service/job_trials.h"

static bool fail_allocation(int nth)
{
    const bool has_struck = heap.has_failed;

    heap_fail((uint64_t)nth);
    heap.is_watched = nth > 0;
    return has_struck;
}

static int setup(void **state)
{
    reset_jobs(state);
    trial.fail_allocation = fail_allocation;
    return 0;
}

AROUND_EACH_TEST(setup, NULL);

TEST(timelines_do_without)
{
    plant_entry(1, 0, 0, "plain");
    plant_entry(2, 2, 0, "unclaimed");
    ENDURE("", 3, APPEND, .op = 1);
    ENDURE("new plain", 3, READ, .of = TIMELINE, .limit = 2);
    ENDURE("c", 3, NAMES, .of = TIMELINE);
    ENDURE("", 3, DELETE, .at = 2, .op = 2);
    ENDURE("1", 4, CLEAR, .of = TIMELINE, .keep = 1);
}

TEST(sets_do_without)
{
    ENDURE("2", 1, ADD);
    plant_dot("a", 1, 1, true);
    ENDURE("a b", 2, READ, .of = SET, .limit = 2);
    ENDURE("2", 2, REMOVE);
}

TEST(counters_do_without)
{
    const struct quo_response first = {.verdict = QUO_VERDICT_TIMEOUT, .outcome = QUO_UNKNOWN};

    PLANT_SLOT(101, 1, .added = 3);
    ENDURE("", 3, DEFER, .op = 1, .first = &first);
    ENDURE("8", 1, READ, .of = COUNTER);
    ENDURE("1", 7, CLEAR, .of = COUNTER, .not_before = 1);
}

TEST(sorted_listings_do_without)
{
    plant_key(1, 1, "1");
    plant_key(2, 1, "2");
    EACH_REPLICA(r)
    {
        r->page_max = 1;
    }
    nodes.hides_values = true;
    ENDURE("c1 1 c2 2", 3, READ, .value_max = 20000);
    ENDURE("c1 c2", 3, NAMES);
}

static bool is_news(void *context, const struct quo_page_answer *page)
{
    (void)context;
    return page->count > 0;
}

TEST(a_waiting_read_does_without)
{
    const struct quo_page_request request = {.ns = w.map.namespaces,
                                             .name = quo_slice_of("c"),
                                             .limit = 10,
                                             .consistency = job_want(CALL(READ))};
    quo_ticket ticket;
    int nth = 0;

    plant_entry(1, 1, 0, "x");
    plant_claim(1, 1);
    do {
        struct quo_service *service = restart_proxy();
        got = (struct job_result){.calls = 0};
        fail_allocation(++nth);
        const enum quo_status status = quo_service_long_poll_timeline(
            service, &request, 1000, is_news, take_entries, NULL, &ticket);
        assert_true(status == QUO_OK || status == QUO_NO_MEMORY);
        world_pass(&w, 1500);
        assert_int_equal(got.calls, status == QUO_OK);
    } while (fail_allocation(0));
    assert_string_equal(got.text, "x");
}
