/* In one seed out of six, proxies list keys while clients write them, so that nodes build and use
 * their live index under all faults. Each read of a disk is checked, because a quorum would hide
 * most mistakes of a single node. In half of these seeds most listings prove their keys, and some
 * descend or are unsorted. Each key in the range of a page at level strong or all, shown or not,
 * joins the history as a strong read. So does each key that a default listing of kind cas shows.
 * Every seed with key groups lists, mostly within one group.
 *
 * After repair, listings and pages of changes must succeed in every seed. */
#include "proxy/change_feed/changes.h"
#include "proxy/listing/list.h"
#include "quorate/scan.h"
#include "storage-node/server/passing.h"
#include "tests/sim/sim.h"

#define NAMESPACE 1u
#define DEMAND_TIMEOUT_MS 1000u
#define DEMAND_TRIES 5u

#define VALUE_MAX (QUO_PAGE_VALUE_MAX + QUO_RECORD_OVERHEAD_MAX)

enum manner { NEVER_LISTS, LISTS_WEAKLY, LISTS_STRONGLY };

static enum manner manner_of(uint64_t seed)
{
    struct sim_rng rng;

    sim_rng_seed(&rng, seed ^ 0x6c697374);
    if (sim_below(&rng, 6) != 0 && !sim_has_key_groups(seed))
        return NEVER_LISTS;
    return sim_chance(&rng, 500) ? LISTS_STRONGLY : LISTS_WEAKLY;
}

bool sim_lists_strongly(uint64_t seed)
{
    return manner_of(seed) == LISTS_STRONGLY;
}

static bool is_in_range(const struct sim_listing *listing, const struct quo_list_answer *page,
                        struct quo_slice key)
{
    if (key.len < listing->prefix.len ||
        !quo_slice_equal(quo_slice(key.data, listing->prefix.len), listing->prefix))
        return false;
    if (!page->is_sorted)
        return !page->more;
    return quo_scan_key_follows(key, listing->after, listing->is_descending) &&
           !(page->more && quo_scan_key_follows(key, page->after, listing->is_descending));
}

static bool is_shown(const struct quo_list_answer *page, uint32_t key)
{
    for (uint32_t i = 0; i < page->count; i++) {
        if (quo_slice_equal(page->keys[i].key, sim_key(key)))
            return true;
    }
    return false;
}

static int64_t value_in_page(struct sim *sim, const struct quo_list_answer *page, uint32_t key)
{
    struct quo_record record;
    int64_t value = 0;

    for (uint32_t i = 0; i < page->count; i++) {
        if (!quo_slice_equal(page->keys[i].key, sim_key(key)))
            continue;
        if (quo_record_decode(page->keys[i].record, &record) != QUO_OK ||
            (sim_key_model(key) == QUO_HISTORY_COUNTER
                 ? !sim_number_of(record.value, &value)
                 : (value = sim_value_of(sim, record.value)) == 0))
            sim_violate(sim, SIM_CONSISTENCY, key, "a strong listing shows what nobody wrote");
    }
    return value;
}

static void judge_page(void *context, const struct quo_list_answer *page)
{
    const struct sim_listing *listing = context;
    struct sim *sim = sim_world;
    const uint64_t ret = listing->is_final ? sim_stamp(sim) : 0;

    if (page->verdict != QUO_VERDICT_FOUND)
        return;
    for (uint32_t i = 0; i < page->count && page->is_sorted; i++)
        if (!is_in_range(listing, page, page->keys[i].key) ||
            (i > 0 && !quo_scan_key_follows(page->keys[i].key, page->keys[i - 1].key,
                                            listing->is_descending)))
            sim_violate(sim, SIM_CONSISTENCY, SIM_KEYS_MAX, "a listing has a key out of place");
    for (uint32_t key = 0; key < SIM_KEYS_MAX && listing->is_final; key++) {
        if (sim_key_namespace(key) != NAMESPACE ||
            !(is_shown(page, key) ||
              (listing->is_strong && is_in_range(listing, page, sim_key(key)))))
            continue;
        const uint32_t number = sim->listed_count++;
        sim->listed[number] = (struct quo_history_op){.id = SIM_OPS_MAX + 1 + number,
                                                      .process = SIM_OPS_MAX + number,
                                                      .key = key,
                                                      .type = QUO_HISTORY_GET,
                                                      .model = sim_key_model(key),
                                                      .level = QUO_LEVEL_STRONG,
                                                      .value = value_in_page(sim, page, key),
                                                      .call = listing->call,
                                                      .ret = ret,
                                                      .outcome = QUO_HISTORY_OK};
        sim_note(sim, "operation %u: a strong listing shows key %u as %lld",
                 SIM_OPS_MAX + 1 + number, key, (long long)sim->listed[number].value);
    }
}

