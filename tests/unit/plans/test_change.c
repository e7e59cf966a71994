/* From what an operator wants to the map that a plan begins with. */
#include "api/shared/map/machines.h"
#include "api/shared/map/zone_loss.h"
#include "proxy/cluster/inquiry.h"
#include "proxy/cluster/rules/plan.h"
#include "quorate/own_namespace.h"
#include "tests/support/small_map.h"
#include "tests/support/test.h"

static struct quo_map map, next;
static struct quo_plan_spec spec;
static struct quo_plan_size size;
static bool up[QUO_NODES_MAX];
static char why[400];

static int setup(void **state)
{
    (void)state;
    memset(&map, 0, sizeof map);
    memset(&next, 0, sizeof next);
    memset(&spec, 0, sizeof spec);
    memset(up, 1, sizeof up);
    small_map_begin(&map, 3, 64, 101);
    small_map_add_namespace(&map, 1, "default", 3);
    quo_map_place(&map);
    return 0;
}

AROUND_EACH_TEST(setup, NULL);

static struct quo_plan_change *want(enum quo_plan_change_type type, const char *name)
{
    struct quo_plan_change *change = &spec.changes[spec.count++];

    change->type = type;
    snprintf(change->name, sizeof change->name, "%s", name);
    change->node = (struct quo_node_info){
        .replica = 200 + spec.count, .name = "node-4", .host = "10.0.0.1", .port = 7004};
    return change;
}

static enum quo_plan_fault start(void)
{
    return quo_plan_start(&map, &spec, &next, why, sizeof why);
}

TEST(a_proxy_is_listed_at_once_unless_its_name_is_taken_or_the_map_is_full)
{
    want(QUO_PLAN_ADD_PROXY, "east");
    assert_int_equal(start(), QUO_PLAN_FINE);
    assert_true(next.epoch == 4 && next.plan.id == 0 && next.proxy_count == 1);
    assert_string_equal(next.proxies[0].name, "east");
    assert_string_equal(next.proxies[0].host, "10.0.0.1");
    assert_int_equal(next.proxies[0].port, 7004);
    quo_map_copy(&map, &next);
    assert_int_equal(start(), QUO_PLAN_INVALID);
    assert_non_null(strstr(why, "name is that of an earlier proxy"));
    map.proxy_count = QUO_PROXIES_MAX;
    assert_int_equal(start(), QUO_PLAN_INVALID);
    assert_non_null(strstr(why, "cannot list more than 64 proxies"));
}

TEST(a_replacement_moves_what_the_old_node_had)
{
    want(QUO_PLAN_REPLACE, "node-2");
    assert_int_equal(start(), QUO_PLAN_FINE);
    assert_int_equal(next.epoch, 4);
    assert_int_equal(next.plan.id, 4);
    assert_true(next.nodes[1].leaving);
    assert_int_equal(next.nodes[3].seat, 102);
    up[1] = false;
    assert_int_equal(quo_plan_count_and_check_moves(&next, up, &size, why, sizeof why),
                     QUO_PLAN_FINE);
    assert_int_equal(size.moving, 64);
    assert_int_equal(size.gets[3], 64);
    assert_int_equal(size.gives[1], 64);
    assert_int_equal(size.fewest, 2);
}

static void add_others(uint32_t all)
{
    while (map.node_count < all) {
        char name[20];
        snprintf(name, sizeof name, "other-%u", (unsigned)map.node_count);
        small_map_add_node(&map, 101 + map.node_count, name);
    }
}

/* Hashing gives eight nodes uneven shares of 64 partitions. */
TEST(only_who_changes_shares_moves_others)
{
    add_others(8);
    quo_map_place(&map);
    for (uint32_t weight = 0; weight <= 200; weight += 100) {
        uint32_t given = 0;
        spec.count = 0;
        want(QUO_PLAN_REPLACE, "node-2")->node.weight = weight;
        assert_int_equal(start(), QUO_PLAN_FINE);
        assert_int_equal(quo_plan_count_and_check_moves(&next, up, &size, why, sizeof why),
                         QUO_PLAN_FINE);
        for (uint32_t i = 0; i < 8; i++)
            given += i == 1 ? 0 : size.gives[i];
        assert_true(weight == 200 ? given > 0 : given == 0);
    }
}

static enum quo_plan_fault ask_again(enum quo_plan_change_type type, const char *name)
{
    static struct quo_map joined;

    spec = (struct quo_plan_spec){0};
    want(type, name)->weight = 200;
    return quo_plan_start(&next, &spec, &joined, why, sizeof why);
}

#define GB UINT64_C(1000000000)

/* Nodes of which each holds 64 partitions, and 64 GB. */
static enum quo_plan_fault come_with(struct quo_plan_disk disk)
{
    struct quo_plan_disk disks[4] = {{.held = 64 * GB}, {.held = 64 * GB}, {.held = 64 * GB}, disk};

    assert_int_equal(quo_plan_count_and_check_moves(&next, up, &size, why, sizeof why),
                     QUO_PLAN_FINE);
    assert_int_equal(size.gets[3], 48);
    return quo_plan_check_disk_space(&next, &size, disks, why, sizeof why);
}

