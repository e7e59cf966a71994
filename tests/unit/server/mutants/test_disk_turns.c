/* A node on a simulated disk takes a flood of large values, and a bank's writes beside it. */
#include <stdio.h>

#include "quorate/testpoints.h"
#include "storage-node/server/internal.h"
#include "tests/unit/server/harness.h"

#define MIB (1024u * 1024)
#define STEP_US 100u
#define BYTES_PER_US 128u
#define VALUE_US (MIB / BYTES_PER_US) /* The disk's time for one large value. */
#define VALUES 40u                    /* A flood ends when so many are on disk. */
#define AT_ONCE 6u
#define IDS_MAX 8192u

struct scene {
    uint32_t sync_us;
    uint32_t every_us; /* The time between two writes beside the flood; 0 if there are none. */
    uint32_t ns;       /* Their namespace. */
    uint32_t bytes;    /* The size of every eighth of them. */
    bool is_repair;    /* The node has fetched the large values itself. */
    bool is_cold;      /* A large value has to wait for a read of the one that it replaces. */
    uint32_t fewer;    /* The flood sends so many fewer than AT_ONCE at a time. */
    enum quo_mutant mutant;
};

struct outcome {
    uint64_t flood_us;   /* How long the flood took. */
    uint64_t slowest_us; /* The longest time of another write, once the flood was under way. */
    uint64_t warnings;   /* How often the node sent CONGESTED. */
    uint64_t held;       /* The other writes that waited in the queue. */
    bool is_contended;   /* The node said so of its disk when the flood ended. */
};

static struct harness h;
static const uint8_t zeros[MIB];

static void send_large_value(const struct scene *scene, uint32_t number)
{
    static uint8_t record[MIB + QUO_RECORD_OVERHEAD_MAX];
    uint8_t key[QUO_STORAGE_KEY_PREFIX + 1] = {[QUO_STORAGE_KEY_PREFIX] = (uint8_t)(number % 8)};

    if (!scene->is_repair) {
        put_value(&h, NS_CRDT, (char[]){(char)('a' + number % 8), 0}, number + 1, QUO_STORE_SYNC,
                  quo_slice(zeros, MIB));
        return;
    }
    quo_put_u16(key, h.partition);
    quo_put_u32(key + 2, NS_CRDT);
    const size_t len = make_record(record, version_of(number + 1), quo_slice(zeros, MIB));
    assert_true(
        quo_write_copy(h.server, 0, &h.entry, quo_slice(key, sizeof key), quo_slice(record, len)));
}

static uint64_t send_other_write(const struct scene *scene, struct outcome *outcome)
{
    const uint64_t queued = STAT(&h, queued);
    static uint32_t number;
    char key[16];

    snprintf(key, sizeof key, "%u", ++number);
    const uint64_t id = put_value(&h, scene->ns, key, 1, QUO_STORE_SYNC,
                                  quo_slice(zeros, number % 8 == 0 ? scene->bytes : 10));
    outcome->held += STAT(&h, queued) - queued;
    return id;
}

/* Ends the commit if the disk is done with it. Returns its large values. */
static uint32_t finish_commit_if_due(const struct scene *scene)
{
    const struct quo_group *group = h.server->groups;

    if (!h.server->committing ||
        h.mono_us < group->started_us + scene->sync_us + group->bytes / BYTES_PER_US)
        return 0;
    const uint32_t values = (uint32_t)(group->bytes / MIB);
    run_tasks(&h);
    return values;
}

static struct outcome play_scene(struct scene scene)
{
    static uint64_t sent_us[IDS_MAX];
    const struct quo_overload_limits limits = quo_overload_limits_for_threads(4);
    struct outcome outcome = {0};
    size_t seen = 0;

    harness_prepare(&h);
    h.limits = &limits;
    h.other_type = QUO_MESSAGE_CONGESTED;
    h.map->namespaces[2].value_max = MIB; /* NS_CRDT */
    harness_open(&h);
    h.mono_us += 20000000; /* The commits of the start took no time, and are forgotten by now. */
    quo_store_memory_faults(h.store)->get_would_block = scene.is_cold;
    memset(sent_us, 0, sizeof sent_us);
    quo_mutant_planted = scene.mutant;
    for (uint32_t sent = 0, stored = 0; stored < VALUES; outcome.flood_us += STEP_US) {
        h.mono_us += STEP_US;
        stored += finish_commit_if_due(&scene);
        while (sent < stored + AT_ONCE - scene.fewer)
            send_large_value(&scene, sent++);
        if (scene.every_us != 0 && outcome.flood_us % scene.every_us == 0)
            sent_us[send_other_write(&scene, &outcome) % IDS_MAX] =
                stored > 2 * AT_ONCE ? h.mono_us : 0;
        quo_server_end_turn(h.server);
        for (; seen < h.reply_count; seen++) {
            const uint64_t since_us = sent_us[h.replies[seen].id % IDS_MAX];
            outcome.slowest_us = QUO_MAX(outcome.slowest_us, since_us ? h.mono_us - since_us : 0);
        }
    }
    quo_mutant_planted = QUO_MUTANT_NONE;
    assert_int_equal(STAT(&h, queue_refused), 0);
    outcome.warnings = h.other_count;
    outcome.is_contended = quo_server_is_disk_contended(h.server);
    quo_server_drain(h.server);
    harness_stop(&h);
    return outcome;
}

