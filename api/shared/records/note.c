/* Encodes and decodes notes, the records of operations that have left a ring. */
#include "quorate/note.h"

#include "api/shared/base/key_group.h"
#include "quorate/testpoints.h"

/* Inlined so that this object needs no symbol of a library. */
#define XXH_INLINE_ALL
#include <xxhash.h>

/* Offsets in the value. */
enum { AT_CODE = 0, AT_DIGEST = 1, AT_RESULT = AT_DIGEST + 8 };
static_assert(AT_RESULT + 8 == QUO_NOTE_VALUE_SIZE, "a note is packed");

void quo_note_encode_key(uint32_t namespace_id, uint8_t group_depth, struct quo_slice key,
                         const struct quo_opid *opid, uint8_t out[QUO_NOTE_KEY_SIZE])
{
    const struct quo_slice group =
        quo_key_group(QUO_MUTANT(NOTE_OUTSIDE_GROUP) ? 0 : group_depth, key);
    const XXH128_hash_t hash = XXH3_128bits(key.data, key.len);

    /* This is the hash that quo_map_partition uses. */
    quo_put_u64(out, XXH3_64bits_withSeed(group.data, group.len, namespace_id));
    quo_put_u64(out + 8, hash.high64);
    quo_put_u64(out + 16, hash.low64);
    memcpy(out + 24, opid->bytes, sizeof opid->bytes);
}

void quo_note_encode_record(const struct quo_ring_entry *entry, uint8_t out[QUO_NOTE_RECORD_SIZE])
{
    uint8_t value[QUO_NOTE_VALUE_SIZE] = {0};
    const struct quo_record record = {
        .flags = QUO_RECORD_BLIND | QUO_RECORD_EXPIRES,
        .version = entry->at,
        .ttl_ms = 1,
        .value = quo_slice(value, sizeof value),
    };

    value[AT_CODE] = (uint8_t)entry->code;
    quo_put_u64(value + AT_DIGEST, entry->digest);
    quo_put_u64(value + AT_RESULT, (uint64_t)entry->result);
    QUO_INVARIANT(quo_record_size(&record) == QUO_NOTE_RECORD_SIZE);
    quo_record_encode(&record, out);
}

enum quo_status quo_note_decode_record(const struct quo_record *record, const struct quo_opid *opid,
                                       struct quo_ring_entry *ret)
{
    const uint8_t *value = record->value.data;

    if (record->value.len != QUO_NOTE_VALUE_SIZE || value[AT_CODE] >= QUO_CHANGE_STORED_COUNT)
        return QUO_MALFORMED;
    *ret = (struct quo_ring_entry){
        .opid = *opid,
        .at = record->version,
        .code = value[AT_CODE],
        .digest = quo_get_u64(value + AT_DIGEST),
        .result = (int64_t)quo_get_u64(value + AT_RESULT),
    };
    return QUO_OK;
}
