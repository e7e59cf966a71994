/* The number that tells this proxy from others of its name (http/cluster/instances.h). */
#ifndef QUORATE_PROXY_PROGRAM_INSTANCE_H
#define QUORATE_PROXY_PROGRAM_INSTANCE_H

#include <stdint.h>

/* Returns the number that is saved in the directory `state`, which may be "". It is never 0. The
 * process keeps the file locked, so whoever gets the same number later knows that it has ended. If
 * the file cannot be used, the number is a new one. Call it once. */
uint64_t quo_proxy_claim_instance(const char *state);

#endif
