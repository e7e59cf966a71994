/*
 * Checks JSON text (RFC 8259) from clients before the library parses it. The library turns half a
 * surrogate pair into a question mark and swallows what follows, so that one name becomes another.
 * It also accepts invalid UTF-8.
 *
 * Pure.
 */
#ifndef QUORATE_TEXT_JSON_TEXT_H
#define QUORATE_TEXT_JSON_TEXT_H

#include "quorate/base.h"

/* A syntax error in a JSON text. */
struct quo_json_fault {
    const char *what;      /* A static description: "half a surrogate pair, ...". */
    size_t at;             /* The byte offset in the text as it was received. */
    struct quo_slice name; /* The raw name of the member that contains it, or empty. */
};

/* Strips the byte order mark that Windows programs put in front, which a parser may ignore (RFC
 * 8259 section 8.1). */
struct quo_slice quo_json_strip_bom(struct quo_slice bytes);

/* Returns whether a text is UTF-16 (or UTF-32), as some programs of Windows write it. */
bool quo_json_is_utf16(struct quo_slice text);

/* Returns whether all strings in the text can be decoded without loss; if not, sets *ret. The
 * grammar is left to the library. */
bool quo_json_check_strings(struct quo_slice text, struct quo_json_fault *ret);

#endif
