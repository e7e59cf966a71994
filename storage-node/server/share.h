/* A record's share is its contribution to its partition's hash trees and count of deletes to
 * collect. A write computes the old and the new share, because only then are both records at
 * hand. */
#ifndef QUORATE_NODE_SERVER_SHARE_H
#define QUORATE_NODE_SERVER_SHARE_H

#include "quorate/base.h"

struct quo_share {
    uint64_t hash;    /* its hash in the tree; 0 if there is no record */
    uint64_t gone_ms; /* quo_floors_gone_ms() of the record */
    uint64_t free_ms; /* when its bytes stop counting towards a quota; UINT64_MAX: never */
    uint32_t bytes;   /* of the key and of the record as it was given; 0 for what is deleted */
};
#define QUO_SHARE_NONE ((struct quo_share){.hash = 0, .gone_ms = UINT64_MAX})

/* Returns a record's share, or QUO_SHARE_NONE if `record` is empty. The first
 * QUO_RECORD_EXPIRY_HEAD bytes are enough. */
struct quo_share quo_record_tree_and_usage_share(struct quo_slice key, struct quo_slice record);

#endif
