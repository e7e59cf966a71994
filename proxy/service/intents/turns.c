#include "proxy/service/intents/turns.h"

#include "api/list.h"

#define BITS 4096u

struct taken {
    uint64_t words[BITS / 64];
};

static void take_keys(struct taken *taken, const struct quo_atomic_turn *turn)
{
    for (uint8_t i = 0; i < turn->count; i++)
        taken->words[turn->keys[i] % BITS / 64] |= UINT64_C(1) << turn->keys[i] % 64;
}

static bool needs_taken(const struct taken *taken, const struct quo_atomic_turn *turn)
{
    for (uint8_t i = 0; i < turn->count; i++)
        if ((taken->words[turn->keys[i] % BITS / 64] >> turn->keys[i] % 64 & 1) != 0)
            return true;
    return false;
}

/* Returns the first waiting batch whose keys are free, or NULL. */
static struct quo_atomic_turn *next_of(const struct quo_atomic_turns *turns)
{
    struct taken taken = {{0}};

    for (const struct quo_atomic_turn *turn = turns->first; turn != NULL; turn = turn->next)
        if (turn->has)
            take_keys(&taken, turn);
    for (struct quo_atomic_turn *turn = turns->first; turn != NULL; turn = turn->next) {
        if (turn->has)
            continue;
        if (!needs_taken(&taken, turn))
            return turn;
        /* It has been overtaken too often, so its keys are reserved for it. */
        if (turn->overtaken >= QUO_OVERTAKEN_MAX)
            take_keys(&taken, turn);
    }
    return NULL;
}

static void count_overtaken(const struct quo_atomic_turn *by)
{
    struct taken taken = {{0}};

    take_keys(&taken, by);
    for (struct quo_atomic_turn *turn = by->previous; turn != NULL; turn = turn->previous)
        if (!turn->has && needs_taken(&taken, turn))
            turn->overtaken++;
}

/* A batch that ends at once calls this recursively; the outer call's loop then does the work. */
static void begin_others(struct quo_atomic_turns *turns)
{
    struct quo_atomic_turn *turn;

    if (turns->is_passing)
        return;
    turns->is_passing = true;
    while ((turn = next_of(turns)) != NULL) {
        turn->has = true;
        count_overtaken(turn);
        turn->come(turn);
    }
    turns->is_passing = false;
}

void quo_turns_join(struct quo_atomic_turns *turns, struct quo_atomic_turn *turn)
{
    QUO_REQUIRE(!turn->is_in);
    turn->is_in = true;
    turn->has = false;
    turn->overtaken = 0;
    QUO_QUEUE_APPEND(turns->first, turns->last, turn);
    begin_others(turns);
}

void quo_turns_free_last_key(struct quo_atomic_turns *turns, struct quo_atomic_turn *turn)
{
    QUO_REQUIRE(turn->has && turn->count > 0);
    turn->count--;
    begin_others(turns);
}

void quo_turns_leave(struct quo_atomic_turns *turns, struct quo_atomic_turn *turn)
{
    if (!turn->is_in)
        return;
    QUO_QUEUE_REMOVE(turns->first, turns->last, turn);
    turn->is_in = false;
    begin_others(turns);
}
