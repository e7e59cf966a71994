/* Encodes and decodes what a node reports about a moving partition. */
#include "quorate/moving.h"

void quo_moving_encode_progress(const struct quo_moving *item, uint8_t *out)
{
    quo_put_u16(out, item->partition);
    quo_put_u32(out + 2, item->epoch);
    out[6] = item->stage;
    quo_put_u16(out + 7, item->waits);
    quo_put_u64(out + 9, item->records);
}

bool quo_moving_decode_next_progress(struct quo_slice items, size_t *at, struct quo_moving *ret)
{
    /* The length is checked first, because an empty slice may have a NULL pointer. */
    if (items.len - *at < QUO_MOVING_SIZE)
        return false;
    const uint8_t *bytes = items.data + *at;
    if (bytes[6] < QUO_MOVING_ADOPTED || bytes[6] > QUO_MOVING_READY)
        return false;
    *ret = (struct quo_moving){
        .partition = quo_get_u16(bytes),
        .epoch = quo_get_u32(bytes + 2),
        .stage = bytes[6],
        .waits = quo_get_u16(bytes + 7),
        .records = quo_get_u64(bytes + 9),
    };
    *at += QUO_MOVING_SIZE;
    return true;
}
