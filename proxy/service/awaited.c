#include "proxy/service/awaited.h"

#include "proxy/service/state.h"
#include "proxy/service/submit.h"

/* An hlc up to this count leaves room for further versions within its millisecond. */
#define COUNT_MAX 0x7fffu
#define REFRESH_EVERY_US 100000u

/* A fence is above its operation's submission, so that a later blind write, which forgets the
 * fence, is as well. A clock that was much further ahead has submitted nothing that anybody
 * accepts. */
static bool must_fence_above(const struct quo_service *service, const struct quo_request *request)
{
    return request->type == QUO_REQUEST_RESOLVE && request->write.part == NULL &&
           request->write.since >> 16 <= quo_now_ms(service) + 4 * QUO_SKEW_MAX_MS;
}

uint64_t quo_awaited_hlc(const struct quo_service *service, const struct quo_request *request)
{
    const struct quo_consistency *want = &request->consistency;
    const uint64_t start =
        QUO_MUTANT(EARLY_WRITE_STORED) ? 0 : quo_period_last_hlc_before_start(want->period);
    const uint64_t since = must_fence_above(service, request) ? request->write.since : 0;

    if (request->type == QUO_REQUEST_GET || request->type == QUO_REQUEST_SETTLE)
        return 0;
    return QUO_MAX(want->awaited_hlc, QUO_MAX(start, since));
}

/* Returns the latest of our physical clock and those of the nodes, since versions follow the
 * fastest node anyway. Like quo_hlc_observe, it ignores a node that is far ahead. That is also
 * measured from the wall clock, because ours may have been set back to follow a slow node. */
static uint64_t real_time_ms(const struct quo_service *service)
{
    const uint64_t own_ms = quo_physical_ms(service), now_us = quo_mono_us(service->env);
    const uint64_t heard_ms = service->heard_ms + (now_us - service->heard_us) / 1000;
    const uint64_t limit_ms = QUO_MAX(own_ms, quo_wall_ms(service->env)) + QUO_SKEW_MAX_MS;
    uint64_t ms =
        service->heard_us != 0 && heard_ms <= limit_ms ? QUO_MAX(own_ms, heard_ms) : own_ms;

    for (uint32_t i = 0; service->node_clocks != NULL && i < service->map->node_count; i++) {
        int64_t lead_ms;

        /* A node that is down moves no clock any more, so no client may do that in its name. */
        if (service->liveness.peers[i].up &&
            quo_node_clocks_get_offset(service->node_clocks, i, ms, now_us, &lead_ms) &&
            lead_ms > 0 && ms + (uint64_t)lead_ms <= limit_ms)
            ms += (uint64_t)lead_ms;
    }
    return ms;
}

uint64_t quo_awaited_ms_left(const struct quo_service *service, uint64_t hlc)
{
    if (hlc <= service->clock.last || QUO_MUTANT(CLIENT_MOVES_CLOCK))
        return 0;
    const uint64_t due_ms = (hlc >> 16) + ((hlc & UINT16_MAX) > COUNT_MAX);
    return due_ms - QUO_MIN(due_ms, real_time_ms(service));
}

void quo_service_refresh_clock(struct quo_service *service)
{
    const uint64_t now_us = quo_mono_us(service->env);

    if (!service->clock.corrected || now_us < service->next_refresh_us ||
        service->map->namespace_count == 0)
        return;
    service->next_refresh_us = now_us + REFRESH_EVERY_US;
    /* The key differs each time, in case its replicas are down or have the slow clock. */
    const struct quo_namespace *ns = &service->map->namespaces[0];
    const struct quo_request read = {
        .type = QUO_REQUEST_GET,
        .ns = ns,
        .key = quo_slice(&now_us, sizeof now_us),
        .consistency = {.level = QUO_LEVEL_QUORUM,
                        .n = ns->n,
                        .r = ns->rs,
                        .timeout_ms = QUO_TIMEOUT_DEFAULT_MS},
    };
    (void)quo_submit(service, &read, NULL, NULL, NULL, NULL);
}