void sim_listing_allow_reads(const struct sim_process *proxy,
                             const struct quo_list_request *request)
{
    const bool is_strong = request->consistency.strong;
    const bool proves =
        request->consistency.proves_keys || !quo_version_is_none(request->consistency.snapshot);
    const uint32_t count = proves                                ? SIM_KEYS_MAX
                           : request->ns->kind == QUO_KIND_MIXED ? SIM_KEYS_USER
                                                                 : 0;
    const uint32_t ms =
        request->consistency.timeout_ms + (is_strong ? QUO_TIMEOUT_MIN_MS : QUO_TIMEOUT_DEFAULT_MS);

    for (uint32_t key = 0; key < count; key++) {
        uint64_t *limit = &sim_world->limit[proxy->number][key];
        *limit = QUO_MAX(*limit, sim_world->now + ms * SIM_MS);
    }
}

void sim_listing_perhaps(struct sim_process *proxy, const struct sim_op *op)
{
    struct sim *sim = sim_world;
    const struct quo_namespace *ns = quo_map_namespace_by_id(proxy->map, NAMESPACE);
    struct quo_ask ask = {
        .r = -1, .w = -1, .dw = -1, .timeout_ms = QUO_MIN(op->consistency.timeout_ms, 100u)};
    struct quo_list_request request = {.ns = ns};
    const enum manner manner = manner_of(sim->seed);
    struct sim_rng rng;
    struct quo_job *job;

    if (manner == NEVER_LISTS || sim->healing || ns == NULL ||
        sim->listing_count == SIM_LISTINGS_MAX)
        return;
    sim_rng_seed(&rng, sim->seed ^ op->seen.id << 32);
    if (!sim_chance(&rng, manner == LISTS_STRONGLY ? 600 : 300))
        return;
    request.limit = 1u << sim_below(&rng, 4);
    if (sim_chance(&rng, 300))
        request.after = sim_key((uint32_t)sim_below(&rng, SIM_KEYS_USER));
    else if (sim_chance(&rng, 300))
        request.prefix = quo_slice(sim_key((uint32_t)sim_below(&rng, SIM_KEYS_USER)).data, 1);
    if (ns->group_depth > 0 && sim_chance(&rng, 700))
        request.prefix = sim_prefix_of_group(request.after.len > 0 ? request.after : sim_key(0));
    request.is_descending = manner == LISTS_STRONGLY && sim_chance(&rng, 500);
    if (manner == LISTS_STRONGLY && sim_chance(&rng, ns->kind == QUO_KIND_CAS ? 500 : 800))
        ask = quo_ask_of_level(sim_chance(&rng, 300) ? QUO_LEVEL_ALL : QUO_LEVEL_STRONG,
                               ask.timeout_ms);
    if (quo_scan_resolve_listing(ns, &ask, &request.consistency, NULL, 0) != QUO_OK)
        return;
    /* What a page promises follows from the request alone, and not from how it was resolved. */
    const bool is_final =
        ask.has_level || ((ns->kind == QUO_KIND_CAS || ns->kind == QUO_KIND_MIXED) &&
                          ns->read_level == QUO_LEVEL_STRONG && ns->read_else == 0);
    const bool is_sorted = request.is_descending || request.after.len > 0 ||
                           manner != LISTS_STRONGLY || ask.level == QUO_LEVEL_STRONG ||
                           sim_chance(&rng, 300);
    struct sim_listing *listing = &sim->listings[sim->listing_count++];
    *listing = (struct sim_listing){request.prefix, request.after, request.is_descending,
                                    ask.has_level,  is_final,      is_final ? sim_stamp(sim) : 0};
    sim_listing_allow_reads(proxy, &request);
    (void)(is_sorted ? quo_service_list_sorted : quo_service_list)(
        proxy->service, &request, is_final ? VALUE_MAX : 0, judge_page, listing, &job);
}

static struct {
    bool is_answered, is_done;
} demanded;

static void on_listed(void *context, const struct quo_list_answer *answer)
{
    (void)context;
    demanded.is_answered = true;
    demanded.is_done = answer->verdict == QUO_VERDICT_FOUND;
}

