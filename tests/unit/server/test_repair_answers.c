/* These tests check how a replica answers TREE, LEAF and MISSED. */
#include "tests/unit/server/scripted.h"

AROUND_EACH_TEST(scripted_setup, scripted_teardown);

static struct quo_slice all_leaves(void)
{
    return quo_slice(memset(take_bytes(QUO_LEAF_BITS_MAX), 0xff, QUO_LEAF_BITS_MAX),
                     QUO_LEAF_BITS_MAX);
}

#define LEAF_FIELDS ROUTED, .replicas = 3, .leaves = all_leaves()
#define MISSED_FIELDS                                                                              \
    ROUTED, .replica = SECOND, .replicas = 3, .leaves = zero_bytes(QUO_MISSED_LEAVES_SIZE)

/* Asks TREE, LEAF and MISSED within one turn, and expects the same status for each. */
static void expect_all(uint16_t partition, struct quo_entry of, uint8_t replicas, uint8_t status)
{
    const struct quo_slice entry = entry_bytes(of), none = BYTES("");
    const struct quo_slice shown = status == QUO_WRONG_EPOCH ? entry_bytes(h.entry) : none;
    const uint64_t id = TELL(tree, .partition = partition, .entry = entry, .replicas = replicas,
                             .level = QUO_TREE_ROOT, .branch = 0);
    TELL(leaf, .partition = partition, .entry = entry, .replicas = replicas, .leaves = all_leaves(),
         .after = none);
    const struct quo_msg_missing *page =
        &ASK(missed, .replica = SECOND, .partition = partition, .entry = entry,
             .replicas = replicas, .has_forgotten = 0, .root = 1, .leaves = none, .after = none)
             ->missing;
    const struct quo_msg_tree_hashes *tree = &answer_to(id)->tree_hashes;
    const struct quo_msg_leaf_keys *keys = &answer_to(id + 1)->leaf_keys;
    assert_int_equal(tree->status, status);
    assert_true(keys->status == status && page->status == status && page->wait_ms == 0);
    assert_true(quo_slice_equal(tree->entry, shown) && quo_slice_equal(keys->entry, shown));
    assert_int_equal(tree->hashes.len, status == QUO_OK ? 8 : 0);
    assert_int_equal(page->more, status == QUO_OK);
}

TEST(only_proper_questions_under_the_stored_entry_are_answered)
{
    const struct quo_entry old = h.entry;
    assert_int_equal(try_start(), QUO_OK);
    expect_all(OURS, old, 3, QUO_BUSY);
    expect_all(OURS, old, QUO_REPLICAS_MAX, QUO_OK);
    expect_all(OURS, old, QUO_REPLICAS_MAX + 1, QUO_MALFORMED);
    expect_all(OURS, old, 0, QUO_MALFORMED);
    expect_all(PARTITIONS, old, 3, QUO_MALFORMED);
    expect_all(0, h.map->entries[0], 3, QUO_NOT_REPLICA);
    h.entry.epoch++;
    expect_all(OURS, h.entry, 3, QUO_BUSY);
    raise_epoch();
    expect_all(OURS, old, 3, QUO_BUSY);
    expect_all(OURS, old, 3, QUO_WRONG_EPOCH);
    assert_int_equal(
        ASK(tree, ROUTED, .replicas = 3, .level = QUO_TREE_LEAF_HASHES + 1, .branch = 0)
            ->tree_hashes.status,
        QUO_MALFORMED);
    assert_int_equal(ASK(tree, ROUTED, .replicas = 3, .level = 0, .branch = 64)->tree_hashes.status,
                     QUO_MALFORMED);
    assert_int_equal(ASK(leaf, ROUTED, .replicas = 3)->leaf_keys.status, QUO_MALFORMED);
    assert_int_equal(ASK(leaf, LEAF_FIELDS, .after = zero_bytes(7))->leaf_keys.status,
                     QUO_MALFORMED);
    assert_int_equal(ASK(missed, MISSED_FIELDS, .after = zero_bytes(7))->missing.status,
                     QUO_MALFORMED);
    assert_int_equal(ASK(missed, ROUTED, .replicas = 3, .leaves = zero_bytes(4))->missing.status,
                     QUO_MALFORMED);
}

