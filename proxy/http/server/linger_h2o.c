/* This file closes connections in stages (RFC 9112 section 9.6). Closing while the client is still
 * sending makes it lose what it has not yet read, including the response that says why. So the
 * proxy shuts down its sending side, and discards what arrives until the client closes too. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "proxy/http/server/server_h2o.h"

/* The longest time without a byte from the client, normally and while the proxy stops. */
#define SILENCE_US 2000000u
#define SILENCE_STOPPING_US 500000u
#define TAKEN_AT_ONCE (4u * 1024 * 1024) /* The bytes to discard before others get a turn. */

struct closing_socket {
    struct quo_http *http;
    h2o_linklist_t link; /* In http->server->lingering, oldest first. */
    h2o_socket_t *socket;
    uint64_t begun_us, heard_us;
};

static void close_lingering_socket(struct closing_socket *ending)
{
    struct quo_http *http = ending->http;

    h2o_linklist_unlink(&ending->link);
    http->server->lingering_count--;
    h2o_socket_close(ending->socket);
    free(ending);
}

static void discard_incoming_bytes(h2o_socket_t *socket, const char *err)
{
    struct closing_socket *ending = socket->data;
    const int fd = h2o_socket_get_fd(socket);
    ssize_t len = 0;

    (void)err;
    ending->heard_us = quo_mono_us(ending->http->env);
    /* On a TCP socket, MSG_TRUNC drops the bytes instead of copying them. */
    for (size_t taken = 0; taken < TAKEN_AT_ONCE; taken += (size_t)len) {
        len = recv(fd, NULL, TAKEN_AT_ONCE, MSG_TRUNC | MSG_DONTWAIT);
        if (len <= 0)
            break;
    }
    if (len == 0 || (len < 0 && errno != EAGAIN && errno != EINTR))
        close_lingering_socket(ending);
}

void quo_connection_prepare_linger(struct quo_connection *connection)
{
    if (connection->kept_fd < 0 &&
        connection->http->server->lingering_count < connection->http->options.lingering_max)
        connection->kept_fd = fcntl(h2o_socket_get_fd(connection->socket), F_DUPFD_CLOEXEC, 0);
}

void quo_connection_close_with_linger(struct quo_connection *connection)
{
    quo_connection_prepare_linger(connection);
    h2o_socket_close(connection->socket);
}

void quo_linger_begin_close(struct quo_http *http, int fd)
{
    struct closing_socket *ending = h2o_mem_alloc(sizeof *ending);

    shutdown(fd, SHUT_WR);
    ending->http = http;
    ending->begun_us = ending->heard_us = quo_mono_us(http->env);
    ending->socket = h2o_evloop_socket_create(quo_loop_native(http->options.loop), fd,
                                              H2O_SOCKET_FLAG_DONT_READ);
    ending->socket->data = ending;
    ending->link = (h2o_linklist_t){NULL, NULL};
    h2o_linklist_insert(&http->server->lingering, &ending->link);
    http->server->lingering_count++;
    h2o_socket_read_start(ending->socket, discard_incoming_bytes);
}

void quo_linger_close_expired(struct quo_http *http, uint64_t now_us)
{
    const uint64_t silence_us = http->draining ? SILENCE_STOPPING_US : SILENCE_US;
    const uint64_t whole_us = (uint64_t)http->options.request_timeout_ms * 1000;
    h2o_linklist_t *at = http->server->lingering.next;

    while (at != &http->server->lingering) {
        struct closing_socket *ending = QUO_CONTAINER_OF(at, struct closing_socket, link);

        at = at->next;
        if (now_us - ending->heard_us >= silence_us || now_us - ending->begun_us >= whole_us)
            close_lingering_socket(ending);
    }
}
