/* A hole is a range of keys in which this replica has lost data with a damaged block. Until it is
 * healed, the replica has no vote on those keys, unless its record is newer than everything that
 * was lost (replica/heal.h). */
#ifndef QUORATE_NODE_SERVER_HOLES_H
#define QUORATE_NODE_SERVER_HOLES_H

#include "quorate/limits.h"
#include "quorate/version.h"
#include "storage-node/replica/replica.h"

struct quo_data_request;
struct quo_server;

/* Part of a hole, within one partition or over several. */
struct quo_lost {
    struct quo_lost *next;
    uint64_t id; /* the store's id for the hole */
    struct quo_version below;
    uint64_t heal_us;                    /* the earliest time for healing */
    uint8_t lo[QUO_STORAGE_KEY_MAX + 1]; /* advances as the hole is healed */
    uint8_t hi[QUO_STORAGE_KEY_MAX + 1];
    size_t lo_len, hi_len;
};

static inline struct quo_slice quo_hole_part_lo_key(const struct quo_lost *lost)
{
    return quo_slice(lost->lo, lost->lo_len);
}

static inline struct quo_slice quo_hole_part_hi_key(const struct quo_lost *lost)
{
    return quo_slice(lost->hi, lost->hi_len);
}

/* Returns whether the replica may judge the request despite its holes, given the key's view. */
bool quo_holes_may_answer_request(const struct quo_server *server,
                                  const struct quo_data_request *request,
                                  const struct quo_replica_view *view);
/* Returns the hole with the lowest start that overlaps [lo, hi), or NULL. */
const struct quo_lost *quo_holes_first_in_range(const struct quo_server *server,
                                                struct quo_slice lo, struct quo_slice hi);
bool quo_holes_has_any_in_partition(const struct quo_server *server, uint32_t partition);

#endif
