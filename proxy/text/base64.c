#include "proxy/text/base64.h"

#define COMMON "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"
#define NO_DIGIT 0xffu

static size_t encode_with_alphabet(const char alphabet[64], struct quo_slice bytes, char *out)
{
    uint32_t held = 0;
    unsigned bits = 0;
    size_t len = 0, i = 0;

    for (; i + 3 <= bytes.len; i += 3) {
        held = (uint32_t)quo_get_u16(bytes.data + i) << 8 | bytes.data[i + 2];
        for (int shift = 18; shift >= 0; shift -= 6)
            out[len++] = alphabet[held >> shift & 63];
    }
    for (; i < bytes.len; i++) {
        held = held << 8 | bytes.data[i];
        for (bits += 8; bits >= 6; bits -= 6)
            out[len++] = alphabet[held >> (bits - 6) & 63];
    }
    if (bits > 0)
        out[len++] = alphabet[held << (6 - bits) & 63];
    return len;
}

static bool decode_with_alphabet(const char alphabet[64], struct quo_slice text, uint8_t *out,
                                 size_t *ret_len)
{
    uint32_t held = 0;
    unsigned bits = 0;
    size_t len = 0, i = 0;
    uint8_t digits[256];

    memset(digits, NO_DIGIT, sizeof digits);
    for (uint8_t value = 0; value < 64; value++)
        digits[(uint8_t)alphabet[value]] = value;
    for (; i + 4 <= text.len; i += 4) {
        const uint32_t a = digits[text.data[i]], b = digits[text.data[i + 1]],
                       c = digits[text.data[i + 2]], d = digits[text.data[i + 3]];

        if ((a | b | c | d) == NO_DIGIT)
            return false;
        out[len++] = (uint8_t)(a << 2 | b >> 4);
        out[len++] = (uint8_t)(b << 4 | c >> 2);
        out[len++] = (uint8_t)(c << 6 | d);
    }
    for (; i < text.len; i++) {
        const uint32_t digit = digits[text.data[i]];

        if (digit == NO_DIGIT)
            return false;
        held = held << 6 | digit;
        bits += 6;
        if (bits >= 8) {
            bits -= 8;
            out[len++] = (uint8_t)(held >> bits);
        }
    }
    /* Leftover bits must be zero, or two texts would decode to the same bytes. */
    if (bits == 6 || (held & ((1u << bits) - 1)) != 0)
        return false;
    *ret_len = len;
    return true;
}

size_t quo_base64_encode(struct quo_slice bytes, char *out)
{
    size_t len = encode_with_alphabet(COMMON "+/", bytes, out);

    while (len % 4 != 0)
        out[len++] = '=';
    return len;
}

bool quo_base64_decode(struct quo_slice text, uint8_t *out, size_t *ret_len)
{
    if (text.len % 4 != 0)
        return false;
    for (int i = 0; i < 2 && text.len > 0 && text.data[text.len - 1] == '='; i++)
        text.len--;
    return decode_with_alphabet(COMMON "+/", text, out, ret_len);
}

size_t quo_base64url_encode(struct quo_slice bytes, char *out)
{
    return encode_with_alphabet(COMMON "-_", bytes, out);
}

bool quo_base64url_decode(struct quo_slice text, uint8_t *out, size_t *ret_len)
{
    return decode_with_alphabet(COMMON "-_", text, out, ret_len);
}
