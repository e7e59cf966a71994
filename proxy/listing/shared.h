/* Shares one listing among concurrent identical requests, because many clients may be watching the
 * same configuration. */
#ifndef QUORATE_LISTING_SHARED_H
#define QUORATE_LISTING_SHARED_H

#include "proxy/listing/list.h"

/* A caller that waits for a listing. It sets `answer` and `context`, and zeroes the rest. */
struct quo_listener {
    /* Gets the listing as from quo_service_list_sorted, or NULL: there was no room for one.
     * Returns about how many bytes it has made of it. */
    size_t (*answer)(void *context, const struct quo_list_answer *list);
    void *context;
    struct quo_listener *next, **link; /* Its group's list; `link` is NULL unless it waits. */
};

/* Like quo_service_list_sorted, but the listing may be shared with other listeners. It always
 * begins after this call does. The listener must stay at its address until it is answered or
 * leaves. If this call fails, it is not answered. */
enum quo_status quo_service_list_shared(struct quo_service *service,
                                        const struct quo_list_request *request, uint32_t value_max,
                                        struct quo_listener *listener);

/* Cancels the listener's answer. Does nothing if it has already been answered. */
void quo_listener_cancel(struct quo_listener *listener);

#endif
