/* Shares parsed maps between threads, as snapshots with a count of references. */
#include "quorate/map_snapshot.h"

#include <stdio.h>
#include <stdlib.h>

#include "api/shared/map/io/map_memory.h"
#include "api/shared/runtime/read_file.h"
#include "quorate/map_file.h"

enum quo_status quo_map_snapshot_parse(struct quo_slice text, struct quo_map_snapshot **ret,
                                       char *why, size_t why_size)
{
    const char *trouble; /* Ignored here, because the parser reports it too. */
    struct quo_map_snapshot *snapshot = quo_map_memory_alloc();

    if (snapshot == NULL) {
        snprintf(why, why_size, "out of memory");
        return QUO_NO_MEMORY;
    }
    snapshot->text = quo_map_memory_copy_text(snapshot, quo_text_of_file(text, &trouble));
    const enum quo_status status = quo_map_parse(snapshot->text, &snapshot->map, why, why_size);
    if (status != QUO_OK) {
        quo_map_memory_free(snapshot);
        return status;
    }
    atomic_init(&snapshot->holders, 1);
    *ret = snapshot;
    return QUO_OK;
}

enum quo_status quo_map_snapshot_read_file(const char *path, struct quo_map_snapshot **ret,
                                           char *why, size_t why_size)
{
    char reason[512], *text = NULL;
    size_t len = 0;
    enum quo_status status = quo_map_read_file_text(path, &text, &len, why, why_size);

    if (status != QUO_OK)
        return status;
    status = quo_map_snapshot_parse(quo_slice(text, len), ret, reason, sizeof reason);
    if (status != QUO_OK)
        snprintf(why, why_size, "%s: %s", path, reason);
    free(text);
    return status;
}

struct quo_map_snapshot *quo_map_snapshot_acquire(struct quo_map_snapshot *snapshot)
{
    atomic_fetch_add_explicit(&snapshot->holders, 1, memory_order_relaxed);
    return snapshot;
}

void quo_map_snapshot_release(struct quo_map_snapshot *snapshot)
{
    if (snapshot == NULL ||
        atomic_fetch_sub_explicit(&snapshot->holders, 1, memory_order_acq_rel) > 1)
        return;
    quo_map_memory_recycle(snapshot);
}

struct quo_map *quo_map_snapshot_copy_map(const struct quo_map_snapshot *snapshot)
{
    struct quo_map *map = quo_map_new();

    if (map != NULL)
        quo_map_copy(map, &snapshot->map);
    return map;
}

void quo_map_snapshot_adopt_newer(struct quo_map *map, struct quo_map_snapshot **current,
                                  struct quo_map_snapshot *newer)
{
    quo_map_adopt_newer(map, &newer->map);
    quo_map_snapshot_acquire(newer);
    quo_map_snapshot_release(*current);
    *current = newer;
}

/* A map that was posted but not yet taken is replaced; its task is still queued. */
void quo_map_inbox_post(struct quo_map_inbox *inbox, struct quo_map_snapshot *snapshot)
{
    struct quo_map_snapshot *before = atomic_exchange(&inbox->next, snapshot);

    if (before != NULL)
        quo_map_snapshot_release(before);
    else
        inbox->mailbox->ops->post(inbox->mailbox, &inbox->task);
}

struct quo_map_snapshot *quo_map_inbox_take(struct quo_map_inbox *inbox)
{
    return atomic_exchange(&inbox->next, NULL);
}
