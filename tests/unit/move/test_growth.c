/* Which requests give a namespace more replicas. */
#include "cluster.h"
#include "proxy/cluster/rules/growth.h"
#include "quorate/own_namespace.h"

static bool asks_for_growth(const struct quo_map *map, const char *name, uint8_t n)
{
    struct quo_namespace_spec spec = {.verb = QUO_NAMESPACE_SET, .said = UINT32_MAX, .ns.n = n};

    snprintf(spec.ns.name, sizeof spec.ns.name, "%s", name);
    return quo_ns_growth_is_requested(map, &spec);
}

TEST(only_a_higher_number_for_a_known_namespace_does)
{
    struct quo_map *map = make_map(5, 5, 4);

    small_map_add_namespace(map, 2, "shop", 3);
    assert_true(asks_for_growth(map, "shop", 4));
    assert_false(asks_for_growth(map, "shop", 3));
    assert_false(asks_for_growth(map, "shop", 2));
    assert_false(asks_for_growth(map, "unknown", 4));
    free(map);
}

/* The cluster's own namespace grows last, and has not done so yet. */
TEST(only_the_same_number_takes_up_an_unfinished_growth)
{
    struct quo_map *map = make_map(5, 5, 4);
    struct quo_namespace *own = small_map_add_namespace(map, 2, QUO_CLUSTER_NAMESPACE, 3);

    assert_false(asks_for_growth(map, "default", 5));
    map->entries[0].growth.ns = 1;
    assert_true(asks_for_growth(map, "default", 5));
    assert_false(asks_for_growth(map, "default", 4));
    own->n = 5;
    assert_false(asks_for_growth(map, "default", 5));
    free(map);
}
