/* The measurements of a storage node, in the order of the GAUGES message. Later releases append new
 * ones, and receivers ignore those they do not know. */
#ifndef QUORATE_GAUGE_H
#define QUORATE_GAUGE_H

#include <stdint.h>

enum quo_gauge {
    QUO_GAUGE_DISK_FREE,    /* free bytes on the data disk */
    QUO_GAUGE_DISK_SIZE,    /* the size of that disk in bytes */
    QUO_GAUGE_TAKES_WRITES, /* 1, or 0 if its disk is full or broken, or it is stopping */
    QUO_GAUGE_NOT_VOTING,   /* partitions in which it must catch up before it votes */
    QUO_GAUGE_DISK_ROOM,    /* the free bytes that writes may use */
    QUO_GAUGE_DISK_HELD,    /* the bytes that its data occupies */
    /* The newest QUO_PROTOCOL_... that this node and all connected proxies and nodes support. Newer
     * features must wait until the oldest of them is upgraded. */
    QUO_GAUGE_OLDEST_PEER,
    QUO_GAUGE_BEHIND,         /* partitions that may still lack writes it missed while away */
    QUO_GAUGE_SLOW_COMMIT_MS, /* how long commits take while its disk is slow; otherwise 0 */
    QUO_GAUGE_COUNT,
};
#define QUO_GAUGE_UNKNOWN UINT64_MAX

#endif
