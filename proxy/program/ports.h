/* Where the proxy awaits clients and other proxies. Threads: start-up only. */
#ifndef QUORATE_PROGRAM_PORTS_H
#define QUORATE_PROGRAM_PORTS_H

#include "proxy/program/common.h"
#include "quorate/program.h"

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
