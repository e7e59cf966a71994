/* Sockets that listen. */
#ifndef QUORATE_LISTEN_H
#define QUORATE_LISTEN_H

#include <stddef.h>
#include <stdint.h>

#include "quorate/limits.h"
#include "quorate/status.h"

/* Where one event loop listens: a socket for each address of a host. */
struct quo_listeners {
    uint32_t count; /* 0: nowhere */
    int at[QUO_ADDRESSES_MAX];
};

/* Listens on all addresses that `host` has on this machine, for `loops` event loops (1 to
 * QUO_LOOPS_MAX), over which the kernel spreads connections. `port` 0: the kernel chooses, see
 * *ret_port. Returns QUO_OK with *ret_listeners of each loop; QUO_UNAVAILABLE with "host port
 * number: what" in why (NUL-terminated, cut to fit) when the host has no address here or one of
 * them cannot be had, also when another process listens there in the same shared manner. Threads:
 * start-up only, since a name may have to be looked up. */
enum quo_status quo_listen(const char *host, uint16_t port, uint32_t loops,
                           struct quo_listeners *ret_listeners, uint16_t *ret_port, char *why,
                           size_t why_size);

/* Whether somebody could listen on the host: it is one, and has an address on this machine. Returns
 * QUO_OK, or QUO_INVALID with what is wrong in `why`. Threads: start-up only, likewise. */
enum quo_status quo_listen_try(const char *host, char *why, size_t why_size);

/* Limits how many bytes of each connection the kernel keeps until they are read. Without this, it
 * may keep tens of MiB of a client that sends fast. Nothing changes where the system does not allow
 * so high a limit (net.core.rmem_max), because a lower one would slow down clients that are far
 * away. */
void quo_listeners_limit_ahead(const struct quo_listeners *listeners, int bytes);

/* Makes a listening socket ignore further attempts to connect, so that its queue can be emptied.
 * Their clients try again, and are refused once it is closed. Threads: any. */
void quo_listener_ignore_newcomers(int fd);

/* Whether accepting failed with this errno for want of descriptors or memory: the listener then
 * stays readable, and trying again at once only burns time. All other errors are those of one
 * connection that went while it waited. Threads: any. */
bool quo_accept_exhausted(int error);

#endif
