/* Linked lists of structs that have a member `next`. Unlike the queues of <sys/queue.h>, a zeroed
 * list is empty, so a zeroed struct needs no setup. Arguments are evaluated more than once. */
#ifndef QUORATE_API_LIST_H
#define QUORATE_API_LIST_H

#include <stddef.h>

/* Singly linked lists. Removing an item that is not in the list does nothing. */
#define QUO_CHAIN_REMOVE(first, item)                                                              \
    do {                                                                                           \
        typeof(&(first)) at_ = &(first);                                                           \
        while (*at_ != NULL && *at_ != (item))                                                     \
            at_ = &(*at_)->next;                                                                   \
        if (*at_ != NULL)                                                                          \
            *at_ = (*at_)->next;                                                                   \
    } while (0)
#define QUO_CHAIN_APPEND(first, item)                                                              \
    do {                                                                                           \
        typeof(&(first)) at_ = &(first);                                                           \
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

/* Doubly linked lists, whose items also have `previous`. */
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

/* Doubly linked lists that also track their last item. */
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
