/* A node loses records with a damaged block: it has no vote on them, takes them from the others,
 * and no write that was completed is missing at any time. */
#include "tests/unit/server/cluster.h"

#include "quorate/moving.h"
#include "quorate/testpoints.h"
#include "storage-node/background/internal.h"
#include "storage-node/engine/store_memory.h"

#define SECOND_US UINT64_C(1000000)
#define MINUTE_US (60 * SECOND_US)
#define PARTITION 1u
#define KEYS 40u

struct world {
    struct cluster c;
    struct quo_msg_reply reply; /* the last that came */
    uint8_t record[4096];
    uint32_t replies;
};

static void on_reply(struct cluster *c, uint32_t node, uint64_t id,
                     const struct quo_msg_reply *reply)
{
    struct world *w = QUO_CONTAINER_OF(c, struct world, c);

    (void)node;
    if (id != c->last_id)
        return;
    w->replies++;
    w->reply = *reply;
    memcpy(w->record, reply->record.data, QUO_MIN(reply->record.len, sizeof w->record));
}

static void start_world(struct world *w, uint64_t seed)
{
    memset(w, 0, sizeof *w);
    cluster_prepare(&w->c, seed);
    w->c.on_reply = on_reply;
    for (uint32_t i = 0; i < w->c.map->namespace_count; i++)
        w->c.map->namespaces[i].rs = w->c.map->namespaces[i].ws = 2;
    cluster_open(&w->c);
    links_set(&w->c, true);
    cluster_run(&w->c, SECOND_US);
}

/* A version of `after_ms` from now. */
static uint64_t number_at(const struct world *w, uint64_t after_ms)
{
    return (w->c.mono_us / 1000 + after_ms) << 16;
}

static enum quo_status ask(struct world *w, uint32_t node, uint32_t ns, const char *key)
{
    uint8_t entry[QUO_ENTRY_SIZE_MAX];
    quo_entry_encode(&w->c.map->entries[PARTITION], entry);
    struct quo_msg_query message = {
        .partition = PARTITION,
        .ns = ns,
        .kind = kind_of(ns),
        .entry = quo_slice(entry, quo_entry_encoded_size(&w->c.map->entries[PARTITION])),
        .value_max = 1000,
        .key = quo_slice_of(key),
    };
    struct packet *packet = packet_new(&w->c, quo_msg_query_size(&message));
    uint32_t replies = w->replies;
    quo_msg_query_encode(&message, packet->body);
    client_send(&w->c, node, QUO_MESSAGE_QUERY, packet);
    cluster_run(&w->c, 10 * TRIP_US);
    assert_int_equal(w->replies, replies + 1);
    return (enum quo_status)w->reply.status;
}

static bool shows(struct world *w, uint32_t node, uint32_t ns, const char *key, uint64_t number)
{
    return ask(w, node, ns, key) == QUO_OK &&
           quo_version_equal(w->reply.version, version_of(number));
}

/* On these nodes, by the message of its kind. */
static enum quo_status write_to(struct world *w, uint32_t nodes, uint32_t ns, const char *key,
                                uint64_t number)
{
    for (uint32_t node = 0; node < NODES; node++) {
        if ((nodes >> node & 1) == 0)
            continue;
        if (ns == NS_CAS)
            client_acc(&w->c, node, PARTITION, ns, key, number, quo_slice_of("value"));
        else
            client_put(&w->c, node, PARTITION, ns, key, number, quo_slice_of("value"));
        cluster_run(&w->c, 10 * TRIP_US);
    }
    return (enum quo_status)w->reply.status;
}

static const char *name_of(char out[16], uint32_t number)
{
    snprintf(out, 16, "key-%02u", (unsigned)number);
    return out;
}

static void fill(struct world *w)
{
    static const uint32_t namespaces[] = {NS_LWW, NS_CAS, NS_MIXED, NS_CRDT};
    char key[16];

    for (uint32_t i = 0; i < 4; i++)
        for (uint32_t number = 0; number < KEYS; number++)
            (void)write_to(w, 7, namespaces[i], name_of(key, number), number + 1);
}

/* Node 0 loses what it holds of a namespace between two keys. */
static void lose_at(struct world *w, uint32_t ns, const char *from, const char *to)
{
    uint8_t lo[32], hi[32];
    quo_put_u16(lo, PARTITION);
    quo_put_u32(lo + 2, ns);
    memcpy(lo + 6, from, strlen(from));
    memcpy(hi, lo, 6);
    memcpy(hi + 6, to, strlen(to));
    quo_store_memory_lose(w->c.nodes[0].store, &(struct quo_hole){
                                                   .family = QUO_FAMILY_DATA,
                                                   .lo = quo_slice(lo, 6 + strlen(from)),
                                                   .hi = quo_slice(hi, 6 + strlen(to)),
                                               });
}

