#include "proxy/service/nodes/lateness.h"

#include "proxy/service/asker.h"
#include "proxy/service/state.h"
#include "quorate/testpoints.h"

#define JUDGE_EVERY_US 20000u
#define AVERAGE_US UINT64_C(1000000)
/* A request that takes longer may never be answered, so it is timed no further. */
#define WAIT_MAX_US UINT64_C(2000000)
/* A proxy that is avoided still proposes for its own clients, and then competes with its successor.
 * So it has to be much slower, and more than once. */
#define PROXY_FACTOR 16u
#define PROXY_SLOW_PINGS 4u
/* A member is late for this long after it was last overdue. */
#define HOLD_US UINT64_C(5000000)
/* One request that is never answered makes a member overdue for less than this. */
#define STAYS_LATE_US UINT64_C(4000000)
/* No member is further away than this, and a new route is believed at 30 ms a minute. */
#define DISTANCE_MAX_US UINT64_C(250000)
#define DISTANCE_RISES_ONE_IN 2000u
/* A line that delivers at this rate, 200 Mbit/s, is busy and not thin. */
#define GOOD_BYTES_PER_US 25u

/* Returns the average as it would be if the timed request were answered now. */
static uint64_t average_wait_us(const struct quo_lateness *member, uint64_t now_us)
{
    const uint64_t passed_us = QUO_MIN(now_us - member->averaged_us, AVERAGE_US);
    const uint64_t took_us =
        member->asked_us != 0 ? QUO_MIN(now_us - member->asked_us, WAIT_MAX_US) : 0;

    return (member->wait_us * (AVERAGE_US - passed_us) + took_us * QUO_MIN(took_us, AVERAGE_US)) /
           AVERAGE_US;
}

static uint64_t allowed_wait_us(const struct quo_lateness *member)
{
    if (QUO_MUTANT(FAR_IS_LATE))
        return QUO_LATE_MARGIN_US;
    return QUO_LATE_MARGIN_US + 2 * (member->least_us != 0 ? member->least_us : DISTANCE_MAX_US);
}

static bool is_timed_request_slow(const struct quo_lateness *member, uint64_t now_us)
{
    return member->asked_us != 0 && now_us - member->asked_us > allowed_wait_us(member);
}

static void stop_timing(struct quo_lateness *member, uint64_t now_us)
{
    member->was_slow = is_timed_request_slow(member, now_us);
    member->slow_count += member->was_slow;
    member->wait_us = average_wait_us(member, now_us);
    member->averaged_us = now_us;
    member->asked_us = 0;
}

void quo_lateness_on_request(struct quo_lateness *member, uint64_t id, uint64_t now_us)
{
    if (member->asked_us != 0)
        return;
    member->id = id;
    member->sending_before_us = member->sending_us;
    member->asked_us = now_us;
}

/* [B17] A request that waits behind a crowd's answers says nothing about its node. */
static void note_large_reply(struct quo_lateness *member, size_t bytes, uint64_t now_us)
{
    member->sending_us += bytes / GOOD_BYTES_PER_US;
    const uint64_t explained_us = member->sending_us - member->sending_before_us;
    if (member->asked_us == 0 ||
        explained_us < QUO_MAX(now_us - member->asked_us, QUO_LATE_MARGIN_US))
        return;
    member->asked_us = 0;
    stop_timing(member, now_us);
}

void quo_lateness_on_frame(struct quo_lateness *member, const struct quo_frame *frame,
                           uint64_t now_us)
{
    if (frame->body.len > QUO_INLINE_VALUE_MAX && frame->id != member->id)
        note_large_reply(member, frame->body.len, now_us);
    if (member->asked_us == 0 || frame->id != member->id)
        return;
    const uint64_t took_us = QUO_MIN(now_us - member->asked_us + 1, DISTANCE_MAX_US);
    const uint64_t rise_us =
        now_us / DISTANCE_RISES_ONE_IN - member->averaged_us / DISTANCE_RISES_ONE_IN;

    member->least_us =
        member->least_us != 0 ? QUO_MIN(took_us, member->least_us + rise_us) : took_us;
    /* A large reply says more about its size than about the member. */
    if (frame->body.len > QUO_INLINE_VALUE_MAX)
        member->asked_us = 0;
    stop_timing(member, now_us);
}

