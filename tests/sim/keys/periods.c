/* A late phase of some seeds: a client gives up writes whose period ends at some moment, and writes
 * the same things again with a period that begins there. The first ones are held up at a random
 * point, by a proxy that stands still or by its network, until the second ones are done. Then
 * nothing may be left of them.
 *
 * Then it names moments that are still to come, in each way that a client can. No clock may follow.
 *
 * Only wrong answers count here. If a request keeps failing, the phase ends. */
#include "proxy/collections/set.h"
#include "proxy/collections/sum.h"
#include "proxy/collections/timeline.h"
#include "proxy/deletion/deletion.h"
#include "proxy/service/intents/decided.h"
#include "tests/sim/sim.h"

#define NAMESPACE 1u
#define NAME "copy"
#define ELEMENT "\0\1e" /* It comes behind its length. */
#define ROUNDS 4u
#define LATE_WRITES 3u /* They go to one key at once, so that they could be bundled. */
#define TIMEOUT_MS 1000u
#define TRIES 5u

enum thing { KEY, SET, COUNTER };

struct request {
    struct quo_period period;
    bool is_answered, is_done;
    bool shows_late; /* A read has found something of the writes that were given up. */
};

static struct sim_rng rng;
static struct request late[ROUNDS][LATE_WRITES], latest;

/* ---- answers ---- */

static void take_answer(struct request *request, bool is_done)
{
    request->is_answered = true;
    request->is_done = is_done;
}

static void on_written(void *context, const struct quo_response *response)
{
    struct request *request = context;
    const struct quo_version version =
        response->is_consensus ? response->change.changed : response->receipt.version;
    const bool is_done = response->verdict == QUO_VERDICT_WRITTEN;
    if (is_done && (quo_period_is_over(request->period, quo_version_ms(version)) ||
                    version.hlc <= quo_period_last_hlc_before_start(request->period)))
        sim_violate(sim_world, SIM_CONSISTENCY, SIM_KEYS_MAX,
                    "a write has a version outside its period");
    take_answer(request, is_done);
}

static void on_set_changed(void *context, const struct quo_set_changed *answer)
{
    take_answer(context, answer->response->verdict == QUO_VERDICT_WRITTEN);
}

static void on_deleted(void *context, const struct quo_deletion_answer *answer)
{
    take_answer(context, answer->response->verdict == QUO_VERDICT_WRITTEN && !answer->more);
}

static void on_value(void *context, const struct quo_response *response)
{
    latest.shows_late = response->verdict == QUO_VERDICT_FOUND &&
                        quo_slice_equal(response->record.value, quo_slice_of("late"));
    take_answer(context, response->verdict <= QUO_VERDICT_ABSENT);
}

static void on_elements(void *context, const struct quo_set_list *list)
{
    latest.shows_late = list->verdict == QUO_VERDICT_FOUND && list->count > 0;
    take_answer(context, list->verdict == QUO_VERDICT_FOUND);
}

static void on_sum(void *context, const struct quo_sum_answer *answer)
{
    latest.shows_late = answer->response->verdict == QUO_VERDICT_FOUND;
    take_answer(context, answer->response->verdict <= QUO_VERDICT_ABSENT);
}

/* ---- requests ---- */

static enum quo_status submit_write(struct sim_process *proxy, enum thing thing,
                                    struct request *request)
{
    const struct quo_namespace *ns = quo_map_namespace_by_id(proxy->map, NAMESPACE);
    const struct quo_slice name = quo_slice_of(NAME);
    const bool is_late = request != &latest;
    uint8_t prefix[2 + QUO_COLLECTION_NAME_MAX];
    struct quo_request write = {
        .type = is_late || sim_chance(&rng, 700) ? QUO_REQUEST_PUT : QUO_REQUEST_DELETE,
        .ns = ns,
        .key = name,
        .consistency = quo_strong_consistency(ns, TIMEOUT_MS),
        .write.value = quo_slice_of(is_late ? "late" : "new"),
    };
    struct quo_job *job;
    quo_ticket ticket;
    write.consistency.period = request->period;
    if (thing == SET) {
        const struct quo_set_change_request change = {.is_remove = !is_late,
                                                      .ns = ns,
                                                      .name = name,
                                                      .elements = quo_slice(ELEMENT, 3),
                                                      .count = 1,
                                                      .consistency = write.consistency};
        return quo_service_set_change(proxy->service, &change, on_set_changed, request, &job);
    }
    if (thing == COUNTER && !is_late) {
        const struct quo_deletion_request deletion = {.ns = ns,
                                                      .collection = QUO_COLLECTION_COUNTER,
                                                      .name = name,
                                                      .consistency = write.consistency};
        return quo_service_delete_records(proxy->service, &deletion, on_deleted, request, &job);
    }
    if (thing == COUNTER) {
        write.type = QUO_REQUEST_ADD;
        write.collection = QUO_COLLECTION_COUNTER;
        write.key = quo_slice(prefix, quo_collection_prefix(name, prefix));
        write.write = (struct quo_write){.by = 1};
    }
    write.consistency.strong &=
        thing == KEY && (!is_late || ns->kind == QUO_KIND_CAS || sim_chance(&rng, 700));
    return quo_service_submit(proxy->service, &write, on_written, request, &ticket);
}

