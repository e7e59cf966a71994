/* [W9] No client's input moves a clock. All namespaces share a loop's clock, which also decides
 * what has expired, and a version carries it on to every other loop. So a write that must be above
 * a moment that only its client vouches for waits until that moment has come. */
#ifndef QUORATE_SERVICE_AWAITED_H
#define QUORATE_SERVICE_AWAITED_H

#include "proxy/service/service.h"

/* Returns the hlc that the request has to wait for, or 0. */
uint64_t quo_awaited_hlc(const struct quo_service *service, const struct quo_request *request);

/* Returns how long it takes until the loop's clock reaches that hlc; 0 if it has. */
uint64_t quo_awaited_ms_left(const struct quo_service *service, uint64_t hlc);

#endif
