/* Keeps the load generator's connections, sends their requests and reads the answers. */
#include <arpa/inet.h>
#include <err.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <nghttp2/nghttp2.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "client.h"

#define BUFFER_SIZE (1u << 18)
#define WINDOW (1 << 30) /* bytes that may come before we say that we have taken them */

struct buffer {
    size_t size;
    uint8_t bytes[BUFFER_SIZE];
};

struct link {
    const struct dialect *dialect;
    const unsigned *ports;
    size_t port_count, first, breaks;
    struct client *clients;
    size_t count;
    int fd; /* -1: the next request connects */
    bool is_blocked;
    nghttp2_session *session;
    struct buffer in, out;
};

static int poller = -1;

static void drop_bytes(struct buffer *buffer, size_t size)
{
    buffer->size -= size;
    memmove(buffer->bytes, buffer->bytes + size, buffer->size);
}

static void watch_socket(struct link *link, int how)
{
    struct epoll_event event = {EPOLLIN | (link->is_blocked ? EPOLLOUT : 0), {.ptr = link}};

    if (epoll_ctl(poller, how, link->fd, &event) != 0)
        err(2, "epoll_ctl");
}

/* HTTP/2 */

static ssize_t read_body(nghttp2_session *session, int32_t id, uint8_t *out, size_t room,
                         uint32_t *flags, nghttp2_data_source *source, void *context)
{
    struct client *client = source->ptr;
    const size_t left = client->body_size - client->body_sent, size = left < room ? left : room;

    (void)session, (void)id, (void)context;
    memcpy(out, client->body + client->body_sent, size);
    client->body_sent += size;
    *flags |= size == left ? NGHTTP2_DATA_FLAG_EOF : 0;
    return (ssize_t)size;
}

static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name,
                     size_t name_size, const uint8_t *value, size_t size, uint8_t flags,
                     void *context)
{
    struct client *client = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);

    (void)name_size, (void)size, (void)flags, (void)context;
    if (strcmp((const char *)name, ":status") == 0)
        client->status = (int)strtol((const char *)value, NULL, 10);
    else if (strcmp((const char *)name, "grpc-status") == 0)
        client->grpc_status = (int)strtol((const char *)value, NULL, 10);
    else if (strcmp((const char *)name, "etag") == 0)
        snprintf(client->tag, sizeof client->tag, "%s", value);
    else if (strcmp((const char *)name, "session-token") == 0)
        snprintf(client->session_token, sizeof client->session_token, "%s", value);
    return 0;
}

static int on_data(nghttp2_session *session, uint8_t flags, int32_t id, const uint8_t *bytes,
                   size_t size, void *context)
{
    struct client *client = nghttp2_session_get_stream_user_data(session, id);

    (void)flags, (void)context;
    if (size > sizeof client->reply - client->reply_size)
        errx(1, "an answer has more than %zu bytes", sizeof client->reply);
    memcpy(client->reply + client->reply_size, bytes, size);
    client->reply_size += size;
    return 0;
}

static int on_stream_close(nghttp2_session *session, int32_t id, uint32_t error, void *context)
{
    struct client *client = nghttp2_session_get_stream_user_data(session, id);

    (void)error, (void)context;
    client->link->dialect->take(client, (struct bytes){client->reply, client->reply_size});
    return 0;
}

static void begin_session(struct link *link)
{
    const nghttp2_settings_entry window = {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, WINDOW};
    nghttp2_session_callbacks *callbacks;

    if (nghttp2_session_callbacks_new(&callbacks) != 0)
        errx(2, "memory");
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_stream_close);
    if (nghttp2_session_client_new(&link->session, callbacks, link) != 0 ||
        nghttp2_submit_settings(link->session, NGHTTP2_FLAG_NONE, &window, 1) != 0 ||
        nghttp2_session_set_local_window_size(link->session, NGHTTP2_FLAG_NONE, 0, WINDOW) != 0)
        errx(2, "memory");
    nghttp2_session_callbacks_del(callbacks);
}

/* Connections */

/* A connection that is refused shows when it is first used. */
static void connect_if_needed(struct link *link)
{
    const struct sockaddr_in address = {
        .sin_family = AF_INET,
        .sin_port = htons((uint16_t)link->ports[(link->first + link->breaks) % link->port_count]),
        .sin_addr.s_addr = htonl(INADDR_LOOPBACK),
    };
    const int on = 1;

    if (link->fd >= 0)
        return;
    link->fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
    if (link->fd < 0 || setsockopt(link->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on) != 0)
        err(2, "socket");
    (void)connect(link->fd, (const struct sockaddr *)&address, sizeof address);
    link->is_blocked = false;
    watch_socket(link, EPOLL_CTL_ADD);
    if (link->dialect->is_http2)
        begin_session(link);
}

