/* Looks over a configuration text for what libconfig 1.5 would silently get wrong. */
#ifndef QUORATE_API_RUNTIME_CONFIG_SCAN_H
#define QUORATE_API_RUNTIME_CONFIG_SCAN_H

#include <stddef.h>

#include "quorate/status.h"

/* `text` has `len` bytes and a NUL behind them.
 * Returns QUO_OK, or QUO_INVALID with the line and the reason (static storage):
 *  - a NUL byte, at which libconfig would stop reading;
 *  - "@include", since one file says everything;
 *  - a comment that has swallowed lines, which end with CR alone;
 *  - a number that libconfig would cut to 32 bits (one without L behind it) or to 64. */
enum quo_status quo_config_scan(const char *text, size_t len, unsigned *ret_line,
                                const char **ret_why);

/* Returns the line, from 1, of a string that follows another without a comma, or 0 if there is
 * none. libconfig would join the two. */
unsigned quo_config_find_joined(const char *text);
/* Explains what libconfig calls a syntax error. Writes the cause, or "" if it finds none, and sets
 * *line to where that is. `out` is cut to fit. */
void quo_config_explain_syntax_error(const char *text, unsigned *line, char *out, size_t size);

/* The state for reading a text token by token. */
struct quo_config_scanner {
    const char *at;
    unsigned line;
    bool at_line_start; /* nothing but blanks so far on this line */
};
/* Skips the word, number, string, comment or punctuation that begins here. Returns an error
 * message, or NULL. */
const char *quo_config_scan_one(struct quo_config_scanner *s);
/* Skips the blanks, line ends and comments between tokens. */
void quo_config_skip_blanks(struct quo_config_scanner *s);

#endif