static void on_changes(void *context, const struct quo_changes_answer *answer)
{
    (void)context;
    demanded.is_answered = true;
    demanded.is_done = answer->verdict == QUO_VERDICT_FOUND && answer->is_complete;
}

static enum quo_status submit_demand(struct sim_process *proxy, const char *name,
                                     bool is_of_changes)
{
    const struct quo_namespace *ns = quo_map_namespace(proxy->map, quo_slice_of(name));
    const struct quo_ask ask = quo_ask_of_level(QUO_LEVEL_QUORUM, DEMAND_TIMEOUT_MS);
    const struct quo_changes_request changes = {
        .ns = ns, .mode = QUO_CHANGES_NOW, .limit = 1, .timeout_ms = DEMAND_TIMEOUT_MS};
    /* Nothing is found, so that no key is read whose history is judged. */
    struct quo_list_request list = {.ns = ns, .prefix = quo_slice_of("none"), .limit = 1};
    struct quo_job *job;

    if (!proxy->alive || ns == NULL)
        return QUO_UNAVAILABLE;
    if (is_of_changes)
        return quo_service_list_changes(proxy->service, &changes, on_changes, NULL, &job);
    const enum quo_status status = quo_scan_resolve(ns, &ask, &list.consistency, NULL, 0);
    QUO_REQUIRE(status == QUO_OK);
    return quo_service_list_sorted(proxy->service, &list, 0, on_listed, NULL, &job);
}

static void demand_answer(struct sim *sim, struct sim_process *proxy, const char *name,
                          bool is_of_changes)
{
    for (uint32_t try = 0; try < DEMAND_TRIES && !sim_failed(sim); try++) {
        demanded.is_answered = demanded.is_done = false;
        if (submit_demand(proxy, name, is_of_changes) == QUO_OK) {
            sim_process_end_turn(proxy);
            (void)sim_await(sim, &demanded.is_answered, 2 * DEMAND_TIMEOUT_MS * SIM_MS);
        }
        if (demanded.is_done)
            return;
        sim_advance(sim, sim->now + 500 * SIM_MS);
    }
    sim_violate(sim, SIM_LIVENESS, SIM_KEYS_MAX, "%s: %s of %s fails though all is healed",
                sim_process_name(proxy), is_of_changes ? "a page of changes" : "a sorted listing",
                name);
}

void sim_listing_demand(struct sim *sim, const char *name)
{
    for (uint32_t p = 0; p < sim->swarm.proxies && !sim_has_lost_disk(sim); p++) {
        demand_answer(sim, sim_proxy(sim, p), name, false);
        if (sim->swarm.changes_max > 0)
            demand_answer(sim, sim_proxy(sim, p), name, true);
    }
}

static bool is_between(struct quo_slice name, struct quo_slice lo, struct quo_slice hi)
{
    return quo_scan_key_compare(lo, name) <= 0 && quo_scan_key_compare(name, hi) < 0;
}

void sim_listing_judge_gap(const struct sim_disk *disk, const struct quo_range *range)
{
    const struct quo_range_filter *filter = range->filter;
    const struct quo_passing *passing = QUO_CONTAINER_OF(filter, struct quo_passing, filter);

    for (const struct sim_cell *cell = disk->cells; cell < disk->cells + disk->cell_count; cell++) {
        if (cell->family != QUO_FAMILY_DATA || cell->visible == NULL || disk->hole_count > 0)
            continue;
        const struct quo_slice key = quo_slice(cell->key->bytes, cell->key->len);
        const struct quo_slice name =
            quo_slice(key.data + range->head_len, key.len - range->head_len);
        bool is_read = false, is_looked_up = false;
        for (size_t i = 0; i < range->head_count; i++)
            is_read |= memcmp(key.data, range->heads + i * range->head_len, range->head_len) == 0;
        for (uint32_t i = 0; i < filter->key_count; i++)
            is_looked_up |= quo_slice_equal(filter->keys[i], key);
        const bool is_in_gap = is_read && is_between(name, passing->lo, passing->hi) &&
                               is_between(name, filter->gap_lo, filter->gap_hi);
        const bool is_live = quo_live_scan_is_record_live(
            quo_slice(cell->visible->bytes, cell->visible->len), filter->now_ms);
        if (is_looked_up ? !is_in_gap : is_in_gap && is_live)
            sim_accuse(sim_world, SIM_KEYS_MAX, "the live index of node%u %s", disk->node,
                       is_looked_up ? "adds a key that was not asked for" : "hides a live key");
    }
}
