/* How a proxy estimates the space of namespaces from what the nodes say. */
#include "proxy/http/health/usage.h"
#include "quorate/own_namespace.h"
#include "tests/unit/service/fake.h"

enum { SECOND_US = 1000000 };

static struct fake f;
static struct quo_usages usages;

static int setup(void **state)
{
    (void)state;
    fake_init(&f);
    f.map.partition_count = 4;
    for (uint32_t i = 1; i < f.map.partition_count; i++)
        f.map.entries[i] = f.map.entries[0];
    fake_start(&f, 0, 0);
    f.mono_us = 100 * SECOND_US;
    memset(&usages, 0, sizeof usages);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    fake_stop(&f);
    return 0;
}

AROUND_EACH_TEST(setup, teardown);

/* Returns how many nodes are asked. */
static int look_after(uint64_t us)
{
    f.mono_us += us;
    quo_service_expire(f.service, f.mono_us);
    f.first = f.count;
    quo_usages_poll_if_due(&usages, f.service, &f.map, f.mono_us);
    return f.count - f.first;
}

/* The next node that was asked answers for the second namespace, and for one that nobody knows. */
static void report_bytes(uint32_t partitions, uint64_t bytes)
{
    const struct fake_frame asked = fake_next(&f, QUO_MESSAGE_USAGE);
    uint8_t items[2 * QUO_USED_ITEM_SIZE], body[64];
    const struct quo_msg_used used = {quo_slice(items, sizeof items)};

    memset(items, 1, sizeof items);
    quo_put_u32(items + QUO_USED_ITEM_SIZE, f.map.namespaces[1].id);
    quo_put_u32(items + QUO_USED_ITEM_SIZE + 4, partitions);
    quo_put_u64(items + QUO_USED_ITEM_SIZE + 8, bytes);
    quo_msg_used_encode(&used, body);
    f.transport.events->on_frame(
        f.transport.receiver, asked.peer,
        &(struct quo_frame){QUO_MESSAGE_USED, asked.id, quo_slice(body, quo_msg_used_size(&used))});
}

static uint64_t bytes_of(int ns)
{
    return quo_usages_get_namespace_size(&usages, &f.map, &f.map.namespaces[ns]);
}

TEST(the_partitions_that_answer_stand_for_all)
{
    look_after(0);
    report_bytes(1, 1000);
    report_bytes(2, 500);
    report_bytes(0, 77777); /* This node holds no partition, only leftovers. */
    look_after(SECOND_US);
    assert_int_equal(bytes_of(1), 2000);
    assert_int_equal(bytes_of(0), 0);
    assert_int_equal(look_after(5 * SECOND_US), 4);
    look_after(SECOND_US);
    assert_int_equal(bytes_of(1), 2000); /* It outlasts a round in which nobody answers. */
}

TEST(nodes_are_asked_more_often_while_there_is_a_quota)
{
    assert_int_equal(look_after(0), 4);
    assert_int_equal(look_after(4 * SECOND_US), 0);
    assert_int_equal(look_after(SECOND_US), 4);
    f.map.namespaces[1].bytes_max = 1;
    assert_int_equal(look_after(SECOND_US / 2), 0);
    assert_int_equal(look_after(SECOND_US / 2), 4);
}

TEST(a_loop_that_reaches_no_node_leaves_the_turn_to_the_next)
{
    for (uint64_t peer = 0; peer < 4; peer++)
        f.transport.events->on_down(f.transport.receiver, peer);
    assert_int_equal(look_after(0), 0);
    f.transport.events->on_up(f.transport.receiver, 0);
    assert_int_equal(look_after(1), 1);
}

static void expect_metrics(const char *samples)
{
    struct quo_text text = {0}, found = {0};

    quo_usages_render_metrics(&usages, &f.map, &text);
    assert_non_null(strstr(text.data, "# TYPE quo_namespace_bytes_max gauge\n"));
    quo_text_add(&found, "\n");
    for (char *rest = text.data, *line; (line = strsep(&rest, "\n")) != NULL;)
        if (line[0] == 'q')
            quo_text_add(&found, "%s\n", line);
    assert_string_equal(found.data + 1, samples);
    quo_text_free(&text);
    quo_text_free(&found);
}

TEST(metrics_show_only_what_is_known_and_not_removed)
{
    expect_metrics("");
    f.map.namespaces[0].bytes_max = 500;
    look_after(0);
    report_bytes(4, 123);
    look_after(SECOND_US);
    expect_metrics("quo_namespace_bytes{namespace=\"cas\"} 123\n"
                   "quo_namespace_bytes_max{namespace=\"lww\"} 500\n");
    quo_namespace_remove(&f.map.namespaces[1]);
    expect_metrics("quo_namespace_bytes_max{namespace=\"lww\"} 500\n");
}