TEST(what_is_lost_comes_back)
{
    static const uint32_t namespaces[] = {NS_LWW, NS_CAS, NS_MIXED, NS_CRDT};
    struct world w;

    for (uint32_t i = 0; i < 4; i++) {
        start_world(&w, i + 1);
        fill(&w);
        lose_at(&w, namespaces[i], "key-10", "key-20");
        assert_int_equal(ask(&w, 0, namespaces[i], "key-10"), QUO_CORRUPT);
        assert_int_equal(ask(&w, 0, namespaces[i], "key-19"), QUO_CORRUPT);
        assert_true(shows(&w, 0, namespaces[i], "key-09", 10));
        assert_true(shows(&w, 0, namespaces[i], "key-20", 21));
        assert_true(shows(&w, 1, namespaces[i], "key-10", 11));
        assert_false(all_equal(&w.c));
        cluster_run(&w.c, 2 * MINUTE_US);
        assert_true(shows(&w, 0, namespaces[i], "key-10", 11));
        assert_true(all_equal(&w.c));
        assert_int_equal(NODE_STAT(&w.c, 0, healed), 10);
        assert_int_equal(NODE_STAT(&w.c, 0, holes_healed), 1);
        uint32_t ready;
        assert_true(quo_server_check_trees(w.c.nodes[0].server, &ready));
        assert_int_equal(ready, PARTITIONS);
        cluster_stop(&w.c);
    }
}

/* A replica without a vote may drop any record, but that makes no delete a collected one. */
TEST(a_replica_without_a_vote_gets_its_deletes_back)
{
    struct world w;

    start_world(&w, 1);
    for (uint32_t node = 0; node < NODES; node++)
        client_acc(&w.c, node, PARTITION, NS_CAS, "key-10", 5, quo_slice(NULL, 0));
    cluster_run(&w.c, SECOND_US);
    lose_at(&w, NS_CAS, "key-10", "key-20");
    w.c.nodes[0].server->partitions[PARTITION].has_forgotten = true;
    for (int i = 0; i < 120000 && NODE_STAT(&w.c, 0, holes_healed) == 0; i++)
        cluster_run(&w.c, SECOND_US / 1000);
    /* An exchange would bring the delete too. */
    links_set(&w.c, false);
    w.c.nodes[0].server->partitions[PARTITION].has_forgotten = false;
    assert_true(shows(&w, 0, NS_CAS, "key-10", 5));
    cluster_stop(&w.c);
}

/* Its trees are made anew also if nothing of the partition is left behind it. */
TEST(a_hole_may_end_a_partition)
{
    const uint8_t lo[] = {0, PARTITION}, hi[] = {0, PARTITION + 1};
    struct world w;
    uint32_t ready;

    start_world(&w, 1);
    fill(&w);
    quo_store_memory_lose(w.c.nodes[0].store, &(struct quo_hole){
                                                  .family = QUO_FAMILY_DATA,
                                                  .lo = quo_slice(lo, sizeof lo),
                                                  .hi = quo_slice(hi, sizeof hi),
                                              });
    cluster_run(&w.c, 2 * MINUTE_US);
    assert_true(all_equal(&w.c));
    assert_true(quo_server_check_trees(w.c.nodes[0].server, &ready));
    assert_int_equal(ready, PARTITIONS);
    cluster_stop(&w.c);
}

/* The node remembers over a restart what it has not got back. */
TEST(a_restart_heals_nothing)
{
    struct world w;

    start_world(&w, 1);
    fill(&w);
    lose_at(&w, NS_LWW, "key-10", "key-20");
    cluster_run(&w.c, 30 * SECOND_US);
    node_close(&w.c.nodes[0]);
    node_open(&w.c.nodes[0]);
    cluster_run(&w.c, SECOND_US);
    assert_int_equal(ask(&w, 0, NS_LWW, "key-10"), QUO_CORRUPT);
    links_set(&w.c, true);
    cluster_run(&w.c, 2 * MINUTE_US);
    assert_true(shows(&w, 0, NS_LWW, "key-10", 11));
    cluster_stop(&w.c);
}

