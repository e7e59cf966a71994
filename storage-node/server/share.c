#include "storage-node/server/share.h"

#include "quorate/record.h"
#include "storage-node/antientropy/tree.h"
#include "storage-node/gc/floors.h"

struct quo_share quo_share_of(struct quo_slice key, struct quo_slice record)
{
    struct quo_version version;
    uint8_t flags;
    if (record.len == 0 || quo_record_peek(record, &version, &flags) != QUO_OK)
        return QUO_SHARE_NONE;
    return (struct quo_share){
        .hash = quo_tree_hash(key, version, flags),
        .gone_ms = quo_floors_gone_ms(record),
        .bytes = (flags & QUO_RECORD_TOMBSTONE) != 0 ? 0 : (uint32_t)(key.len + record.len),
    };
}
