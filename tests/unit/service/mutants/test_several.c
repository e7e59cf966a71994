/* Transfers between a few accounts: attempts through several proxies, of which each may die at any
 * moment, answers that are lost, steps that take effect late, and others who settle what was left.
 * The steps, the changes and what is read from answers are the real ones.
 *
 * Transfer i moves 16^i, and other writers add 16^12: a balance tells how often each took effect.
 *
 * The same histories must show that something is wrong when one rule is switched off.
 */
#include "proxy/change/intent.h"
#include "proxy/service/intents/decided.h"
#include "quorate/testpoints.h"
#include "tests/support/seeds.h"
#include "tests/unit/service/mutants/whole_keys.h"

enum {
    HISTORIES = 6000,
    HISTORIES_MUTANT = 30000, /* within which a mutant must be caught */
    STEPS = 700,
    TRANSFERS = 8,
    ATTEMPTS = 5, /* under way at a time */
    SETTLERS = 4,
};

#define BALANCE INT64_C(0x7777777777) /* no digit has to borrow from another */
#define OTHERS_AT 12

struct transfer {
    uint8_t count, key[KEYS]; /* in order */
    bool is_bounded;          /* at some moments its bounds do not allow it */
    struct quo_opid opid;
    bool written, refused; /* somebody was told so */
};

struct attempt {
    bool is_live;
    struct transfer *transfer;
    struct quo_atomic course;
    struct quo_opid name;
    int64_t skew_ms;
    uint8_t pending;
    struct quo_atomic_effect steps[QUO_ATOMIC_MAX];
};

struct settler {
    bool is_live;
    unsigned key;
    struct quo_intent intent;
    uint8_t bytes[RECORD_MAX];
    struct quo_part part;
};

static struct history {
    struct transfer transfers[TRANSFERS];
    struct attempt attempts[ATTEMPTS];
    struct settler settlers[SETTLERS];
    bool heeds_cutoffs; /* or else attempts are fenced, as those of older proxies are */
    const char *trouble;
} h;

/* ---- transfers ---- */

static unsigned number_of(const struct transfer *transfer)
{
    return (unsigned)(transfer - h.transfers);
}

static uint64_t digest_of(const struct transfer *transfer)
{
    return (uint64_t)(number_of(transfer) + 1) << 8;
}

/* The first key pays all others. */
static int64_t share_of(const struct transfer *transfer, uint8_t place)
{
    const int64_t unit = INT64_C(1) << 4 * number_of(transfer);
    return place == 0 ? -unit * (transfer->count - 1) : unit;
}

static void make_transfer(unsigned number)
{
    struct transfer *transfer = &h.transfers[number];
    uint8_t left = (uint8_t)(2 + pick_below(3));

    for (uint8_t key = 0; key < KEYS && left > 0; key++) {
        if (pick_below(KEYS - key) >= left)
            continue;
        transfer->key[transfer->count++] = key;
        left--;
    }
    transfer->is_bounded = has_chance(40);
    quo_put_u64(transfer->opid.bytes + 8, number + 1);
    quo_opid_make_atomic(&transfer->opid);
}

static struct quo_write write_of(const struct attempt *attempt, uint8_t place,
                                 const struct quo_part *part)
{
    const struct transfer *transfer = attempt->transfer;
    struct quo_write write = {
        .type = QUO_CHANGE_RESOLVE,
        .has_opid = true,
        .opid = transfer->opid,
        .since = store.now_ms << 16,
        .digest = digest_of(transfer),
        .part = part,
    };

    if (part->type != QUO_PART_HOLD && part->type != QUO_PART_DECIDE)
        return write;
    write.type = QUO_CHANGE_ADD;
    write.by = share_of(transfer, place);
    write.has_min = transfer->is_bounded && has_chance(20);
    write.min = INT64_MAX;
    return write;
}

/* How often the transfer has changed this key. */
static unsigned times_changed(const struct transfer *transfer, uint8_t place)
{
    const unsigned digit = (unsigned)(balance_of(transfer->key[place]) >> 4 * number_of(transfer));
    const unsigned least = place == 0 ? transfer->count - 1u : 1;
    const unsigned moved = place == 0 ? 7 - (digit & 15) : (digit & 15) - 7;

    return moved % least == 0 ? moved / least : 99;
}

