/* Taking text apart. Pure; every result borrows from its argument. */
#ifndef QUORATE_TEXT_WORDS_H
#define QUORATE_TEXT_WORDS_H

#include "quorate/base.h"

static inline bool quo_slice_equals_string(struct quo_slice text, const char *word)
{
    return quo_slice_equal(text, quo_slice_of(word));
}

/* Returns the text without the characters of `blanks` at either end. */
static inline struct quo_slice quo_slice_trim(struct quo_slice text, const char *blanks)
{
    while (text.len > 0 && text.data[0] != 0 && strchr(blanks, text.data[0]) != NULL)
        text = quo_slice(text.data + 1, text.len - 1);
    while (text.len > 0 && text.data[text.len - 1] != 0 &&
           strchr(blanks, text.data[text.len - 1]) != NULL)
        text.len--;
    return text;
}

/* Removes and returns the part of *rest before the first `separator`, and drops the separator. If
 * there is none, it returns everything, and rest->data becomes NULL. */
static inline struct quo_slice quo_slice_split_first(struct quo_slice *rest, char separator)
{
    const struct quo_slice all = *rest;
    const uint8_t *end = all.len > 0 ? memchr(all.data, separator, all.len) : NULL;
    const size_t len = end != NULL ? (size_t)(end - all.data) : all.len;

    *rest = end != NULL ? quo_slice(end + 1, all.len - len - 1) : quo_slice(NULL, 0);
    return quo_slice(all.data, len);
}

#endif
