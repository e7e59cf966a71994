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

static uint8_t last_key_index(const struct quo_atomic *several)
{
    return several->count - 1;
}

static bool may_have_intent(const struct quo_atomic *several, uint8_t key)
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

/* The batch has been refused for good, so even a shared intent is removed. */
static void drop_refused_intent(struct quo_atomic *several, uint8_t key,
                                struct quo_atomic_effects *effects)
{
    if (may_have_intent(several, key))
        add_effect(several, QUO_ATOMIC_DROP, key, effects)->set = several->set[key];
}

/* Removes the intents from key `first` on, unless another attempt shares them [X25]. Those that the
 * `cutoff` has made useless are removed even then. */
static void drop_unshared_intents(struct quo_atomic *several, uint8_t first,
                                  struct quo_version cutoff, struct quo_atomic_effects *effects)
{
    for (uint8_t key = first; key < last_key_index(several); key++)
        if (may_have_intent(several, key))
            add_effect(several, QUO_ATOMIC_DROP, key, effects)->decided = cutoff;
}

/* The step on `key` has failed. Nothing is decided, and another attempt may continue. */
static void abort_and_drop_intents(struct quo_atomic *several, uint8_t key,
                                   struct quo_atomic_effects *effects)
{
    answer_client(several, QUO_ATOMIC_UNDONE, key, effects);
    drop_unshared_intents(several, 0, QUO_VERSION_NONE, effects);
}

static void record_refusal_at_key(struct quo_atomic *several, uint8_t key,
                                  struct quo_atomic_effects *effects)
{
    struct quo_atomic_effect *effect = add_effect(several, QUO_ATOMIC_REFUSE, key, effects);

    effect->code = several->code;
    effect->line = several->line;
    effect->from = effect->above = several->from;
}

static void begin_refusing_batch(struct quo_atomic *several, uint8_t code, uint8_t line,
                                 struct quo_atomic_effects *effects)
{
    several->phase = QUO_ATOMIC_REFUSING;
    several->code = code;
    several->line = line;
    record_refusal_at_key(several, last_key_index(several), effects);
}

static void decide_batch_at_last_key(struct quo_atomic *several, struct quo_atomic_effects *effects)
{
    struct quo_atomic_effect *effect =
        add_effect(several, QUO_ATOMIC_DECIDE, last_key_index(several), effects);

    several->phase = QUO_ATOMIC_DECIDING;
    effect->from = several->from;
    effect->above = several->above;
    effect->set = several->set[0];
}

/* Sets the next intent, or all that are missing. Only a single one may wait for its key [X27]. */
static void set_intents(struct quo_atomic *several, bool is_single,
                        struct quo_atomic_effects *effects)
{
    const uint8_t end = is_single ? several->held + 1 : last_key_index(several);
    const bool may_wait = end == several->held + 1 || QUO_MUTANT(ALL_INTENTS_WAIT);

    several->phase = QUO_ATOMIC_HOLDING;
    several->obstacle = (struct quo_atomic_event){.key = end, .result = QUO_ATOMIC_HELD};
    for (uint8_t key = several->held; key < end; key++) {
        struct quo_atomic_effect *effect = add_effect(several, QUO_ATOMIC_HOLD, key, effects);

        effect->set = several->set[0];
        effect->code = may_wait ? 0 : QUO_CHANGE_HELD;
    }
}

static void give_way_by_releasing_later_keys(struct quo_atomic *several,
                                             struct quo_atomic_effects *effects)
{
    several->phase = QUO_ATOMIC_GIVING_WAY;
    several->gave_way++;
    if (!QUO_MUTANT(LATER_KEYS_KEPT))
        drop_unshared_intents(several, several->held + 1, QUO_VERSION_NONE, effects);
    if (several->waiting == 0)
        set_intents(several, true, effects);
}

/* The batch goes on only if all its DROPs have succeeded. One that failed may still take effect
 * later, and remove an intent that a new HOLD relies on. */
