#include "storage-node/engine/cache/heads.h"

#include "quorate/collection.h"
#include "quorate/testpoints.h"
#include "storage-node/engine/ordered.h"
#include "storage-node/engine/range.h"

struct quo_slice quo_head_name_of_key(struct quo_slice key)
{
    if (key.len < QUO_STORAGE_KEY_PREFIX + 2)
        return quo_slice(NULL, 0);
    const uint8_t collection = quo_collection_of(quo_get_u32(key.data + 2));
    const size_t len = QUO_STORAGE_KEY_PREFIX + 2u + quo_get_u16(key.data + QUO_STORAGE_KEY_PREFIX);

    if (collection == QUO_COLLECTION_COUNTER && len <= key.len)
        return quo_slice(key.data, len);
    if (collection == QUO_COLLECTION_TIMELINE && len < key.len && key.data[len] == QUO_ENTRY_MARK)
        return quo_slice(key.data, len + 1);
    return quo_slice(NULL, 0);
}

struct quo_slice quo_head_name_of_range(const struct quo_range *range)
{
    const struct quo_slice name = quo_head_name_of_key(range->lo), hi = range->hi;
    const bool ends_with_collection = name.len > 0 && hi.len == name.len &&
                                      memcmp(hi.data, name.data, name.len - 1) == 0 &&
                                      hi.data[name.len - 1] == name.data[name.len - 1] + 1;

    return range->is_short && ends_with_collection ? name : quo_slice(NULL, 0);
}

static struct quo_range head_as_range(struct quo_slice head)
{
    return (struct quo_range){.bytes = (uint8_t *)(uintptr_t)head.data,
                              .len = head.len > 0 ? head.len - 1 : 0,
                              .more = head.len == 0 || head.data[head.len - 1] != 0};
}

bool quo_head_fill_range(struct quo_slice head, struct quo_range *range)
{
    const struct quo_range known = head_as_range(head);
    struct quo_range_entry entry;

    quo_range_begin(range);
    for (size_t at = 0; quo_range_next(&known, &at, &entry);) {
        if (range->count == 0 && quo_key_compare(entry.key, range->lo) < 0)
            continue;
        if (!quo_range_add(range, entry.key, entry.value))
            return true;
    }
    range->more = known.more;
    if (!known.more || range->count == range->count_max)
        return true;
    quo_range_free(range);
    return false;
}

/* Returns whether the range has every record that follows `last`, up to its own end. */
static bool leaves_no_gap(const struct quo_range *range, struct quo_slice last)
{
    struct quo_slice lo = range->lo;

    if (last.len == 0)
        return quo_head_name_of_key(lo).len == lo.len;
    /* A range that continues after a key begins with that key and a zero byte. */
    lo.len -= lo.data[lo.len - 1] == 0;
    return quo_key_compare(lo, last) <= 0 || QUO_MUTANT(HEAD_WITH_GAP);
}

struct quo_slice quo_head_extend(struct quo_slice head, const struct quo_range *range,
                                 uint8_t out[QUO_CACHE_VALUE_MAX])
{
    const struct quo_range known = head_as_range(head);
    struct quo_range_entry last = {.key = {.len = 0}}, entry;
    size_t from = 0, to = 0; /* These bytes of the range are added. */

    for (size_t at = 0; quo_range_next(&known, &at, &last);)
        continue;
    if (!leaves_no_gap(range, last.key))
        return quo_slice(NULL, 0);
    for (size_t at = 0; quo_range_next(range, &at, &entry); to = at) {
        if (quo_key_compare(entry.key, last.key) <= 0)
            from = at;
        else if (entry.value.len < entry.value_len || known.len + at - from >= QUO_CACHE_VALUE_MAX)
            break;
    }
    const bool has_more = range->more || to < range->len;
    if (from == to && has_more)
        return quo_slice(NULL, 0);
    size_t len = quo_slice_copy(out, quo_slice(known.bytes, known.len)).len;
    if (from < to)
        len += quo_slice_copy(out + len, quo_slice(range->bytes + from, to - from)).len;
    out[len] = has_more;
    return quo_slice(out, len + 1);
}
