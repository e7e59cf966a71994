/* These tests check which nodes a loop asks about all partitions at once, and whether they are
 * enough. */
#include "proxy/service/nodes/cover.h"
#include "proxy/service/nodes/gauges.h"
#include "tests/unit/service/scripted_nodes.h"

AROUND_EACH_TEST(start_nodes, stop_nodes);

TEST(a_cover_prefers_nodes_that_have_caught_up_then_near_ones_then_fast_ones)
{
    /* Node 1 is the fastest replica, and node 0 the slowest. */
    enum { NODE0 = 1, NODE1 = 2, NODE2 = 4, NODE3 = 8 };
    static const struct {
        uint8_t nodes, r, down, behind, near, chosen;
    } cases[] = {
        {.nodes = 4, .r = 1, .chosen = NODE1},
        {.nodes = 4, .r = 2, .chosen = NODE1 | NODE2},
        {.nodes = 4, .r = 2, .behind = NODE1, .chosen = NODE0 | NODE2},
        {.nodes = 4, .r = 2, .near = NODE0, .chosen = NODE0 | NODE1},
        {.nodes = 4, .r = 1, .behind = NODE0, .near = NODE0, .chosen = NODE1},
        {.nodes = 4, .r = 1, .down = NODE0, .near = NODE0, .chosen = NODE1},
        {.nodes = 8, .r = 1, .chosen = NODE1},
        {.nodes = 9, .r = 1, .chosen = NODE0 | NODE1 | NODE2 | NODE3},
        {.nodes = 9, .r = 1, .near = NODE0 | NODE2, .chosen = NODE2},
    };
    struct quo_liveness *liveness = &f.service->liveness;
    bool nodes[QUO_NODES_MAX] = {false};

    for (size_t i = 0; i < QUO_COUNT(cases); i++) {
        f.map.node_count = cases[i].nodes;
        for (uint32_t k = 0; k < 4; k++) {
            liveness->near[k] = cases[i].near >> k & 1;
            liveness->peers[k] = (struct quo_peer){.up = !(cases[i].down >> k & 1),
                                                   .behind = cases[i].behind >> k & 1,
                                                   .latency_us = k == 0 ? 900 : 100 * k};
        }
        assert_true(quo_cover_choose_nodes(f.service, f.map.namespaces, cases[i].r, false, nodes));
        assert_int_equal(nodes[0] | nodes[1] << 1 | nodes[2] << 2 | nodes[3] << 3, cases[i].chosen);
    }
}

TEST(in_a_move_a_read_quorum_needs_both_lists_and_a_write_quorum_either)
{
    const struct quo_namespace *ns = f.map.namespaces;

    f.map.entries[0] =
        (struct quo_entry){2, QUO_ENTRY_JOINT, 3, 3, {101, 102, 103}, {102, 103, 104}, {0}};
    for (int set = 0; set < 16; set++) {
        const bool nodes[QUO_NODES_MAX] = {set & 1, set & 2, set & 4, set & 8};
        const bool has_old = nodes[0] + nodes[1] + nodes[2] >= 2;
        const bool has_new = nodes[1] + nodes[2] + nodes[3] >= 2;
        assert_int_equal(quo_cover_has_write_quorum(f.service, ns, nodes), has_old || has_new);
        assert_int_equal(quo_cover_count_quorumless_partitions(f.service, ns, nodes),
                         !has_old || !has_new);
    }
}

/* A node reports a length, a partition and its entry, less the last `missing` bytes. */
static void reconcile_entry(uint16_t partition, uint32_t epoch, size_t missing)
{
    uint8_t bytes[3 + QUO_ENTRY_SIZE_MAX];

    entry_then.epoch = epoch;
    bytes[0] = (uint8_t)(2 + quo_entry_encode_to_slice(&entry_then, bytes + 3).len);
    quo_put_u16(bytes + 1, partition);
    quo_cover_reconcile_map_entries(f.service, f.map.namespaces, 2,
                                    quo_slice(bytes, 1u + bytes[0] - missing));
}

TEST(a_newer_entry_is_adopted_and_ours_is_sent_only_if_just_its_epoch_is_higher)
{
    reconcile_entry(0, 5, 0);
    reconcile_entry(0, 6, 1);
    reconcile_entry(1, 7, 0);
    assert_int_equal(quo_summary_of_map(f.service)->epochs, 5);
    reconcile_entry(0, 4, 0);
    answer_read(QUO_MESSAGE_QUERY, quo_slice_of("-"), QUO_OK, NULL);
    assert_int_equal(COUNTED(late_replies), 0);
    entry_then.replicas[0] = 104;
    reconcile_entry(0, 4, 0);
    fake_expect_nothing(&f);
}

TEST(readiness_counts_the_widest_namespace_unless_it_is_hidden)
{
    struct quo_namespace *wide = small_map_add_namespace(&f.map, 3, "wide", QUO_REPLICAS_MAX);
    struct quo_shortage shortage;

    wide->ws = QUO_REPLICAS_MAX;
    assert_false(quo_service_ready(f.service, &shortage));
    assert_int_equal(quo_shortage_partitions_without_quorum(&shortage, wide), 1);
    wide->name[0] = '_';
    quo_service_follow_map(f.service);
    assert_true(quo_service_ready(f.service, &shortage));
}

static void count_asked(void *context, const struct quo_survey_answer *answers, uint32_t count)
{
    (void)answers;
    *(uint32_t *)context = count;
}

TEST(usage_is_asked_of_the_reachable_nodes)
{
    uint32_t asked = 0;

    for (uint32_t left = 4; left-- > 0;) {
        assert_true(quo_usage_ask_nodes(f.service, 10, count_asked, &asked));
        pass_ms(10);
        assert_int_equal(asked, left + 1);
        assert_int_equal(COUNTED(node_up[left]), 1);
        f.transport.events->on_down(f.transport.receiver, left);
        assert_int_equal(COUNTED(node_up[left]), 0);
    }
    assert_false(quo_usage_ask_nodes(f.service, 10, count_asked, &asked));
}
