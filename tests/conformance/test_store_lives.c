/* A store goes through random writes, kills and damage, mostly beginning as one of an earlier
 * release. Listings with and without the key index must both show what a model has, and every
 * record must be whole.
 *
 * Each life of the store is a process, which may end at any sync of any thread. The seed decides
 * what is done, but not how the engine's threads interleave. */
#include "tests/conformance/modelled_store.h"

#include <sys/mman.h>
#include <sys/wait.h>

#include "tests/support/seeds.h"

enum { LIVES = 8, ROUNDS = 10, WRITES_MAX = 120 };

/* The models after the last two commits outlive a process. META says which of them holds. */
static uint32_t (*saved_models)[KEYS];
static uint32_t commits;
static unsigned chance;
static _Atomic int syncs_to_live; /* 0 or less: it is not killed */

int fsync(int fd)
{
    if (--syncs_to_live == 0)
        _exit(0);
    return fd >= 0 ? 0 : -1;
}

int fdatasync(int fd)
{
    return fsync(fd);
}

static uint32_t draw_below(uint32_t bound)
{
    return (uint32_t)rand_r(&chance) % bound;
}

static uint32_t draw_state(void)
{
    uint32_t traits = draw_below(2) == 0 ? PLAIN : draw_below(4) * 2;

    traits |= draw_below(12) == 0 ? LARGE : 0;
    traits |= draw_below(8) == 0 ? HELD : 0;
    return draw_below(6) == 0 ? 0 : STATE(commits + 1, traits);
}

static void commit_random_writes(void)
{
    struct quo_batch *batch = engine->ops->batch_new(engine);
    const uint32_t stride = 2 * KEYS / (1 + draw_below(WRITES_MAX));
    uint32_t *next = saved_models[++commits % 2];

    memcpy(next, model, sizeof model);
    for (uint32_t i = draw_below(stride); i < KEYS; i += 1 + draw_below(stride))
        add_write(batch, i, next[i] = draw_state());
    engine->ops->batch_put(engine, batch, QUO_FAMILY_META, quo_slice_of("commits"),
                           quo_slice(&commits, sizeof commits));
    commit_and_free(batch);
    memcpy(model, next, sizeof model);
}

static void expect_random_listing(void)
{
    struct query query = {.from = draw_below(KEYS)};
    const uint32_t end = (query.from / KEYS_PER_NS + 1) * KEYS_PER_NS;

    query.to = draw_below(2) == 0 ? end : end - draw_below(end - query.from);
    query.gap_from = query.from + draw_below(query.to - query.from);
    query.gap_to = query.gap_from + draw_below(query.to - query.gap_from);
    query.other_partitions = draw_below(2) == 0 ? 0 : draw_below(UINT32_MAX);
    query.count_max = 1 + draw_below(200);
    query.value_max = draw_below(3) == 0 ? ALL_BYTES : QUO_RECORD_OVERHEAD_MAX;
    query.passed_max = (const uint32_t[]){0, 50, 100000}[draw_below(3)];
    expect_listing(query, true);
    expect_listing(query, false);
    query.is_descending = true;
    query.passed_max = query.gap_from = query.gap_to = 0;
    expect_listing(query, query.count_max % 2 == 0);
}

static void let_commits_overtake(void)
{
    pause_ms(3);
}

static void open_store_and_model(void)
{
    struct quo_pinned found = {0};

    before_step_is_written = let_commits_overtake;
    open_store(draw_below(3) == 0 ? 20 : 0);
    if (read_wait(&mailbox, engine, QUO_FAMILY_META, quo_slice_of("commits"), &found) == QUO_OK)
        memcpy(&commits, found.bytes.data, sizeof commits);
    engine->ops->release(engine, &found);
    memcpy(model, saved_models[commits % 2], sizeof model);
}

static void begin_as_earlier_release(void)
{
    for (uint32_t i = 0; i < KEYS; i++)
        saved_models[0][i] = model[i] = draw_state();
    write_model_as_earlier_release();
}

static void damage_random_table(void)
{
    const enum quo_family family = quo_database_record_families[draw_below(3)];
    const uint32_t nth = draw_below(3);

    damage_table(family, nth, draw_below(UINT32_MAX));
}

static void live_until_killed(void)
{
    syncs_to_live = (int)draw_below(80);
    open_store_and_model();
    for (int i = 0; i < ROUNDS; i++) {
        commit_random_writes();
        if (draw_below(2) == 0)
            expect_random_listing();
    }
}

static void expect_whole_store(void)
{
    open_store_and_model();
    /* The first round may come across damage, and begin to reindex again. */
    for (int i = 0; i < 2; i++) {
        TURN_UNTIL((heal_holes(), is_indexed()));
        assert_true(compare_all_records());
        expect_random_listing();
    }
    assert_false(engine->ops->is_unrepairable(engine));
    close_store();
}

static void expect_whole_and_tidy_store(void)
{
    expect_whole_store();
    expect_tidy_families();
}

/* The parent never uses RocksDB, whose threads a child would lack. */
static void run_in_child(void (*life)(void))
{
    const unsigned seed = draw_below(UINT32_MAX);
    int status;

    fflush(NULL);
    const pid_t child = fork();
    if (child == 0) {
        setenv("CMOCKA_TEST_ABORT", "1", 1);
        chance = seed;
        life();
        _exit(0);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
}

TEST(listings_agree_and_records_stay_whole_through_kills_damage_and_migration)
{
    uint64_t seed;

    saved_models =
        mmap(NULL, 2 * sizeof model, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    assert_true(saved_models != MAP_FAILED);
    for (struct seeds seeds = seeds_draw(4); seeds_next(&seeds, &seed);) {
        const bool has_bad_disk = seed % 4 != 0;
        chance = (unsigned)seed;
        memset(saved_models, 0, 2 * sizeof model);
        scratch_make(&folder);
        run_in_child(draw_below(4) == 0 ? expect_whole_store : begin_as_earlier_release);
        for (int i = 0; i < LIVES; i++) {
            if (has_bad_disk && draw_below(2) == 0)
                run_in_child(damage_random_table);
            run_in_child(live_until_killed);
        }
        run_in_child(has_bad_disk ? expect_whole_store : expect_whole_and_tidy_store);
        scratch_remove(&folder);
    }
}
