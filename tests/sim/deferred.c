/* The last phase of some seeds of kind crdt: one replica of a counter is silent, and additions with
 * an Idempotency-Key must succeed all the same. The replica may still take them without being able
 * to say so. The counter may be deleted, and more than the retention may pass. Every sum is known
 * exactly, and in the end all deferred additions must be folded. Some seeds first carry out a plan,
 * during and after which a busy counter must go on without one replica. */
#include "proxy/collections/deferred.h"

#include "proxy/collections/sum.h"
#include "proxy/deletion/deletion.h"
#include "sim.h"
#include "storage-node/server/storage_key.h"

#define NAMESPACE 1u
#define PREFIX "\0\5likes"
#define TIMEOUT_MS 1000u
#define TRIES 5u
#define LONG_MS (3 * QUO_DELETE_GRACE_MS)
#define FOLDING_US (200 * SIM_S) /* It may have to wait for comparisons. */

enum deed { ADD, READ, READ_WEAKLY, DELETE };

static struct {
    struct sim_rng rng;
    struct sim_process *proxy;
    struct quo_request addition;
    uint32_t count; /* of additions so far; each has two bits of the sum */
    uint64_t zeros; /* the number of keys that were tried for additions of 0 */
    int64_t due;    /* the sum of those that are not deleted */
    bool is_answered, is_first_try;
    struct quo_response response;
    int64_t sum;
} client;

/* ---- requests ---- */

static void on_answer(void *context, const struct quo_response *response)
{
    (void)context;
    client.is_answered = true;
    client.response = *response;
}

static void on_added(void *context, const struct quo_response *response)
{
    struct quo_job *job;
    if (!client.addition.may_be_deferred ||
        !quo_service_try_defer_addition(client.proxy->service, &client.addition, response,
                                        on_answer, NULL, &job))
        on_answer(context, response);
}

static void on_sum(void *context, const struct quo_sum_answer *answer)
{
    QUO_REQUIRE(quo_slot_sum_value(&answer->sum, &client.sum));
    on_answer(context, answer->response);
}

static void on_deleted(void *context, const struct quo_deletion_answer *answer)
{
    on_answer(context, answer->response);
    client.response.verdict = answer->more ? QUO_VERDICT_TIMEOUT : answer->response->verdict;
}

static enum quo_status submit_deed(enum deed deed)
{
    const struct quo_namespace *ns = quo_map_namespace_by_id(client.proxy->map, NAMESPACE);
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
        return quo_service_delete_records(client.proxy->service, &deletion, on_deleted, NULL, &job);
    if (deed != ADD)
        return quo_service_sum_counter(client.proxy->service, &read, on_sum, NULL, &job);
    want.w = want.dw = ns->ws;
    client.addition.ns = ns;
    client.addition.key = prefix;
    client.addition.consistency = want;
    client.addition.may_be_deferred = quo_request_is_deferrable_addition(&client.addition);
    return quo_service_submit(client.proxy->service, &client.addition, on_added, NULL, &ticket);
}

/* Messages may be lost, so a request has several tries. Returns whether it was decided. */
static bool demand_deed(struct sim *sim, enum deed deed)
{
    for (uint32_t try = 0; try < TRIES && !sim_failed(sim); try++) {
        client.proxy = sim_proxy(sim, (uint32_t)sim_below(&client.rng, sim->swarm.proxies));
        client.is_answered = false;
        client.is_first_try = try == 0;
        const enum quo_status status = submit_deed(deed);
        sim_process_end_turn(client.proxy);
        if (status == QUO_OK && !sim_await(sim, &client.is_answered, 3 * TIMEOUT_MS * SIM_MS))
            break;
        if (status == QUO_OK && (client.response.verdict <= QUO_VERDICT_WRITTEN ||
                                 client.response.refusal == QUO_KEY_REUSED))
            return true;
        sim_advance(sim, sim->now + 200 * SIM_MS);
    }
    if (!sim_failed(sim))
        sim_violate(sim, SIM_LIVENESS, SIM_KEYS_MAX,
                    "a counter fails though a quorum is there (request %d, verdict %d, %s)", deed,
                    client.response.verdict, quo_status_text(client.response.refusal));
    return false;
}

