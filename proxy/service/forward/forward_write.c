#include "proxy/service/forward/forward.h"

void quo_forward_encode_write(const struct quo_write *write, uint8_t tags[QUO_FORWARD_TAGS_SIZE],
                              struct quo_msg_forward *ret)
{
    for (uint8_t i = 0; i < write->tag_count; i++)
        quo_version_encode(write->tags[i], tags + i * QUO_VERSION_SIZE);
    ret->tags = quo_slice(tags, (size_t)write->tag_count * QUO_VERSION_SIZE);
    ret->flags |= (uint8_t)((write->has_min ? QUO_FORWARD_HAS_MIN : 0) |
                            (write->has_max ? QUO_FORWARD_HAS_MAX : 0) |
                            (write->ends_ms != 0 ? QUO_FORWARD_ENDS : 0));
    ret->condition = (uint8_t)write->condition;
    ret->opid_high = quo_get_u64(write->opid.bytes);
    ret->opid_low = quo_get_u64(write->opid.bytes + 8);
    ret->since = write->since;
    ret->digest = write->digest;
    ret->by = write->ends_ms != 0 ? write->ends_ms : (uint64_t)write->by;
    ret->min = (uint64_t)write->min;
    ret->max = (uint64_t)write->max;
    ret->ttl_ms = write->ttl_ms;
    ret->content_type = write->content_type;
    ret->value = write->value;
}

struct quo_write quo_forward_decode_write(const struct quo_msg_forward *message)
{
    const bool ends = (message->flags & QUO_FORWARD_ENDS) != 0;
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
        ends ? message->by : 0,
        ends ? 0 : (int64_t)message->by,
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
