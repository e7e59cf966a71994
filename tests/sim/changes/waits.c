/* Clients that wait for a change: what they know already, when they may be answered, and that they
 * are told. Their answers are judged as those of any other read. */
#include "tests/sim/sim.h"

#define WRITER_CLIENT (SIM_CLIENTS_MAX + 3)
#define DEMANDS 3u
#define DEMAND_WAIT_MS 60000u
#define DEMAND_TIMEOUT_MS 1000u
/* A second for a read that fails or does not show what was told, and another one to look up. */
#define TOLD_US ((QUO_WAIT_READ_MS + DEMAND_TIMEOUT_MS + 2000) * (uint64_t)SIM_MS)
/* Likewise where each frame arrives in its order, so that nothing but what nodes tell is needed. */
#define NEWS_US ((DEMAND_TIMEOUT_MS + 1000) * (uint64_t)SIM_MS)
/* Until it is seen that a wait is over, with a read under way and one that then begins. */
#define LOOK_US (250 * (uint64_t)SIM_MS)

void sim_wait_choose(struct sim *sim, struct sim_op *op)
{
    const struct sim_swarm *s = &sim->swarm;
    uint32_t key = op->seen.key, known = sim->sight_count[key];
    if (s->wait_permille == 0 || op->type != QUO_REQUEST_GET ||
        !sim_chance(&sim->rng, s->wait_permille))
        return;
    op->wait_ms = (uint32_t)sim_between(&sim->rng, 1, s->wait_max_ms);
    if (known > 0 && sim_chance(&sim->rng, 900)) {
        op->expected = sim->sights[key][(known - 1) % SIM_SIGHTS].version;
        op->known_value = sim->sights[key][(known - 1) % SIM_SIGHTS].value;
    }
}

uint64_t sim_wait_last_us(const struct sim_op *op)
{
    return op->wait_ms > 0 ? 2 * op->consistency.timeout_ms * (uint64_t)SIM_MS + LOOK_US : 0;
}

/* As a proxy that compares entity tags: who knows of no value is not told that there is none. */
static bool is_news(void *context, const struct quo_response *response)
{
    const struct sim_op *op = context;
    if (response->verdict == QUO_VERDICT_ABSENT)
        return !quo_version_is_none(op->expected);
    return !quo_version_equal(response->receipt.version, op->expected);
}

enum quo_status sim_wait_submit(struct sim_process *proxy, struct sim_op *op,
                                const struct quo_request *request, quo_answer_fn *answer)
{
    op->called_at = sim_world->now;
    return quo_service_wait_for_key(proxy->service, request, op->wait_ms, is_news, answer, op,
                                    &op->ticket);
}

void sim_wait_judge(struct sim *sim, struct sim_op *op, const struct quo_response *response)
{
    bool has_seen =
        response->verdict == QUO_VERDICT_FOUND || response->verdict == QUO_VERDICT_ABSENT;
    if (op->wait_ms == 0 || !has_seen || is_news(op, response))
        return;
    if (sim->now < op->called_at + op->wait_ms * (uint64_t)SIM_MS)
        sim_violate(sim, SIM_CONSISTENCY, op->seen.key,
                    "operation %llu was told too soon that nothing has changed",
                    (unsigned long long)op->seen.id);
}

/* All is healed */

static struct sim_op *start(struct sim *sim, uint32_t client, enum quo_history_type type,
                            uint32_t key, enum quo_level level, const struct sim_op *known)
{
    uint32_t proxy = (uint32_t)sim_below(&sim->rng, sim->swarm.proxies);
    struct sim_op *op = sim_op_new(sim, client, type, key);
    if (op == NULL)
        return NULL;
    op->wait_ms = known != NULL ? DEMAND_WAIT_MS : 0;
    if (known != NULL) {
        op->expected = known->seen.version;
        op->known_value = known->seen.value;
    }
    struct quo_ask ask = {.has_level = true,
                          .level = level,
                          .r = -1,
                          .w = -1,
                          .dw = -1,
                          .timeout_ms = DEMAND_TIMEOUT_MS};
    sim_op_ask(sim, op, &ask);
    sim_op_send(sim, op, proxy);
    return op;
}

static void await(struct sim *sim, const struct sim_op *op, uint64_t us)
{
    uint64_t until = sim->now + us;
    while (!op->answered && !op->lost && sim->now < until && !sim_failed(sim))
        if (!sim_advance_one(sim, until))
            break;
}

/* Datagrams overtake each other: what was asked to tell of changes may hear of that too late, and
 * then who waits learns of one when it reads anyway. */
uint64_t sim_wait_told_us(const struct sim *sim)
{
    return sim->swarm.datagrams ? TOLD_US : NEWS_US;
}

static bool is_done(const struct sim_op *op)
{
    return op != NULL && op->answered && op->verdict <= QUO_VERDICT_WRITTEN;
}

/* Somebody waits for a change of what is there, and somebody else makes it. */
static void demand_news(struct sim *sim, uint32_t key)
{
    static const enum quo_level levels[] = {QUO_LEVEL_EVENTUAL, QUO_LEVEL_QUORUM, QUO_LEVEL_STRONG,
                                            QUO_LEVEL_ALL};
    enum quo_level level = levels[sim_below(&sim->rng, QUO_COUNT(levels))];
    const struct sim_op *first =
        start(sim, WRITER_CLIENT, QUO_HISTORY_PUT, key, QUO_LEVEL_ALL, NULL);
    if (first == NULL)
        return;
    await(sim, first, 2 * DEMAND_TIMEOUT_MS * SIM_MS);
    const struct sim_op *waiting =
        is_done(first) ? start(sim, WRITER_CLIENT + 1, QUO_HISTORY_GET, key, level, first) : NULL;
    if (waiting == NULL)
        return;
    sim_advance(sim, sim->now + sim_below(&sim->rng, 20 * SIM_MS));
    const struct sim_op *change =
        start(sim, WRITER_CLIENT, QUO_HISTORY_PUT, key, QUO_LEVEL_ALL, NULL);
    if (change != NULL)
        await(sim, change, 2 * DEMAND_TIMEOUT_MS * SIM_MS);
    await(sim, waiting,
          is_done(change) ? sim_wait_told_us(sim) : 2 * DEMAND_WAIT_MS * (uint64_t)SIM_MS);
    if (!waiting->answered && !waiting->lost && !sim_failed(sim))
        sim_violate(sim, SIM_LIVENESS, key, "who waits at level %s is not told of a change",
                    quo_level_name(level));
}

void sim_wait_demand(struct sim *sim, uint32_t key)
{
    for (uint32_t i = 0; i < DEMANDS && sim->swarm.wait_permille > 0 && !sim_failed(sim); i++)
        demand_news(sim, key);
}
