#include <errno.h>
#include <inttypes.h>
#include <netinet/tcp.h>
#include <stdlib.h>

#include "api/shared/runtime/link.h"
#include "api/shared/runtime/loop_h2o.h"
#include "quorate/listen.h"
#include "quorate/log.h"
#include "quorate/net.h"

/* Connections taken in one go; the others wait for the next turn. */
#define ACCEPTS_PER_TURN 64
/* How long no connection is accepted after the process ran out of descriptors. */
#define EXHAUSTED_PAUSE_US 1000000u
/* The kernel would keep megabytes that it cannot send yet, and no answer could overtake them. */
#define KERNEL_UNSENT_MAX (256 * 1024)
/* A peer number is a count of connections, so that none comes twice, above its slot. */
#define SLOT_BITS 16
#define SLOTS_MAX (QUO_NODE_CONNS_MAX + QUO_ACCEPTOR_MORE_MAX + QUO_NODES_MAX)
static_assert(SLOTS_MAX <= 1u << SLOT_BITS, "a slot fits in a peer number");

struct connection {
    struct quo_link link;
    struct quo_acceptor *acceptor;
    uint64_t peer;
    bool is_up;
    uint64_t replica; /* that its HELLO named; 0: a proxy */
    char from[64];    /* its address, for log lines */
};

struct quo_acceptor {
    struct quo_transport transport;
    struct quo_timed timed;
    struct quo_loop *loop;
    struct quo_member_tls *tls; /* NULL: none */
    struct quo_msg_hello hello;
    uint32_t listener_count; /* 0 once closed */
    h2o_socket_t *listeners[QUO_ADDRESSES_MAX];
    uint16_t port; /* for log lines */
    bool paused;
    bool is_shared;     /* Several namespaces use its links. */
    uint64_t resume_us; /* when paused */
    uint64_t tick_us;
    struct quo_net_stats stats;
    struct quo_link_gate gate, plain_gate;
    uint64_t accepted;
    uint32_t slot_count, free_count;
    uint32_t slot_end;     /* No slot from here on has ever been used, so searches stop there. */
    uint64_t slack_us;     /* for links from nodes */
    uint32_t protocol_min; /* The map needs this version. */
    uint32_t proxy_count;  /* of the connections that are up */
    uint16_t free_slots[SLOTS_MAX];
    uint32_t last_proxy; /* slot of the one that was named last */
    struct quo_link_refusal old_proxy;
    struct connection *slots[SLOTS_MAX];
};

/* The limit costs more system calls, which a namespace that is alone would pay for in vain. */
static void limit_unsent_in_kernel(const struct quo_acceptor *acceptor, h2o_socket_t *socket)
{
    const int bytes = acceptor->is_shared ? KERNEL_UNSENT_MAX : 0;

    (void)setsockopt(h2o_socket_get_fd(socket), IPPROTO_TCP, TCP_NOTSENT_LOWAT, &bytes,
                     sizeof bytes);
}

static uint64_t now_us(struct quo_acceptor *acceptor)
{
    return quo_mono_us(quo_loop_env(acceptor->loop));
}

/* Events of links */

static struct connection *connection_of(struct quo_link *link)
{
    return QUO_CONTAINER_OF(link, struct connection, link);
}

static uint32_t slot_of(uint64_t peer)
{
    return (uint32_t)(peer & ((1u << SLOT_BITS) - 1));
}

static void log_refused(struct quo_acceptor *acceptor)
{
    if (quo_link_gate_open(&acceptor->gate, now_us(acceptor)))
        quo_log(
            QUO_LOG_WARN, "connection.refused",
            "why=\"too many connections\" limit=%u do=\"look for programs that should not be "
            "connecting; otherwise give the proxies fewer loops, or this node more descriptors\"",
            acceptor->slot_count - QUO_NODES_MAX);
}

/* A proxy that cannot read the map would serve by its old one for ever, and answer 404 for every
 * key of the namespaces that it lacks. An old node only refuses those keys. */
static void demand_protocol_of_map(struct connection *connection)
{
    connection->link.protocol_min =
        connection->replica == 0 ? connection->acceptor->protocol_min : 0;
}

