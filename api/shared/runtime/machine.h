/* The memory and the cores that this process may use.
 *
 * Threads: start-up only.
 */
#ifndef QUORATE_RUNTIME_MACHINE_H
#define QUORATE_RUNTIME_MACHINE_H

#include "quorate/base.h"

struct quo_machine {
    uint64_t memory_bytes;
    uint32_t cores; /* at least 1 */
};

/* Returns what the machine has, or what a container or a cgroup allows if that is less. A fraction
 * of a core is rounded up. `root` is put before the paths of /proc and /sys: "" except in tests. */
struct quo_machine quo_machine_read_limits(const char *root);

#endif
