#include "proxy/collections/rules/post_versions.h"

#include "quorate/testpoints.h"

#define EDIT_AGE_MS 600000u
#define EDIT_STEP 2u /* A copy that was raised above a restore takes the first step. */
#define TRIM_STEP 256u
/* The `node` of an edit is its stamp: the time of the edit in ms, and then so many random bits. */
#define RANDOM_BITS 22u

static_assert(EDIT_STEP < TRIM_STEP && TRIM_STEP < QUO_DELETE_STEP);

/* A clock's random node looks like a stamp once in millions of times. It then serves as one. */
static bool has_stamp(struct quo_version version)
{
    return (version.node >> RANDOM_BITS) - quo_version_ms(version) <= EDIT_AGE_MS;
}

static uint64_t stamp_of(struct quo_version version)
{
    return has_stamp(version) ? version.node
                              : version.hlc << (RANDOM_BITS - 16) | version.node >> 58;
}

/* The gate rises, so a version keeps its distance from it. */
static uint64_t edit_age_ms(const struct quo_entry_change *change)
{
    return QUO_MIN((change->now_ms - QUO_MIN(change->gate_ms, change->now_ms)) / 2, EDIT_AGE_MS);
}

/* An edit of an edit takes no further step, so their stamps alone say which is the later one. */
struct quo_version quo_edit_version(const struct quo_entry_change *change, uint64_t random)
{
    const struct quo_version record = change->record;
    const uint64_t lowest =
        QUO_MAX(record.hlc + (has_stamp(record) ? 0 : EDIT_STEP), change->above + EDIT_STEP);
    const uint64_t stamp_ms = QUO_MAX(change->now_ms, lowest >> 16);
    const uint64_t stamp =
        QUO_MAX(stamp_ms << RANDOM_BITS, stamp_of(record) + 1) + (random >> (64 - RANDOM_BITS));
    const uint64_t age_ms = QUO_MUTANT(EDIT_BY_CLOCK) ? 0 : edit_age_ms(change);

    return (struct quo_version){QUO_MAX(lowest, ((stamp >> RANDOM_BITS) - age_ms) << 16), stamp};
}

struct quo_version quo_trim_version(const struct quo_entry_change *change)
{
    const uint64_t step = QUO_MUTANT(TRIM_BELOW_EDIT) ? 1 : TRIM_STEP;
    const uint64_t age_ms = QUO_MUTANT(TRIM_BY_CLOCK) ? 0 : edit_age_ms(change) / 2;

    return (struct quo_version){.hlc = QUO_MAX(QUO_MAX(change->record.hlc, change->above) + step,
                                               (change->now_ms - age_ms) << 16)};
}

struct quo_version quo_raised_version(struct quo_version original, uint64_t above)
{
    return (struct quo_version){above + 1, QUO_MUTANT(RAISED_OUT_OF_ORDER) ? ~stamp_of(original)
                                                                           : stamp_of(original)};
}

bool quo_is_later_edit(struct quo_version found, struct quo_version original)
{
    return has_stamp(found) && found.node > stamp_of(original);
}
