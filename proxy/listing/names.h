/* Listing the names of timelines, sets and counters (api/protocol/scans.md).
 */
#ifndef QUORATE_LISTING_NAMES_H
#define QUORATE_LISTING_NAMES_H

#include "proxy/listing/list.h"

/* Lists as quo_service_list_sorted does. `collection` is one that the kind of the namespace has; or
 * NONE: the keys whose values are counters. Of the answer's keys nothing but `key` is said. */
enum quo_status quo_service_names(struct quo_service *service,
                                  const struct quo_list_request *request, quo_list_fn *answer,
                                  void *context, struct quo_job **ret_job);

#endif
