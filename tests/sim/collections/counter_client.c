#include "tests/sim/collections/counter_client.h"

#include "api/shared/rpc/deferred.h"
#include "proxy/collections/deferred.h"
#include "proxy/collections/sum.h"
#include "proxy/deletion/deletion.h"
#include "storage-node/server/storage_key.h"

#define TRIES 5u
#define LONG_MS (3 * QUO_DELETE_GRACE_MS)

struct sim_counter_client sim_counter;

/* ---- requests ---- */

static void on_answer(void *context, const struct quo_response *response)
{
    (void)context;
    sim_counter.is_answered = true;
    sim_counter.response = *response;
}

void sim_counter_on_added(void *context, const struct quo_response *response)
{
    struct quo_job *job;
    if (!sim_counter.addition.may_be_deferred ||
        !quo_service_try_defer_addition(sim_counter.proxy->service, &sim_counter.addition, response,
                                        on_answer, NULL, &job))
        on_answer(context, response);
}

static void on_sum(void *context, const struct quo_sum_answer *answer)
{
    QUO_REQUIRE(quo_slot_sum_value(&answer->sum, &sim_counter.sum));
    on_answer(context, answer->response);
}

static void on_deleted(void *context, const struct quo_deletion_answer *answer)
{
    on_answer(context, answer->response);
    sim_counter.response.verdict = answer->more ? QUO_VERDICT_TIMEOUT : answer->response->verdict;
}

enum quo_status sim_counter_submit(enum deed deed)
{
    const struct quo_namespace *ns = quo_map_namespace_by_id(sim_counter.proxy->map, NAMESPACE);
    const struct quo_slice prefix = quo_slice(PREFIX, sizeof PREFIX - 1);
    struct quo_consistency want = {
        .level = QUO_LEVEL_QUORUM, .n = ns->n, .r = ns->rs, .timeout_ms = TIMEOUT_MS};
    struct quo_job *job;
    quo_ticket ticket;
    if (deed == READ_WEAKLY) {
        want.level = QUO_LEVEL_EVENTUAL;
        want.r = 1;
    }
    const struct quo_sum_request read = {
        .ns = ns, .name = quo_collection_name(prefix), .consistency = want};
    const struct quo_deletion_request deletion = {
        .ns = ns, .collection = QUO_COLLECTION_COUNTER, .name = read.name, .consistency = want};
    if (deed == DELETE)
        return quo_service_delete_records(sim_counter.proxy->service, &deletion, on_deleted, NULL,
                                          &job);
    if (deed != ADD)
        return quo_service_sum_counter(sim_counter.proxy->service, &read, on_sum, NULL, &job);
    want.w = want.dw = ns->ws;
    sim_counter.addition.ns = ns;
    sim_counter.addition.key = prefix;
    sim_counter.addition.consistency = want;
    sim_counter.addition.may_be_deferred =
        quo_request_is_deferrable_addition(&sim_counter.addition);
    return quo_service_submit(sim_counter.proxy->service, &sim_counter.addition,
                              sim_counter_on_added, NULL, &ticket);
}

bool sim_counter_demand(struct sim *sim, enum deed deed)
{
    for (uint32_t try = 0; try < TRIES && !sim_failed(sim); try++) {
        sim_counter.proxy =
            sim_proxy(sim, (uint32_t)sim_below(&sim_counter.rng, sim->swarm.proxies));
        sim_counter.is_answered = false;
        sim_counter.is_first_try = try == 0;
        const enum quo_status status = sim_counter_submit(deed);
        sim_process_end_turn(sim_counter.proxy);
        if (status == QUO_OK && !sim_await(sim, &sim_counter.is_answered, 3 * TIMEOUT_MS * SIM_MS))
            break;
        if (status == QUO_OK && (sim_counter.response.verdict <= QUO_VERDICT_WRITTEN ||
                                 sim_counter.response.refusal == QUO_KEY_REUSED))
            return true;
        sim_advance(sim, sim->now + 200 * SIM_MS);
    }
    if (!sim_failed(sim))
        sim_violate(sim, SIM_LIVENESS, SIM_KEYS_MAX,
                    "a counter fails though a quorum is there (request %d, verdict %d, %s)", deed,
                    sim_counter.response.verdict, quo_status_text(sim_counter.response.refusal));
    return false;
}

void sim_counter_make_addition(const struct sim *sim, uint64_t number, uint64_t digest)
{
    const uint64_t key = sim->seed << 8 ^ number ^ sim_counter.salt << 56;
    sim_counter.addition = (struct quo_request){
        .type = QUO_REQUEST_ADD,
        .collection = QUO_COLLECTION_COUNTER,
        .write = {.by = number < 32 ? INT64_C(1) << 2 * number : 0,
                  .has_opid = true,
                  .opid = quo_opid_of_key(quo_slice(&key, sizeof key)),
                  .digest = digest},
    };
}

