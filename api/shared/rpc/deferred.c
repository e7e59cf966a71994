#include "api/shared/rpc/deferred.h"

#include "quorate/record.h"

/* Offsets in the value. */
enum { AT_BY = 0, AT_DIGEST = 8, AT_EPOCH = 16, AT_MOMENT = 20 };

bool quo_deferred_add_is_pending(uint32_t id, struct quo_slice key, struct quo_slice record)
{
    const enum quo_deferred_type type = quo_deferred_add_type_of_key(id, key);
    struct quo_version version;
    uint8_t flags;

    return (type == QUO_DEFERRED_ADDITION || type == QUO_DEFERRED_VOID) &&
           quo_record_peek(record, &version, &flags) == QUO_OK &&
           (flags & QUO_RECORD_TOMBSTONE) == 0;
}

struct quo_slice quo_deferred_add_encode_key(struct quo_slice name, const struct quo_opid *opid,
                                             enum quo_deferred_type type, uint8_t *out)
{
    const size_t len = quo_collection_prefix(name, out);

    memset(out + len, 0, QUO_DEFERRED_AT_OPID);
    memcpy(out + len + QUO_DEFERRED_AT_OPID, opid->bytes, sizeof opid->bytes);
    out[len + QUO_DEFERRED_KEY_SUFFIX - 1] = (uint8_t)type;
    return quo_slice(out, len + QUO_DEFERRED_KEY_SUFFIX);
}

struct quo_opid quo_deferred_add_opid_of_key(struct quo_slice key)
{
    struct quo_opid opid;

    memcpy(opid.bytes, key.data + key.len - 1 - sizeof opid.bytes, sizeof opid.bytes);
    return opid;
}

struct quo_slice quo_deferred_add_encode_value(const struct quo_deferred_value *deferred,
                                               uint8_t out[QUO_DEFERRED_VALUE_SIZE])
{
    quo_put_u64(out + AT_BY, (uint64_t)deferred->by);
    quo_put_u64(out + AT_DIGEST, deferred->digest);
    quo_put_u32(out + AT_EPOCH, deferred->epoch);
    quo_version_encode(deferred->at, out + AT_MOMENT);
    return quo_slice(out, QUO_DEFERRED_VALUE_SIZE);
}

enum quo_status quo_deferred_add_decode_value(struct quo_slice value,
                                              struct quo_deferred_value *ret)
{
    if (value.len != QUO_DEFERRED_VALUE_SIZE)
        return QUO_MALFORMED;
    *ret = (struct quo_deferred_value){
        .by = (int64_t)quo_get_u64(value.data + AT_BY),
        .digest = quo_get_u64(value.data + AT_DIGEST),
        .epoch = quo_get_u32(value.data + AT_EPOCH),
        .at = quo_version_decode(value.data + AT_MOMENT),
    };
    return QUO_OK;
}