static void remove_node(const char *name, uint64_t wall_ms)
{
    quo_map_copy(&next, &map);
    for (uint32_t i = 0; i < next.node_count; i++) {
        if (strcmp(next.nodes[i].name, name) == 0)
            next.nodes[i] = next.nodes[--next.node_count];
    }
    quo_plan_record_removed_nodes(&map, &next, wall_ms);
}

static void name_zones(const char *const zones[3])
{
    for (uint32_t i = 0; i < 3; i++)
        snprintf(map.nodes[i].zone, sizeof map.nodes[i].zone, "%s", zones[i]);
}

static void want_zone(const char *node, const char *zone)
{
    struct quo_plan_change *change = want(QUO_PLAN_NAME_ZONE, node);

    snprintf(change->node.zone, sizeof change->node.zone, "%s", zone);
}

TEST(who_has_left_is_remembered_with_its_zone)
{
    name_zones((const char *[]){"a", "b", "c"});
    quo_map_copy(&next, &map);
    next.node_count = 2;
    quo_plan_record_removed_nodes(&map, &next, 1000);
    assert_string_equal(next.removed[0].name, "node-3");
    assert_string_equal(next.removed[0].zone, "c");
}

/* Nothing else moves, and a cancelled plan leaves nobody without a zone. */
TEST(a_replacement_comes_to_the_same_zone)
{
    name_zones((const char *[]){"a", "b", "c"});
    want(QUO_PLAN_REPLACE, "node-2");
    assert_int_equal(start(), QUO_PLAN_FINE);
    assert_string_equal(next.nodes[3].zone, "b");
    assert_int_equal(quo_plan_count_and_check_moves(&next, up, &size, why, sizeof why),
                     QUO_PLAN_FINE);
    assert_int_equal(size.gets[3], 64);
    snprintf(spec.changes[0].node.zone, 2, "d");
    assert_int_equal(start(), QUO_PLAN_FINE);
    assert_string_equal(next.nodes[3].zone, "d");
}

TEST(all_nodes_have_a_zone_or_none)
{
    want_zone("node-1", "a");
    assert_int_equal(start(), QUO_PLAN_INVALID);
    assert_non_null(strstr(why, "node-2 would have no zone"));
    spec = (struct quo_plan_spec){0};
    name_zones((const char *[]){"a", "b", "c"});
    want(QUO_PLAN_ADD, "");
    assert_int_equal(start(), QUO_PLAN_INVALID);
    assert_string_equal(why, "The cluster has zones. Say in which one node-4 is: quorate add "
                             "node-4=HOST:PORT,zone=a");
    snprintf(spec.changes[0].node.zone, 2, "b");
    assert_int_equal(start(), QUO_PLAN_FINE);
}

TEST(a_cluster_is_told_its_zones)
{
    add_others(6);
    quo_map_place(&map);
    for (uint32_t i = 0; i < 6; i++)
        want_zone(map.nodes[i].name, (const char *[]){"a", "b", "c"}[i % 3]);
    assert_int_equal(start(), QUO_PLAN_FINE);
    assert_string_equal(next.nodes[4].zone, "b");
    assert_true(quo_map_find_worst_zone_loss(&next, false, NULL).without_quorum > 0);
    assert_int_equal(quo_map_find_worst_zone_loss(&next, true, NULL).without_quorum, 0);
    assert_int_equal(quo_map_find_worst_zone_loss(&next, true, NULL).losing_writes, 0);
    assert_int_equal(quo_plan_count_and_check_moves(&next, up, &size, why, sizeof why),
                     QUO_PLAN_FINE);
    assert_int_equal(size.holds[0] + size.holds[3], 64);
    /* The same once more joins the plan. */
    memcpy(&map, &next, sizeof map);
    assert_int_equal(start(), QUO_PLAN_FINE);
    assert_int_equal(next.epoch, map.epoch);
    snprintf(spec.changes[0].node.zone, 2, "b");
    assert_int_equal(start(), QUO_PLAN_BUSY);
}

/* Namespaces keep their replicas, and nothing is copied. */
TEST(more_replicas_cost_nothing)
{
    add_others(6);
    quo_map_place(&map);
    spec.replicas = 5;
    assert_int_equal(start(), QUO_PLAN_FINE);
    assert_int_equal(next.replicas, 3);
    assert_int_equal(next.plan.replicas, 5);
    up[4] = false;
    assert_int_equal(quo_plan_count_and_check_moves(&next, up, &size, why, sizeof why),
                     QUO_PLAN_FINE);
    assert_int_equal(size.moving, 64);
    assert_int_equal(size.fewest, 2);
    for (uint32_t i = 0; i < 6; i++) {
        assert_true(size.gets[i] > 0);
        assert_int_equal(size.gives[i], 0);
        assert_int_equal(size.copies[i], 0);
    }
    /* The same command once more joins the plan; another one does not. */
    quo_map_copy(&map, &next);
    assert_int_equal(start(), QUO_PLAN_FINE);
    assert_int_equal(next.epoch, map.epoch);
    spec.replicas = 4;
    assert_int_equal(start(), QUO_PLAN_BUSY);
}

