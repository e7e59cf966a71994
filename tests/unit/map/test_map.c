#include "api/shared/map/names.h"
#include "quorate/cluster.h"
#include "quorate/collection.h"
#include "tests/support/test.h"

static struct quo_map map;

static void add_node(uint64_t replica, const char *name, uint16_t port)
{
    struct quo_node_info *node = &map.nodes[map.node_count++];
    *node = (struct quo_node_info){.replica = replica, .port = port, .weight = 100};
    snprintf(node->name, sizeof node->name, "%s", name);
    snprintf(node->host, sizeof node->host, "127.0.0.1");
}

static void add_proxy(const char *name, uint16_t port)
{
    struct quo_proxy_info *proxy = &map.proxies[map.proxy_count++];
    *proxy = (struct quo_proxy_info){.port = port};
    snprintf(proxy->name, sizeof proxy->name, "%s", name);
    snprintf(proxy->host, sizeof proxy->host, "127.0.0.1");
}

static void add_namespace(uint32_t id, const char *name)
{
    struct quo_namespace *ns = &map.namespaces[map.namespace_count++];
    *ns = (struct quo_namespace){
        .id = id,
        .kind = QUO_KIND_LWW,
        .n = 3,
        .rs = 2,
        .ws = 2,
        .read_level = QUO_LEVEL_STRONG,
        .write_level = QUO_LEVEL_STRONG,
        .timeout_ms = QUO_TIMEOUT_DEFAULT_MS,
        .value_max = QUO_VALUE_MAX_DEFAULT,
    };
    snprintf(ns->name, sizeof ns->name, "%s", name);
}

static int fresh_map(void **state)
{
    (void)state;
    map.cluster = 1;
    map.epoch = 1;
    map.replicas = 3;
    map.partition_count = 16;
    map.node_count = map.proxy_count = map.namespace_count = 0;
    add_node(11, "node-1", 7001);
    add_node(12, "node-2", 7002);
    add_node(13, "node-3", 7003);
    add_proxy("proxy-1", 7101);
    add_proxy("proxy-2", 7102);
    add_namespace(5, "default");
    add_namespace(6, "bank");
    return 0;
}

AROUND_EACH_TEST(fresh_map, NULL);

static void expect_invalid(const char *start)
{
    char why[200] = "";
    assert_int_equal(quo_map_check(&map, why, sizeof why), QUO_INVALID);
    if (strncmp(why, start, strlen(start)) != 0)
        fail_msg("\"%s\" does not start with \"%s\"", why, start);
    fresh_map(NULL);
}

TEST_WITH(hosts_that_are_none, NULL, NULL)
{
    static const char *const good[] = {"node-1", "node-1.example.com", "10.0.0.1",
                                       "::1",    "fe80::1%eth0",       "2001:db8::7:7101"};
    static const struct {
        const char *host, *said;
    } bad[] = {
        {"10.0.0.1:7101", "without its port"},   {"node-1:7101", "without its port"},
        {"http://node-1", "not a URL"},          {"10.0.0.1,10.0.0.2", "not several"},
        {"10.0.0.1 10.0.0.2", "not several"},    {"[::1]", "without brackets"},
        {"", "host name or an address"},         {"*", "host name or an address"},
        {"node-1/x", "host name or an address"},
    };

    for (size_t i = 0; i < QUO_COUNT(good); i++)
        assert_null(quo_host_fault(good[i]));
    for (size_t i = 0; i < QUO_COUNT(bad); i++)
        assert_non_null(strstr(quo_host_fault(bad[i].host), bad[i].said));
}

TEST(good_map_passes)
{
    char why[10] = "untouched";
    assert_int_equal(quo_map_check(&map, why, sizeof why), QUO_OK);
    assert_string_equal(why, "untouched");
    map.namespace_count = 0;
    assert_int_equal(quo_map_check(&map, why, sizeof why), QUO_OK);
    map.proxy_count = 0;
    assert_int_equal(quo_map_check(&map, why, sizeof why), QUO_OK);
}

TEST(counts_are_checked)
{
    map.cluster = 0;
    expect_invalid("cluster ");
    map.epoch = 0;
    expect_invalid("epoch ");
    map.replicas = 0;
    expect_invalid("replicas ");
    map.replicas = QUO_REPLICAS_MAX + 1;
    expect_invalid("replicas ");
    map.partition_count = 0;
    expect_invalid("partitions ");
    map.partition_count = 1000;
    expect_invalid("partitions ");
    map.partition_count = 2 * QUO_PARTITIONS_MAX;
    expect_invalid("partitions ");
    map.node_count = 2;
    expect_invalid("there must be at least as many nodes");
    map.node_count = QUO_NODES_MAX + 1;
    expect_invalid("there must be at most 256 nodes");
    map.proxy_count = QUO_PROXIES_MAX + 1;
    expect_invalid("there must be at most 64 proxies");
    map.namespace_count = QUO_NAMESPACES_MAX + 1;
    expect_invalid("there must be at most 256 namespaces");
}

