#include "proxy/cluster/rules/advice.h"

#include <stdio.h>

#include "api/shared/map/machines.h"
#include "proxy/cluster/rules/partition.h"

#define NAMES_MAX 100u /* If their names are longer, the command finds the silent nodes itself. */
#define SPARES_SHOWN_MAX 4u

struct incident {
    const struct quo_map *map;
    const struct quo_cluster_facts *facts;
    struct quo_advice_draft *draft;
    struct quo_advice *advice;
    const struct quo_node_info *lost; /* One of the silent nodes, if possible one that stays. */
    uint32_t machines;                /* The machines of the silent nodes. */
    uint32_t spares;                  /* Those of them that no plan removes yet. */
    uint32_t spare_nodes;             /* The silent nodes of those. */
    bool needs_destruction;           /* They could form a quorum by themselves [K3]. */
    char why[QUO_REMEDY_MAX - 48];
};

#define SET_STEP(in, kind, ...)                                                                    \
    ((in)->advice->step = (kind), (void)snprintf((in)->advice->remedy, QUO_REMEDY_MAX, __VA_ARGS__))

static bool is_silent(const struct incident *in, uint64_t replica)
{
    return !quo_facts_find_node(in->facts, replica).answers;
}

/* The commands take the name of one node for all the silent nodes of its machine. */
static bool is_first_silent_of_machine(const struct incident *in, const struct quo_node_info *node)
{
    const struct quo_node_info *first = in->map->nodes;

    while (first < node && !(quo_same_machine(first, node) && is_silent(in, first->replica)))
        first++;
    return first == node && is_silent(in, node->replica);
}

static bool could_silent_nodes_serve(const struct incident *in)
{
    const struct quo_move_quorums quorums = quo_move_min_max_quorum_sizes(in->map);

    for (uint32_t i = 0; i < in->map->partition_count; i++) {
        const struct quo_entry *entry = &in->map->entries[i];
        for (uint8_t n = 1, silent = 0; n <= entry->n; n++) {
            silent += is_silent(in, entry->replicas[n - 1]);
            if (silent >= quorums.least[n])
                return true;
        }
    }
    return false;
}

/* Nodes that answer, but have no vote */

/* Counts the partitions in which the replica cannot catch up: it needs all the others [L2], and a
 * move has to be taken back first [V4]. */
static uint32_t count_blocked_partitions(const struct incident *in, uint64_t replica)
{
    const bool is_map_stuck = quo_judge_state_lacks_quorum(in->map, in->facts);
    uint32_t count = 0;

    for (uint32_t i = 0; i < in->map->partition_count; i++) {
        const struct quo_entry *entry = &in->map->entries[i];
        if (!quo_entry_has_replica(entry, replica))
            continue;
        bool is_blocked = is_map_stuck && entry->state != QUO_ENTRY_NORMAL;
        for (uint8_t at = 0; at < entry->n; at++)
            is_blocked |= is_silent(in, entry->replicas[at]);
        count += is_blocked;
    }
    return count;
}

/* Every plan would wait for such a node. The operator is told to accept a loss there only once the
 * node has copied all that it can get. */
static bool advise_on_voteless_node(struct incident *in)
{
    for (uint32_t i = 0; i < in->map->node_count && in->advice->step != QUO_ADVICE_WAIT; i++) {
        const struct quo_node_facts node =
            quo_facts_find_node(in->facts, in->map->nodes[i].replica);
        const char *name = in->map->nodes[i].name;
        if (!node.answers || (node.not_voting == 0 && !node.is_busy))
            continue;
        const uint32_t blocked = count_blocked_partitions(in, node.replica);
        in->advice->replica = node.replica;
        if (blocked == 0 || node.is_recovering || node.not_voting > blocked ||
            (node.not_voting == 0 && !node.is_damaged))
            SET_STEP(in, QUO_ADVICE_WAIT, "let %s catch up first, and ask again", name);
        else if (node.not_voting > 0)
            SET_STEP(
                in, QUO_ADVICE_VOTE,
                "%s cannot catch up, so run quorate-node --accept-loss there, restart it, and ask "
                "again. Writes that no running node has are then lost",
                name);
        else
            SET_STEP(
                in, QUO_ADVICE_STOP,
                "give %s a few minutes to heal. If it does not, no partition can move while it "
                "runs: "
                "copy what can be read, stop it, keep its disk, and ask again",
                name);
    }
    return in->advice->step != QUO_ADVICE_NONE;
}

