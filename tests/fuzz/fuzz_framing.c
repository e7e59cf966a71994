/* Bytes of an HTTP/1 connection, after one that says in which pieces they come: what is read of
 * them must not depend on that. */
#include "tests/fuzz/fuzz.h"

#include <stdlib.h>

#include "proxy/http/syntax/framing.h"

#define FIELDS_MAX 8u

static bool is_within(struct quo_slice slice, const uint8_t *bytes, size_t len)
{
    return slice.len == 0 || (slice.data >= bytes && slice.data + slice.len <= bytes + len);
}

/* Returns how many bytes the head has, 0 if there is none. */
static size_t read_head(uint8_t *bytes, size_t len, size_t piece, bool *ret_chunked)
{
    struct quo_http_header fields[FIELDS_MAX];
    struct quo_head head, again;
    const char *why = NULL;
    enum quo_framing framing = QUO_FRAMING_MORE;

    for (size_t known = 0; known < len && framing == QUO_FRAMING_MORE;) {
        const size_t now = QUO_MIN(known + piece, len);

        if (known == 0 || quo_head_may_be_complete(bytes, now, known))
            framing = quo_head_parse(bytes, now, fields, FIELDS_MAX, &head, &why);
        known = now;
    }
    QUO_INVARIANT(framing != QUO_FRAMING_BAD || why != NULL);
    if (framing != QUO_FRAMING_WHOLE)
        return 0;
    QUO_INVARIANT(head.size <= len && is_within(head.method, bytes, head.size));
    QUO_INVARIANT(is_within(head.target, bytes, head.size) && head.target.len > 0);
    for (size_t i = 0; i < QUO_MIN(head.field_count, FIELDS_MAX); i++) {
        QUO_INVARIANT(fields[i].name.len > 0 && is_within(fields[i].name, bytes, head.size));
        QUO_INVARIANT(is_within(fields[i].value, bytes, head.size));
    }
    QUO_INVARIANT(!(head.is_chunked && head.has_length));
    framing = quo_head_parse(bytes, head.size, fields, FIELDS_MAX, &again, &why);
    QUO_INVARIANT(framing == QUO_FRAMING_WHOLE && again.size == head.size &&
                  again.length == head.length && again.field_count == head.field_count);
    *ret_chunked = head.is_chunked;
    return head.size;
}

static enum quo_framing decode(uint8_t *bytes, size_t len, size_t piece, size_t *ret_len)
{
    struct quo_chunks chunks = {0};
    enum quo_framing framing = QUO_FRAMING_MORE;
    size_t content, taken;
    const char *why;

    *ret_len = 0;
    for (size_t at = 0; at < len && framing == QUO_FRAMING_MORE;) {
        const size_t now = QUO_MIN(piece, len - at);

        memmove(bytes + *ret_len, bytes + at, now);
        framing = quo_chunks_decode(&chunks, bytes + *ret_len, now, &content, &taken, &why);
        if (framing == QUO_FRAMING_BAD)
            break;
        QUO_INVARIANT(content <= taken && taken <= now);
        *ret_len += content;
        at += taken;
    }
    return framing;
}

static void read_chunks(const uint8_t *bytes, size_t len, size_t piece)
{
    uint8_t *whole = malloc(len + 1), *pieces = malloc(len + 1);
    size_t whole_len, pieces_len;
    enum quo_framing framing;

    QUO_REQUIRE(whole != NULL && pieces != NULL);
    memcpy(whole, bytes, len);
    memcpy(pieces, bytes, len);
    framing = decode(whole, len, len + 1, &whole_len);
    QUO_INVARIANT(decode(pieces, len, piece, &pieces_len) == framing);
    if (framing != QUO_FRAMING_BAD)
        QUO_INVARIANT(whole_len == pieces_len && memcmp(whole, pieces, whole_len) == 0);
    free(whole);
    free(pieces);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    uint8_t *bytes;
    bool is_chunked;
    size_t piece, head;

    if (size < 2)
        return 0;
    piece = data[0] % 32u + 1;
    bytes = malloc(--size);
    QUO_REQUIRE(bytes != NULL);
    memcpy(bytes, data + 1, size);
    head = read_head(bytes, size, piece, &is_chunked);
    if (head > 0 && is_chunked)
        read_chunks(bytes + head, size - head, piece);
    read_chunks(data + 1, size, piece);
    free(bytes);
    return 0;
}