static void on_answer(const struct attempt *attempt, const struct quo_atomic_effect *effect)
{
    struct transfer *transfer = attempt->transfer;

    if (effect->ending == QUO_ATOMIC_REFUSED)
        transfer->refused = true;
    if (effect->ending != QUO_ATOMIC_WRITTEN)
        return;
    transfer->written = true;
    for (uint8_t place = 0; place < transfer->count; place++)
        if (times_changed(transfer, place) == 0)
            h.trouble = "a transfer was acknowledged that a key does not show";
}

static void take_effects(struct attempt *attempt, const struct quo_atomic_effects *effects)
{
    for (uint8_t i = 0; i < effects->count; i++) {
        if (effects->list[i].step == QUO_ATOMIC_ANSWER)
            on_answer(attempt, &effects->list[i]);
        else
            attempt->steps[attempt->pending++] = effects->list[i];
    }
    attempt->is_live = !quo_atomic_is_over(&attempt->course);
}

static void begin_attempt(struct attempt *attempt)
{
    struct quo_atomic_effects effects;

    *attempt = (struct attempt){.is_live = true,
                                .transfer = &h.transfers[pick_below(TRANSFERS)],
                                .name = quo_opid_make(store.now_ms << 16, xorshift(&store.chance)),
                                .skew_ms = (int64_t)pick_below(2000) - 1000};
    attempt->name.bytes[0] |= h.heeds_cutoffs ? QUO_ATTEMPT_HEEDS_CUTOFF : 0;
    quo_atomic_start_attempt(&attempt->course, attempt->transfer->count, has_chance(20) ? 2 : 0,
                             (store.now_ms - 1000) << 16, &effects);
    take_effects(attempt, &effects);
}

static struct quo_part part_of(const struct attempt *attempt,
                               const struct quo_atomic_effect *effect)
{
    static const enum quo_part_type types[] = {
        [QUO_ATOMIC_HOLD] = QUO_PART_HOLD,     [QUO_ATOMIC_DECIDE] = QUO_PART_DECIDE,
        [QUO_ATOMIC_REFUSE] = QUO_PART_REFUSE, [QUO_ATOMIC_CARRY] = QUO_PART_CARRY,
        [QUO_ATOMIC_DROP] = QUO_PART_DROP,
    };

    return (struct quo_part){
        .type = types[effect->step],
        .attempt = attempt->name,
        .set = effect->set,
        .decided = effect->decided,
        .from = effect->from,
        .ns = 1,
        .key = name_of(attempt->transfer->key[attempt->transfer->count - 1]),
        .code = (enum quo_change_code)effect->code,
        .line = effect->line,
    };
}

static void begin_settler(unsigned key);

static void step_attempt(struct attempt *attempt)
{
    const uint8_t i = (uint8_t)pick_below(attempt->pending);
    const struct quo_atomic_effect effect = attempt->steps[i];
    const struct quo_part part = part_of(attempt, &effect);
    const struct quo_write write = write_of(attempt, effect.key, &part);
    const unsigned key = attempt->transfer->key[effect.key];
    struct quo_atomic_effects effects;
    struct quo_atomic_event event;
    struct quo_response response;

    if (!change_key(key, &write, effect.above, attempt->skew_ms, draw_fate(), &response)) {
        if (has_chance(30))
            begin_settler(key);
        return;
    }
    attempt->steps[i] = attempt->steps[--attempt->pending];
    if (effect.step == QUO_ATOMIC_HOLD)
        event = quo_atomic_event_of_hold_reply(&response);
    else if (effect.step == QUO_ATOMIC_DECIDE || effect.step == QUO_ATOMIC_REFUSE)
        event = quo_atomic_event_of_decide_reply(&response);
    else
        event = (struct quo_atomic_event){
            .result = response.verdict == QUO_VERDICT_WRITTEN ? QUO_ATOMIC_DONE : QUO_ATOMIC_OPEN};
    event.key = effect.key;
    quo_atomic_handle_event(&attempt->course, &event, &effects);
    take_effects(attempt, &effects);
}

/* ---- others ---- */

static void begin_settler(unsigned key)
{
    struct settler *settler = &h.settlers[pick_below(SETTLERS)];
    struct quo_record record = {.flags = 0};

    if (settler->is_live || !is_held(key) || !read_key(key, &record) || record.intent.len == 0)
        return;
    memcpy(settler->bytes, record.intent.data, record.intent.len);
    record.intent.data = settler->bytes;
    assert_true(quo_intent_decode(&record, &settler->intent));
    settler->is_live = true;
    settler->key = key;
    settler->part = (struct quo_part){.type = QUO_PART_REFUSE,
                                      .from = settler->intent.next.version.hlc,
                                      .code = quo_intent_supports_attempt_cutoff(&settler->intent)
                                                  ? QUO_CHANGE_CUT_OFF
                                                  : QUO_CHANGE_FENCED};
}

