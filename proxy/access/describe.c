/* Describes an identity's rights in words, for clients that were refused. */
#include <stdio.h>

#include "proxy/access/access.h"

#define CUT "..."

struct out {
    char *text;
    size_t size, len;
};

static void append_text(struct out *out, const char *text)
{
    const int len = snprintf(out->text + out->len, out->size - out->len, "%s", text);

    out->len = QUO_MIN(out->len + (size_t)len, out->size - 1);
}

/* Prefixes are parts of keys, so they can contain any bytes. */
static void append_escaped(struct out *out, struct quo_slice bytes)
{
    for (size_t i = 0; i < bytes.len; i++) {
        const uint8_t c = bytes.data[i];
        char one[5];

        snprintf(one, sizeof one, c >= 0x20 && c <= 0x7e && c != '\\' ? "%c" : "\\x%02x", c);
        append_text(out, one);
    }
}

static void append_grants(struct out *out, const struct quo_access_identity *who,
                          enum quo_right right, const char *name)
{
    const char *before = name;

    for (uint32_t i = 0; i < who->grant_count; i++) {
        if (who->grants[i].right != right)
            continue;
        if (before == name && out->len > 0)
            append_text(out, "; ");
        append_text(out, before);
        append_escaped(out, who->grants[i].text);
        before = ", ";
    }
}

static void append_right_if_held(struct out *out, const struct quo_access_identity *who,
                                 enum quo_right right, const char *name)
{
    if (!quo_identity_has_right(who, right))
        return;
    append_text(out, out->len > 0 ? "; " : "");
    append_text(out, name);
}

const char *quo_identity_describe_rights(const struct quo_access_identity *who, char *text,
                                         size_t size)
{
    struct out out = {.text = text, .size = size};

    QUO_REQUIRE(size > sizeof CUT);
    text[0] = '\0';
    append_grants(&out, who, QUO_RIGHT_WRITE, "write ");
    append_grants(&out, who, QUO_RIGHT_READ, "read ");
    append_right_if_held(&out, who, QUO_RIGHT_WATCH, "watch");
    append_right_if_held(&out, who, QUO_RIGHT_OPERATE, "operate");
    append_right_if_held(&out, who, QUO_RIGHT_GRANT, "grant");
    if (out.len == 0)
        append_text(&out, "nothing");
    if (out.len == size - 1)
        memcpy(text + size - sizeof CUT, CUT, sizeof CUT);
    return text;
}
