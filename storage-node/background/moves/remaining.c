#include "storage-node/background/moves/remaining.h"

#include "storage-node/background/internal.h"

bool quo_remaining_next(struct quo_remaining *remaining, uint32_t *ret_id)
{
    if (remaining->next == remaining->count)
        return false;
    *ret_id = remaining->ids[remaining->next++];
    return true;
}

/* The result has an empty user key, which no record has, so it sorts first in its namespace. */
struct quo_slice quo_remaining_after(const struct quo_remaining *remaining, uint32_t partition,
                                     uint8_t out[QUO_STORAGE_KEY_PREFIX])
{
    if (remaining->past == 0)
        return quo_slice(NULL, 0);
    quo_put_u16(out, (uint16_t)partition);
    quo_put_u32(out + 2, remaining->past);
    return quo_slice(out, QUO_STORAGE_KEY_PREFIX);
}

/* Returns the namespace id in a storage key, or 0 if the key is in another partition or in a
 * namespace that is already known. */
static uint32_t id_from(const struct quo_remaining *remaining, uint32_t partition,
                        struct quo_slice key)
{
    const bool fits = key.len >= QUO_STORAGE_KEY_PREFIX && quo_get_u16(key.data) == partition;
    const uint32_t id = fits ? quo_get_u32(key.data + 2) : 0;
    return id >= remaining->past && id < UINT32_MAX ? id : 0;
}

/* If the reply ends within a namespace, the rest of that namespace is skipped: its keys either come
 * with its pages or are not needed. */
bool quo_remaining_learn(struct quo_remaining *remaining, uint32_t partition,
                         const struct quo_msg_leaf_keys *answer)
{
    struct quo_remaining learned = {.whole = answer->upto.len == 0};
    struct quo_listed listed;
    size_t at = 0;
    if (!learned.whole) {
        const uint32_t last = id_from(remaining, partition, answer->upto);
        if (last == 0)
            return false;
        learned.past = last + 1;
    }
    while (quo_listed_next(answer->keys, &at, &listed)) {
        const uint32_t id = id_from(remaining, partition, listed.key);
        const uint32_t previous = learned.count > 0 ? learned.ids[learned.count - 1] : 0;
        if (id == 0 || id < previous)
            return false;
        if (id == previous)
            continue;
        if (learned.count == QUO_REMAINING_MAX) {
            learned.past = previous + 1;
            learned.whole = false;
            at = answer->keys.len;
            break;
        }
        learned.ids[learned.count++] = id;
    }
    if (at != answer->keys.len)
        return false;
    *remaining = learned;
    return true;
}