static enum quo_status submit_read(struct sim_process *proxy, enum thing thing,
                                   struct request *request)
{
    const struct quo_namespace *ns = quo_map_namespace_by_id(proxy->map, NAMESPACE);
    const struct quo_slice name = quo_slice_of(NAME);
    const struct quo_consistency all = {
        .level = QUO_LEVEL_QUORUM, .n = ns->n, .r = ns->n, .timeout_ms = TIMEOUT_MS};
    const struct quo_set_list_request list = {
        .ns = ns, .name = name, .limit = QUO_SCAN_COUNT_MAX, .consistency = all};
    const struct quo_request get = {.type = QUO_REQUEST_GET,
                                    .ns = ns,
                                    .key = name,
                                    .consistency = quo_strong_consistency(ns, TIMEOUT_MS)};
    struct quo_job *job;
    quo_ticket ticket;
    if (thing == SET)
        return quo_service_set_list(proxy->service, &list, on_elements, request, &job);
    if (thing == COUNTER)
        return quo_service_sum_counter(
            proxy->service, &(struct quo_sum_request){.ns = ns, .name = name, .consistency = all},
            on_sum, request, &job);
    return quo_service_submit(proxy->service, &get, on_value, request, &ticket);
}

static bool repeat_until_done(struct sim_process *proxy, enum thing thing, struct quo_period period,
                              enum quo_status (*submit)(struct sim_process *proxy, enum thing thing,
                                                        struct request *request))
{
    struct sim *sim = sim_world;
    for (uint32_t try = 0; try < TRIES && !sim_failed(sim); try++) {
        latest = (struct request){.period = period};
        latest.is_answered = submit(proxy, thing, &latest) != QUO_OK;
        sim_process_end_turn(proxy);
        if (!sim_await(sim, &latest.is_answered, 3 * TIMEOUT_MS * SIM_MS) || latest.is_done)
            break;
        sim_advance(sim, sim->now + 20 * SIM_MS);
    }
    return latest.is_done;
}

/* ---- the phase ---- */

static void block_nodes(struct sim *sim, const struct sim_process *proxy, uint64_t nodes)
{
    for (uint32_t n = 0; n < sim->swarm.nodes; n++)
        sim_network_block(proxy->index, n, SIM_TO_NODE, (nodes >> n & 1) != 0);
}

static bool play_round(struct sim *sim, struct request *writes, uint64_t moment_ms)
{
    const uint32_t proxies = sim->swarm.proxies, first = (uint32_t)sim_below(&rng, proxies);
    struct sim_process *slow = sim_proxy(sim, first);
    struct sim_process *other = sim_proxy(sim, (first + 1) % proxies);
    const enum thing thing =
        sim->swarm.kind == QUO_KIND_CRDT ? (enum thing)sim_below(&rng, COUNTER + 1) : KEY;
    const uint64_t trip_us = 2 * (uint64_t)sim->swarm.latency_max_us + sim->swarm.sync_max_us;
    sim_note(sim, "periods: thing %d, first through proxy%u", (int)thing, first);
    block_nodes(sim, slow, sim_chance(&rng, 500) ? sim_random(&rng) | sim_random(&rng) : 0);
    for (struct request *write = writes; write < writes + LATE_WRITES; write++) {
        *write = (struct request){.period.not_after_ms = moment_ms};
        (void)submit_write(slow, thing, write);
    }
    sim_process_end_turn(slow);
    sim_advance(sim, sim->now + sim_below(&rng, trip_us));
    if (sim_chance(&rng, 500))
        sim_process_freeze(slow);
    const bool is_written = repeat_until_done(
        other, thing, (struct quo_period){.not_before_ms = moment_ms}, submit_write);
    block_nodes(sim, slow, 0);
    sim_process_thaw(slow);
    sim_advance(sim, sim->now + 10 * trip_us);
    if (!is_written || !repeat_until_done(other, thing, (struct quo_period){0}, submit_read))
        return false;
    if (latest.shows_late)
        sim_violate(sim, SIM_CONSISTENCY, SIM_KEYS_MAX,
                    "a write of an earlier period outlasts a later one (thing %d)", (int)thing);
    return true;
}

