#include "storage-node/server/eventual/hidden_keys.h"

#include <stdlib.h>

#include "api/shared/base/list.h"
#include "quorate/scan.h"
#include "storage-node/server/internal.h"

struct mark {
    struct mark *next;
    struct quo_scan_item item;
    uint8_t key[];
};

struct quo_hidden_keys {
    struct quo_hidden_keys *next;
    struct quo_page_bounds bounds;
    /* The marks are sorted, the last of the page first. One more than the page can take is kept,
     * which shows that more follows. */
    struct mark *marks;
    uint32_t count;
    bool is_out_of_memory;
    uint8_t *page;
    uint8_t bytes[];
};

static bool is_in_bounds(const struct quo_page_bounds *bounds, struct quo_slice storage_key)
{
    const struct quo_slice key = quo_user_key(storage_key);
    const uint32_t partition = bounds->place.partition;

    return quo_get_u32(storage_key.data + 2) == bounds->place.ns &&
           (partition == QUO_PASSING_EVERYWHERE || partition == quo_get_u16(storage_key.data)) &&
           key.len >= bounds->prefix.len &&
           quo_slice_equal(quo_slice(key.data, bounds->prefix.len), bounds->prefix) &&
           quo_scan_key_follows(key, bounds->after, bounds->is_descending);
}

static void add_mark(struct quo_hidden_keys *keys, const struct quo_displaced *write)
{
    const struct quo_slice key = quo_user_key(write->entry.key);
    struct mark **place = &keys->marks;

    if (!is_in_bounds(&keys->bounds, write->entry.key))
        return;
    while (*place != NULL &&
           quo_scan_key_follows((*place)->item.key, key, keys->bounds.is_descending))
        place = &(*place)->next;
    if (*place != NULL && quo_slice_equal((*place)->item.key, key))
        return;
    struct mark *mark = malloc(sizeof *mark + key.len);
    if (mark == NULL) {
        keys->is_out_of_memory = true;
        return;
    }
    mark->item = (struct quo_scan_item){.key = quo_slice_copy(mark->key, key),
                                        .version = write->version,
                                        .changed = write->version,
                                        .flags = QUO_RECORD_INTENT,
                                        .expires_ms = UINT64_MAX};
    mark->next = *place;
    *place = mark;
    if (keys->count <= keys->bounds.count_max) {
        keys->count++;
        return;
    }
    struct mark *last = keys->marks;
    keys->marks = last->next;
    free(last);
}

bool quo_hidden_keys_begin(struct quo_server *server, uint8_t kind,
                           const struct quo_page_bounds *bounds, struct quo_hidden_keys **ret)
{
    if ((kind & QUO_KIND_DISPLACED) == 0) {
        *ret = NULL;
        return true;
    }
    struct quo_hidden_keys *keys = calloc(1, sizeof *keys + bounds->prefix.len + bounds->after.len);
    if (keys == NULL)
        return false;
    keys->bounds = *bounds;
    keys->bounds.prefix = quo_slice_copy(keys->bytes, bounds->prefix);
    keys->bounds.after = quo_slice_copy(keys->bytes + bounds->prefix.len, bounds->after);
    keys->next = server->displaced.pages;
    server->displaced.pages = keys;
    for (const struct quo_displaced *at = server->displaced.first; at != NULL; at = at->next)
        if (at->is_hidden)
            add_mark(keys, at);
    *ret = keys;
    return true;
}

void quo_hidden_keys_free(struct quo_server *server, struct quo_hidden_keys *keys)
{
    if (keys == NULL)
        return;
    QUO_CHAIN_REMOVE(server->displaced.pages, keys);
    QUO_CHAIN_FREE(keys->marks);
    free(keys->page);
    free(keys);
}

void quo_hidden_keys_note(struct quo_server *server, const struct quo_displaced *write)
{
    for (struct quo_hidden_keys *keys = server->displaced.pages; keys != NULL; keys = keys->next)
        add_mark(keys, write);
}

/* Returns the length of the new page. If more follows the items, later marks have to wait too. */
static size_t merge_marks(struct quo_hidden_keys *keys, struct quo_slice items, uint8_t *more)
{
    const struct quo_scan_item *marks[QUO_SCAN_COUNT_MAX + 1];
    struct quo_scan_item item;
    size_t left = 0, at = 0, len = 0;
    bool has_item = quo_scan_item_next(items, &at, &item);

    for (const struct mark *mark = keys->marks; mark != NULL; mark = mark->next)
        marks[left++] = &mark->item;
    for (uint32_t count = 0; has_item || (left > 0 && *more == 0); count++) {
        const bool is_mark =
            left > 0 && (!has_item || !quo_scan_key_follows(marks[left - 1]->key, item.key,
                                                            keys->bounds.is_descending));
        const struct quo_scan_item *next = is_mark ? marks[--left] : &item;

        if (count == keys->bounds.count_max ||
            quo_scan_item_size(next) > QUO_SCAN_BYTES_MAX - len) {
            *more = 1;
            break;
        }
        quo_scan_item_encode(next, keys->page + len);
        len += quo_scan_item_size(next);
        if (has_item && quo_slice_equal(next->key, item.key))
            has_item = quo_scan_item_next(items, &at, &item);
    }
    return len;
}

bool quo_hidden_keys_mark(struct quo_hidden_keys *keys, struct quo_slice *items, uint8_t *more)
{
    if (keys == NULL || (keys->marks == NULL && !keys->is_out_of_memory))
        return true;
    if (keys->is_out_of_memory || (keys->page = malloc(QUO_SCAN_BYTES_MAX)) == NULL)
        return false;
    *items = quo_slice(keys->page, merge_marks(keys, *items, more));
    return true;
}
