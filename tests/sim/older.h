/* The option --older. */
#ifndef QUORATE_SIM_OLDER_H
#define QUORATE_SIM_OLDER_H

#include <stdbool.h>

/* In every seed, all proxies take the older steps for atomic batches. */
extern bool sim_is_all_older;

#endif
