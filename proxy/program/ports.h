/* Where the proxy listens, and how many clients it can serve. */
#ifndef QUORATE_PROGRAM_PORTS_H
#define QUORATE_PROGRAM_PORTS_H

#include <stdint.h>

#include "quorate/program.h"

struct quo_proxy_common;

/* How many clients a proxy can serve with the descriptors that it has. Pure. */

struct quo_places {
    uint64_t connections; /* of the proxy */
    uint32_t extras;      /* of each loop: connections beyond those, see QUO_HTTP_EXTRA_MAX */
    uint32_t lingering;   /* of each loop: sockets, see QUO_HTTP_LINGERING_MAX */
};

/* What the places of all loops may need, with so many connections. */
uint64_t quo_places_wanted(uint64_t connections, uint32_t loops);
/* Shares `descriptors` out. Where they are enough for `connections`, nothing is lowered. Even where
 * there is next to none each loop has a place of every kind. */
struct quo_places quo_places_share(uint64_t descriptors, uint64_t connections, uint32_t loops);

/* Where the proxy awaits clients and other proxies. Threads: start-up only. */

/* 0: nobody is awaited there. */
struct quo_proxy_ports {
    uint16_t plain, secure, peers;
};

/* Opens the listeners of every loop as the settings want them, and warns of what strangers could do
 * there. Fails the program if it cannot listen. */
struct quo_proxy_ports quo_proxy_listen(struct quo_proxy_common *common);

/* Fails the program for a setting with a host on which it cannot listen. */
void quo_proxy_check_hosts(const struct quo_program *program,
                           const struct quo_proxy_common *common);

#endif
