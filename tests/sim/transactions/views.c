/* Clients who read several keys one after the other, each through any proxy: from a snapshot,
 * strongly, or at level quorum. The keys are the accounts, where there are any. */
#include "proxy/listing/list.h"
#include "proxy/service/snapshots/snapshots.h"
#include "quorate/scan.h"
#include "tests/sim/sim.h"

#define NAMESPACE 1u
#define RACES 6u
#define DEMAND_TRIES 10u
#define DEMAND_TIMEOUT_MS 1000u

uint32_t sim_view_width(const struct sim *sim)
{
    return sim->swarm.accounts > 0 ? sim->swarm.accounts : sim->swarm.keys;
}

static struct quo_slice key_of(const struct sim *sim, uint32_t item)
{
    return sim->swarm.accounts > 0 ? sim_account(item) : sim_key(item);
}

static void accuse_view(const struct sim_view *view, const char *what)
{
    sim_violate(sim_world, SIM_CONSISTENCY, SIM_KEYS_MAX, "view %u: %s", view->id, what);
}

static int64_t value_of(const struct sim_view *view, struct quo_slice bytes)
{
    int64_t value = sim_value_of(sim_world, bytes);

    if (sim_world->swarm.accounts > 0 ? !sim_number_of(bytes, &value) : value == 0)
        accuse_view(view, "it shows what nobody wrote");
    return value;
}

/* The view's steps: a snapshot is taken, read twice, listed and ended. */
static void advance_view(struct sim_view *view)
{
    struct sim *sim = sim_world;
    uint32_t proxy;

    view->step++;
    view->proxy = NULL;
    if (view->step < view->steps && sim_choose_proxy(sim, &proxy))
        sim_at(sim, sim->now + sim_below(&sim->rng, 100), SIM_EVENT_VIEW, sim_proxy(sim, proxy),
               view->id, NULL);
}

/* ---- answers ---- */

static void on_taken(void *context, const struct quo_snapshot_answer *answer)
{
    struct sim_view *view = context;

    view->status = answer->status;
    view->ret = sim_stamp(sim_world);
    if (answer->status == QUO_OK)
        view->snapshot = answer->items[0].id;
    else
        view->steps = 0;
    sim_note(sim_world, "view %u: snapshot: %s", view->id, quo_status_text(answer->status));
    advance_view(view);
}

static void on_ended(void *context, const struct quo_snapshot_answer *answer)
{
    (void)answer;
    advance_view(context);
}

/* A quorum read has every transfer that was answered before it began. */
static void judge_quorum(const struct sim_view *view, uint32_t account, struct quo_version tag)
{
    const struct sim *sim = sim_world;

    for (const struct sim_transfer *op = sim->transfers; op < sim->transfers + sim->transfer_count;
         op++)
        for (uint32_t k = 0; k < op->count && op->is_done && op->statement.is_told; k++)
            if (op->accounts[k] == account && op->statement.told_at < view->asked &&
                quo_version_compare(op->statement.tags[k], tag) > 0)
                accuse_view(view, "a quorum read lacks a transfer that was answered");
}

static void on_quorum_listed(void *context, const struct quo_list_answer *answer)
{
    struct sim_view *view = context;

    for (uint32_t item = 0; item < sim_world->swarm.accounts; item++) {
        struct quo_version tag = QUO_VERSION_NONE;
        for (uint32_t i = 0; i < answer->count; i++)
            if (quo_slice_equal(answer->keys[i].key, sim_account(item)))
                tag = answer->keys[i].changed;
        if (answer->verdict == QUO_VERDICT_FOUND && !answer->more)
            judge_quorum(view, item, tag);
    }
    advance_view(view);
}

/* With key groups, two of three strong pages are of the first account's group. */
static struct quo_slice prefix_of_page(const struct sim_view *view)
{
    return view->is_strong_page && view->id % 9 > 2 ? sim_prefix_of_group(sim_account(0))
                                                    : quo_slice(NULL, 0);
}

/* Each account in the page's range counts as a strong read of its own. */
static void on_strong_page(void *context, const struct quo_list_answer *page)
{
    struct sim_view *view = context;
    const uint64_t ret = sim_stamp(sim_world);
    const struct quo_slice prefix = prefix_of_page(view);
    struct quo_record record;

    for (uint32_t item = 0; item < sim_world->swarm.accounts; item++) {
        struct sim_look *look = &view->looks[item];
        if (page->verdict != QUO_VERDICT_FOUND ||
            (prefix.len > 0 && !quo_slice_equal(sim_prefix_of_group(sim_account(item)), prefix)) ||
            (page->more &&
             quo_scan_key_follows(sim_account(item), page->after, page->is_descending)))
            continue;
        *look = (struct sim_look){.call = view->asked, .ret = ret};
        for (uint32_t i = 0; i < page->count; i++) {
            if (!quo_slice_equal(page->keys[i].key, sim_account(item)))
                continue;
            if (quo_record_decode(page->keys[i].record, &record) != QUO_OK)
                accuse_view(view, "a strong listing lacks a value");
            else
                look->value = value_of(view, record.value);
            look->changed = page->keys[i].changed;
        }
    }
    advance_view(view);
}

