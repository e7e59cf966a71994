/* What the files that make up configuration share. */
#ifndef QUORATE_RUNTIME_CONFIG_INTERNAL_H
#define QUORATE_RUNTIME_CONFIG_INTERNAL_H

#include "quorate/config.h"

/* Says in `out` what `key` accepts: "a whole number from 1 to 9". */
void quo_config_describe(const struct quo_config_key *key, char *out, size_t size);

/* The value of the key's environment variable; NULL when there is none, when it is blank, or when
 * Kubernetes made it of a Service that is called like one of our settings. */
const char *quo_config_variable(const struct quo_config_key *key);

/* Whether the text, which may be NULL, leaves this number to the program. */
bool quo_config_is_auto(const struct quo_config_key *key, const char *text);

#endif