bool sim_counter_send_addition(struct sim *sim, uint32_t number, uint64_t digest)
{
    sim_note(sim, "deferred: addition %u", number);
    sim_counter_make_addition(sim, number, digest);
    return sim_counter_demand(sim, ADD);
}

/* ---- checks ---- */

void sim_counter_check_sum(struct sim *sim, const char *when)
{
    if (sim_counter_demand(sim, READ_WEAKLY) &&
        (sim_counter.sum & ~INT64_C(0x5555555555555555)) != 0)
        sim_violate(sim, SIM_CONSISTENCY, SIM_KEYS_MAX, "%s, one replica counts twice: %llx", when,
                    (long long)sim_counter.sum);
    if (sim_counter_demand(sim, READ) &&
        (sim_counter.sum != sim_counter.due ||
         (sim_counter.response.verdict == QUO_VERDICT_FOUND) != (sim_counter.due != 0)))
        sim_violate(sim, SIM_CONSISTENCY, SIM_KEYS_MAX, "%s, a counter has %llx instead of %llx",
                    when, (long long)sim_counter.sum, (long long)sim_counter.due);
}

void sim_counter_add_some(struct sim *sim, uint64_t count)
{
    while (count-- > 0 && sim_counter_send_addition(sim, sim_counter.count, 0))
        sim_counter.due += INT64_C(1) << 2 * sim_counter.count++;
}

bool sim_counter_has_records(const struct sim *sim, const struct quo_entry *entry,
                             bool only_pending)
{
    for (uint8_t i = 0; i < sim->swarm.n; i++) {
        const struct sim_disk *disk = &sim->disks[sim_node_of(sim, entry->replicas[i])];
        for (const struct sim_cell *c = disk->cells; c < disk->cells + disk->cell_count; c++) {
            if (c->family != QUO_FAMILY_DATA || c->visible == NULL)
                continue;
            const struct quo_slice key = quo_user_key(quo_slice(c->key->bytes, c->key->len));
            if (key.len > sizeof PREFIX && memcmp(key.data, PREFIX, sizeof PREFIX - 1) == 0 &&
                (!only_pending ||
                 quo_deferred_add_is_pending(quo_get_u32(c->key->bytes + 2), key,
                                             quo_slice(c->visible->bytes, c->visible->len))))
                return true;
        }
    }
    return false;
}

/* ---- faults ---- */

void sim_counter_restart(struct sim *sim, struct sim_process *process, uint64_t after_us)
{
    sim_process_stop(process);
    sim_at(sim, sim->now + after_us, SIM_EVENT_START, process, 0, NULL);
}

void sim_counter_cut_from_nodes(struct sim *sim, uint32_t node, bool is_cut)
{
    for (uint32_t n = 0; n < sim->swarm.nodes; n++) {
        for (uint32_t way = SIM_TO_NODE; way <= SIM_TO_PROXY && n != node; way++) {
            sim_network_block(n, node, way, is_cut);
            sim_network_block(node, n, way, is_cut);
        }
    }
}

void sim_counter_isolate_node(struct sim *sim, uint32_t node, bool is_isolated, bool hears)
{
    for (uint32_t p = 0; p < sim->swarm.proxies; p++) {
        sim_network_block(sim_proxy_index(p), node, SIM_TO_NODE, is_isolated && !hears);
        sim_network_block(sim_proxy_index(p), node, SIM_TO_PROXY, is_isolated);
    }
    sim_counter_cut_from_nodes(sim, node, is_isolated);
}

void sim_counter_jump_days(struct sim *sim)
{
    for (uint32_t n = 0; n < sim->swarm.nodes; n++) {
        sim_node(sim, n)->wall_offset_ms += LONG_MS;
        if (sim_node(sim, n)->alive)
            sim_counter_restart(sim, sim_node(sim, n), 1);
    }
    for (uint32_t p = 0; p < SIM_PROXIES_MAX; p++) {
        sim_proxy(sim, p)->wall_offset_ms += LONG_MS;
        if (p < sim->swarm.proxies || sim_proxy(sim, p)->alive)
            sim_counter_restart(sim, sim_proxy(sim, p), 1);
    }
}

void sim_counter_let_days_pass(struct sim *sim)
{
    sim_counter_jump_days(sim);
    sim_advance(sim, sim->now + 2 * SIM_S);
}
