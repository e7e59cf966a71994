#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include "quorate/base.h"
#include "quorate/listen.h"
#include "tests/support/test.h"

static bool can_connect(uint16_t port)
{
    struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    bool connected = connect(fd, (struct sockaddr *)&address, sizeof address) == 0;

    close(fd);
    return connected;
}

static void close_all(const struct quo_listeners *listeners, uint32_t loops)
{
    for (uint32_t i = 0; i < loops; i++) {
        for (uint32_t k = 0; k < listeners[i].count; k++)
            close(listeners[i].at[k]);
    }
}

TEST(all_sockets_share_the_port)
{
    struct quo_listeners loops[3];
    uint16_t port = 0;
    char why[256] = "";

    assert_int_equal(quo_listen("127.0.0.1", 0, 3, loops, &port, why, sizeof why), QUO_OK);
    assert_int_not_equal(port, 0);
    for (size_t i = 0; i < QUO_COUNT(loops); i++) {
        struct sockaddr_in name;
        socklen_t len = sizeof name;

        assert_int_equal(loops[i].count, 1);
        assert_int_equal(getsockname(loops[i].at[0], (struct sockaddr *)&name, &len), 0);
        assert_int_equal(ntohs(name.sin_port), port);
    }
    assert_true(can_connect(port));
    close_all(loops, QUO_COUNT(loops));
    assert_false(can_connect(port));
}

TEST(a_port_in_use_is_refused_even_when_it_could_be_shared)
{
    struct quo_listeners first[2], second[2];
    uint16_t port = 0, other = 9;
    char why[256] = "", number[8];

    for (uint32_t count = 1; count <= 2; count++) {
        assert_int_equal(quo_listen("127.0.0.1", 0, count, first, &port, why, sizeof why), QUO_OK);
        assert_int_equal(quo_listen("127.0.0.1", port, 2, second, &other, why, sizeof why),
                         QUO_UNAVAILABLE);
        snprintf(number, sizeof number, "%u", port);
        assert_non_null(strstr(why, number));
        close_all(first, count);
        /* And free again. */
        assert_int_equal(quo_listen("127.0.0.1", port, 1, second, &other, why, sizeof why), QUO_OK);
        assert_int_equal(other, port);
        close_all(second, 1);
    }
}

TEST(a_host_that_is_not_here_is_refused)
{
    struct quo_listeners loops[1];
    uint16_t port = 0;
    char why[256] = "";

    assert_int_equal(quo_listen("192.0.2.1", 0, 1, loops, &port, why, sizeof why), QUO_UNAVAILABLE);
    assert_non_null(strstr(why, "192.0.2.1"));
    assert_int_equal(quo_listen("no such host", 0, 1, loops, &port, why, sizeof why),
                     QUO_UNAVAILABLE);
    assert_non_null(strstr(why, "no such host"));
    assert_int_equal(port, 0);
}

TEST(hosts_may_be_names)
{
    struct quo_listeners loops[2];
    uint16_t port = 0;
    char why[256];

    assert_int_equal(quo_listen("localhost", 0, 2, loops, &port, why, sizeof why), QUO_OK);
    assert_true(can_connect(port));
    assert_int_equal(loops[0].count, loops[1].count);
    close_all(loops, QUO_COUNT(loops));
}

static int option_of(int fd, int option)
{
    int value = -1;
    socklen_t len = sizeof value;

    assert_int_equal(getsockopt(fd, SOL_SOCKET, option, &value, &len), 0);
    return value;
}

/* The kernel raises the limit of who sends fast unless it is told not to. */
TEST(what_nobody_has_read_is_limited)
{
    enum { LIMIT = 128 * 1024, MUCH = 256 * 1024 };
    static uint8_t bytes[MUCH];
    struct quo_listeners listeners;
    struct sockaddr_in to = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    uint16_t port;
    char why[256];

    assert_int_equal(quo_listen("127.0.0.1", 0, 1, &listeners, &port, why, sizeof why), QUO_OK);
    quo_listeners_limit_ahead(&listeners, LIMIT);
    to.sin_port = htons(port);
    const int client = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(connect(client, (struct sockaddr *)&to, sizeof to), 0);
    const int server = accept(listeners.at[0], NULL, NULL);
    assert_true(server >= 0);
    for (int i = 0; i < 1000; i++) {
        (void)send(client, bytes, sizeof bytes, MSG_DONTWAIT);
        (void)recv(server, bytes, sizeof bytes, MSG_DONTWAIT);
    }
    assert_int_equal(option_of(server, SO_RCVBUF), LIMIT);
    close(client);
    close(server);
    /* No system allows so much. */
    quo_listeners_limit_ahead(&listeners, INT32_MAX);
    assert_int_equal(option_of(listeners.at[0], SO_RCVBUF), LIMIT);
    close_all(&listeners, 1);
}

/* accept(2): on Linux it also returns errors of the network that were waiting on a connection. */
TEST(only_want_stops_accepting)
{
    static const int harmless[] = {EAGAIN,      ECONNABORTED, EINTR,        EPROTO,      ENETDOWN,
                                   ENOPROTOOPT, EHOSTDOWN,    EHOSTUNREACH, ENETUNREACH, EPERM};
    static const int wants[] = {EMFILE, ENFILE, ENOBUFS, ENOMEM};
    for (size_t i = 0; i < QUO_COUNT(harmless); i++)
        assert_false(quo_accept_exhausted(harmless[i]));
    for (size_t i = 0; i < QUO_COUNT(wants); i++)
        assert_true(quo_accept_exhausted(wants[i]));
}
