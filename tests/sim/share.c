/* How running processes learn of newer maps: as api/map/io/map_sharing.c does it, but that the
 * number of a map stands for its text. Nodes look at every map, proxies at those that most nodes
 * have in force. */
#include "sim.h"

#define SHARE_ID (UINT64_C(0xff) << 56)
#define SHARE_US_MAX (40 * SIM_MS)
#define REST_US SIM_S /* between two questions when all is told */

static uint32_t known_to(const struct sim_process *p)
{
    return QUO_MAX(p->map->epoch, p->candidate);
}

/* Asks a node for something newer, or sends it this map. */
static void ask(struct sim_process *p, uint32_t number, uint32_t offered)
{
    uint8_t text[4];
    quo_put_u32(text, offered);
    const struct quo_msg_map message = {.epoch = offered != 0 ? offered : known_to(p),
                                        .text = quo_slice(text, offered != 0 ? sizeof text : 0)};
    struct quo_transport *nodes = p->is_node ? &p->mesh : &p->transport;
    uint8_t *out;
    if ((p->is_node && sim_node_of(sim_world, p->map->nodes[number].replica) == (int)p->number) ||
        nodes->ops->reserve(nodes, number, quo_msg_map_size(&message), &out) != QUO_OK)
        return;
    quo_msg_map_encode(&message, out);
    nodes->ops->seal(nodes, number, QUO_MESSAGE_MAP, SHARE_ID);
}

static void ask_all(struct sim_process *p)
{
    for (uint32_t i = 0; i < p->map->node_count; i++)
        ask(p, i, 0);
}

void sim_share_offer(struct sim_process *p, uint32_t epoch)
{
    p->candidate = QUO_MAX(p->candidate, epoch);
    for (uint32_t i = 0; i < p->map->node_count; i++) {
        int node = sim_node_of(sim_world, p->map->nodes[i].replica);
        if (node >= 0 && p->has[node] < epoch)
            ask(p, i, epoch);
    }
}

static void follow(struct sim_process *p, uint32_t epoch, bool in_force)
{
    struct sim *sim = sim_world;
    char why[512];
    sim_map_get(sim, epoch, sim->draft);
    if (p->is_node)
        sim->draft->namespaces[1].kind = QUO_KIND_CAS;
    if (quo_map_may_follow(p->map, sim->draft, in_force, why, sizeof why) != QUO_OK) {
        sim_violate(sim, SIM_LIVENESS, SIM_KEYS_MAX, "%s does not take map %u: %s",
                    sim_process_name(p), epoch, why);
        return;
    }
    sim_note(sim, "%s takes map %u", sim_process_name(p), epoch);
    sim_process_follow(p, sim->draft);
}

static bool has(const struct sim_process *p, uint64_t replica, uint32_t epoch)
{
    return p->has[sim_node_of(sim_world, replica)] >= epoch;
}

/* Whether most nodes have it in force, of those that can be asked already. */
static bool is_in_force(const struct sim_process *p, const struct quo_map *newer)
{
    uint32_t count = 0, known = 0;
    for (uint32_t i = 0; i < p->map->node_count; i++) {
        uint64_t replica = p->map->nodes[i].replica;
        known += p->map->nodes[i].port != 0;
        count += quo_map_node(newer, replica) >= 0 && has(p, replica, newer->epoch);
    }
    return count > QUO_MIN(known, newer->node_count) / 2;
}

/* Whether each partition that begins to move has an old replica with the newer map. From then on no
 * deletes are collected under the old entry, because that takes all old replicas. If the proxy
 * knows none of them, it cannot ask, and defers the move instead. */
static bool holders_know(const struct sim_process *p, const struct quo_map *newer)
{
    bool all = true;
    for (uint32_t i = 0; i < newer->partition_count && all; i++) {
        const struct quo_entry *entry = &newer->entries[i];
        bool can_ask = false;
        bool is_known =
            entry->state == QUO_ENTRY_NORMAL || entry->epoch <= p->map->entries[i].epoch;
        for (uint8_t k = 0; k < entry->n && !is_known; k++) {
            can_ask |= quo_map_node(p->map, entry->replicas[k]) >= 0;
            is_known = quo_entry_votes(entry, entry->replicas[k]) &&
                       has(p, entry->replicas[k], newer->epoch);
        }
        all &= is_known || !can_ask;
    }
    return all;
}

