/* JSON text (RFC 8259) as clients send it: what every reader of it asks before the library sees it.
 * That makes a question mark of half a surrogate pair and swallows what follows, so that one name
 * becomes another; and it lets bytes pass that are no UTF-8.
 *
 * Pure.
 */
#ifndef QUORATE_TEXT_JSON_TEXT_H
#define QUORATE_TEXT_JSON_TEXT_H

#include "quorate/base.h"

/* What is wrong with a text. */
struct quo_json_fault {
    const char *what;      /* "half a surrogate pair, ...": what is there; static */
    size_t at;             /* the byte, counted from the start of the text as it came */
    struct quo_slice name; /* the member in whose value it is, as it stands there; empty: none */
};

/* Without the byte order mark that Windows programs put in front, which a reader may ignore (RFC
 * 8259 section 8.1). */
struct quo_slice quo_json_text(struct quo_slice bytes);

/* Whether a text is UTF-16 (or UTF-32), as some programs of Windows write it. */
bool quo_json_is_utf16(struct quo_slice text);

/* Whether all strings of a text hold what can be kept as it was meant. The grammar is not judged:
 * that is for the library. Returns false with *ret. */
bool quo_json_text_check(struct quo_slice text, struct quo_json_fault *ret);

#endif
