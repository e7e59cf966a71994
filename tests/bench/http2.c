/* quorate-bench-http2: a closed loop over HTTP/2, as clients of gRPC use it. Each stream sends its
 * next request when it has the answer. h2load would send one body again and again, and does not
 * look at the status of gRPC, which comes behind the answer.
 *
 * Requests come from a file (requests.h) and are chosen by chance. Each is the text of an HTTP/1.1
 * request, and goes out as what HTTP/2 makes of it. Prints one line of JSON.
 */
#include <argp.h>
#include <arpa/inet.h>
#include <ctype.h>
#include <err.h>
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <nghttp2/nghttp2.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "number.h"
#include "requests.h"
#include "samples.h"

#define HEADERS_MAX 16
#define UNSENT_MAX (32 * 1024) /* as the write buffer of gRPC for Go, which etcd's client uses */
#define WINDOW (1 << 30)       /* bytes that may come before we say that we have taken them */

static struct {
    unsigned port, connections, streams, seconds;
    const char *requests;
} options = {.connections = 64, .streams = 1, .seconds = 1};

/* A request as HTTP/2 has it. Everything points into the bytes of the file. */
struct prepared {
    nghttp2_nv headers[HEADERS_MAX];
    size_t header_count;
    const uint8_t *body;
    size_t body_size;
};

struct connection {
    int fd;
    nghttp2_session *session;
    bool blocked;
    uint8_t unsent[UNSENT_MAX];
    size_t unsent_size;
};

struct stream {
    struct connection *connection;
    const struct prepared *request;
    size_t sent; /* of its body */
    uint64_t since;
    bool is_good; /* as far as the headers tell */
};

static struct {
    struct prepared *requests;
    size_t request_count;
    struct connection *connections;
    struct stream *streams;
    struct samples samples;
    size_t answered, refused, under_way;
    uint64_t end, chance;
    int epoll;
} load;

static void add_header(struct prepared *request, char *name, size_t name_size, char *value,
                       size_t value_size)
{
    if (request->header_count == HEADERS_MAX) {
        errx(2, "a request has more than %d headers", HEADERS_MAX);
    }
    for (size_t i = 0; i < name_size; i++) {
        name[i] = (char)tolower((unsigned char)name[i]);
    }
    request->headers[request->header_count++] = (nghttp2_nv){
        .name = (uint8_t *)name,
        .namelen = name_size,
        .value = (uint8_t *)value,
        .valuelen = value_size,
        .flags = NGHTTP2_NV_FLAG_NO_COPY_NAME | NGHTTP2_NV_FLAG_NO_COPY_VALUE,
    };
}

static void add_pseudo_header(struct prepared *request, const char *name, const char *value,
                              size_t value_size)
{
    char *copies[] = {strdup(name), strndup(value, value_size)};
    if (!copies[0] || !copies[1]) {
        err(2, "memory");
    }
    add_header(request, copies[0], strlen(name), copies[1], value_size);
}

/* "METHOD PATH HTTP/1.1", then "Name: value" lines, an empty line, and the body. */
static void prepare_request(struct request *request, struct prepared *ret)
{
    char *line = request->bytes;
    char *path = strchr(line, ' ');
    char *version = path ? strchr(path + 1, ' ') : NULL;
    char *end = version ? strstr(version, "\r\n") : NULL;
    if (!end) {
        errx(2, "a request begins with %.40s", line);
    }
    add_pseudo_header(ret, ":method", line, (size_t)(path - line));
    add_pseudo_header(ret, ":path", path + 1, (size_t)(version - path - 1));
    add_pseudo_header(ret, ":scheme", "http", 4);
    add_pseudo_header(ret, ":authority", "127.0.0.1", 9);
    for (line = end + 2; strncmp(line, "\r\n", 2) != 0; line = end + 2) {
        char *colon = strstr(line, ": ");
        end = strstr(line, "\r\n");
        if (!colon || !end || colon > end) {
            errx(2, "a request has the header %.40s", line);
        }
        if (strncmp(line, "Host:", 5) != 0) { /* it is the authority */
            add_header(ret, line, (size_t)(colon - line), colon + 2, (size_t)(end - colon - 2));
        }
    }
    ret->body = (uint8_t *)line + 2;
    ret->body_size = request->size - (size_t)(line + 2 - request->bytes);
}

static void prepare_all(void)
{
    struct requests requests = read_requests(options.requests);
    load.requests = calloc(requests.count, sizeof *load.requests);
    if (!load.requests) {
        err(2, "memory");
    }
    load.request_count = requests.count;
    for (size_t i = 0; i < requests.count; i++) {
        prepare_request(&requests.all[i], &load.requests[i]);
    }
    free(requests.all); /* but not their bytes */
}

