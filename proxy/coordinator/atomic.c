#include "proxy/coordinator/atomic.h"

#include "quorate/ring.h"
#include "quorate/testpoints.h"

/* After giving way so often, a batch takes its remaining keys one by one. */
#define GIVE_WAY_MAX 2u
/* On busy keys, a batch takes about this many phases of consensus to hold, decide and carry out,
 * including the phases that read and write notes. */
#define PHASES_NEEDED 8u

static struct quo_atomic_effect *add_effect(struct quo_atomic *several, enum quo_atomic_step step,
                                            uint8_t key, struct quo_atomic_effects *effects)
{
    struct quo_atomic_effect *effect = &effects->list[effects->count++];

    QUO_INVARIANT(effects->count <= QUO_COUNT(effects->list));
    *effect = (struct quo_atomic_effect){.step = step, .key = key};
    if (step != QUO_ATOMIC_ANSWER)
        several->waiting++;
    return effect;
}

static uint8_t last_of(const struct quo_atomic *several)
{
    return several->count - 1;
}

static bool is_touched(const struct quo_atomic *several, uint8_t key)
{
    return (several->touched >> key & 1) != 0;
}

static struct quo_atomic_effect *answer_client(struct quo_atomic *several,
                                               enum quo_atomic_ending ending, uint8_t key,
                                               struct quo_atomic_effects *effects)
{
    struct quo_atomic_effect *effect = add_effect(several, QUO_ATOMIC_ANSWER, key, effects);

    effect->ending = ending;
    several->phase = QUO_ATOMIC_TIDYING;
    return effect;
}

/* The batch has been refused for good, so all its intents are removed. */
static void drop_held(struct quo_atomic *several, struct quo_atomic_effects *effects)
{
    for (uint8_t key = 0; key < last_of(several); key++)
        if (is_touched(several, key))
            add_effect(several, QUO_ATOMIC_DROP, key, effects)->set = several->set[key];
}

/* Removes the intents from key `first` on, unless another attempt shares them [X25]. Those that the
 * `cutoff` has made useless are removed even then. */
static void drop_own(struct quo_atomic *several, uint8_t first, struct quo_version cutoff,
                     struct quo_atomic_effects *effects)
{
    for (uint8_t key = first; key < last_of(several); key++)
        if (is_touched(several, key))
            add_effect(several, QUO_ATOMIC_DROP, key, effects)->decided = cutoff;
}

/* The step on `key` has failed. Nothing is decided, and another attempt may continue. */
static void undo_intents(struct quo_atomic *several, uint8_t key,
                         struct quo_atomic_effects *effects)
{
    answer_client(several, QUO_ATOMIC_UNDONE, key, effects);
    drop_own(several, 0, QUO_VERSION_NONE, effects);
}

static void refuse_at(struct quo_atomic *several, uint8_t key, struct quo_atomic_effects *effects)
{
    struct quo_atomic_effect *effect = add_effect(several, QUO_ATOMIC_REFUSE, key, effects);

    effect->code = several->code;
    effect->line = several->line;
    effect->from = effect->above = several->from;
}

static void decide_refusal(struct quo_atomic *several, uint8_t code, uint8_t line,
                           struct quo_atomic_effects *effects)
{
    several->phase = QUO_ATOMIC_REFUSING;
    several->code = code;
    several->line = line;
    refuse_at(several, last_of(several), effects);
}

static void write_last_key(struct quo_atomic *several, struct quo_atomic_effects *effects)
{
    struct quo_atomic_effect *effect =
        add_effect(several, QUO_ATOMIC_DECIDE, last_of(several), effects);

    several->phase = QUO_ATOMIC_DECIDING;
    effect->from = several->from;
    effect->above = several->above;
    effect->set = several->set[0];
}

/* Sets the next intent, or all that are missing. Only a single one may wait for its key [X27]. */
static void hold_keys(struct quo_atomic *several, bool is_single,
                      struct quo_atomic_effects *effects)
{
    const uint8_t end = is_single ? several->held + 1 : last_of(several);
    const bool may_wait = end == several->held + 1 || QUO_MUTANT(ALL_INTENTS_WAIT);