TEST(replicas_need_as_many_nodes)
{
    spec.replicas = 5;
    assert_int_equal(start(), QUO_PLAN_TOO_FEW);
    assert_string_equal(why, "5 replicas need 5 nodes, and there are 3.");
    add_others(5);
    quo_map_place(&map);
    want(QUO_PLAN_REMOVE, "node-2");
    assert_int_equal(start(), QUO_PLAN_TOO_FEW);
    spec.count = 0;
    assert_int_equal(start(), QUO_PLAN_FINE);
}

/* As a cluster that began with three, and has five by now. */
static void raise_replicas(void)
{
    add_others(5);
    map.replicas = 5;
    quo_map_place(&map);
    small_map_add_namespace(&map, 9, QUO_CLUSTER_NAMESPACE, 3);
}

TEST(no_namespace_loses_replicas)
{
    raise_replicas();
    spec.replicas = 2;
    assert_int_equal(start(), QUO_PLAN_INVALID);
    assert_non_null(
        strstr(why, "fewer replicas than it began with, or than a namespace has grown to, here 3"));
    small_map_add_namespace(&map, 2, "shop", 5);
    spec.replicas = 3;
    assert_int_equal(start(), QUO_PLAN_INVALID);
    assert_non_null(strstr(why, "Namespace shop has 5 replicas."));
    map.namespace_count--;
    assert_int_equal(start(), QUO_PLAN_FINE);
    assert_int_equal(next.replicas, 3);
    assert_int_equal(quo_plan_count_and_check_moves(&next, up, &size, why, sizeof why),
                     QUO_PLAN_FINE);
    assert_int_equal(size.moving, 64);
    assert_int_equal(size.fewest, 3);
    spec.replicas = 0;
    want(QUO_PLAN_REMOVE, "node-1");
    assert_int_equal(start(), QUO_PLAN_TOO_FEW);
    assert_non_null(strstr(why, "No namespace needs so many: quorate replicas 4"));
    spec.count = 0;
    spec.replicas = 3;
    assert_int_equal(start(), QUO_PLAN_FINE);
    /* Stopped at once it leaves all as it was; later what every partition has. */
    quo_map_copy(&map, &next);
    assert_true(quo_plan_cancel(&map, map.plan.id, &next));
    assert_int_equal(next.replicas, 5);
    map.entries[7].n = 3;
    assert_true(quo_plan_cancel(&map, map.plan.id, &next));
    assert_int_equal(next.replicas, 3);
}

TEST(a_dead_disk_is_replaced_at_its_own_address)
{
    want(QUO_PLAN_REPLACE, "node-2")->node.port = map.nodes[1].port;
    assert_int_equal(start(), QUO_PLAN_FINE);
}

/* Another one has taken its place, and the seat that goes by its id. */
TEST(who_was_replaced_may_come_back)
{
    map.nodes[1].replica = 150;
    map.nodes[1].seat = 102;
    want(QUO_PLAN_ADD, "")->node.replica = 102;
    assert_int_equal(start(), QUO_PLAN_FINE);
    assert_int_not_equal(next.nodes[3].seat, 0);
    assert_int_not_equal(next.nodes[3].seat, 102);
}

TEST(what_cannot_be_is_refused_and_says_why)
{
    want(QUO_PLAN_REMOVE, "node-1");
    assert_int_equal(start(), QUO_PLAN_TOO_FEW);
    spec.count = 0;
    want(QUO_PLAN_REMOVE, "node-9");
    assert_int_equal(start(), QUO_PLAN_NO_NODE);
    assert_non_null(strstr(why, "node-9"));
    spec.count = 0;
    snprintf(want(QUO_PLAN_ADD, "")->node.name, QUO_NAME_MAX, "node-1");
    assert_int_equal(start(), QUO_PLAN_INVALID);
    spec.count = 0;
    want(QUO_PLAN_ADD, "")->node.port = map.nodes[0].port;
    assert_int_equal(start(), QUO_PLAN_INVALID);
    spec.count = 0;
    want(QUO_PLAN_ADD, "")->node = map.nodes[0];
    assert_int_equal(start(), QUO_PLAN_INVALID);
    assert_non_null(strstr(why, "is in the cluster already, as node-1."));
    map.plan.id = 3;
    assert_int_equal(start(), QUO_PLAN_BUSY);
}

