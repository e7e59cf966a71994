/* Keeps what requests need to know of all partitions at once, so that none has to walk through
 * them. Each summary is made when it is first needed, and again after the map or an entry has
 * changed. Results are borrowed until the next call of the same function. */
#ifndef QUORATE_SERVICE_NODES_SUMMARY_H
#define QUORATE_SERVICE_NODES_SUMMARY_H

#include "proxy/service/nodes/shortage.h"
#include "proxy/service/service.h"

/* Choosing a cover judges at most eleven sets of nodes, so this leaves room for several levels. */
#define QUO_COVERS_KEPT 32u

/* This has a bit for each node, by its index in the map. */
struct quo_node_set {
    uint64_t bits[QUO_NODES_MAX / 64];
};

static inline struct quo_node_set quo_node_set_of(const bool *nodes, uint32_t count)
{
    struct quo_node_set set = {{0}};

    for (uint32_t i = 0; i < count; i++)
        set.bits[i / 64] |= (uint64_t)nodes[i] << i % 64;
    return set;
}

static inline bool quo_node_set_equal(const struct quo_node_set *a, const struct quo_node_set *b)
{
    return memcmp(a, b, sizeof *a) == 0;
}

struct quo_map_summary {
    uint64_t revision; /* The routes had this one. */
    /* This is the sum of all partitions' epochs. It grows whenever the loop learns of a newer
     * replica set, and answers from before that may no longer be a quorum. */
    uint64_t epochs;
    /* [Y13] Up to this epoch, all fills have ended. It is 0 if no such epoch is known. */
    uint32_t filled_epoch;
    uint32_t partitions[QUO_NODES_MAX]; /* Each node is an old or new replica of this many. */
};

/* This is one result of quo_cover_min_partition_replicas. */
struct quo_judged_cover {
    struct quo_node_set nodes;
    uint8_t r, least;
};

struct quo_namespace_summary {
    uint64_t revision;
    uint32_t ns;
    uint32_t most_held;              /* No node is asked for more partitions of it. */
    uint64_t digests[QUO_NODES_MAX]; /* Each node holds it under the entries with this digest. */
    uint32_t judged_count;           /* The last QUO_COVERS_KEPT of these are in `judged`. */
    struct quo_judged_cover judged[QUO_COVERS_KEPT];
};

struct quo_summaries {
    struct quo_map_summary map;
    struct quo_namespace_summary *namespaces[QUO_NAMESPACES_MAX]; /* They follow the map's order. */
    struct quo_namespace_summary spare; /* All namespaces share it while memory is short. */
    struct {
        uint64_t revision;
        struct quo_node_set up;
        struct quo_shortage counts;
    } shortage;
};

const struct quo_map_summary *quo_summary_of_map(struct quo_service *service);
struct quo_namespace_summary *quo_summary_of_namespace(struct quo_service *service,
                                                       const struct quo_namespace *ns);
/* Counts the partitions that lack quorums among the nodes that are up now. */
const struct quo_shortage *quo_summary_of_shortage(struct quo_service *service);

void quo_summaries_free(struct quo_summaries *summaries);

#endif
