#include "proxy/service/atomic/older_turns.h"

#include "api/list.h"
#include "proxy/service/state.h"

#define BITS 4096u

/* These are sets of keys: those that get an intent, and those that decide a batch. */
struct taken {
    uint64_t held[BITS / 64], deciding[BITS / 64];
};

static void add_key_to_set(uint64_t *set, uint64_t key)
{
    set[key % BITS / 64] |= UINT64_C(1) << key % 64;
}

static bool set_has_key(const uint64_t *set, uint64_t key)
{
    return (set[key % BITS / 64] >> key % 64 & 1) != 0;
}

static void mark_keys_taken(struct taken *taken, const struct quo_atomic_turn *turn)
{
    for (uint8_t i = 0; i + 1 < turn->count; i++)
        add_key_to_set(taken->held, turn->keys[i]);
    if (!turn->is_decided)
        add_key_to_set(taken->deciding, turn->keys[turn->count - 1]);
}

static bool needs_taken_key(const struct taken *taken, const struct quo_atomic_turn *turn)
{
    for (uint8_t i = 0; i < turn->count; i++)
        if (set_has_key(taken->held, turn->keys[i]) ||
            (i + 1 < turn->count && set_has_key(taken->deciding, turn->keys[i])))
            return true;
    return false;
}

/* Returns the first waiting batch whose keys are free, or NULL. */
static struct quo_atomic_turn *find_runnable_batch(const struct quo_atomic_turns *turns)
{
    struct taken taken = {{0}, {0}};

    for (const struct quo_atomic_turn *turn = turns->first; turn != NULL; turn = turn->next)
        if (turn->has)
            mark_keys_taken(&taken, turn);
    for (struct quo_atomic_turn *turn = turns->first; turn != NULL; turn = turn->next) {
        if (turn->has)
            continue;
        if (!needs_taken_key(&taken, turn))
            return turn;
        /* It has been overtaken too often, so its keys are reserved for it. */
        if (turn->overtaken >= QUO_OVERTAKEN_MAX)
            mark_keys_taken(&taken, turn);
    }
    return NULL;
}

static void count_overtaken_batches(const struct quo_atomic_turn *by)
{
    struct taken taken = {{0}, {0}};

    mark_keys_taken(&taken, by);
    for (struct quo_atomic_turn *turn = by->previous; turn != NULL; turn = turn->previous)
        if (!turn->has && needs_taken_key(&taken, turn))
            turn->overtaken++;
}

static void start_runnable_batches(struct quo_atomic_turns *turns)
{
    struct quo_atomic_turn *turn;

    while ((turn = find_runnable_batch(turns)) != NULL) {
        turn->has = true;
        count_overtaken_batches(turn);
        turn->come(turn);
    }
}

struct quo_atomic_turns *quo_service_get_atomic_queue(struct quo_service *service)
{
    return &service->turns;
}

void quo_turns_queue_batch(struct quo_atomic_turns *turns, struct quo_atomic_turn *turn)
{
    QUO_REQUIRE(!turn->is_in);
    turn->is_in = true;
    turn->has = turn->is_decided = false;
    turn->overtaken = 0;
    QUO_QUEUE_APPEND(turns->first, turns->last, turn);
    start_runnable_batches(turns);
}

void quo_turns_release_last_key(struct quo_atomic_turns *turns, struct quo_atomic_turn *turn)
{
    QUO_REQUIRE(turn->has);
    turn->is_decided = true;
    start_runnable_batches(turns);
}

void quo_turns_remove_batch(struct quo_atomic_turns *turns, struct quo_atomic_turn *turn)
{
    if (!turn->is_in)
        return;
    QUO_QUEUE_REMOVE(turns->first, turns->last, turn);
    turn->is_in = false;
    start_runnable_batches(turns);
}
