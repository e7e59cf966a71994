/* Paging through a merge gives the sorted union of its timelines, and reads little more. */
#include "quorate/testpoints.h"
#include "tests/support/seeds.h"
#include "tests/unit/service/job_trials.h"

#define MOMENTS 30
#define LONG_VALUE 5000u

static const char *const names[] = {"a", "aa", "b", "c", "d", "e", "f", "g", "h"}; /* Sorted. */

static struct paging {
    struct {
        const char *name;
        struct quo_entry_id id;
        size_t len;
    } expected[MOMENTS * QUO_COUNT(names) * 3];
    uint32_t count, shown;
    bool is_wrong, is_answered;
    struct quo_merge_request request;
    uint8_t cursor_name[8];
} paging;

AROUND_EACH_TEST(reset_jobs, NULL);

static const char *value_of_length(size_t len)
{
    static char text[LONG_VALUE + 1];

    memset(text, 'v', LONG_VALUE);
    return text + LONG_VALUE - len;
}

static bool draw_one_in(uint64_t count)
{
    return world_draw(&w, count) == 0;
}

/* The replica `stale` misses half of all writes, deletes included. An entry with an operation is a
 * restored one or has a claim, so several can share a version. */
static void plant_random_entry(int at, int op, unsigned stale)
{
    const bool expires = draw_one_in(6), is_deleted = draw_one_in(4),
               is_restored = op > MOMENTS || draw_one_in(4);
    const size_t len = draw_one_in(10) ? LONG_VALUE : 1 + world_draw(&w, 50);
    const struct quo_merge_request *request = &paging.request;
    const struct quo_entry_id id = entry_id(at, op);

    nodes.on = draw_one_in(2) ? ON_ALL : ON_ALL & ~ON(stale);
    nodes.ttl_ms = expires;
    plant_entry(at, op, is_restored, value_of_length(len));
    nodes.ttl_ms = 0;
    if (op != 0 && !is_restored)
        plant_claim(at, op);
    nodes.on = draw_one_in(2) ? ON_ALL : ON_ALL & ~ON(stale);
    if (is_deleted)
        plant_entry(at, op, 2, "");
    if (expires || is_deleted || id.version.hlc <= request->after.hlc ||
        (request->before.hlc != 0 && id.version.hlc >= request->before.hlc))
        return;
    paging.expected[paging.count].name = nodes.name;
    paging.expected[paging.count].id = id;
    paging.expected[paging.count++].len = len;
}

/* Entries are planted in the order in which they must be shown. */
static void plant_random_timelines(uint32_t count)
{
    const unsigned stale = (unsigned)world_draw(&w, WORLD_REPLICAS);
    const uint64_t rarity = 2 + world_draw(&w, 12), busy_author = world_draw(&w, 2 * count);

    for (int at = MOMENTS; at > 0; at--) {
        const int ops[] = {0, at, MOMENTS + 1};
        const bool has_one_author = busy_author < count && at > MOMENTS / 2;
        for (uint32_t i = 0; i < 3 * count; i++) {
            nodes.name = names[i / 3];
            if (has_one_author ? i / 3 == busy_author && draw_one_in(2) : draw_one_in(rarity))
                plant_random_entry(at, ops[i % 3], stale);
        }
    }
}

static void check_page(void *context, const struct quo_merge_answer *page)
{
    struct paging *p = context;
    struct quo_record record;

    assert_int_equal(page->verdict, QUO_VERDICT_FOUND);
    assert_in_range(page->count, page->cursor.name.len > 0 ? p->request.limit : 0,
                    p->request.limit);
    for (uint32_t i = 0; i < page->count && !p->is_wrong; i++, p->shown++) {
        const struct quo_merged_entry *one = page->entries[i];
        assert_int_equal(quo_record_decode(one->entry.record, &record), QUO_OK);
        p->is_wrong = p->shown == p->count ||
                      !quo_slice_equal(one->name, quo_slice_of(p->expected[p->shown].name)) ||
                      !quo_entry_id_equal(&one->entry.id, &p->expected[p->shown].id) ||
                      record.value.len != p->expected[p->shown].len;
    }
    p->request.cursor = page->cursor;
    p->request.cursor.name = quo_slice_copy(p->cursor_name, page->cursor.name);
    p->is_answered = true;
}