TEST(reads_for_peers_are_limited_and_checked_when_they_end)
{
    start_node();
    answer_to(put_synced(&h, "k", 1));
    for (uint32_t i = 0; i < QUO_LEAF_LISTINGS_MAX; i++)
        TELL(leaf, LEAF_FIELDS);
    assert_false(quo_server_idle(h.server));
    assert_int_equal(ASK(leaf, LEAF_FIELDS)->leaf_keys.status, QUO_BUSY);
    for (uint32_t i = 0; i < QUO_MISSED_ANSWERS_MAX; i++)
        TELL(missed, MISSED_FIELDS);
    assert_false(quo_server_idle(h.server));
    assert_true(ASK(missed, MISSED_FIELDS)->missing.wait_ms > 0);
    FAULTS(.load_in = 1, .load_status = QUO_IO_ERROR);
    assert_int_equal(ASK(leaf, LEAF_FIELDS)->leaf_keys.status, QUO_IO_ERROR);
    FAULTS(.load_in = 1, .load_status = QUO_IO_ERROR);
    assert_int_equal(ASK(missed, MISSED_FIELDS)->missing.status, QUO_BUSY);
    assert_int_equal(STAT(&h, io_errors), 2);
    const uint64_t leaf = TELL(leaf, LEAF_FIELDS), missed = TELL(missed, MISSED_FIELDS);
    raise_epoch();
    assert_int_equal(answer_to(leaf)->leaf_keys.status, QUO_BUSY);
    assert_int_equal(answer_to(missed)->missing.status, QUO_BUSY);
    quo_server_drain(h.server);
    assert_int_equal(ASK(leaf, LEAF_FIELDS)->leaf_keys.status, QUO_BUSY);
    assert_int_equal(ASK(missed, MISSED_FIELDS)->missing.status, QUO_BUSY);
}

TEST(keys_are_listed_only_up_to_a_hole)
{
    const struct quo_slice a = key_of(NS_LWW, "a");
    start_node();
    answer_to(put_synced(&h, "a", 1));
    quo_trees_invalidate_on_failure(h.server, OURS);
    assert_int_equal(ASK(tree, ROUTED, .replicas = 3)->tree_hashes.status, QUO_BUSY);
    assert_true(quo_slice_equal(ASK(leaf, LEAF_FIELDS)->leaf_keys.keys, listing_of(a, 1)));
    lose_keys(key_of(NS_LWW, "b"), key_of(NS_LWW, "c"));
    write_raw(QUO_FAMILY_DATA, key_of(NS_LWW, "b"), record_of(1));
    const struct quo_msg_leaf_keys *page = &ASK(leaf, LEAF_FIELDS)->leaf_keys;
    assert_true(quo_slice_equal(page->keys, listing_of(a, 1)) && quo_slice_equal(page->upto, a));
    assert_int_equal(ASK(leaf, LEAF_FIELDS, .after = a)->leaf_keys.status, QUO_BUSY);
    assert_int_equal(ASK(missed, MISSED_FIELDS)->missing.wait_ms, 0);
}

/* Checks that the pages name exactly the keys from `first` up to `end`, in order. */
static void expect_pages(struct quo_msg_missed asked, uint32_t first, uint32_t end,
                         bool has_records)
{
    struct quo_missed_item item;
    for (bool more = true; more;) {
        (void)quo_send_missed(&script.requests, CALLER, ++h.last_id, &asked);
        const struct quo_msg_missing *page = &answer_to(h.last_id)->missing;
        assert_true(page->more == 0 || page->wait_ms > 0 || page->items.len > 0);
        for (size_t at = 0; quo_missed_decode_next_item(page->items, &at, &item); first++) {
            const struct quo_slice name = quo_user_key(item.key);
            assert_memory_equal(name.data, name_of(first, name.len), name.len);
            assert_int_equal(item.record.len > 0, has_records);
        }
        more = page->more != 0;
        asked.after = page->upto;
        pass_us(page->wait_ms * MS);
    }
    assert_int_equal(first, end);
}

