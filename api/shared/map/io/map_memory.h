/*
 * Memory for cluster maps. Each has room for the largest map, and mostly uses a hundredth of it.
 *
 * During a plan, every event loop receives map after map while requests wait, and most of that time
 * would go to the kernel supplying cleared pages. So one snapshot and one map are kept for reuse.
 * Any thread may call these functions.
 */
#ifndef QUORATE_API_MAP_MEMORY_H
#define QUORATE_API_MAP_MEMORY_H

#include "quorate/map_snapshot.h"

/* Returns zeroed memory for quo_map_parse; NULL when there is none. */
struct quo_map_snapshot *quo_map_memory_alloc(void);
/*
 * Copies the text into the snapshot's memory. A text that is too long is cut one byte over the
 * limit, so that quo_map_parse still refuses it.
 */
struct quo_slice quo_map_memory_copy_text(struct quo_map_snapshot *snapshot, struct quo_slice text);
/* Keeps the memory for reuse. Requires that the map was fully parsed and not changed since, because
 * everything beyond its counts is assumed to be zero. */
void quo_map_memory_recycle(struct quo_map_snapshot *snapshot);
/* Frees the memory. Use this for a map that was not fully parsed. */
void quo_map_memory_free(struct quo_map_snapshot *snapshot);

#endif
