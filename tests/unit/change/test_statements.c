/* An operator states the outcomes of the batches in a convoy whose decision is forgotten [X13]. */
#include "proxy/change/intent.h"
#include "proxy/change/part.h"
#include "tests/support/test.h"

#define BEGUN_MS UINT64_C(1700000000000)
#define LATER_MS (BEGUN_MS + QUO_DECISION_KEPT_MS + 1)

static const int64_t amounts[] = {10, 1000, 5};
static struct quo_changer *changer;
static uint8_t stored[4096];
static struct quo_record record;
static struct quo_change_result result;

static struct quo_opid id_of(uint8_t batch)
{
    struct quo_opid id = {.bytes[15] = batch};

    quo_opid_make_atomic(&id);
    return id;
}

static void store_record(const struct quo_record *made)
{
    uint8_t bytes[sizeof stored];
    const size_t size = quo_record_size(made);

    quo_record_encode(made, bytes);
    memcpy(stored, bytes, size);
    assert_int_equal(quo_record_decode(quo_slice(stored, size), &record), QUO_OK);
}

/* Three batches that add to an account with 100 have held it since BEGUN_MS. */
static int setup(void **state)
{
    uint8_t lines[1024], bytes[2048];
    const struct quo_version held = {BEGUN_MS << 16, 1000};
    struct quo_intent intent = {.opid = id_of(99),
                                .is_convoy = true,
                                .key = quo_slice_of("fees"),
                                .next.version = held,
                                .from = held.hlc,
                                .begun_ms = BEGUN_MS,
                                .value_max = 100,
                                .lines = quo_slice(lines, 0)};

    (void)state;
    for (; intent.count < QUO_COUNT(amounts); intent.count++) {
        const struct quo_intent_line line = {
            {.type = QUO_CHANGE_ADD, .opid = id_of(intent.count), .by = amounts[intent.count]},
            (uint8_t)(2 * intent.count + 1)};
        quo_intent_line_encode(&line, lines + intent.lines.len);
        intent.lines.len += quo_intent_line_size(&line.write);
    }
    quo_intent_encode(&intent, bytes);
    store_record(&(struct quo_record){.flags = QUO_RECORD_FLAGS_HELD,
                                      .version = held,
                                      .changed = {1, 1},
                                      .value = quo_slice_of("100"),
                                      .intent = quo_slice(bytes, quo_intent_size(&intent))});
    changer = quo_changer_new();
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    quo_changer_free(changer);
    return 0;
}

AROUND_EACH_TEST(setup, teardown);

/* This is the step of a proxy that has found the decision to be lost. */
static enum quo_decision state_outcome(uint8_t batch, bool is_applied)
{
    const uint64_t member = UINT64_C(1) << (2 * batch + 1), ms = LATER_MS;
    const struct quo_part part = {.type = QUO_PART_CONVOY_CARRY,
                                  .verdicts = {member, is_applied ? member : 0},
                                  .is_stated = true};
    const struct quo_write write = {.type = QUO_CHANGE_RESOLVE, .opid = id_of(99), .part = &part};
    const struct quo_change_context context = {
        .ballot = {QUO_MAX(ms << 16, record.version.hlc + 1), 2000},
        .now_ms = ms,
        .retention_s = 600,
        .lag_ms = ms - BEGUN_MS};
    struct quo_record made;
    const enum quo_decision decision =
        quo_change_apply(changer, &write, &record, &context, &made, &result);

    if (decision == QUO_DECISION_WRITE)
        store_record(&made);
    return decision;
}

static void expect_account(const char *value, bool is_held)
{
    assert_true(quo_slice_equal(record.value, quo_slice_of(value)));
    assert_int_equal((record.flags & QUO_RECORD_INTENT) != 0, is_held);
}

static enum quo_change_code outcome_of(uint8_t batch)
{
    const struct quo_opid id = id_of(batch);
    struct quo_ring_entry entry;

    assert_true(quo_ring_find(record.ring, &id, &entry));
    return entry.code;
}

TEST(each_batch_gets_its_own_outcome)
{
    assert_int_equal(state_outcome(0, true), QUO_DECISION_WRITE);
    expect_account("110", true);
    assert_int_equal(state_outcome(1, false), QUO_DECISION_WRITE);
    expect_account("110", true);
    assert_int_equal(state_outcome(2, true), QUO_DECISION_WRITE);
    expect_account("115", false);
    assert_int_equal(outcome_of(0), QUO_CHANGE_DONE);
    assert_int_equal(outcome_of(1), QUO_CHANGE_FENCED);
}

TEST(a_statement_that_is_early_or_repeated_changes_nothing)
{
    assert_int_equal(state_outcome(1, true), QUO_DECISION_KEEP);
    assert_int_equal(state_outcome(0, true), QUO_DECISION_WRITE);
    assert_int_equal(state_outcome(0, true), QUO_DECISION_KEEP);
    expect_account("110", true);
}
