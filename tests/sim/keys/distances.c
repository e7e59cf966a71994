/* No request starves on a busy key. In this phase nothing is broken, but one proxy is further from
 * the nodes than another, whose clients write one key without a pause. Their ballots are always
 * newer than one that has come the longer way. */
#include "proxy/service/atomic/atomic.h"
#include "proxy/service/state.h"
#include "tests/sim/sim.h"

#define PERMILLE 400u /* of the seeds that are fit for it */
#define KEY 0u
#define FIRST_CLIENT (SIM_CLIENTS_MAX + 3)
#define WRITERS 2u
#define TIMEOUT_MS 5000u
#define OPS_LEFT 300u /* The later demands need room in the history for this many requests. */
#define TRIES 2u      /* Some messages are very late, even now. */
/* A request may take so many of the distant proxy's round trips. One that has to call the writers
 * loses several ballots first, and backs off after each. */
#define FORWARDED_TRIPS 15u
#define CALLING_TRIPS 50u

enum request { STRONG_READ, READ_OF_ALL, WEAK_WRITE, STRONG_WRITE, AUDIT, REQUEST_COUNT };

static const char *const request_names[] = {"a strong read", "a read at level all", "a weak write",
                                            "a strong write", "an audit"};

struct scene {
    struct sim *sim;
    struct sim_rng rng;
    uint32_t near, far; /* These are loops of two different proxies. */
    uint64_t trip_us;
    const bool *is_answered[WRITERS];
};

/* It is either an operation on the key, or one on the accounts. Both are NULL if there is no room.
 */
struct sent {
    const struct sim_op *op;
    const struct sim_transfer *transfer;
};

static struct sent send_op(const struct scene *scene, uint32_t client, enum quo_history_type type,
                           struct quo_ask ask)
{
    struct sim *sim = scene->sim;

    if (sim->op_count + OPS_LEFT >= SIM_OPS_MAX)
        return (struct sent){0};
    struct sim_op *op = sim_op_new(sim, FIRST_CLIENT + client, type, KEY);
    sim_op_ask(sim, op, &ask);
    sim_op_send(sim, op, client < WRITERS ? scene->near : scene->far);
    return (struct sent){.op = op};
}

static struct sent send_request(struct scene *scene, enum request request)
{
    struct sim *sim = scene->sim;
    const struct quo_ask strong = quo_ask_of_level(QUO_LEVEL_STRONG, TIMEOUT_MS);
    const struct quo_ask weak = {.r = -1, .w = sim->swarm.n, .dw = 0, .timeout_ms = TIMEOUT_MS};

    switch (request) {
    case STRONG_READ:
        return send_op(scene, WRITERS, QUO_HISTORY_GET, strong);
    case READ_OF_ALL:
        return send_op(scene, WRITERS, QUO_HISTORY_GET,
                       quo_ask_of_level(QUO_LEVEL_ALL, TIMEOUT_MS));
    case WEAK_WRITE:
        return send_op(scene, WRITERS, QUO_HISTORY_PUT, weak);
    case STRONG_WRITE:
        return send_op(scene, WRITERS, QUO_HISTORY_PUT, strong);
    default:
        return (struct sent){.transfer =
                                 sim_transfer_begin(sim, SIM_AUDIT, scene->far, TIMEOUT_MS)};
    }
}

static const bool *answer_flag_of(struct sent sent)
{
    if (sent.op != NULL)
        return &sent.op->answered;
    return sent.transfer != NULL ? &sent.transfer->is_answered : NULL;
}

/* Returns false if the history has no room for more writes. */
static bool keep_writing(struct scene *scene, enum request request)
{
    for (uint32_t i = 0; i < WRITERS; i++) {
        if (scene->is_answered[i] != NULL && !*scene->is_answered[i])
            continue;
        scene->is_answered[i] = answer_flag_of(
            request == AUDIT ? (struct sent){.transfer = sim_transfer_begin(
                                                 scene->sim, SIM_TOUCH, scene->near, TIMEOUT_MS)}
                             : send_op(scene, i, QUO_HISTORY_PUT,
                                       quo_ask_of_level(QUO_LEVEL_STRONG, TIMEOUT_MS)));
        if (scene->is_answered[i] == NULL)
            return false;
    }
    return true;
}

/* Lets the writers go on until `is_done`, or for so many trips. Returns false if they had to stop.
 */
static bool write_until(struct scene *scene, enum request request, const bool *is_done,
                        uint32_t trips)
{
    struct sim *sim = scene->sim;
    const uint64_t until = sim->now + trips * scene->trip_us;

    while (!*is_done && !sim_failed(sim)) {
        if (!keep_writing(scene, request))
            return false;
        if (!sim_advance_one(sim, until))
            break;
    }
    return true;
}