/* What is newer than all that was lost needs nobody else. */
TEST(a_write_makes_its_key_whole)
{
    static const uint32_t namespaces[] = {NS_LWW, NS_CAS, NS_MIXED};
    struct world w;

    for (uint32_t i = 0; i < 3; i++) {
        start_world(&w, 1);
        fill(&w);
        links_set(&w.c, false);
        lose_at(&w, namespaces[i], "key-10", "key-20");
        assert_int_equal(write_to(&w, 1, namespaces[i], "key-10", number_at(&w, 0)), QUO_CORRUPT);
        assert_int_equal(ask(&w, 0, namespaces[i], "key-10"), QUO_CORRUPT);
        cluster_run(&w.c, 6 * SECOND_US);
        uint64_t number = number_at(&w, 0);
        assert_int_equal(write_to(&w, 1, namespaces[i], "key-10", number), QUO_OK);
        assert_true(shows(&w, 0, namespaces[i], "key-10", number));
        assert_int_equal(ask(&w, 0, namespaces[i], "key-11"), QUO_CORRUPT);
        cluster_stop(&w.c);
    }
}

/* Returns whether a completed write can be missed: nodes 0 and 1 answer, and neither shows it. It
 * was on nodes 0 and 2, and node 2 cannot be reached when node 0 loses it. */
static bool misses_a_write(uint32_t ns)
{
    struct world w;
    bool missed = false;

    start_world(&w, 1);
    fill(&w);
    link_set(&w.c, 2, 0, false);
    link_set(&w.c, 2, 1, false);
    link_set(&w.c, 0, 2, false);
    link_set(&w.c, 1, 2, false);
    link_set(&w.c, 0, 1, false);
    link_set(&w.c, 1, 0, false);
    (void)write_to(&w, 5, ns, "key-10", 1000);
    lose_at(&w, ns, "key-10", "key-20");
    link_set(&w.c, 0, 1, true);
    link_set(&w.c, 1, 0, true);
    for (int i = 0; i < 10; i++) {
        missed = missed || (ask(&w, 0, ns, "key-10") == QUO_OK &&
                            !quo_version_equal(w.reply.version, version_of(1000)));
        cluster_run(&w.c, 30 * SECOND_US);
    }
    links_set(&w.c, true);
    cluster_run(&w.c, 2 * MINUTE_US);
    if (quo_mutant_planted == QUO_MUTANT_NONE)
        assert_true(shows(&w, 0, ns, "key-10", 1000));
    cluster_stop(&w.c);
    return missed;
}

TEST(no_completed_write_is_missed)
{
    assert_false(misses_a_write(NS_LWW));
    assert_false(misses_a_write(NS_CRDT));
}

TEST(without_the_rules_one_is)
{
    static const enum quo_mutant mutants[] = {QUO_MUTANT_LOST_IS_ABSENT, QUO_MUTANT_HEALED_BY_ONE};

    for (size_t i = 0; i < QUO_COUNT(mutants); i++) {
        quo_mutant_planted = mutants[i];
        assert_true(misses_a_write(NS_LWW));
        quo_mutant_planted = QUO_MUTANT_NONE;
    }
}

/* Of two proposals the others hold one each: to take either could complete it. */
TEST(what_nobody_can_tell_is_settled_by_a_proxy)
{
    struct world w;

    start_world(&w, 1);
    fill(&w);
    links_set(&w.c, false);
    (void)write_to(&w, 2, NS_CAS, "key-10", 1000);
    (void)write_to(&w, 4, NS_CAS, "key-10", 2000);
    lose_at(&w, NS_CAS, "key-10", "key-11");
    link_set(&w.c, 0, 1, true);
    link_set(&w.c, 0, 2, true);
    cluster_run(&w.c, 2 * MINUTE_US);
    assert_true(w.c.mends > 0);
    assert_string_equal(w.c.last_mend, "key-10");
    assert_int_equal(ask(&w, 0, NS_CAS, "key-10"), QUO_CORRUPT);
    /* As the proxy would. */
    uint64_t number = number_at(&w, 0);
    (void)write_to(&w, 6, NS_CAS, "key-10", number);
    cluster_run(&w.c, 10 * SECOND_US);
    assert_true(shows(&w, 0, NS_CAS, "key-10", number));
    cluster_stop(&w.c);
}

