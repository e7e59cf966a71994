#include "proxy/service/nodes/old_edits.h"

#include "proxy/service/state.h"
#include "quorate/testpoints.h"

#define PROTOCOL_OF_LOW_EDITS 15u

void quo_old_edits_note_gauges(struct quo_peer *peer, const uint64_t gauges[QUO_GAUGE_COUNT])
{
    const uint64_t oldest = gauges[QUO_GAUGE_OLDEST_PEER];

    peer->has_told_of_peers = true;
    peer->has_old_peer = oldest != 0 && oldest < PROTOCOL_OF_LOW_EDITS;
}

/* An edit needs a quorum, so its proxy is connected to a node that a delete has reached too. */
static bool may_old_proxy_serve(const struct quo_service *service)
{
    for (uint32_t i = 0; i < service->map->node_count; i++) {
        const struct quo_peer *peer = &service->liveness.peers[i];

        if (peer->up && (peer->has_told_of_peers ? peer->has_old_peer : service->behind.is_on))
            return true;
    }
    return false;
}

uint64_t quo_service_old_edits_hlc(struct quo_service *service)
{
    if (!may_old_proxy_serve(service) || QUO_MUTANT(OLD_EDITS_IGNORED))
        return 0;
    return QUO_MAX(quo_tick(service, QUO_VERSION_NONE).hlc, (quo_physical_ms(service) + 1) << 16);
}
