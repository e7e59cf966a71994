/* A node answers a probe with as much padding, once its disk has synced. */
#include "quorate/testpoints.h"
#include "tests/unit/server/harness.h"

AROUND_EACH_TEST(harness_setup, harness_teardown);

static uint64_t send_probe(struct harness *h, uint32_t len)
{
    static uint8_t body[4 + QUO_PROBE_BYTES + 1];

    quo_put_u32(body, len);
    send_frame(h, QUO_MESSAGE_PROBE, body, 4 + len);
    return h->last_id;
}

TEST(a_probe_waits_for_a_commit)
{
    struct harness *h = *state;
    const uint64_t id = send_probe(h, QUO_PROBE_BYTES);

    assert_false(answered(h, id));
    settle(h);
    assert_int_equal(expect(h, id, QUO_OK)->record.len, QUO_PROBE_BYTES);
    quo_mutant_planted = QUO_MUTANT_PROBE_SKIPS_DISK;
    assert_true(answered(h, send_probe(h, 1)));
    quo_mutant_planted = QUO_MUTANT_NONE;
}

TEST(a_long_probe_is_refused_and_so_is_any_while_the_node_stops)
{
    struct harness *h = *state;

    expect(h, send_probe(h, QUO_PROBE_BYTES + 1), QUO_MALFORMED);
    quo_server_drain(h->server);
    expect(h, send_probe(h, 1), QUO_READ_ONLY);
}
