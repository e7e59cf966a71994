#include "api/shared/map/io/map_memory.h"

#include <sys/mman.h>

/* The snapshot is followed by room for the longest text, plus one byte. */
#define TEXT_SIZE (QUO_MAP_FILE_MAX + 1u)
#define SNAPSHOT_SIZE (sizeof(struct quo_map_snapshot) + TEXT_SIZE)

static struct quo_map_snapshot *_Atomic kept_snapshot; /* Zeroed for reuse, or NULL. */
static struct quo_map *_Atomic kept_map;               /* Kept for the next copy, or NULL. */

/* Returns fresh zeroed pages, or NULL when out of memory. A map has room for 65,536 partitions (9
 * MB), but most have 1,024. calloc would clear all of it, stalling the event loop for 25 ms; the
 * kernel clears a page only when it is used. */
static void *allocate_zeroed_pages(size_t size)
{
    void *pages = mmap(NULL, size, PROT_READ | PROT_WRITE,
                       MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);

    return pages == MAP_FAILED ? NULL : pages;
}

/* Snapshots */

struct quo_map_snapshot *quo_map_memory_alloc(void)
{
    struct quo_map_snapshot *snapshot = atomic_exchange(&kept_snapshot, NULL);

    return snapshot != NULL ? snapshot : allocate_zeroed_pages(SNAPSHOT_SIZE);
}

struct quo_slice quo_map_memory_copy_text(struct quo_map_snapshot *snapshot, struct quo_slice text)
{
    const size_t len = QUO_MIN(text.len, TEXT_SIZE);

    memcpy(snapshot + 1, text.data, len);
    return quo_slice(snapshot + 1, len);
}

static void clear_map(struct quo_map *map)
{
    memset(map->nodes, 0, map->node_count * sizeof *map->nodes);
    memset(map->proxies, 0, map->proxy_count * sizeof *map->proxies);
    memset(map->namespaces, 0, map->namespace_count * sizeof *map->namespaces);
    memset(map->removed, 0, map->removed_count * sizeof *map->removed);
    /* A text that was refused may have filled a part of one more. */
    memset(map->closings.list, 0,
           QUO_MIN(map->closings.count + 1, QUO_CLOSINGS_MAX) * sizeof *map->closings.list);
    map->closings.count = 0;
    memset(map->entries, 0, map->partition_count * sizeof *map->entries);
    if (map->plan.id != 0)
        memset(map->wanted, 0, map->partition_count * sizeof *map->wanted);
    memset(map, 0, offsetof(struct quo_map, nodes));
}

void quo_map_memory_recycle(struct quo_map_snapshot *snapshot)
{
    clear_map(&snapshot->map);
    quo_map_memory_free(atomic_exchange(&kept_snapshot, snapshot));
}

void quo_map_memory_free(struct quo_map_snapshot *snapshot)
{
    if (snapshot != NULL)
        munmap(snapshot, SNAPSHOT_SIZE);
}

/* Maps to copy into */

struct quo_map *quo_map_new(void)
{
    struct quo_map *map = atomic_exchange(&kept_map, NULL);

    return map != NULL ? map : allocate_zeroed_pages(sizeof *map);
}

/* The next copy overwrites everything but `wanted`, which only maps with a plan have. */
void quo_map_free(struct quo_map *map)
{
    if (map == NULL)
        return;
    memset(map->wanted, 0, map->partition_count * sizeof *map->wanted);
    map = atomic_exchange(&kept_map, map);
    if (map != NULL)
        munmap(map, sizeof *map);
}
