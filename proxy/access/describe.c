/* Describes an identity's rights in words, for clients that were refused. */
#include <stdio.h>

#include "proxy/access/access.h"

#define CUT "..."

struct out {
    char *text;
    size_t size, len;
};

static void put(struct out *out, const char *text)
{
    const int len = snprintf(out->text + out->len, out->size - out->len, "%s", text);

    out->len = QUO_MIN(out->len + (size_t)len, out->size - 1);
}

/* Prefixes are parts of keys, so they can contain any bytes. */
static void put_printable(struct out *out, struct quo_slice bytes)
{
    for (size_t i = 0; i < bytes.len; i++) {
        const uint8_t c = bytes.data[i];
        char one[5];

        snprintf(one, sizeof one, c >= 0x20 && c <= 0x7e && c != '\\' ? "%c" : "\\x%02x", c);
        put(out, one);
    }
}

static void put_grants(struct out *out, const struct quo_access_identity *who, enum quo_right right,
                       const char *name)
{
    const char *before = name;

    for (uint32_t i = 0; i < who->grant_count; i++) {
        if (who->grants[i].right != right)
            continue;
        if (before == name && out->len > 0)
            put(out, "; ");
        put(out, before);
        put_printable(out, who->grants[i].text);
        before = ", ";
    }
}

static void put_right(struct out *out, const struct quo_access_identity *who, enum quo_right right,
                      const char *name)
{
    if (!quo_identity_has(who, right))
        return;
    put(out, out->len > 0 ? "; " : "");
    put(out, name);
}

const char *quo_identity_describe(const struct quo_access_identity *who, char *text, size_t size)
{
    struct out out = {.text = text, .size = size};

    QUO_REQUIRE(size > sizeof CUT);
    text[0] = '\0';
    put_grants(&out, who, QUO_RIGHT_WRITE, "write ");
    put_grants(&out, who, QUO_RIGHT_READ, "read ");
    put_right(&out, who, QUO_RIGHT_WATCH, "watch");
    put_right(&out, who, QUO_RIGHT_OPERATE, "operate");
    if (out.len == 0)
        put(&out, "nothing");
    if (out.len == size - 1)
        memcpy(text + size - sizeof CUT, CUT, sizeof CUT);
    return text;
}
