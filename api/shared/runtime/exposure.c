/* Finds listeners that other machines can reach, and files that anybody can read. */
#include "quorate/exposure.h"

#include <arpa/inet.h>
#include <netdb.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include "api/shared/runtime/resolve.h"
#include "quorate/base.h"
#include "quorate/log.h"

union address {
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
};

static bool is_loopback(const union address *address)
{
    const struct in6_addr *v6 = &address->v6.sin6_addr;

    if (address->any.sa_family == AF_INET)
        return ntohl(address->v4.sin_addr.s_addr) >> 24 == IN_LOOPBACKNET;
    return IN6_IS_ADDR_LOOPBACK(v6) ||
           (IN6_IS_ADDR_V4MAPPED(v6) && v6->s6_addr[12] == IN_LOOPBACKNET);
}

bool quo_listeners_are_public(const struct quo_listeners *listeners)
{
    for (uint32_t i = 0; i < listeners->count; i++) {
        union address address = {.v6 = {0}};
        socklen_t len = sizeof address;

        if (getsockname(listeners->at[i], &address.any, &len) != 0 || !is_loopback(&address))
            return true;
    }
    return false;
}

bool quo_host_is_public(const char *host)
{
    struct quo_addresses found;

    if (quo_resolve(host, 0, AI_PASSIVE, &found) != 0)
        return false;
    for (uint32_t i = 0; i < found.count; i++) {
        union address address;

        memcpy(&address, &found.at[i].sa, sizeof address);
        if (!is_loopback(&address))
            return true;
    }
    return false;
}

void quo_warn_if_world_readable(const char *path, const char *what)
{
    char quoted[1024];
    struct stat info;

    if (path[0] == '\0' || stat(path, &info) != 0 || (info.st_mode & S_IROTH) == 0)
        return;
    quo_log(QUO_LOG_WARN, "file.readable",
            "file=%s why=\"every user of this machine can read %s\" "
            "do=\"give it to the service's group and hide it from others: "
            "chgrp quorate FILE && chmod g+r,o= FILE\"",
            quo_log_quote(quo_slice_of(path), quoted, sizeof quoted), what);
}
