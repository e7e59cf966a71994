/* Decides whether a node's disk is slow. Slow commits add their time to a debt, which shrinks while
 * none runs. So a short stall does not count, and a fast commit between slow ones changes little.
 */
#ifndef QUORATE_NODE_BACKGROUND_SLOW_DISK_H
#define QUORATE_NODE_BACKGROUND_SLOW_DISK_H

#include "storage-node/server/tasks.h"

/* Zero-initialise it. */
struct quo_slow_disk {
    uint64_t debt_us;
    uint64_t ended_us, took_us; /* These describe the last slow commit. */
};

/* Call it when a group has reached the disk. */
void quo_slow_disk_record_commit(struct quo_group *group);

/* Answers a PROBE. */
quo_message_fn quo_slow_disk_handle_probe;

#endif
