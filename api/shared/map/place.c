/* Weighted rendezvous hashing (see quo_map_place in cluster.h). */
#include "api/shared/base/key_group.h"
#include "api/shared/map/log2.h"
#include "api/shared/map/spread.h"
#include "quorate/cluster.h"
#include "quorate/collection.h"
#include "quorate/testpoints.h"

/* Inlined so that this object needs no symbol of a library. */
#define XXH_INLINE_ALL
#include <xxhash.h>

/* A node's score for one partition is weight / deficit, deficit = -log2(h): proportional to
 * -weight / ln(h), so it orders nodes alike. */
struct score {
    uint64_t seat;
    uint64_t deficit;
    uint32_t weight;
    uint16_t node; /* its index in the map */
};

/* Whether a is preferred to b. 20 bits of weight times 47 of deficit need more than 64. */
static bool score_above(struct score a, struct score b)
{
    const quo_u128 left = (quo_u128)a.weight * b.deficit;
    const quo_u128 right = (quo_u128)b.weight * a.deficit;

    return left != right ? left > right : a.seat > b.seat;
}

static uint64_t seat_of(const struct quo_node_info *node)
{
    return node->seat != 0 ? node->seat : node->replica;
}

static uint64_t hash_of(const struct quo_node_info *node, uint32_t partition)
{
    uint8_t bytes[12];

    quo_put_u64(bytes, seat_of(node));
    quo_put_u32(bytes + 8, partition);
    return XXH3_64bits(bytes, sizeof bytes);
}

/* Whether a node surely stays below `worst`, without its logarithm: -log2(h) is never less than
 * 1 - h. Spares the logarithm of nearly all nodes of a large cluster. */
static bool surely_below(uint32_t weight, uint64_t hash, struct score worst)
{
    const uint64_t least = ~hash >> (64 - QUO_LOG2_FRACTION);

    return (quo_u128)weight * worst.deficit < (quo_u128)worst.weight * least;
}

/* Keeps `best` as the highest scores seen, highest first; `count` of them are there already. */
static void insert(struct score *best, uint32_t count, uint32_t limit, struct score score)
{
    uint32_t at = count;

    while (at > 0 && score_above(score, best[at - 1]))
        at--;
    for (uint32_t i = QUO_MIN(count, limit - 1); i > at; i--)
        best[i] = best[i - 1];
    if (at < limit)
        best[at] = score;
}

/* Where the zone of the node is in the list; `count`: nowhere. */
static uint32_t find_zone(const uint16_t *zones, const struct score *best, uint32_t count,
                          uint32_t node)
{
    uint32_t at = 0;

    while (at < count && zones[best[at].node] != zones[node])
        at++;
    return at;
}

/* The highest scores of a partition, of the nodes that are candidates; with `zones`, which has the
 * number of each node's zone, one of each zone. Returns how many. */
static uint32_t find_best(const struct quo_map *map, uint32_t partition, const bool *candidates,
                          const uint16_t *zones, uint32_t max, struct score *best)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < map->node_count; i++) {
        const struct quo_node_info *node = &map->nodes[i];
        if (!candidates[i])
            continue;
        const uint64_t hash = hash_of(node, partition);
        if (count == max && surely_below(node->weight, hash, best[max - 1]))
            continue;
        const uint32_t same = zones != NULL ? find_zone(zones, best, count, i) : count;
        if (same < count && surely_below(node->weight, hash, best[same]))
            continue;
        const struct score score = {seat_of(node), quo_log2_deficit(hash), node->weight,
                                    (uint16_t)i};
        if (same < count && !score_above(score, best[same]))
            continue;
        if (same < count) { /* in the place of the other one */
            count--;
            memmove(best + same, best + same + 1, (count - same) * sizeof *best);
        }
        insert(best, count, max, score);
        count = QUO_MIN(count + 1, max);
    }
    return count;
}

/* Who may get a partition, and in which zones they are. */
struct places {
    bool candidates[QUO_NODES_MAX];
    uint16_t zones[QUO_NODES_MAX];
};

