#include "proxy/http/syntax/guard.h"

enum frame_type {
    FRAME_DATA = 0,
    FRAME_HEADERS = 1,
    FRAME_RST_STREAM = 3,
    FRAME_WINDOW_UPDATE = 8,
    FRAME_CONTINUATION = 9,
};

#define FLAG_END_STREAM 0x1u
#define FLAG_END_HEADERS 0x4u
#define FLAG_PADDED 0x8u
#define FLAG_PRIORITY 0x20u
#define PRIORITY_LEN 5u
#define PREFACE_LEN 24u

const char *quo_flood_name(enum quo_flood flood)
{
    static const char *const names[QUO_FLOOD_COUNT] = {"none",
#define QUO_FLOOD(NAME, name, text) #name,
                                                       QUO_FLOODS(QUO_FLOOD)
#undef QUO_FLOOD
    };

    QUO_REQUIRE(flood < QUO_FLOOD_COUNT);
    return names[flood];
}

void quo_guard_init(struct quo_guard *guard)
{
    memset(guard, 0, sizeof *guard);
    guard->preface = PREFACE_LEN;
}

static void forget_stream(struct quo_guard *guard, uint32_t index)
{
    guard->body_bytes -= guard->streams[index].bytes;
    guard->streams[index] = guard->streams[--guard->stream_count];
}

/* Returns stream_count when it has no body under way. */
static uint32_t find_stream(const struct quo_guard *guard, uint32_t id)
{
    uint32_t i = 0;

    while (i < guard->stream_count && guard->streams[i].id != id)
        i++;
    return i;
}

/* Moves to the second that `mono_us` is in. */
static void decay(struct quo_guard *guard, uint64_t mono_us)
{
    uint64_t second = mono_us / 1000000;

    if (second == guard->second)
        return;
    guard->resets = guard->control = 0;
    for (; guard->second < second && guard->requests > 0; guard->second++) {
        guard->requests -= (guard->requests + 7) / 8;
        guard->cancelled -= (guard->cancelled + 7) / 8;
    }
    guard->second = second;
}

static enum quo_flood on_headers(struct quo_guard *guard, uint32_t id, uint8_t flags)
{
    guard->requests++;
    if (id > guard->highest) {
        guard->highest = id;
        /* Streams over the library's limit are refused by it and hold nothing. */
        if ((flags & FLAG_END_STREAM) == 0 && guard->stream_count < QUO_GUARD_STREAMS) {
            guard->streams[guard->stream_count].id = id;
            guard->streams[guard->stream_count].is_refused = false;
            guard->streams[guard->stream_count++].bytes = 0;
        }
    } else if ((flags & FLAG_END_STREAM) == 0) {
        /* The library would let a stream begin below a higher one, if PRIORITY has named it before.
         * RFC 9113 section 5.1.1 forbids that. */
        return QUO_FLOOD_BODIES;
    } else { /* trailers */
        uint32_t index = find_stream(guard, id);

        if (index < guard->stream_count)
            forget_stream(guard, index);
    }
    return QUO_FLOOD_NONE;
}

static enum quo_flood on_control(struct quo_guard *guard)
{
    return ++guard->control > QUO_GUARD_CONTROL_MAX ? QUO_FLOOD_CONTROL : QUO_FLOOD_NONE;
}

static enum quo_flood judge_bodies(const struct quo_guard *guard)
{
    return guard->body_bytes + guard->unseen_bytes > QUO_GUARD_BODIES_MAX ? QUO_FLOOD_BODIES
                                                                          : QUO_FLOOD_NONE;
}

static enum quo_flood on_data(struct quo_guard *guard, uint32_t id, uint8_t flags, uint32_t len)
{
    uint32_t index = find_stream(guard, id);