static void on_ended(void *context, const struct quo_response *response)
{
    (void)response;
    take_answer(context, true);
}

static void on_restored(void *context, const struct quo_append_answer *answer)
{
    on_ended(context, answer->response);
}

/* The moment is that of an entry's id, a period's beginning, a forged token or an operation's id.
 */
static enum quo_status submit_future_moment(struct sim_process *proxy, enum thing thing,
                                            struct request *request)
{
    const struct quo_namespace *ns = quo_map_namespace_by_id(proxy->map, NAMESPACE);
    const uint64_t ms = sim_fastest_clock_ms(sim_world) + sim_below(&rng, 2 * TIMEOUT_MS);
    const struct quo_entry_id id = {.version = {ms << 16, 1}};
    struct quo_request write = {.type = QUO_REQUEST_PUT,
                                .ns = ns,
                                .key = quo_slice_of(NAME),
                                .consistency = quo_strong_consistency(ns, 2 * TIMEOUT_MS)};
    const struct quo_entry_request entry = {
        .is_delete = true, .ns = ns, .name = write.key, .id = id, .consistency = write.consistency};
    const struct quo_append_request append = {
        .ns = ns, .name = write.key, .id = id, .consistency = write.consistency};
    const uint64_t way = sim_below(&rng, 4);
    struct quo_job *job;

    (void)thing;
    if (way == 0 && ns->kind == QUO_KIND_CRDT)
        return quo_service_get_or_delete_entry(proxy->service, &entry, on_ended, request, &job);
    if (way == 1 && ns->kind == QUO_KIND_CRDT)
        return quo_service_append(proxy->service, &append, on_restored, request, &job);
    if (way <= 1 && (ns->kind == QUO_KIND_CAS || ns->kind == QUO_KIND_MIXED)) {
        write.type = QUO_REQUEST_RESOLVE;
        write.write = (struct quo_write){
            .has_opid = true, .opid = quo_opid_make(ms << 16, sim_random(&rng)), .since = ms << 16};
    } else if (way % 2 == 0) {
        write.consistency.period.not_before_ms = ms;
    } else {
        write.above = write.consistency.awaited_hlc = ms << 16;
    }
    return quo_service_submit(proxy->service, &write, on_ended, request, NULL);
}

void sim_periods_play(struct sim *sim)
{
    uint64_t moment_ms = 0;
    sim_rng_seed(&rng, sim->seed ^ 0x70657269);
    if (sim_failed(sim) || !sim_chance(&rng, 120) || sim->swarm.proxies < 2 ||
        sim_has_lost_disk(sim))
        return;
    /* The oracle knows only the keys of the other clients. */
    sim->is_oracle_off = true;
    /* A proxy that an earlier phase has stopped is back by then. */
    sim_advance(sim, sim->now + 100 * SIM_MS);
    for (uint32_t round = 0; round < ROUNDS; round++) {
        /* The moment is mostly still to come, so that versions decide, and not clocks. */
        moment_ms = QUO_MAX(moment_ms, sim_process_wall_ms(sim_proxy(sim, 0))) +
                    sim_below(&rng, sim_chance(&rng, 300) ? 10 : 500);
        if (!play_round(sim, late[round], moment_ms))
            return;
    }
    repeat_until_done(sim_proxy(sim, 0), KEY, (struct quo_period){0}, submit_future_moment);
}
