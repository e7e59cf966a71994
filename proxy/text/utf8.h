/* Whether bytes are text. Pure.
 */
#ifndef QUORATE_TEXT_UTF8_H
#define QUORATE_TEXT_UTF8_H

#include "quorate/base.h"

/* Returns how many bytes the first character takes; 0 if the bytes do not begin with one of UTF-8
 * (RFC 3629): shortest forms only, no surrogates, nothing above U+10FFFF. */
size_t quo_utf8_first(struct quo_slice bytes);

/* Whether all of them are UTF-8. */
bool quo_utf8_is_valid(struct quo_slice bytes);

/* Writes text that is valid whatever the bytes are: UTF-8 as it is, and of anything else each byte
 * as the character of ISO 8859-1, which HTTP's header fields were in once. Requires room for twice
 * the bytes. Returns the length. */
size_t quo_utf8_of_any(struct quo_slice bytes, char *out);

#endif
