#include "proxy/text/utf8.h"

/* A character's first byte determines how many bytes follow, and the valid range of the second (RFC
 * 3629 section 4). */
struct form {
    uint8_t more, low, high;
};

static bool classify_lead_byte(uint8_t first, struct form *ret)
{
    if (first < 0x80)
        *ret = (struct form){0, 0, 0};
    else if (first >= 0xc2 && first <= 0xdf)
        *ret = (struct form){1, 0x80, 0xbf};
    else if (first >= 0xe0 && first <= 0xef)
        *ret = (struct form){2, first == 0xe0 ? 0xa0 : 0x80, first == 0xed ? 0x9f : 0xbf};
    else if (first >= 0xf0 && first <= 0xf4)
        *ret = (struct form){3, first == 0xf0 ? 0x90 : 0x80, first == 0xf4 ? 0x8f : 0xbf};
    else
        return false;
    return true;
}

size_t quo_utf8_first_char_length(struct quo_slice bytes)
{
    struct form form;

    if (bytes.len == 0 || !classify_lead_byte(bytes.data[0], &form) || bytes.len - 1 < form.more)
        return 0;
    for (uint8_t i = 0; i < form.more; i++) {
        const uint8_t byte = bytes.data[1 + i];

        if (byte < (i == 0 ? form.low : 0x80) || byte > (i == 0 ? form.high : 0xbf))
            return 0;
    }
    return 1u + form.more;
}

static bool are_eight_ascii(const uint8_t *bytes)
{
    return (quo_get_u64(bytes) & UINT64_C(0x8080808080808080)) == 0;
}

bool quo_utf8_is_valid(struct quo_slice bytes)
{
    size_t at = 0;

    while (at < bytes.len) {
        const size_t len =
            bytes.len - at >= 8 && are_eight_ascii(bytes.data + at)
                ? 8
                : quo_utf8_first_char_length(quo_slice(bytes.data + at, bytes.len - at));

        if (len == 0)
            return false;
        at += len;
    }
    return true;
}

size_t quo_utf8_from_utf8_or_latin1(struct quo_slice bytes, char *out)
{
    size_t len = 0;

    if (quo_utf8_is_valid(bytes)) {
        return quo_slice_copy(out, bytes).len;
    }
    for (size_t i = 0; i < bytes.len; i++) {
        const uint8_t byte = bytes.data[i];

        if (byte >= 0x80)
            out[len++] = (char)(0xc0 | byte >> 6);
        out[len++] = (char)(byte < 0x80 ? byte : 0x80 | (byte & 0x3f));
    }
    return len;
}
