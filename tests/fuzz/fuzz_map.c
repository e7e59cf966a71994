/* Map files. An accepted map passes its own check, and is placed on its own nodes, by its plan on
 * such as stay; a refused one has a reason. */
#include "tests/fuzz/fuzz.h"

#include "quorate/map_file.h"

static struct quo_map map;

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char why[200] = "";

    memset(&map, 0, offsetof(struct quo_map, entries));
    if (quo_map_parse(quo_slice(data, size), &map, why, sizeof why) != QUO_OK) {
        QUO_INVARIANT(why[0] != '\0' && strlen(why) < sizeof why);
        return 0;
    }
    QUO_INVARIANT(quo_map_check(&map, why, sizeof why) == QUO_OK);
    const struct quo_entry *last = &map.entries[map.partition_count - 1];
    QUO_INVARIANT(last->n >= map.replicas && last->epoch <= map.epoch);
    QUO_INVARIANT(quo_map_has_entries(&map) || last->n == map.replicas);
    for (uint8_t i = 0; i < last->n; i++)
        QUO_INVARIANT(quo_map_node(&map, last->replicas[i]) >= 0);
    for (uint32_t i = 0; map.plan.id != 0 && i < map.partition_count; i++) {
        struct quo_entry target;
        quo_map_get_target_entry(&map, i, &target);
        for (uint8_t place = 0; place < target.n; place++)
            QUO_INVARIANT(!map.nodes[quo_map_node(&map, target.replicas[place])].leaving);
    }
    return 0;
}
