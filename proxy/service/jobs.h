/* Jobs: requests that take several operations of the service, one after the other or at once.
 *
 * A job owns itself: it begins with its request, goes on from the answers of its operations, and
 * ends after the last of them. Whoever asked may be gone long before. Like an operation, a job
 * never answers from inside the call that starts it.
 */
#ifndef QUORATE_SERVICE_JOBS_H
#define QUORATE_SERVICE_JOBS_H

#include "proxy/service/later.h"
#include "proxy/service/liveness.h"
#include "proxy/service/scan/scan.h"
#include "proxy/service/timers/sleep.h"

struct quo_job {
    struct quo_service *service;
    /* These four are the service's, so that a job need not include state.h. */
    const struct quo_map *map;
    struct quo_env *env;
    struct quo_service_stats *stats;
    const struct quo_liveness *liveness;
    struct quo_job *next, *previous;      /* among those of the service */
    void (*release)(struct quo_job *job); /* frees what it points to; may be NULL */
    struct quo_job_block *blocks;         /* from quo_job_alloc */
    struct quo_sleeper sleeper;
    struct quo_later later;
    void (*deferred)(struct quo_job *job);
    size_t bytes;
    uint64_t started_us, deadline_us;
    bool is_wanted; /* somebody waits for the answer */
};

struct quo_jobs {
    struct quo_job *first;
    struct quo_shared_list *shared_lists; /* of them, for proxy/listing/shared.c */
    uint32_t count;
    size_t bytes;
};

/* Returns a new version from this loop's clock. */
struct quo_version quo_job_tick(const struct quo_job *job);
/* Advances that clock to a version that a node has shown. */
void quo_job_observe(const struct quo_job *job, struct quo_version seen);
/* Returns this loop's hash of a key. Its seed is secret, so clients cannot cause collisions. */
uint64_t quo_job_hash(const struct quo_job *job, uint32_t ns, struct quo_slice key);
/* Returns another number at each call, with which jobs take turns among the nodes. */
uint32_t quo_job_rotate(const struct quo_job *job);
/* Returns how long a phase of consensus has typically taken on this loop. */
uint64_t quo_job_phase_us(const struct quo_job *job);
/* Returns the head of the loop's list of shared listings. */
struct quo_shared_list **quo_jobs_shared_lists(struct quo_service *service);

/* Calls `wake` with the job's sleeper at this monotonic time, unless the job ends or cancels that
 * first. Requires a job that is not asleep. */
void quo_job_sleep(struct quo_job *job, uint64_t until_us,
                   void (*wake)(struct quo_sleeper *sleeper));
void quo_job_cancel_sleep(struct quo_job *job);

/* Makes a job of `size` bytes, zero after struct quo_job, which comes first. `bytes`: that it holds
 * or will hold besides. QUO_OK; QUO_BUSY: a limit is reached; QUO_NO_MEMORY. */
enum quo_status quo_job_new(struct quo_service *service, size_t size, size_t bytes,
                            uint32_t timeout_ms, struct quo_job **ret);
/* The job holds so many bytes more, until it ends. Returns false, nothing changed, at the limit. */
bool quo_job_hold(struct quo_job *job, size_t bytes);
/* Returns how many more bytes the loop's jobs may hold. */
size_t quo_job_room(const struct quo_job *job);
/* Returns memory that is freed when the job ends, or NULL at the limit or when out of memory. */
void *quo_job_alloc(struct quo_job *job, size_t size);
/* Ends a job: it has no operation under way. */
void quo_job_end(struct quo_job *job);
void quo_jobs_free(struct quo_jobs *jobs);

/* Calls `step` once the current event has been handled, unless the job ends first. It replaces an
 * earlier step that has not run yet. */
void quo_job_defer(struct quo_job *job, void (*step)(struct quo_job *job));
/* Defers the first step of a new job. *ret_job names the job until it is answered. Returns QUO_OK.
 */
enum quo_status quo_job_start(struct quo_job *job, void (*step)(struct quo_job *job),
                              struct quo_job **ret_job);
/* The same for a job whose first step cannot answer, and has just returned `status`. Ends the job
 * if that is not QUO_OK. Returns `status`. */
enum quo_status quo_job_started(struct quo_job *job, enum quo_status status,
                                struct quo_job **ret_job);
/* Gives the request the time that the job has left, and passes it to quo_service_submit. */
enum quo_status quo_job_submit(struct quo_job *job, struct quo_request *request,
                               quo_answer_fn *answer, void *context);
/* Called before the answer. Returns whether anybody waits for it. */
bool quo_job_answers(struct quo_job *job);

/* Whoever asked is gone: no answer will be given. What it has begun goes on to its end. */
void quo_job_abandon(struct quo_job *job);

/* The time that is left of the request's, for an operation; never less than QUO_TIMEOUT_MIN_MS, so
 * that the operation finds out itself that it is over. */
uint32_t quo_job_left_ms(const struct quo_job *job);
uint64_t quo_job_elapsed_us(const struct quo_job *job);

/* The level of the whole, whose steps have this receipt: the one wanted, unless one of them has
 * fallen back. */
enum quo_level quo_job_level(const struct quo_consistency *want, const struct quo_receipt *receipt);

/* A read of several steps, one of which has this receipt, wants no more than that from now on, if
 * it has fallen back. */
void quo_job_lower(struct quo_consistency *want, const struct quo_receipt *receipt);

/* What a step that went wrong says of the whole. `outcome`: of the request. */
void quo_job_fail(struct quo_response *response, enum quo_verdict verdict,
                  enum quo_effectuality outcome, enum quo_status refusal);
/* Takes the facts of one more step into the receipt of all: what is true of each of them. The step
 * was taken after those that are in it; at the same time. Of a receipt that is all zero, it is the
 * first. */
void quo_job_then(struct quo_receipt *all, const struct quo_receipt *one);
void quo_job_beside(struct quo_receipt *all, const struct quo_receipt *one);

/* What names the work of the service until it is answered: one of the two, or neither if it is. */
struct quo_begun {
    struct quo_job *job;
    quo_ticket ticket; /* of an operation, a waiting read or a survey */
};

/* Gives that work up, if there is any. */
void quo_begun_abandon(struct quo_service *service, const struct quo_begun *begun);

#endif
