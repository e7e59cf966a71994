/* One server, for which the test plays a proxy and all other nodes. */
#ifndef QUORATE_TESTS_SERVER_SURROUNDED_H
#define QUORATE_TESTS_SERVER_SURROUNDED_H

#include "quorate/collection.h"
#include "storage-node/background/internal.h"
#include "tests/unit/server/harness.h"

enum { AT_SECOND, AT_THIRD, AT_STRANGER, AT_SELF, PROXY = 77 };
#define NS_COUNTERS quo_collection_ns(NS_CRDT, QUO_COLLECTION_COUNTER)
#define RETENTION_S 600u

static struct harness h;
static struct surroundings {
    bool is_up[AT_SELF];
    uint32_t protocol; /* The newest that the proxy and the other nodes know. */
    uint8_t kept_type; /* Frames of other types to nodes are lost. */
    uint32_t count;
    struct asked {
        uint64_t peer, id;
        uint8_t *body;
        size_t len;
    } asked[1024], reserved;
} around;

static inline enum quo_status around_reserve(struct quo_transport *transport, uint64_t peer,
                                             size_t len, uint8_t **ret_body)
{
    if (transport == h.mesh && !around.is_up[peer])
        return QUO_UNAVAILABLE;
    *ret_body = malloc(len);
    around.reserved = (struct asked){.peer = peer, .body = *ret_body, .len = len};
    return QUO_OK;
}

static inline void around_seal(struct quo_transport *transport, uint64_t peer, uint8_t type,
                               uint64_t id)
{
    const struct quo_transport *to = peer == PROXY ? &h.transport : h.mesh;
    struct asked sent = around.reserved;

    sent.id = id;
    if (transport != h.mesh) {
        to->events->on_frame(to->receiver, peer,
                             &(struct quo_frame){type, id, quo_slice(sent.body, sent.len)});
    } else if (type == around.kept_type) {
        assert_true(around.count < QUO_COUNT(around.asked));
        around.asked[around.count++] = sent;
        return;
    }
    free(sent.body);
}

static const struct quo_transport_ops around_ops = {around_reserve, around_seal};

/* SEND hands the server a request and returns its id. ANSWER answers a frame that was kept. */
#define DELIVER(peer, id, name, ...)                                                               \
    (void)quo_send_##name(&(struct quo_transport){.ops = &around_ops}, peer, id,                   \
                          &(struct quo_msg_##name){__VA_ARGS__})
#define SEND(name, ...) (DELIVER(PROXY, ++h.last_id, name, __VA_ARGS__), last_request())
#define ANSWER(at, name, ...) DELIVER(around.asked[at].peer, around.asked[at].id, name, __VA_ARGS__)
#define ROUTED                                                                                     \
    .partition = h.partition,                                                                      \
    .entry = quo_entry_encode_to_slice(&h.entry, (uint8_t[QUO_ENTRY_SIZE_MAX]){0})

static inline uint64_t last_request(void)
{
    return h.last_id;
}

static inline struct quo_slice asked_body(uint32_t at)
{
    assert_true(at < around.count);
    return quo_slice(around.asked[at].body, around.asked[at].len);
}

static inline uint32_t around_oldest(struct quo_transport *transport)
{
    (void)transport;
    return around.protocol;
}

static inline bool around_knows(struct quo_transport *transport, uint64_t peer, uint32_t protocol)
{
    (void)peer;
    return protocol <= around_oldest(transport);
}

static inline bool around_proxy(struct quo_transport *transport, uint64_t *ret_peer)
{
    (void)transport;
    *ret_peer = PROXY;
    return true;
}

static inline void set_link(uint32_t peer, bool is_up)
{
    around.is_up[peer] = is_up;
    (is_up ? h.mesh->events->on_up : h.mesh->events->on_down)(h.mesh->receiver, peer);
}

/* The server gets a turn at each of its deadlines. */
static inline void run_for_ms(uint64_t ms)
{
    const uint64_t until_us = h.mono_us + ms * 1000;

    h.wall_ms += ms;
    for (uint32_t turns = 0; turns == 0 || quo_server_deadline(h.server) <= until_us; turns++) {
        assert_true(turns < 100000);
        if (turns > 0)
            h.mono_us = QUO_MAX(h.mono_us, quo_server_deadline(h.server));
        turn(&h);
        settle(&h);
    }
    h.mono_us = until_us;
}

static inline const struct quo_msg_reply *await_reply(uint64_t id, enum quo_status status)
{
    run_for_ms(0);
    return expect(&h, id, status);
}

static inline void crash_and_reopen(void)
{
    settle(&h);
    quo_server_free(h.server);
    memset(around.is_up, 0, sizeof around.is_up);
    harness_open(&h);
}

static inline uint64_t store_blind(uint32_t ns, struct quo_slice key, uint8_t flags,
                                   struct quo_record record)
{
    uint8_t bytes[256];

    record.flags |= QUO_RECORD_BLIND;
    quo_record_encode(&record, bytes);
    return SEND(store, ROUTED, .ns = ns, .kind = kind_of(quo_collection_base(ns)),
                .flags = QUO_STORE_SYNC | flags, .key = key,
                .record = quo_slice(bytes, quo_record_size(&record)));
}

static inline uint64_t send_floor(enum quo_floor_stage stage, uint64_t n)
{
    return SEND(floor, ROUTED, .namespaces = h.server->background->namespaces_digest,
                .stage = (uint8_t)stage, .floor = version_of(n));
}

static inline void report_equal(uint64_t replica)
{
    SEND(equal, ROUTED, .replica = replica, .since_us = ++h.mono_us);
}

static inline int surround(void **state)
{
    static struct quo_transport mesh = {.ops = &around_ops};
    const uint64_t replicas[] = {SECOND, THIRD, STRANGER, SELF};

    (void)state;
    around = (struct surroundings){.protocol = QUO_PROTOCOL_NEWEST};
    harness_prepare(&h);
    for (size_t i = 0; i < QUO_COUNT(replicas); i++)
        h.map->nodes[h.map->node_count++] =
            (struct quo_node_info){.replica = replicas[i], .port = 1};
    for (uint32_t i = 0; i < h.map->namespace_count; i++) {
        h.map->namespaces[i].rs = h.map->namespaces[i].ws = 2;
        h.map->namespaces[i].retention_s = RETENTION_S;
    }
    h.mesh = &mesh;
    h.oldest_peer = around_oldest;
    h.knows = h.mesh_knows = around_knows;
    h.any_proxy = around_proxy;
    h.other_type = QUO_MESSAGE_MEND;
    h.build = "1.2.3 abcdef";
    harness_open(&h);
    return 0;
}

static inline int stop_surrounded(void **state)
{
    (void)state;
    harness_stop(&h);
    while (around.count > 0)
        free(around.asked[--around.count].body);
    return 0;
}

#endif