/* Proxies must leave room for the other nodes, or replicas would no longer be repaired. */
static enum quo_status on_hello(struct quo_link *link, const struct quo_msg_hello *hello)
{
    struct quo_acceptor *acceptor = connection_of(link)->acceptor;

    if (hello->replica == 0 && acceptor->proxy_count >= acceptor->slot_count - QUO_NODES_MAX) {
        log_refused(acceptor); /* The link counts it. */
        return QUO_BUSY;
    }
    connection_of(link)->replica = hello->replica;
    demand_protocol_of_map(connection_of(link));
    return hello->cluster == link->hello.cluster ? QUO_OK : QUO_WRONG_CLUSTER;
}

/* TLS is wanted, and who connects does without it. */
static void log_plain(struct quo_acceptor *acceptor, const struct connection *connection)
{
    char name[QUO_MEMBER_TEXT];
    if (!quo_link_gate_open(&acceptor->plain_gate, now_us(acceptor)))
        return;
    quo_log(QUO_LOG_WARN, "connection.plain",
            "from=%s member=%s why=\"it connected without TLS\" suppressed=%" PRIu64
            " do=\"set cluster.tls to both or only there, then to only everywhere\"",
            connection->from, quo_member_format_dns_name(connection->replica, name),
            acceptor->plain_gate.suppressed);
    acceptor->plain_gate.suppressed = 0;
}

/* A node that connects again may have lost power. Its old connection must end soon, or the node
 * would be taken for a second process with the same identity. */
static void doubt_older_links(const struct connection *connection)
{
    const struct quo_acceptor *acceptor = connection->acceptor;
    for (uint32_t i = 0; connection->replica != 0 && i < acceptor->slot_end; i++) {
        struct connection *other = acceptor->slots[i];
        if (other != NULL && other != connection && other->replica == connection->replica)
            quo_link_await(&other->link);
    }
}

static void on_up(struct quo_link *link)
{
    struct connection *connection = connection_of(link);
    struct quo_transport *transport = &connection->acceptor->transport;
    if (link->tls != NULL && !link->secure)
        log_plain(connection->acceptor, connection);
    connection->is_up = true;
    connection->acceptor->proxy_count += connection->replica == 0;
    doubt_older_links(connection);
    transport->events->on_up(transport->receiver, connection->peer);
}

static void on_frame(struct quo_link *link, const struct quo_frame *frame)
{
    struct connection *connection = connection_of(link);
    struct quo_transport *transport = &connection->acceptor->transport;
    transport->events->on_frame(transport->receiver, connection->peer, frame);
}

static void log_end(struct quo_acceptor *acceptor, const struct connection *connection,
                    const struct quo_link_end *end)
{
    char quoted[300];
    if (end->fate == QUO_LINK_LOST || !quo_link_gate_open(&acceptor->gate, now_us(acceptor)))
        return;
    quo_log(QUO_LOG_WARN, "connection.dropped",
            "peer=%" PRIu64 " from=%s fate=%s status=%s why=%s suppressed=%" PRIu64
            " do=\"check the other side's log, which also gives the reason\"",
            connection->peer, connection->from, quo_link_fate_name(end->fate),
            quo_status_name(end->status), quo_log_quote(end->text, quoted, sizeof quoted),
            acceptor->gate.suppressed);
    acceptor->gate.suppressed = 0;
}

/* Of a connection that is closed: gives its slot back. */
static void free_connection(struct connection *connection)
{
    struct quo_acceptor *acceptor = connection->acceptor;
    const uint32_t slot = slot_of(connection->peer);
    acceptor->proxy_count -= connection->is_up && connection->replica == 0;
    acceptor->slots[slot] = NULL;
    acceptor->free_slots[acceptor->free_count++] = (uint16_t)slot;
    free(connection);
}

static void on_end(struct quo_link *link, const struct quo_link_end *end, bool was_up)
{
    struct connection *connection = connection_of(link);
    struct quo_acceptor *acceptor = connection->acceptor;
    struct quo_transport *transport = &acceptor->transport;
    const uint64_t peer = connection->peer;
    if (end->fate == QUO_LINK_REFUSED && end->status == QUO_TOO_OLD && connection->replica == 0)
        acceptor->old_proxy = (struct quo_link_refusal){link->protocol, now_us(acceptor)};
    log_end(acceptor, connection, end);
    free_connection(connection);
    if (was_up)
        transport->events->on_down(transport->receiver, peer);
}

