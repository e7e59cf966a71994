#include "quorate/version.h"

#include "quorate/base.h"

/* Eight hexadecimal digits at once, each in a byte: every answer has some of them. */
static void format_half(uint32_t v, char *out)
{
    const uint64_t ones = UINT64_C(0x0101010101010101);
    uint64_t x = v;

    x = (x << 16 | x) & UINT64_C(0x0000ffff0000ffff);
    x = (x << 8 | x) & UINT64_C(0x00ff00ff00ff00ff);
    x = (x << 4 | x) & UINT64_C(0x0f0f0f0f0f0f0f0f);
    uint64_t letters = (x + 6 * ones) >> 4 & ones; /* 1 for 10 to 15 */
    quo_put_u64((uint8_t *)out, x + '0' * ones + ('a' - '0' - 10) * letters);
}

void quo_version_format(struct quo_version v, char out[QUO_VERSION_TEXT + 1])
{
    format_half((uint32_t)(v.hlc >> 32), out);
    format_half((uint32_t)v.hlc, out + 8);
    format_half((uint32_t)(v.node >> 32), out + 16);
    format_half((uint32_t)v.node, out + 24);
    out[QUO_VERSION_TEXT] = '\0';
}

/* Reverses format_half. The text is valid if formatting the result gives it back in lower case. */
static bool parse_half(const char *text, uint64_t *ret)
{
    const uint64_t ones = UINT64_C(0x0101010101010101), chars = quo_get_u64((const uint8_t *)text);
    const uint64_t letters = chars >> 6 & ones;
    uint64_t x = (chars & 0xf * ones) + 9 * letters;
    char again[8];

    x = (x >> 4 | x) & UINT64_C(0x00ff00ff00ff00ff);
    x = (x >> 8 | x) & UINT64_C(0x0000ffff0000ffff);
    *ret = (uint32_t)(x >> 16 | x);
    format_half((uint32_t)*ret, again);
    return quo_get_u64((const uint8_t *)again) == (chars | letters << 5);
}

static bool parse_word(const char *text, uint64_t *ret)
{
    uint64_t high, low;

    if (!parse_half(text, &high) || !parse_half(text + 8, &low))
        return false;
    *ret = high << 32 | low;
    return true;
}

bool quo_version_parse(const char *text, size_t len, struct quo_version *ret)
{
    struct quo_version version;

    if (len != QUO_VERSION_TEXT || !parse_word(text, &version.hlc) ||
        !parse_word(text + QUO_VERSION_TEXT / 2, &version.node))
        return false;
    *ret = version;
    return true;
}