static bool gives_sorted_union(uint64_t seed)
{
    struct quo_slice asked[QUO_COUNT(names) + 1];
    struct quo_job *job;

    reset_jobs(NULL);
    struct quo_service *service = restart_proxy();
    w.random = seed * 7919 + 1;
    const uint32_t count = 1 + (uint32_t)world_draw(&w, QUO_COUNT(names));
    for (uint32_t i = 0; i <= count; i++)
        asked[i] = quo_slice_of(names[(count - i) % count]);
    paging = (struct paging){
        .request = {w.map.namespaces, asked, count + 1, .consistency = job_want(CALL(MERGE))}};
    paging.request.before = moment_version(draw_one_in(4) ? MOMENTS - 5 : 0);
    paging.request.after = moment_version(draw_one_in(4) ? 5 : 0);
    plant_random_timelines(count);
    do {
        paging.request.limit = 1 + (uint32_t)world_draw(&w, 25);
        paging.is_answered = false;
        assert_int_equal(
            quo_service_merge_timelines(service, &paging.request, check_page, &paging, &job),
            QUO_OK);
        for (world_end_turn(&w); w.count > 0;)
            world_deliver(&w, (int)world_draw(&w, (uint64_t)w.count));
        assert_true(paging.is_answered);
    } while (paging.request.cursor.name.len > 0 && !paging.is_wrong);
    return !paging.is_wrong && paging.shown == paging.count;
}

TEST(pages_give_the_sorted_union)
{
    uint64_t seed;

    for (struct seeds seeds = seeds_draw(200); seeds_next(&seeds, &seed);)
        assert_true(gives_sorted_union(seed));
}

TEST(one_round_is_not_enough)
{
    uint64_t seed = 0;

    quo_mutant_planted = QUO_MUTANT_MERGE_READS_ONCE;
    while (seed < 20 && gives_sorted_union(seed))
        seed++;
    quo_mutant_planted = QUO_MUTANT_NONE;
    assert_true(seed < 20);
}

TEST(only_the_author_of_the_newest_entries_is_read_again)
{
    for (int at = 1; at <= 100; at++) {
        nodes.name = at > 50 ? "c" : "d";
        plant_entry(at, 0, 0, nodes.name);
    }
    ENDURE("c c c c c c ...", 2, MERGE, .limit = 6);
    assert_int_equal(w.sent[QUO_MESSAGE_SCAN], 2 * (5 + 1));
    assert_int_equal(WORLD_COUNTED(&w, 0, scan_items), 6 + 4);
}

static void delete_after_scan(int trip)
{
    if (trip == 1)
        plant_entry(3, 0, 1, "");
}

TEST(long_values_are_fetched_only_for_the_page)
{
    for (int at = 1; at <= 3; at++) {
        nodes.name = names[3 + at];
        plant_entry(at, 0, 0, value_of_length(LONG_VALUE));
    }
    ENDURE(value_of_length(sizeof got.text - 1), 2, MERGE, .limit = 1);
    assert_int_equal(w.sent[QUO_MESSAGE_SCAN], 2 * (5 + 1));
    nodes.before_trip = delete_after_scan;
    EXPECT("...", 2, MERGE, .limit = 1);
}

TEST(a_page_ends_where_a_timeline_is_still_unknown)
{
    for (int at = 2; at < 250; at++)
        plant_entry(at, at, 0, "unclaimed");
    nodes.name = "d";
    plant_entry(1, 0, 0, "old");
    plant_entry(300, 0, 0, "new");
    EXPECT("new ...", 5 * 2 * QUO_PAGE_SCANS_MAX, MERGE, .limit = 2);
}

static void claim_older_attempt(int trip)
{
    if (trip != 2)
        return;
    EACH_REPLICA(r)
    {
        uint8_t key[QUO_TIMELINE_KEY_MAX];
        const struct quo_opid opid = operation_id(1);
        replica_drop(replica_key(r, quo_collection_ns(1, TIMELINE),
                                 quo_slice(key, quo_claim_key(quo_slice_of("c"), &opid, key))));
    }
    plant_claim(1, 1);
}

TEST(an_append_is_shown_once_although_the_next_round_sees_a_stale_claim)
{
    plant_entry(1, 1, 0, "first");
    plant_entry(2, 0, 0, "x");
    plant_entry(3, 0, 0, "y");
    plant_entry(4, 1, 0, "second");
    plant_claim(4, 1);
    nodes.before_trip = claim_older_attempt;
    EXPECT("second y x", 4, MERGE, .limit = 4, .level = QUO_LEVEL_EVENTUAL);
}
