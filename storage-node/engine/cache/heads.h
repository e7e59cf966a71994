/* A head is the first records of one timeline or counter: the newest entries, or the slots. It is
 * cached as one value, so that a page costs a lookup instead of a seek in each of the engine's
 * sorted runs. store_cached.c decides for how long a head is valid.
 *
 * As bytes: the entries as a range holds them | u8 whether more follow
 *
 * Pure, except that ranges allocate.
 */
#ifndef QUORATE_NODE_CACHE_HEADS_H
#define QUORATE_NODE_CACHE_HEADS_H

#include "quorate/store.h"
#include "storage-node/engine/cache/cache.h"

/* Returns the prefix that names the head to which this key of DATA may belong, or an empty slice.
 */
struct quo_slice quo_head_name_of_key(struct quo_slice key);
/* Returns the name of the head that could answer this range, or an empty slice. */
struct quo_slice quo_head_name_of_range(const struct quo_range *range);

/* Fills the range as an engine would. Returns false, and leaves it empty, if the head ends too
 * early. */
bool quo_head_fill_range(struct quo_slice head, struct quo_range *range);

/* Extends `head`, which is empty if there is none yet, by a range that was read from the same
 * state. Returns the result in `out`, or an empty slice if the range adds nothing to it. */
struct quo_slice quo_head_extend(struct quo_slice head, const struct quo_range *range,
                                 uint8_t out[QUO_CACHE_VALUE_MAX]);

#endif
