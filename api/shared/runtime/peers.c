#include <inttypes.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>

#include "api/shared/runtime/address_hints.h"
#include "api/shared/runtime/link.h"
#include "api/shared/runtime/log_once.h"
#include "quorate/log.h"
#include "quorate/member_tls.h"
#include "quorate/net.h"

/* The pause before an attempt is drawn between 0 and a cap that doubles from the first to the last.
 */
#define PAUSE_CAP_MIN_US 20000u
#define PAUSE_CAP_MAX_US 2000000u
/* How often a look-up under way is asked for. */
#define LOOKUP_POLL_US 10000u
/* Reasons why a peer cannot be had that are logged until it is up again, and what tells them apart.
 */
#define REASONS_MAX 8u
#define REASON_LEN 48u
/* For so long a peer that has not been reached yet may be starting, as this program is. */
#define PATIENCE_US 10000000u

static const char start_it[] =
    "start it, or see its log; if it runs, look for a firewall, and for a wrong address in the map";
static const char upgrade_it[] = "upgrade the older side, as deploy/docs/upgrade.md describes";
static const char see_its_log[] =
    "nothing if it is being restarted; otherwise check its log, and start it";

/* Whom to connect to. Borrowed from the map. */
struct target {
    const char *name;
    const char *host;
    uint16_t port;
    uint64_t replica; /* what its HELLO must say */
};

struct peer {
    struct quo_link link;
    struct quo_peers *peers;
    struct target target;
    uint32_t index;
    uint64_t try_us; /* when closed: the next attempt, or the next look at the look-up */
    uint64_t pause_cap_us;
    struct quo_link_refusal refusal;
    uint64_t up_us;                  /* when it came up last; 0: never */
    uint64_t aimed_us;               /* since when it is tried where the map says */
    bool is_late;                    /* it is not reached by then, and should be */
    bool is_name;                    /* the host is no address: looked up before every attempt */
    char aimed_at[QUO_HOST_MAX + 1]; /* the host that attempts go to */
    bool follows_hint;               /* the last attempt went to another address than the map's */
    uint32_t reason_count;
    char reasons[REASONS_MAX][REASON_LEN]; /* logged since it was up */
    struct quo_lookup *lookup;
    struct quo_addresses addresses;
    uint32_t tried; /* of them, in this attempt */
};

struct quo_peers {
    struct quo_transport transport;
    struct quo_timed timed;
    struct quo_loop *loop;
    struct quo_peers_options options;
    uint64_t cluster;
    const char *role; /* of the peers, in log lines */
    struct quo_net_stats stats;
    uint64_t next_us; /* nothing is due before */
    uint64_t tick_us;
    uint32_t count;
    struct peer at[];
};

/* Attempts */

static void pause_peer(struct peer *peer, uint64_t pause_us)
{
    struct quo_peers *peers = peer->peers;
    if (peer->target.port == 0) { /* it has left the map */
        peer->try_us = UINT64_MAX;
        return;
    }
    peer->try_us = quo_mono_us(quo_loop_env(peers->loop)) + pause_us;
    peers->next_us = QUO_MIN(peers->next_us, peer->try_us);
}

static void pause_jittered(struct peer *peer)
{
    uint64_t random = quo_random(quo_loop_env(peer->peers->loop));
    pause_peer(peer, random % (peer->pause_cap_us + 1));
    peer->pause_cap_us = QUO_MIN(peer->pause_cap_us * 2, PAUSE_CAP_MAX_US);
}

/* Attempts go on for as long as a peer is away, and mostly fail for the same reason: whether this
 * one is yet to be logged. It then counts as logged. */
static bool is_new_reason(struct peer *peer, struct quo_slice why)
{
    char reason[REASON_LEN];
    snprintf(reason, sizeof reason, "%.*s", (int)why.len, (const char *)why.data);
    for (uint32_t i = 0; i < peer->reason_count; i++) {
        if (strcmp(peer->reasons[i], reason) == 0)
            return false;
    }
    if (peer->reason_count == REASONS_MAX)
        return false;
    memcpy(peer->reasons[peer->reason_count++], reason, sizeof reason);
    return true;
}

/* A cluster that starts is no fault, though its members meet one after the other. What was said
 * meanwhile is said again when it lasts. Returns the level of a line that says why a peer is away.
 */
static enum quo_log_level grade_absence(struct peer *peer)
{
    const uint64_t now_us = quo_mono_us(quo_loop_env(peer->peers->loop));