    several->phase = QUO_ATOMIC_HOLDING;
    several->obstacle = (struct quo_atomic_event){.key = end, .result = QUO_ATOMIC_HELD};
    for (uint8_t key = several->held; key < end; key++) {
        struct quo_atomic_effect *effect = add_effect(several, QUO_ATOMIC_HOLD, key, effects);

        effect->set = several->set[0];
        effect->code = may_wait ? 0 : QUO_CHANGE_HELD;
    }
}

static void give_way(struct quo_atomic *several, struct quo_atomic_effects *effects)
{
    several->phase = QUO_ATOMIC_GIVING_WAY;
    several->gave_way++;
    if (!QUO_MUTANT(LATER_KEYS_KEPT))
        drop_own(several, several->held + 1, QUO_VERSION_NONE, effects);
    if (several->waiting == 0)
        hold_keys(several, true, effects);
}

/* The batch goes on only if all its DROPs have succeeded. One that failed may still take effect
 * later, and remove an intent that a new HOLD relies on. */
static void while_giving_way(struct quo_atomic *several, const struct quo_atomic_event *event,
                             struct quo_atomic_effects *effects)
{
    QUO_PROBE(BATCH_GAVE_WAY);
    if (event->result != QUO_ATOMIC_DONE && !QUO_MUTANT(DROP_UNCONFIRMED))
        several->obstacle = *event;
    if (several->waiting > 0)
        return;
    if (several->obstacle.result == QUO_ATOMIC_TAKEN)
        hold_keys(several, true, effects);
    else
        undo_intents(several, several->obstacle.key, effects);
}

static void note_hold(struct quo_atomic *several, const struct quo_atomic_event *event)
{
    const uint16_t bit = (uint16_t)(1u << event->key);

    several->set[event->key] = event->at;
    several->touched &= (uint16_t)~bit;
    if (event->result == QUO_ATOMIC_HELD || event->result == QUO_ATOMIC_MAYBE)
        several->touched |= bit;
    if (event->result == QUO_ATOMIC_HELD) {
        several->from = QUO_MIN(several->from, event->at.hlc);
        several->above = QUO_MAX(several->above, event->at.hlc);
    } else if (event->key < several->obstacle.key) {
        several->obstacle = *event;
    }
}

/* Once all HOLDs have ended, the result at the first key that got no intent decides the next step,
 * in whatever order the results have arrived [X21]. */
static void while_holding(struct quo_atomic *several, const struct quo_atomic_event *event,
                          struct quo_atomic_effects *effects)
{
    const struct quo_atomic_event *obstacle = &several->obstacle;

    note_hold(several, event);
    if (several->waiting > 0)
        return;
    several->held = obstacle->key;
    switch (obstacle->result) {
    case QUO_ATOMIC_HELD:
        if (several->held == last_of(several) ||
            (QUO_MUTANT(DROPPED_INTENT_COUNTED) && several->gave_way > 0))
            write_last_key(several, effects);
        else
            hold_keys(several, several->gave_way >= GIVE_WAY_MAX, effects);
        break;
    case QUO_ATOMIC_TAKEN:
        give_way(several, effects);
        break;
    case QUO_ATOMIC_DONE:
        several->is_lost = true;
        decide_refusal(several, QUO_CHANGE_FENCED, 0, effects);
        break;
    case QUO_ATOMIC_FAILED:
        decide_refusal(several, obstacle->code, obstacle->line, effects);
        break;
    case QUO_ATOMIC_OPEN:
    case QUO_ATOMIC_MAYBE:
    case QUO_ATOMIC_CUT_OFF:
        undo_intents(several, obstacle->key, effects);
        break;
    }
}

static void carry_out_key(struct quo_atomic *several, uint8_t key,
                          struct quo_atomic_effects *effects)
{
    add_effect(several, QUO_ATOMIC_CARRY, key, effects)->decided = several->decided;
}

/* Another attempt may have set more intents than this one, so all keys are carried out. */
static void on_done(struct quo_atomic *several, struct quo_version at,
                    struct quo_atomic_effects *effects)
{
    several->phase = QUO_ATOMIC_CARRYING;
    several->decided = at;
    for (uint8_t key = 0; key < last_of(several); key++)
        carry_out_key(several, key, effects);
}

static void answer_refusal(struct quo_atomic *several, struct quo_atomic_effects *effects)
{
    struct quo_atomic_effect *effect =
        answer_client(several, several->is_lost ? QUO_ATOMIC_LOST : QUO_ATOMIC_REFUSED,
                      last_of(several), effects);

    effect->code = several->code;
    effect->line = several->line;
}