static const struct scene bank = {.sync_us = 1000, .every_us = 3100, .ns = NS_MIXED, .bytes = 10};

static struct scene with_mutant(struct scene scene, enum quo_mutant mutant)
{
    scene.mutant = mutant;
    return scene;
}

/* Returns the percentage of its rate alone that the flood keeps. */
static uint64_t kept_percent(struct scene scene)
{
    return 100 * play_scene((struct scene){.sync_us = scene.sync_us}).flood_us /
           play_scene(scene).flood_us;
}

/* It may arrive as one large value begins, and then takes a small commit. */
static bool is_quick(struct scene scene)
{
    return play_scene(scene).slowest_us <= VALUE_US + 3 * scene.sync_us;
}

TEST(a_small_write_waits_for_one_large_value_at_most)
{
    assert_true(is_quick(bank));
    assert_false(is_quick(with_mutant(bank, QUO_MUTANT_BULK_PILES_UP)));
    assert_false(is_quick(with_mutant(bank, QUO_MUTANT_BULK_NEVER_RESTS)));
}

TEST(records_that_the_node_has_fetched_take_turns_too)
{
    struct scene repair = bank;

    repair.is_repair = true;
    assert_true(is_quick(repair));
    assert_false(is_quick(with_mutant(repair, QUO_MUTANT_OWN_WORK_NEVER_RESTS)));
    repair.ns = NS_CRDT;
    assert_true(is_quick(repair));
}

TEST(a_flood_keeps_two_thirds_of_its_rate)
{
    assert_in_range(kept_percent(bank), 67, 80);
}

TEST(where_syncs_are_slow_it_keeps_more)
{
    struct scene slow = bank;

    slow.sync_us = 40000;
    assert_in_range(kept_percent(slow), 75, 100);
    assert_in_range(kept_percent(with_mutant(slow, QUO_MUTANT_REST_COUNTS_SYNC)), 0, 74);
}

TEST(it_keeps_as_much_if_its_writes_have_to_read_first)
{
    struct scene cold = bank;

    cold.sync_us = 40000;
    cold.is_cold = true;
    assert_in_range(kept_percent(cold), 75, 100);
    assert_in_range(kept_percent(with_mutant(cold, QUO_MUTANT_BULK_MISSES_TURN)), 0, 66);
}

TEST(a_proxy_is_asked_to_send_less_only_if_enough_would_be_left)
{
    struct scene slow = bank;

    slow.sync_us = 40000;
    assert_int_not_equal(play_scene(slow).warnings, 0);
    slow.fewer = AT_ONCE - 2;
    assert_int_equal(play_scene(slow).warnings, 0);
}

TEST(a_flood_does_not_rest_for_small_writes_of_its_own)
{
    struct scene own = bank;

    own.ns = NS_CRDT;
    assert_in_range(kept_percent(own), 99, 101);
    assert_in_range(kept_percent(with_mutant(own, QUO_MUTANT_REST_FOR_NOBODY)), 0, 80);
}

TEST(tables_take_turns_only_while_another_namespace_writes)
{
    struct scene own = bank;

    own.ns = NS_CRDT;
    assert_true(play_scene(bank).is_contended);
    assert_false(play_scene(own).is_contended);
}

TEST(a_rare_write_costs_a_flood_little)
{
    struct scene rare = bank;

    rare.every_us = 1000000;
    assert_in_range(kept_percent(rare), 85, 99);
}

TEST(a_bank_that_is_busy_or_has_some_larger_values_is_not_held_back)
{
    struct scene busy = bank, larger = bank;

    busy.every_us = 2 * STEP_US;
    assert_int_equal(play_scene(busy).held, 0);
    larger.bytes = 20000;
    assert_int_equal(play_scene(larger).held, 0);
    assert_int_not_equal(play_scene(with_mutant(larger, QUO_MUTANT_REST_HOLDS_ALL)).held, 0);
}

TEST(the_node_wakes_when_a_rest_ends)
{
    const struct quo_overload_limits limits = quo_overload_limits_for_threads(4);

    harness_prepare(&h);
    h.limits = &limits;
    h.map->namespaces[2].value_max = MIB;
    harness_open(&h);
    send_large_value(&bank, 0);
    quo_server_end_turn(h.server);
    acc(&h, "account", 1);
    send_large_value(&bank, 1);
    h.mono_us += 10000;
    turn(&h);
    turn(&h);
    assert_int_equal(h.server->overload.waiting, 1);
    assert_in_range(quo_server_deadline(h.server) - h.mono_us, 4000, 5000);
    h.mono_us = quo_server_deadline(h.server);
    turn(&h);
    assert_int_equal(h.server->overload.waiting, 0);
    harness_stop(&h);
}