    if (peer->up_us != 0 || peer->is_late)
        return QUO_LOG_WARN;
    if (now_us - peer->aimed_us < PATIENCE_US)
        return QUO_LOG_INFO;
    peer->is_late = true;
    peer->reason_count = 0;
    return QUO_LOG_WARN;
}

static bool is_told(const struct peer *peer, const char *event, struct quo_slice why)
{
    return quo_log_once_is_repeated(peer->peers->options.told, peer->peers, event,
                                    peer->target.name, why,
                                    quo_mono_us(quo_loop_env(peer->peers->loop)));
}

static void complain(struct peer *peer, enum quo_log_level level, const char *event,
                     const char *why, const char *remedy)
{
    char quoted[256];
    if (!is_new_reason(peer, quo_slice_of(why)) || is_told(peer, event, quo_slice_of(why)))
        return;
    quo_log(level, event, "%s=%s host=%s port=%u why=%s do=\"%s\"", peer->peers->role,
            peer->target.name, peer->target.host, (unsigned)peer->target.port,
            quo_log_quote(quo_slice_of(why), quoted, sizeof quoted), remedy);
}

static void fail_attempt(struct peer *peer, const char *event, const char *why, const char *remedy)
{
    complain(peer, grade_absence(peer), event, why, remedy);
    pause_jittered(peer);
}

/* An attempt goes through all addresses: a peer may listen on one of them only. */
static void connect_peer(struct peer *peer)
{
    while (peer->tried < peer->addresses.count) {
        if (quo_link_connect(&peer->link, &peer->addresses.at[peer->tried++]))
            return;
    }
    peer->tried = 0;
    peer->link.plain = false;
    fail_attempt(peer, "peer.unreachable", "cannot connect", start_it);
}

static void start_lookup(struct peer *peer, const char *host, uint16_t port)
{
    peer->lookup = quo_lookup_start(host, port);
    if (peer->lookup == NULL)
        fail_attempt(peer, "peer.unresolved", "no thread to look it up",
                     "let this program have more threads");
    else
        pause_peer(peer, LOOKUP_POLL_US);
}

static void poll_lookup(struct peer *peer)
{
    int error;
    if (!quo_lookup_done(peer->lookup, &peer->addresses, &error)) {
        pause_peer(peer, LOOKUP_POLL_US);
        return;
    }
    quo_lookup_free(peer->lookup);
    peer->lookup = NULL;
    if (error != 0)
        fail_attempt(peer, "peer.unresolved", gai_strerror(error),
                     "have the name of the host resolved on this machine, or put an address into "
                     "the map");
    else
        connect_peer(peer);
}

/* If the node is said to have another address, attempts alternate between the two. */
static void begin_attempt(struct peer *peer)
{
    const bool followed_hint = peer->follows_hint;
    const bool is_hints_turn = peer->link.plain ? followed_hint : !followed_hint;
    struct quo_address_hint hint;

    peer->follows_hint =
        is_hints_turn && quo_address_hints_find(peer->target.replica, &hint) &&
        (hint.port != peer->target.port || strcmp(hint.host, peer->target.host) != 0);
    if (peer->follows_hint)
        start_lookup(peer, hint.host, hint.port);
    else if (peer->is_name || followed_hint)
        start_lookup(peer, peer->target.host, peer->target.port);
    else
        connect_peer(peer);
}

static void try_peer(struct peer *peer)
{
    if (peer->tried > 0)
        connect_peer(peer);
    else if (peer->lookup == NULL)
        begin_attempt(peer);
    else
        poll_lookup(peer);
}

/* Events of links */

static struct peer *peer_of(struct quo_link *link)
{
    return QUO_CONTAINER_OF(link, struct peer, link);
}

static enum quo_status on_hello(struct quo_link *link, const struct quo_msg_hello *hello)
{
    struct peer *peer = peer_of(link);
    struct quo_peers *peers = peer->peers;
    const uint64_t replica = peer->target.replica;
    if (hello->cluster == peers->cluster && hello->replica == replica)
        return QUO_OK;
    if (is_new_reason(peer, quo_slice_of(quo_status_text(QUO_WRONG_CLUSTER))))
        quo_log(QUO_LOG_ERROR, "peer.refused",
                "%s=%s host=%s port=%u cluster=%016" PRIx64 " expected_cluster=%016" PRIx64
                " replica=%016" PRIx64 " expected_replica=%016" PRIx64
                " do=\"another node listens there: start the right one, or ask quorate status\"",
                peer->peers->role, peer->target.name, peer->target.host,
                (unsigned)peer->target.port, hello->cluster, peers->cluster, hello->replica,
                replica);
    return QUO_WRONG_CLUSTER;
}