/* The same command once more, after Ctrl-C. */
TEST(the_same_spec_joins_its_plan)
{
    static struct quo_map joined;

    want(QUO_PLAN_REPLACE, "node-2");
    assert_int_equal(start(), QUO_PLAN_FINE);
    spec.changes[0].node.replica = 0; /* it was not asked yet */
    assert_int_equal(quo_plan_start(&next, &spec, &joined, why, sizeof why), QUO_PLAN_FINE);
    assert_int_equal(joined.epoch, next.epoch);
    assert_int_equal(joined.plan.id, next.plan.id);
    spec.destroyed = true;
    assert_int_equal(quo_plan_start(&next, &spec, &joined, why, sizeof why), QUO_PLAN_FINE);
    assert_int_equal(joined.epoch, next.epoch + 1);
    assert_int_equal(joined.plan.id, next.plan.id);
    assert_true(joined.plan.destroyed);
    spec.accept_loss = true;
    assert_int_equal(quo_plan_start(&next, &spec, &joined, why, sizeof why), QUO_PLAN_BUSY);
    spec = (struct quo_plan_spec){0};
    want(QUO_PLAN_REPLACE, "node-1");
    assert_int_equal(quo_plan_start(&next, &spec, &joined, why, sizeof why), QUO_PLAN_BUSY);
    spec = (struct quo_plan_spec){0};
    want(QUO_PLAN_REPLACE, "node-2")->node.replica = 999;
    assert_int_equal(quo_plan_start(&next, &spec, &joined, why, sizeof why), QUO_PLAN_BUSY);
}

/* A client that is told that a plan does what it asked for stops asking. */
/* Makes the plan in `next` the running one, and asks for the replacement of a node that is down. */
static enum quo_plan_fault amend(const char *name)
{
    quo_map_copy(&map, &next);
    spec = (struct quo_plan_spec){.may_amend = true};
    want(QUO_PLAN_REPLACE, name)->node =
        (struct quo_node_info){.replica = 300, .name = "heir", .host = "10.0.0.1", .port = 7005};
    return start();
}

TEST(an_amendment_keeps_what_the_plan_was_to_do)
{
    want(QUO_PLAN_ADD, "");
    assert_int_equal(start(), QUO_PLAN_FINE);
    assert_int_equal(amend("node-2"), QUO_PLAN_FINE);
    assert_int_equal(next.plan.id, map.plan.id);
    assert_int_equal(next.epoch, map.epoch + 1);
    assert_int_equal(quo_plan_count_and_check_moves(&next, up, &size, why, sizeof why),
                     QUO_PLAN_FINE);
    assert_int_equal(size.holds[1], 0);
    assert_in_range(size.holds[3], 46, 50);
    assert_in_range(size.holds[4], 46, 50);
    assert_int_equal(amend("node-2"), QUO_PLAN_FINE);
    assert_int_equal(next.epoch, map.epoch);
}

TEST(an_amended_replacement_moves_nothing_else)
{
    add_others(8);
    quo_map_place(&map);
    want(QUO_PLAN_REPLACE, "node-2");
    assert_int_equal(start(), QUO_PLAN_FINE);
    assert_int_equal(amend("node-4"), QUO_PLAN_FINE);
    assert_int_equal(quo_plan_count_and_check_moves(&next, up, &size, why, sizeof why),
                     QUO_PLAN_FINE);
    assert_int_equal(size.holds[8], 0);
    assert_int_equal(size.gets[9], size.gives[1]);
    assert_int_equal(size.moving, size.gives[1]);
}

TEST(an_amendment_extends_no_promise_and_a_loss_takes_a_new_plan)
{
    spec.destroyed = true;
    want(QUO_PLAN_REPLACE, "node-2");
    assert_int_equal(start(), QUO_PLAN_FINE);
    assert_int_equal(amend("node-3"), QUO_PLAN_FINE);
    assert_false(next.plan.destroyed);
    spec.accept_loss = true;
    assert_int_equal(start(), QUO_PLAN_FINE);
    assert_int_equal(next.cancelled, map.plan.id);
    assert_int_equal(next.plan.id, next.epoch);
    assert_true(!next.nodes[1].leaving && next.nodes[2].leaving);
}

TEST(a_spec_joins_no_plan_that_does_something_else)
{
    want(QUO_PLAN_REPLACE, "node-1");
    snprintf(want(QUO_PLAN_REPLACE, "node-2")->node.name, QUO_NAME_MAX, "node-5");
    spec.changes[1].node.port = 7005;
    assert_int_equal(start(), QUO_PLAN_FINE);
    assert_int_equal(ask_again(QUO_PLAN_REPLACE, "node-1"), QUO_PLAN_FINE);
    assert_int_equal(ask_again(QUO_PLAN_REPLACE, "node-2"), QUO_PLAN_BUSY);
    assert_int_equal(ask_again(QUO_PLAN_REMOVE, "node-2"), QUO_PLAN_FINE);
    assert_int_equal(ask_again(QUO_PLAN_REMOVE, "node-3"), QUO_PLAN_BUSY);
    assert_int_equal(ask_again(QUO_PLAN_REMOVE, "node-9"), QUO_PLAN_NO_NODE);
    assert_int_equal(ask_again(QUO_PLAN_WEIGH, "node-3"), QUO_PLAN_BUSY);
    spec = (struct quo_plan_spec){0};
    want(QUO_PLAN_WEIGH, "node-3")->weight = 200;
    assert_int_equal(start(), QUO_PLAN_FINE);
    assert_int_equal(ask_again(QUO_PLAN_WEIGH, "node-3"), QUO_PLAN_FINE);
    assert_int_equal(ask_again(QUO_PLAN_ADD, ""), QUO_PLAN_BUSY);
}

