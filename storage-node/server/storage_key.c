#include "storage-node/server/storage_key.h"

int quo_storage_key_compare(struct quo_slice a, struct quo_slice b)
{
    int order = memcmp(a.data, b.data, QUO_MIN(a.len, b.len));
    if (order != 0)
        return order;
    return a.len < b.len ? -1 : a.len > b.len;
}

size_t quo_partition_end_key(uint32_t partition, uint8_t *out)
{
    if (partition < UINT16_MAX) {
        quo_put_u16(out, (uint16_t)(partition + 1));
        return 2;
    }
    memset(out, 0xff, QUO_STORAGE_KEY_MAX + 1);
    return QUO_STORAGE_KEY_MAX + 1;
}

bool quo_key_is_valid_cursor(uint32_t partition, struct quo_slice after)
{
    return after.len == 0 ||
           (after.len >= QUO_STORAGE_KEY_PREFIX && quo_get_u16(after.data) == partition);
}

size_t quo_key_after_cursor(uint32_t partition, struct quo_slice after,
                            uint8_t out[QUO_STORAGE_KEY_MAX + 1])
{
    if (after.len == 0) {
        quo_put_u16(out, (uint16_t)partition);
        return 2;
    }
    memcpy(out, after.data, after.len);
    out[after.len] = 0;
    return after.len + 1;
}
