#include "storage-node/server/share.h"

#include "quorate/collection.h"
#include "quorate/record.h"
#include "storage-node/antientropy/tree.h"
#include "storage-node/gc/floors.h"
#include "storage-node/server/storage_key.h"

#define TYPE_LEN_AT (2u + QUO_VERSION_SIZE + 8u) /* in a blind record that expires (record.h) */

/* Rounds an expiry up by at most a second or an eighth of the record's life, so that few moments
 * stand for all records. */
static uint64_t round_expiry_up(uint64_t written_ms, uint64_t gone_ms)
{
    uint64_t step_ms = 1024;

    while (gone_ms != UINT64_MAX && step_ms <= (gone_ms - written_ms) / 16)
        step_ms *= 2;
    return gone_ms | (step_ms - 1);
}

/* Returns whether the record is a claim that outlives its deleted entry. Only those claims have a
 * content type (api/protocol/collections.md, O5). */
static bool is_closed_claim(struct quo_slice key, struct quo_slice record, uint8_t flags)
{
    if (flags != (QUO_RECORD_BLIND | QUO_RECORD_EXPIRES) || key.len <= QUO_STORAGE_KEY_PREFIX ||
        quo_collection_of(quo_get_u32(key.data + 2)) != QUO_COLLECTION_TIMELINE)
        return false;
    const size_t at = QUO_STORAGE_KEY_PREFIX + 2 + quo_collection_name(quo_user_key(key)).len;
    return at < key.len && key.data[at] == QUO_CLAIM_MARK && record.len > TYPE_LEN_AT &&
           record.data[TYPE_LEN_AT] != 0;
}

struct quo_share quo_record_tree_and_usage_share(struct quo_slice key, struct quo_slice record)
{
    struct quo_version version;
    uint8_t flags;
    if (record.len == 0 || quo_record_peek(record, &version, &flags) != QUO_OK)
        return QUO_SHARE_NONE;
    const bool ends = (flags & (QUO_RECORD_TOMBSTONE | QUO_RECORD_EXPIRES)) != 0;
    const uint64_t gone_ms = ends ? quo_floors_gone_ms(record) : UINT64_MAX;
    const bool is_deleted =
        (flags & QUO_RECORD_TOMBSTONE) != 0 || is_closed_claim(key, record, flags);
    return (struct quo_share){
        .hash = quo_tree_hash(key, version, flags),
        .gone_ms = gone_ms,
        .free_ms = round_expiry_up(quo_version_ms(version), gone_ms),
        .bytes = is_deleted ? 0 : (uint32_t)(key.len + record.len),
    };
}
