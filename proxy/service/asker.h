/* The parts of a proxy's loop that send requests. A reply carries its request's id, and the top
 * bits of the id say which part it belongs to; each part uses only its own range. Requests between
 * nodes are told apart in the same way, in storage-node/background/ask.h. */
#ifndef QUORATE_SERVICE_ASKER_H
#define QUORATE_SERVICE_ASKER_H

#include <stdint.h>

#define QUO_ASKER_SHIFT 61u

enum quo_asker {
    QUO_ASKER_OP = 0,      /* ops.c; below 1 << 32: hints.c, for hints that nobody awaits */
    QUO_ASKER_READING = 1, /* reading.c: tickets of reads from snapshots */
    QUO_ASKER_BOUNDS = 2,  /* bounds.c */
    QUO_ASKER_SURVEY = 3,  /* survey.c */
    QUO_ASKER_SCAN = 4,    /* scan.c */
    QUO_ASKER_WAIT = 5,    /* wait.c: tickets of waiting reads, and WATCH, which nobody answers */
    QUO_ASKER_COVER = 6,   /* cover.c, which awaits no answers */
    QUO_ASKER_MAP = 7,     /* map_sharing.h, which takes the answers */
};

static inline uint64_t quo_asker_make_request_id(enum quo_asker asker, uint64_t number)
{
    return (uint64_t)asker << QUO_ASKER_SHIFT | number;
}

static inline enum quo_asker quo_asker_of_request_id(uint64_t id)
{
    return (enum quo_asker)(id >> QUO_ASKER_SHIFT);
}

/* Returns the id without the asker's bits. */
static inline uint64_t quo_asker_strip_from_request_id(uint64_t id)
{
    return id & ((UINT64_C(1) << QUO_ASKER_SHIFT) - 1);
}

#endif