/* The plan goes on, perhaps, but what it brings to this node has come. */
TEST(a_node_that_has_all_is_not_added_once_more)
{
    want(QUO_PLAN_ADD, "");
    assert_int_equal(start(), QUO_PLAN_FINE);
    assert_int_equal(ask_again(QUO_PLAN_ADD, ""), QUO_PLAN_FINE);
    for (uint32_t i = 0; i < next.partition_count; i++) {
        struct quo_entry target;
        quo_map_get_target_entry(&next, i, &target);
        next.entries[i] = target;
    }
    assert_int_equal(ask_again(QUO_PLAN_ADD, ""), QUO_PLAN_BUSY);
}

TEST(a_node_gets_no_more_than_its_disk_has_room_for)
{
    struct quo_plan_disk disks[4] = {[3] = {.room = 0}};

    want(QUO_PLAN_ADD, "");
    assert_int_equal(start(), QUO_PLAN_FINE);
    assert_int_equal(come_with((struct quo_plan_disk){.room = 53 * GB, .held = UINT64_MAX}),
                     QUO_PLAN_FINE);
    assert_int_equal(come_with((struct quo_plan_disk){.room = 52 * GB, .held = UINT64_MAX}),
                     QUO_PLAN_NO_ROOM);
    assert_string_equal(why,
                        "node-4 has room for 52.0 GB on its disk, and needs 52.8 GB for the 48 "
                        "partitions that it would get.");
    /* It deletes what it holds first. */
    assert_int_equal(come_with((struct quo_plan_disk){.room = 42 * GB, .held = 11 * GB}),
                     QUO_PLAN_FINE);
    assert_int_equal(come_with((struct quo_plan_disk){.room = UINT64_MAX, .held = 0}),
                     QUO_PLAN_FINE);
    for (int i = 0; i < 3; i++) /* earlier releases say nothing */
        disks[i].held = UINT64_MAX;
    assert_int_equal(quo_plan_check_disk_space(&next, &size, disks, why, sizeof why),
                     QUO_PLAN_FINE);
}

/* Each node has 64 GB as before, but one partition has all of it except 6.3 GB. */
static enum quo_plan_fault come_beside_huge(bool does_it_move, uint64_t room)
{
    struct quo_plan_disk disks[4] = {[3] = {.room = room}};
    struct quo_entry target;
    uint32_t partition = 0;

    for (;; partition++) {
        quo_map_get_target_entry(&next, partition, &target);
        if (quo_entry_same_replicas(&target, &next.entries[partition]) != does_it_move)
            break;
    }
    for (int i = 0; i < 3; i++)
        disks[i] = (struct quo_plan_disk){
            .held = 64 * GB,
            .largest = {(577 * GB / 10) << 16 | partition, GB / 10 << 16 | (partition + 1)}};
    assert_int_equal(quo_plan_count_and_check_moves(&next, up, &size, why, sizeof why),
                     QUO_PLAN_FINE);
    return quo_plan_check_disk_space(&next, &size, disks, why, sizeof why);
}

TEST(a_huge_partition_counts_at_its_size_and_only_if_it_moves)
{
    want(QUO_PLAN_ADD, "");
    assert_int_equal(start(), QUO_PLAN_FINE);
    assert_int_equal(come_beside_huge(true, 60 * GB), QUO_PLAN_NO_ROOM);
    assert_non_null(strstr(why, "needs 68.6 GB"));
    assert_int_equal(come_beside_huge(true, 69 * GB), QUO_PLAN_FINE);
    assert_int_equal(come_beside_huge(false, 6 * GB), QUO_PLAN_FINE);
    assert_int_equal(come_beside_huge(false, 5 * GB), QUO_PLAN_NO_ROOM);
}

TEST(a_node_that_was_removed_is_told_from_one_that_never_was)
{
    remove_node("node-2", 1767225600999);
    want(QUO_PLAN_REMOVE, "node-2");
    assert_int_equal(quo_plan_start(&next, &spec, &map, why, sizeof why), QUO_PLAN_NO_NODE);
    assert_string_equal(why, "The cluster has no node node-2: it was removed at "
                             "2026-01-01T00:00:00Z.");
    snprintf(spec.changes[0].name, sizeof spec.changes[0].name, "node-9");
    assert_int_equal(quo_plan_start(&next, &spec, &map, why, sizeof why), QUO_PLAN_NO_NODE);
    assert_string_equal(why, "The cluster has no node node-9.");
}

TEST(the_last_nodes_that_were_removed_are_kept_once_each)
{
    for (uint32_t i = 0; i < QUO_REMOVED_MAX; i++) {
        struct quo_removed_node *old = &map.removed[map.removed_count++];
        snprintf(old->name, sizeof old->name, "old-%u", (unsigned)i);
    }
    remove_node("node-2", 5000);
    assert_int_equal(next.removed_count, QUO_REMOVED_MAX);
    assert_string_equal(next.removed[0].name, "old-1");
    assert_string_equal(next.removed[QUO_REMOVED_MAX - 1].name, "node-2");
    /* It has come back, and leaves again. */
    quo_map_copy(&map, &next);
    small_map_add_node(&map, 150, "node-2");
    remove_node("node-2", 9000);
    assert_int_equal(next.removed_count, QUO_REMOVED_MAX);
    assert_string_equal(next.removed[0].name, "old-1");
    assert_string_equal(next.removed[QUO_REMOVED_MAX - 2].name, "old-31");
    assert_int_equal(next.removed[QUO_REMOVED_MAX - 1].time_s, 9);
}

