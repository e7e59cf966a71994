#include "storage-node/server/disk_turns/disk_turns.h"

#include "quorate/testpoints.h"

#define SECOND_US UINT64_C(1000000)
/* A small write claims the disk for this long, so rare ones cost a flood little. */
#define NEED_US 100000u
/* A rest takes this share of the time that the bulk took, so the bulk keeps over two thirds. */
#define REST_PERCENT 45
#define REST_MAX_US INT64_C(100000)
/* The quickest commit is forgotten after one or two periods, since a disk can become slower. */
#define PERIOD_US (10 * SECOND_US)

/* A writer may be one bulky commit ahead of the rate that goes unnoticed. */
static bool note_bulk(struct quo_disk_turns *turns, uint32_t writer, size_t bytes, uint64_t now_us)
{
    const uint32_t rate = turns->limits->unnoticed_rate;
    uint64_t *allowance_us = &turns->allowance_us[writer];

    *allowance_us =
        QUO_MIN(QUO_MAX(*allowance_us, now_us) + bytes * SECOND_US / rate, now_us + SECOND_US);
    if (*allowance_us <= now_us + turns->limits->bulky_bytes * SECOND_US / rate)
        return false;
    turns->flooder = writer;
    turns->flooded_until_us = now_us + SECOND_US;
    return true;
}

bool quo_disk_turns_note_write(struct quo_disk_turns *turns, uint32_t writer, size_t bytes,
                               uint64_t now_us)
{
    if (bytes > turns->limits->above)
        return (note_bulk(turns, writer, bytes, now_us) || QUO_MUTANT(REST_HOLDS_ALL)) &&
               now_us < turns->needed_until_us;
    if (now_us < turns->flooded_until_us && writer != QUO_WRITER_CLUSTER &&
        (writer != turns->flooder || QUO_MUTANT(REST_FOR_NOBODY)))
        turns->needed_until_us = now_us + NEED_US;
    return false;
}

uint64_t quo_disk_turns_rest_end_us(const struct quo_disk_turns *turns, uint64_t now_us)
{
    const uint64_t end_us = turns->bulk_ended_us + (uint64_t)QUO_MAX(turns->owed_us, 0);

    return !turns->is_writing_bulk && now_us < end_us ? end_us : UINT64_MAX;
}

/* Bulk that gathered during a bulky commit would follow it at once, and leave no time to rest. But
 * if no rest will follow, it has to gather now: it may need to read its key first, and would then
 * miss the next commit. */
bool quo_disk_turns_must_wait(const struct quo_disk_turns *turns, uint64_t now_us)
{
    if (!turns->is_writing_bulk)
        return quo_disk_turns_rest_end_us(turns, now_us) != UINT64_MAX;
    const bool will_rest = turns->owed_us + turns->last_due_us >= 0;
    return (will_rest || QUO_MUTANT(BULK_MISSES_TURN)) && !QUO_MUTANT(BULK_PILES_UP);
}

/* Returns 0 if there was no small commit lately. The next rest then makes room for one. */
static uint64_t quickest_us(const struct quo_disk_turns *turns, uint64_t now_us)
{
    return now_us < turns->period_end_us + PERIOD_US
               ? QUO_MIN(turns->quickest_us[0], turns->quickest_us[1])
               : 0;
}

static void note_small_commit(struct quo_disk_turns *turns, uint64_t took_us, uint64_t now_us)
{
    if (now_us >= turns->period_end_us) {
        turns->quickest_us[1] = quickest_us(turns, now_us) != 0 ? turns->quickest_us[0] : took_us;
        turns->quickest_us[0] = took_us;
        turns->period_end_us = now_us + PERIOD_US;
    }
    turns->quickest_us[0] = QUO_MIN(turns->quickest_us[0], took_us);
}

/* A rest lasts until the small commit that is then under way has ended. Where syncs are slow that
 * is far longer than it was due, so the next rests are left out until the bulk has made up for it.
 */
void quo_disk_turns_begin_commit(struct quo_disk_turns *turns, size_t bulk_bytes, uint64_t now_us)
{
    turns->is_writing_bulk = bulk_bytes >= turns->limits->bulky_bytes;
    if (turns->is_writing_bulk && turns->owed_us > 0)
        turns->owed_us = QUO_MAX(turns->owed_us - (int64_t)(now_us - turns->bulk_ended_us),
                                 -(int64_t)quickest_us(turns, now_us));
}

void quo_disk_turns_end_commit(struct quo_disk_turns *turns, uint64_t began_us, uint64_t now_us)
{
    const uint64_t took_us = now_us - began_us;

    if (!turns->is_writing_bulk) {
        note_small_commit(turns, took_us, now_us);
        return;
    }
    const uint64_t sync_us = QUO_MUTANT(REST_COUNTS_SYNC) ? 0 : quickest_us(turns, now_us);
    const uint64_t bulk_us = took_us - QUO_MIN(sync_us, took_us);
    turns->is_writing_bulk = false;
    turns->bulk_ended_us = now_us;
    turns->last_due_us = (int64_t)bulk_us * REST_PERCENT / 100;
    turns->owed_us = began_us < turns->needed_until_us && !QUO_MUTANT(BULK_NEVER_RESTS)
                         ? QUO_MIN(turns->owed_us + turns->last_due_us, REST_MAX_US)
                         : 0;
}
