/* Lists of structs that have a member `next`. Unlike the queues of <sys/queue.h>, these are empty
 * when they are all zero, as the structs that hold them begin. Arguments are evaluated repeatedly.
 */
#ifndef QUORATE_API_LIST_H
#define QUORATE_API_LIST_H

#include <stddef.h>

/* Items that have only `next`. Removing one that is not there does nothing. */
#define QUO_CHAIN_REMOVE(first, item)                                                              \
    do {                                                                                           \
        __typeof__(&(first)) at_ = &(first);                                                       \
        while (*at_ != NULL && *at_ != (item))                                                     \
            at_ = &(*at_)->next;                                                                   \
        if (*at_ != NULL)                                                                          \
            *at_ = (*at_)->next;                                                                   \
    } while (0)
#define QUO_CHAIN_APPEND(first, item)                                                              \
    do {                                                                                           \
        __typeof__(&(first)) at_ = &(first);                                                       \
        while (*at_ != NULL)                                                                       \
            at_ = &(*at_)->next;                                                                   \
        (item)->next = NULL;                                                                       \
        *at_ = (item);                                                                             \
    } while (0)
#define QUO_CHAIN_FREE(first)                                                                      \
    do {                                                                                           \
        while ((first) != NULL) {                                                                  \
            void *item_ = (first);                                                                 \
            (first) = (first)->next;                                                               \
            free(item_);                                                                           \
        }                                                                                          \
    } while (0)

/* Items that also have `previous`. */
#define QUO_LIST_PUSH(first, item)                                                                 \
    do {                                                                                           \
        (item)->previous = NULL;                                                                   \
        (item)->next = (first);                                                                    \
        if ((first) != NULL)                                                                       \
            (first)->previous = (item);                                                            \
        (first) = (item);                                                                          \
    } while (0)
#define QUO_LIST_REMOVE(first, item)                                                               \
    do {                                                                                           \
        *((item)->previous != NULL ? &(item)->previous->next : &(first)) = (item)->next;           \
        if ((item)->next != NULL)                                                                  \
            (item)->next->previous = (item)->previous;                                             \
    } while (0)

/* The same for a list whose last item is known too. */
#define QUO_QUEUE_PUSH(first, last, item)                                                          \
    do {                                                                                           \
        QUO_LIST_PUSH(first, item);                                                                \
        if ((last) == NULL)                                                                        \
            (last) = (item);                                                                       \
    } while (0)
#define QUO_QUEUE_APPEND(first, last, item)                                                        \
    do {                                                                                           \
        (item)->next = NULL;                                                                       \
        (item)->previous = (last);                                                                 \
        *((last) != NULL ? &(last)->next : &(first)) = (item);                                     \
        (last) = (item);                                                                           \
    } while (0)
#define QUO_QUEUE_REMOVE(first, last, item)                                                        \
    do {                                                                                           \
        QUO_LIST_REMOVE(first, item);                                                              \
        if ((item)->next == NULL)                                                                  \
            (last) = (item)->previous;                                                             \
    } while (0)

#endif
