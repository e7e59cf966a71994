#include "proxy/http/common/page.h"

#include "proxy/change/merge_patch.h"
#include "proxy/http/syntax/headers.h"
#include "proxy/text/json/text.h"
#include "proxy/text/utf8.h"

#define ANY_TYPE "application/octet-stream"

static bool is_json_value(struct quo_slice type, struct quo_slice value)
{
    char why[8];

    return quo_is_media_type(type, "application/json") && value.len > 0 &&
           quo_json_check(value, why, sizeof why) == QUO_OK;
}

/* Writes the member named `text`, or the one named `base64` if the bytes are not UTF-8. */
static void put_text_or_base64(struct quo_json_writer *w, const char *text, const char *base64,
                               struct quo_slice bytes)
{
    if (quo_utf8_is_valid(bytes))
        quo_json_utf8_string(w, text, bytes);
    else
        quo_json_base64(w, base64, bytes);
}

void quo_value_put_as_batch_line(struct quo_json_writer *w, struct quo_slice key,
                                 const struct quo_record *record, uint64_t expires_ms)
{
    put_text_or_base64(w, "key", "key-base64", key);
    if (record->content_type.len > 0 && !quo_slice_equals_string(record->content_type, ANY_TYPE))
        quo_json_bytes_as_text(w, "content-type", record->content_type);
    quo_json_timestamp(w, "expires", expires_ms);
    put_text_or_base64(w, "value", "base64", record->value);
}

void quo_value_put_json_members(struct quo_json_writer *w, uint32_t len, uint64_t expires_ms,
                                struct quo_slice bytes, bool as_bytes)
{
    struct quo_record record;

    quo_json_number(w, "size", len);
    quo_json_timestamp(w, "expires", expires_ms);
    if (quo_value_is_shown_in_page(len, bytes) && quo_record_decode(bytes, &record) == QUO_OK)
        quo_value_put_json_content(w, record.content_type, record.value, as_bytes);
}

void quo_value_put_json_content(struct quo_json_writer *w, struct quo_slice type,
                                struct quo_slice value, bool as_bytes)
{
    quo_json_bytes_as_text(w, "content-type", type.len > 0 ? type : quo_slice_of(ANY_TYPE));
    if (!as_bytes && is_json_value(type, value)) {
        quo_json_plain_string(w, "encoding", "json");
        quo_json_raw(w, "value", quo_json_strip_bom(value));
        return;
    }
    const bool is_text = quo_utf8_is_valid(value);
    quo_json_plain_string(w, "encoding", is_text ? "text" : "base64");
    (is_text ? quo_json_utf8_string : quo_json_base64)(w, "value", value);
}