/* Giving up the silent nodes */

static void add_stand_in(struct incident *in, struct quo_plan_change *change)
{
    struct quo_cluster_facts *facts = &in->draft->facts;
    uint64_t replica = UINT32_MAX;

    while (quo_map_node(in->map, replica) >= 0 || quo_facts_find_node(facts, replica).answers)
        replica++;
    change->type = QUO_PLAN_REPLACE;
    change->node = (struct quo_node_info){
        .replica = replica, .host = "stand-in", .port = (uint16_t)in->draft->request.count};
    snprintf(change->node.name, sizeof change->node.name, "stand-in-%llx",
             (unsigned long long)replica);
    if (facts->count < QUO_COUNT(facts->nodes))
        facts->nodes[facts->count++] = quo_facts_of_sound_node(replica);
}

/* Returns whether this request would be accepted, and its plan could end. */
static bool try_request(struct incident *in, bool replaces, bool accept_loss)
{
    struct quo_advice_draft *draft = in->draft;
    struct quo_plan_spec *spec = &draft->request;

    draft->facts = *in->facts;
    spec->count = spec->replicas = 0;
    spec->ns.verb = QUO_NAMESPACE_KEEP;
    spec->accept_loss = accept_loss;
    spec->destroyed = in->needs_destruction;
    for (uint32_t i = 0; i < in->map->node_count; i++) {
        const struct quo_node_info *node = &in->map->nodes[i];
        if (!is_silent(in, node->replica))
            continue;
        struct quo_plan_change *change = &spec->changes[spec->count++];
        *change = (struct quo_plan_change){.type = QUO_PLAN_REMOVE};
        memcpy(change->name, node->name, sizeof change->name);
        if (replaces && !node->leaving)
            add_stand_in(in, change);
    }
    return quo_judge_request(in->map, &draft->facts, spec, draft->next, &draft->size, in->why,
                             sizeof in->why) == QUO_PLAN_FINE &&
           (accept_loss || draft->size.lacking == 0);
}

static bool is_exactly_one_zone_silent(const struct incident *in)
{
    for (uint32_t i = 0; i < in->map->node_count; i++) {
        if (is_silent(in, in->map->nodes[i].replica) != quo_same_zone(in->lost, &in->map->nodes[i]))
            return false;
    }
    return in->lost->zone[0] != '\0';
}

static void advise_recovery(struct incident *in)
{
    const struct quo_plan_spec *spec = &in->draft->request;
    char names[NAMES_MAX] = "", spares[SPARES_SHOWN_MAX * 20] = "";
    size_t len = 0;

    for (uint32_t i = 0; i < in->map->node_count && len < sizeof names; i++) {
        if (is_first_silent_of_machine(in, &in->map->nodes[i]))
            len += (size_t)snprintf(names + len, sizeof names - len, " %s", in->map->nodes[i].name);
    }
    for (unsigned i = 1; i <= QUO_MIN(in->spares, SPARES_SHOWN_MAX); i++) {
        const bool skips = i == SPARES_SHOWN_MAX && in->spares > i;
        snprintf(spares + strlen(spares), sizeof spares - strlen(spares), "%s NEW%u=HOST:PORT",
                 skips ? " ..." : "", skips ? in->spares : i);
    }
    SET_STEP(
        in, QUO_ADVICE_REQUEST, "%squorate recover%s%s%s",
        in->facts->is_joined && in->spares > 0
            ? "start a new machine for each with quorate join --replace NODE, and if that fails: "
            : "",
        len < sizeof names ? names : "", spares,
        spec->accept_loss ? " --accept-loss. It says what may be lost before it asks" : "");
}