/* Nodes take their partitions side by side, so the one that gets most decides. */
TEST(a_plan_takes_as_long_as_its_busiest_node)
{
    struct quo_sample sample = {.count = 2, .bytes = 2 * QUO_MEND_RATE / 8};

    memset(&size, 0, sizeof size);
    quo_sample_estimate_plan_size(&sample, 3, &size);
    const uint64_t least = size.seconds;
    size.gets[0] = size.copies[0] = 16;
    size.gets[2] = size.copies[2] = 80;
    quo_sample_estimate_plan_size(&sample, 3, &size);
    assert_int_equal(size.bytes, 96 * (QUO_MEND_RATE / 8));
    assert_int_equal(size.seconds, least + 10);
    size.each = QUO_MEND_RATE / 4; /* nodes have more than the sample shows */
    quo_sample_estimate_plan_size(&sample, 3, &size);
    assert_int_equal(size.seconds, least + 20);
    size.each = 0;
    /* However small they are, it takes only so many in a second. */
    sample.bytes = 2;
    size.gets[2] = size.copies[2] = 5 * QUO_MOVES_NODE_MAX;
    quo_sample_estimate_plan_size(&sample, 3, &size);
    assert_int_equal(size.seconds, least + 5);
}

/* Of the most partitions that there can be, with the most replicas. */
TEST(too_much_at_once_is_refused)
{
    map.replicas = QUO_REPLICAS_MAX;
    map.partition_count = QUO_PARTITIONS_MAX;
    add_others(200);
    for (uint32_t i = 0; i < map.partition_count; i++) {
        map.entries[i] = (struct quo_entry){.epoch = 1, .state = QUO_ENTRY_NORMAL, .n = 7};
        for (uint32_t place = 0; place < map.replicas; place++)
            map.entries[i].replicas[place] = 101 + (i + place * 29) % map.node_count;
    }
    want(QUO_PLAN_WEIGH, "node-1")->weight = 200;
    assert_int_equal(start(), QUO_PLAN_FINE);
    for (uint32_t i = 3; i < 33; i++) {
        char name[16];
        snprintf(name, sizeof name, "other-%u", (unsigned)i);
        want(QUO_PLAN_WEIGH, name)->weight = 10000;
    }
    assert_int_equal(start(), QUO_PLAN_INVALID);
    assert_non_null(strstr(why, "change fewer nodes at once"));
}

TEST(without_a_quorum_the_missing_are_named)
{
    want(QUO_PLAN_REPLACE, "node-2");
    assert_int_equal(start(), QUO_PLAN_FINE);
    up[1] = up[2] = false;
    assert_int_equal(quo_plan_count_and_check_moves(&next, up, &size, why, sizeof why),
                     QUO_PLAN_NO_QUORUM);
    assert_non_null(strstr(why, "node-2 node-3."));
    next.plan.accept_loss = true;
    assert_int_equal(quo_plan_count_and_check_moves(&next, up, &size, why, sizeof why),
                     QUO_PLAN_FINE);
}

TEST(stopped_at_once_it_leaves_the_nodes_as_they_were)
{
    static struct quo_map stopped;

    want(QUO_PLAN_REPLACE, "node-2");
    assert_int_equal(start(), QUO_PLAN_FINE);
    assert_false(quo_plan_cancel(&next, 9, &stopped));
    assert_true(quo_plan_cancel(&next, 4, &stopped));
    assert_int_equal(stopped.plan.id, 0);
    assert_int_equal(stopped.cancelled, 4);
    assert_int_equal(stopped.epoch, 5);
    assert_false(stopped.nodes[1].leaving);
    assert_true(stopped.nodes[3].leaving);
    assert_int_equal(quo_map_check(&stopped, why, sizeof why), QUO_OK);
}

TEST(a_cancelled_replacement_can_begin_again_with_the_same_node)
{
    want(QUO_PLAN_REPLACE, "node-2");
    assert_int_equal(start(), QUO_PLAN_FINE);
    assert_true(quo_plan_cancel(&next, 4, &map));
    assert_int_equal(start(), QUO_PLAN_FINE);
    assert_int_equal(next.node_count, 4);
    assert_true(next.nodes[1].leaving);
    assert_false(next.nodes[3].leaving);
    assert_int_equal(quo_plan_count_and_check_moves(&next, up, &size, why, sizeof why),
                     QUO_PLAN_FINE);
    assert_int_equal(size.gets[3], 64);

    snprintf(spec.changes[0].node.name, QUO_NAME_MAX, "node-5");
    assert_int_equal(start(), QUO_PLAN_INVALID);
}