static void on_read(void *context, const struct quo_response *response)
{
    struct sim_view *view = context;
    const bool is_found = response->verdict == QUO_VERDICT_FOUND;
    struct sim_look *look = &view->looks[view->item];

    if (view->is_quorum && (is_found || response->verdict == QUO_VERDICT_ABSENT)) {
        judge_quorum(view, view->item, response->record.changed);
    } else if (is_found || response->verdict == QUO_VERDICT_ABSENT) {
        const struct sim_look now = {
            .call = view->asked,
            .ret = sim_stamp(sim_world),
            .version = response->record.version,
            .changed = response->record.changed,
            .value = is_found ? value_of(view, response->record.value) : 0,
        };
        view->lacks_write_quorum |=
            response->receipt.need < quo_map_namespace_by_id(view->proxy->map, NAMESPACE)->ws;
        if (look->ret != 0 &&
            (look->value != now.value || !quo_version_equal(look->version, now.version)))
            accuse_view(view, "a key of a snapshot has changed");
        *look = now;
        sim_note(sim_world, "view %u: key %u is %lld, changed %llx", view->id, view->item,
                 (long long)now.value, (unsigned long long)now.changed.hlc);
    }
    advance_view(view);
}

static void on_listed(void *context, const struct quo_list_answer *answer)
{
    struct sim_view *view = context;
    struct quo_record record;

    view->is_listed = answer->verdict == QUO_VERDICT_FOUND && !answer->more;
    for (uint32_t item = 0; view->is_listed && item < sim_view_width(sim_world); item++) {
        int64_t value = 0;
        for (uint32_t i = 0; i < answer->count; i++)
            if (quo_slice_equal(answer->keys[i].key, key_of(sim_world, item)) &&
                quo_record_decode(answer->keys[i].record, &record) == QUO_OK)
                value = value_of(view, record.value);
        if (view->looks[item].ret != 0 && view->looks[item].value != value)
            accuse_view(view, "a snapshot lists another value than it has");
    }
    advance_view(view);
}

/* ---- requests ---- */

static enum quo_status submit_step(struct sim_process *proxy, struct sim_view *view)
{
    const struct quo_namespace *ns = quo_map_namespace_by_id(proxy->map, NAMESPACE);
    const struct quo_consistency want = {
        .level = view->is_snapshot || view->is_quorum ? QUO_LEVEL_QUORUM : QUO_LEVEL_STRONG,
        .strong = !view->is_snapshot && !view->is_quorum,
        .proves_keys = view->is_strong_page,
        .n = ns->n,
        .r = ns->rs,
        .w = ns->ws,
        .dw = ns->ws,
        .timeout_ms = view->timeout_ms,
        .snapshot = view->snapshot,
    };
    const struct quo_snapshot_request step = {
        view->step == 0 ? QUO_SNAPSHOT_PAUSE : QUO_SNAPSHOT_END, view->snapshot,
        quo_quorums_of_namespace(ns), view->timeout_ms + view->id % 2 * DEMAND_TIMEOUT_MS, 0};
    const struct quo_list_request list = {.ns = ns,
                                          .prefix = prefix_of_page(view),
                                          .is_descending =
                                              view->is_strong_page && view->id % 2 == 0,
                                          .limit = 100,
                                          .consistency = want};
    const struct quo_request get = {.type = QUO_REQUEST_GET,
                                    .ns = ns,
                                    .key = key_of(sim_world, view->item),
                                    .consistency = want};
    struct quo_job *job;
    quo_ticket ticket;

    if (view->is_snapshot && (view->step == 0 || view->step == view->steps - 1))
        return quo_service_submit_snapshot_request(
            proxy->service, &step, view->step == 0 ? on_taken : on_ended, view, &job);
    if (view->is_snapshot || view->is_strong_page)
        sim_listing_allow_reads(proxy, &list);
    if (view->is_snapshot && view->step == view->steps - 2)
        return quo_service_list(proxy->service, &list, 2 * SIM_VALUE_LEN_MAX, on_listed, view,
                                &job);
    if (view->is_strong_page)
        return quo_service_list_sorted(proxy->service, &list,
                                       QUO_PAGE_VALUE_MAX + QUO_RECORD_OVERHEAD_MAX, on_strong_page,
                                       view, &job);
    if (view->is_quorum && view->step == 1)
        return quo_service_list(proxy->service, &list, 0, on_quorum_listed, view, &job);
    return quo_service_submit(proxy->service, &get, on_read, view, &ticket);
}