/* Nobody knows what was promised; it was not above the clock by more than clocks may differ. */
TEST(lost_promises_are_kept)
{
    struct world w;

    start_world(&w, 1);
    fill(&w);
    uint64_t promised = number_at(&w, 4000);
    client_prep(&w.c, 0, PARTITION, NS_CAS, "key-10", promised);
    cluster_run(&w.c, SECOND_US);
    assert_int_equal(w.reply.status, QUO_OK);
    uint8_t lo[] = {0, PARTITION}, hi[] = {0, PARTITION + 1};
    quo_store_memory_lose(w.c.nodes[0].store, &(struct quo_hole){
                                                  .family = QUO_FAMILY_PROMISE,
                                                  .lo = quo_slice(lo, 2),
                                                  .hi = quo_slice(hi, 2),
                                              });
    cluster_run(&w.c, 2 * MINUTE_US);
    assert_int_equal(NODE_STAT(&w.c, 0, holes_healed), 1);
    assert_int_equal(write_to(&w, 1, NS_CAS, "key-10", promised - 1), QUO_NACK);
    assert_int_equal(write_to(&w, 1, NS_CAS, "key-10", number_at(&w, 0)), QUO_OK);
    cluster_stop(&w.c);
}

/* Where all promise, nobody can decide without the one that has lost the key: it helps itself. */
TEST(what_all_promise_needs_no_proxy)
{
    struct quo_namespace ns = {.kind = QUO_KIND_CAS, .n = 3, .rs = 2, .ws = 2};
    const struct quo_heal_votes votes = {.newest = version_of(1000), .holders = 1};

    assert_int_equal(quo_heal_choose_action(&ns, &votes), QUO_HEAL_SETTLE);
    ns.rs = 3;
    assert_int_equal(quo_heal_choose_action(&ns, &votes), QUO_HEAL_TAKE);
}

/* What a key that is whole again has promised since, no copy takes back. */
TEST(a_promise_since_is_kept)
{
    const struct quo_version below = version_of(100);
    struct quo_replica_view view = {.version = version_of(200), .promised = version_of(400)};
    const struct quo_replica_incoming copy = {
        .version = version_of(300), .record_size = 10, .promises = true};

    assert_int_equal(quo_replica_judge_heal_write(&view, &copy, false, below).status,
                     QUO_SUPERSEDED);
    view.promised = view.version;
    assert_true(quo_replica_judge_heal_write(&view, &copy, false, below).write);
    /* Nobody else can tell what came of one that may be from before the damage. */
    view = (struct quo_replica_view){.version = version_of(50), .promised = version_of(400)};
    assert_true(quo_replica_judge_heal_write(&view, &copy, false, below).write);
}

static enum quo_status says_to_movers(const struct world *w)
{
    uint8_t items[QUO_MOVING_BYTES_MAX];
    struct quo_msg_moving answer;

    quo_server_build_moves_report(w->c.nodes[0].server, 0, items, &answer);
    return (enum quo_status)answer.status;
}

/* It gets nothing back while the partition moves, and the move would wait for that. */
TEST(no_partition_moves_before_it_is_healed)
{
    struct world w;

    start_world(&w, 1);
    fill(&w);
    assert_int_equal(says_to_movers(&w), QUO_OK);
    lose_at(&w, NS_CAS, "key-10", "key-20");
    assert_int_equal(says_to_movers(&w), QUO_BUSY);
    cluster_run(&w.c, 2 * MINUTE_US);
    assert_int_equal(says_to_movers(&w), QUO_OK);
    cluster_stop(&w.c);
}

/* Of a block with keys of several partitions one is emptied, for a move. */
TEST(what_is_emptied_is_whole)
{
    const uint8_t lo[] = {0, PARTITION - 1}, hi[] = {0, PARTITION + 2};
    struct world w;

    start_world(&w, 1);
    quo_store_memory_lose(w.c.nodes[0].store, &(struct quo_hole){
                                                  .family = QUO_FAMILY_DATA,
                                                  .lo = quo_slice(lo, sizeof lo),
                                                  .hi = quo_slice(hi, sizeof hi),
                                              });
    struct quo_server *server = w.c.nodes[0].server;
    assert_int_equal(ask(&w, 0, NS_CAS, "key"), QUO_CORRUPT);
    quo_holes_forget_partition(server, PARTITION);
    assert_int_equal(ask(&w, 0, NS_CAS, "key"), QUO_OK);
    assert_true(quo_holes_has_any_in_partition(server, PARTITION - 1));
    assert_true(quo_holes_has_any_in_partition(server, PARTITION + 1));
    assert_int_equal(NODE_STAT(&w.c, 0, holes_healed), 0);
    quo_holes_forget_partition(server, PARTITION - 1);
    quo_holes_forget_partition(server, PARTITION + 1);
    assert_int_equal(NODE_STAT(&w.c, 0, holes_healed), 1);
    cluster_stop(&w.c);
}
