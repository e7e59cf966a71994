/* A session remembers which nodes have confirmed its weak versions, so that it can do without the
 * other nodes (api/protocol/tokens.md, "Holders"). */
#ifndef QUORATE_HOLDERS_H
#define QUORATE_HOLDERS_H

#include "quorate/base.h"

#define QUO_HOLDER_BITS 48u /* In a larger cluster, several nodes share a bit. */

struct quo_holders {
    /* The bits are valid under this digest of all replica sets. If it is 0, any node may count. */
    uint32_t layout;
    uint64_t nodes;
};

#define QUO_HOLDERS_UNKNOWN ((struct quo_holders){0, 0})

static inline struct quo_holders quo_holders_join(struct quo_holders a, struct quo_holders b)
{
    return a.layout == b.layout ? (struct quo_holders){a.layout, a.nodes | b.nodes}
                                : QUO_HOLDERS_UNKNOWN;
}

#endif
