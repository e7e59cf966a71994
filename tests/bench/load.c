/* quorate-bench-load: the load that wrk cannot make, from one thread over epoll.
 *
 *   - at a fixed rate (--rate), the latency counted from when each request was due, so that a
 * system that stalls is charged for all that should have been sent meanwhile. Debian has nothing
 * that does this: wrk is a closed loop, wrk2 is not packaged, and h2load --rps counts from the
 * sending.
 *   - with a check of what each answer says (--answers).
 *
 * Requests come ready made from a file (requests.h), so that no system costs the generator more
 * than another. Prints one line of JSON. It counts connections that the server ended after an
 * answer as `closed`, and those that ended otherwise as `broken`. Both are made anew.
 */
#include <argp.h>
#include <arpa/inet.h>
#include <err.h>
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "answers.h"
#include "number.h"
#include "requests.h"
#include "samples.h"

#define DRAIN (2 * SECOND) /* how long answers are waited for after the end */

static struct {
    unsigned port, connections, seconds, rate, expect;
    const char *requests, *answers, *body;
    bool sequential;
} options = {.connections = 64, .seconds = 1, .expect = 2};

struct connection {
    int fd; /* -1: closed */
    size_t number, turns, sent;
    struct request *request; /* under way; NULL: idle */
    uint64_t since;
    char *in;
    size_t have, room;
    bool blocked;
};

static struct {
    struct requests requests, answers;
    struct connection *connections;
    struct connection **idle; /* a ring */
    size_t idle_first, idle_count, open;
    int epoll;
    uint64_t start, end, due, sent;
    struct samples samples;
    size_t answered, succeeded, refused, broken, closed, unanswered, wrapped;
    uint64_t chance;
} load;

static void make_idle(struct connection *connection)
{
    load.idle[(load.idle_first + load.idle_count++) % options.connections] = connection;
}

static struct connection *take_idle(void)
{
    struct connection *connection = load.idle[load.idle_first];
    load.idle_first = (load.idle_first + 1) % options.connections;
    load.idle_count--;
    return connection;
}

static void watch(struct connection *connection, int how)
{
    struct epoll_event event = {.events = EPOLLIN | (connection->blocked ? EPOLLOUT : 0),
                                .data.ptr = connection};
    if (epoll_ctl(load.epoll, how, connection->fd, &event) != 0) {
        err(2, "epoll_ctl");
    }
}