static void advise_replacement(struct incident *in)
{
    if (in->facts->is_joined)
        SET_STEP(in, QUO_ADVICE_REQUEST,
                 "run quorate join --replace %s <cluster.secret on a new machine, or give its "
                 "container an empty volume",
                 in->lost->name);
    else
        SET_STEP(in, QUO_ADVICE_REQUEST, "quorate replace %s NEW=HOST:PORT", in->lost->name);
}

static void advise_on_silent_nodes(struct incident *in)
{
    const struct quo_advice_draft *draft = in->draft;

    in->needs_destruction = could_silent_nodes_serve(in);
    const bool is_one_large_machine = in->machines == 1 && in->spare_nodes > 1;
    if (in->map->plan.id == 0 && !in->needs_destruction && !is_one_large_machine &&
        is_exactly_one_zone_silent(in) && try_request(in, false, false)) {
        SET_STEP(in, QUO_ADVICE_REQUEST, "quorate remove --zone %s", in->lost->zone);
        return;
    }
    if (in->map->node_count + in->spare_nodes > QUO_NODES_MAX)
        in->spares = 0;
    if (!try_request(in, in->spares > 0, false) &&
        (draft->size.lacking == 0 || !try_request(in, in->spares > 0, true)))
        SET_STEP(in, QUO_ADVICE_PREPARE, "%s Correct that first, and ask again", in->why);
    else if (draft->next->epoch == in->map->epoch)
        SET_STEP(in, QUO_ADVICE_WAIT, "let plan %u finish", (unsigned)in->map->plan.id);
    else if (in->spares == 1 && !draft->request.accept_loss && !in->needs_destruction)
        advise_replacement(in);
    else
        advise_recovery(in);
}

void quo_advise_next_step(const struct quo_map *map, const struct quo_cluster_facts *facts,
                          struct quo_advice_draft *draft, struct quo_advice *ret)
{
    struct incident in = {.map = map, .facts = facts, .draft = draft, .advice = ret};

    *ret = (struct quo_advice){0};
    for (const struct quo_node_info *node = map->nodes; node < map->nodes + map->node_count;
         node++) {
        if (!is_silent(&in, node->replica))
            continue;
        ret->silent++;
        in.spare_nodes += !node->leaving;
        if (!is_first_silent_of_machine(&in, node))
            continue;
        in.machines++;
        in.spares += !node->leaving;
        in.lost = in.lost == NULL || !node->leaving ? node : in.lost;
    }
    if (in.lost == NULL) {
        if (advise_on_voteless_node(&in) && ret->step == QUO_ADVICE_VOTE)
            snprintf(ret->sentence, sizeof ret->sentence, "If this lasts for minutes: %s.",
                     ret->remedy);
        else
            *ret = (struct quo_advice){0};
        return;
    }
    if (ret->silent == map->node_count)
        SET_STEP(
            &in, QUO_ADVICE_PREPARE,
            "ask another proxy, whose map may be newer. If no node is left, restore a backup to "
            "a new cluster");
    else if (facts->obstacle != NULL)
        SET_STEP(&in, QUO_ADVICE_PREPARE, "first %s, and ask again", facts->obstacle);
    else if (!advise_on_voteless_node(&in))
        advise_on_silent_nodes(&in);
    snprintf(ret->sentence, sizeof ret->sentence, "Start %s%s; if %s gone for good: %s.",
             in.machines == 1 && ret->silent > 1 ? "the machine of " : "",
             in.machines == 1 ? in.lost->name : "the silent nodes",
             in.machines == 1 ? "it is" : "they are all", ret->remedy);
}
