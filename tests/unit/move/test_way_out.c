/* Stops each kind of plan at each step, and loses each set of one or two nodes. From every state in
 * which each partition still has a full replica, the advice must lead to a whole cluster.
 *
 * The planner, the judge, the advice and the mover are the product's. Nodes and the quorum of the
 * cluster's state are modelled here; the simulator's incidents show that no write is lost. */
#include "api/shared/map/members.h"
#include "proxy/cluster/rules/advice.h"
#include "proxy/cluster/rules/move.h"
#include "quorate/collection.h"
#include "quorate/gauge.h"
#include "quorate/moving.h"
#include "quorate/own_namespace.h"
#include "tests/support/small_map.h"
#include "tests/support/test.h"

enum { PARTITIONS = 4, STEPS_MAX = 5, EACH = (1 << PARTITIONS) - 1 };
enum plan {
    NONE,
    REPLACE,
    REPLACE_DEAD,
    IN_PLACE,
    ADD,
    REMOVE,
    WEIGH,
    REPLICAS,
    GROW,
    RECOVER,
    RECOVER_IN_PLACE,
    PLANS
};
enum twist { PLAIN, ZONES, ETCD, QUORUMS, RETURNS, EMPTIED, FULL };

static struct quo_map base, map, next;
static struct quo_move_reports reports;
static struct quo_cluster_facts facts;
static struct quo_advice_draft draft = {.next = &next};
static struct quo_plan_spec spec;
static enum twist twist;
static uint32_t states, advised[QUO_ADVICE_REQUEST + 1], refused_stops;
static char why[512];

static struct world {
    uint64_t dead, last_id; /* `dead` has a bit for each replica id. */
    uint64_t emptied;       /* This node has no vote in the partitions with a bit in `voteless`. */
    uint32_t voteless;
    bool is_full;
} w;

static bool is_up(uint64_t id)
{
    return !(w.dead >> id & 1);
}

static bool has_vote(uint64_t id, uint32_t partition)
{
    return is_up(id) && !(id == w.emptied && (w.voteless >> partition & 1));
}

static int count_votes(const uint64_t *ids, int n, uint32_t partition)
{
    int count = 0;
    for (int i = 0; i < n; i++)
        count += has_vote(ids[i], partition);
    return count;
}

static bool has_quorum(const struct quo_map *m, uint32_t partition, const struct quo_namespace *ns)
{
    const struct quo_entry *e = &m->entries[partition];
    const int need = QUO_MAX(ns->rs, ns->ws);
    int old = 0;
    for (int i = 0; i < ns->n; i++)
        old += has_vote(e->replicas[i], partition) &&
               (e->state != QUO_ENTRY_GONE || e->next[i] == e->replicas[i]);
    return old >= need &&
           (e->state == QUO_ENTRY_NORMAL || count_votes(e->next, ns->n, partition) >= need) &&
           (e->growth.ns != ns->id ||
            2 * count_votes(e->replicas, e->growth.to, partition) > e->growth.to);
}

/* Makes `next` the map, if the state has its quorum or else the deciding node answers. */
static bool store_next_map(struct quo_map *m, bool may_force)
{
    const struct quo_namespace *own = quo_map_cluster_namespace(m);
    const struct quo_node_info *decider = next.nodes;
    while (decider->leaving)
        decider++;
    const bool is_stored =
        twist == ETCD ||
        (!m->plan.accept_loss &&
         has_quorum(m, quo_map_partition(m, own->id, quo_slice_of("map")), own)) ||
        ((may_force || m->plan.accept_loss) && is_up(decider->replica) &&
         quo_map_node(m, decider->replica) >= 0);
    if (is_stored)
        quo_map_copy(m, &next);
    return is_stored;
}

static void gather_facts(void)
{
    facts.is_state_external = twist == ETCD;
    facts.epoch = UINT32_MAX;
    facts.count = 0;
    for (uint64_t id = 1; id <= w.last_id; id++) {
        struct quo_node_facts node = quo_facts_of_sound_node(id);
        node.not_voting = id == w.emptied ? (uint32_t)__builtin_popcount(w.voteless) : 0;
        if (w.is_full && quo_map_node(&base, id) >= 0)
            node.disk = (struct quo_plan_disk){.room = 0, .held = 1 << 30};
        if (is_up(id))
            facts.nodes[facts.count++] = node;
    }
}

