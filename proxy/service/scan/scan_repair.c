/* Repairs the keys in which a scan has found the replicas to differ. */
#include "proxy/service/drive.h"

static void on_repair_read_done(void *context, const struct quo_response *response)
{
    struct quo_service *service = context;

    (void)response;
    service->scans.repairs--;
}

/* Repairs run only while the loop has room, because clients that wait for an answer come first. */
bool quo_scan_may_repair(const struct quo_service *service)
{
    return service->ops.in_use <= service->ops.max / 4 && service->scans.repairs < QUO_REPAIRS_MAX;
}

void quo_scan_adjust_running_repairs(struct quo_service *service, bool begins)
{
    service->scans.repairs = begins ? service->scans.repairs + 1 : service->scans.repairs - 1;
}

/* Returns how many replicas can be reached, but no more than a read may ask for. */
static uint8_t count_reachable_replicas(const struct quo_plan *plan)
{
    uint8_t replies = plan->n;

    while (replies > 1 && quo_tally_would_win(plan->sets, plan->up, replies) != QUO_VOTE_WON)
        replies--;
    return replies;
}

/* Repairs a key by reading it. That read passes on the record that it finds, by the rule for its
 * kind, and remembers the repair. */
void quo_scan_repair_key(struct quo_service *service, const struct quo_namespace *ns,
                         enum quo_collection collection, uint16_t partition, struct quo_slice key)
{
    struct quo_plan plan;

    if (!quo_scan_may_repair(service)) {
        quo_count(&service->stats.repairs_shed, 1);
        return;
    }
    quo_drive_plan(service, partition, ns, &plan);
    /* With fewer replies the read would claim a quorum, and the audit would object. */
    if (count_reachable_replicas(&plan) < plan.rs)
        return;
    const struct quo_request request = {
        .type = QUO_REQUEST_GET,
        .ns = ns,
        .collection = collection,
        .key = key,
        .consistency = {.level = QUO_LEVEL_QUORUM,
                        .n = ns->n,
                        .r = count_reachable_replicas(&plan),
                        .timeout_ms = QUO_TIMEOUT_DEFAULT_MS},
    };
    service->scans.repairs++;
    if (quo_service_submit(service, &request, on_repair_read_done, service, NULL) != QUO_OK)
        service->scans.repairs--;
}

void quo_scan_repair_differing_keys(struct quo_service *service,
                                    const struct quo_scanning *scanning)
{
    for (uint8_t i = 0; i < scanning->differing_count; i++)
        quo_scan_repair_key(service, scanning->ns, scanning->collection, scanning->partition,
                            scanning->differing[i]);
}
