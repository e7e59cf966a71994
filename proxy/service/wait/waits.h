/* The reads of one loop that wait for a change.
 *
 * A wait is a loop of ordinary reads, at the level that was asked for: what nodes tell only decides
 * when the next one begins. Before each read they are asked to tell of the next change, on the
 * connections that the read uses, so a change is in what is read or is told.
 *
 * What is read is its owner's affair: wait.c for a key, proxy/service/wait/job_wait.h for all that
 * jobs read.
 */
#ifndef QUORATE_SERVICE_WAITS_H
#define QUORATE_SERVICE_WAITS_H

#include "proxy/service/service.h"
#include "quorate/rpc.h"

struct quo_wait;

struct quo_wait_ops {
    /* Begins a read. Its result goes to quo_wait_accepts, and then to quo_wait_hold or
     * quo_wait_leave, which may be before the return. */
    enum quo_status (*read)(struct quo_wait *wait);
    /* Gives up the read under way, if there is one. */
    void (*give_up)(struct quo_wait *wait);
    void (*release)(struct quo_wait *wait); /* frees the owner */
};

/* Embedded in its owner. */
struct quo_wait {
    /* Set by the owner */
    const struct quo_wait_ops *ops;
    struct quo_service *service;
    const struct quo_namespace *ns;
    uint32_t storage_ns;   /* of the records that it waits for */
    struct quo_slice name; /* a key, or what keys begin with; the owner's */
    bool is_prefix;        /* of keys in any partition, and not of one collection */
    bool reads_many;       /* many records: then not more often than it looks up */

    /* Its own */
    quo_ticket id;
    struct quo_wait *in_bucket;
    struct quo_wait *previous, *next; /* while it is held */
    uint64_t until_us;                /* then it is answered whatever there is */
    uint64_t began_us;                /* the last read */
    uint64_t read_us;                 /* while it is held: when to read again */
    uint64_t look_us;                 /* likewise: when to see whether that is now */
    bool is_first;                    /* it has not read yet */
    bool is_last;                     /* what the read under way finds is the answer */
    bool is_told;                     /* of a change, since that read began */
    bool was_told;                    /* when it began */
    bool is_held;                     /* it has read, and nothing was new */
};

struct quo_waits {
    struct quo_wait **buckets;     /* by name; NULL: nobody has waited yet */
    struct quo_wait *first, *last; /* of those that are held, by the next look at them */
    uint32_t count;
    uint64_t last_id;
};

/* For owners */

/* Enters the wait and begins its first read. QUO_OK: `*ret_ticket` is for quo_waits_abandon, or 0
 * when it is answered already. Otherwise the wait is released: QUO_BUSY says that there are
 * QUO_WAITS_MAX. */
enum quo_status quo_wait_begin(struct quo_wait *wait, uint32_t wait_ms, quo_ticket *ret_ticket);
/* Whether a result is the answer. `has_seen`: the read did not fail; then `is_news` says whether
 * the client knows it. */
bool quo_wait_accepts(const struct quo_wait *wait, bool has_seen, bool is_news);
/* The result was not. `left_ms`: for which it still holds by itself; 0: for ever. */
void quo_wait_hold(struct quo_wait *wait, bool has_seen, uint64_t left_ms);
/* It is no wait any more, and the owner's to free. */
void quo_wait_leave(struct quo_wait *wait);

/* For the service */

void quo_waits_free(struct quo_service *service);
/* A node tells of a change. */
void quo_waits_on_frame(struct quo_service *service, const struct quo_frame *frame);
/* Whether the ticket is of a read that waits. */
bool quo_waits_own(quo_ticket ticket);
/* Whether a wait with this ticket is there. */
bool quo_waits_has(const struct quo_service *service, quo_ticket ticket);
void quo_waits_abandon(struct quo_service *service, quo_ticket ticket);
/* The next deadline, monotonic us; UINT64_MAX: none. */
uint64_t quo_waits_deadline(const struct quo_service *service);
void quo_waits_expire(struct quo_service *service, uint64_t mono_us);

#endif
