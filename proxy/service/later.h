/* Steps that run once the current event has been handled, in the order in which they were queued.
 * Work starts this way so that nobody is answered from inside the call that asked for it. */
#ifndef QUORATE_SERVICE_LATER_H
#define QUORATE_SERVICE_LATER_H

#include "api/shared/base/list.h"

struct quo_service;
struct quo_later;

typedef void quo_later_fn(struct quo_service *service, struct quo_later *step);

struct quo_later {
    struct quo_later *next, *previous;
    quo_later_fn *run; /* NULL unless the step is queued. */
};

struct quo_later_queue {
    struct quo_later *first, *last;
};

/* A step that is queued already keeps its place. */
static inline void quo_later_add(struct quo_later_queue *queue, struct quo_later *step,
                                 quo_later_fn *run)
{
    if (step->run == NULL)
        QUO_QUEUE_APPEND(queue->first, queue->last, step);
    step->run = run;
}

/* Does nothing if the step is not queued. */
static inline void quo_later_cancel(struct quo_later_queue *queue, struct quo_later *step)
{
    if (step->run != NULL)
        QUO_QUEUE_REMOVE(queue->first, queue->last, step);
    step->run = NULL;
}

#endif