/* Returns the replica that owns the addition's key, if the namespace has n replicas. */
static uint64_t owner_under(const struct quo_entry *entry, uint8_t n)
{
    return quo_slot_choose(quo_get_u64(client.addition.write.opid.bytes), entry->replicas, n);
}

/* Numbers from 32 on add 0. */
static void make_addition(const struct sim *sim, uint64_t number, uint64_t digest)
{
    const uint64_t key = sim->seed << 8 ^ number;
    client.addition = (struct quo_request){
        .type = QUO_REQUEST_ADD,
        .collection = QUO_COLLECTION_COUNTER,
        .write = {.by = number < 32 ? INT64_C(1) << 2 * number : 0,
                  .has_opid = true,
                  .opid = quo_opid_of_key(quo_slice(&key, sizeof key)),
                  .digest = digest},
    };
}

static bool send_addition(struct sim *sim, uint32_t number, uint64_t digest)
{
    sim_note(sim, "deferred: addition %u", number);
    make_addition(sim, number, digest);
    return demand_deed(sim, ADD);
}

/* ---- checks ---- */

static void check_sum(struct sim *sim, const char *when)
{
    if (demand_deed(sim, READ_WEAKLY) && (client.sum & ~INT64_C(0x5555555555555555)) != 0)
        sim_violate(sim, SIM_CONSISTENCY, SIM_KEYS_MAX, "%s, one replica counts twice: %llx", when,
                    (long long)client.sum);
    if (demand_deed(sim, READ) &&
        (client.sum != client.due ||
         (client.response.verdict == QUO_VERDICT_FOUND) != (client.due != 0)))
        sim_violate(sim, SIM_CONSISTENCY, SIM_KEYS_MAX, "%s, a counter has %llx instead of %llx",
                    when, (long long)client.sum, (long long)client.due);
}

static void add_some(struct sim *sim, uint64_t count)
{
    while (count-- > 0 && send_addition(sim, client.count, 0))
        client.due += INT64_C(1) << 2 * client.count++;
}

static void check_repetition(struct sim *sim)
{
    const uint32_t number = (uint32_t)sim_below(&client.rng, client.count);
    if (send_addition(sim, number, 0) && client.is_first_try && !client.response.change.replayed &&
        sim->swarm.skew_ms == 0)
        sim_violate(sim, SIM_CONSISTENCY, SIM_KEYS_MAX, "a repeated addition passes for new");
    if (send_addition(sim, number, 1) && client.response.refusal != QUO_KEY_REUSED)
        sim_violate(sim, SIM_CONSISTENCY, SIM_KEYS_MAX, "a key is taken for another addition");
}

static bool has_pending(const struct sim *sim, const struct quo_entry *entry)
{
    for (uint8_t i = 0; i < sim->swarm.n; i++) {
        const struct sim_disk *disk = &sim->disks[sim_node_of(sim, entry->replicas[i])];
        for (const struct sim_cell *c = disk->cells; c < disk->cells + disk->cell_count; c++) {
            if (c->family != QUO_FAMILY_DATA || c->visible == NULL)
                continue;
            const struct quo_slice key = quo_user_key(quo_slice(c->key->bytes, c->key->len));
            if (key.len > sizeof PREFIX && memcmp(key.data, PREFIX, sizeof PREFIX - 1) == 0 &&
                quo_deferred_add_is_pending(quo_get_u32(c->key->bytes + 2), key,
                                            quo_slice(c->visible->bytes, c->visible->len)))
                return true;
        }
    }
    return false;
}

/* ---- faults ---- */

static void restart_process(struct sim *sim, struct sim_process *process, uint64_t after_us)
{
    sim_process_stop(process);
    sim_at(sim, sim->now + after_us, SIM_EVENT_START, process, 0, NULL);
}

static void cut_from_nodes(struct sim *sim, uint32_t node, bool is_cut)
{
    for (uint32_t n = 0; n < sim->swarm.nodes; n++) {
        for (uint32_t way = SIM_TO_NODE; way <= SIM_TO_PROXY && n != node; way++) {
            sim_network_block(n, node, way, is_cut);
            sim_network_block(node, n, way, is_cut);
        }
    }
}

