#include "proxy/text/base64.h"

#define COMMON "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"

static size_t encode_with_alphabet(const char alphabet[64], struct quo_slice bytes, char *out)
{
    uint32_t held = 0;
    unsigned bits = 0;
    size_t len = 0;

    for (size_t i = 0; i < bytes.len; i++) {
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
    size_t len = 0;

    for (size_t i = 0; i < text.len; i++) {
        const char *at = memchr(alphabet, text.data[i], 64);

        if (at == NULL)
            return false;
        held = held << 6 | (uint32_t)(at - alphabet);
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