static void on_up(struct quo_link *link)
{
    struct peer *peer = peer_of(link);
    struct quo_transport *transport = &peer->peers->transport;
    peer->up_us = quo_mono_us(quo_loop_env(link->loop));
    peer->reason_count = 0;
    const bool lacks_tls = link->tls != NULL && !link->secure;
    quo_log(lacks_tls ? QUO_LOG_WARN : QUO_LOG_INFO, "peer.up", "%s=%s host=%s port=%u tls=%s%s",
            peer->peers->role, peer->target.name, peer->target.host, (unsigned)peer->target.port,
            link->secure ? "on" : "off",
            lacks_tls ? " do=\"see why TLS failed there, or set cluster.tls to both there\"" : "");
    transport->events->on_up(transport->receiver, peer->index);
}

static void on_frame(struct quo_link *link, const struct quo_frame *frame)
{
    struct peer *peer = peer_of(link);
    struct quo_transport *transport = &peer->peers->transport;
    transport->events->on_frame(transport->receiver, peer->index, frame);
}

static void log_end(struct peer *peer, const struct quo_link_end *end, bool was_up)
{
    char quoted[300];
    if (peer->target.port == 0) /* removed from the cluster, and now switched off */
        return;
    const char *event = was_up ? "peer.down" : "peer.unreachable";
    const bool is_away = end->fate == QUO_LINK_LOST || end->fate == QUO_LINK_SILENT;
    const enum quo_log_level level = is_away ? grade_absence(peer) : QUO_LOG_WARN;
    /* Of one peer that ends, one loop reads the end of the stream and another gets an error. */
    const struct quo_slice reason =
        was_up && is_away ? quo_slice_of(quo_link_fate_name(end->fate)) : end->text;
    if ((!was_up && !is_new_reason(peer, reason)) || is_told(peer, event, reason))
        return;
    quo_log(level, event, "%s=%s host=%s port=%u fate=%s status=%s why=%s do=\"%s\"",
            peer->peers->role, peer->target.name, peer->target.host, (unsigned)peer->target.port,
            quo_link_fate_name(end->fate), quo_status_name(end->status),
            quo_log_quote(end->text, quoted, sizeof quoted),
            end->status == QUO_TOO_OLD ? upgrade_it
            : was_up                   ? see_its_log
                                       : start_it);
}

/* A peer that cannot do TLS yet says so at once, so silence is none of its signs. Returns whether
 * the same address is tried without. */
static bool falls_back(struct peer *peer, const struct quo_link_end *end, bool was_up)
{
    struct quo_link *link = &peer->link;
    link->plain = link->secure && !was_up && end->fate != QUO_LINK_SILENT &&
                  end->status != QUO_TOO_OLD && quo_member_tls_allows_plaintext(link->tls);
    if (!link->plain)
        return false;
    char why[256];
    snprintf(why, sizeof why, "%.*s", (int)end->text.len, (const char *)end->text.data);
    complain(peer, QUO_LOG_WARN, "peer.tls_failed", why,
             "correct the certificates, or the clocks; the link is plain meanwhile");
    peer->tried -= peer->tried > 0; /* 0: it has other addresses by now */
    return true;
}

static void on_end(struct quo_link *link, const struct quo_link_end *end, bool was_up)
{
    struct peer *peer = peer_of(link);
    struct quo_peers *peers = peer->peers;
    if (end->fate == QUO_LINK_REFUSED && end->status == QUO_TOO_OLD)
        peer->refusal =
            (struct quo_link_refusal){link->protocol, quo_mono_us(quo_loop_env(peers->loop))};
    if (falls_back(peer, end, was_up)) {
        pause_peer(peer, 0);
        return;
    }
    if (!was_up && peer->tried < peer->addresses.count) {
        pause_peer(peer, 0);
        return;
    }
    peer->tried = 0;
    log_end(peer, end, was_up);
    /* A peer that comes and goes at once is not courted as one that was there all the time. */
    if (was_up && quo_mono_us(quo_loop_env(peers->loop)) - peer->up_us >= PAUSE_CAP_MAX_US)
        peer->pause_cap_us = PAUSE_CAP_MIN_US;
    if (end->fate == QUO_LINK_LOST || end->fate == QUO_LINK_SILENT)
        pause_jittered(peer);
    else
        pause_peer(peer, PAUSE_CAP_MAX_US);
    if (was_up)
        peers->transport.events->on_down(peers->transport.receiver, peer->index);
}

