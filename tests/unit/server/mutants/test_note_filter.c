/* The filter of notes saves lookups, and never takes a note for absent that the store has. */
#include "quorate/collection.h"
#include "storage-node/background/internal.h"
#include "tests/support/seeds.h"
#include "tests/unit/server/harness.h"

#define NOTES quo_collection_ns(NS_CAS, QUO_COLLECTION_NOTES)
#define PLENTY (1u << 20)
#define NUMBERS 400u

static const char *name_of(uint32_t number)
{
    static char name[16];
    snprintf(name, sizeof name, "n%05u", number);
    return name;
}

static uint64_t store_note(struct harness *h, uint32_t number)
{
    static const uint8_t value[QUO_NOTE_VALUE_SIZE] = {QUO_CHANGE_DONE};
    return put_value(h, NOTES, name_of(number), 5, QUO_STORE_SYNC, quo_slice(value, sizeof value));
}

static bool is_shown(struct harness *h, uint32_t number)
{
    const uint64_t id = query_of(h, NOTES, name_of(number), 100);
    return !quo_version_is_none(expect(h, id, QUO_OK)->version);
}

static void start_with_budget(struct harness *h, uint64_t bytes)
{
    harness_prepare(h);
    h->note_filter_bytes = bytes;
    harness_open(h);
}

static void restart(struct harness *h)
{
    settle(h);
    quo_server_free(h->server);
    harness_open(h);
}

static void store_notes(struct harness *h, uint32_t from, uint32_t to)
{
    for (uint32_t i = from; i < to; i++) {
        store_note(h, i);
        if (i % 50 == 0)
            rest(h);
    }
    settle(h);
    rest(h);
}

/* Returns how many of a thousand notes that nobody has written need a lookup. */
static uint64_t count_lookups(struct harness *h)
{
    const uint64_t before = STAT(h, notes_filtered);
    for (uint32_t i = 0; i < 1000; i++)
        assert_false(is_shown(h, 90000 + i));
    return 1000 - (STAT(h, notes_filtered) - before);
}

/* Writes notes beside restarts, failed commits and failed scans, and asks for them after every
 * step. Returns whether each acknowledged one was always shown. */
static bool play(uint64_t seed)
{
    static const uint64_t budgets[] = {PLENTY, PLENTY, 256, 32};
    uint64_t ids[NUMBERS] = {0};
    unsigned chance = (unsigned)seed;
    bool is_right = true;
    struct harness h;

    start_with_budget(&h, budgets[seed % QUO_COUNT(budgets)]);
    for (uint32_t step = 0, written = 0; step < 500 && written < NUMBERS && is_right; step++) {
        const int what = rand_r(&chance) % 100;
        if (what < 55) {
            h.partition = (uint16_t)(written % 2);
            ids[written] = store_note(&h, written);
            written++;
        } else if (what < 75) {
            quo_server_end_turn(h.server);
        } else if (what < 96) {
            h.mono_us += 100000;
            turn(&h);
        } else if (what < 97) {
            restart(&h);
        } else {
            struct quo_store_faults *faults = quo_store_memory_faults(h.store);
            faults->load_status = QUO_IO_ERROR;
            faults->commit_status = QUO_BUSY;
            *(what < 99 ? &faults->load_in : &faults->commit_in) = 1;
        }
        for (uint32_t i = 0; i < 3 && written > 0; i++) {
            const uint32_t number = written - 1 - (uint32_t)rand_r(&chance) % written / (1 + 9 * i);
            const struct quo_msg_reply *reply = reply_to(&h, ids[number]);
            h.partition = (uint16_t)(number % 2);
            if (reply != NULL && reply->status == QUO_OK)
                is_right = is_right && is_shown(&h, number);
        }
    }
    harness_stop(&h);
    return is_right;
}

TEST(an_acknowledged_note_is_always_shown)
{
    uint64_t seed;
    for (struct seeds seeds = seeds_draw(60); seeds_next(&seeds, &seed);)
        assert_true(play(seed));
}

