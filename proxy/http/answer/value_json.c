#include "proxy/http/answer/value_json.h"

#include <stdlib.h>

#include "proxy/change/merge_patch.h"
#include "proxy/http/syntax/headers.h"
#include "proxy/text/base64.h"
#include "proxy/text/json/text.h"
#include "proxy/text/moment.h"
#include "proxy/text/utf8.h"
#include "quorate/collection.h"

#define ANY_TYPE "application/octet-stream"

static void put_text(yajl_gen gen, struct quo_slice text)
{
    yajl_gen_string(gen, text.data != NULL ? text.data : (const unsigned char *)"", text.len);
}

void quo_value_put_any(yajl_gen gen, struct quo_slice bytes)
{
    char text[2 * QUO_MAX(QUO_ELEMENT_MAX, QUO_CONTENT_TYPE_MAX)];

    QUO_INVARIANT(bytes.len <= sizeof text / 2);
    put_text(gen, quo_slice(text, quo_utf8_of_any(bytes, text)));
}

static bool is_json(const struct quo_record *record)
{
    const struct quo_slice type = record->content_type;
    char why[8];

    return quo_is_media_type(type, "application/json") && record->value.len > 0 &&
           quo_json_check(record->value, why, sizeof why) == QUO_OK;
}

/* Returns false without memory. */
static bool put_base64(yajl_gen gen, struct quo_slice value)
{
    const size_t len = QUO_BASE64_SIZE(value.len);
    char *text = malloc(len + 1);

    if (text == NULL)
        return false;
    quo_base64_encode(value, text);
    put_text(gen, quo_slice(text, len));
    free(text);
    return true;
}

void quo_value_put_end(yajl_gen gen, uint64_t expires_ms)
{
    char text[QUO_MOMENT_SIZE + 1];

    if (expires_ms == UINT64_MAX)
        return;
    quo_moment_format(expires_ms, text);
    put_text(gen, quo_slice_of("expires"));
    put_text(gen, quo_slice_of(text));
}

/* Writes the member `text`, or `base64` if the bytes are no text. Returns false without memory. */
static bool put_bytes(yajl_gen gen, const char *text, const char *base64, struct quo_slice bytes)
{
    const bool is_text = quo_utf8_is_valid(bytes);

    put_text(gen, quo_slice_of(is_text ? text : base64));
    if (!is_text)
        return put_base64(gen, bytes);
    put_text(gen, bytes);
    return true;
}

bool quo_value_put_write(yajl_gen gen, struct quo_slice key, const struct quo_record *record,
                         uint64_t expires_ms)
{
    const struct quo_slice type = record->content_type;

    if (!put_bytes(gen, "key", "key-base64", key))
        return false;
    if (type.len > 0 && !quo_slice_equal(type, quo_slice_of(ANY_TYPE))) {
        put_text(gen, quo_slice_of("content-type"));
        quo_value_put_any(gen, type);
    }
    quo_value_put_end(gen, expires_ms);
    return put_bytes(gen, "value", "base64", record->value);
}

bool quo_value_put(yajl_gen gen, const struct quo_record *record, bool as_bytes)
{
    struct quo_slice value = record->value;

    put_text(gen, quo_slice_of("content-type"));
    quo_value_put_any(gen,
                      record->content_type.len > 0 ? record->content_type : quo_slice_of(ANY_TYPE));
    put_text(gen, quo_slice_of("encoding"));

    if (!as_bytes && is_json(record)) {
        value = quo_json_text(value);
        put_text(gen, quo_slice_of("json"));
        put_text(gen, quo_slice_of("value"));
        /* Written as it stands, like any number. */
        yajl_gen_number(gen, (const char *)value.data, value.len);
        return true;
    }
    const bool is_text = quo_utf8_is_valid(value);
    put_text(gen, quo_slice_of(is_text ? "text" : "base64"));
    put_text(gen, quo_slice_of("value"));
    if (!is_text)
        return put_base64(gen, value);
    put_text(gen, value);
    return true;
}