/* Takes one step of the mover, before which at most `ready` partitions were filled. */
static bool take_step(struct quo_map *m, int ready)
{
    for (uint32_t p = 0; p < PARTITIONS; p++) {
        const struct quo_entry *e = &m->entries[p];
        if (!quo_entry_has_replica(e, w.emptied) ||
            (e->state == QUO_ENTRY_NORMAL && count_votes(e->replicas, e->n, p) == e->n - 1))
            w.voteless &= ~(1u << p);
    }
    memset(reports.heard, 0, 2 * PARTITIONS * sizeof *reports.heard);
    reports.settled[0] = 0;
    for (uint32_t i = 0; i < m->node_count; i++) {
        const uint64_t id = m->nodes[i].replica;
        const bool answers = is_up(id) && !(id == w.emptied && w.voteless != 0);
        uint8_t items[PARTITIONS][QUO_MOVING_SIZE];
        int count = 0;
        reports.nodes[i] = (struct quo_move_node){answers, !answers, false, m->epoch};
        for (uint16_t p = 0; p < PARTITIONS && count < ready && answers; p++)
            if (m->entries[p].state != QUO_ENTRY_NORMAL)
                quo_moving_encode_progress(&(struct quo_moving){.partition = p,
                                                                .epoch = m->entries[p].epoch,
                                                                .stage = QUO_MOVING_READY},
                                           items[count++]);
        (void)quo_move_store_node_reports(&reports, m, id, m->epoch,
                                          quo_slice(items, (size_t)count * QUO_MOVING_SIZE));
    }
    return quo_move_compute_next_map(m, &reports, &next) == QUO_MOVE_PUBLISH &&
           store_next_map(m, false);
}

static void add_change(enum quo_plan_change_type type, const char *name, uint16_t port)
{
    struct quo_plan_change *change = &spec.changes[spec.count++];
    const uint64_t id = ++w.last_id;
    *change = (struct quo_plan_change){.type = type,
                                       .weight = 300,
                                       .node = {.replica = id,
                                                .host = "10.0.0.1",
                                                .port = port != 0 ? port : (uint16_t)(7000 + id)}};
    change->node.zone[0] = type == QUO_PLAN_ADD && twist == ZONES ? 'a' : '\0';
    snprintf(change->name, sizeof change->name, "%s", name);
    snprintf(change->node.name, sizeof change->node.name, "node-%u", (unsigned)id);
}

static bool submit_spec(struct quo_map *m)
{
    struct quo_plan_size size;
    gather_facts();
    const bool is_accepted =
        quo_judge_request(m, &facts, &spec, &next, &size, why, sizeof why) == QUO_PLAN_FINE &&
        store_next_map(m, spec.accept_loss && size.lacking > 0);
    spec.count = spec.replicas = 0;
    spec.accept_loss = spec.destroyed = false;
    spec.ns = (struct quo_namespace_spec){0};
    return is_accepted;
}

/* Makes the request from the printed words alone, as the command does. */
static bool type_command(const char *text)
{
    const char *zone = strstr(text, "--zone "), *spare = text;
    for (const struct quo_node_info *node = map.nodes; node < map.nodes + map.node_count; node++) {
        const char *name = strstr(text, node->name);
        const bool is_named = name != NULL && name[strlen(node->name)] <= ' ';
        if (zone != NULL ? strcmp(zone + strlen("--zone "), node->zone) != 0 : !is_named)
            continue;
        assert_false(is_up(node->replica));
        if (!node->leaving && spare != NULL)
            spare = strstr(spare + 1, "=HOST:PORT");
        add_change(!node->leaving && spare != NULL ? QUO_PLAN_REPLACE : QUO_PLAN_REMOVE, node->name,
                   0);
    }
    spec.accept_loss = strstr(text, "--accept-loss") != NULL;
    spec.destroyed = strstr(text, "quorate recover") != NULL;
    return submit_spec(&map);
}

/* With `is_strict`, the namespaces that need all their replicas count too. */
static bool has_all_quorums(bool is_strict)
{
    for (uint32_t p = 0; p < PARTITIONS; p++)
        for (const struct quo_namespace *ns = map.namespaces;
             ns < map.namespaces + map.namespace_count; ns++)
            if ((is_strict || ns->ws < ns->n) && !has_quorum(&map, p, ns))
                return false;
    return true;
}

