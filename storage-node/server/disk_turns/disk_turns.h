/* [B12] Bulky commits take turns with the small writes of other namespaces, which share their log
 * (api/protocol/overload.md). The disk's speed need not be known: a rest is measured by the commit
 * before it.
 *
 * Pure. Times are monotonic microseconds.
 */
#ifndef QUORATE_NODE_SERVER_DISK_TURNS_DISK_TURNS_H
#define QUORATE_NODE_SERVER_DISK_TURNS_DISK_TURNS_H

#include "quorate/base.h"
#include "quorate/limits.h"

struct quo_bulk_limits {
    uint32_t above;          /* A write of more bytes is bulk. */
    uint32_t bulky_bytes;    /* A commit with this much bulk is bulky. */
    uint32_t unnoticed_rate; /* So many bytes of bulk a second take no turns. */
};

/* Repairs, moves and handed-over hints count as a writer of their own, after the namespaces. */
#define QUO_WRITER_CLUSTER QUO_NAMESPACES_MAX

/* The owner sets the first member, and zeros the others. */
struct quo_disk_turns {
    const struct quo_bulk_limits *limits;
    /* For each writer, the time up to which its bulk has used up the rate that goes unnoticed. */
    uint64_t allowance_us[QUO_WRITER_CLUSTER + 1];
    uint32_t flooder;          /* The writer that last went beyond that rate. */
    uint64_t flooded_until_us; /* Until this time small writes are worth noting. */
    uint64_t needed_until_us;  /* Until this time another namespace needs the disk. */
    /* The quickest small commit of this period and of the one before. Any commit takes so long. */
    uint64_t quickest_us[2], period_end_us;
    bool is_writing_bulk;
    uint64_t bulk_ended_us; /* When the last bulky commit ended. */
    int64_t owed_us;        /* The rest that was due then. It is negative after an overlong one. */
    int64_t last_due_us;    /* How much that commit added to it. */
};

/* Notes a write of so many bytes that has arrived. Returns whether it takes turns. */
bool quo_disk_turns_note_write(struct quo_disk_turns *turns, uint32_t writer, size_t bytes,
                               uint64_t now_us);
/* Returns whether a write that takes turns has to wait now. */
bool quo_disk_turns_must_wait(const struct quo_disk_turns *turns, uint64_t now_us);
/* Returns when the present rest ends, or UINT64_MAX if there is none. */
uint64_t quo_disk_turns_rest_end_us(const struct quo_disk_turns *turns, uint64_t now_us);

/* These are called when a commit with so many bytes of bulk begins, and when it ends. */
void quo_disk_turns_begin_commit(struct quo_disk_turns *turns, size_t bulk_bytes, uint64_t now_us);
void quo_disk_turns_end_commit(struct quo_disk_turns *turns, uint64_t began_us, uint64_t now_us);

#endif
