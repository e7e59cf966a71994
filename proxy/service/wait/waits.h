/* The reads of one loop that wait for a change.
 *
 * A wait is a loop of ordinary reads, at the level that was asked for: what nodes tell only decides
 * when the next one begins. Before each read they are asked to tell of the next change, on the
 * connections that the read uses, so a change is in what is read or is told.
 *
 * What is read is its owner's affair: wait.c for a key, and the wait.c of listings and collections.
 */
#ifndef QUORATE_SERVICE_WAIT_WAITS_H
#define QUORATE_SERVICE_WAIT_WAITS_H

#include "proxy/service/jobs.h"
#include "quorate/rpc.h"

/* First in its owner, which was made by malloc, and is freed when the wait ends unanswered. */
struct quo_wait {
    /* Set by the owner */
    /* Begins a read, and names it by a job or a ticket. Its result goes to quo_wait_ends, which may
     * be before the return. */
    enum quo_status (*read)(struct quo_wait *wait, struct quo_begun *ret);
    void (*give_up)(struct quo_wait *wait); /* a read that has no such name; may be NULL */
    void *context;                          /* of the requester */
    struct quo_service *service;
    const struct quo_namespace *ns;
    uint32_t storage_ns;   /* of the records that it waits for */
    struct quo_slice name; /* a key, or what keys begin with; the owner's */
    bool is_prefix;        /* of keys in any partition, and not of one collection */
    bool reads_many;       /* many records: then not more often than it looks up */

    /* Its own */
    quo_ticket id;
    struct quo_begun reading;
    struct quo_wait *in_bucket;
    struct quo_wait *previous, *next; /* while it is held */
    uint64_t until_us;                /* then it is answered whatever there is */
    uint64_t began_us;                /* the last read */
    uint64_t read_us;                 /* while it is held: when to read again */
    uint64_t look_us;                 /* and when to see whether that is now */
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

/* A read has ended. Returns whether its result is the answer: then the wait is over, and the owner
 * answers and frees itself. `has_seen`: the read did not fail; then `is_news` says whether the
 * result is new to the client, and `left_ms` for how long it holds by itself; 0: for ever. */
bool quo_wait_ends(struct quo_wait *wait, bool has_seen, bool is_news, uint64_t left_ms);
/* There was no room for the read: the next one begins soon. */
void quo_wait_retry(struct quo_wait *wait);
/* `left_ms` of a result of which the first part is over at `expires_ms`; UINT64_MAX: never. */
uint64_t quo_wait_left_ms(const struct quo_wait *wait, uint64_t expires_ms);

/* For the service */

void quo_waits_free(struct quo_service *service);
/* A node tells of a change. */
void quo_waits_on_frame(struct quo_service *service, const struct quo_frame *frame);
/* Whether the ticket is of a read that waits. */
bool quo_waits_own(quo_ticket ticket);
void quo_waits_abandon(struct quo_service *service, quo_ticket ticket);
/* The next deadline, monotonic us; UINT64_MAX: none. */
uint64_t quo_waits_deadline(const struct quo_service *service);
void quo_waits_expire(struct quo_service *service, uint64_t mono_us);

#endif
