/* One listing for all who want the same at the same time: many clients may follow one
 * configuration.
 */
#ifndef QUORATE_LISTING_SHARED_H
#define QUORATE_LISTING_SHARED_H

#include "proxy/listing/list.h"

/* Who wants a listing. `answer` and `context` are set by the owner; the rest begins as zero. */
struct quo_listener {
    /* Gets the listing as from quo_service_list_sorted, or NULL: there was no room for one. */
    quo_list_fn *answer;
    void *context;
    struct quo_listener *next, **link; /* among those who get the same one; NULL: it wants none */
};

/* As quo_service_list_sorted, but what the listener gets may be others' as well. It has begun after
 * this call did. The listener stays where it is until it is answered or leaves. Without success it
 * is not answered. */
enum quo_status quo_service_list_shared(struct quo_service *service,
                                        const struct quo_list_request *request, uint32_t value_max,
                                        struct quo_listener *listener);

/* The listener will not be answered; nothing happens if it was. */
void quo_listener_leave(struct quo_listener *listener);

#endif
