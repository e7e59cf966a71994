/* A service whose four nodes reply as the test tells them to, and the newest map of its proxy. */
#ifndef QUORATE_TESTS_PLANS_NODES_H
#define QUORATE_TESTS_PLANS_NODES_H

#include "quorate/map_file.h"
#include "quorate/map_snapshot.h"
#include "tests/unit/service/fake.h"

static struct fake f;
static struct quo_map_snapshot *newest;
static int calls; /* How often the callback of the case has run. */

static inline int nodes_setup(void **state)
{
    (void)state;
    fake_init(&f);
    f.map.partition_count = 16;
    for (uint32_t i = 1; i < f.map.partition_count; i++)
        f.map.entries[i] = f.map.entries[0];
    newest = NULL;
    calls = 0;
    return 0;
}

static inline int nodes_teardown(void **state)
{
    (void)state;
    fake_stop(&f);
    quo_map_snapshot_release(newest);
    return 0;
}

static inline void adopt_text(struct quo_slice text)
{
    char why[200];

    quo_map_snapshot_release(newest);
    newest = NULL;
    if (quo_map_snapshot_parse(text, &newest, why, sizeof why) != QUO_OK)
        fail_msg("%s", why);
}

static inline void adopt_own_map(void)
{
    struct quo_text text = {0};

    f.map.entries_digest = quo_map_digest_entries(&f.map);
    quo_map_write(&f.map, &text);
    adopt_text(quo_slice(text.data, text.size));
    quo_text_free(&text);
}

/* Expects that the next request is of this type and for this node. Returns its body. */
static inline struct quo_slice expect_request(uint8_t type, uint64_t node)
{
    const struct fake_frame frame = fake_next(&f, type);

    assert_int_equal(frame.peer, node);
    return quo_slice(frame.body, frame.body_len);
}

/* This function and the macro reply to the request that expect_request() returned last. */
static inline void reply_with_bytes(uint8_t type, struct quo_slice body)
{
    const struct fake_frame *to = &f.frames[f.first - 1];

    f.transport.events->on_frame(f.transport.receiver, to->peer,
                                 &(struct quo_frame){type, to->id, body});
}

#define REPLY(TYPE, name, ...)                                                                     \
    do {                                                                                           \
        const struct quo_msg_##name reply = {__VA_ARGS__};                                         \
        uint8_t bytes[4096];                                                                       \
        quo_msg_##name##_encode(&reply, bytes);                                                    \
        reply_with_bytes(QUO_MESSAGE_##TYPE, quo_slice(bytes, quo_msg_##name##_size(&reply)));     \
    } while (0)

static inline void lose_node(uint64_t node)
{
    f.refuse[node] = QUO_UNAVAILABLE;
    f.transport.events->on_down(f.transport.receiver, node);
}

#endif
