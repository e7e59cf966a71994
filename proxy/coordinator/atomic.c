#include "proxy/coordinator/atomic.h"

#include "quorate/ring.h"
#include "quorate/testpoints.h"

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
    for (uint8_t key = 0; key < several->held; key++)
        add_effect(several, QUO_ATOMIC_DROP, key, effects)->set = several->set[key];
}

/* Nothing is decided, and another attempt may continue. So on the first `count` keys, only the
 * intents that are not shared are removed [X5]. */
static void undo_intents(struct quo_atomic *several, enum quo_atomic_ending ending, uint8_t key,
                         uint8_t count, struct quo_atomic_effects *effects)
{
    answer_client(several, ending, key, effects);
    for (uint8_t i = 0; i < count; i++)
        add_effect(several, QUO_ATOMIC_DROP, i, effects);
}

static void refuse_at(struct quo_atomic *several, uint8_t key, struct quo_atomic_effects *effects)
{
    struct quo_atomic_effect *effect = add_effect(several, QUO_ATOMIC_REFUSE, key, effects);

    effect->code = several->code;
    effect->line = several->line;
    effect->from = several->from;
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

static void on_held(struct quo_atomic *several, const struct quo_atomic_event *event,
                    struct quo_atomic_effects *effects)
{
    several->set[several->held++] = event->at;
    several->from = QUO_MIN(several->from, event->at.hlc);
    several->above = QUO_MAX(several->above, event->at.hlc);
    if (several->held < last_of(several))
        add_effect(several, QUO_ATOMIC_HOLD, several->held, effects)->set = several->set[0];
    else
        write_last_key(several, effects);
}

static void while_holding(struct quo_atomic *several, const struct quo_atomic_event *event,
                          struct quo_atomic_effects *effects)
{
    switch (event->result) {
    case QUO_ATOMIC_HELD:
        on_held(several, event, effects);
        break;
    case QUO_ATOMIC_DONE:
        several->is_lost = true;
        decide_refusal(several, QUO_CHANGE_FENCED, 0, effects);
        break;
    case QUO_ATOMIC_FAILED:
        decide_refusal(several, event->code, event->line, effects);
        break;
    case QUO_ATOMIC_OPEN:
    case QUO_ATOMIC_CUT_OFF:
        undo_intents(several, QUO_ATOMIC_UNDONE, event->key, several->held, effects);
        break;
    case QUO_ATOMIC_MAYBE:
        undo_intents(several, QUO_ATOMIC_UNDONE, event->key, several->held + 1, effects);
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
    for (uint8_t key = 0; key < several->held; key++)
        add_effect(several, QUO_ATOMIC_DROP, key, effects)->decided = at;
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
        undo_intents(several, QUO_ATOMIC_UNDONE, event->key, several->held, effects);
}

/*
 * The client is answered only after all keys have replied [X4]. A key that was not reached in time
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

void quo_atomic_start(struct quo_atomic *several, uint8_t count, uint64_t since,
                      struct quo_atomic_effects *effects)
{
    QUO_REQUIRE(count >= 2 && count <= QUO_ATOMIC_MAX);
    *several = (struct quo_atomic){.count = count, .phase = QUO_ATOMIC_HOLDING, .from = since};
    effects->count = 0;
    add_effect(several, QUO_ATOMIC_HOLD, 0, effects);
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
