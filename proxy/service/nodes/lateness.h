/* Decides which nodes and proxies are late: connected, but much slower than the others. The rules
 * are in api/protocol/lateness.md.
 *
 * A loop times one request to each member at a time, whatever becomes of its operation. A slow
 * request is timed for longer, so quick reads do not hide the writes that wait for a disk.
 *
 * Threads: the loop's.
 */
#ifndef QUORATE_SERVICE_NODES_LATENESS_H
#define QUORATE_SERVICE_NODES_LATENESS_H

#include "quorate/rpc.h"

/* A node is overdue if it takes this much longer than its distance explains, and this many times as
 * long as most other nodes. */
#define QUO_LATE_MARGIN_US 50000u
#define QUO_LATE_FACTOR 4u

struct quo_service;

/* Zero-initialise it. Times are monotonic, and 0 means never. */
struct quo_lateness {
    uint64_t id, asked_us; /* These describe the request that is being timed. */
    uint64_t wait_us;      /* How long the timed request takes, averaged over the last second. */
    uint64_t averaged_us;  /* When that was last updated. */
    uint64_t least_us;     /* This is about the shortest wait, which distance explains. */
    uint64_t until_us;     /* Having been overdue counts against the member until then. */
    uint64_t overdue_us;   /* This grows while it is overdue, and shrinks half as fast otherwise. */
    uint64_t slow_disk_until_us; /* A node's own report of a slow disk counts until then. */
    uint64_t pinged_until_us;    /* A proxy is pinged until then, and while it is late. */
    uint64_t silent_since_us;    /* When a proxy was first pinged since its last answer. */
    /* The time that its large replies have needed on a good line: by now, and by `asked_us`. */
    uint64_t sending_us, sending_before_us;
    uint32_t slow_count; /* So many timed requests were slow since it became overdue. */
    bool was_slow;       /* So was the last one. */
    bool is_late;
    bool stays_late; /* It has been overdue for several seconds, so operators may need to know. */
};

/* Times the request with this id, unless another one is being timed. */
void quo_lateness_on_request(struct quo_lateness *member, uint64_t id, uint64_t now_us);
/* Call these with every frame from a node, and with every answer to a ping from a proxy. */
void quo_lateness_on_frame(struct quo_lateness *member, const struct quo_frame *frame,
                           uint64_t now_us);
void quo_lateness_on_ping_answer(struct quo_service *service, uint32_t seat,
                                 const struct quo_frame *frame);
/* A member stays late across a new connection, because a thin line often breaks them. */
void quo_lateness_on_down(struct quo_lateness *member, uint64_t now_us);

/* Updates the verdicts on all members, unless that has just been done. Call it before choosing a
 * member, and at least once a second. */
void quo_lateness_judge(struct quo_service *service);

/* Returns whether the node is overdue and has shown no sign of recovery, or reports a slow disk. A
 * node stays late for seconds after that. */
bool quo_lateness_is_stalled(const struct quo_service *service, uint32_t node);

/* Pings all proxies within the next second, so that a late one is noticed even if nothing is
 * forwarded to it. One loop of a proxy calls it every second. */
void quo_lateness_watch_proxies(struct quo_service *service);

/* Returns the shortest round trip to the farthest node that is up, or 0 if none is known. */
uint64_t quo_lateness_farthest_trip_us(struct quo_service *service);

#endif
