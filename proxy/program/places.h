/* How many clients a proxy can serve with the descriptors that it has. Pure. */
#ifndef QUORATE_PROGRAM_PLACES_H
#define QUORATE_PROGRAM_PLACES_H

#include <stdint.h>

struct quo_places {
    uint64_t connections; /* of the proxy */
    uint32_t extras;      /* of each loop: connections beyond those, see QUO_HTTP_EXTRA_MAX */
    uint32_t lingering;   /* likewise: sockets, see QUO_HTTP_LINGERING_MAX */
};

/* What the places of all loops may need, with so many connections. */
uint64_t quo_places_wanted(uint64_t connections, uint32_t loops);
/* Shares `descriptors` out. Where they are enough for `connections`, nothing is lowered. Even where
 * there is next to none each loop has a place of every kind. */
struct quo_places quo_places_share(uint64_t descriptors, uint64_t connections, uint32_t loops);

#endif