/* In rounds, in each of which every zone gets one replica, as long as it has nodes left. */
static void place_partition(struct quo_map *map, uint32_t partition, struct places *places)
{
    struct score best[QUO_REPLICAS_MAX];
    struct quo_entry *entry = &map->entries[partition];
    uint32_t count = 0;

    while (count < map->replicas) {
        const uint32_t more = find_best(map, partition, places->candidates, places->zones,
                                        map->replicas - count, best + count);
        QUO_REQUIRE(more > 0);
        for (uint32_t i = count; i < count + more; i++)
            places->candidates[best[i].node] = false;
        count += more;
    }
    *entry = (struct quo_entry){
        .epoch = map->epoch,
        .state = QUO_ENTRY_NORMAL,
        .n = map->replicas,
    };
    for (uint32_t i = 0; i < map->replicas; i++) {
        entry->replicas[i] = map->nodes[best[i].node].replica;
        places->candidates[best[i].node] = true;
    }
}

void quo_map_place(struct quo_map *map)
{
    struct places places;

    QUO_REQUIRE(map->replicas >= 1 && map->replicas <= QUO_REPLICAS_MAX);
    QUO_REQUIRE(map->node_count >= map->replicas && map->node_count <= QUO_NODES_MAX);
    QUO_REQUIRE(map->partition_count >= 1 && map->partition_count <= QUO_PARTITIONS_MAX);
    quo_map_assign_zone_numbers(map, places.zones);
    for (uint32_t i = 0; i < map->node_count; i++)
        places.candidates[i] = !map->nodes[i].leaving;
    for (uint32_t i = 0; i < map->partition_count; i++)
        place_partition(map, i, &places);
}

uint8_t quo_map_prefer(const struct quo_map *map, uint32_t partition, const bool *candidates,
                       uint8_t max, uint16_t *ret)
{
    struct score best[QUO_REPLICAS_MAX];

    QUO_REQUIRE(max >= 1 && max <= QUO_REPLICAS_MAX && candidates != NULL);
    const uint32_t count = find_best(map, partition, candidates, NULL, max, best);
    for (uint32_t i = 0; i < count; i++)
        ret[i] = best[i].node;
    return (uint8_t)count;
}

/* Names that share this hash only share a partition, like the entries of one timeline. */
static uint64_t place_of(uint32_t namespace_id, uint8_t group_depth, struct quo_slice key)
{
    if (quo_collection_of(namespace_id) == QUO_COLLECTION_NONE ||
        (group_depth != 0 && QUO_MUTANT(COLLECTIONS_GROUPED))) {
        const struct quo_slice group = quo_key_group(group_depth, key);
        return XXH3_64bits_withSeed(group.data, group.len, namespace_id);
    }
    /* A note begins with what places its key (note.h). */
    if (quo_collection_of(namespace_id) == QUO_COLLECTION_NOTES)
        return key.len >= 8 ? quo_get_u64(key.data) : 0;
    const struct quo_slice name = quo_collection_name(key);
    return XXH3_64bits_withSeed(name.data, name.len, namespace_id);
}

uint16_t quo_key_partition(uint32_t partition_count, uint32_t namespace_id, uint8_t group_depth,
                           struct quo_slice key)
{
    const uint64_t hash = place_of(namespace_id, group_depth, key);

    /* The count is a power of two, so this takes the hash's top bits, also none for one partition.
     */
    return (uint16_t)(((hash >> 32) * partition_count) >> 32);
}

uint16_t quo_map_partition(const struct quo_map *map, uint32_t namespace_id, struct quo_slice key)
{
    const struct quo_namespace *ns = quo_collection_of(namespace_id) == QUO_COLLECTION_NONE
                                         ? quo_map_namespace_by_id(map, namespace_id)
                                         : NULL;

    return quo_key_partition(map->partition_count, namespace_id, ns != NULL ? ns->group_depth : 0,
                             key);
}

bool quo_prefix_is_in_key_group(uint8_t depth, struct quo_slice prefix)
{
    return quo_key_group(depth, prefix).len < prefix.len ||
           (depth != 0 && QUO_MUTANT(GROUP_WITHOUT_SLASH));
}
