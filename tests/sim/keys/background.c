/* Judges that a proxy's background work never takes a client's turn. Requests here bypass the
 * proxy's queue, so the question is put to its windows: a crowd must find as much room in them as
 * it would if they held only what clients have asked for. */
#include "proxy/service/state.h"
#include "tests/sim/sim.h"

/* Returns the cost of the small requests that could begin now. This fills the windows, in steps of
 * half of what would fit, so that no step hides a small difference. */
static uint64_t admit_crowd(struct quo_windows *windows, uint64_t now_us)
{
    uint64_t admitted = 0;

    for (uint32_t cost = QUO_COST_SMALL_MAX; cost > 1; cost /= 2) {
        const struct quo_fair_item whole = {.weight = 1, .cost = cost};
        const struct quo_fair_item half = {.weight = 1, .cost = cost / 2};
        for (; quo_windows_have_room(windows, &whole, now_us); admitted += half.cost)
            quo_windows_reserve_room(windows, &half);
    }
    return admitted;
}

/* Clients' own work in the windows is that of waits, and of writes that were answered early. */
static void keep_clients_only(struct quo_windows *windows, const struct quo_service *service)
{
    windows->used = 0;
    for (struct quo_window *at = windows->of; at < windows->of + QUO_NAMESPACES_MAX; at++) {
        at->used[0] = at->used[1] = at->background = at->requests = 0;
        windows->used += at->of_waits;
    }
    for (uint32_t i = 0; i < service->ops.made; i++) {
        const struct quo_op *op = quo_ops_at(&service->ops, i);
        const struct quo_fair_item item = {.flow = op->paced.flow, .cost = op->paced.cost};
        if (op->in_use && item.cost != 0)
            quo_windows_reserve_room(windows, &item);
    }
}

void sim_background_judge(const struct sim_process *proxy)
{
    static struct quo_windows real, alone;
    const struct quo_service *service = proxy->service;
    const uint64_t now_us = quo_mono_us(service->env);

    /* Most turns change nothing here, and judging them all would slow every seed down. */
    if (service->confirms.first == NULL || sim_world->now % 16 != 0)
        return;
    real = alone = service->windows;
    keep_clients_only(&alone, service);
    if (admit_crowd(&real, now_us) < admit_crowd(&alone, now_us))
        sim_violate(sim_world, SIM_LIVENESS, SIM_KEYS_MAX,
                    "%s makes clients wait for its background work", sim_process_name(proxy));
}