static void on_failed(struct quo_atomic *several, const struct quo_atomic_event *event,
                      struct quo_atomic_effects *effects)
{
    const bool is_as_asked =
        several->line != 0 && event->line == several->line && event->code == several->code;

    several->code = event->code;
    several->line = event->line;
    if (is_as_asked) {
        several->phase = QUO_ATOMIC_REMEMBERING;
        refuse_at(several, several->held, effects);
    } else {
        answer_refusal(several, effects);
    }
    drop_held(several, effects);
}

static void on_cut_off(struct quo_atomic *several, struct quo_version at,
                       struct quo_atomic_effects *effects)
{
    QUO_PROBE(BATCH_CUT_OFF);
    several->phase = QUO_ATOMIC_TIDYING;
    several->cutoff = at;
    drop_own(several, 0, at, effects);
}

static void on_decided(struct quo_atomic *several, const struct quo_atomic_event *event,
                       struct quo_atomic_effects *effects)
{
    const bool was_asked = several->phase == QUO_ATOMIC_DECIDING;

    if (event->result == QUO_ATOMIC_DONE)
        on_done(several, event->at, effects);
    else if (event->result == QUO_ATOMIC_FAILED)
        on_failed(several, event, effects);
    else if (event->result == QUO_ATOMIC_CUT_OFF)
        on_cut_off(several, event->at, effects);
    else if (event->result == QUO_ATOMIC_MAYBE && was_asked)
        answer_client(several, QUO_ATOMIC_UNKNOWN, event->key, effects);
    else
        undo_intents(several, event->key, effects);
}

/*
 * The client is answered only after all keys have replied [X24]. A key that was not reached in time
 * is then tried once more, so that later requests do not run into its intent.
 */
static void on_carried(struct quo_atomic *several, const struct quo_atomic_event *event,
                       struct quo_atomic_effects *effects)
{
    if (event->result != QUO_ATOMIC_DONE)
        several->late |= (uint16_t)(1u << event->key);
    if (several->waiting > 0 && !QUO_MUTANT(ANSWERED_HALF_CARRIED))
        return;
    answer_client(several, several->late != 0 ? QUO_ATOMIC_LATE : QUO_ATOMIC_WRITTEN,
                  last_of(several), effects);
    for (uint8_t key = 0; key < last_of(several); key++)
        if ((several->late >> key & 1) != 0)
            carry_out_key(several, key, effects);
}

void quo_atomic_start(struct quo_atomic *several, uint8_t count, uint8_t ttls, uint64_t since,
                      struct quo_atomic_effects *effects)
{
    QUO_REQUIRE(count >= 2 && count <= QUO_ATOMIC_MAX);
    *several = (struct quo_atomic){.count = count, .from = since};
    effects->count = 0;
    /* Several ttls count from the first intent, so the others need its version. */
    hold_keys(several, ttls > 1 && !QUO_MUTANT(TTL_WITHOUT_ORIGIN), effects);
}

bool quo_atomic_is_too_late(uint64_t waited_us, uint64_t left_us, uint64_t phase_us)
{
    /* A batch that has hardly waited is always tried, however short its timeout is. */
    return left_us < QUO_MIN(waited_us, PHASES_NEEDED * phase_us) && !QUO_MUTANT(LATE_BATCH_BEGUN);
}

void quo_atomic_step(struct quo_atomic *several, const struct quo_atomic_event *event,
                     struct quo_atomic_effects *effects)
{
    QUO_REQUIRE(several->waiting > 0);
    several->waiting--;
    effects->count = 0;
    switch (several->phase) {
    case QUO_ATOMIC_HOLDING:
        while_holding(several, event, effects);
        break;
    case QUO_ATOMIC_GIVING_WAY:
        while_giving_way(several, event, effects);
        break;
    case QUO_ATOMIC_DECIDING:
    case QUO_ATOMIC_REFUSING:
        on_decided(several, event, effects);
        break;
    case QUO_ATOMIC_REMEMBERING:
        if (event->key == several->held)
            answer_refusal(several, effects);
        break;
    case QUO_ATOMIC_CARRYING:
        on_carried(several, event, effects);
        break;
    case QUO_ATOMIC_TIDYING:
        break;
    }
}
