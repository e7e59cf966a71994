/* A node of a namespace with key groups takes and lists keys only where they belong. */
#include "quorate/scan.h"
#include "tests/unit/server/harness.h"
#include "tests/unit/service/mutants/needed.h"

static struct harness h;

static uint16_t partition_of(const char *key)
{
    return quo_key_partition(PARTITIONS, NS_LWW, 1, quo_slice_of(key));
}

/* The node holds the group "ada", and not the group "eve". */
static int setup(void **state)
{
    (void)state;
    harness_prepare(&h);
    h.other_type = QUO_MESSAGE_LISTED;
    h.map->namespaces[1].group_depth = 1;
    h.partition = partition_of("ada");
    assert_int_not_equal(partition_of("eve"), h.partition);
    h.map->entries[partition_of("eve")] = entry_of(1, SECOND, THIRD, THIRD + 1);
    harness_open(&h);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    harness_stop(&h);
    return 0;
}

AROUND_EACH_TEST(setup, teardown);

static enum quo_status await_status(uint64_t id)
{
    settle(&h);
    return (enum quo_status)reply_to(&h, id)->status;
}

static enum quo_status list_group(const char *prefix, uint32_t epoch)
{
    struct quo_entry entry = h.map->entries[partition_of(prefix)];
    uint8_t entries[16], body[200];

    entry.epoch = epoch;
    quo_put_u64(entries, SELF);
    quo_put_u64(entries + 8, quo_entry_add_to_digest(0, partition_of(prefix), &entry));
    const struct quo_msg_list message = {.ns = NS_LWW,
                                         .kind = QUO_KIND_LWW | QUO_KIND_IN_KEY_GROUP,
                                         .entries = quo_slice(entries, sizeof entries),
                                         .count_max = 10,
                                         .prefix = quo_slice_of(prefix)};
    quo_msg_list_encode(&message, body);
    send_frame(&h, QUO_MESSAGE_LIST, body, quo_msg_list_size(&message));
    settle(&h);
    return (enum quo_status)last_other(&h)->listed.status;
}

TEST(a_group_is_listed_from_its_partition)
{
    struct quo_scan_item item;
    size_t at = 0;

    assert_int_equal(await_status(put_synced(&h, "ada/1", 1)), QUO_OK);
    assert_int_equal(list_group("ada/", 1), QUO_OK);
    assert_true(quo_scan_item_next(last_other(&h)->listed.items, &at, &item));
    assert_true(quo_slice_equal(item.key, quo_slice_of("ada/1")));
    assert_int_equal(at, last_other(&h)->listed.items.len);
}

TEST(a_key_of_another_partition_is_neither_stored_nor_called_absent)
{
    assert_int_equal(await_status(put_synced(&h, "eve/1", 1)), QUO_BAD_KIND);
    EXPECT_ONLY_WITHOUT(QUO_MUTANT_MISPLACED_KEY_TAKEN,
                        await_status(query(&h, "eve/1")) == QUO_BAD_KIND);
}

TEST(a_prefix_outside_any_group_is_refused)
{
    assert_int_equal(list_group("ada", 1), QUO_BAD_KIND);
}

TEST(only_a_replica_lists_a_group)
{
    EXPECT_ONLY_WITHOUT(QUO_MUTANT_GROUP_LISTED_BY_ANY_NODE, list_group("eve/", 1) != QUO_OK);
}

TEST(a_group_is_listed_only_under_the_proxy_s_entry)
{
    EXPECT_ONLY_WITHOUT(QUO_MUTANT_LIST_OF_ANY_EPOCH, list_group("ada/", 2) == QUO_WRONG_EPOCH);
}
