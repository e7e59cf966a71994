/* A write of several keys of which nobody knows any more whether it took effect: somebody says it,
 * at the key that decides, and a proxy that settles the other keys goes by that. */
#include "proxy/change/intent.h"
#include "tests/support/test.h"

#define START_MS UINT64_C(1700000000000)
#define HOUR_MS UINT64_C(3600000)

static struct quo_changer *changer;
static struct quo_record record; /* of the key that decides */
static uint8_t bytes[QUO_RECORD_OVERHEAD_MAX];
static struct quo_opid opid;
static struct quo_change_result result;

static uint64_t hlc_at(uint64_t hours)
{
    return (START_MS + hours * HOUR_MS) << 16;
}

static int set_up(void **state)
{
    (void)state;
    changer = quo_changer_new();
    assert_non_null(changer);
    /* Entries from the time of the transfer have left the ring. */
    const struct quo_version left = {hlc_at(1) + 1, 1};
    record = (struct quo_record){
        .version = left, .changed = {hlc_at(0), 1}, .hist_from = left, .keyed_from = left};
    opid = quo_opid_of_key(quo_slice_of("t-17"));
    quo_opid_make_atomic(&opid);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    quo_changer_free(changer);
    return 0;
}

AROUND_EACH_TEST(set_up, tear_down);

static enum quo_decision apply_change(const struct quo_write *change, uint64_t hours)
{
    const struct quo_change_context context = {
        .ballot = {hlc_at(hours), 1},
        .first = {hlc_at(hours), 1},
        .now_ms = START_MS + hours * HOUR_MS,
        .retention_s = 600,
        .value_max = 100,
        .notes = {.recall = QUO_RECALL_NOTHING, .is_chosen = true},
    };
    struct quo_record made;
    const enum quo_decision decision =
        quo_change_apply(changer, change, &record, &context, &made, &result);

    if (decision != QUO_DECISION_WRITE)
        return decision;
    assert_true(quo_record_size(&made) <= sizeof bytes);
    quo_record_encode(&made, bytes);
    assert_int_equal(quo_record_decode(quo_slice(bytes, quo_record_size(&made)), &record), QUO_OK);
    return decision;
}

/* `by`: what is said of a transfer whose first key is held since the hour 1. */
static enum quo_decision resolve_transfer(int64_t by, uint64_t hours)
{
    const struct quo_write change = {
        .type = QUO_CHANGE_RESOLVE, .opid = opid, .since = hlc_at(1), .by = by};

    return apply_change(&change, hours);
}

/* As a proxy asks that settles the key. */
static enum quo_decision ask_for_decision(uint64_t hours)
{
    const struct quo_part part = {
        .type = QUO_PART_REFUSE, .from = hlc_at(1), .code = QUO_CHANGE_FENCED};
    const struct quo_write change = {.type = QUO_CHANGE_RESOLVE,
                                     .opid = opid,
                                     .since = hlc_at(1),
                                     .digest = 0x1700,
                                     .part = &part};

    return apply_change(&change, hours);
}

TEST(what_is_said_decides_when_nobody_knows)
{
    assert_int_equal(ask_for_decision(48), QUO_DECISION_UNPROVABLE);
    assert_int_equal(resolve_transfer(0, 48), QUO_DECISION_UNPROVABLE);
    assert_int_equal(resolve_transfer(1, 49), QUO_DECISION_WRITE);
    assert_int_equal(result.code, QUO_CHANGE_DONE);
    assert_int_equal(ask_for_decision(50), QUO_DECISION_FOUND);
    assert_int_equal(result.code, QUO_CHANGE_DONE);
    assert_true(
        quo_part_is_intent_before_commit((struct quo_version){hlc_at(1), 1}, result.changed));
}

TEST(after_days_a_complete_ring_settles_an_intent_but_cannot_speak_for_earlier_attempts)
{
    record.keyed_from.hlc = hlc_at(0);
    assert_int_equal(resolve_transfer(0, 48), QUO_DECISION_UNPROVABLE);
    assert_int_equal(ask_for_decision(48), QUO_DECISION_WRITE);
    assert_int_equal(result.code, QUO_CHANGE_FENCED);
}

/* The proxy that settles the intent would otherwise wait for itself. */
TEST(a_client_that_resolves_waits_for_the_intent_but_a_step_of_the_batch_does_not)
{
    static uint8_t encoded[256];
    const struct quo_intent intent = {
        .opid = opid,
        .ns = 1,
        .key = quo_slice_of("z"),
        .next = {.flags = QUO_RECORD_BLIND, .version = {hlc_at(1), 1}},
    };

    quo_intent_encode(&intent, encoded);
    record.flags = QUO_RECORD_INTENT;
    record.intent = quo_slice(encoded, quo_intent_size(&intent));
    assert_int_equal(resolve_transfer(0, 2), QUO_DECISION_HELD);
    assert_int_not_equal(ask_for_decision(2), QUO_DECISION_HELD);
}

TEST(it_can_be_said_that_nothing_happened)
{
    assert_int_equal(resolve_transfer(-1, 49), QUO_DECISION_WRITE);
    assert_int_equal(result.code, QUO_CHANGE_FENCED);
    assert_int_equal(ask_for_decision(50), QUO_DECISION_FOUND);
    assert_int_equal(result.code, QUO_CHANGE_FENCED);
}

TEST(what_is_known_is_true_whatever_is_said)
{
    assert_int_equal(resolve_transfer(1, 2), QUO_DECISION_WRITE);
    assert_int_equal(result.code, QUO_CHANGE_FENCED);
    assert_int_equal(resolve_transfer(1, 3), QUO_DECISION_FOUND);
    assert_int_equal(result.code, QUO_CHANGE_FENCED);
}