static void check_stopping_and_emptying(void)
{
    const uint64_t dead = w.dead, first = map.nodes[0].replica;
    gather_facts();
    const bool may_stop = quo_judge_stop(&map, &facts) == 0;
    refused_stops += !may_stop && dead == 0;
    for (uint32_t i = 0; may_stop && i < map.node_count; i++) {
        w.dead = dead | UINT64_C(1) << map.nodes[i].replica;
        assert_true(has_all_quorums(false));
    }
    w.dead = dead | UINT64_C(1) << first;
    if (quo_judge_emptying(&map, &facts, first) == NULL)
        for (uint32_t p = 0; p < PARTITIONS; p++)
            assert_true(!quo_entry_has_replica(&map.entries[p], first) ||
                        count_votes(map.entries[p].replicas, 3, p) >= 2);
    w.dead = dead;
}

/* Consent is asked for only if a quorum is missing, and without it no further node is given up. */
static void check_consent(void)
{
    assert_true(map.plan.accept_loss || !has_all_quorums(true));
    draft.request.accept_loss = false;
    if (quo_judge_request(&map, &draft.facts, &draft.request, &next, &draft.size, why,
                          sizeof why) == QUO_PLAN_FINE)
        assert_int_equal(quo_map_count_leaving(&next), quo_map_count_leaving(&map));
}

static void follow_advice(bool is_prompt)
{
    struct quo_advice advice;
    states++;
    quo_map_copy(&map, &base);
    check_stopping_and_emptying();
    for (int typed = 0; typed <= STEPS_MAX; typed++) {
        for (int i = 0; i < 99 && (typed > 0 || !is_prompt) && take_step(&map, PARTITIONS); i++)
            ;
        gather_facts();
        quo_advise_next_step(&map, &facts, &draft, &advice);
        advised[advice.step]++;
        if (advice.step == QUO_ADVICE_NONE && map.plan.id == 0 && w.voteless == 0) {
            for (uint32_t i = 0; i < map.node_count; i++)
                assert_true(is_up(map.nodes[i].replica));
            assert_int_equal(quo_judge_stop(&map, &facts), 0);
            return;
        }
        if (strstr(advice.remedy, "--accept-loss. ") != NULL)
            check_consent();
        if (advice.step == QUO_ADVICE_REQUEST && !type_command(advice.remedy))
            break;
        if (advice.step == QUO_ADVICE_VOTE && advice.replica == w.emptied)
            w.voteless = 0;
        w.is_full &= strstr(advice.remedy, "has room for") == NULL;
    }
    fail_msg("state %u, map %u, dead %#llx: %s (%s)", states, base.epoch,
             (unsigned long long)w.dead, advice.sentence, why);
}

static void make_cluster(uint8_t nodes, uint8_t replicas, uint32_t home)
{
    w = (struct world){.last_id = nodes};
    memset(&base, 0, offsetof(struct quo_map, entries));
    small_map_begin(&base, 3, PARTITIONS, 1);
    base.replicas = replicas;
    for (unsigned i = 4; i <= nodes; i++)
        snprintf(small_map_add_node(&base, i, "")->name, QUO_NAME_MAX, "node-%u", i);
    for (int i = 0; i < nodes && twist == ZONES; i++)
        base.nodes[i].zone[0] = (char)('a' + i % 3);
    small_map_add_namespace(&base, 1, "bank", replicas)->weight = 1;
    struct quo_namespace *other =
        small_map_add_namespace(&base, 2, "other", twist == QUORUMS && nodes % 2 ? 1 : replicas);
    other->weight = 2; /* No node has confirmed that it knows weights. */
    if (twist == QUORUMS)
        other->rs = 1, other->ws = other->n;
    struct quo_namespace *own =
        small_map_add_namespace(&base, QUO_NAMESPACE_ID_MAX, QUO_CLUSTER_NAMESPACE, replicas);
    own->kind = QUO_KIND_CAS;
    own->weight = 1;
    while (quo_map_partition(&base, own->id, quo_slice_of("map")) != home)
        own->id--;
    quo_map_place(&base);
}

