/* Which entries a proxy takes over from nodes. */
#include "proxy/service/routes.h"
#include "quorate/testpoints.h"
#include "tests/support/small_map.h"
#include "tests/support/test.h"

/* The proxy's map has epoch 5. */
static bool learns_entry(uint32_t needs_map)
{
    static struct quo_map map;
    static struct quo_liveness liveness;
    struct quo_routes routes;
    uint8_t bytes[QUO_ENTRY_SIZE_MAX];

    small_map_begin(&map, 5, 1, 11);
    quo_map_place(&map);
    quo_liveness_init(&liveness, &map, "");
    assert_int_equal(quo_routes_init(&routes, &map), QUO_OK);
    struct quo_entry entry = map.entries[0];
    entry.epoch = 9;
    entry.growth = (struct quo_growth){.ns = 2, .needs_map = needs_map, .from = 1, .to = 3};
    quo_routes_learn(&routes, &liveness, 0, quo_entry_encode_to_slice(&entry, bytes));
    const bool has_learned = quo_entry_equal(quo_routes_entry(&routes, 0), &entry);
    quo_routes_free(&routes);
    return has_learned;
}

/* Another namespace may have grown in map 6, and the entry no longer says so. */
TEST(an_entry_waits_for_the_map_with_earlier_growths)
{
    assert_true(learns_entry(5));
    assert_false(learns_entry(6));
    quo_mutant_planted = QUO_MUTANT_GROWTH_WITHOUT_MAP;
    assert_true(learns_entry(6));
    quo_mutant_planted = QUO_MUTANT_NONE;
}