/* The node still hears proxies if `hears` is set, but nobody hears it. */
static void isolate_node(struct sim *sim, uint32_t node, bool is_isolated, bool hears)
{
    for (uint32_t p = 0; p < sim->swarm.proxies; p++) {
        sim_network_block(sim_proxy_index(p), node, SIM_TO_NODE, is_isolated && !hears);
        sim_network_block(sim_proxy_index(p), node, SIM_TO_PROXY, is_isolated);
    }
    cut_from_nodes(sim, node, is_isolated);
}

/* Days would take too many events, so the clocks jump. Nodes restart, because their monotonic
 * clocks do not. */
static void let_days_pass(struct sim *sim)
{
    for (uint32_t n = 0; n < sim->swarm.nodes; n++) {
        sim_node(sim, n)->wall_offset_ms += LONG_MS;
        if (sim_node(sim, n)->alive)
            restart_process(sim, sim_node(sim, n), 1);
    }
    for (uint32_t p = 0; p < SIM_PROXIES_MAX; p++) {
        sim_proxy(sim, p)->wall_offset_ms += LONG_MS;
        if (p < sim->swarm.proxies || sim_proxy(sim, p)->alive)
            restart_process(sim, sim_proxy(sim, p), 1);
    }
    sim_advance(sim, sim->now + 2 * SIM_S);
}

/* ---- the phase ---- */

/* While a second replica is away nothing is folded, but slots go on to forget keys or note them.
 * Without proxies nothing is folded either, but nodes collect their notes. */
static void delay_folding(struct sim *sim, uint32_t silent, uint32_t second)
{
    isolate_node(sim, silent, false, false);
    isolate_node(sim, second, true, false);
    sim_advance(sim, sim->now + 3 * SIM_S);
    add_some(sim, 9);
    check_sum(sim, "before folding");
    for (uint32_t p = 0; p < sim->swarm.proxies; p++)
        restart_process(sim, sim_proxy(sim, p), 4 * SIM_S);
    isolate_node(sim, second, false, false);
    sim_advance(sim, sim->now + 5 * SIM_S);
}

static void play_outage(struct sim *sim, const struct quo_entry *entry)
{
    const uint64_t place = sim_below(&client.rng, sim->swarm.n);
    const uint32_t silent = (uint32_t)sim_node_of(sim, entry->replicas[place]);
    const uint32_t second = (uint32_t)sim_node_of(sim, entry->replicas[(place + 1) % sim->swarm.n]);
    /* Only the first 21 additions are small enough to be deferred, and a plan has made four. */
    add_some(sim, sim_below(&client.rng, client.count == 0 ? 4 : 3));
    sim_note(sim, "deferred: node%u falls silent", silent);
    isolate_node(sim, silent, true, sim_chance(&client.rng, 800));
    add_some(sim, 4);
    check_sum(sim, "with a silent replica");
    if (sim_chance(&client.rng, 400) && demand_deed(sim, DELETE))
        client.due = 0;
    add_some(sim, sim_below(&client.rng, 3));
    check_repetition(sim);
    check_sum(sim, "after a repetition");
    if (sim->swarm.retention_s < QUO_RETENTION_DEFAULT_S)
        sim_advance(sim, sim->now + 25 * SIM_S);
    else if (sim_chance(&client.rng, 600))
        let_days_pass(sim);
    if (sim_chance(&client.rng, 700))
        delay_folding(sim, silent, second);
    isolate_node(sim, silent, false, false);
    const uint64_t until = sim->now + FOLDING_US;
    for (uint64_t us = 10 * SIM_MS; has_pending(sim, entry) && !sim_failed(sim); us += us / 2) {
        check_sum(sim, "during folding");
        if (sim->now > until)
            sim_violate(sim, SIM_LIVENESS, SIM_KEYS_MAX, "deferred additions are never folded");
        sim_advance(sim, sim->now + us);
    }
    check_sum(sim, "after folding");
    add_some(sim, 2);
    check_sum(sim, "at the end");
}