static const struct quo_link_ops link_ops = {
    .on_hello = on_hello,
    .on_up = on_up,
    .on_frame = on_frame,
    .on_end = on_end,
};

/* Accepting */

static bool add_connection(struct quo_acceptor *acceptor, h2o_socket_t *socket)
{
    struct connection *connection = NULL;
    if (acceptor->free_count > 0)
        connection = calloc(1, sizeof *connection);
    if (connection == NULL)
        return false;
    const uint16_t slot = acceptor->free_slots[--acceptor->free_count];
    acceptor->slots[slot] = connection;
    acceptor->slot_end = QUO_MAX(acceptor->slot_end, slot + 1u);
    connection->acceptor = acceptor;
    connection->peer = ++acceptor->accepted << SLOT_BITS | slot;
    connection->link.ops = &link_ops;
    connection->link.loop = acceptor->loop;
    connection->link.stats = &acceptor->stats;
    connection->link.hello = acceptor->hello;
    connection->link.is_server = true;
    connection->link.tls = acceptor->tls;
    limit_unsent_in_kernel(acceptor, socket);
    quo_link_accept(&connection->link, socket);
    quo_link_peer_text(&connection->link, connection->from, sizeof connection->from);
    return true;
}

static void count_refused(struct quo_acceptor *acceptor)
{
    quo_stat_add(&acceptor->stats.refused, 1);
    log_refused(acceptor);
}

/* Hangs up on the oldest connection that has not greeted, if all slots are taken: whoever only
 * connects keeps no proxy and no node out. */
static void make_room(struct quo_acceptor *acceptor)
{
    struct connection *oldest = NULL;
    if (acceptor->free_count > 0)
        return;
    for (uint32_t i = 0; i < acceptor->slot_count; i++) {
        struct connection *connection = acceptor->slots[i];
        if (!connection->is_up &&
            (oldest == NULL || connection->link.opened_us < oldest->link.opened_us))
            oldest = connection;
    }
    if (oldest == NULL)
        return;
    quo_link_close(&oldest->link);
    free_connection(oldest);
    count_refused(acceptor);
}

static void take_connection(struct quo_acceptor *acceptor, h2o_socket_t *socket)
{
    make_room(acceptor);
    if (add_connection(acceptor, socket))
        return;
    h2o_socket_close(socket);
    count_refused(acceptor);
}

static void pause_listeners(struct quo_acceptor *acceptor, int error)
{
    for (uint32_t i = 0; i < acceptor->listener_count; i++)
        h2o_socket_read_stop(acceptor->listeners[i]);
    acceptor->paused = true;
    acceptor->resume_us = now_us(acceptor) + EXHAUSTED_PAUSE_US;
    quo_log(QUO_LOG_ERROR, "listener.paused",
            "port=%u error=\"%s\" do=\"give this program more file descriptors (LimitNOFILE) and "
            "memory\"",
            (unsigned)acceptor->port, strerror(error));
}

static void on_accept(h2o_socket_t *listener, const char *err)
{
    struct quo_acceptor *acceptor = listener->data;
    QUO_REQUIRE(acceptor->transport.events != NULL);
    if (err != NULL)
        return;
    for (int i = 0; i < ACCEPTS_PER_TURN; i++) {
        h2o_socket_t *socket = h2o_evloop_socket_accept(listener);
        if (socket != NULL) {
            take_connection(acceptor, socket);
        } else if (quo_accept_exhausted(errno)) {
            pause_listeners(acceptor, errno);
            return;
        } else if (errno == EAGAIN) {
            return;
        }
    }
}

/* Time */

static uint64_t deadline(struct quo_timed *timed)
{
    const struct quo_acceptor *acceptor = QUO_CONTAINER_OF(timed, struct quo_acceptor, timed);
    uint64_t tick_us = acceptor->free_count < acceptor->slot_count ? acceptor->tick_us : UINT64_MAX;
    return acceptor->paused ? QUO_MIN(tick_us, acceptor->resume_us) : tick_us;
}