void quo_lateness_on_down(struct quo_lateness *member, uint64_t now_us)
{
    stop_timing(member, now_us);
}

/* If most other nodes are slow or far as well, avoiding this member would gain nothing. */
static bool is_overdue(const struct quo_service *service, const struct quo_lateness *member,
                       uint32_t factor, uint64_t now_us)
{
    const uint64_t wait_us = average_wait_us(member, now_us);
    uint32_t others = 0, quicker = 0;

    if (wait_us <= allowed_wait_us(member))
        return false;
    for (uint32_t i = 0; i < service->map->node_count; i++) {
        const struct quo_lateness *other = &service->liveness.lateness[i];

        if (other == member || !service->liveness.peers[i].up)
            continue;
        others++;
        quicker += factor * QUO_MAX(average_wait_us(other, now_us), other->least_us) < wait_us;
    }
    return 2 * quicker > others || QUO_MUTANT(LATE_AMONG_EQUALS);
}

bool quo_lateness_is_stalled(const struct quo_service *service, uint32_t node)
{
    const struct quo_lateness *member = &service->liveness.lateness[node];
    const uint64_t now_us = quo_mono_us(service->env);

    return now_us < member->slow_disk_until_us ||
           ((member->was_slow || is_timed_request_slow(member, now_us)) &&
            is_overdue(service, member, QUO_LATE_FACTOR, now_us));
}

/* Returns whether the member is overdue, or has been a short while ago. */
static bool judge_member(const struct quo_service *service, struct quo_lateness *member,
                         uint32_t factor, uint64_t now_us)
{
    const uint64_t passed_us = QUO_MIN(now_us - service->judged_us, AVERAGE_US);

    if (member->asked_us != 0 && now_us - member->asked_us >= WAIT_MAX_US)
        stop_timing(member, member->asked_us + WAIT_MAX_US);
    if (is_overdue(service, member, factor, now_us)) {
        member->until_us = now_us + HOLD_US;
        member->overdue_us = QUO_MIN(member->overdue_us + passed_us, STAYS_LATE_US);
        member->stays_late |= member->overdue_us == STAYS_LATE_US;
    } else {
        member->overdue_us -= QUO_MIN(member->overdue_us, passed_us / 2);
    }
    if (now_us < member->until_us)
        return true;
    member->slow_count = 0;
    member->stays_late = false;
    return false;
}

/* A forwarded write may rightly wait for its key, and a late proxy gets none. So the request that
 * is timed is a ping: an empty batch, which every release refuses at once. */
static void ping_proxy(struct quo_service *service, uint32_t seat, uint64_t now_us)
{
    struct quo_lateness *proxy = &service->seat_lateness[seat];
    const struct quo_msg_forward_batch empty = {{NULL, 0}};

    if (!service->seat_up[seat] || proxy->asked_us != 0 ||
        quo_send_forward_batch(service->seats.transport, seat, 0, &empty) != QUO_OK)
        return;
    quo_lateness_on_request(proxy, 0, now_us);
    if (proxy->silent_since_us == 0)
        proxy->silent_since_us = now_us;
}

static void ping_all_proxies(struct quo_sleeper *sleeper)
{
    struct quo_service *service = QUO_CONTAINER_OF(sleeper, struct quo_service, next_pings);

    quo_lateness_judge(service);
    for (uint32_t i = 0; i < service->map->proxy_count; i++)
        ping_proxy(service, service->seats.loops + i, quo_mono_us(service->env));
}

/* The fault may be in this proxy's own line or processor. Then the nodes seem as slow, but only if
 * they are asked something. */