static uint64_t draw_number(void)
{
    load.chance ^= load.chance << 13;
    load.chance ^= load.chance >> 7;
    load.chance ^= load.chance << 17;
    return load.chance >> 16;
}

static ssize_t read_body(nghttp2_session *session, int32_t id, uint8_t *out, size_t room,
                         uint32_t *flags, nghttp2_data_source *source, void *context)
{
    struct stream *stream = source->ptr;
    size_t left = stream->request->body_size - stream->sent;
    size_t size = left < room ? left : room;
    (void)session, (void)id, (void)context;
    memcpy(out, stream->request->body + stream->sent, size);
    stream->sent += size;
    if (size == left) {
        *flags |= NGHTTP2_DATA_FLAG_EOF;
    }
    return (ssize_t)size;
}

static void start_request(struct stream *stream)
{
    stream->request = &load.requests[draw_number() % load.request_count];
    stream->sent = 0;
    stream->is_good = false;
    stream->since = now_ns();
    const nghttp2_data_provider body = {.source.ptr = stream, .read_callback = read_body};
    int32_t id = nghttp2_submit_request(stream->connection->session, NULL, stream->request->headers,
                                        stream->request->header_count,
                                        stream->request->body_size > 0 ? &body : NULL, stream);
    if (id < 0) {
        errx(1, "no request can be sent: %s", nghttp2_strerror(id));
    }
    load.under_way++;
}

static bool is_text(const uint8_t *bytes, size_t size, const char *text)
{
    return size == strlen(text) && memcmp(bytes, text, size) == 0;
}

static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name,
                     size_t name_size, const uint8_t *value, size_t value_size, uint8_t flags,
                     void *context)
{
    struct stream *stream = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
    (void)flags, (void)context;
    if (is_text(name, name_size, ":status")) {
        stream->is_good = value_size == 3 && value[0] == '2';
    } else if (is_text(name, name_size, "grpc-status")) {
        stream->is_good = stream->is_good && is_text(value, value_size, "0");
    }
    return 0;
}

static int on_stream_close(nghttp2_session *session, int32_t id, uint32_t error, void *context)
{
    struct stream *stream = nghttp2_session_get_stream_user_data(session, id);
    uint64_t now = now_ns();
    (void)context;
    load.under_way--;
    load.refused += !stream->is_good || error != NGHTTP2_NO_ERROR;
    samples_add(&load.samples, stream->since, now);
    if (now < load.end) {
        load.answered++;
        start_request(stream);
    }
    return 0;
}

/* The library hands over one frame at a time. Clients of gRPC send all that are ready with one
 * call; a call for each would take a fifth of the machine from the system that is measured. */
static ssize_t gather_bytes(nghttp2_session *session, const uint8_t *bytes, size_t size, int flags,
                            void *context)
{
    struct connection *connection = context;
    const size_t room = UNSENT_MAX - connection->unsent_size;
    const size_t taken = size < room ? size : room;
    (void)session, (void)flags;
    if (taken == 0) {
        return NGHTTP2_ERR_WOULDBLOCK;
    }
    memcpy(connection->unsent + connection->unsent_size, bytes, taken);
    connection->unsent_size += taken;
    return (ssize_t)taken;
}

static void send_gathered(struct connection *connection)
{
    ssize_t done = send(connection->fd, connection->unsent, connection->unsent_size,
                        MSG_NOSIGNAL | MSG_DONTWAIT);
    if (done < 0 && errno != EAGAIN) {
        err(1, "a connection broke");
    }
    if (done > 0) {
        connection->unsent_size -= (size_t)done;
        memmove(connection->unsent, connection->unsent + done, connection->unsent_size);
    }
}

static void watch_connection(struct connection *connection, int how)
{
    struct epoll_event event = {.events = EPOLLIN | (connection->blocked ? EPOLLOUT : 0),
                                .data.ptr = connection};
    if (epoll_ctl(load.epoll, how, connection->fd, &event) != 0) {
        err(2, "epoll_ctl");
    }
}

static void send_waiting(struct connection *connection)
{
    int status = nghttp2_session_send(connection->session);
    if (status != 0) {
        errx(1, "a connection broke: %s", nghttp2_strerror(status));
    }
    if (connection->unsent_size > 0) {
        send_gathered(connection);
    }
    bool blocked =
        connection->unsent_size > 0 || nghttp2_session_want_write(connection->session) != 0;
    if (blocked != connection->blocked) {
        connection->blocked = blocked;
        watch_connection(connection, EPOLL_CTL_MOD);
    }
}

