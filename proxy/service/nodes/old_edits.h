/* [O14] A proxy of release 0.10.0 takes the version of an edit from its clock, so that the edit can
 * be above a delete that overlaps it. This part learns from the nodes whether one may be serving.
 */
#ifndef QUORATE_SERVICE_NODES_OLD_EDITS_H
#define QUORATE_SERVICE_NODES_OLD_EDITS_H

#include "proxy/service/liveness.h"
#include "quorate/gauge.h"

struct quo_service;

/* Takes note of the gauges that this node has sent. */
void quo_old_edits_note_gauges(struct quo_peer *peer, const uint64_t gauges[QUO_GAUGE_COUNT]);

/* Returns 0 if no such proxy serves. Otherwise it returns an hlc above every edit that has begun by
 * now, through a proxy whose clock agrees with this one's to the millisecond. */
uint64_t quo_service_old_edits_hlc(struct quo_service *service);

#endif
