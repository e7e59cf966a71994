/* What a line names, and when a cursor may pass a line [Y4]. */
#include "proxy/change_feed/lines.h"
#include "proxy/collections/rules/set.h"
#include "quorate/testpoints.h"
#include "tests/support/test.h"

static const struct quo_version older = {.hlc = 1}, listed = {.hlc = 2}, newer = {.hlc = 3};

static int clear_mutant(void **state)
{
    (void)state;
    quo_mutant_planted = QUO_MUTANT_NONE;
    return 0;
}

AROUND_EACH_TEST(clear_mutant, clear_mutant);

TEST(a_read_that_missed_the_record_counts_only_if_its_node_took_part)
{
    const struct quo_line line = {.version = listed};

    assert_int_equal(quo_change_line_check_against_read(&line, newer, false), QUO_LINE_PASSES);
    assert_int_equal(quo_change_line_check_against_read(&line, listed, false), QUO_LINE_PASSES);
    assert_int_equal(quo_change_line_check_against_read(&line, older, false), QUO_LINE_IS_UNSEEN);
    assert_int_equal(quo_change_line_check_against_read(&line, older, true), QUO_LINE_PASSES);
    quo_mutant_planted = QUO_MUTANT_ANY_READ_PASSES;
    assert_int_equal(quo_change_line_check_against_read(&line, older, false), QUO_LINE_PASSES);
}

TEST(a_line_is_held_while_its_record_has_an_intent)
{
    const struct quo_line line = {.flags = QUO_LINE_INTENT, .version = listed};

    assert_int_equal(quo_change_line_check_against_read(&line, newer, false), QUO_LINE_PASSES);
    assert_int_equal(quo_change_line_check_against_read(&line, listed, true), QUO_LINE_IS_HELD);
    quo_mutant_planted = QUO_MUTANT_INTENT_PASSED;
    assert_int_equal(quo_change_line_check_against_read(&line, listed, true), QUO_LINE_PASSES);
}

static bool name_key(enum quo_collection collection, const uint8_t *key, size_t len,
                     struct quo_changed *ret)
{
    return quo_change_line_parse_item(&(struct quo_line){.ns = quo_collection_ns(1, collection),
                                                         .version = listed,
                                                         .key = quo_slice(key, len)},
                                      ret);
}

TEST(a_claim_names_the_entry_of_its_own_version)
{
    struct quo_entry_id id = {.version = listed, .is_keyed = true, .opid = {{1, 2, 3}}};
    const struct quo_slice name = quo_slice_of("t");
    uint8_t keys[2][QUO_TIMELINE_KEY_MAX];
    struct quo_changed claim, entry;

    const size_t len = quo_claim_key(name, &id.opid, keys[0]);
    assert_false(name_key(QUO_COLLECTION_TIMELINE, keys[0], len - 1, &claim));
    assert_true(name_key(QUO_COLLECTION_TIMELINE, keys[0], len, &claim));
    assert_true(quo_slice_equal(claim.name, name));
    for (int is_other = 0; is_other < 2; is_other++) {
        id.version = is_other ? newer : listed;
        assert_true(
            name_key(QUO_COLLECTION_TIMELINE, keys[1], quo_entry_key(name, &id, keys[1]), &entry));
        assert_true(quo_entry_id_equal(&entry.entry, &id));
        assert_int_equal(quo_changed_is_same_item(&claim, &entry), !is_other);
    }
}

TEST(items_differ_by_collection_name_and_element)
{
    const struct quo_slice a = quo_slice_of("a"), b = quo_slice_of("b");
    const struct quo_changed others[] = {
        {.collection = QUO_COLLECTION_NONE, .name = a, .element = b},
        {.collection = QUO_COLLECTION_SET, .name = b, .element = b},
        {.collection = QUO_COLLECTION_SET, .name = a, .element = a}};
    uint8_t key[QUO_ELEMENT_KEY_MAX];
    struct quo_changed item;

    assert_true(name_key(QUO_COLLECTION_SET, key, quo_dot_key(a, b, older, key), &item));
    assert_true(quo_slice_equal(item.element, b));
    for (size_t i = 0; i < QUO_COUNT(others); i++)
        assert_false(quo_changed_is_same_item(&item, &others[i]));
}