static void expire(struct quo_timed *timed, uint64_t mono_us)
{
    struct quo_acceptor *acceptor = QUO_CONTAINER_OF(timed, struct quo_acceptor, timed);
    if (acceptor->paused && mono_us >= acceptor->resume_us) {
        acceptor->paused = false;
        for (uint32_t i = 0; i < acceptor->listener_count; i++)
            h2o_socket_read_start(acceptor->listeners[i], on_accept);
    }
    if (mono_us < acceptor->tick_us)
        return;
    acceptor->tick_us = mono_us + QUO_LINK_TICK_US;
    for (uint32_t i = 0; i < acceptor->slot_end; i++) {
        struct connection *connection = acceptor->slots[i];
        if (connection == NULL)
            continue;
        /* With more slack than the other end, this one leaves the pings to it. */
        connection->link.slack_us = connection->replica != 0 ? acceptor->slack_us / 4 * 5 : 0;
        demand_protocol_of_map(connection);
        quo_link_tick(&connection->link, mono_us);
    }
}

/* Transport */

static struct connection *find(struct quo_transport *transport, uint64_t peer)
{
    struct quo_acceptor *acceptor = QUO_CONTAINER_OF(transport, struct quo_acceptor, transport);
    const uint32_t slot = slot_of(peer);
    struct connection *connection = slot < acceptor->slot_count ? acceptor->slots[slot] : NULL;
    return connection != NULL && connection->peer == peer ? connection : NULL;
}

static enum quo_status reserve(struct quo_transport *transport, uint64_t peer, size_t body_len,
                               uint8_t **ret_body)
{
    struct connection *connection = find(transport, peer);
    if (connection == NULL)
        return QUO_UNAVAILABLE;
    return quo_link_reserve(&connection->link, body_len, ret_body);
}

static void seal(struct quo_transport *transport, uint64_t peer, uint8_t type, uint64_t id)
{
    struct connection *connection = find(transport, peer);
    QUO_REQUIRE(connection != NULL);
    quo_link_seal(&connection->link, type, id);
}

bool quo_acceptor_any_proxy(struct quo_transport *transport, uint64_t *ret_peer)
{
    struct quo_acceptor *acceptor = QUO_CONTAINER_OF(transport, struct quo_acceptor, transport);

    for (uint32_t i = 1; i <= acceptor->slot_end; i++) {
        uint32_t slot = (acceptor->last_proxy + i) % acceptor->slot_end;
        const struct connection *connection = acceptor->slots[slot];
        if (connection == NULL || !connection->is_up || connection->replica != 0)
            continue;
        acceptor->last_proxy = slot;
        *ret_peer = connection->peer;
        return true;
    }
    return false;
}

bool quo_acceptor_is_node(struct quo_transport *transport, uint64_t peer)
{
    const struct connection *connection = find(transport, peer);
    return connection != NULL && connection->is_up && connection->replica != 0;
}

size_t quo_acceptor_unsent(struct quo_transport *transport, uint64_t peer)
{
    const struct connection *connection = find(transport, peer);
    return connection != NULL ? quo_outbox_size(&connection->link.outbox) : 0;
}

void quo_acceptor_set_shared(struct quo_acceptor *acceptor, bool is_shared)
{
    if (is_shared == acceptor->is_shared)
        return;
    acceptor->is_shared = is_shared;
    for (uint32_t i = 0; i < acceptor->slot_end; i++) {
        if (acceptor->slots[i] != NULL && acceptor->slots[i]->link.socket != NULL)
            limit_unsent_in_kernel(acceptor, acceptor->slots[i]->link.socket);
    }
}

uint32_t quo_acceptor_refused_protocol(struct quo_acceptor *acceptor)
{
    return quo_link_refused_protocol(acceptor->old_proxy, now_us(acceptor));
}