TEST(the_longest_keys_come_in_several_pages)
{
    enum { KEYS = 270 }; /* More than fit in a page. */
    script.options.keeps_changes = true;
    start_node();
    for (uint32_t i = 0; i < KEYS; i++)
        put_synced(&h, name_of(i, QUO_KEY_MAX), 1);
    pass_us(0);
    expect_pages((struct quo_msg_missed){MISSED_FIELDS}, 0, KEYS, false);
    script.used = 0; /* The pages so far are not needed again, and make room for the next. */
    expect_pages((struct quo_msg_missed){MISSED_FIELDS, .has_forgotten = 1}, 0, KEYS, true);
    const struct quo_msg_leaf_keys *page = &ASK(leaf, LEAF_FIELDS)->leaf_keys;
    const uint32_t fitting = QUO_LEAF_KEYS_MAX / (QUO_STORAGE_KEY_MAX + LISTED_OVERHEAD);
    assert_true(quo_slice_equal(page->upto, key_of(NS_LWW, name_of(fitting - 1, QUO_KEY_MAX))));
    page = &ASK(leaf, ROUTED, .replicas = 3, .leaves = zero_bytes(QUO_LEAF_BITS_MAX))->leaf_keys;
    assert_true(page->keys.len == 0 && page->upto.len > 0);
}

TEST(only_differing_leaves_and_writes_since_the_last_equality_are_sent)
{
    for (int has_list = 0; has_list < 2; has_list++, reset_node()) {
        struct quo_msg_missed asked = {MISSED_FIELDS};
        const struct quo_slice known = key_of(NS_LWW, name_of(9, 8));
        const uint64_t recent = 1000 << 16;
        uint8_t *leaves = take_bytes(QUO_MISSED_LEAVES_SIZE);
        quo_put_u32(leaves + 4 * (size_t)quo_tree_leaf(known),
                    (uint32_t)quo_tree_hash(known, version_of(recent), QUO_RECORD_BLIND));
        asked.leaves = quo_slice(leaves, QUO_MISSED_LEAVES_SIZE);
        script.options.keeps_changes = has_list;
        start_node();
        put_synced(&h, name_of(0, 8), recent - 1);
        pass_us((1000 + QUO_SKEW_MAX_MS) * MS);
        TELL(equal, ROUTED, .replica = SECOND, .since_us = h.mono_us);
        put_synced(&h, name_of(9, 8), recent);
        answer_to(put_synced(&h, name_of(1, 8), recent));
        assert_int_equal(ASK(missed, .replica = SECOND, ROUTED, .replicas = 3)->missing.wait_ms > 0,
                         has_list);
        expect_pages(asked, 1, 2, !has_list);
        answer_to(put_synced(&h, name_of(2, 8), recent));
        expect_pages(asked, 1, 3, !has_list);
        asked.has_forgotten = 1;
        expect_pages(asked, 0, 3, true);
        asked.has_forgotten = 0;
        asked.replica = THIRD;
        expect_pages(asked, 0, 3, !has_list);
        /* When the list has to be read again and cannot be, the partition is read instead. */
        pass_us(11000 * MS);
        FAULTS(.load_in = (uint64_t)has_list, .load_status = QUO_CORRUPT);
        expect_pages(asked, 0, 3, true);
        asked.replica = SECOND;
        expect_pages(asked, 1, 3, true);
        asked.root = quo_trees_root_hash(h.server, OURS, 3);
        expect_pages(asked, 0, 0, false);
    }
}

TEST(items_of_impossible_lengths_are_not_decoded)
{
    static const struct {
        uint32_t key, cut;
        bool is_valid;
    } rows[] = {{5, 0, false},
                {6, 0, true},
                {6, 1, false},
                {QUO_STORAGE_KEY_MAX, 0, true},
                {QUO_STORAGE_KEY_MAX + 1, 0, false}};
    struct quo_missed_item item;
    struct quo_listed listed = {.flags = 0};
    for (size_t i = 0; i < QUO_COUNT(rows); i++) {
        struct quo_slice page = listing_of(zero_bytes(rows[i].key), 0);
        page.len -= rows[i].cut;
        assert_int_equal(quo_listed_next(page, &(size_t){0}, &listed), rows[i].is_valid);
        page.len = QUO_MISSED_ITEM_OVERHEAD + rows[i].key - rows[i].cut;
        assert_int_equal(quo_missed_decode_next_item(page, &(size_t){0}, &item), rows[i].is_valid);
    }
    assert_int_equal(listed.flags, QUO_RECORD_BLIND);
    assert_false(quo_missed_decode_next_item(BYTES("\0\6prefix\0\0\0\2\1x"), &(size_t){0}, &item));
    assert_false(quo_missed_decode_next_item(BYTES("\0\6prefix\177\0\0\0\0"), &(size_t){0}, &item));
}
