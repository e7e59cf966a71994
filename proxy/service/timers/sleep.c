#include "proxy/service/timers/sleep.h"

#include "api/shared/base/list.h"

void quo_sleeper_add(struct quo_sleepers *sleepers, struct quo_sleeper *sleeper, uint64_t until_us,
                     void (*wake)(struct quo_sleeper *sleeper))
{
    QUO_REQUIRE(!sleeper->sleeps);
    sleepers->next_us = sleepers->first != NULL ? QUO_MIN(sleepers->next_us, until_us) : until_us;
    *sleeper = (struct quo_sleeper){.sleeps = true, .until_us = until_us, .wake = wake};
    QUO_LIST_PUSH(sleepers->first, sleeper);
    sleepers->count++;
}

void quo_sleeper_cancel(struct quo_sleepers *sleepers, struct quo_sleeper *sleeper)
{
    if (!sleeper->sleeps)
        return;
    QUO_LIST_REMOVE(sleepers->first, sleeper);
    sleeper->sleeps = false;
    sleepers->count--;
}

uint64_t quo_sleep_deadline(const struct quo_sleepers *sleepers)
{
    return sleepers->first != NULL ? sleepers->next_us : UINT64_MAX;
}

/* Returns a sleeper that is due. If there is none, returns NULL and updates next_us. */
static struct quo_sleeper *find_due_sleeper(struct quo_sleepers *sleepers, uint64_t mono_us)
{
    uint64_t next_us = UINT64_MAX;

    for (struct quo_sleeper *at = sleepers->first; at != NULL; at = at->next) {
        if (at->until_us <= mono_us)
            return at;
        next_us = QUO_MIN(next_us, at->until_us);
    }
    sleepers->next_us = next_us;
    return NULL;
}

void quo_sleep_wake_due(struct quo_sleepers *sleepers, uint64_t mono_us)
{
    struct quo_sleeper *due;

    while (quo_sleep_deadline(sleepers) <= mono_us &&
           (due = find_due_sleeper(sleepers, mono_us)) != NULL) {
        quo_sleeper_cancel(sleepers, due);
        due->wake(due);
    }
}