struct link *link_new(const struct dialect *dialect, const unsigned *ports, size_t port_count,
                      size_t first, struct client *clients, size_t count)
{
    struct link *link = calloc(1, sizeof *link);

    if (poller < 0)
        poller = epoll_create1(0);
    if (link == NULL || poller < 0)
        err(2, "start");
    link->dialect = dialect;
    link->ports = ports;
    link->port_count = port_count;
    link->first = first;
    link->clients = clients;
    link->count = count;
    link->fd = -1;
    for (size_t i = 0; i < count; i++)
        clients[i].link = link;
    return link;
}

bool link_is_open(const struct link *link)
{
    return link->fd >= 0;
}

void link_break(struct link *link)
{
    close(link->fd);
    nghttp2_session_del(link->session);
    link->session = NULL;
    link->fd = -1;
    link->breaks++;
    link->in.size = link->out.size = 0;
    for (size_t i = 0; i < link->count; i++) {
        if (link->clients[i].is_busy)
            client_answered(&link->clients[i], OUTCOME_FAILED, (struct bytes){NULL, 0});
    }
}

void link_send(struct link *link, const void *bytes, size_t size)
{
    connect_if_needed(link);
    if (size > BUFFER_SIZE - link->out.size)
        errx(1, "more than %u bytes are unsent: use fewer clients", BUFFER_SIZE);
    memcpy(link->out.bytes + link->out.size, bytes, size);
    link->out.size += size;
}

static nghttp2_nv header_of(const char *name, const char *value)
{
    return (nghttp2_nv){(uint8_t *)(uintptr_t)name, (uint8_t *)(uintptr_t)value, strlen(name),
                        strlen(value), NGHTTP2_NV_FLAG_NONE};
}

void link_request(struct client *client, const char *const *headers)
{
    const nghttp2_data_provider body = {.source.ptr = client, .read_callback = read_body};
    nghttp2_nv all[10] = {header_of(":scheme", "http"), header_of(":authority", "x")};
    size_t count = 2;

    for (; *headers != NULL; headers += 2)
        all[count++] = header_of(headers[0], headers[1]);
    client->body_sent = client->reply_size = 0;
    client->status = client->grpc_status = -1;
    connect_if_needed(client->link);
    /* A server that is going away takes no more requests. */
    if (nghttp2_submit_request(client->link->session, NULL, all, count,
                               client->body_size > 0 ? &body : NULL, client) < 0)
        client_answered(client, OUTCOME_FAILED, (struct bytes){NULL, 0});
}

void link_flush(struct link *link)
{
    const uint8_t *frame;
    ssize_t size;

    while (link->session != NULL && (size = nghttp2_session_mem_send(link->session, &frame)) > 0)
        link_send(link, frame, (size_t)size);
    if (link->out.size == 0)
        return;
    size = send(link->fd, link->out.bytes, link->out.size, MSG_NOSIGNAL);
    if (size < 0 && errno != EAGAIN) {
        link_break(link);
        return;
    }
    drop_bytes(&link->out, size > 0 ? (size_t)size : 0);
    if (link->is_blocked != (link->out.size > 0)) {
        link->is_blocked = link->out.size > 0;
        watch_socket(link, EPOLL_CTL_MOD);
    }
}

/* Returns false if the link has broken. */
static bool receive_answers(struct link *link)
{
    struct buffer *in = &link->in;
    const ssize_t got = recv(link->fd, in->bytes + in->size, BUFFER_SIZE - in->size, 0);

    if (got <= 0)
        return got < 0 && errno == EAGAIN;
    if (link->session != NULL)
        return nghttp2_session_mem_recv(link->session, in->bytes, (size_t)got) >= 0;
    in->size += (size_t)got;
    drop_bytes(in, link->dialect->take(link->clients, (struct bytes){in->bytes, in->size}));
    return true;
}

void links_serve(int milliseconds)
{
    struct epoll_event events[256];
    const int count = epoll_wait(poller, events, sizeof events / sizeof *events, milliseconds);

    for (int i = 0; i < count; i++) {
        struct link *link = events[i].data.ptr;
        if ((events[i].events & ~(uint32_t)EPOLLOUT) != 0 && !receive_answers(link))
            link_break(link);
        else
            link_flush(link);
    }
}