static void ping_proxies_and_idle_nodes(struct quo_sleeper *sleeper)
{
    struct quo_service *service = QUO_CONTAINER_OF(sleeper, struct quo_service, next_pings);
    const uint64_t now_us = quo_mono_us(service->env);
    const uint64_t id = quo_asker_make_request_id(QUO_ASKER_SURVEY, ++service->surveys.last_id);

    ping_all_proxies(sleeper);
    for (uint32_t i = 0; i < service->map->node_count; i++) {
        struct quo_lateness *node = &service->liveness.lateness[i];

        if (node->asked_us == 0 &&
            quo_send_gauge(service->transport, i, id, &(struct quo_msg_gauge){0}) == QUO_OK)
            quo_lateness_on_request(node, id, now_us);
    }
}

/* The moment is random, because a throttled proxy may be awake at the same time in every second. */
void quo_lateness_watch_proxies(struct quo_service *service)
{
    if (!service->next_pings.sleeps && service->map->proxy_count > 0)
        quo_sleeper_add(&service->sleepers, &service->next_pings,
                        quo_mono_us(service->env) + quo_random(service->env) % AVERAGE_US,
                        ping_all_proxies);
}

void quo_lateness_on_ping_answer(struct quo_service *service, uint32_t seat,
                                 const struct quo_frame *frame)
{
    struct quo_lateness *proxy = &service->seat_lateness[seat];
    const uint64_t now_us = quo_mono_us(service->env), least_us = proxy->least_us;
    const uint32_t slow_count = proxy->slow_count;

    proxy->silent_since_us = 0;
    quo_lateness_on_frame(proxy, frame, now_us);
    /* A starved proxy is awake right now, so a second ping tells it from one that is far away. */
    if (proxy->least_us > JUDGE_EVERY_US && (least_us == 0 || now_us < proxy->pinged_until_us))
        ping_proxy(service, seat, now_us);
    /* A slow answer is followed up, since one ping a second would add little to the average. */
    if (proxy->slow_count > slow_count && service->seats.loop == 0) {
        quo_sleeper_cancel(&service->sleepers, &service->next_pings);
        quo_sleeper_add(&service->sleepers, &service->next_pings, now_us + JUDGE_EVERY_US,
                        ping_proxies_and_idle_nodes);
    }
}

static void judge_node(struct quo_service *service, uint32_t index, uint64_t now_us)
{
    struct quo_lateness *node = &service->liveness.lateness[index];

    node->is_late =
        judge_member(service, node, QUO_LATE_FACTOR, now_us) || now_us < node->slow_disk_until_us;
    if (node->is_late)
        QUO_PROBE(NODE_LATE);
    atomic_store_explicit(&service->stats.node_stays_late[index], node->stays_late,
                          memory_order_relaxed);
}

static void judge_proxy(struct quo_service *service, uint32_t index, uint64_t now_us)
{
    const uint32_t seat = service->seats.loops + index;
    struct quo_lateness *proxy = &service->seat_lateness[seat];

    proxy->is_late = judge_member(service, proxy, PROXY_FACTOR, now_us) &&
                     (proxy->slow_count >= PROXY_SLOW_PINGS || QUO_MUTANT(PAUSED_PROXY_IS_LATE));
    if (proxy->is_late)
        QUO_PROBE(PROXY_LATE);
    atomic_store_explicit(&service->stats.proxy_stays_late[index],
                          proxy->is_late && proxy->stays_late, memory_order_relaxed);
    if (now_us < QUO_MAX(proxy->until_us, proxy->pinged_until_us))
        ping_proxy(service, seat, now_us);
}

void quo_lateness_judge(struct quo_service *service)
{
    const uint64_t now_us = quo_mono_us(service->env);

    if (now_us - service->judged_us < JUDGE_EVERY_US)
        return;
    service->farthest_trip_us = 0;
    for (uint32_t i = 0; i < service->map->node_count; i++) {
        judge_node(service, i, now_us);
        if (service->liveness.peers[i].up)
            service->farthest_trip_us =
                QUO_MAX(service->farthest_trip_us, service->liveness.lateness[i].least_us);
    }
    for (uint32_t i = 0; i < service->map->proxy_count; i++)
        judge_proxy(service, i, now_us);
    service->judged_us = now_us;
}

uint64_t quo_lateness_farthest_trip_us(struct quo_service *service)
{
    quo_lateness_judge(service);
    return service->farthest_trip_us;
}
