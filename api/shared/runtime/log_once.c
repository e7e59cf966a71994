#include "api/shared/runtime/log_once.h"

#include <stdio.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

static uint64_t hash_log_line(const char *event, const char *peer, struct quo_slice why)
{
    char text[512];
    const int len = snprintf(text, sizeof text, "%s %s %.*s", event, peer, (int)why.len,
                             (const char *)why.data);

    return XXH3_64bits(text, QUO_MIN((size_t)len, sizeof text - 1));
}

#define TELLER_BITS 24u
#define SECOND_BITS 20u
#define SECOND_MASK ((UINT64_C(1) << SECOND_BITS) - 1)

/* Packs a log line into a slot's value: a hash of the text, a hash of the loop, and the second. A
 * process has few loops, so their hashes hardly ever collide. */
static uint64_t pack_log_slot(uint64_t words, const void *loop, uint64_t second)
{
    const uint64_t teller = XXH3_64bits(&loop, sizeof loop) >> (64 - TELLER_BITS);

    return (words >> (TELLER_BITS + SECOND_BITS)) << (TELLER_BITS + SECOND_BITS) |
           teller << SECOND_BITS | (second & SECOND_MASK);
}

static bool is_from_same_event_loop(uint64_t a, uint64_t b)
{
    return ((a ^ b) >> SECOND_BITS & ((UINT64_C(1) << TELLER_BITS) - 1)) == 0;
}

/* The difference may be negative: a loop may have read the clock earlier but arrive here later. */
static bool was_logged_recently(uint64_t news, uint64_t last)
{
    const uint64_t passed = (news - last) & SECOND_MASK;

    return passed < QUO_LOG_ONCE_S || passed > SECOND_MASK - QUO_LOG_ONCE_S;
}

/* A slot holds the last line that hashed to it. A collision costs only a redundant log line. */
bool quo_log_once_is_repeated(struct quo_log_once *told, const void *loop, const char *event,
                              const char *peer, struct quo_slice why, uint64_t mono_us)
{
    const uint64_t hash = hash_log_line(event, peer, why);
    const uint64_t news = pack_log_slot(hash, loop, mono_us / 1000000);

    if (told == NULL)
        return false;
    _Atomic uint64_t *slot = &told->slots[hash % QUO_TOLD_SLOTS];
    uint64_t last = atomic_load(slot);
    do {
        const bool has_same_words = (news ^ last) >> (TELLER_BITS + SECOND_BITS) == 0;
        if (last != 0 && has_same_words && !is_from_same_event_loop(news, last) &&
            was_logged_recently(news, last))
            return true;
    } while (!atomic_compare_exchange_weak(slot, &last, news));
    return false;
}
