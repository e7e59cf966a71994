/* These tests check which texts of a map file are entries and targets. */
#include "api/shared/map/entry_text.h"
#include "tests/support/small_map.h"
#include "tests/support/test.h"

static struct quo_map map;

TEST(an_entry_is_read_as_it_is_written_and_differs_from_all_others)
{
    static const char *const texts[] = {"4294967295:0,1,2",
                                        "1:0,1,2",
                                        "1:0,1,2,3",
                                        "1:0,1,2>0,1,2",
                                        "1:0,1,2>0,1,2,3",
                                        "1:0,1,2+0,0,0,4",
                                        "1:0,1,2+5,1,2,0",
                                        "1:0,1,2+6,1,2,0",
                                        "1:0,1,2+5,0,2,0",
                                        "1:0,1,2+5,1,3,0",
                                        "1:0,1,2!0,1,3+5,0,3,0"};
    struct quo_entry entries[QUO_COUNT(texts)];
    char text[QUO_ENTRY_TEXT_MAX];

    small_map_begin(&map, UINT32_MAX, 1, 11);
    small_map_add_node(&map, 14, "node-4");
    for (size_t i = 0; i < QUO_COUNT(texts); i++) {
        assert_true(quo_entry_parse(quo_slice_of(texts[i]), &entries[i]));
        assert_true(quo_entry_resolve_replica_ids(&entries[i], &map));
        quo_entry_format(&entries[i], &map, text);
        assert_string_equal(text, texts[i]);
        for (size_t other = 0; other < i; other++)
            assert_false(quo_entry_equal(&entries[other], &entries[i]));
    }
}

TEST(a_malformed_entry_is_refused)
{
    static const char *const texts[] = {"0:0",
                                        "1:",
                                        "1:256",
                                        "1:0 ",
                                        "1:0+",
                                        "1:0,1,2,3,4,5,6,7",
                                        "1:0,1+5,1,2",
                                        "1:0,1+0,1,0,0",
                                        "1:0,1+0,0,1,0",
                                        "1:0,1+5,2,2,0",
                                        "1:0,1+5,1,3,0",
                                        "1:0,1>0,2+5,1,2,0",
                                        "1:0,1!0,1+5,1,2,0",
                                        "1:0,1>0,1,2+5,1,2,0"};
    struct quo_entry entry;
    uint8_t bytes[QUO_ENTRY_SIZE_MAX];

    for (size_t i = 0; i < QUO_COUNT(texts); i++)
        if (quo_entry_parse(quo_slice_of(texts[i]), &entry))
            fail_msg("%s was accepted", texts[i]);
    /* Bytes after the end of the text do not count. */
    assert_true(quo_entry_parse(quo_slice("1:0,1,2", 5), &entry));
    assert_true(quo_entry_parse(quo_slice("1:0,12", 5), &entry));
    small_map_begin(&map, 1, 1, 11);
    assert_false(quo_entry_resolve_replica_ids(&entry, &map));
    entry.growth.ns = 5;
    assert_int_equal(quo_entry_decode(quo_entry_encode_to_slice(&entry, bytes), &entry),
                     QUO_MALFORMED);
}

TEST(a_target_has_the_planned_number_of_distinct_staying_nodes)
{
    static const char *const texts[] = {"0:2,1,0", "1:0,1",   "2:0,1,2,3",
                                        "3:0,1,1", "4:0,1,3", "5:0,1,4"};
    char text[QUO_ENTRY_TEXT_MAX];

    small_map_begin(&map, 1, 8, 11);
    quo_map_place(&map);
    small_map_add_node(&map, 14, "node-4")->leaving = true;
    map.plan.id = 1;
    for (uint32_t i = 0; i < QUO_COUNT(texts); i++) {
        assert_true(quo_map_parse_target_replicas(quo_slice_of(texts[i]), &map));
        assert_int_equal(quo_map_are_target_replicas_valid(&map, i), i == 0);
    }
    assert_false(quo_map_format_target_replicas(&map, 0, text));
    assert_false(quo_map_parse_target_replicas(quo_slice_of("7:0,1,2 "), &map));
    assert_false(quo_map_parse_target_replicas(quo_slice_of("65536:0,1,2"), &map));
    map.plan.replicas = 4;
    assert_false(quo_map_are_target_replicas_valid(&map, 7));
}
