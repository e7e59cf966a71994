/* One process that shares maps with three nodes, whose frames the test plays. */
#ifndef QUORATE_TESTS_UNIT_MAP_SHARING_BED_H
#define QUORATE_TESTS_UNIT_MAP_SHARING_BED_H

#include "quorate/map_file.h"
#include "quorate/map_sharing.h"
#include "quorate/rpc.h"
#include "tests/support/test.h"

#define SENT_MAX 32u

/* One frame that left. */
struct sent {
    uint64_t peer, id;
    uint8_t type;
    uint32_t epoch;
    size_t text_len;
};

struct bed {
    struct quo_env env;
    struct quo_transport nodes, asked;
    struct quo_map *map;
    struct quo_map_snapshot *newest;
    struct quo_map_sharing sharing;
    bool takes;      /* what comes */
    bool other_host; /* The maps that come give n3 another address. */
    uint32_t offered;
    bool in_force;       /* the last one */
    uint32_t shared;     /* how often nodes were seen to have the newest */
    uint64_t current_us; /* as on_current said it last */
    struct sent sent[SENT_MAX];
    uint32_t sent_count;
    uint8_t *reserved;
    size_t reserved_len;
    uint32_t frames, ups, downs; /* that the receivers behind got */
    uint64_t mono_us;
};
static struct bed bed;

static struct quo_map_snapshot *make(uint32_t epoch)
{
    struct quo_map_snapshot *snapshot;
    char text[700], why[200];
    const int len = snprintf(
        text, sizeof text,
        "{\"cluster\": \"a1\", \"epoch\": %u, \"replicas\": 1, \"partitions\": 4, \"nodes\": ["
        "{\"name\": \"n1\", \"replica\": \"1\", \"host\": \"h\", \"port\": 1},"
        "{\"name\": \"n2\", \"replica\": \"2\", \"host\": \"h\", \"port\": 2},"
        "{\"name\": \"n3\", \"replica\": \"3\", \"host\": \"%s\", \"port\": 3}],"
        " \"namespaces\": []}",
        epoch, bed.other_host ? "i" : "h");
    if (quo_map_snapshot_parse(quo_slice(text, (size_t)len), &snapshot, why, sizeof why) != QUO_OK)
        fail_msg("%s", why);
    return snapshot;
}

static uint64_t mono_us(struct quo_env *env)
{
    (void)env;
    return bed.mono_us;
}
static uint64_t chance(struct quo_env *env)
{
    (void)env;
    return 1;
}
static const struct quo_env_ops env_ops = {.mono_us = mono_us, .random = chance};

static enum quo_status reserve(struct quo_transport *transport, uint64_t peer, size_t len,
                               uint8_t **ret_body)
{
    (void)transport, (void)peer;
    assert_null(bed.reserved);
    *ret_body = bed.reserved = malloc(len);
    bed.reserved_len = len;
    return QUO_OK;
}
static void seal(struct quo_transport *transport, uint64_t peer, uint8_t type, uint64_t id)
{
    struct quo_msg_map message; /* MAPPED is laid out alike */
    (void)transport;
    assert_true(bed.sent_count < SENT_MAX);
    assert_int_equal(quo_msg_map_decode(quo_slice(bed.reserved, bed.reserved_len), &message),
                     QUO_OK);
    bed.sent[bed.sent_count++] = (struct sent){peer, id, type, message.epoch, message.text.len};
    free(bed.reserved);
    bed.reserved = NULL;
}
static const struct quo_transport_ops transport_ops = {reserve, seal};

static void behind_frame(void *receiver, uint64_t peer, const struct quo_frame *frame)
{
    (void)receiver, (void)peer, (void)frame;
    bed.frames++;
}
static void behind_up(void *receiver, uint64_t peer)
{
    (void)receiver, (void)peer;
    bed.ups++;
}
static void behind_down(void *receiver, uint64_t peer)
{
    (void)receiver, (void)peer;
    bed.downs++;
}
static const struct quo_transport_events behind = {behind_frame, behind_up, behind_down};

static void on_map(void *context, struct quo_map_snapshot *map, const char *from, bool in_force)
{
    (void)context, (void)from;
    bed.offered++;
    bed.in_force = in_force;
    if (!bed.takes)
        return;
    quo_map_snapshot_release(bed.newest);
    bed.newest = quo_map_snapshot_acquire(map);
}

static void on_shared(void *context)
{
    (void)context;
    bed.shared++;
}

static void on_current(void *context, uint64_t asked_us)
{
    (void)context;
    bed.current_us = asked_us;
}

static int set_up_one(bool is_proxy)
{
    memset(&bed, 0, sizeof bed);
    bed.env.ops = &env_ops;
    bed.takes = true;
    bed.newest = make(5);
    bed.map = quo_map_snapshot_copy_map(bed.newest);
    bed.nodes = bed.asked = (struct quo_transport){&transport_ops, &behind, NULL};
    const struct quo_map_sharing_options options = {
        .env = &bed.env,
        .nodes = &bed.nodes,
        .asked = is_proxy ? NULL : &bed.asked,
        .map = bed.map,
        .newest = &bed.newest,
        .on_map = on_map,
        .on_shared = on_shared,
        .on_current = is_proxy ? on_current : NULL,
    };
    quo_map_sharing_open(&bed.sharing, &options);
    return 0;
}

static int set_up_proxy(void **state)
{
    (void)state;
    return set_up_one(true);
}

static int tear_down(void **state)
{
    (void)state;
    quo_map_snapshot_release(bed.sharing.candidate);
    quo_map_snapshot_release(bed.newest);
    quo_map_free(bed.map);
    return 0;
}

static void up(uint64_t node)
{
    bed.nodes.events->on_up(bed.nodes.receiver, node);
}

/* The text of a map comes if `sends`. */
static void receive(struct quo_transport *transport, uint64_t peer, uint8_t type, uint32_t epoch,
                    bool sends)
{
    struct quo_map_snapshot *map = make(epoch);
    const struct quo_msg_map message = {epoch, sends ? map->text : quo_slice(NULL, 0)};
    uint8_t body[1024];
    quo_msg_map_encode(&message, body);
    const struct quo_frame frame = {type, QUO_MAP_SHARING_ID | bed.mono_us,
                                    quo_slice(body, quo_msg_map_size(&message))};
    transport->events->on_frame(transport->receiver, peer, &frame);
    quo_map_snapshot_release(map);
}

#endif
