/* Tells whether strong operations could succeed now, partition by partition. */
#ifndef QUORATE_SERVICE_READY_H
#define QUORATE_SERVICE_READY_H

#include "proxy/service/nodes/shortage.h"
#include "proxy/service/routes.h"

void quo_ready_count_quorum_shortage(const struct quo_routes *routes,
                                     const struct quo_liveness *liveness, struct quo_shortage *ret);

#endif
