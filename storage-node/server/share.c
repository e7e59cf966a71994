#include "storage-node/server/share.h"

#include "quorate/record.h"
#include "storage-node/antientropy/tree.h"
#include "storage-node/gc/floors.h"

/* Rounds an expiry up by at most a second or an eighth of the record's life, so that few moments
 * stand for all records. */
static uint64_t round_expiry_up(uint64_t written_ms, uint64_t gone_ms)
{
    uint64_t step_ms = 1024;

    while (gone_ms != UINT64_MAX && step_ms <= (gone_ms - written_ms) / 16)
        step_ms *= 2;
    return gone_ms | (step_ms - 1);
}

struct quo_share quo_record_tree_and_usage_share(struct quo_slice key, struct quo_slice record)
{
    struct quo_version version;
    uint8_t flags;
    if (record.len == 0 || quo_record_peek(record, &version, &flags) != QUO_OK)
        return QUO_SHARE_NONE;
    const bool ends = (flags & (QUO_RECORD_TOMBSTONE | QUO_RECORD_EXPIRES)) != 0;
    const uint64_t gone_ms = ends ? quo_floors_gone_ms(record) : UINT64_MAX;
    return (struct quo_share){
        .hash = quo_tree_hash(key, version, flags),
        .gone_ms = gone_ms,
        .free_ms = round_expiry_up(quo_version_ms(version), gone_ms),
        .bytes = (flags & QUO_RECORD_TOMBSTONE) != 0 ? 0 : (uint32_t)(key.len + record.len),
    };
}
