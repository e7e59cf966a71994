#include "quorate/listen.h"

#include <errno.h>
#include <linux/filter.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <unistd.h>

#include "api/shared/map/names.h"
#include "api/shared/runtime/resolve.h"
#include "quorate/base.h"

#define BACKLOG 4096

/* Returns a bound socket, or -1 with errno. */
static int bind_one(const struct quo_address *address, bool shared)
{
    const int on = 1;
    int fd = socket(address->sa.ss_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0)
        return -1;
    if (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) == 0 &&
        (!shared || setsockopt(fd, SOL_SOCKET, SO_REUSEPORT, &on, sizeof on) == 0) &&
        bind(fd, (const struct sockaddr *)&address->sa, address->len) == 0)
        return fd;
    const int error = errno;
    close(fd);
    errno = error;
    return -1;
}

/* Whether nobody listens there: a shared bind alone would succeed beside another process. */
static bool is_free(const struct quo_address *address)
{
    int fd = bind_one(address, false);
    if (fd < 0)
        return false;
    close(fd);
    return true;
}

static in_port_t *port_of(struct quo_address *address)
{
    return address->sa.ss_family == AF_INET6
               ? &((struct sockaddr_in6 *)(void *)&address->sa)->sin6_port
               : &((struct sockaddr_in *)(void *)&address->sa)->sin_port;
}

/* The port that the kernel gave to `fd` is that of all other sockets, too. */
static uint16_t learn_port(int fd)
{
    struct quo_address address = {.len = sizeof address.sa};
    int failed = getsockname(fd, (struct sockaddr *)&address.sa, &address.len);
    QUO_INVARIANT(!failed);
    return ntohs(*port_of(&address));
}

/* Adds a socket to each loop's. Returns false, with errno, when the address cannot be had; some may
 * have been added then. */
static bool add_address(struct quo_address *address, uint32_t loops,
                        struct quo_listeners *listeners, uint16_t *port)
{
    for (uint32_t i = 0; i < loops; i++) {
        int fd = bind_one(address, loops > 1);
        if (fd < 0)
            return false;
        listeners[i].at[listeners[i].count++] = fd;
        *port = learn_port(fd);
        *port_of(address) = htons(*port);
        if (listen(fd, BACKLOG) != 0)
            return false;
    }
    return true;
}

/* A name may have addresses of other machines, or of a protocol that this one does not speak. */
static bool is_elsewhere(int error)
{
    return error == EADDRNOTAVAIL || error == EAFNOSUPPORT;
}

/* Returns false, with errno, when some address cannot be had, or none is of this machine. */
static bool add_all(struct quo_addresses *addresses, uint32_t loops,
                    struct quo_listeners *listeners, uint16_t *port)
{
    for (uint32_t i = 0; i < addresses->count; i++) {
        struct quo_address *address = &addresses->at[i];
        *port_of(address) = htons(*port);
        const bool free = is_free(address);
        if (!free && is_elsewhere(errno))
            continue;
        if (!free || !add_address(address, loops, listeners, port))
            return false;
    }
    return listeners[0].count > 0;
}

static void close_all(struct quo_listeners *listeners, uint32_t loops)
{
    for (uint32_t i = 0; i < loops; i++) {
        while (listeners[i].count > 0)
            close(listeners[i].at[--listeners[i].count]);
    }
}

enum quo_status quo_listen(const char *host, uint16_t port, uint32_t loops,
                           struct quo_listeners *ret_listeners, uint16_t *ret_port, char *why,
                           size_t why_size)
{
    QUO_REQUIRE(loops > 0 && loops <= QUO_LOOPS_MAX);
    struct quo_addresses addresses;
    struct quo_listeners listeners[QUO_LOOPS_MAX] = {0};
    const int error = quo_resolve(host, port, AI_PASSIVE, &addresses);
    if (error != 0) {
        snprintf(why, why_size, "%s port %u: %s", host, (unsigned)port,
                 error == EAI_SYSTEM ? strerror(errno) : gai_strerror(error));
        return QUO_UNAVAILABLE;
    }
    if (!add_all(&addresses, loops, listeners, &port)) {
        snprintf(why, why_size, "%s port %u: %s", host, (unsigned)port, strerror(errno));
        close_all(listeners, loops);
        return QUO_UNAVAILABLE;
    }
    memcpy(ret_listeners, listeners, loops * sizeof listeners[0]);
    *ret_port = port;
    return QUO_OK;
}

enum quo_status quo_listen_try(const char *host, char *why, size_t why_size)
{
    struct quo_listeners listeners = {0};
    struct quo_addresses addresses;
    const char *fault = quo_host_fault(host);
    uint16_t port = 0;
    int error = 0;

    if (fault == NULL) {
        error = quo_resolve(host, 0, AI_PASSIVE, &addresses);
        if (error != 0)
            fault = error == EAI_SYSTEM ? strerror(errno) : gai_strerror(error);
        else if (!add_all(&addresses, 1, &listeners, &port))
            fault = strerror(errno);
    }
    close_all(&listeners, 1);
    if (fault == NULL)
        return QUO_OK;
    snprintf(why, why_size, "\"%s\": %s", host, fault);
    return QUO_INVALID;
}

/* The system gives less than was asked for without an error. */
static bool limit_ahead(int fd, int bytes)
{
    const int half = bytes / 2; /* the kernel doubles it */
    int got = 0;
    socklen_t len = sizeof got;

    return setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &half, sizeof half) == 0 &&
           getsockopt(fd, SOL_SOCKET, SO_RCVBUF, &got, &len) == 0 && got >= 2 * half;
}

void quo_listeners_limit_ahead(const struct quo_listeners *listeners, int bytes)
{
    /* A limit cannot be taken back, so another socket shows first what the system allows. */
    const int trial = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    const bool is_allowed = trial >= 0 && limit_ahead(trial, bytes);

    if (trial >= 0)
        close(trial);
    /* Connections inherit it from the socket that listens. */
    for (uint32_t i = 0; is_allowed && i < listeners->count; i++)
        limit_ahead(listeners->at[i], bytes);
}

void quo_listener_ignore_newcomers(int fd)
{
    enum { TCP_FLAGS_AT = 13 };
    struct sock_filter drop_syn[] = {
        BPF_STMT(BPF_LD | BPF_B | BPF_ABS, TCP_FLAGS_AT),
        BPF_JUMP(BPF_JMP | BPF_JSET | BPF_K, TH_SYN, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, 0),
        BPF_STMT(BPF_RET | BPF_K, UINT32_MAX),
    };
    const struct sock_fprog program = {QUO_COUNT(drop_syn), drop_syn};

    /* Without the filter, only a connection in the very moment of the close is reset. */
    (void)setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof program);
}

bool quo_accept_exhausted(int error)
{
    return error == EMFILE || error == ENFILE || error == ENOBUFS || error == ENOMEM;
}