bool sim_share_may_learn(const struct sim_process *p)
{
    struct sim *sim = sim_world;
    uint32_t count = 0, known = 0;
    sim_map_get(sim, sim->map_count, sim->draft);
    for (uint32_t i = 0; i < p->map->node_count; i++) {
        uint64_t replica = p->map->nodes[i].replica;
        known += p->map->nodes[i].port != 0;
        count +=
            quo_map_node(sim->draft, replica) >= 0 && !sim->disks[sim_node_of(sim, replica)].wiped;
    }
    return count > QUO_MIN(known, sim->draft->node_count) / 2;
}

static void consider(struct sim_process *p)
{
    struct sim *sim = sim_world;
    if (p->candidate <= p->map->epoch)
        return;
    sim_map_get(sim, p->candidate, sim->draft);
    if (is_in_force(p, sim->draft) && holders_know(p, sim->draft))
        follow(p, p->candidate, true);
}

static void on_map(struct sim_process *p, uint64_t conn, const struct sim_frame *frame)
{
    struct quo_msg_map message;
    enum quo_status status = quo_msg_map_decode(quo_slice(frame->body, frame->len), &message);
    QUO_REQUIRE(status == QUO_OK);
    if (message.text.len > 0 && message.epoch > p->map->epoch)
        follow(p, message.epoch, false);
    uint8_t text[4], *out;
    quo_put_u32(text, p->map->epoch);
    const struct quo_msg_mapped answer = {
        .epoch = p->map->epoch,
        .text = quo_slice(text, p->map->epoch > message.epoch ? sizeof text : 0)};
    if (p->transport.ops->reserve(&p->transport, conn, quo_msg_mapped_size(&answer), &out) !=
        QUO_OK)
        return;
    quo_msg_mapped_encode(&answer, out);
    p->transport.ops->seal(&p->transport, conn, QUO_MESSAGE_MAPPED, frame->id);
}

static void on_mapped(struct sim_process *p, uint32_t node, uint64_t peer,
                      const struct sim_frame *frame)
{
    struct quo_msg_mapped message;
    enum quo_status status = quo_msg_mapped_decode(quo_slice(frame->body, frame->len), &message);
    QUO_REQUIRE(status == QUO_OK);
    p->has[node] = QUO_MAX(p->has[node], message.epoch);
    if (message.text.len > 0 && message.epoch > known_to(p) && p->is_node) {
        follow(p, message.epoch, false);
    } else if (message.text.len > 0 && message.epoch > known_to(p)) {
        p->candidate = message.epoch;
        ask_all(p);
    }
    if (!p->is_node)
        consider(p);
    if (message.epoch < p->map->epoch)
        ask(p, (uint32_t)peer, p->map->epoch);
}

bool sim_share_takes(struct sim_process *p, uint64_t conn, uint64_t peer,
                     const struct sim_frame *frame)
{
    if (frame->type == QUO_MESSAGE_MAP)
        on_map(p, conn, frame);
    else if (frame->type == QUO_MESSAGE_MAPPED)
        on_mapped(p, sim_world->conns[conn].to, peer, frame);
    else
        return false;
    return true;
}

void sim_share_tick(struct sim_process *p)
{
    struct sim *sim = sim_world;
    if (p->candidate > p->map->epoch)
        ask_all(p);
    else
        ask(p, (uint32_t)sim_below(&sim->rng, p->map->node_count), 0);
    bool rests = sim->healing && p->map->epoch == sim->map_count;
    uint64_t pause = sim_between(&sim->rng, SIM_MS, SHARE_US_MAX) + (rests ? REST_US : 0);
    sim_at(sim, sim->now + pause, SIM_EVENT_SHARE, p, 0, NULL);
}
