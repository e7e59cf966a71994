/* Declarations shared by the files that read the configuration. */
#ifndef QUORATE_RUNTIME_CONFIG_INTERNAL_H
#define QUORATE_RUNTIME_CONFIG_INTERNAL_H

#include "quorate/config.h"

/* Says in `out` what `key` accepts: "a whole number from 1 to 9". */
void quo_config_describe(const struct quo_config_key *key, char *out, size_t size);

/* Returns the value of the key's environment variable. Returns NULL if it is unset or blank, or if
 * Kubernetes generated it for a Service that is named like one of our settings. */
const char *quo_config_get_env_value(const struct quo_config_key *key);

/* Returns whether the text, which may be NULL, lets the program choose this number. */
bool quo_config_is_auto(const struct quo_config_key *key, const char *text);

#endif