TEST(each_rule_is_needed_for_that)
{
    static const enum quo_mutant mutants[] = {QUO_MUTANT_NOTE_FILTER_MISSES_WRITE,
                                              QUO_MUTANT_NOTE_FILTER_TRUSTED_EARLY,
                                              QUO_MUTANT_NOTE_SCAN_OVERTAKES_WRITE};
    for (size_t i = 0; i < QUO_COUNT(mutants); i++) {
        uint64_t seed = 0;
        quo_mutant_planted = mutants[i];
        while (seed < 200 && play(seed))
            seed++;
        quo_mutant_planted = QUO_MUTANT_NONE;
        assert_true(seed < 200);
    }
}

TEST(it_grows_with_the_notes_and_comes_back_after_a_restart)
{
    struct harness h;
    start_with_budget(&h, PLENTY);
    store_notes(&h, 0, 9000); /* A scan reads these in three parts. */
    assert_in_range(count_lookups(&h), 0, 50);
    restart(&h);
    assert_int_equal(count_lookups(&h), 1000);
    store_notes(&h, 9000, 9001);
    assert_in_range(count_lookups(&h), 0, 50);
    assert_in_range(PLENTY - h.server->note_filters.bytes_left, 9000, 3 * 9000);
    for (uint32_t i = 0; i <= 9000; i++)
        assert_true(is_shown(&h, i));
    harness_stop(&h);
}

TEST(notes_that_outgrow_the_memory_are_looked_up)
{
    struct harness h;
    start_with_budget(&h, 256);
    store_notes(&h, 0, 1000);
    assert_int_equal(count_lookups(&h), 1000);
    assert_int_equal(h.server->note_filters.bytes_left, 256);
    assert_true(is_shown(&h, 0) && is_shown(&h, 999));
    harness_stop(&h);
}

static struct quo_slice storage_key_of(const struct harness *h, uint32_t number, uint8_t out[32])
{
    quo_put_u16(out, h->partition);
    quo_put_u32(out + 2, NOTES);
    memcpy(out + QUO_STORAGE_KEY_PREFIX, name_of(number), 6);
    return quo_slice(out, QUO_STORAGE_KEY_PREFIX + 6);
}

TEST(dropped_notes_give_their_memory_back)
{
    struct harness h;
    uint8_t key[32];
    start_with_budget(&h, PLENTY);
    store_notes(&h, 0, 1000);
    for (uint32_t i = 1; i < 1000; i++) {
        quo_group_delete(quo_group_gather(h.server, 0), QUO_FAMILY_DATA,
                         storage_key_of(&h, i, key));
        settle(&h);
    }
    rest(&h);
    assert_in_range(PLENTY - h.server->note_filters.bytes_left, 8, 32);
    assert_true(is_shown(&h, 0));
    harness_stop(&h);
}

/* A damaged block can take a deletion with it, so that a note which no scan has seen is back. */
static bool is_looked_up_after_damage(void)
{
    struct harness h;
    uint8_t lo[32], hi[32], key[32];
    start_with_budget(&h, PLENTY);
    store_notes(&h, 0, 10);
    const struct quo_slice dropped = storage_key_of(&h, 20, key);
    assert_true(quo_note_filter_lacks(h.server, dropped));
    quo_store_memory_lose(h.store, &(struct quo_hole){QUO_FAMILY_DATA, storage_key_of(&h, 15, lo),
                                                      storage_key_of(&h, 25, hi)});
    bool is_looked_up = !quo_note_filter_lacks(h.server, dropped);
    for (uint32_t i = 100; i < 600 && is_looked_up; i++) {
        store_note(&h, i);
        settle(&h);
        is_looked_up = !quo_note_filter_lacks(h.server, dropped);
    }
    harness_stop(&h);
    return is_looked_up;
}

TEST(a_partition_with_a_hole_has_no_filter)
{
    assert_true(is_looked_up_after_damage());
    quo_mutant_planted = QUO_MUTANT_NOTE_FILTER_SURVIVES_HOLE;
    assert_false(is_looked_up_after_damage());
    quo_mutant_planted = QUO_MUTANT_NONE;
}
