/* Without the rule a zone gets a replica too many while partitions move, which chance hardly ever
 * shows: several replicas have to go, the first of them to where another one still is. */
#include "quorate/testpoints.h"
#include "tests/unit/move/cluster.h"

enum { A = 1, B, C, D, E };

/* Returns the replicas of a partition after its first step, of which A is to go to the zone of B,
 * and B to another one. */
static struct quo_entry begin_move(void)
{
    struct quo_map *map = make_map(5, 3, 1), *next = new_map();
    struct quo_move_reports *reports = calloc(1, sizeof *reports);

    assert_non_null(reports);
    for (uint32_t i = 0; i < map->node_count; i++) {
        map->nodes[i].zone[0] = "abcbd"[i];
        reports->nodes[i] = (struct quo_move_node){.answers = true, .epoch = map->epoch};
    }
    memcpy(map->entries[0].replicas, (uint64_t[]){A, B, C}, 3 * sizeof(uint64_t));
    memcpy(map->wanted[0], (uint16_t[]){D, E, C}, 3 * sizeof(uint16_t)); /* places, plus 1 */
    map->plan.id = map->epoch;
    assert_int_equal(quo_move_compute_next_map(map, reports, next), QUO_MOVE_PUBLISH);
    const struct quo_entry entry = next->entries[0];
    free(map);
    free(next);
    free(reports);
    return entry;
}

TEST(a_zone_gets_no_second_replica_meanwhile)
{
    struct quo_entry entry = begin_move();
    assert_int_equal(entry.next[0], A);
    assert_int_equal(entry.next[1], E);
    quo_mutant_planted = QUO_MUTANT_ANYBODY_LEAVES_FIRST;
    entry = begin_move();
    assert_int_equal(entry.next[0], D);
    assert_int_equal(entry.next[1], B);
}
