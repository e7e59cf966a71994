/* Between regions, a plain listing of few keys takes few round trips, and keeps its order. */
#include "quorate/testpoints.h"
#include "tests/unit/service/job_trials.h"

AROUND_EACH_TEST(reset_jobs, NULL);

struct listed {
    char keys[512];
    uint8_t after[QUO_KEY_MAX];
    struct quo_list_request next;
    int trips;
    bool more;
};

static void keep_page(void *context, const struct quo_list_answer *page)
{
    struct listed *all = context;

    assert_int_equal(page->verdict, QUO_VERDICT_FOUND);
    assert_true(page->count <= all->next.limit && !page->is_sorted);
    for (uint32_t i = 0; i < page->count; i++)
        memcpy(all->keys + strlen(all->keys), page->keys[i].key.data, page->keys[i].key.len);
    all->more = page->more;
    all->next.partition = page->partition;
    all->next.after = quo_slice_copy(all->after, page->after);
}

static void list_all(uint32_t limit, struct listed *ret)
{
    const struct job_call *call = CALL(READ);
    struct quo_service *service = restart_proxy();
    struct quo_job *job;

    *ret = (struct listed){
        .next = {
            .ns = w.map.namespaces, .partition = 1, .limit = limit, .consistency = job_want(call)}};
    do {
        assert_int_equal(quo_service_list(service, &ret->next, 0, keep_page, ret, &job), QUO_OK);
        for (world_end_turn(&w); service->jobs.count > 0; ret->trips++)
            play_trip(call, ret->trips);
    } while (ret->more);
}

TEST(the_shortcut_lists_what_the_walk_does)
{
    struct listed walked, short_cut;

    /* These nodes answer a sorted listing from partition 0. So it has a copy of every key, and the
     * walk begins behind it. */
    for (int i = 10; i < 70; i++) {
        const uint8_t key[] = {'c', (uint8_t)('0' + i / 10), (uint8_t)('0' + i % 10)};

        plant_key(i, 1, "x");
        w.map.partition_count = 256;
        plant_record(KEYS, quo_slice(key, sizeof key), 1, quo_slice_of("x"));
    }
    for (uint32_t i = 1; i < w.map.partition_count; i++)
        w.map.entries[i] = w.map.entries[0];
    nodes.trip_ms = 20;
    for (uint32_t limit = 1; limit <= 64; limit *= 4) {
        quo_mutant_planted = QUO_MUTANT_FAR_LISTING_WALKS;
        list_all(limit, &walked);
        quo_mutant_planted = QUO_MUTANT_NONE;
        list_all(limit, &short_cut);
        assert_int_equal(strlen(walked.keys), 59 * strlen("c10")); /* One belongs to partition 0. */
        assert_string_equal(short_cut.keys, walked.keys);
    }
    assert_int_equal(short_cut.trips, 3);
    assert_true(walked.trips > 16);
}