static const struct quo_link_ops link_ops = {
    .on_hello = on_hello,
    .on_up = on_up,
    .on_frame = on_frame,
    .on_end = on_end,
};

/* Time */

static uint64_t deadline(struct quo_timed *timed)
{
    return QUO_CONTAINER_OF(timed, struct quo_peers, timed)->next_us;
}

static void expire(struct quo_timed *timed, uint64_t mono_us)
{
    struct quo_peers *peers = QUO_CONTAINER_OF(timed, struct quo_peers, timed);
    QUO_REQUIRE(peers->transport.events != NULL);
    const bool tick = mono_us >= peers->tick_us;
    if (tick)
        peers->tick_us = mono_us + QUO_LINK_TICK_US;
    if (tick && peers->options.tls != NULL)
        quo_member_tls_warn_of_expiry(peers->options.tls, quo_wall_ms(quo_loop_env(peers->loop)));
    peers->next_us = peers->tick_us;
    for (uint32_t i = 0; i < peers->count; i++) {
        struct peer *peer = &peers->at[i];
        if (peer->link.state != QUO_LINK_CLOSED && tick)
            quo_link_tick(&peer->link, mono_us);
        else if (peer->link.state == QUO_LINK_CLOSED && mono_us >= peer->try_us)
            try_peer(peer);
        if (peer->link.state == QUO_LINK_CLOSED)
            peers->next_us = QUO_MIN(peers->next_us, peer->try_us);
    }
}

/* Transport */

static struct quo_link *link_to(struct quo_transport *transport, uint64_t peer)
{
    struct quo_peers *peers = QUO_CONTAINER_OF(transport, struct quo_peers, transport);
    QUO_REQUIRE(peer < peers->count);
    return &peers->at[peer].link;
}

static enum quo_status reserve(struct quo_transport *transport, uint64_t peer, size_t body_len,
                               uint8_t **ret_body)
{
    return quo_link_reserve(link_to(transport, peer), body_len, ret_body);
}

static void seal(struct quo_transport *transport, uint64_t peer, uint8_t type, uint64_t id)
{
    quo_link_seal(link_to(transport, peer), type, id);
}

static const struct quo_transport_ops transport_ops = {.reserve = reserve, .seal = seal};

/* Making and freeing */

static struct target target_of(const struct quo_peers_options *options, uint32_t index)
{
    if (options->proxies) {
        const struct quo_proxy_info *proxy = &options->map->proxies[index];
        return (struct target){proxy->name, proxy->host, proxy->port, 0};
    }
    const struct quo_node_info *node = &options->map->nodes[index];
    return (struct target){node->name, node->host, node->port, node->replica};
}

static bool is_self(const struct quo_peers_options *options, const struct peer *peer)
{
    return options->proxies ? peer->index == options->own
                            : options->self != 0 && peer->target.replica == options->self;
}

/* The next attempt, at once, is made where the map says now. */
static void aim(struct peer *peer)
{
    quo_lookup_free(peer->lookup);
    peer->lookup = NULL;
    peer->tried = 0;
    peer->addresses.count = 0;
    peer->pause_cap_us = PAUSE_CAP_MIN_US;
    peer->is_name =
        quo_resolve(peer->target.host, peer->target.port, AI_NUMERICHOST, &peer->addresses) != 0;
    snprintf(peer->aimed_at, sizeof peer->aimed_at, "%s", peer->target.host);
    peer->aimed_us = quo_mono_us(quo_loop_env(peer->peers->loop));
    peer->is_late = false;
    pause_peer(peer, 0);
}

static void init_peer(struct quo_peers *peers, uint32_t index,
                      const struct quo_peers_options *options)
{
    struct peer *peer = &peers->at[index];
    peer->peers = peers;
    peer->index = index;
    peer->target = target_of(options, index);
    if (is_self(options, peer))
        peer->try_us = UINT64_MAX;
    else
        aim(peer);
    peer->link.ops = &link_ops;
    peer->link.loop = peers->loop;
    peer->link.stats = &peers->stats;
    peer->link.tls = peers->options.tls;
    peer->link.hello.cluster = options->map->cluster;
    peer->link.hello.replica = options->self;
    peer->link.hello.epoch = options->map->epoch;
    peer->link.slack_us = options->self != 0 ? quo_link_slack_us(options->map) : 0;
}