static void on_key_released(struct quo_atomic *several, const struct quo_atomic_event *event,
                            struct quo_atomic_effects *effects)
{
    QUO_PROBE(BATCH_GAVE_WAY);
    if (event->result != QUO_ATOMIC_DONE && !QUO_MUTANT(DROP_UNCONFIRMED))
        several->obstacle = *event;
    if (several->waiting > 0)
        return;
    if (several->obstacle.result == QUO_ATOMIC_TAKEN)
        set_intents(several, true, effects);
    else
        abort_and_drop_intents(several, several->obstacle.key, effects);
}

static void record_intent_result(struct quo_atomic *several, const struct quo_atomic_event *event)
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
static void on_intent_result(struct quo_atomic *several, const struct quo_atomic_event *event,
                             struct quo_atomic_effects *effects)
{
    const struct quo_atomic_event *obstacle = &several->obstacle;

    record_intent_result(several, event);
    if (several->waiting > 0)
        return;
    several->held = obstacle->key;
    switch (obstacle->result) {
    case QUO_ATOMIC_HELD:
        if (several->held == last_key_index(several) ||
            (QUO_MUTANT(DROPPED_INTENT_COUNTED) && several->gave_way > 0))
            decide_batch_at_last_key(several, effects);
        else
            set_intents(several, several->gave_way >= GIVE_WAY_MAX, effects);
        break;
    case QUO_ATOMIC_TAKEN:
        give_way_by_releasing_later_keys(several, effects);
        break;
    case QUO_ATOMIC_DONE:
        several->is_lost = true;
        begin_refusing_batch(several, QUO_CHANGE_FENCED, 0, effects);
        break;
    case QUO_ATOMIC_FAILED:
        begin_refusing_batch(several, obstacle->code, obstacle->line, effects);
        break;
    case QUO_ATOMIC_OPEN:
    case QUO_ATOMIC_MAYBE:
    case QUO_ATOMIC_CUT_OFF:
        abort_and_drop_intents(several, obstacle->key, effects);
        break;
    }
}

static void apply_intent_of_key(struct quo_atomic *several, uint8_t key,
                                struct quo_atomic_effects *effects)
{
    add_effect(several, QUO_ATOMIC_CARRY, key, effects)->decided = several->decided;
}

/* Another attempt may have set more intents than this one, so all keys are carried out. */
static void on_batch_committed(struct quo_atomic *several, struct quo_version at,
                               struct quo_atomic_effects *effects)
{
    several->phase = QUO_ATOMIC_CARRYING;
    several->decided = at;
    for (uint8_t key = 0; key < last_key_index(several); key++)
        apply_intent_of_key(several, key, effects);
}

static void answer_client_with_refusal(struct quo_atomic *several,
                                       struct quo_atomic_effects *effects)
{
    struct quo_atomic_effect *effect =
        answer_client(several, several->is_lost ? QUO_ATOMIC_LOST : QUO_ATOMIC_REFUSED,
                      last_key_index(several), effects);

    effect->code = several->code;
    effect->line = several->line;
}

/* [X23] The client will ask about the batch at the refused line's key, so that has to record the
 * refusal too. An earlier attempt may have failed to do so. */
static void on_batch_refused(struct quo_atomic *several, const struct quo_atomic_event *event,
                             struct quo_atomic_effects *effects)
{
    several->code = event->code;
    several->line = event->line;
    several->line_key =
        event->line != 0 && !several->is_lost ? event->line_key : last_key_index(several);
    if (several->line_key != last_key_index(several)) {
        several->phase = QUO_ATOMIC_REMEMBERING;
        record_refusal_at_key(several, several->line_key, effects);
    } else {
        answer_client_with_refusal(several, effects);
    }
    /* A key runs one step at a time. */
    for (uint8_t key = 0; key < last_key_index(several); key++)
        if (key != several->line_key)
            drop_refused_intent(several, key, effects);
}

static void on_refusal_recorded(struct quo_atomic *several, const struct quo_atomic_event *event,
                                struct quo_atomic_effects *effects)
{
    if ((event->result == QUO_ATOMIC_OPEN || event->result == QUO_ATOMIC_MAYBE) &&
        !QUO_MUTANT(REFUSAL_HALF_RECORDED))
        answer_client(several, QUO_ATOMIC_UNDONE, event->key, effects);
    else
        answer_client_with_refusal(several, effects);
    drop_refused_intent(several, event->key, effects);
}