/* Returns false if this cluster cannot have such a plan. */
static bool begin_plan(enum plan plan)
{
    const bool is_in_place = plan == IN_PLACE || plan == RECOVER_IN_PLACE;
    if (plan == NONE)
        return true;
    w.dead = plan >= RECOVER ? 3 << 2 : plan == REPLACE_DEAD || plan == IN_PLACE ? 1 << 3 : 0;
    spec.accept_loss = spec.destroyed = plan >= RECOVER;
    if (plan >= RECOVER)
        add_change(QUO_PLAN_REPLACE, "node-2", is_in_place ? 7002 : 0);
    if (plan == REPLICAS || plan == GROW)
        spec.replicas = 5;
    else
        add_change(plan == ADD      ? QUO_PLAN_ADD
                   : plan == REMOVE ? QUO_PLAN_REMOVE
                   : plan == WEIGH  ? QUO_PLAN_WEIGH
                                    : QUO_PLAN_REPLACE,
                   "node-3", is_in_place ? 7003 : 0);
    const bool has_begun = submit_spec(&base);
    if (plan != GROW || !has_begun)
        return has_begun;
    while (take_step(&base, PARTITIONS))
        ;
    spec.ns =
        (struct quo_namespace_spec){.verb = QUO_NAMESPACE_SET, .ns = {.name = "bank", .n = 5}};
    for (size_t i = 0; i < quo_namespace_setting_members().count; i++)
        spec.ns.said |=
            (uint32_t)(strcmp(quo_namespace_setting_members().members[i].name, "n") == 0) << i;
    return submit_spec(&base) && base.plan.ns != 0;
}

static void lose_each_pair(int replicas, bool returns)
{
    const struct world before = w;
    if (returns) {
        w.dead = 0;
        follow_advice(true);
    }
    for (uint32_t a = 0; a < base.node_count; a++) {
        for (uint32_t b = 0; b < (twist == EMPTIED ? base.node_count : a + 1); b++) {
            const uint64_t first = base.nodes[a].replica, second = base.nodes[b].replica;
            bool has_data = true;
            w = before;
            w.is_full = twist == FULL;
            w.dead = (returns ? 0 : w.dead) | UINT64_C(1) << first;
            if (twist == EMPTIED && is_up(second))
                w.emptied = second, w.voteless = EACH;
            else
                w.dead |= UINT64_C(1) << second;
            for (uint32_t p = 0; p < PARTITIONS; p++)
                has_data &= count_votes(base.entries[p].replicas, replicas, p) > 0;
            if (has_data)
                follow_advice(states % 2 == 0);
        }
    }
    w = before;
}

static void search_states(enum twist with)
{
    static const uint8_t shapes[][2] = {{3, 3}, {4, 3}, {5, 3}, {6, 3}, {5, 5}, {6, 5}};
    twist = with;
    states = refused_stops = 0;
    memset(advised, 0, sizeof advised);
    for (uint32_t shape = 0; shape < QUO_COUNT(shapes); shape++) {
        for (enum plan plan = NONE; plan < PLANS; plan++) {
            make_cluster(shapes[shape][0], shapes[shape][1], (shape + plan + with) % PARTITIONS);
            for (bool goes_on = begin_plan(plan); goes_on; goes_on = take_step(&base, 1))
                lose_each_pair(shapes[shape][1],
                               with == RETURNS && plan != IN_PLACE && plan != RECOVER_IN_PLACE);
        }
    }
    print_message("%u states, %u commands\n", states, advised[QUO_ADVICE_REQUEST]);
    assert_true(advised[QUO_ADVICE_REQUEST] > 1000);
}

TEST(the_advice_leads_out_of_every_state)
{
    search_states(PLAIN);
}

TEST(with_zones)
{
    search_states(ZONES);
}

TEST(with_the_state_in_etcd)
{
    search_states(ETCD);
}

TEST(with_quorums_of_one_and_of_all)
{
    search_states(QUORUMS);
}

TEST(when_lost_nodes_return)
{
    search_states(RETURNS);
    assert_true(refused_stops > 0);
}

TEST(beside_an_emptied_node)
{
    search_states(EMPTIED);
    assert_true(advised[QUO_ADVICE_VOTE] > 0);
}

TEST(with_full_disks)
{
    search_states(FULL);
    assert_true(advised[QUO_ADVICE_PREPARE] > 0);
}
