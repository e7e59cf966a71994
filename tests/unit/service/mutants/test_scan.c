/* Random scans of random replicas: what a reader is shown, page after page, must be what a dumb
 * twin makes of what the replicas hold.
 *
 * The same scans must show that something is wrong when one rule is switched off.
 */
#include "tests/unit/service/scan_nodes.h"

#include "quorate/testpoints.h"
#include "tests/support/seeds.h"
#include "tests/unit/xorshift.h"

enum { WORLDS = 300, KEYS = 40, WRITES = 120, LWW = 1 };

static struct scan_world w;
static uint64_t chance;

static uint32_t pick(uint32_t below)
{
    return (uint32_t)(xorshift(&chance) % below);
}

/* What is the newest of each key anywhere; 0: nothing, or deleted. */
struct twin {
    uint64_t newest[KEYS];
    bool is_deleted[KEYS];
};

static const char *name_of(int key)
{
    static char name[8];

    snprintf(name, sizeof name, "%02d", key % 100);
    return name;
}

/* Each write is on two of three replicas at least, so that two replies show it. */
static void write_something(struct twin *twin, uint64_t hlc)
{
    const int key = (int)pick(KEYS);
    const bool is_deleted = pick(3) == 0;
    const uint32_t without = pick(4);

    for (uint32_t node = 0; node < 3; node++) {
        if (node != without)
            scan_put(&w.nodes[node], LWW, name_of(key), hlc, is_deleted ? NULL : "x", 0);
    }
    twin->newest[key] = hlc;
    twin->is_deleted[key] = is_deleted;
}

/* The record that a node shows of the key; empty: it has none, or a delete. */
static struct quo_slice shown_by(int node, int key)
{
    const struct quo_slice bytes = scan_get(&w.nodes[node], LWW, name_of(key));
    struct quo_record record = {.flags = QUO_RECORD_TOMBSTONE};

    if (bytes.len > 0)
        assert_int_equal(quo_record_decode(bytes, &record), QUO_OK);
    return (record.flags & QUO_RECORD_TOMBSTONE) == 0 ? bytes : quo_slice(NULL, 0);
}

/* Deletes that only some have are left to exchanges. */
static bool are_equal(void)
{
    for (int key = 0; key < KEYS; key++) {
        const struct quo_slice first = shown_by(0, key);
        for (int node = 1; node < 3; node++) {
            if (!quo_slice_equal(shown_by(node, key), first))
                return false;
        }
    }
    return true;
}

/* Reads all pages. Returns whether they are the twin's. */
static bool reads_right(const struct twin *twin, uint8_t r)
{
    static struct scan_result result;
    struct quo_scan_request request = scan_request(&w, "", 1 + pick(12));
    uint8_t after[40];
    int key = 0;

    request.consistency.r = r;
    request.value_max = pick(2) * 1000;
    do {
        scan_do(&w, &request, &result);
        assert_int_equal(result.verdict, QUO_VERDICT_FOUND);
        assert_true(result.count <= request.limit);
        for (uint32_t i = 0; i < result.count; i++) {
            while (key < KEYS && (twin->newest[key] == 0 || twin->is_deleted[key]))
                key++;
            if (key == KEYS || strcmp(result.items[i].key, name_of(key)) != 0 ||
                result.items[i].hlc != twin->newest[key++])
                return false;
        }
        memcpy(after, result.upto, result.upto_len);
        request.after = quo_slice(after, result.upto_len);
    } while (result.more);
    while (key < KEYS && (twin->newest[key] == 0 || twin->is_deleted[key]))
        key++;
    return key == KEYS;
}

static bool world_is_right(uint64_t seed)
{
    struct twin twin = {.newest = {0}};
    bool is_right;

    chance = seed * UINT64_C(0x9e3779b97f4a7c15) + 1;
    scan_world_init(&w);
    for (uint32_t i = 0; i < 3; i++)
        w.nodes[i].page_max = 1 + pick(20), w.nodes[i].passed_max = pick(6);
    for (uint32_t i = 0; i < WRITES; i++)
        write_something(&twin, 100 + i);
    is_right = reads_right(&twin, (uint8_t)(2 + pick(2)));
    /* Then with all of them, as often as a scan may repair some of what differs. */
    for (int i = 0; i <= KEYS / (int)QUO_SCAN_REPAIRS_MAX + 1 && is_right; i++) {
        scan_pass(&w, QUO_REPAIR_EVERY_MS + 1);
        is_right = reads_right(&twin, 3);
    }
    is_right = is_right && are_equal();
    scan_serve(&w);
    scan_world_free(&w);
    return is_right;
}

TEST(pages_are_what_the_replicas_hold)
{
    quo_mutant_planted = QUO_MUTANT_NONE;
    uint64_t seed;
    for (struct seeds seeds = seeds_draw(WORLDS); seeds_next(&seeds, &seed);) {
        if (!world_is_right(seed))
            fail_msg("seed %llu", (unsigned long long)seed);
    }
}

static void expect_caught(enum quo_mutant mutant)
{
    uint64_t seed = 1;

    quo_mutant_planted = mutant;
    while (seed <= WORLDS && world_is_right(seed))
        seed++;
    quo_mutant_planted = QUO_MUTANT_NONE;
    assert_true(seed <= WORLDS);
}

TEST(a_page_is_not_believed_past_its_end)
{
    expect_caught(QUO_MUTANT_SCAN_PAST_A_PAGE);
}

TEST(tombstones_win_before_they_are_left_out)
{
    expect_caught(QUO_MUTANT_SCAN_DROPS_TOMBSTONES);
}

TEST(what_only_some_show_may_be_deleted)
{
    expect_caught(QUO_MUTANT_KEY_OF_ONE_REPLICA);
}

TEST(differences_do_not_stay)
{
    expect_caught(QUO_MUTANT_SCAN_UNREPAIRED);
}
