/* Remembers the most recently written keys of each partition. This runs all the time, because a
 * replica misses writes before anybody knows that it is unreachable. */
#include <stdlib.h>

#include "storage-node/background/internal.h"

bool quo_missed_decode_next_item(struct quo_slice items, size_t *at, struct quo_missed_item *ret)
{
    const size_t left = items.len - *at;
    if (left < QUO_MISSED_ITEM_OVERHEAD)
        return false;
    const uint8_t *bytes = items.data + *at;
    const size_t len = quo_get_u16(bytes), head = QUO_MISSED_ITEM_OVERHEAD + len;
    if (len < QUO_STORAGE_KEY_PREFIX || len > QUO_STORAGE_KEY_MAX || left < head)
        return false;
    const uint32_t size = quo_get_u32(bytes + 2 + len), here = bytes[head - 1] != 0 ? size : 0;
    if (size > QUO_RECORD_MAX || left - head < here)
        return false;
    *ret = (struct quo_missed_item){
        .key = quo_slice(bytes + 2, len), .size = size, .record = quo_slice(bytes + head, here)};
    *at += head + here;
    return true;
}

size_t quo_missed_encode_item(const struct quo_missed_item *item, uint8_t *out)
{
    const size_t head = QUO_MISSED_ITEM_OVERHEAD + item->key.len;
    quo_put_u16(out, (uint16_t)item->key.len);
    memcpy(out + 2, item->key.data, item->key.len);
    quo_put_u32(out + 2 + item->key.len, item->size);
    out[head - 1] = item->record.len > 0;
    return head + quo_slice_copy(out + head, item->record).len;
}

bool quo_recent_keys_init(struct quo_server *server)
{
    struct quo_missed *missed = &server->background->missed;
    missed->recent_room =
        QUO_MIN(QUO_RECENT_BYTES / server->partition_count, QUO_RECENT_PARTITION_BYTES);
    missed->recent = malloc((size_t)server->partition_count * missed->recent_room);
    missed->recent_lens = calloc(server->partition_count, sizeof *missed->recent_lens);
    return missed->recent != NULL && missed->recent_lens != NULL;
}

struct quo_slice quo_recent_keys_of_partition(const struct quo_server *server, uint32_t partition)
{
    const struct quo_missed *missed = &server->background->missed;
    return quo_slice(missed->recent + (size_t)partition * missed->recent_room,
                     missed->recent_lens[partition]);
}

static void remember_written_key(struct quo_missed *missed, const struct quo_missed_item *item)
{
    const uint32_t partition = quo_get_u16(item->key.data), room = missed->recent_room;
    const size_t size = QUO_MISSED_ITEM_OVERHEAD + item->key.len;
    uint8_t *keys = missed->recent + (size_t)partition * room;
    size_t len = missed->recent_lens[partition], at = 0;
    struct quo_missed_item oldest;
    if (size > room / 2)
        return;
    /* A key that repeats the last one is not added, so that a busy key cannot evict all others. */
    if (len >= size && quo_get_u16(keys + len - size) == item->key.len &&
        memcmp(keys + len - size + 2, item->key.data, item->key.len) == 0)
        return;
    if (len + size > room) {
        while (len - at > room / 2 &&
               quo_missed_decode_next_item(quo_slice(keys, len), &at, &oldest))
            continue;
        len -= at;
        memmove(keys, keys + at, len);
    }
    missed->recent_lens[partition] = (uint32_t)(len + quo_missed_encode_item(item, keys + len));
}

void quo_recent_keys_add_from_commit(struct quo_group *group)
{
    struct quo_missed *missed = &group->server->background->missed;
    if (missed->recent == NULL)
        return;
    for (const struct quo_unsynced *at = group->unsynced; at != NULL; at = at->next_in_group)
        if (at->brings_record && at->after.hash != 0)
            remember_written_key(missed, &(struct quo_missed_item){.key = at->entry.key,
                                                                   .size = at->view.record_size});
}
