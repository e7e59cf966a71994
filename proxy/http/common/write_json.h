/* The proxy writes JSON objects with these functions, member by member. `name` is NULL for an item
 * of a list. Running out of memory is reported once, at the end. */
#ifndef QUORATE_HTTP_COMMON_WRITE_JSON_H
#define QUORATE_HTTP_COMMON_WRITE_JSON_H

#include "quorate/base.h"
#include "quorate/metrics.h"
#include "quorate/version.h"

struct quo_json_writer {
    struct yajl_gen_t *gen; /* NULL if there was no memory for it. */
    struct quo_text *text;
    struct quo_text fixed; /* Wraps the buffer given to quo_json_begin_in_buffer. */
    uint32_t lists; /* A bit for each open level, the innermost lowest, set if it is a list. */
};

/* Begins an object at the end of `text`, which is marked as failed when out of memory. */
void quo_json_begin(struct quo_json_writer *w, struct quo_text *text);
/* Begins an object in a fixed buffer, which must be large enough. */
void quo_json_begin_in_buffer(struct quo_json_writer *w, char *out, size_t size);
/* Ends the object, writes `ending`, and begins another one. */
void quo_json_begin_next_document(struct quo_json_writer *w, const char *ending);
/* Ends the object, and writes `ending`. Returns the length of all text; 0 when out of memory. */
size_t quo_json_finish_document(struct quo_json_writer *w, const char *ending);

/* Each begins a member that quo_json_close ends. */
void quo_json_open_object(struct quo_json_writer *w, const char *name);
void quo_json_open_list(struct quo_json_writer *w, const char *name);
void quo_json_close(struct quo_json_writer *w);

/* Requires UTF-8. */
void quo_json_utf8_string(struct quo_json_writer *w, const char *name, struct quo_slice text);
/* Writes null if `text` is NULL. */
void quo_json_string(struct quo_json_writer *w, const char *name, const char *text);
/* Writes a short string of the proxy's own, such as an id, that has nothing to escape. This spares
 * the library's search for such characters. */
#define QUO_JSON_PLAIN_MAX 64u
void quo_json_plain_string(struct quo_json_writer *w, const char *name, const char *text);
/* Writes a formatted string, cut at 1,023 bytes. */
void quo_json_printf(struct quo_json_writer *w, const char *name, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Writes text that is already JSON. */
void quo_json_raw(struct quo_json_writer *w, const char *name, struct quo_slice json);
void quo_json_int64(struct quo_json_writer *w, const char *name, int64_t number);
/* Writes at most INT64_MAX; other programs lose digits above 2^53 anyway. */
void quo_json_number(struct quo_json_writer *w, const char *name, uint64_t number);
void quo_json_bool(struct quo_json_writer *w, const char *name, bool value);
void quo_json_null(struct quo_json_writer *w, const char *name);

/* The following functions encode other data as strings. */
void quo_json_base64(struct quo_json_writer *w, const char *name, struct quo_slice bytes);
/* Writes a header value or a set element, which may be any bytes (see
 * quo_utf8_from_utf8_or_latin1). */
void quo_json_bytes_as_text(struct quo_json_writer *w, const char *name, struct quo_slice bytes);
/* Writes a key or name percent-encoded, as in a path. */
void quo_json_percent_encoded(struct quo_json_writer *w, const char *name, struct quo_slice key);
void quo_json_etag(struct quo_json_writer *w, const char *name, struct quo_version version);
/* Writes a time as in RFC 3339. For UINT64_MAX, which means never, it writes no member. */
void quo_json_timestamp(struct quo_json_writer *w, const char *name, uint64_t ms);

#endif
