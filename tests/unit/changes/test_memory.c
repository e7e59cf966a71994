/* A page of changes skips no key, whichever allocation fails and however little room is left. */
#include "tests/unit/changes/lists.h"
#include "tests/unit/heap.h"

static void write_keys(void)
{
    static char value[5000];

    memset(value, 'v', sizeof value - 1);
    add_line(ALL_NODES, write_key("a", value));
    add_line(ALL_NODES, write_key("b", value));
    request.wants_values = true;
}

/* Returns whether the page has both keys. */
static bool try_page(bool waits)
{
    struct quo_service *service = w.services[0].service;
    quo_ticket ticket;

    position.count = pages = 0;
    heap.is_watched = true;
    const enum quo_status status =
        waits ? quo_service_wait_for_changes(service, &request, 10, keep_page, &page, &ticket)
              : quo_service_list_changes(service, &request, keep_page, &page, &job);
    quo_service_run_queued(service);
    heap.is_watched = false;
    run_for(status == QUO_OK ? 2 * TIMEOUT_MS : 0);
    assert_int_equal(pages, status == QUO_OK);
    assert_int_equal(service->jobs.count, 0);
    if (status != QUO_OK || page.verdict != QUO_VERDICT_FOUND) {
        assert_true(status == QUO_NO_MEMORY || status == QUO_BUSY || page.refusal == QUO_NO_MEMORY);
        return false;
    }
    assert_true(cursor_of(0) <= page.count);
    for (uint32_t i = 0; i < page.count; i++)
        assert_true(items[i].record.len > 0);
    return page.count == 2;
}

TEST(every_allocation_may_fail)
{
    write_keys();
    heap_watch(&w.services[0].transport);
    for (int waits = 0; waits < 2; waits++) {
        uint64_t nth = 0;
        bool is_whole;
        do {
            heap_fail(++nth);
            is_whole = try_page(waits);
        } while (heap.has_failed);
        assert_true(is_whole && nth > 5);
    }
    heap_fail(0);
}

TEST(lines_and_values_count_against_the_memory_of_all_jobs)
{
    struct quo_jobs *jobs = &w.services[0].service->jobs;

    write_keys();
    begin_page();
    const size_t least = jobs->bytes;
    expect_verdict(QUO_VERDICT_FOUND, QUO_OK);
    const size_t rooms[] = {least - 1, least + 100, least + 1000, least + 6000, least + 11000};
    for (size_t i = 0; i < QUO_COUNT(rooms); i++) {
        jobs->bytes = QUO_JOBS_BYTES_MAX - rooms[i];
        request.wants_values = i != 1;
        assert_int_equal(try_page(false), i == QUO_COUNT(rooms) - 1);
    }
    jobs->bytes = 0;
}