    if (index == guard->stream_count && len > 0 && guard->late > 0) {
        guard->late--;
        return QUO_FLOOD_NONE;
    }
    /* A frame for a stream that has no body costs us an RST_STREAM; an empty one moves nothing. */
    if (index == guard->stream_count || (len == 0 && (flags & FLAG_END_STREAM) == 0))
        return on_control(guard);
    if (!guard->streams[index].is_refused) {
        guard->streams[index].bytes += len;
        guard->body_bytes += len;
    }
    if ((flags & FLAG_END_STREAM) != 0)
        forget_stream(guard, index);
    return judge_bodies(guard);
}

static enum quo_flood on_reset(struct quo_guard *guard, uint32_t id)
{
    uint32_t index = find_stream(guard, id);

    if (index < guard->stream_count)
        forget_stream(guard, index);
    return ++guard->resets > QUO_GUARD_RESETS_MAX ? QUO_FLOOD_RESETS : QUO_FLOOD_NONE;
}

/* A header block is one HEADERS frame and the CONTINUATIONs up to END_HEADERS. */
static enum quo_flood on_block(struct quo_guard *guard, uint8_t flags, uint32_t len)
{
    guard->block_bytes += len;
    guard->block_frames++;
    guard->in_block = true;
    guard->is_padded = (flags & FLAG_PADDED) != 0;
    guard->priority = (flags & FLAG_PRIORITY) != 0 ? PRIORITY_LEN : 0;
    guard->padding = 0;
    if (guard->block_bytes > QUO_GUARD_BLOCK_MAX ||
        guard->block_frames > QUO_GUARD_BLOCK_FRAMES_MAX)
        return QUO_FLOOD_HEADERS;
    return QUO_FLOOD_NONE;
}

static enum quo_flood end_block(struct quo_guard *guard)
{
    const uint32_t cost = 2 * guard->block_bytes + QUO_GUARD_FIELD_COST * guard->block.fields;
    const uint32_t counted = cost - QUO_MIN(cost, QUO_GUARD_HEAD_SMALL);

    guard->block_bytes = guard->block_frames = 0;
    guard->block = (struct quo_hpack_count){0};
    guard->head_bytes += counted;
    guard->largest = QUO_MAX(guard->largest, counted);
    return guard->head_bytes > QUO_GUARD_HEADS_MAX ? QUO_FLOOD_HEADERS : QUO_FLOOD_NONE;
}

static enum quo_flood on_frame(struct quo_guard *guard, bool deaf)
{
    const uint8_t *head = guard->head;
    uint32_t len = (uint32_t)head[0] << 16 | (uint32_t)head[1] << 8 | head[2];
    uint32_t id = quo_get_u32(head + 5) & 0x7fffffffu;
    uint8_t type = head[3], flags = head[4];
    enum quo_flood flood;

    guard->payload = len;
    guard->in_block = false;
    guard->deaf = deaf ? guard->deaf + 1 : 0;
    if (guard->deaf > QUO_GUARD_DEAF_MAX)
        return QUO_FLOOD_DEAF;
    switch (type) {
    case FRAME_DATA:
        return on_data(guard, id, flags, len);
    case FRAME_HEADERS:
        flood = on_headers(guard, id, flags);
        return flood != QUO_FLOOD_NONE ? flood : on_block(guard, flags, len);
    case FRAME_CONTINUATION:
        return on_block(guard, 0, len); /* these flags mean nothing there */
    case FRAME_RST_STREAM:
        return on_reset(guard, id);
    case FRAME_WINDOW_UPDATE:
        return QUO_FLOOD_NONE; /* answered by nothing, and sent for every DATA frame by some */
    default:
        return on_control(guard);
    }
}

/* Takes as many bytes as `want` still needs. */
static uint32_t take(struct quo_slice *bytes, uint32_t want)
{
    uint32_t len = (uint32_t)QUO_MIN(bytes->len, (size_t)want);

    *bytes = quo_slice(bytes->data + len, bytes->len - len);
    return len;
}

