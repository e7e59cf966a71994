/* Listing the names of timelines, sets and counters (api/protocol/scans.md).
 */
#ifndef QUORATE_LISTING_NAMES_H
#define QUORATE_LISTING_NAMES_H

#include "proxy/listing/list.h"

/* Lists as quo_service_list_sorted does. `collection` must fit the namespace's kind, or be NONE to
 * list the keys whose values are counters. In the answer's keys, only `key` is set. */
enum quo_status quo_service_list_collection_names(struct quo_service *service,
                                                  const struct quo_list_request *request,
                                                  quo_list_fn *answer, void *context,
                                                  struct quo_job **ret_job);

#endif
