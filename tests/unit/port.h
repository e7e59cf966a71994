/* A port of this machine that stays the test's while nobody listens there. */
#ifndef QUORATE_TESTS_PORT_H
#define QUORATE_TESTS_PORT_H

#include <arpa/inet.h>
#include <sys/socket.h>

#include "tests/support/test.h"

/* Returns a socket that never listens: what does can be bound beside it, also again, and the kernel
 * gives its port to nobody until it is closed. */
static inline int port_hold(uint16_t *ret_port)
{
    const int on = 1, fd = socket(AF_INET, SOCK_STREAM, 0);
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t len = sizeof at;

    assert_true(fd >= 0);
    assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on), 0);
    assert_int_equal(bind(fd, (const struct sockaddr *)&at, sizeof at), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&at, &len), 0);
    *ret_port = ntohs(at.sin_port);
    return fd;
}

#endif