static void step_settler(struct settler *settler, enum fate fate)
{
    const struct quo_write write = {.type = QUO_CHANGE_RESOLVE,
                                    .has_opid = true,
                                    .opid = settler->intent.opid,
                                    .since = settler->intent.next.version.hlc,
                                    .digest = settler->intent.digest,
                                    .part = &settler->part};
    const bool decides = settler->part.type == QUO_PART_REFUSE;
    const unsigned key = decides ? (unsigned)(settler->intent.key.data[0] - 'a') : settler->key;
    struct quo_response response;

    settler->is_live = change_key(key, &write, settler->part.from, 0, fate, &response) && decides;
    if (!settler->is_live)
        return;
    const struct quo_atomic_event event = quo_atomic_event_of_decide_reply(&response);
    if (event.result == QUO_ATOMIC_DONE)
        settler->part = (struct quo_part){.type = QUO_PART_CARRY, .decided = event.at};
    else if (event.result == QUO_ATOMIC_CUT_OFF)
        settler->part = (struct quo_part){.type = QUO_PART_DROP, .decided = event.at};
    else if (event.result == QUO_ATOMIC_FAILED)
        settler->part =
            (struct quo_part){.type = QUO_PART_DROP, .set = settler->intent.next.version};
    else
        settler->is_live = false;
}

/* With an Idempotency-Key, so that others leave the ring. */
static void add_alone(unsigned key)
{
    const struct quo_write write = {
        .type = QUO_CHANGE_ADD,
        .has_opid = true,
        .opid = {{0x80, (uint8_t)pick_below(256), (uint8_t)pick_below(256),
                  (uint8_t)pick_below(256), (uint8_t)pick_below(256), 1}},
        .since = store.now_ms << 16,
        .by = INT64_C(1) << 4 * OTHERS_AT};
    struct quo_response response;

    if (!change_key(key, &write, 0, 0, HAPPENS, &response))
        begin_settler(key);
    else if (response.verdict == QUO_VERDICT_WRITTEN && !response.change.replayed)
        store.keys[key].others++;
}

/* So long that nobody who was at it is any more, and that keys are forgotten. */
static void pause_all(void)
{
    for (unsigned i = 0; i < ATTEMPTS; i++)
        h.attempts[i].is_live = false;
    for (unsigned i = 0; i < SETTLERS; i++)
        h.settlers[i].is_live = false;
    store.stray_count = 0;
    store.now_ms += 70000;
    for (unsigned key = 0; key < KEYS; key++)
        if (has_chance(50))
            add_alone(key);
}

static void step(void)
{
    struct attempt *attempt = &h.attempts[pick_below(ATTEMPTS)];
    struct settler *settler = &h.settlers[pick_below(SETTLERS)];
    const unsigned z = pick_below(200);

    store.now_ms += pick_below(5);
    if (z == 0)
        pause_all();
    else if (z < 6)
        add_alone(pick_below(KEYS));
    else if (z < 12)
        attempt->is_live = false;
    else if (z < 30)
        deliver_stray();
    else if (z < 34)
        begin_settler(pick_below(KEYS));
    else if (z < 60 && settler->is_live)
        step_settler(settler, draw_fate());
    else if (attempt->is_live && attempt->pending > 0)
        step_attempt(attempt);
    else if (z < 100)
        begin_attempt(attempt);
}

static void settle_all(void)
{
    store.stray_count = 0;
    for (unsigned i = 0; i < SETTLERS; i++)
        h.settlers[i].is_live = false;
    for (unsigned round = 0; round < 4 * KEYS; round++) {
        for (unsigned key = 0; key < KEYS; key++) {
            begin_settler(key);
            for (unsigned i = 0; i < SETTLERS; i++)
                while (h.settlers[i].is_live)
                    step_settler(&h.settlers[i], HAPPENS);
        }
    }
}

