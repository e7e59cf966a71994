/* The last phase of some seeds: each proxy writes one key many times without waiting for answers,
 * as a batch does, while connections break [Z7, Z8]. A proxy's writes must take effect in their
 * order, and one that was not applied must never show. */
#include "tests/sim/sim.h"

#define KEY "sequence"
#define WRITES 24u
#define TIMEOUT_MS 500u

static struct write {
    uint32_t proxy;
    enum quo_effectuality outcome;
    struct quo_version version; /* This is its ETag, or none if the key has forgotten that. */
    bool is_answered, is_stable;
} writes[WRITES];

static struct {
    bool is_answered, is_known;
    uint8_t value; /* This is the index of a write, or WRITES if the key is absent. */
    struct quo_version version;
} shown;

static void on_written(void *context, const struct quo_response *response)
{
    struct write *write = context;
    write->is_answered = true;
    write->outcome = response->outcome;
    write->version = response->is_consensus ? response->change.changed : response->receipt.version;
    write->is_stable = response->outcome == QUO_APPLIED && response->receipt.stable;
    sim_note(sim_world, "sequences: write %td of proxy%u has outcome %d, version %llx.%llx",
             write - writes, write->proxy, (int)write->outcome,
             (unsigned long long)write->version.hlc, (unsigned long long)write->version.node);
}

static void on_read(void *context, const struct quo_response *response)
{
    (void)context;
    shown.is_answered = true;
    shown.is_known =
        response->verdict == QUO_VERDICT_FOUND || response->verdict == QUO_VERDICT_ABSENT;
    shown.value = response->verdict == QUO_VERDICT_FOUND ? response->record.value.data[0] : WRITES;
    shown.version = response->receipt.version;
    sim_note(sim_world, "sequences: the key has write %u, version %llx.%llx", shown.value,
             (unsigned long long)shown.version.hlc, (unsigned long long)shown.version.node);
}

static struct quo_request request_for(const struct sim_process *proxy, enum quo_request_type type,
                                      enum quo_level level)
{
    const struct quo_ask ask = {
        .has_level = true, .level = level, .r = -1, .w = -1, .dw = -1, .timeout_ms = TIMEOUT_MS};
    struct quo_request request = {.type = type,
                                  .ns = quo_map_namespace_by_id(proxy->map, sim_key_namespace(0)),
                                  .key = quo_slice_of(KEY)};
    char why[256];
    QUO_REQUIRE(quo_consistency_resolve(request.ns, &ask, type == QUO_REQUEST_PUT,
                                        &request.consistency, why, sizeof why) == QUO_OK);
    return request;
}

static void submit_writes(struct sim *sim, struct sim_rng *rng)
{
    const uint64_t weak_proxies = sim->swarm.kind == QUO_KIND_CAS ? 0 : sim_random(rng);
    quo_ticket latest[SIM_PROXIES_MAX] = {0};
    for (uint8_t i = 0; i < WRITES; i++) {
        const uint32_t at = (uint32_t)sim_below(rng, sim->swarm.proxies);
        struct sim_process *proxy = sim_proxy(sim, at);
        struct quo_request put =
            request_for(proxy, QUO_REQUEST_PUT,
                        (weak_proxies >> at & 1) != 0 ? QUO_LEVEL_EVENTUAL : QUO_LEVEL_STRONG);
        put.write.value = quo_slice(&i, 1);
        put.keeps_order = true;
        put.follows = latest[at];
        writes[i] = (struct write){.proxy = at, .outcome = QUO_NOT_APPLIED};
        writes[i].is_answered =
            quo_service_submit(proxy->service, &put, on_written, &writes[i], &latest[at]) != QUO_OK;
        sim_process_end_turn(proxy);
        if (sim_chance(rng, 100))
            sim_network_cut(sim_proxy_index(at), (uint32_t)sim_below(rng, sim->swarm.nodes));
        if (sim_chance(rng, 400))
            sim_advance(sim, sim->now + sim_below(rng, 2 * SIM_MS));
    }
}

/* Returns what is wrong with a write, or NULL. */
static const char *find_fault(uint32_t index)
{
    const struct write *write = &writes[index];
    if (shown.is_known && shown.value == index && write->outcome == QUO_NOT_APPLIED)
        return "was not applied, but shows";
    if (shown.is_known && write->is_stable && shown.value != index &&
        quo_version_compare(shown.version, write->version) <= 0)
        return "is lost";
    for (uint32_t i = 0; i < index && write->outcome == QUO_APPLIED; i++) {
        if (writes[i].proxy != write->proxy)
            continue;
        if ((writes[i].outcome == QUO_APPLIED && !quo_version_is_none(write->version) &&
             quo_version_compare(writes[i].version, write->version) >= 0) ||
            (shown.is_known && shown.value == i && write->is_stable))
            return "has overtaken an earlier one";
    }
    return NULL;
}

void sim_sequences_play(struct sim *sim)
{
    struct sim_rng rng;
    sim_rng_seed(&rng, sim->seed ^ 0x73657175);
    if (sim_failed(sim) || sim->swarm.reuses_name || !sim_chance(&rng, 250))
        return;
    sim->is_oracle_off = true;
    submit_writes(sim, &rng);
    for (uint32_t i = 0; i < WRITES && !sim_failed(sim); i++)
        if (!sim_await(sim, &writes[i].is_answered, 2 * SIM_MS * TIMEOUT_MS))
            sim_violate(sim, SIM_LIVENESS, SIM_KEYS_MAX, "write %u of a sequence hangs", i);

    struct sim_process *reader = sim_proxy(sim, 0);
    const struct quo_request get = request_for(reader, QUO_REQUEST_GET, QUO_LEVEL_STRONG);
    shown.is_known = false;
    shown.is_answered = quo_service_submit(reader->service, &get, on_read, NULL, NULL) != QUO_OK;
    sim_process_end_turn(reader);
    sim_await(sim, &shown.is_answered, 2 * SIM_MS * TIMEOUT_MS);
    for (uint32_t i = 0; i < WRITES && !sim_failed(sim); i++) {
        const char *fault = find_fault(i);
        if (fault != NULL)
            sim_violate(sim, SIM_CONSISTENCY, SIM_KEYS_MAX, "write %u of a sequence %s", i, fault);
    }
}
