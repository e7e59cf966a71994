/* A node keeps the latest traffic report of each proxy for a few seconds, and hands the reports to
 * any proxy that asks. It does not read them. */
#ifndef QUORATE_NODE_BACKGROUND_TRAFFIC_REPORTS_H
#define QUORATE_NODE_BACKGROUND_TRAFFIC_REPORTS_H

#include "storage-node/server/tasks.h"

/* Zero-initialise it. */
struct quo_traffic_reports {
    struct quo_posted_report {
        uint64_t proxy;
        uint64_t expires_us;
        uint8_t *bytes;
        size_t len;
    } reports[QUO_PROXIES_MAX];
};

/* Handles TRAFFIC. */
quo_message_fn quo_traffic_reports_handle_request;
void quo_traffic_reports_free(struct quo_server *server);

#endif