TEST(every_power_of_two_passes)
{
    char why[200];
    for (uint32_t count = 1; count <= QUO_PARTITIONS_MAX; count *= 2) {
        map.partition_count = count;
        assert_int_equal(quo_map_check(&map, why, sizeof why), QUO_OK);
    }
}

/* Somebody has taken a node's seat, and the node comes back to another one. */
TEST(who_comes_back_has_another_seat)
{
    char why[200];
    map.nodes[1].seat = map.nodes[2].replica;
    map.nodes[2].seat = 77;
    assert_int_equal(quo_map_check(&map, why, sizeof why), QUO_OK);
}

TEST(nodes_are_checked)
{
    map.nodes[1].replica = 0;
    expect_invalid("nodes[1]: replica ");
    map.nodes[2].replica = 11;
    expect_invalid("nodes[2]: replica is the id of an earlier node");
    map.nodes[2].seat = map.nodes[1].replica;
    expect_invalid("nodes[2]: seat is that of an earlier node");
    map.nodes[2].name[0] = '\0';
    expect_invalid("nodes[2]: name ");
    memcpy(map.nodes[2].name, "node-1", 7);
    expect_invalid("nodes[2]: name is that of an earlier node");
    map.nodes[0].host[0] = '\0';
    expect_invalid("nodes[0]: host ");
    map.nodes[0].host[3] = ' ';
    expect_invalid("nodes[0]: host ");
    memset(map.nodes[0].host, 'h', sizeof map.nodes[0].host);
    expect_invalid("nodes[0]: host ");
    map.nodes[0].port = 0;
    expect_invalid("nodes[0]: port ");
    map.nodes[1].port = 7001;
    expect_invalid("nodes[1]: host and port ");
    map.nodes[1].weight = 0;
    expect_invalid("nodes[1]: weight ");
    map.nodes[1].weight = QUO_WEIGHT_MAX + 1;
    expect_invalid("nodes[1]: weight ");
}

/* A zone that was forgotten would share a room in secret. */
TEST(all_nodes_that_stay_have_a_zone_or_none)
{
    char why[200];
    assert_false(quo_map_has_zones(&map));
    memcpy(map.nodes[0].zone, "eu-west-1b", 11);
    assert_true(quo_map_has_zones(&map));
    expect_invalid("nodes[1]: zone is missing, and other nodes have one");
    memcpy(map.nodes[2].zone, "b", 2);
    expect_invalid("nodes[0]: zone is missing, and other nodes have one");
    for (uint32_t i = 0; i < 3; i++)
        memcpy(map.nodes[i].zone, "2", 2);
    assert_int_equal(quo_map_check(&map, why, sizeof why), QUO_OK);
    add_node(14, "node-4", 7004);
    map.nodes[3].leaving = true;
    assert_int_equal(quo_map_check(&map, why, sizeof why), QUO_OK);
    fresh_map(NULL);
    add_node(14, "node-4", 7004);
    map.nodes[3].leaving = true;
    memcpy(map.nodes[3].zone, "2", 2);
    assert_int_equal(quo_map_check(&map, why, sizeof why), QUO_OK);
    assert_false(quo_map_has_zones(&map));
    fresh_map(NULL);
}

TEST(zones_are_called_as_in_clouds)
{
    static const char *const good[] = {"a", "2", "eu-west-1b", "rack_7.2"};
    static const char *const bad[] = {"", "-a", ".a", "_a", "A", "a b", "eu/a", "a\"", "\xc3\xa4"};
    char zone[QUO_NAME_MAX + 1] = {0};
    for (size_t i = 0; i < QUO_COUNT(good); i++) {
        snprintf(zone, sizeof zone, "%s", good[i]);
        assert_true(quo_zone_valid(zone));
    }
    for (size_t i = 0; i < QUO_COUNT(bad); i++) {
        snprintf(zone, sizeof zone, "%s", bad[i]);
        assert_false(quo_zone_valid(zone));
    }
    memset(zone, 'a', sizeof zone);
    assert_false(quo_zone_valid(zone));
    memcpy(map.nodes[0].zone, "A", 2);
    expect_invalid("nodes[0]: zone must be at most 63 of a-z, 0-9");
}