TEST(a_node_with_data_cannot_leave_and_come_in_one_plan)
{
    want(QUO_PLAN_REMOVE, "node-1");
    want(QUO_PLAN_ADD, "")->node = map.nodes[0];
    assert_int_equal(start(), QUO_PLAN_INVALID);
}

TEST(a_replacement_that_is_cancelled_halfway_gives_both_nodes_a_seat)
{
    for (uint64_t seat = 0; seat <= 77; seat += 77) {
        setup(NULL);
        map.nodes[0].seat = 55;
        map.nodes[1].seat = seat;
        want(QUO_PLAN_REPLACE, "node-2");
        assert_int_equal(start(), QUO_PLAN_FINE);
        assert_true(quo_plan_cancel(&next, 4, &map));
        assert_int_equal(map.nodes[1].seat, seat);
        next.entries[0].replicas[0] = next.nodes[3].replica;
        assert_true(quo_plan_cancel(&next, 4, &map));
        assert_int_equal(quo_map_check(&map, why, sizeof why), QUO_OK);
        assert_int_equal(map.nodes[0].seat, 55);
    }
}

TEST(a_cancel_is_refused_only_if_two_nodes_with_partitions_would_share_an_address)
{
    for (int choice = 0; choice < 8; choice++) {
        const bool same_host = choice & 1, same_port = choice & 2, has_moved = choice & 4;
        setup(NULL);
        struct quo_node_info *new = &want(QUO_PLAN_REPLACE, "node-2")->node;
        snprintf(new->host, sizeof new->host, "%s", same_host ? map.nodes[1].host : "elsewhere");
        new->port = same_port ? map.nodes[1].port : 9;
        assert_int_equal(start(), QUO_PLAN_FINE);
        if (has_moved)
            next.entries[0].replicas[0] = new->replica;
        assert_true(quo_plan_cancel(&next, 4, &map));
        assert_int_equal(quo_plan_check_cancel(&map, why, sizeof why),
                         same_host && same_port && has_moved ? QUO_PLAN_MUST_FINISH
                                                             : QUO_PLAN_FINE);
    }
}

/* Gives each node a machine of its own, and asks for one more node on the first machine. */
static struct quo_plan_change *want_second_node_on_machine(enum quo_plan_change_type type)
{
    setup(NULL);
    for (uint32_t i = 0; i < map.node_count; i++)
        snprintf(map.nodes[i].host, sizeof map.nodes[i].host, "10.0.0.%u", i + 1);
    return want(type, "node-2");
}

TEST(two_replicas_get_onto_one_machine_only_with_zones)
{
    want_second_node_on_machine(QUO_PLAN_ADD);
    assert_int_equal(start(), QUO_PLAN_INVALID);
    assert_non_null(strstr(why, "node-1 and node-4 would keep copies of the same keys on one "
                                "machine, 10.0.0.1. First make each machine a zone"));
    for (uint32_t i = 0; i < map.node_count; i++)
        map.nodes[i].zone[0] = (char)('a' + i);
    spec.changes[0].node.zone[0] = 'a';
    assert_int_equal(start(), QUO_PLAN_FINE);
    want_second_node_on_machine(QUO_PLAN_REPLACE);
    assert_int_equal(start(), QUO_PLAN_INVALID);
}

TEST(a_shared_machine_stops_no_recovery_and_no_cluster_that_has_one)
{
    want_second_node_on_machine(QUO_PLAN_REPLACE);
    spec.may_amend = true; /* The old node is silent. */
    assert_int_equal(start(), QUO_PLAN_FINE);
    snprintf(want_second_node_on_machine(QUO_PLAN_REPLACE)->name, QUO_NAME_MAX, "node-1");
    assert_int_equal(start(), QUO_PLAN_FINE);
    want_second_node_on_machine(QUO_PLAN_ADD);
    snprintf(map.nodes[2].host, sizeof map.nodes[2].host, "127.0.0.3");
    assert_int_equal(start(), QUO_PLAN_FINE);
    setup(NULL); /* This cluster begins to leave its only machine. */
    snprintf(want(QUO_PLAN_ADD, "")->node.host, sizeof map.nodes[0].host, "10.0.0.2");
    assert_int_equal(start(), QUO_PLAN_FINE);
}

/* Three machines, each a zone with two nodes. */
static void set_up_large_machines(void)
{
    setup(NULL);
    for (uint64_t replica = 104; replica <= 106; replica++)
        small_map_add_node(&map, replica, "more");
    for (uint32_t i = 0; i < map.node_count; i++) {
        struct quo_node_info *node = &map.nodes[i];
        snprintf(node->name, sizeof node->name, "m%u%s", i / 2, i % 2 == 1 ? "_n2" : "");
        snprintf(node->host, sizeof node->host, "10.0.0.%u", i / 2);
        snprintf(node->zone, sizeof node->zone, "machine-%u", i / 2);
    }
    quo_map_place(&map);
}

