#include "proxy/http/syntax/hpack.h"

#define MORE 0x80u
#define SHIFT_MAX 49u /* No block is that long, and the sum stays within 64 bits. */

static void read_first_field_byte(struct quo_hpack_count *count, uint8_t byte)
{
    const bool is_indexed = byte >= 0x80, is_size_update = byte >= 0x20 && byte < 0x40;
    const uint8_t mask = is_indexed ? 0x7f : byte >= 0x40 ? 0x3f : is_size_update ? 0x1f : 0x0f;
    const uint8_t index = byte & mask;

    count->fields += !is_size_update;
    count->strings = is_indexed || is_size_update ? 0 : index == 0 ? 2 : 1;
    count->in_number = index == mask;
    count->is_length = false;
}

static void read_string_length_byte(struct quo_hpack_count *count, uint8_t byte)
{
    count->strings--;
    count->length = byte & 0x7fu;
    count->in_number = count->length == 0x7f;
    count->is_length = true;
    count->shift = 0;
}

static void read_next_integer_byte(struct quo_hpack_count *count, uint8_t byte)
{
    if (count->is_length && count->shift <= SHIFT_MAX) {
        count->length += (uint64_t)(byte & ~MORE) << count->shift;
        count->shift += 7;
    }
    count->in_number = (byte & MORE) != 0;
}

void quo_hpack_count_fields(struct quo_hpack_count *count, struct quo_slice bytes)
{
    for (size_t at = 0; at < bytes.len;) {
        if (count->in_number) {
            read_next_integer_byte(count, bytes.data[at++]);
        } else if (count->length > 0) {
            const size_t skipped = (size_t)QUO_MIN(count->length, (uint64_t)(bytes.len - at));

            count->length -= skipped;
            at += skipped;
        } else if (count->strings > 0) {
            read_string_length_byte(count, bytes.data[at++]);
        } else {
            read_first_field_byte(count, bytes.data[at++]);
        }
    }
}
