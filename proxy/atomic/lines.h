/* The lines of a request of several keys, as its job keeps them.
 */
#ifndef QUORATE_ATOMIC_LINES_H
#define QUORATE_ATOMIC_LINES_H

#include "proxy/atomic/atomic.h"

struct quo_atomic_line {
    struct quo_request request;   /* slices in the memory of the lines */
    struct quo_response response; /* the last one; of its record, the value and its type are ours */
    void *kept;                   /* they are here; NULL: there are none */
    size_t kept_size;
    /* Of a read */
    struct quo_version seen; /* when all were read the last time */
    struct quo_version held; /* an intent that was met */
    uint64_t held_us;        /* since when */
};

struct quo_atomic_lines {
    uint8_t count;
    const struct quo_response *responses[QUO_ATOMIC_MAX];
    struct quo_atomic_line *list;
};

/* Copies the request. Returns QUO_OK or QUO_NO_MEMORY. */
enum quo_status quo_atomic_lines_copy(const struct quo_atomic_request *request,
                                      struct quo_atomic_lines *ret);
/* Bytes that the copy takes. */
size_t quo_atomic_lines_size(const struct quo_atomic_request *request);
void quo_atomic_lines_free(struct quo_atomic_lines *lines);

/* Keeps a response until the next one of the line; `job` holds the memory. */
void quo_atomic_keep(struct quo_job *job, struct quo_atomic_line *line,
                     const struct quo_response *response);
/* What cannot be begun, or took too long, is a response as well. */
void quo_atomic_keep_failure(const struct quo_job *job, struct quo_atomic_line *line,
                             enum quo_verdict verdict, enum quo_status refusal);

#endif