TEST(no_plan_puts_two_replicas_onto_a_machine_that_has_joined)
{
    set_up_large_machines();
    assert_int_equal(quo_map_count_machines(&map), 3);
    spec.replicas = 4;
    assert_int_equal(start(), QUO_PLAN_TOO_FEW);
    assert_non_null(strstr(why, "on one machine. 4 replicas need as many zones"));
    spec = (struct quo_plan_spec){.may_amend = true}; /* The machine is silent. */
    want(QUO_PLAN_REMOVE, "m2");
    want(QUO_PLAN_REMOVE, "m2_n2");
    assert_int_equal(start(), QUO_PLAN_TOO_FEW);
}

TEST(the_nodes_of_a_machine_need_room_together)
{
    struct quo_plan_disk disks[QUO_NODES_MAX] = {};

    set_up_large_machines();
    for (uint32_t i = 0; i < map.node_count; i++)
        disks[i] = (struct quo_plan_disk){.room = UINT64_MAX, .held = 32000000};
    size = (struct quo_plan_size){.copies = {10, 10}};
    disks[0].room = disks[1].room = 22000000;
    assert_int_equal(quo_plan_check_disk_space(&map, &size, disks, why, sizeof why), QUO_PLAN_FINE);
    disks[0].room = disks[1].room = 21000000;
    assert_int_equal(quo_plan_check_disk_space(&map, &size, disks, why, sizeof why),
                     QUO_PLAN_NO_ROOM);
    assert_non_null(strstr(why, "for the 20 partitions"));
}

static void expect_refusal(enum quo_plan_fault fault, const char *ending)
{
    assert_int_equal(start(), fault);
    assert_string_equal(why + strlen(why) - QUO_MIN(strlen(why), strlen(ending)), ending);
    spec = (struct quo_plan_spec){0};
}

TEST(a_refusal_names_the_first_obstacle)
{
    want(QUO_PLAN_REMOVE, "node-9");
    want(QUO_PLAN_ADD, "");
    spec.replicas = 3;
    expect_refusal(QUO_PLAN_NO_NODE, "no node node-9.");
    want(QUO_PLAN_REMOVE, "node-1");
    expect_refusal(QUO_PLAN_TOO_FEW, "each key has 3 replicas.");
    want(QUO_PLAN_REMOVE, "node-1");
    want(QUO_PLAN_REPLACE, "node-1");
    expect_refusal(QUO_PLAN_INVALID, "node-1 is leaving already.");
    want(QUO_PLAN_REMOVE, "node-2");
    want(QUO_PLAN_ADD, "")->node = map.nodes[1];
    expect_refusal(QUO_PLAN_INVALID, "already, as node-2.");
    want(QUO_PLAN_REPLACE, "node-2")->node = map.nodes[1];
    expect_refusal(QUO_PLAN_INVALID, "already, as node-2.");
    add_others(4);
    want(QUO_PLAN_REPLACE, "node-1")->node = map.nodes[3];
    expect_refusal(QUO_PLAN_INVALID, "If the other one is to go, remove it.");
    want(QUO_PLAN_ADD, "");
    want(QUO_PLAN_ADD, "");
    expect_refusal(QUO_PLAN_INVALID, "another name.");
    add_others(QUO_NODES_MAX);
    assert_int_equal(quo_map_check(&map, why, sizeof why), QUO_OK);
    want(QUO_PLAN_ADD, "")->node.replica = 999;
    expect_refusal(QUO_PLAN_INVALID, "Remove one before you add another.");
}

TEST(only_a_request_that_just_gives_up_nodes_amends_a_plan)
{
    enum { SETS_REPLICAS, WEIGHS, DURING_GROWTH, ONLY_REMOVES, REQUESTS };
    want(QUO_PLAN_ADD, "");
    assert_int_equal(start(), QUO_PLAN_FINE);
    quo_map_copy(&map, &next);
    for (int i = 0; i < REQUESTS; i++) {
        spec = (struct quo_plan_spec){.may_amend = true, .replicas = i == SETS_REPLICAS ? 3 : 0};
        want(i == WEIGHS ? QUO_PLAN_WEIGH : QUO_PLAN_REMOVE, "node-2")->weight = 50;
        map.plan.ns = i == DURING_GROWTH;
        assert_int_equal(start(), i >= DURING_GROWTH ? QUO_PLAN_FINE : QUO_PLAN_BUSY);
        assert_int_equal(next.plan.id != map.plan.id, i == DURING_GROWTH);
    }
}

TEST(a_repeated_acceptance_of_a_loss_changes_nothing)
{
    spec.accept_loss = spec.destroyed = spec.may_amend = true;
    want(QUO_PLAN_REPLACE, "node-1");
    assert_int_equal(start(), QUO_PLAN_FINE);
    quo_map_copy(&map, &next);
    assert_int_equal(start(), QUO_PLAN_FINE);
    assert_int_equal(next.epoch, map.epoch);
    up[0] = up[1] = next.plan.accept_loss = false;
    quo_plan_count_and_check_moves(&next, up, &size, why, sizeof why);
    assert_true(size.lacking == 64 && size.gives[0] == 64);
    assert_non_null(strstr(why, "do not answer: node-1 node-2."));
}