uint32_t quo_acceptor_oldest_peer(const struct quo_acceptor *acceptor)
{
    uint32_t oldest = QUO_PROTOCOL_NEWEST;

    for (uint32_t i = 0; i < acceptor->slot_end; i++) {
        if (acceptor->slots[i] != NULL && acceptor->slots[i]->is_up)
            oldest = QUO_MIN(oldest, acceptor->slots[i]->link.protocol);
    }
    return oldest;
}

static const struct quo_transport_ops transport_ops = {.reserve = reserve, .seal = seal};

/* Making and freeing */

static void listen_on(struct quo_acceptor *acceptor, int fd)
{
    h2o_socket_t *listener =
        h2o_evloop_socket_create(quo_loop_native(acceptor->loop), fd, H2O_SOCKET_FLAG_DONT_READ);
    acceptor->listeners[acceptor->listener_count++] = listener;
    listener->data = acceptor;
    h2o_socket_read_start(listener, on_accept);

    struct sockaddr_storage sa;
    struct sockaddr *at = (struct sockaddr *)&sa;
    if (h2o_socket_getsockname(listener, at) > 0)
        acceptor->port = (uint16_t)h2o_socket_getport(at);
}

static void init(struct quo_acceptor *acceptor, const struct quo_acceptor_options *options)
{
    acceptor->transport.ops = &transport_ops;
    acceptor->loop = options->loop;
    acceptor->tls = options->tls;
    acceptor->hello.cluster = options->cluster;
    acceptor->hello.replica = options->replica;
    acceptor->hello.epoch = options->epoch;
    QUO_REQUIRE(options->more <= QUO_ACCEPTOR_MORE_MAX);
    acceptor->slot_count = QUO_NODE_CONNS_MAX + options->more + QUO_NODES_MAX;
    for (uint32_t i = 0; i < acceptor->slot_count; i++)
        acceptor->free_slots[i] = (uint16_t)(acceptor->slot_count - 1 - i);
    acceptor->free_count = acceptor->slot_count;
    acceptor->timed.deadline = deadline;
    acceptor->timed.expire = expire;
}

struct quo_acceptor *quo_acceptor_new(const struct quo_acceptor_options *options)
{
    struct quo_acceptor *acceptor = calloc(1, sizeof *acceptor);
    if (acceptor == NULL)
        return NULL;
    init(acceptor, options);
    for (uint32_t i = 0; i < options->listeners.count; i++)
        listen_on(acceptor, options->listeners.at[i]);
    quo_loop_add_timed(acceptor->loop, &acceptor->timed);
    return acceptor;
}

void quo_acceptor_follow_map(struct quo_acceptor *acceptor, const struct quo_map *map)
{
    acceptor->slack_us = quo_link_slack_us(map);
    acceptor->protocol_min = quo_map_find_need(map).protocol;
}

void quo_acceptor_set_epoch(struct quo_acceptor *acceptor, uint32_t epoch)
{
    acceptor->hello.epoch = epoch;
}

void quo_acceptor_close_listeners(struct quo_acceptor *acceptor)
{
    while (acceptor->listener_count > 0)
        h2o_socket_close(acceptor->listeners[--acceptor->listener_count]);
    acceptor->paused = false;
}

bool quo_acceptor_busy(const struct quo_acceptor *acceptor)
{
    for (uint32_t i = 0; i < acceptor->slot_count; i++) {
        if (acceptor->slots[i] != NULL && quo_outbox_size(&acceptor->slots[i]->link.outbox) > 0)
            return true;
    }
    return false;
}

void quo_acceptor_free(struct quo_acceptor *acceptor)
{
    if (acceptor == NULL)
        return;
    quo_loop_remove_timed(acceptor->loop, &acceptor->timed);
    quo_acceptor_close_listeners(acceptor);
    for (uint32_t i = 0; i < acceptor->slot_count; i++) {
        if (acceptor->slots[i] == NULL)
            continue;
        quo_link_close(&acceptor->slots[i]->link);
        free(acceptor->slots[i]);
    }
    free(acceptor);
}

struct quo_transport *quo_acceptor_transport(struct quo_acceptor *acceptor)
{
    return &acceptor->transport;
}

const struct quo_net_stats *quo_acceptor_stats(const struct quo_acceptor *acceptor)
{
    return &acceptor->stats;
}
