/* What a write is to do reaches the proxy that it is handed to, whole. */
#include "proxy/service/forward/forward.h"
#include "tests/support/test.h"

static struct quo_write full_write(void)
{
    struct quo_write write = {
        .condition = QUO_CONDITION_TAGS,
        .tag_count = QUO_CONDITIONS_MAX,
        .has_opid = true,
        .since = 0x1122334455667788,
        .digest = 0x99aabbccddeeff00,
        .content_type = quo_slice_of("text/plain"),
        .value = quo_slice_of("a value"),
        .ttl_ms = 86400000,
        .by = -5,
        .min = INT64_MIN,
        .max = INT64_MAX,
        .has_min = true,
        .has_max = true,
    };

    for (uint8_t i = 0; i < QUO_CONDITIONS_MAX; i++)
        write.tags[i] = (struct quo_version){.hlc = 1000u + i, .node = UINT64_MAX - i};
    for (size_t i = 0; i < sizeof write.opid.bytes; i++)
        write.opid.bytes[i] = (uint8_t)(0xf0 + i);
    return write;
}

static void assert_same(const struct quo_write *found, const struct quo_write *wanted)
{
    assert_int_equal(found->condition, wanted->condition);
    assert_int_equal(found->tag_count, wanted->tag_count);
    for (uint8_t i = 0; i < wanted->tag_count; i++)
        assert_int_equal(quo_version_compare(found->tags[i], wanted->tags[i]), 0);
    assert_int_equal(found->has_opid, wanted->has_opid);
    assert_memory_equal(&found->opid, &wanted->opid, sizeof wanted->opid);
    assert_int_equal(found->since, wanted->since);
    assert_int_equal(found->digest, wanted->digest);
    assert_true(quo_slice_equal(found->content_type, wanted->content_type));
    assert_true(quo_slice_equal(found->value, wanted->value));
    assert_int_equal(found->ttl_ms, wanted->ttl_ms);
    assert_int_equal(found->ends_ms, wanted->ends_ms);
    assert_true(found->by == wanted->by && found->min == wanted->min && found->max == wanted->max);
    assert_int_equal(found->has_min, wanted->has_min);
    assert_int_equal(found->has_max, wanted->has_max);
}

TEST(arrives_whole)
{
    struct quo_write write = full_write(), arrived;
    uint8_t scratch[QUO_FORWARD_SCRATCH_SIZE], body[4096];
    struct quo_msg_forward sent = {.flags = QUO_FORWARD_SENT, .key = quo_slice_of("k")}, received;

    quo_forward_encode_write(&write, scratch, &sent);
    assert_true(quo_msg_forward_size(&sent) <= sizeof body);
    quo_msg_forward_encode(&sent, body);
    assert_int_equal(
        quo_msg_forward_decode(quo_slice(body, quo_msg_forward_size(&sent)), &received), QUO_OK);
    arrived = quo_forward_decode_write(&received);
    assert_same(&arrived, &write);
    assert_true((received.flags & QUO_FORWARD_SENT) != 0);
}

/* A proxy of an older release goes by the ttl. */
TEST(the_moment_of_the_end_arrives)
{
    const struct quo_write write = {
        .has_opid = true, .ttl_ms = 30000, .ends_ms = UINT64_C(1766084409828)};
    uint8_t scratch[QUO_FORWARD_SCRATCH_SIZE];
    struct quo_msg_forward message = {0};

    quo_forward_encode_write(&write, scratch, &message);
    const struct quo_write arrived = quo_forward_decode_write(&message);
    assert_same(&arrived, &write);
    assert_int_equal(message.ttl_ms, 30000);
}

TEST(an_addition_keeps_its_amount_beside_the_moment)
{
    struct quo_write write = full_write();
    uint8_t scratch[QUO_FORWARD_SCRATCH_SIZE];
    struct quo_msg_forward message = {.type = QUO_REQUEST_ADD};

    write.value = quo_slice(NULL, 0);
    write.ends_ms = UINT64_C(1766084409828);
    quo_forward_encode_write(&write, scratch, &message);
    const struct quo_write arrived = quo_forward_decode_write(&message);
    assert_same(&arrived, &write);
}

TEST(nothing_is_made_up)
{
    struct quo_write write = {.has_opid = true}, arrived;
    uint8_t scratch[QUO_FORWARD_SCRATCH_SIZE];
    struct quo_msg_forward message = {0};

    quo_forward_encode_write(&write, scratch, &message);
    arrived = quo_forward_decode_write(&message);
    assert_same(&arrived, &write);
}

TEST(a_part_arrives_whole)
{
    const struct quo_part part = {
        .type = QUO_PART_DROP,
        .set = {1, 2},
        .decided = {3, 4},
        .from = 5,
        .code = QUO_CHANGE_FENCED,
    };
    struct quo_msg_forward_part sent = quo_forward_encode_batch_step(&part), received;
    uint8_t body[512];

    sent.forward = quo_slice_of("a FORWARD");
    assert_true(quo_msg_forward_part_size(&sent) <= sizeof body);
    quo_msg_forward_part_encode(&sent, body);
    assert_int_equal(
        quo_msg_forward_part_decode(quo_slice(body, quo_msg_forward_part_size(&sent)), &received),
        QUO_OK);
    const struct quo_part arrived = quo_forward_decode_batch_step(&received);
    assert_int_equal(arrived.type, part.type);
    assert_true(quo_version_equal(arrived.set, part.set));
    assert_true(quo_version_equal(arrived.decided, part.decided));
    assert_true(arrived.from == part.from);
    assert_int_equal(arrived.code, part.code);
    assert_true(quo_slice_equal(received.forward, sent.forward));
}