/* Takes what has come of the current frame's payload, which may have no bytes at all. */
static enum quo_flood take_payload(struct quo_guard *guard, struct quo_slice *bytes)
{
    struct quo_slice piece = *bytes;

    piece.len = take(bytes, guard->payload);
    guard->payload -= (uint32_t)piece.len;
    if (!guard->in_block)
        return QUO_FLOOD_NONE;
    if (guard->is_padded && piece.len > 0) {
        guard->is_padded = false;
        guard->padding = piece.data[0];
        take(&piece, 1);
    }
    guard->priority = (uint8_t)(guard->priority - take(&piece, guard->priority));
    if (guard->padding > guard->payload)
        piece.len -= QUO_MIN(piece.len, (size_t)(guard->padding - guard->payload));
    quo_hpack_count_fields(&guard->block, piece);
    if (guard->block.fields > QUO_GUARD_FIELDS_MAX)
        return QUO_FLOOD_HEADERS;
    if (guard->payload > 0 || (guard->head[4] & FLAG_END_HEADERS) == 0)
        return QUO_FLOOD_NONE;
    return end_block(guard);
}

static enum quo_flood take_head(struct quo_guard *guard, struct quo_slice *bytes, bool deaf)
{
    const uint8_t *from = bytes->data;
    const uint32_t len = take(bytes, (uint32_t)(sizeof guard->head - guard->head_len));

    memcpy(guard->head + guard->head_len, from, len);
    guard->head_len = (uint8_t)(guard->head_len + len);
    if (guard->head_len < sizeof guard->head)
        return QUO_FLOOD_NONE;
    guard->head_len = 0;
    const enum quo_flood flood = on_frame(guard, deaf);
    return flood != QUO_FLOOD_NONE ? flood : take_payload(guard, bytes);
}

enum quo_flood quo_guard_feed(struct quo_guard *guard, struct quo_slice bytes, bool deaf,
                              uint64_t mono_us)
{
    enum quo_flood flood = judge_bodies(guard);

    decay(guard, mono_us);
    while (bytes.len > 0 && flood == QUO_FLOOD_NONE) {
        if (guard->preface > 0)
            guard->preface -= take(&bytes, guard->preface);
        else if (guard->payload > 0)
            flood = take_payload(guard, &bytes);
        else
            flood = take_head(guard, &bytes, deaf);
    }
    return flood;
}

/* Each may have a block of trailers, too. */
void quo_guard_open(struct quo_guard *guard, uint32_t requests)
{
    guard->head_bytes = (uint32_t)QUO_MIN(guard->head_bytes, 2ull * requests * guard->largest);
    if (guard->head_bytes == 0)
        guard->largest = 0;
}

void quo_guard_bodies(struct quo_guard *guard, uint64_t bytes)
{
    guard->unseen_bytes = bytes - QUO_MIN(bytes, guard->body_bytes);
}

void quo_guard_refused(struct quo_guard *guard, uint32_t stream)
{
    const uint32_t index = find_stream(guard, stream);

    if (index == guard->stream_count)
        return;
    guard->body_bytes -= guard->streams[index].bytes;
    guard->streams[index].bytes = 0;
    guard->streams[index].is_refused = true;
}

void quo_guard_stopped(struct quo_guard *guard, uint32_t stream)
{
    const uint32_t index = find_stream(guard, stream);

    if (index < guard->stream_count)
        forget_stream(guard, index);
    guard->late = QUO_MIN(guard->late + QUO_GUARD_LATE, QUO_GUARD_LATE_MAX);
}

enum quo_flood quo_guard_cancelled(struct quo_guard *guard, uint64_t mono_us)
{
    decay(guard, mono_us);
    guard->cancelled++;
    if (++guard->resets > QUO_GUARD_RESETS_MAX)
        return QUO_FLOOD_RESETS;
    if (guard->requests > QUO_GUARD_SHARE_AFTER && guard->cancelled > guard->requests / 2)
        return QUO_FLOOD_RESETS;
    return QUO_FLOOD_NONE;
}
