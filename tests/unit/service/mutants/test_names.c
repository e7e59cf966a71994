/* The names of timelines and sets, while each write reaches two replicas of three: those are listed
 * of which a read would show something, whichever replicas are asked. */
#include "proxy/listing/names.h"
#include "proxy/service/state.h"
#include "quorate/testpoints.h"
#include "tests/support/seeds.h"
#include "tests/unit/service/collection_world.h"

enum { NAMES = 6, ENTRIES = 40 };

/* In the order of their bytes, which is not that of their records. */
static const char *const names[NAMES] = {"a", "a/b", "aa", "b", "b%", "c"};

static struct world w;
static struct {
    bool is_there;
    struct quo_entry_id id;
} entries[NAMES][ENTRIES];
static int entry_counts[NAMES];
static bool elements[NAMES];

static struct {
    int calls;
    int found[NAMES]; /* which of the names, in their order */
    int count;
    bool more;
    uint8_t after[8];
    size_t after_len;
} got;

static void run_until(const int *calls)
{
    w.replicas[world_draw(&w, 4) % WORLD_REPLICAS].is_down = true;
    world_run(&w);
    for (int i = 0; i < 2000 && *calls == 0; i++)
        world_pass(&w, 1);
    assert_int_equal(*calls, 1);
    for (int i = 0; i < WORLD_REPLICAS; i++)
        w.replicas[i].is_down = false;
    world_run(&w);
}

/* Writing */

static void append(int name)
{
    struct cw_appended answer = {0};
    struct quo_append_request request = {
        .ns = &w.map.namespaces[0],
        .name = quo_slice_of(names[name]),
        .consistency = cw_want(&w, QUO_LEVEL_STRONG, true),
        .value = quo_slice_of("x"),
        .has_opid = world_draw(&w, 2) == 0,
    };

    request.opid = quo_opid_of_key(quo_slice((uint8_t *)&w.random, sizeof w.random));
    assert_int_equal(
        quo_service_append(w.services[0].service, &request, cw_on_appended, &answer, &answer.job),
        QUO_OK);
    run_until(&answer.calls);
    assert_int_equal(answer.verdict, QUO_VERDICT_WRITTEN);
    entries[name][entry_counts[name]].is_there = true;
    entries[name][entry_counts[name]++].id = answer.id;
}

static void delete_entry(int name, int entry)
{
    struct kept_answer answer = {.calls = 0};
    struct quo_job *job;
    const struct quo_entry_request request = {
        .is_delete = true,
        .ns = &w.map.namespaces[0],
        .name = quo_slice_of(names[name]),
        .id = entries[name][entry].id,
        .consistency = cw_want(&w, QUO_LEVEL_STRONG, true),
    };

    assert_int_equal(quo_service_get_or_delete_entry(w.services[0].service, &request, keep_answer,
                                                     &answer, &job),
                     QUO_OK);
    run_until(&answer.calls);
    entries[name][entry].is_there = false;
}

static void change_set(int name)
{
    const struct quo_set_change_request request = {
        .is_remove = elements[name],
        .ns = &w.map.namespaces[0],
        .name = quo_slice_of(names[name]),
        .elements = quo_slice((const uint8_t *)"\0\1e", 3),
        .count = 1,
        .consistency = cw_want(&w, QUO_LEVEL_STRONG, true),
    };
    struct cw_changed answer = {0};

    assert_int_equal(quo_service_set_change(w.services[0].service, &request, cw_on_changed, &answer,
                                            &answer.job),
                     QUO_OK);
    run_until(&answer.calls);
    elements[name] = !elements[name];
}

static void write_something(void)
{
    const int name = (int)world_draw(&w, NAMES);
    const int entry = entry_counts[name] - 1;

    world_skip(&w, 10);
    if (world_draw(&w, 3) == 0)
        change_set(name);
    else if (entry >= 0 && entries[name][entry].is_there && world_draw(&w, 3) > 0)
        delete_entry(name, entry);
    else if (entry + 1 < ENTRIES)
        append(name);
}

/* Listing */

static void take(void *context, const struct quo_list_answer *list)
{
    (void)context;
    got.calls++;
    assert_int_equal(list->verdict, QUO_VERDICT_FOUND);
    got.more = list->more;
    for (uint32_t i = 0; i < list->count; i++) {
        int name = 0;
        while (name < NAMES && !quo_slice_equal(list->keys[i].key, quo_slice_of(names[name])))
            name++;
        assert_true(got.count < NAMES);
        got.found[got.count++] = name;
    }
    got.after_len = list->after.len;
    if (list->after.len > 0)
        memcpy(got.after, list->after.data, list->after.len);
}

static void list(enum quo_collection collection)
{
    struct quo_list_request request = {
        .ns = &w.map.namespaces[0],
        .collection = collection,
        .limit = (uint32_t)(1 + world_draw(&w, NAMES)),
        .consistency = cw_want(&w, QUO_LEVEL_QUORUM, false),
    };

    memset(&got, 0, sizeof got);
    do {
        struct quo_job *job;
        /* The slowest is not asked. */
        for (int i = 0; i < WORLD_REPLICAS; i++)
            w.services[1].service->liveness.peers[i].latency_us = (uint32_t)world_draw(&w, 1000);
        request.after = quo_slice(got.after, got.after_len);
        got.calls = 0;
        assert_int_equal(
            quo_service_list_collection_names(w.services[1].service, &request, take, NULL, &job),
            QUO_OK);
        for (int i = 0; i < 500 && got.calls == 0; i++)
            world_pass(&w, 1);
        assert_int_equal(got.calls, 1);
    } while (got.more);
}

static bool is_there(enum quo_collection collection, int name)
{
    if (collection == QUO_COLLECTION_SET)
        return elements[name];
    for (int i = 0; i < entry_counts[name]; i++) {
        if (entries[name][i].is_there)
            return true;
    }
    return false;
}

static bool is_right(enum quo_collection collection)
{
    int count = 0;

    for (int name = 0; name < NAMES; name++) {
        if (!is_there(collection, name))
            continue;
        if (count == got.count || got.found[count++] != name)
            return false;
    }
    return count == got.count;
}

/* Returns whether all listings of a random history were right. */
static bool try_history(uint64_t seed)
{
    bool ret = true;

    cw_init(&w, seed);
    memset(entries, 0, sizeof entries);
    memset(entry_counts, 0, sizeof entry_counts);
    memset(elements, 0, sizeof elements);
    for (int i = 0; i < 40 && ret; i++) {
        const enum quo_collection collection =
            world_draw(&w, 2) == 0 ? QUO_COLLECTION_SET : QUO_COLLECTION_TIMELINE;
        write_something();
        list(collection);
        ret = is_right(collection);
    }
    world_free(&w);
    return ret;
}

TEST(those_are_listed_that_a_read_finds)
{
    uint64_t seed;

    quo_mutant_planted = QUO_MUTANT_NONE;
    for (struct seeds seeds = seeds_draw(60); seeds_next(&seeds, &seed);)
        assert_true(try_history(seed));
}

TEST(one_replica_may_be_behind)
{
    int wrong = 0;

    quo_mutant_planted = QUO_MUTANT_NAME_OF_ONE_REPLICA;
    for (uint64_t seed = 1; seed <= 20; seed++)
        wrong += !try_history(seed);
    quo_mutant_planted = QUO_MUTANT_NONE;
    assert_true(wrong > 0);
}