/* An overtaken write first waits for one round trip, as its proxy estimates that. After the earlier
 * faults the estimate may still be high, but the wait ends whatever the writers do. */
static uint32_t count_allowed_trips(const struct scene *scene, enum request request)
{
    const struct quo_service *service = sim_proxy(scene->sim, scene->far)->service;

    if (request == WEAK_WRITE)
        return FORWARDED_TRIPS +
               (uint32_t)(quo_hedge_typical_us(&service->phases) / scene->trip_us);
    return request >= STRONG_WRITE ? CALLING_TRIPS : FORWARDED_TRIPS;
}

static bool starves(struct scene *scene, enum request request)
{
    static const bool never = false;
    const uint32_t trips = count_allowed_trips(scene, request);

    if (!write_until(scene, request, &never, 1))
        return false;
    const struct sent sent = send_request(scene, request);
    const bool *is_answered = answer_flag_of(sent);
    if (is_answered == NULL || !write_until(scene, request, is_answered, trips))
        return false;
    const bool has_succeeded = sent.op != NULL ? sent.op->verdict <= QUO_VERDICT_WRITTEN
                                               : sent.transfer->ending == QUO_ATOMIC_WRITTEN;
    return !*is_answered || !has_succeeded;
}

static void demand(struct scene *scene, enum request request)
{
    struct sim *sim = scene->sim;
    uint32_t failures = 0;

    sim_note(sim, "proxy%u is far from the nodes, and sends %s", scene->far,
             request_names[request]);
    for (; failures < TRIES && starves(scene, request); failures++)
        sim_advance(sim, sim->now + TIMEOUT_MS * SIM_MS);
    if (failures == TRIES)
        sim_violate(sim, SIM_LIVENESS, KEY, "%s starves at proxy%u while proxy%u writes",
                    request_names[request], scene->far, scene->near);
}

static bool is_fit(struct sim *sim)
{
    const struct sim_swarm *s = &sim->swarm;

    return sim_progress_is_fit(sim, sim_map_entry(sim, sim_key_partition(sim, KEY))) &&
           s->keys > 0 && sim_seats_proxies(sim) > 1 && s->trips_us[0] == 0 &&
           !sim_has_lost_disk(sim) && sim_progress_fits_crowd(sim);
}

static bool is_possible(const struct sim_swarm *s, enum request request)
{
    if (request == AUDIT)
        return s->transfer_ops > 0;
    return request != WEAK_WRITE || s->kind == QUO_KIND_MIXED;
}

void sim_distances_play(struct sim *sim)
{
    const struct sim_swarm *s = &sim->swarm;
    struct scene scene = {.sim = sim};

    sim_rng_seed(&scene.rng, sim->seed ^ 0x64697374);
    if (sim_failed(sim) || !is_fit(sim) || !sim_chance(&scene.rng, PERMILLE))
        return;
    scene.far = (uint32_t)sim_below(&scene.rng, s->proxies);
    do
        scene.near = (uint32_t)sim_below(&scene.rng, s->proxies);
    while (sim_seats_is_lane(sim, scene.near, scene.far));
    const uint64_t step_us = s->latency_max_us + s->sync_max_us;
    scene.trip_us = 4 * step_us;
    sim->distant.proxy = scene.far;
    sim->distant.node = (uint32_t)sim_below(&scene.rng, 2 * s->nodes);
    sim->distant.way_us = step_us;
    /* The writes that it takes to judge all kinds of request would fill the history. */
    const uint32_t first = (uint32_t)sim_below(&scene.rng, REQUEST_COUNT);
    for (uint32_t i = first; i < first + 2 && !sim_failed(sim); i++)
        if (is_possible(s, (enum request)(i % REQUEST_COUNT)))
            demand(&scene, (enum request)(i % REQUEST_COUNT));
    sim_advance(sim, sim->now + TIMEOUT_MS * SIM_MS);
    sim->distant.way_us = 0;
}

static bool is_distant(const struct sim *sim, uint32_t process)
{
    return process < SIM_NODES_MAX
               ? process == sim->distant.node && process < sim->swarm.nodes
               : sim_seats_is_lane(sim, process - SIM_NODES_MAX, sim->distant.proxy);
}

uint64_t sim_distances_way_us(const struct sim *sim, uint32_t from, uint32_t to)
{
    return sim->distant.way_us != 0 && is_distant(sim, from) != is_distant(sim, to)
               ? sim->distant.way_us
               : 0;
}