void sim_view_submit(struct sim_process *proxy, uint32_t id)
{
    struct sim *sim = sim_world;
    struct sim_view *view = &sim->views[id];

    view->proxy = proxy;
    view->proxy_life = proxy->incarnation;
    view->item = (view->id + view->step) % sim_view_width(sim);
    view->asked = sim_stamp(sim);
    /* Sometimes for longer than nodes pause. */
    if (view->is_snapshot && view->step == 0 && sim->swarm.fault_gap_us > 0 && !sim->healing &&
        sim_chance(&sim->rng, 100))
        sim_at(sim, sim->now + 1, SIM_EVENT_FREEZE, proxy, 0, NULL);
    if (submit_step(proxy, view) == QUO_OK)
        return;
    if (view->step == 0)
        view->steps = 0;
    advance_view(view);
}

/* ---- clients ---- */

static const struct sim_view *start_view(struct sim *sim, bool is_snapshot, uint32_t timeout_ms)
{
    const uint32_t id = sim->view_count++, width = sim_view_width(sim);
    const bool is_strong_page = !is_snapshot && id % 3 != 0 && sim_lists_strongly(sim->seed);

    sim->views[id] = (struct sim_view){.id = id,
                                       .is_snapshot = is_snapshot,
                                       .is_quorum = !is_snapshot && id % 3 == 0,
                                       .is_strong_page = is_strong_page,
                                       .status = QUO_BUSY,
                                       .step = UINT32_MAX,
                                       .steps = is_snapshot      ? 2 * width + 3
                                                : is_strong_page ? 1
                                                                 : width,
                                       .timeout_ms = timeout_ms,
                                       .call = sim_stamp(sim)};
    advance_view(&sim->views[id]);
    return &sim->views[id];
}

void sim_view_next(struct sim *sim)
{
    const struct sim_swarm *s = &sim->swarm;

    if (sim->healing || sim->view_count == SIM_VIEWS_MAX - RACES - DEMAND_TRIES)
        return;
    sim_at(sim, sim->now + 1 + sim_below(&sim->rng, s->view_us), SIM_EVENT_VIEWER, NULL, 0, NULL);
    start_view(sim, s->accounts == 0 || sim_chance(&sim->rng, 300),
               3 * (uint32_t)sim_between(&sim->rng, s->timeout_min_ms, s->timeout_max_ms));
}

/* ---- all is healed ---- */

void sim_view_judge_answers(struct sim *sim)
{
    for (const struct sim_view *view = sim->views; view < sim->views + sim->view_count; view++)
        if (view->proxy != NULL && view->proxy->alive &&
            view->proxy->incarnation == view->proxy_life)
            sim_violate(sim, SIM_LIVENESS, SIM_KEYS_MAX, "view %u was never answered", view->id);
}

static void await_view(struct sim *sim, const struct sim_view *view)
{
    const uint64_t until = sim->now + 20 * DEMAND_TIMEOUT_MS * SIM_MS;

    while (view->step < view->steps && !sim_failed(sim) && sim_advance_one(sim, until))
        continue;
}

/* Under faults few transfers are fast enough to fit between two nodes' parts of a snapshot. */
static void race_transfers(struct sim *sim)
{
    sim->is_lagging = true;
    for (uint32_t i = 0; i < RACES && sim->swarm.accounts > 0 && !sim_failed(sim); i++) {
        const struct sim_view *view = start_view(sim, true, 2 * DEMAND_TIMEOUT_MS);

        sim_transfer_once(sim);
        sim_transfer_once(sim);
        await_view(sim, view);
    }
    sim->is_lagging = false;
}

/* Those that dead proxies have left may take all places for minutes. */
void sim_view_demand(struct sim *sim)
{
    race_transfers(sim);
    for (uint32_t try = 0; try < DEMAND_TRIES && !sim_failed(sim); try++) {
        sim_advance(sim, sim->now + 200 * SIM_MS);
        const struct sim_view *view = start_view(sim, true, DEMAND_TIMEOUT_MS);

        await_view(sim, view);
        if (view->is_listed || view->status == QUO_TOO_LARGE)
            return;
    }
    sim_violate(sim, SIM_LIVENESS, SIM_KEYS_MAX, "no snapshot can be read though all is healed");
}
