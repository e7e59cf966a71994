/* [S14] A read adopts a weak write that a promise has overtaken, and tells that write which
 * replicas have it then. The write stays open meanwhile, and may end first. */
#ifndef QUORATE_SERVICE_ADOPTION_H
#define QUORATE_SERVICE_ADOPTION_H

#include "proxy/service/state.h"

/* Carries out QUO_EFFECT_ASK_ADOPTION. Returns false if there is no room or no time for the read.
 */
bool quo_adoption_begin(struct quo_service *service, const struct quo_op *write,
                        const struct quo_effect *effect);
/* Call this when the read has its outcome. The write may be over afterwards. */
void quo_adoption_end(struct quo_service *service, const struct quo_op *read);

#endif
