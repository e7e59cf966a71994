/* An item of the MOVING message, which reports a node's progress with one moving partition:
 *
 *   be16 partition | be32 epoch | u8 stage | be16 waits | be64 records
 *
 * Pure.
 */
#ifndef QUORATE_MOVING_H
#define QUORATE_MOVING_H

#include "quorate/cluster.h"

enum quo_moving_stage {
    QUO_MOVING_ADOPTED = 1,  /* the entry is on disk; staying and leaving replicas are done */
    QUO_MOVING_EMPTYING = 2, /* the new replica deletes its leftovers, and serves nothing */
    QUO_MOVING_FILLING = 3,  /* it serves requests, and copies the others' records */
    QUO_MOVING_READY = 4,    /* it has their records and their gate on disk */
};

struct quo_moving {
    uint16_t partition;
    uint32_t epoch; /* the epoch of the entry on disk */
    uint8_t stage;  /* enum quo_moving_stage */
    /* One bit for each replica that this node has not been found equal with under this entry, in
     * the order of quo_entry_list_all_replicas. The node itself and replicas that are gone have no
     * bit set. */
    uint16_t waits;
    uint64_t records; /* how many records the new replica has copied so far */
};

#define QUO_MOVING_SIZE 17u

/* Writes QUO_MOVING_SIZE bytes. */
void quo_moving_encode_progress(const struct quo_moving *item, uint8_t *out);
/* Reads the item at *at, which starts at 0, and advances *at. Returns false and changes nothing at
 * the end, where *at equals items.len, or if the bytes are malformed. */
bool quo_moving_decode_next_progress(struct quo_slice items, size_t *at, struct quo_moving *ret);

#endif
