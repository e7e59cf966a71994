/* Bytes of an HTTP/2 connection after its preface, and the same bytes as a header block. */
#include "tests/fuzz/fuzz.h"

#include <nghttp2/nghttp2.h>

#include "proxy/http/syntax/guard.h"

#define FRAME_HEAD 9u

static void begin_guard(struct quo_guard *guard)
{
    quo_guard_init(guard);
    guard->preface = 0;
}

/* However the bytes are cut, the guard sees the same frames and fields. */
static void watch_frames(struct quo_slice bytes)
{
    static struct quo_guard whole, pieces;
    enum quo_flood flood = QUO_FLOOD_NONE;

    begin_guard(&whole);
    begin_guard(&pieces);
    const enum quo_flood expected = quo_guard_feed(&whole, bytes, false, 0);
    for (size_t i = 0; i < bytes.len && flood == QUO_FLOOD_NONE; i++)
        flood = quo_guard_feed(&pieces, quo_slice(bytes.data + i, 1), false, 0);
    QUO_INVARIANT(flood == expected);
    QUO_INVARIANT(flood != QUO_FLOOD_NONE ||
                  (whole.payload == pieces.payload && whole.block.fields == pieces.block.fields &&
                   whole.requests == pieces.requests && whole.control == pieces.control &&
                   whole.resets == pieces.resets && whole.stream_count == pieces.stream_count &&
                   quo_guard_buffered_size(&whole) == quo_guard_buffered_size(&pieces)));
}

/* The fields that another decoder finds. Returns whether the block is well-formed. */
static bool decode_block(struct quo_slice block, uint32_t *ret_fields)
{
    nghttp2_hd_inflater *inflater = NULL;
    int flags = 0;

    QUO_REQUIRE(nghttp2_hd_inflate_new(&inflater) == 0);
    *ret_fields = 0;
    while ((flags & NGHTTP2_HD_INFLATE_FINAL) == 0) {
        nghttp2_nv field;
        const ssize_t taken =
            nghttp2_hd_inflate_hd2(inflater, &field, &flags, block.data, block.len, 1);
        if (taken < 0)
            break;
        block = quo_slice(block.data + taken, block.len - (size_t)taken);
        *ret_fields += (flags & NGHTTP2_HD_INFLATE_EMIT) != 0;
    }
    nghttp2_hd_inflate_del(inflater);
    return (flags & NGHTTP2_HD_INFLATE_FINAL) != 0;
}

/* No field gets past the guard, and no honest block is taken for more than it is. */
static void count_fields(struct quo_slice block)
{
    static struct quo_guard guard;
    const uint8_t head[FRAME_HEAD] = {0, (uint8_t)(block.len >> 8), (uint8_t)block.len, 1, [8] = 1};
    uint32_t fields;
    const bool is_well_formed = decode_block(block, &fields);

    begin_guard(&guard);
    QUO_INVARIANT(quo_guard_feed(&guard, quo_slice(head, sizeof head), false, 0) == QUO_FLOOD_NONE);
    const enum quo_flood flood = quo_guard_feed(&guard, block, false, 0);
    QUO_INVARIANT(is_well_formed ? guard.block.fields == fields : guard.block.fields >= fields);
    QUO_INVARIANT((flood == QUO_FLOOD_HEADERS) == (guard.block.fields > QUO_GUARD_FIELDS_MAX));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    watch_frames(quo_slice(data, size));
    if (size > 0)
        count_fields(quo_slice(data, QUO_MIN(size, (size_t)UINT16_MAX)));
    return 0;
}
