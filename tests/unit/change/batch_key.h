/* One key, an account with 100, to which a test applies the steps of atomic batches. */
#ifndef QUORATE_TESTS_CHANGE_BATCH_KEY_H
#define QUORATE_TESTS_CHANGE_BATCH_KEY_H

#include "proxy/change/convoy.h"
#include "tests/support/test.h"

#define BEGUN_MS UINT64_C(1700000000000)
#define BATCH_BIT(member) (UINT64_C(1) << (member))
enum { CONVOY = 99, RING_MS = -900 };

static struct quo_changer *changer;
static struct quo_record record;
static struct quo_change_context context;
static struct quo_change_result result;
static struct quo_intent convoy;

#define EXPECT_STEP(step, decision, why)                                                           \
    do {                                                                                           \
        assert_int_equal(step, QUO_DECISION_##decision);                                           \
        assert_int_equal(result.code, QUO_CHANGE_##why);                                           \
    } while (0)

static inline struct quo_version at_ms(int64_t ms)
{
    return (struct quo_version){(BEGUN_MS + (uint64_t)ms) << 16, 1000};
}

static inline struct quo_opid id_of(uint8_t batch)
{
    struct quo_opid id = {.bytes[15] = batch};

    quo_opid_make_atomic(&id);
    return id;
}

static inline void reset_key(void)
{
    record =
        (struct quo_record){.version = at_ms(-1), .changed = {1, 1}, .value = quo_slice_of("100")};
    context = (struct quo_change_context){.ballot = at_ms(0), .retention_s = 600, .value_max = 100};
    convoy = (struct quo_intent){.opid = id_of(CONVOY),
                                 .is_convoy = true,
                                 .key = quo_slice_of("fees"),
                                 .from = at_ms(0).hlc,
                                 .begun_ms = BEGUN_MS,
                                 .value_max = 100};
}

static int start_key(void **state)
{
    (void)state;
    reset_key();
    changer = quo_changer_new();
    return 0;
}

static int stop_key(void **state)
{
    (void)state;
    quo_changer_free(changer);
    return 0;
}

AROUND_EACH_TEST(start_key, stop_key);

/* A record that is written passes through its bytes, and the next step gets a higher ballot. */
static inline enum quo_decision apply_write(struct quo_write write)
{
    static uint8_t stored[2][2 * QUO_RING_BYTES_MAX], turn;
    struct quo_record made;
    const enum quo_decision decision =
        quo_change_apply(changer, &write, &record, &context, &made, &result);

    if (decision == QUO_DECISION_WRITE) {
        const struct quo_slice bytes = quo_slice(stored[turn ^= 1], quo_record_size(&made));
        assert_true(bytes.len <= sizeof stored[0]);
        quo_record_encode(&made, stored[turn]);
        assert_int_equal(quo_record_decode(bytes, &record), QUO_OK);
        context.ballot.hlc++;
    }
    return decision;
}

/* With `by`, an operator states that the batch was applied (1) or was not (-1). */
static inline enum quo_decision resolve_batch(uint8_t batch, const struct quo_part *part, int by)
{
    return apply_write((struct quo_write){.type = QUO_CHANGE_RESOLVE,
                                          .opid = id_of(batch),
                                          .since = convoy.from,
                                          .by = by,
                                          .part = part});
}

static inline void add_line(uint8_t member, struct quo_write write)
{
    static uint8_t lines[1024];

    write.opid = id_of(member);
    quo_intent_line_encode(&(struct quo_intent_line){write, member}, lines + convoy.lines.len);
    convoy.lines = quo_slice(lines, convoy.lines.len + quo_intent_line_size(&write));
    convoy.count++;
}

static inline void add_amount(uint8_t member, int64_t by)
{
    add_line(member, (struct quo_write){.type = QUO_CHANGE_ADD, .by = by, .has_min = true});
}

static inline enum quo_decision hold_for_convoy(void)
{
    return resolve_batch(CONVOY,
                         &(struct quo_part){.type = QUO_PART_CONVOY_HOLD, .intent = &convoy}, 0);
}

/* Gives the key a ring of keyed entries, one a millisecond from RING_MS on. */
static inline void fill_ring(uint8_t count, bool is_first_noted)
{
    static uint8_t rings[2][QUO_RING_BYTES_MAX];
    struct quo_ring_past past = {.lag_ms = 0};

    for (uint8_t i = 0; i < count; i++) {
        const struct quo_ring_entry entry = {.opid = {{0x80, i}}, .at = at_ms(RING_MS + i)};
        past.noted = is_first_noted ? at_ms(RING_MS) : QUO_VERSION_NONE;
        assert_int_equal(quo_ring_append(&past, &entry, 600, rings[i % 2], &past), QUO_OK);
    }
    record.ring = past.ring;
    record.hist_from = record.keyed_from = past.keyed_from;
}

static inline void expect_account(const char *value, bool is_held)
{
    assert_true(quo_slice_equal(record.value, quo_slice_of(value)));
    assert_int_equal((record.flags & QUO_RECORD_INTENT) != 0, is_held);
}

static inline struct quo_ring_entry entry_of(uint8_t batch)
{
    const struct quo_opid id = id_of(batch);
    struct quo_ring_entry entry = {.digest = 0};

    assert_true(quo_ring_find(record.ring, &id, &entry));
    return entry;
}

#endif
