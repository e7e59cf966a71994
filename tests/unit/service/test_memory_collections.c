/* Every allocation of the jobs on collections and listings fails once: nothing leaks, nobody is
 * answered twice or never, no answer is wrong, and afterwards the same service works. */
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

TEST(timelines_do_without_memory)
{
    plant_entry(1, 0, 0, "plain");
    plant_entry(2, 2, 0, "unclaimed");
    ENDURE("", 3, APPEND, .op = 1, .level = QUO_LEVEL_STRONG);
    ENDURE("new plain", 3, READ, .of = TIMELINE, .limit = 2);
    ENDURE("new plain", 3, MERGE, .limit = 2);
    ENDURE("c", 3, NAMES, .of = TIMELINE);
    ENDURE("", 3, DELETE, .at = 2, .op = 2, .level = QUO_LEVEL_STRONG);
    ENDURE("1", 4, CLEAR, .of = TIMELINE, .keep = 1);
    plant_entry(3, 3, 0, "claimed");
    plant_claim(3, 3);
    plant_entry(4, 3, 0, "leftover");
    ENDURE("", 6, DELETE, .at = 4, .op = 3, .level = QUO_LEVEL_STRONG);
}

TEST(sets_do_without_memory)
{
    ENDURE("2", 1, ADD, .level = QUO_LEVEL_STRONG);
    plant_dot("a", 1, 1, true);
    ENDURE("a b", 2, READ, .of = SET, .limit = 2);
    ENDURE("2", 2, REMOVE, .level = QUO_LEVEL_STRONG);
}

TEST(counters_do_without_memory)
{
    const struct quo_response first = {.verdict = QUO_VERDICT_TIMEOUT, .outcome = QUO_UNKNOWN};

    ENDURE("absent", 1, READ, .of = COUNTER);
    PLANT_SLOT(101, 1, .added = 3);
    ENDURE("", 3, DEFER, .op = 1, .first = &first);
    ENDURE("8", 1, READ, .of = COUNTER);
    ENDURE("1", 7, CLEAR, .of = COUNTER, .not_before = 1);
}

TEST(sorted_listings_do_without_memory)
{
    plant_key(1, 1, "1");
    plant_key(2, 1, "2");
    list_one_record_a_page();
    nodes.hides_values = true;
    ENDURE("c1 1 c2 2", 3, READ, .value_max = 20000);
    ENDURE("c1 c2", 3, NAMES);
}

static bool is_news(void *context, const struct quo_page_answer *page)
{
    (void)context;
    return page->count > 0;
}

static enum quo_status wait_for_page(struct quo_service *service)
{
    const struct quo_page_request request = {.ns = w.map.namespaces,
                                             .name = quo_slice_of("c"),
                                             .limit = 10,
                                             .consistency = job_want(CALL(READ))};
    quo_ticket ticket;

    got = (struct job_result){.calls = 0};
    return quo_service_long_poll_timeline(service, &request, 1000, is_news, take_entries, NULL,
                                          &ticket);
}

TEST(a_waiting_read_does_without_memory)
{
    plant_entry(1, 1, 0, "x");
    plant_claim(1, 1);
    bool has_struck = true;
    for (int nth = 1; has_struck; nth++) {
        struct quo_service *service = restart_proxy();
        fail_allocation(nth);
        const enum quo_status status = wait_for_page(service);
        assert_true(status == QUO_OK || status == QUO_NO_MEMORY);
        world_pass(&w, 1500);
        assert_int_equal(got.calls, status == QUO_OK);
        has_struck = fail_allocation(0);
        if (!has_struck) {
            assert_true(nth > 1);
            assert_string_equal(got.text, "x");
        }
        assert_int_equal(wait_for_page(service), QUO_OK);
        world_run(&w);
        assert_int_equal(got.calls, 1);
        assert_string_equal(got.text, "x");
    }
}
