#include "proxy/service/wait/pace.h"

#include "quorate/testpoints.h"

/* This many reads begin before the first result has shown their size. Each result allows only a few
 * more, since it may not be one of the crowd's. */
#define FIRST_READS 32u
#define READS_PER_RESULT UINT64_C(4)
/* After this long without a result, more reads begin. The others may be waiting for a hanging node.
 */
#define PATIENCE_US 500000u

uint64_t quo_wait_pace_cost(const struct quo_wait_pace *pace)
{
    return QUO_MAX(pace->least, (uint64_t)pace->reads * pace->expected);
}

static bool has_room(const struct quo_wait_pace *pace, uint64_t size, uint32_t least)
{
    if (pace->reads >= FIRST_READS && pace->least + least > size)
        return false;
    return pace->reads < FIRST_READS + READS_PER_RESULT * pace->results &&
           (uint64_t)pace->reads * pace->expected < size;
}

bool quo_wait_pace_begin_read(struct quo_wait_pace *pace, uint64_t size, uint32_t least,
                              bool has_queued, uint64_t now_us)
{
    /* This may be the first of a crowd, about which earlier results say nothing. */
    if (!has_queued && pace->reads < FIRST_READS &&
        (pace->reads == 0 || pace->expected < size / FIRST_READS)) {
        pace->expected = pace->results = 0;
        pace->until_us = now_us + PATIENCE_US;
    } else if (now_us >= pace->until_us) {
        pace->expected /= 2;
        pace->results = QUO_MAX(pace->results, pace->reads / 2);
        pace->until_us = now_us + PATIENCE_US;
    }
    if (!has_room(pace, size, least) && !QUO_MUTANT(WAITS_UNPACED))
        return false;
    pace->reads++;
    pace->least += least;
    return true;
}

void quo_wait_pace_end_read(struct quo_wait_pace *pace, uint32_t least)
{
    pace->reads--;
    pace->least -= least;
}

void quo_wait_pace_note_result(struct quo_wait_pace *pace, uint32_t bytes, uint64_t now_us)
{
    pace->expected = QUO_MAX(pace->expected - pace->expected / 4, bytes);
    pace->results++;
    pace->until_us = now_us + PATIENCE_US;
}