struct quo_peers *quo_peers_new(const struct quo_peers_options *options)
{
    const struct quo_map *map = options->map;
    const uint32_t count = options->proxies ? map->proxy_count : map->node_count;
    /* A map that is followed may get more nodes. */
    const uint32_t max = options->proxies ? count : QUO_NODES_MAX;
    struct quo_peers *peers = calloc(1, sizeof *peers + max * sizeof peers->at[0]);
    if (peers == NULL)
        return NULL;
    peers->transport.ops = &transport_ops;
    peers->loop = options->loop;
    peers->options = *options;
    peers->cluster = map->cluster;
    peers->role = options->proxies ? "proxy" : "node";
    peers->count = count;
    for (uint32_t i = 0; i < count; i++)
        init_peer(peers, i, options);
    peers->timed.deadline = deadline;
    peers->timed.expire = expire;
    quo_loop_add_timed(peers->loop, &peers->timed);
    return peers;
}

/* Another node has taken the index of one that has left, which may still be connected. */
static void replace_peer(struct peer *peer)
{
    struct quo_peers *peers = peer->peers;
    const uint32_t index = peer->index;
    const bool was_up = peer->link.state == QUO_LINK_UP;

    quo_link_close(&peer->link);
    quo_lookup_free(peer->lookup);
    memset(peer, 0, sizeof *peer);
    init_peer(peers, index, &peers->options);
    if (was_up)
        peers->transport.events->on_down(peers->transport.receiver, index);
}

void quo_peers_follow_map(struct quo_peers *peers)
{
    const struct quo_map *map = peers->options.map;
    const uint64_t slack_us = quo_link_slack_us(map);
    QUO_REQUIRE(!peers->options.proxies);
    for (uint32_t i = 0; i < peers->count; i++) {
        struct peer *peer = &peers->at[i];
        if (peer->target.replica != map->nodes[i].replica)
            replace_peer(peer);
        const uint16_t port = peer->target.port;
        peer->target = target_of(&peers->options, i);
        peer->link.hello.epoch = map->epoch;
        peer->link.slack_us = peers->options.self != 0 ? slack_us : 0;
        if (!is_self(&peers->options, peer) &&
            (peer->target.port != port || strcmp(peer->target.host, peer->aimed_at) != 0))
            aim(peer);
    }
    while (peers->count < map->node_count)
        init_peer(peers, peers->count++, &peers->options);
}

void quo_peers_free(struct quo_peers *peers)
{
    if (peers == NULL)
        return;
    quo_loop_remove_timed(peers->loop, &peers->timed);
    for (uint32_t i = 0; i < peers->count; i++) {
        quo_link_close(&peers->at[i].link);
        quo_lookup_free(peers->at[i].lookup);
    }
    free(peers);
}

struct quo_transport *quo_peers_transport(struct quo_peers *peers)
{
    return &peers->transport;
}

const struct quo_net_stats *quo_peers_stats(const struct quo_peers *peers)
{
    return &peers->stats;
}

bool quo_peers_up(const struct quo_peers *peers, uint32_t index)
{
    QUO_REQUIRE(index < peers->count);
    return quo_link_answers(&peers->at[index].link);
}

uint32_t quo_peers_refused_protocol(const struct quo_peers *peers, uint32_t index)
{
    QUO_REQUIRE(index < peers->count);
    return quo_link_refused_protocol(peers->at[index].refusal,
                                     quo_mono_us(quo_loop_env(peers->loop)));
}

uint32_t quo_peers_oldest_protocol(const struct quo_peers *peers)
{
    uint32_t oldest = QUO_PROTOCOL_NEWEST;

    for (uint32_t i = 0; i < peers->count; i++) {
        if (peers->at[i].link.state == QUO_LINK_UP)
            oldest = QUO_MIN(oldest, peers->at[i].link.protocol);
    }
    return oldest;
}

bool quo_peers_probe(struct quo_peers *peers, uint32_t delay_us, uint32_t *ret_best_us)
{
    uint32_t connected = 0, delayed = 0, best_us;
    uint64_t sum_us = 0;

    for (uint32_t i = 0; i < peers->count; i++) {
        if (peers->at[i].link.state != QUO_LINK_UP)
            continue;
        const uint64_t way_us = quo_link_probe(&peers->at[i].link, &best_us);
        connected++;
        delayed += way_us > (uint64_t)best_us + delay_us;
        sum_us += best_us;
    }
    *ret_best_us = (uint32_t)(sum_us / QUO_MAX(connected, 1u));
    return 2 * delayed > connected;
}