/* Returns false, and sets errno, if the server cannot be reached. */
static bool connect_to_server(struct connection *connection)
{
    const struct sockaddr_in address = {.sin_family = AF_INET,
                                        .sin_port = htons((uint16_t)options.port),
                                        .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    const int on = 1;
    connection->fd = socket(AF_INET, SOCK_STREAM, 0);
    if (connection->fd < 0 ||
        connect(connection->fd, (const struct sockaddr *)&address, sizeof address) != 0 ||
        setsockopt(connection->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on) != 0) {
        return false;
    }
    watch(connection, EPOLL_CTL_ADD);
    return true;
}

/* It is made anew for its next request, so that a flood goes on when the server ends connections.
 */
static void disconnect(struct connection *connection)
{
    close(connection->fd);
    connection->fd = -1;
    connection->have = 0;
    connection->blocked = false;
}

static void break_off(struct connection *connection)
{
    disconnect(connection);
    load.broken++;
    if (connection->request) {
        connection->request = NULL;
        make_idle(connection);
    }
}

static void send_rest(struct connection *connection)
{
    struct request *request = connection->request;
    ssize_t done = send(connection->fd, request->bytes + connection->sent,
                        request->size - connection->sent, MSG_NOSIGNAL | MSG_DONTWAIT);
    if (done < 0 && errno != EAGAIN) {
        break_off(connection);
        return;
    }
    connection->sent += done > 0 ? (size_t)done : 0;
    bool blocked = connection->sent < request->size;
    if (blocked != connection->blocked) {
        connection->blocked = blocked;
        watch(connection, EPOLL_CTL_MOD);
    }
}

static uint64_t chance(void)
{
    load.chance ^= load.chance << 13;
    load.chance ^= load.chance >> 7;
    load.chance ^= load.chance << 17;
    return load.chance >> 16;
}

static struct request *choose(struct connection *connection)
{
    const struct requests *from = &load.requests;
    if (!options.sequential) {
        return &from->all[chance() % from->count];
    }
    /* A connection's own requests are those whose numbers are its number modulo the connections. */
    size_t own = (from->count + options.connections - 1 - connection->number) / options.connections;
    if (own == 0) {
        errx(2, "%zu requests are too few", from->count);
    }
    size_t turn = connection->turns++;
    load.wrapped += turn == own;
    return &from->all[connection->number + turn % own * options.connections];
}

static void start(struct connection *connection, uint64_t since)
{
    if (connection->fd < 0 && !connect_to_server(connection)) {
        disconnect(connection);
        load.broken++;
        load.open--;
        return;
    }
    connection->request = choose(connection);
    connection->since = since;
    connection->sent = 0;
    send_rest(connection);
}

/* Whether the answer has the texts that --answers lists for its request, in their order. */
static bool has_expected_texts(const struct connection *connection, size_t size)
{
    const char *text = load.answers.all[connection->request - load.requests.all].bytes;
    const char *at = connection->in, *end = at + size;
    while (*text) {
        size_t len = strcspn(text, "\n");
        at = memmem(at, (size_t)(end - at), text, len);
        if (!at) {
            return false;
        }
        at += len;
        text += len + (text[len] != 0);
    }
    return true;
}

static bool is_good(const struct connection *connection, const struct answer *answer)
{
    bool status = options.expect < 10 ? answer->status / 100 == (int)options.expect
                                      : answer->status == (int)options.expect;
    return status && (!options.answers || has_expected_texts(connection, answer->size)) &&
           (!options.body ||
            memmem(connection->in, answer->size, options.body, strlen(options.body)));
}

static void finish(struct connection *connection, const struct answer *answer)
{
    uint64_t now = now_ns();
    bool good = is_good(connection, answer);
    connection->have -= answer->size;
    memmove(connection->in, connection->in + answer->size, connection->have);
    if (answer->closes || connection->sent < connection->request->size) {
        disconnect(connection);
        load.closed++;
    }
    connection->request = NULL;
    load.refused += !good;
    if (now < load.end) {
        load.answered++;
        load.succeeded += good;
    }
    samples_add(&load.samples, connection->since, now);
    if (options.rate == 0 && now < load.end) {
        start(connection, now);
    } else {
        make_idle(connection);
    }
}

static void take(struct connection *connection)
{
    if (connection->room - connection->have < 16384) {
        connection->room = connection->room ? 2 * connection->room : 32768;
        connection->in = realloc(connection->in, connection->room);
        if (!connection->in) {
            err(2, "memory");
        }
    }
    ssize_t got = recv(connection->fd, connection->in + connection->have,
                       connection->room - connection->have, MSG_DONTWAIT);
    if (got < 0 && errno == EAGAIN) {
        return;
    }
    struct answer answer;
    enum answer_state state = ANSWER_BROKEN;
    if (got > 0 && connection->request) {
        connection->have += (size_t)got;
        state = answer_http(connection->in, connection->have, &answer);
    }
    if (state == ANSWER_BROKEN) {
        break_off(connection);
    } else if (state == ANSWER_WHOLE) {
        finish(connection, &answer);
    }
}

/* Sends what is due as far as connections are idle. Returns the nanoseconds until there is more to
 * do than to receive. */
static uint64_t dispatch(uint64_t now)
{
    /* In a closed loop, a connection is idle before the end only if it broke. */
    for (size_t left = options.rate == 0 && now < load.end ? load.idle_count : 0; left > 0;
         left--) {
        start(take_idle(), now);
    }
    while (options.rate > 0 && load.due <= now && load.due < load.end && load.idle_count > 0) {
        uint64_t due = load.due;
        load.due = load.start + ++load.sent * SECOND / options.rate;
        start(take_idle(), due);
    }
    uint64_t next = now < load.end ? load.end : load.end + DRAIN;
    if (options.rate > 0 && load.idle_count > 0 && load.due < next) {
        next = load.due;
    }
    return next > now ? next - now : 0;
}

static bool is_over(uint64_t now)
{
    if (load.open == 0 || now < load.end) {
        return load.open == 0;
    }
    bool all = load.due >= load.end && load.idle_count >= load.open;
    return options.rate == 0 || all || now >= load.end + DRAIN;
}

static void run(void)
{
    struct epoll_event events[256];
    for (;;) {
        uint64_t now = now_ns();
        uint64_t rest = dispatch(now);
        if (is_over(now)) {
            return;
        }
        struct timespec wait = {.tv_sec = (time_t)(rest / SECOND),
                                .tv_nsec = (long)(rest % SECOND)};
        int count = epoll_pwait2(load.epoll, events, 256, &wait, NULL);
        for (int i = 0; i < count; i++) {
            struct connection *connection = events[i].data.ptr;
            /* A server that refuses a body answers first, and sending the rest may then fail. */
            if (events[i].events & ~(unsigned)EPOLLOUT) {
                take(connection);
            }
            if (connection->request && connection->blocked) {
                send_rest(connection);
            }
        }
    }
}

/* What was due and not answered was late by at least the time that has passed. */
static void count_unanswered(void)
{
    uint64_t now = now_ns();
    for (size_t i = 0; options.rate > 0 && i < options.connections; i++) {
        if (load.connections[i].request) {
            samples_add(&load.samples, load.connections[i].since, now);
            load.unanswered++;
        }
    }
    for (; options.rate > 0 && load.due < load.end; load.unanswered++) {
        samples_add(&load.samples, load.due, now);
        load.due = load.start + ++load.sent * SECOND / options.rate;
    }
}

static void open_connections(void)
{
    load.connections = calloc(options.connections, sizeof *load.connections);
    load.idle = calloc(options.connections, sizeof(struct connection *));
    samples_init(&load.samples);
    load.epoll = epoll_create1(0);
    if (!load.connections || !load.idle || load.epoll < 0) {
        err(2, "start");
    }
    for (size_t i = 0; i < options.connections; i++) {
        load.connections[i].number = i;
        if (!connect_to_server(&load.connections[i])) {
            err(1, "port %u", options.port);
        }
        load.open++;
    }
}

static void run_all(void)
{
    load.start = load.due = now_ns();
    load.end = load.start + options.seconds * SECOND;
    for (size_t i = 0; i < options.connections; i++) {
        if (options.rate > 0) {
            make_idle(&load.connections[i]);
        } else {
            start(&load.connections[i], now_ns());
        }
    }
    run();
    count_unanswered();
}

static void report(void)
{
    printf("{\"requests\": %zu, \"us\": %llu, ", load.answered, options.seconds * SECOND / 1000);
    printf("\"succeeded\": %zu, ", load.succeeded);
    samples_print(&load.samples);
    printf(", \"closed\": %zu", load.closed);
    printf(", \"refused\": %zu, \"broken\": %zu, \"unanswered\": %zu, \"wrapped\": %zu}\n",
           load.refused, load.broken, load.unanswered, load.wrapped);
}

static const struct argp_option argp_options[] = {
    {"port", 'p', "PORT", 0, "on loopback", 0},
    {"connections", 'c', "N", 0, "one request under way on each (64)", 0},
    {"seconds", 's', "N", 0, "to measure (1)", 0},
    {"rate", 'r', "N", 0, "requests a second, all connections together; 0: a closed loop (0)", 0},
    {"requests", 'f', "FILE", 0, "what to send", 0},
    {"sequential", 'q', 0, 0, "send them in order; otherwise by chance", 0},
    {"body", 'y', "TEXT", 0, "what has to be in every answer", 0},
    {"answers", 'A', "FILE", 0, "for each request, lines that its answer has in this order", 0},
    {"expect", 'e', "STATUS", 0, "a status, or the first digit of one (2)", 0},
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
    case 's':
        options.seconds = number(value);
        break;
    case 'r':
        options.rate = number(value);
        break;
    case 'f':
        options.requests = value;
        break;
    case 'A':
        options.answers = value;
        break;
    case 'q':
        options.sequential = true;
        break;
    case 'y':
        options.body = value;
        break;
    case 'e':
        options.expect = number(value);
        break;
    case ARGP_KEY_END:
        if (!options.requests || options.port == 0 || options.connections == 0) {
            argp_error(state, "--port, --requests and --connections are needed");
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
    load.requests = read_requests(options.requests);
    if (options.answers) {
        load.answers = read_requests(options.answers);
        if (load.answers.count != load.requests.count) {
            errx(2, "there have to be as many answers as requests");
        }
    }
    open_connections();
    run_all();
    report();
    return 0;
}
