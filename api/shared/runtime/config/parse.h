/* Parses a configuration text with libconfig, and gives errors that say what to do. */
#ifndef QUORATE_RUNTIME_CONFIG_PARSE_H
#define QUORATE_RUNTIME_CONFIG_PARSE_H

#include <libconfig.h>
#include <stddef.h>

/* Requires an initialised config, which the caller destroys in any case. On failure, returns false
 * with the line, from 1, and the cause, NUL-terminated and cut to fit. */
bool quo_config_parse(config_t *config, const char *text, unsigned *ret_line, char *why,
                      size_t why_size);

#endif
