/* A pool of threads that read off the loop. It takes loads from the loop and returns them in
 * groups, because waking a thread costs more than a read from memory.
 *
 * Threads: the loop's, except for `serve`.
 */
#ifndef QUORATE_NODE_ENGINE_READERS_H
#define QUORATE_NODE_ENGINE_READERS_H

#include <pthread.h>
#include <stdatomic.h>

#include "quorate/mailbox.h"
#include "quorate/store.h"

#define QUO_READERS_MAX 64u

/* Linked through ->engine. Zero-initialise. */
struct quo_load_list {
    struct quo_load *first, *last;
    uint32_t count;
};

/* The owner sets the members down to `done_task`, and zeros the others. */
struct quo_readers {
    void (*begin)(void); /* called in each reader thread when it starts */
    /* Runs in a reader, and performs the list of loads, which are linked through ->engine. */
    void (*serve)(struct quo_readers *readers, struct quo_load *first);
    struct quo_mailbox *mailbox;
    struct quo_task done_task; /* posted when quo_readers_take_finished_loads() has something */

    pthread_t threads[QUO_READERS_MAX];
    uint32_t thread_count;
    struct quo_load_list gathered; /* used only by the loop */
    pthread_mutex_t mutex;         /* guards what follows */
    pthread_cond_t came;
    struct quo_load_list waiting, done;
    uint32_t idle;     /* the number of waiting threads */
    bool is_from_disk; /* the last group had to wait for the device */
    bool is_stopping;
};

void quo_readers_init(struct quo_readers *readers);
/* Returns false if not all threads could be started. */
bool quo_readers_start(struct quo_readers *readers, uint32_t count);
/* Waits until the threads have done all loads that were handed over, and ends them. */
void quo_readers_stop(struct quo_readers *readers);

/* Keeps the load until quo_readers_submit_staged_loads(). */
void quo_readers_stage_load(struct quo_readers *readers, struct quo_load *load);
/* Offers each staged load to `serve`, on this thread. Those for which it returns true are finished
 * as if a reader had done them, and the others stay. */
void quo_readers_offer_staged_loads(struct quo_readers *readers,
                                    bool (*serve)(void *context, struct quo_load *load),
                                    void *context);
void quo_readers_submit_staged_loads(struct quo_readers *readers);
/* Returns the finished loads, linked through ->engine, or NULL if there are none. */
struct quo_load *quo_readers_take_finished_loads(struct quo_readers *readers);
/* Returns whether more loads are waiting than threads are idle. Any thread. */
bool quo_readers_have_backlog(struct quo_readers *readers);

#endif
