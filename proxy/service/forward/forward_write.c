/* Encodes and decodes the writes that one proposer forwards to another. */
#include "proxy/service/forward/forward.h"

/* The moment at which a value ends travels in a field that the write does not use: `value` for an
 * addition, and `by` for all others. */
static void encode_end(uint64_t ends_ms, uint8_t *scratch, struct quo_msg_forward *message)
{
    if (message->type == QUO_REQUEST_ADD) {
        quo_put_u64(scratch, ends_ms);
        message->value = quo_slice(scratch, sizeof ends_ms);
    } else {
        message->by = ends_ms;
    }
}

static void decode_end(const struct quo_msg_forward *message, struct quo_write *write)
{
    if (message->type != QUO_REQUEST_ADD) {
        write->ends_ms = message->by;
        write->by = 0;
    } else if (message->value.len == sizeof write->ends_ms) {
        write->ends_ms = quo_get_u64(message->value.data);
        write->value = quo_slice(NULL, 0);
    }
}

void quo_forward_encode_write(const struct quo_write *write,
                              uint8_t scratch[QUO_FORWARD_SCRATCH_SIZE],
                              struct quo_msg_forward *ret)
{
    for (uint8_t i = 0; i < write->tag_count; i++)
        quo_version_encode(write->tags[i], scratch + i * QUO_VERSION_SIZE);
    ret->tags = quo_slice(scratch, (size_t)write->tag_count * QUO_VERSION_SIZE);
    ret->flags |= (uint8_t)(QUO_FORWARD_WANTS_WAITED | (write->has_min ? QUO_FORWARD_HAS_MIN : 0) |
                            (write->has_max ? QUO_FORWARD_HAS_MAX : 0) |
                            (write->ends_ms != 0 ? QUO_FORWARD_ENDS : 0));
    ret->condition = (uint8_t)write->condition;
    ret->opid_high = quo_get_u64(write->opid.bytes);
    ret->opid_low = quo_get_u64(write->opid.bytes + 8);
    ret->since = write->since;
    ret->digest = write->digest;
    ret->by = (uint64_t)write->by;
    ret->min = (uint64_t)write->min;
    ret->max = (uint64_t)write->max;
    ret->ttl_ms = write->ttl_ms;
    ret->content_type = write->content_type;
    ret->value = write->value;
    if (write->ends_ms != 0)
        encode_end(write->ends_ms, scratch + ret->tags.len, ret);
}

struct quo_write quo_forward_decode_write(const struct quo_msg_forward *message)
{
    /* The members are not named, so that a new member of struct quo_write fails to compile until
     * this message carries it. */
    struct quo_write ret = {
        (enum quo_change_type)0,
        (enum quo_condition_type)message->condition,
        (uint8_t)(message->tags.len / QUO_VERSION_SIZE),
        {QUO_VERSION_NONE},
        true, /* a forwarded operation always has an id */
        {{0}},
        message->since,
        message->digest,
        message->content_type,
        message->value,
        message->ttl_ms,
        0, /* decode_end() sets the moment */
        (int64_t)message->by,
        (int64_t)message->min,
        (int64_t)message->max,
        (message->flags & QUO_FORWARD_HAS_MIN) != 0,
        (message->flags & QUO_FORWARD_HAS_MAX) != 0,
        false, /* a write that only replays is not forwarded */
        NULL,  /* the part comes with FORWARD_PART */
    };

    for (uint8_t i = 0; i < ret.tag_count; i++)
        ret.tags[i] = quo_version_decode(message->tags.data + i * QUO_VERSION_SIZE);
    quo_put_u64(ret.opid.bytes, message->opid_high);
    quo_put_u64(ret.opid.bytes + 8, message->opid_low);
    if ((message->flags & QUO_FORWARD_ENDS) != 0)
        decode_end(message, &ret);
    return ret;
}

struct quo_msg_forward_part quo_forward_encode_batch_step(const struct quo_part *part)
{
    return (struct quo_msg_forward_part){
        .type = (uint8_t)part->type,
        .code = (uint8_t)part->code,
        .from = part->from,
        .set = part->set,
        .decided = part->decided,
    };
}

/* The steps of convoys are never forwarded, so their members stay zero. */
struct quo_part quo_forward_decode_batch_step(const struct quo_msg_forward_part *message)
{
    return (struct quo_part){
        .type = (enum quo_part_type)message->type,
        .code = (enum quo_change_code)message->code,
        .from = message->from,
        .set = message->set,
        .decided = message->decided,
    };
}