static void take_answers(struct connection *connection)
{
    static uint8_t bytes[1 << 16];
    ssize_t got = recv(connection->fd, bytes, sizeof bytes, MSG_DONTWAIT);
    if (got < 0 && errno == EAGAIN) {
        return;
    }
    if (got <= 0) {
        errx(1, "the server closed a connection");
    }
    ssize_t taken = nghttp2_session_mem_recv(connection->session, bytes, (size_t)got);
    if (taken < 0) {
        errx(1, "an answer is no HTTP/2: %s", nghttp2_strerror((int)taken));
    }
}

static void open_connection(struct connection *connection,
                            const nghttp2_session_callbacks *callbacks)
{
    const struct sockaddr_in address = {.sin_family = AF_INET,
                                        .sin_port = htons((uint16_t)options.port),
                                        .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    const nghttp2_settings_entry settings[] = {{NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, WINDOW},
                                               {NGHTTP2_SETTINGS_ENABLE_PUSH, 0}};
    int on = 1;
    connection->fd = socket(AF_INET, SOCK_STREAM, 0);
    if (connection->fd < 0 ||
        connect(connection->fd, (const struct sockaddr *)&address, sizeof address) != 0 ||
        setsockopt(connection->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on) != 0) {
        err(1, "port %u", options.port);
    }
    if (nghttp2_session_client_new(&connection->session, callbacks, connection) != 0 ||
        nghttp2_submit_settings(connection->session, NGHTTP2_FLAG_NONE, settings, 2) != 0 ||
        nghttp2_session_set_local_window_size(connection->session, NGHTTP2_FLAG_NONE, 0, WINDOW)) {
        errx(2, "memory");
    }
    watch_connection(connection, EPOLL_CTL_ADD);
}

static void open_all(void)
{
    nghttp2_session_callbacks *callbacks;
    load.connections = calloc(options.connections, sizeof *load.connections);
    load.streams = calloc((size_t)options.connections * options.streams, sizeof *load.streams);
    load.epoll = epoll_create1(0);
    if (!load.connections || !load.streams || load.epoll < 0 ||
        nghttp2_session_callbacks_new(&callbacks) != 0) {
        err(2, "start");
    }
    nghttp2_session_callbacks_set_send_callback(callbacks, gather_bytes);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_stream_close);
    for (unsigned i = 0; i < options.connections; i++) {
        open_connection(&load.connections[i], callbacks);
    }
    load.end = now_ns() + options.seconds * SECOND;
    for (unsigned i = 0; i < options.connections * options.streams; i++) {
        load.streams[i].connection = &load.connections[i / options.streams];
        start_request(&load.streams[i]);
    }
    for (unsigned i = 0; i < options.connections; i++) {
        send_waiting(&load.connections[i]);
    }
    nghttp2_session_callbacks_del(callbacks);
}

static void run_until_end(void)
{
    struct epoll_event events[256];
    while (load.under_way > 0 && now_ns() < load.end + 2 * SECOND) {
        int count = epoll_wait(load.epoll, events, 256, 100);
        for (int i = 0; i < count; i++) {
            struct connection *connection = events[i].data.ptr;
            if ((events[i].events & ~(unsigned)EPOLLOUT) != 0) {
                take_answers(connection);
            }
            send_waiting(connection);
        }
    }
}

static const struct argp_option argp_options[] = {
    {"port", 'p', "PORT", 0, "on loopback", 0},
    {"connections", 'c', "N", 0, "how many (64)", 0},
    {"streams", 'm', "N", 0, "requests under way on each (1)", 0},
    {"seconds", 's', "N", 0, "to measure (1)", 0},
    {"requests", 'f', "FILE", 0, "what to send", 0},
    {0},
};

static error_t parse_option(int key, char *value, struct argp_state *state)
{
    switch (key) {
    case 'p':
        options.port = number(value);
        break;
    case 'c':
        options.connections = number(value);
        break;
    case 'm':
        options.streams = number(value);
        break;
    case 's':
        options.seconds = number(value);
        break;
    case 'f':
        options.requests = value;
        break;
    case ARGP_KEY_END:
        if (!options.requests || !options.port || !options.connections || !options.streams) {
            argp_error(state, "--port, --requests, --connections and --streams are needed");
        }
        break;
    default:
        return ARGP_ERR_UNKNOWN;
    }
    return 0;
}

int main(int argc, char **argv)
{
    static const struct argp argp = {.options = argp_options, .parser = parse_option};
    argp_parse(&argp, argc, argv, 0, NULL, NULL);
    load.chance = now_ns() | 1;
    prepare_all();
    samples_init(&load.samples);
    open_all();
    run_until_end();
    printf("{\"requests\": %zu, \"us\": %llu, ", load.answered, options.seconds * SECOND / 1000);
    samples_print(&load.samples);
    printf(", \"refused\": %zu, \"broken\": %zu}\n", load.refused, load.under_way);
    return 0;
}