/* An addition of 0 is deferred without reaching its owner. A rival with the same key does reach the
 * owner, whose answer is lost. The rival may count, but not if it was called not applied. */
static void play_rival(struct sim *sim, const struct quo_entry *entry)
{
    const struct quo_response unsent = {.verdict = QUO_VERDICT_UNAVAILABLE,
                                        .outcome = QUO_NOT_APPLIED};
    const struct quo_request last = client.addition;
    make_addition(sim, 32 + client.zeros++, 0);
    client.addition.ns = quo_map_namespace_by_id(client.proxy->map, NAMESPACE);
    client.addition.key = last.key;
    client.addition.consistency = last.consistency;
    client.addition.may_be_deferred = true;
    const uint32_t owner = (uint32_t)sim_node_of(sim, owner_under(entry, sim->swarm.n));
    isolate_node(sim, owner, true, true);
    client.is_answered = false;
    on_added(NULL, &unsent);
    sim_process_end_turn(client.proxy);
    (void)sim_await(sim, &client.is_answered, 3 * TIMEOUT_MS * SIM_MS);
    client.addition.write.by = 2;
    client.addition.write.digest = 1;
    const bool may_count = !demand_deed(sim, ADD) || !client.is_first_try ||
                           client.response.outcome != QUO_NOT_APPLIED;
    isolate_node(sim, owner, false, false);
    sim_advance(sim, sim->now + 3 * SIM_S);
    if (demand_deed(sim, READ) && client.sum != client.due &&
        !(may_count && client.sum == client.due + 2))
        sim_violate(sim, SIM_CONSISTENCY, SIM_KEYS_MAX, "an addition that was not applied counts");
}

/* ---- plans ---- */

/* Adds 0 under `count` keys that belong to the owner, and did so under the former entry too. */
static void keep_busy(struct sim *sim, const struct quo_entry *former, uint8_t former_n,
                      const struct quo_entry *entry, uint64_t owner, uint32_t count)
{
    sim_note(sim, "deferred: node%d gets %u additions", sim_node_of(sim, owner), count);
    while (count > 0 && !sim_failed(sim)) {
        make_addition(sim, 32 + client.zeros++, 0);
        if (owner_under(former, former_n) == owner && owner_under(entry, sim->swarm.n) == owner)
            count -= demand_deed(sim, ADD);
    }
}

/* Each replica but the owner may be the silent one. A slot holds fewer keys than come meanwhile. */
static void keep_busy_without_replica(struct sim *sim, const struct quo_entry *former,
                                      uint8_t former_n, const struct quo_entry *entry, uint8_t at)
{
    const uint64_t place = (at + sim_between(&client.rng, 1, sim->swarm.n - 1u)) % sim->swarm.n;
    const uint32_t silent = (uint32_t)sim_node_of(sim, entry->replicas[place]);
    isolate_node(sim, silent, true, false);
    keep_busy(sim, former, former_n, entry, entry->replicas[at], QUO_RING_KEYED_MAX + 1);
    isolate_node(sim, silent, false, false);
    sim_advance(sim, sim->now + 3 * SIM_S);
}

/* A key's new owner gets the former owner's slot from the proxies, but not the notes to which the
 * key is moved. It may refuse a repetition, but must not count it. */
static void repeat_without_notes(struct sim *sim, const struct quo_entry *former, uint8_t former_n,
                                 const struct quo_entry *entry, uint32_t number)
{
    make_addition(sim, number, 0);
    const uint64_t before = owner_under(former, former_n), now = owner_under(entry, sim->swarm.n);
    if (before == now || !quo_entry_has_replica_in_first_n(entry, before, sim->swarm.n))
        return;
    /* The two have to be found equal first, which a new key of theirs brings about. */
    do
        make_addition(sim, 32 + client.zeros++, 0);
    while (owner_under(former, former_n) != before || owner_under(entry, sim->swarm.n) != now);
    (void)demand_deed(sim, ADD);
    cut_from_nodes(sim, (uint32_t)sim_node_of(sim, now), true);
    keep_busy(sim, former, former_n, entry, before, 20);
    make_addition(sim, number, 0);
    client.is_answered = false;
    if (submit_deed(ADD) == QUO_OK) {
        sim_process_end_turn(client.proxy);
        (void)sim_await(sim, &client.is_answered, 3 * TIMEOUT_MS * SIM_MS);
    }
    cut_from_nodes(sim, (uint32_t)sim_node_of(sim, now), false);
    sim_advance(sim, sim->now + 3 * SIM_S);
    (void)send_addition(sim, number, 0);
}

