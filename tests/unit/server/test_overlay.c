/* The node's tables in memory tell keys apart that share a hash. */
#include "storage-node/server/overlay.h"
#include "tests/support/test.h"

/* Without a seed, XXH3 multiplies the second word of these keys by zero. */
static const uint8_t twins[2][32] = {{0xb8, 0xfe, 0x6c, 0x39, 0x23, 0xa4, 0x4b, 0xbe, 1},
                                     {0xb8, 0xfe, 0x6c, 0x39, 0x23, 0xa4, 0x4b, 0xbe, 2}};

static bool do_twins_collide(uint64_t seed)
{
    struct quo_overlay_entry entries[2] = {{.key = quo_slice(twins[0], sizeof twins[0])},
                                           {.key = quo_slice(twins[1], sizeof twins[1])}};
    struct quo_overlay table;

    assert_int_equal(quo_overlay_init(&table, seed), QUO_OK);
    for (size_t i = 0; i < 2; i++) {
        assert_null(quo_overlay_find(&table, entries[i].key));
        quo_overlay_insert(&table, &entries[i]);
    }
    for (size_t i = 0; i < 2; i++)
        assert_ptr_equal(quo_overlay_find(&table, entries[i].key), &entries[i]);
    quo_overlay_free(&table);
    return entries[0].hash == entries[1].hash;
}

TEST(keys_that_are_computed_to_collide_do_not_under_a_secret_seed)
{
    assert_true(do_twins_collide(0));
    assert_false(do_twins_collide(12345));
}