TEST(proxies_are_checked)
{
    map.proxies[1].name[0] = '\0';
    expect_invalid("proxies[1]: name must be a lower-case letter");
    memcpy(map.proxies[1].name, "proxy-1", 8);
    expect_invalid("proxies[1]: name is that of an earlier proxy");
    map.proxies[0].host[0] = '\0';
    expect_invalid("proxies[0]: host must be a host name or an address");
    memset(map.proxies[0].host, 'h', sizeof map.proxies[0].host);
    expect_invalid("proxies[0]: host must be a host name or an address");
    map.proxies[0].port = 0;
    expect_invalid("proxies[0]: port must not be 0");
    map.proxies[1].port = 7101;
    expect_invalid("proxies[1]: host and port are those of an earlier proxy");
    map.proxies[1].port = 7003;
    expect_invalid("proxies[1]: host and port are those of a node");
}

/* One machine may hold several of them, and a proxy may be called what a node is. */
TEST(proxies_share_hosts_ports_and_names)
{
    char why[200];
    map.proxies[1].host[0] = '2';
    map.proxies[1].port = 7101;
    assert_int_equal(quo_map_check(&map, why, sizeof why), QUO_OK);
    map.proxies[1].port = 7001;
    memcpy(map.proxies[1].name, "node-1", 7);
    assert_int_equal(quo_map_check(&map, why, sizeof why), QUO_OK);
    fresh_map(NULL);
}

TEST(namespaces_are_checked)
{
    map.namespaces[1].ws = 1;
    expect_invalid("namespaces[1]: rs + ws ");
    map.namespaces[0].require_idempotency_key = true;
    expect_invalid("namespaces[0]: require_idempotency_key ");
    map.namespaces[1].id = 5;
    expect_invalid("namespaces[1]: id is that of an earlier namespace");
    memcpy(map.namespaces[1].name, "default", 8);
    expect_invalid("namespaces[1]: name is that of an earlier namespace");
    map.replicas = 2;
    expect_invalid("namespaces[0]: n must be at most the replicas of the map");
}

/* The sentence is cut, never written past its end, also when there is no room at all. */
TEST(sentence_is_cut_to_fit)
{
    static const char whole[] = "nodes[1]: weight must be from 1 to 1000000";
    map.nodes[1].weight = 0;
    for (size_t size = 0; size <= sizeof whole + 5; size++) {
        char why[sizeof whole + 6], expected[sizeof whole + 6];
        memset(why, '#', sizeof why);
        memset(expected, '#', sizeof expected);
        if (size > 0) {
            memcpy(expected, whole, QUO_MIN(size, sizeof whole));
            expected[QUO_MIN(size, sizeof whole) - 1] = '\0';
        }
        assert_int_equal(quo_map_check(&map, why, size), QUO_INVALID);
        assert_memory_equal(why, expected, sizeof why);
    }
}

TEST(look_ups_find_what_is_there)
{
    assert_ptr_equal(quo_map_namespace(&map, quo_slice_of("bank")), &map.namespaces[1]);
    assert_null(quo_map_namespace(&map, quo_slice_of("ban")));
    assert_null(quo_map_namespace(&map, quo_slice_of("bankx")));
    assert_null(quo_map_namespace(&map, quo_slice("bank\0", 5)));
    assert_null(quo_map_namespace(&map, quo_slice(NULL, 0)));
    assert_ptr_equal(quo_map_namespace_by_id(&map, 5), &map.namespaces[0]);
    assert_null(quo_map_namespace_by_id(&map, 7));
    assert_null(quo_map_namespace_by_id(&map, quo_collection_ns(5, QUO_COLLECTION_TIMELINE)));
    map.namespaces[0].kind = QUO_KIND_CRDT;
    assert_ptr_equal(quo_map_namespace_by_id(&map, quo_collection_ns(5, QUO_COLLECTION_SET)),
                     &map.namespaces[0]);
    assert_null(quo_map_namespace_by_id(&map, quo_collection_ns(5, QUO_COLLECTIONS)));
    assert_int_equal(quo_map_node(&map, 13), 2);
    assert_int_equal(quo_map_node(&map, 14), -1);
}

TEST(the_numbers_of_a_plan_are_checked)
{
    static const struct quo_map_plan plans[] = {
        {.ns = 5}, {.ns = 5, .n = 4}, {.replicas = 3}, {.replicas = 8}};

    for (size_t i = 0; i < QUO_COUNT(plans); i++) {
        map.plan = plans[i];
        expect_invalid(plans[i].ns != 0 ? "a plan must name both" : "the replicas of a plan");
    }
    map.plan.replicas = 7;
    expect_invalid("there must be at least as many nodes");
    map.plan.replicas = 0;
}
