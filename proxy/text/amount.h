/* Formats durations and sizes for people. Pure. */
#ifndef QUORATE_TEXT_AMOUNT_H
#define QUORATE_TEXT_AMOUNT_H

#include <stdint.h>

#define QUO_AMOUNT_TEXT_MAX 32u

/* Writes a text such as "90 s" or "2 minutes" into `out`, and returns it. */
const char *quo_format_duration(uint64_t seconds, char out[QUO_AMOUNT_TEXT_MAX]);
/* Does the same for a size such as "41 kB", in powers of 1000. */
const char *quo_format_byte_size(uint64_t bytes, char out[QUO_AMOUNT_TEXT_MAX]);
/* Returns the ending for a noun that follows this number: "s", or "" for 1. */
const char *quo_plural_ending(uint64_t count);

#endif
