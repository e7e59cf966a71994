#include "storage-node/server/promises.h"

#include <stdlib.h>

#include "api/shared/base/list.h"
#include "quorate/limits.h"

#define SHORT_KEY 64u /* the structs of keys up to this many bytes are reused */
#define SPARE_MAX 1024u

enum quo_status quo_promises_init(struct quo_promises *promises, uint64_t seed)
{
    *promises = (struct quo_promises){.spare = NULL};
    return quo_overlay_init(&promises->table, seed);
}

void quo_promises_free(struct quo_promises *promises)
{
    QUO_CHAIN_FREE(promises->kept.first);
    QUO_CHAIN_FREE(promises->leaving.first);
    QUO_CHAIN_FREE(promises->spare);
    quo_overlay_free(&promises->table);
    *promises = (struct quo_promises){.spare = NULL};
}

/* Lists */

static struct quo_promised_list *get_list_of_promise(struct quo_promises *promises,
                                                     const struct quo_promised *promised)
{
    return promised->sequence == 0 ? &promises->kept : &promises->leaving;
}

static void append_promise(struct quo_promised_list *list, struct quo_promised *promised)
{
    QUO_QUEUE_APPEND(list->first, list->last, promised);
}

static void unlink_promise(struct quo_promised_list *list, struct quo_promised *promised)
{
    QUO_QUEUE_REMOVE(list->first, list->last, promised);
}

/* Making and dropping */

static struct quo_promised *allocate_promise(struct quo_promises *promises, struct quo_slice key)
{
    struct quo_promised *made = promises->spare;
    if (key.len <= SHORT_KEY && made != NULL) {
        promises->spare = made->next;
        promises->spare_count--;
    } else {
        const size_t room = QUO_MAX(key.len, (size_t)SHORT_KEY);
        made = malloc(sizeof *made + room);
        if (made == NULL)
            return NULL;
        made->room = room;
    }
    memcpy(made->key, key.data, key.len);
    made->entry = (struct quo_overlay_entry){.key = quo_slice(made->key, key.len),
                                             .state = QUO_OVERLAY_PROMISED};
    made->sequence = 0;
    return made;
}

static void drop_promise(struct quo_promises *promises, struct quo_promised *promised)
{
    unlink_promise(get_list_of_promise(promises, promised), promised);
    quo_overlay_remove(&promises->table, &promised->entry);
    if (promised->room != SHORT_KEY || promises->spare_count == SPARE_MAX) {
        free(promised);
        return;
    }
    promised->next = promises->spare;
    promises->spare = promised;
    promises->spare_count++;
}

/* The table */

static struct quo_promised *find_promise(const struct quo_promises *promises, struct quo_slice key)
{
    struct quo_overlay_entry *entry = quo_overlay_find(&promises->table, key);
    return entry != NULL ? QUO_CONTAINER_OF(entry, struct quo_promised, entry) : NULL;
}

struct quo_version quo_promises_find(const struct quo_promises *promises, struct quo_slice key)
{
    const struct quo_promised *found = find_promise(promises, key);
    return found != NULL ? found->promised : QUO_VERSION_NONE;
}

bool quo_promises_put(struct quo_promises *promises, struct quo_slice key,
                      struct quo_version promised, uint64_t now_us)
{
    struct quo_promised *at = find_promise(promises, key);
    if (at != NULL) {
        at->promised = quo_version_max(at->promised, promised);
        quo_promises_renew(promises, at, now_us);
        return true;
    }
    if (promises->table.count >= QUO_PROMISES_MAX || (at = allocate_promise(promises, key)) == NULL)
        return false;
    at->promised = promised;
    at->since_us = now_us;
    append_promise(&promises->kept, at);
    quo_overlay_insert(&promises->table, &at->entry);
    return true;
}

void quo_promises_drop_if_superseded(struct quo_promises *promises, struct quo_slice key,
                                     struct quo_version version)
{
    struct quo_promised *at = find_promise(promises, key);
    if (at != NULL && quo_version_compare(at->promised, version) <= 0)
        drop_promise(promises, at);
}

/* Writing to disk */

struct quo_promised *quo_promises_oldest(const struct quo_promises *promises)
{
    return promises->kept.first;
}

void quo_promises_mark_being_written(struct quo_promises *promises, struct quo_promised *promised,
                                     uint64_t sequence)
{
    QUO_REQUIRE(sequence != 0);
    unlink_promise(get_list_of_promise(promises, promised), promised);
    promised->sequence = sequence;
    append_promise(&promises->leaving, promised);
}

void quo_promises_mark_being_replaced(struct quo_promises *promises, struct quo_slice key,
                                      struct quo_version promised, uint64_t sequence)
{
    struct quo_promised *at = find_promise(promises, key);
    if (at == NULL)
        return;
    at->promised = quo_version_max(at->promised, promised);
    quo_promises_mark_being_written(promises, at, sequence);
}

void quo_promises_renew(struct quo_promises *promises, struct quo_promised *promised,
                        uint64_t now_us)
{
    unlink_promise(get_list_of_promise(promises, promised), promised);
    promised->sequence = 0;
    promised->since_us = now_us;
    append_promise(&promises->kept, promised);
}

/* Groups reach the disk in order. A promise queued behind one of a later group leaves with it. */
void quo_promises_drop_stored(struct quo_promises *promises, uint64_t sequence)
{
    while (promises->leaving.first != NULL && promises->leaving.first->sequence <= sequence)
        drop_promise(promises, promises->leaving.first);
}

/* The promises that were being written go back to the front of `kept`, because they are older than
 * all promises there. */
void quo_promises_on_commit_failed(struct quo_promises *promises)
{
    while (promises->leaving.last != NULL) {
        struct quo_promised *at = promises->leaving.last;
        unlink_promise(&promises->leaving, at);
        at->sequence = 0;
        QUO_QUEUE_PUSH(promises->kept.first, promises->kept.last, at);
    }
}

static void drop_partition_promises(struct quo_promises *promises, struct quo_promised *first,
                                    uint32_t partition)
{
    for (struct quo_promised *at = first, *next; at != NULL; at = next) {
        next = at->next;
        if (quo_get_u16(at->key) == partition)
            drop_promise(promises, at);
    }
}

void quo_promises_forget_partition(struct quo_promises *promises, uint32_t partition)
{
    drop_partition_promises(promises, promises->kept.first, partition);
    drop_partition_promises(promises, promises->leaving.first, partition);
}