static void on_attempt_cut_off(struct quo_atomic *several, struct quo_version at,
                               struct quo_atomic_effects *effects)
{
    QUO_PROBE(BATCH_CUT_OFF);
    several->phase = QUO_ATOMIC_TIDYING;
    several->cutoff = at;
    drop_unshared_intents(several, 0, at, effects);
}

static void on_decision_result(struct quo_atomic *several, const struct quo_atomic_event *event,
                               struct quo_atomic_effects *effects)
{
    const bool was_asked = several->phase == QUO_ATOMIC_DECIDING;

    if (event->result == QUO_ATOMIC_DONE)
        on_batch_committed(several, event->at, effects);
    else if (event->result == QUO_ATOMIC_FAILED)
        on_batch_refused(several, event, effects);
    else if (event->result == QUO_ATOMIC_CUT_OFF)
        on_attempt_cut_off(several, event->at, effects);
    else if (event->result == QUO_ATOMIC_MAYBE && was_asked)
        answer_client(several, QUO_ATOMIC_UNKNOWN, event->key, effects);
    else
        abort_and_drop_intents(several, event->key, effects);
}

/*
 * The client is answered only after all keys have replied [X24]. A key that was not reached in time
 * is then tried once more, so that later requests do not run into its intent.
 */
static void on_intent_applied(struct quo_atomic *several, const struct quo_atomic_event *event,
                              struct quo_atomic_effects *effects)
{
    if (event->result != QUO_ATOMIC_DONE)
        several->late |= (uint16_t)(1u << event->key);
    if (several->waiting > 0 && !QUO_MUTANT(ANSWERED_HALF_CARRIED))
        return;
    answer_client(several, several->late != 0 ? QUO_ATOMIC_LATE : QUO_ATOMIC_WRITTEN,
                  last_key_index(several), effects);
    for (uint8_t key = 0; key < last_key_index(several); key++)
        if ((several->late >> key & 1) != 0)
            apply_intent_of_key(several, key, effects);
}

void quo_atomic_start_attempt(struct quo_atomic *several, uint8_t count, uint8_t ttls,
                              uint64_t since, struct quo_atomic_effects *effects)
{
    QUO_REQUIRE(count >= 2 && count <= QUO_ATOMIC_MAX);
    *several = (struct quo_atomic){.count = count, .from = since};
    effects->count = 0;
    /* Several ttls count from the first intent, so the others need its version. */
    set_intents(several, ttls > 1 && !QUO_MUTANT(TTL_WITHOUT_ORIGIN), effects);
}

bool quo_atomic_is_too_late_to_start(uint64_t waited_us, uint64_t left_us, uint64_t phase_us)
{
    /* A batch that has hardly waited is always tried, however short its timeout is. */
    return left_us < QUO_MIN(waited_us, PHASES_NEEDED * phase_us) && !QUO_MUTANT(LATE_BATCH_BEGUN);
}

void quo_atomic_handle_event(struct quo_atomic *several, const struct quo_atomic_event *event,
                             struct quo_atomic_effects *effects)
{
    QUO_REQUIRE(several->waiting > 0);
    several->waiting--;
    effects->count = 0;
    switch (several->phase) {
    case QUO_ATOMIC_HOLDING:
        on_intent_result(several, event, effects);
        break;
    case QUO_ATOMIC_GIVING_WAY:
        on_key_released(several, event, effects);
        break;
    case QUO_ATOMIC_DECIDING:
    case QUO_ATOMIC_REFUSING:
        on_decision_result(several, event, effects);
        break;
    case QUO_ATOMIC_REMEMBERING:
        if (event->key == several->line_key)
            on_refusal_recorded(several, event, effects);
        break;
    case QUO_ATOMIC_CARRYING:
        on_intent_applied(several, event, effects);
        break;
    case QUO_ATOMIC_TIDYING:
        break;
    }
}