static void judge_balances(void)
{
    int64_t total = 0, others = 0;

    for (unsigned key = 0; key < KEYS; key++) {
        total += balance_of(key);
        others += store.keys[key].others;
        if (is_held(key))
            h.trouble = "a key is held for ever";
    }
    if (total != KEYS * BALANCE + (others << 4 * OTHERS_AT))
        h.trouble = "the accounts do not add up";
    for (unsigned i = 0; i < TRANSFERS && h.trouble == NULL; i++) {
        const struct transfer *transfer = &h.transfers[i];
        for (uint8_t place = 0; place < transfer->count; place++) {
            const unsigned done = times_changed(transfer, place);
            if (done != times_changed(transfer, 0))
                h.trouble = "a transfer is half done";
            else if (done > 1)
                h.trouble = "a transfer took effect more than once";
            else if (transfer->written && done == 0)
                h.trouble = "a transfer that was acknowledged is not there";
            else if (transfer->refused && done > 0)
                h.trouble = "a transfer took effect that was said to be refused";
        }
    }
}

static void open_accounts(void)
{
    for (unsigned key = 0; key < KEYS; key++) {
        const struct quo_write write = {.type = QUO_CHANGE_ADD,
                                        .opid = quo_opid_make(1, key),
                                        .since = store.now_ms << 16,
                                        .by = BALANCE};
        struct quo_response response;
        assert_true(change_key(key, &write, 0, 0, HAPPENS, &response));
    }
}

/* Returns what is wrong, or NULL. */
static const char *run_history(uint64_t seed)
{
    memset(&h, 0, sizeof h);
    memset(&store, 0, sizeof store);
    h.heeds_cutoffs = seed % 2 != 0;
    store.chance = 0x9e3779b97f4a7c15u * (seed + 1);
    store.now_ms = 1700000000000;
    store.changer = quo_changer_new();
    assert_non_null(store.changer);
    open_accounts();
    for (unsigned i = 0; i < TRANSFERS; i++)
        make_transfer(i);
    for (unsigned i = 0; i < STEPS && h.trouble == NULL; i++)
        step();
    if (h.trouble == NULL)
        settle_all();
    if (h.trouble == NULL)
        judge_balances();
    quo_changer_free(store.changer);
    return h.trouble;
}

TEST(every_transfer_is_whole)
{
    quo_mutant_planted = QUO_MUTANT_NONE;
    uint64_t seed;
    for (struct seeds seeds = seeds_draw(HISTORIES); seeds_next(&seeds, &seed);) {
        const char *trouble = run_history(seed);
        if (trouble != NULL)
            fail_msg("history %llu: %s", (unsigned long long)seed, trouble);
    }
    /* The histories are worth something. */
    assert_true(quo_probe_counts[QUO_PROBE_INTENT_SET] > HISTORIES);
    assert_true(quo_probe_counts[QUO_PROBE_INTENT_CARRIED] > HISTORIES);
    assert_true(quo_probe_counts[QUO_PROBE_INTENT_DROPPED] > HISTORIES);
    assert_true(quo_probe_counts[QUO_PROBE_FENCED] > HISTORIES / 2);
    assert_true(quo_probe_counts[QUO_PROBE_BATCH_CUT_OFF] > HISTORIES / 10);
    assert_true(quo_probe_counts[QUO_PROBE_BATCH_GAVE_WAY] > HISTORIES / 10);
}

TEST(every_mutant_is_caught)
{
    static const enum quo_mutant mutants[] = {
        QUO_MUTANT_INTENT_IGNORED,
        QUO_MUTANT_INTENT_UNFENCED,
        QUO_MUTANT_HELD_ANEW,
        QUO_MUTANT_DECISION_FORGOTTEN,
        QUO_MUTANT_ANSWERED_HALF_CARRIED,
        QUO_MUTANT_INTENT_UNSHARED,
        QUO_MUTANT_CUTOFF_IGNORED,
        QUO_MUTANT_DROP_UNCONFIRMED,
        QUO_MUTANT_DROPPED_INTENT_COUNTED,
    };
    for (size_t i = 0; i < QUO_COUNT(mutants); i++) {
        quo_mutant_planted = mutants[i];
        uint64_t seed = 0;
        while (seed < HISTORIES_MUTANT && run_history(seed) == NULL)
            seed++;
        if (seed == HISTORIES_MUTANT)
            fail_msg("mutant %u went unnoticed", (unsigned)i);
        print_message("mutant %u: history %u: %s\n", (unsigned)i, (unsigned)seed, h.trouble);
    }
    quo_mutant_planted = QUO_MUTANT_NONE;
}
