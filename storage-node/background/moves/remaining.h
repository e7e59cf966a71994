/* Tracks the namespaces in which an old replica has records of a partition. Every namespace and
 * collection has its own key range, and most are empty, so asking each for a page would cost ten
 * requests for every useful one. Pure. */
#ifndef QUORATE_NODE_BACKGROUND_REMAINING_H
#define QUORATE_NODE_BACKGROUND_REMAINING_H

#include "quorate/rpc.h"

#define QUO_REMAINING_MAX 16u /* namespaces known at once; further ones are asked for later */

/* The namespaces are in storage key order. A zeroed struct knows none yet. */
struct quo_remaining {
    uint32_t ids[QUO_REMAINING_MAX]; /* as in storage keys */
    uint32_t count, next;            /* the number of ids, and the index of the next to return */
    uint32_t past;                   /* all namespaces below this id are known */
    bool whole;                      /* there are no further namespaces */
};

/* Takes the next namespace. Returns false when none is known. */
bool quo_remaining_next(struct quo_remaining *remaining, uint32_t *ret_id);
/* Returns the storage key, written to `out`, after which the next LEAF request continues. It is
 * empty for the first request. */
struct quo_slice quo_remaining_after(const struct quo_remaining *remaining, uint32_t partition,
                                     uint8_t out[QUO_STORAGE_KEY_PREFIX]);
/* Takes the reply to that request, after all known namespaces have been returned. Returns false and
 * changes nothing if the reply does not match the request. */
bool quo_remaining_learn(struct quo_remaining *remaining, uint32_t partition,
                         const struct quo_msg_leaf_keys *answer);

#endif
