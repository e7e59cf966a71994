/* Tracks the nodes that may still lack writes that they missed while they were unreachable. A node
 * counts as behind from when it connects until it reports that it has caught up; it is asked every
 * two seconds. Operations ask the other nodes first (quo_plan_order). */
#ifndef QUORATE_SERVICE_BEHIND_H
#define QUORATE_SERVICE_BEHIND_H

#include "quorate/base.h"

struct quo_service;

struct quo_behind {
    bool is_on;      /* If false, nodes are never asked, and all are treated alike. */
    bool is_waiting; /* Some node has yet to catch up. */
    bool is_asking;
    uint64_t ask_us; /* when to ask next */
};

/* Call when a node has become reachable. */
void quo_behind_on_node_up(struct quo_service *service);

/* Call when a node takes no writes. It counts as behind until it takes them again. Otherwise a
 * deletion could find the same records on it for ever. */
void quo_behind_on_write_refused(struct quo_service *service, uint64_t peer);

/* Returns when quo_behind_poll_nodes_if_due must next be called (monotonic us), or UINT64_MAX for
 * never. */
uint64_t quo_behind_next_poll_deadline(const struct quo_service *service);
void quo_behind_poll_nodes_if_due(struct quo_service *service, uint64_t mono_us);

#endif