/* Returns whether the counter has kept its replicas. Then the plan must make no difference. */
static bool play_plan(struct sim *sim, uint32_t partition)
{
    const struct quo_entry former = *sim_map_entry(sim, partition);
    const uint8_t former_n = sim->swarm.n;
    const uint64_t until = sim->now + 2 * SIM_S;
    add_some(sim, 4);
    sim_operator_plans(sim);
    while (sim_map_entry(sim, partition)->epoch == former.epoch && sim_advance_one(sim, until))
        continue;
    if (sim_map_entry(sim, partition)->state == QUO_ENTRY_JOINT && sim_chance(&client.rng, 300))
        keep_busy_without_replica(sim, &former, former_n, &former, 0);
    sim_move_await(sim);
    const struct quo_entry entry = *sim_map_entry(sim, partition);
    if (sim->swarm.n == former_n &&
        memcmp(former.replicas, entry.replicas, former_n * sizeof *entry.replicas) == 0)
        return true;
    for (uint32_t number = 0; number < client.count; number++)
        repeat_without_notes(sim, &former, former_n, &entry, number);
    uint8_t at = 0;
    while (!quo_entry_has_replica_in_first_n(&former, entry.replicas[at], former_n))
        at++;
    /* After several moves a key's former owner is unknown, so the first new key needs all replicas
     * [J6]. */
    uint32_t moves = 0;
    for (int i = 0; i < QUO_MIN(former.n, entry.n); i++)
        moves += former.replicas[i] != entry.replicas[i];
    if (moves > 1)
        keep_busy(sim, &former, former_n, &entry, entry.replicas[at], 1);
    keep_busy_without_replica(sim, &former, former_n, &entry, at);
    check_sum(sim, "after a plan");
    return false;
}

void sim_deferred_play(struct sim *sim)
{
    const struct sim_swarm swarm = sim->swarm;
    const uint32_t id = quo_collection_ns(NAMESPACE, QUO_COLLECTION_COUNTER);
    memset(&client, 0, sizeof client);
    sim_rng_seed(&client.rng, sim->seed ^ 0x64656665);
    if (sim_failed(sim) || swarm.kind != QUO_KIND_CRDT || !swarm.mesh || swarm.boots ||
        swarm.reuses_name || QUO_MAX(swarm.rs, swarm.ws) >= swarm.n || swarm.grace_ms != 0 ||
        swarm.latency_max_us > 20 * SIM_MS || sim_has_lost_disk(sim))
        return;
    const uint32_t partition =
        quo_map_partition(sim->all, id, quo_slice(PREFIX, sizeof PREFIX - 1));
    /* The oracle knows only the keys of the other clients. */
    sim->is_oracle_off = true;
    sim_advance(sim, sim->now + 100 * SIM_MS);
    sim->swarm.keyed_max = (uint32_t)sim_between(&client.rng, 1, 3);
    sim->swarm.collect_every_ms = 500;
    sim->swarm.ops_max = 256;
    sim->swarm.retention_s = sim_chance(&client.rng, 300) ? 1 : QUO_RETENTION_DEFAULT_S;
    for (uint32_t i = 0; i < sim->map_count; i++)
        sim->maps[i]->map.namespaces[0].retention_s = sim->swarm.retention_s;
    /* Nothing is deferred for one retention after a move. */
    let_days_pass(sim);
    if (!swarm.move || sim->swarm.retention_s == 1 || sim_chance(&client.rng, 300) ||
        play_plan(sim, partition)) {
        play_outage(sim, sim_map_entry(sim, partition));
        if (!sim_failed(sim))
            play_rival(sim, sim_map_entry(sim, partition));
    }
    sim->swarm = swarm;
}
