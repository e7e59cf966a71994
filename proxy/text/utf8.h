/* Validates and produces UTF-8. Pure. */
#ifndef QUORATE_TEXT_UTF8_H
#define QUORATE_TEXT_UTF8_H

#include "quorate/base.h"

/* Returns the length of the first character in bytes, or 0 if it is not valid UTF-8 (RFC 3629):
 * shortest forms only, no surrogates, nothing above U+10FFFF. */
size_t quo_utf8_first_char_length(struct quo_slice bytes);

/* Returns whether all the bytes are valid UTF-8. */
bool quo_utf8_is_valid(struct quo_slice bytes);

/* Writes valid UTF-8 for any input. Valid UTF-8 is copied; any other input is read as ISO 8859-1,
 * the former encoding of HTTP headers. Requires room for twice the input. Returns the length. */
size_t quo_utf8_from_utf8_or_latin1(struct quo_slice bytes, char *out);

#endif
