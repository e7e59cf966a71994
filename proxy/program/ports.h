/* Decides where the proxy listens, and how many clients it can serve. */
#ifndef QUORATE_PROGRAM_PORTS_H
#define QUORATE_PROGRAM_PORTS_H

#include <stdint.h>

#include "quorate/program.h"

struct quo_proxy_common;

/* Dividing the file descriptors among clients. Pure. */

struct quo_places {
    uint64_t connections; /* For the whole proxy. */
    uint32_t extras;      /* Additional connections per loop; see QUO_HTTP_EXTRA_MAX. */
    uint32_t lingering;   /* Lingering sockets per loop; see QUO_HTTP_LINGERING_MAX. */
};

/* Returns how many descriptors all loops may need for this number of connections. */
uint64_t quo_ports_count_needed_fds(uint64_t connections, uint32_t loops);
/* Divides up `descriptors`, and lowers `connections` only if there are too few. Each loop always
 * gets at least one place of every kind. */
struct quo_places quo_ports_budget_fds(uint64_t descriptors, uint64_t connections, uint32_t loops);

/* Listening for clients and other proxies. Threads: start-up only. */

/* A port is 0 if the proxy does not listen on it. */
struct quo_proxy_ports {
    uint16_t plain, secure, peers;
};

/* Opens every loop's listeners according to the settings, and warns of unprotected ports. Ends the
 * program if it cannot listen, or if the settings have not chosen such a port. */
struct quo_proxy_ports quo_proxy_listen(struct quo_proxy_common *common);

/* Ends the program if a setting names a host on which it cannot listen, or on which it would
 * be unprotected although the settings have not chosen that. */
void quo_proxy_check_listen_hosts(const struct quo_program *program,
                                  const struct quo_proxy_common *common);

#endif
