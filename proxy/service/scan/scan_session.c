/* Puts into a scan's receipt what a session has to record of its records, and has them confirmed.
 */
#include "proxy/collections/rules/timeline.h"
#include "proxy/service/state.h"
#include "quorate/testpoints.h"

static void note_weak_record(struct quo_scanning *scanning, const struct quo_record_version *what,
                             uint32_t size, quo_members holders)
{
    const struct quo_plan *plan = &scanning->scan.plan;
    struct quo_receipt one = {.holders = quo_plan_choose_holder(plan, holders),
                              .placement = scanning->receipt.placement};

    scanning->session.taken_on +=
        quo_confirm_note_shown(scanning->service, what, size, quo_confirm_delay_us(plan), &one);
    scanning->session.weak++;
    quo_receipt_join_seen(&scanning->receipt, &one);
    if (scanning->session.listed == QUO_SCAN_REPAIRS_MAX || !quo_plan_has_near_quorum(plan) ||
        QUO_MUTANT(PAGE_LEFT_WEAK))
        return;
    struct quo_scan_write_back *back = &scanning->write_backs[scanning->session.listed];
    *back = (struct quo_scan_write_back){scanning, *what};
    if (quo_scan_copy(scanning->service, scanning, what->key, &back->what.key) == QUO_OK)
        scanning->session.listed++;
}

static void note_record(struct quo_scanning *scanning, const struct quo_record_version *what,
                        uint32_t size, quo_members holders)
{
    if (scanning->want.session.is_confirming)
        quo_confirm_note_firm(scanning->service, what);
    else if (!quo_confirm_is_firm(scanning->service, what))
        note_weak_record(scanning, what, size, holders);
}

/* A counter is never read from its home alone, so it need not send the session away from there. */
static void note_home(struct quo_scanning *scanning, quo_members holders)
{
    const struct quo_plan *plan = &scanning->scan.plan;

    if (scanning->collection != QUO_COLLECTION_COUNTER && !QUO_MUTANT(PAGE_ALWAYS_HOME) &&
        ((holders & plan->home) == 0 || plan->placement != scanning->receipt.placement))
        scanning->receipt.placement = 0;
}

void quo_scan_note_seen(struct quo_scanning *scanning, const struct quo_scan_item *item,
                        quo_members holders)
{
    const struct quo_plan *plan = &scanning->scan.plan;
    const bool is_stable = quo_tally_would_win(plan->sets, holders, plan->ws) == QUO_VOTE_WON;
    struct quo_record_version what = {quo_collection_ns(scanning->ns->id, scanning->collection),
                                      item->key, item->version};
    uint8_t claim[QUO_TIMELINE_KEY_MAX];
    struct quo_entry_id id;

    if (QUO_MUTANT(DELETE_UNRECORDED) && !quo_scan_item_may_be_live(item, scanning->now_ms))
        return;
    note_home(scanning, holders);
    /* A confirming scan looks for stable records, and a session's own scan for the others. */
    if (is_stable != scanning->want.session.is_confirming)
        return;
    note_record(scanning, &what, item->value_len, holders);
    /* [O6] An entry that is marked as claimed shows its claim too. */
    if (!item->is_claimed || !quo_entry_key_parse(item->key, &id) || QUO_MUTANT(CLAIM_UNCONFIRMED))
        return;
    what.key = quo_slice(claim, quo_claim_key(quo_collection_name(item->key), &id.opid, claim));
    note_record(scanning, &what, 0, holders);
}

void quo_scan_note_left_out(struct quo_scanning *scanning, uint8_t member)
{
    note_home(scanning, QUO_MEMBER(member));
    const struct quo_receipt one = {
        .holders = quo_plan_choose_holder(&scanning->scan.plan, QUO_MEMBER(member)),
        .placement = scanning->receipt.placement};

    scanning->session.weak++;
    quo_receipt_join_seen(&scanning->receipt, &one);
}

/* The job only holds the scan's room in the background's share. The scan itself notes what is firm.
 */
struct confirming_scan {
    struct quo_job job;
    uint32_t cost;
    uint16_t flow;
};

static void on_range_scanned(void *context, const struct quo_scan_answer *answer)
{
    struct confirming_scan *scan = context;

    quo_count(&scan->job.stats->confirm_scans, 1);
    quo_count(&scan->job.stats->confirm_failures, answer->verdict != QUO_VERDICT_FOUND);
    quo_windows_count_background(&scan->job.service->windows, scan->flow, scan->cost, -1);
    quo_job_end(&scan->job);
}

/* [B20] A scan that finds no room is left out, and single reads confirm its records later. */
void quo_scan_confirm_range(const struct quo_scanning *scanning, struct quo_slice from,
                            uint32_t count)
{
    struct quo_service *service = scanning->service;
    const struct quo_namespace *ns = scanning->ns;
    const struct quo_scan_request request = {
        .ns = ns,
        .collection = scanning->collection,
        .partition = scanning->partition,
        .prefix = quo_slice(scanning->prefix, scanning->prefix_len),
        .after = from,
        .limit = QUO_MIN(count, QUO_SCAN_COUNT_MAX),
        .consistency = {.level = QUO_LEVEL_QUORUM,
                        .n = ns->n,
                        .r = QUO_MAX(ns->rs, ns->ws),
                        .timeout_ms = QUO_MAX(ns->timeout_ms, QUO_TIMEOUT_DEFAULT_MS),
                        .session.is_confirming = true},
    };
    const uint16_t flow = (uint16_t)(ns - service->map->namespaces);
    const uint32_t cost = QUO_COST_REQUEST + request.limit * QUO_COST_SCANNED_KEY;
    struct quo_job *job;

    if (service->scans.count >= QUO_SCANS_MAX / 4 ||
        !quo_windows_have_background_room(&service->windows, flow, cost,
                                          quo_mono_us(service->env)) ||
        quo_job_new(service, sizeof(struct confirming_scan), 0, 0, &job) != QUO_OK)
        return;
    struct confirming_scan *scan = QUO_CONTAINER_OF(job, struct confirming_scan, job);
    scan->flow = flow;
    scan->cost = cost;
    if (quo_service_scan(service, &request, on_range_scanned, scan) == QUO_OK)
        quo_windows_count_background(&service->windows, flow, cost, 1);
    else
        quo_job_end(job);
}
