/* Requests of several keys at once, of kind cas (api/protocol/atomic.md): writes that all
 * take effect or none, and reads that show all keys as of one moment.
 */
#ifndef QUORATE_ATOMIC_ATOMIC_H
#define QUORATE_ATOMIC_ATOMIC_H

#include "proxy/coordinator/atomic.h"
#include "proxy/service/jobs.h"

/* Everything is borrowed for the call. */
struct quo_atomic_request {
    /* Each as for quo_service_submit, in any order, with another key, and without an operation id.
     * All are strong GETs, or all are writes. */
    const struct quo_request *lines;
    uint8_t count; /* 2 to QUO_ATOMIC_MAX */
    uint32_t timeout_ms;
    /* Of writes */
    struct quo_opid opid; /* quo_opid_is_atomic */
    uint64_t digest;      /* of all lines, without the bits of QUO_PART_LINES */
};

struct quo_atomic_answer {
    /* WRITTEN also says that all was read. With any other, `line` is what it is about, from 0, and
     * its response says more. Of reads it is UNDONE, or LATE if the keys were written all the time.
     */
    enum quo_atomic_ending ending;
    uint8_t line;
    uint8_t count;
    const struct quo_response *const *responses; /* of each line; borrowed until the return */
};
typedef void quo_atomic_fn(void *context, const struct quo_atomic_answer *answer);

/* As quo_service_submit, of a job. */
enum quo_status quo_service_write_atomic(struct quo_service *service,
                                         const struct quo_atomic_request *request,
                                         quo_atomic_fn *answer, void *context,
                                         struct quo_job **ret_job);
enum quo_status quo_service_read_atomic(struct quo_service *service,
                                        const struct quo_atomic_request *request,
                                        quo_atomic_fn *answer, void *context,
                                        struct quo_job **ret_job);

#endif
