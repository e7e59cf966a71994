#include "storage-node/server/holes.h"

#include "storage-node/server/internal.h"

const struct quo_lost *quo_holes_first_in_range(const struct quo_server *server,
                                                struct quo_slice lo, struct quo_slice hi)
{
    const struct quo_lost *first = NULL;
    for (const struct quo_lost *at = server->holes; at != NULL; at = at->next)
        if (quo_storage_key_compare(quo_hole_part_lo_key(at), hi) < 0 &&
            quo_storage_key_compare(lo, quo_hole_part_hi_key(at)) < 0 &&
            (first == NULL ||
             quo_storage_key_compare(quo_hole_part_lo_key(at), quo_hole_part_lo_key(first)) < 0))
            first = at;
    return first;
}

bool quo_holes_has_any_in_partition(const struct quo_server *server, uint32_t partition)
{
    uint8_t lo[2], hi[QUO_STORAGE_KEY_MAX + 1];
    if (server->holes == NULL)
        return false;
    quo_put_u16(lo, (uint16_t)partition);
    return quo_holes_first_in_range(server, quo_slice(lo, sizeof lo),
                                    quo_slice(hi, quo_partition_end_key(partition, hi))) != NULL;
}

bool quo_holes_may_answer_request(const struct quo_server *server,
                                  const struct quo_data_request *request,
                                  const struct quo_replica_view *view)
{
    for (const struct quo_lost *at = server->holes; at != NULL; at = at->next)
        if (quo_storage_key_compare(request->key, quo_hole_part_lo_key(at)) >= 0 &&
            quo_storage_key_compare(request->key, quo_hole_part_hi_key(at)) < 0 &&
            !quo_replica_may_answer_damaged_key(view, request->op, request->version, at->below))
            return false;
    return true;
}
