/* How the cluster is: cluster.c parses and asks the nodes, and the other files write the answers.
 */
#ifndef QUORATE_HTTP_CLUSTER_CLUSTER_H
#define QUORATE_HTTP_CLUSTER_CLUSTER_H

#include <stdint.h>

#include "api/map/zone_loss.h"
#include "proxy/http/common/wish.h"
#include "proxy/http/health/health.h"
#include "proxy/service/nodes/shortage.h"
#include "quorate/cluster_state.h"
#include "quorate/gauge.h"
#include "quorate/metrics.h"

/* What a request asks of the cluster: the query strings under /v1/cluster. Pure.
 */

/* Reads a query string of `timeout` into ret->ask and, of EQUALITY, of `partition`, which must be
 * there. Returns false with a BAD_QUERY or BAD_CONSISTENCY problem. */
bool quo_cluster_parse(struct quo_wish *ret, struct quo_problem *problem);

/* GET /v1/cluster/debt: what the nodes have still to deliver, compare and collect until all
 * replicas hold the same, each by itself and added up. Pure.
 */

/* What one node said. */
struct quo_node_debt {
    uint32_t node;             /* by index of the map */
    bool is_known;             /* it answered, and what it says makes sense */
    struct quo_msg_debts says; /* `hints` borrowed; a whole number of targets */
};

/* Reads the body of a DEBTS message; empty: there was none. */
struct quo_node_debt quo_debt_read(uint32_t node, struct quo_slice body);

/* Seconds until everything that is known of has arrived, at the speed that the nodes have had
 * lately. Returns false if nobody can tell: a node is away, or has not got on lately. */
bool quo_debt_converges(const struct quo_node_debt *debts, uint32_t count, uint64_t *ret_s);

/* Hints that nodes keep. */
struct quo_debt_hints {
    uint64_t count, bytes;
    uint64_t age_s; /* of the oldest one */
};

/* Those for a replica that cannot be reached or has not taken them yet, on all nodes together. */
struct quo_debt_hints quo_debt_hints_for(const struct quo_node_debt *debts, uint32_t count,
                                         uint64_t replica);

/* Writes the JSON document. `text` fails when out of memory. */
void quo_debt_render(const struct quo_node_debt *debts, uint32_t count, const struct quo_map *map,
                     struct quo_text *text);

/* GET /v1/cluster/equality: whether the replicas of a partition hold the same bytes, as they say
 * who read them all. Pure.
 *
 * Namespaces of fewer replicas than the partition has are on its first ones only: the replicas are
 * compared once for each number of replicas that namespaces ask for.
 */

/* What one replica said. */
struct quo_replica_digest {
    uint32_t node; /* by index of the map */
    bool is_known; /* it answered with a digest */
    struct quo_msg_digested says;
};

struct quo_equality_group {
    uint8_t replicas;
    struct quo_replica_digest digests[QUO_REPLICAS_MAX];
};

struct quo_equality {
    uint32_t partition, epoch;
    uint32_t group_count;
    struct quo_equality_group groups[QUO_REPLICAS_MAX];
};

enum quo_equal { QUO_EQUAL_UNKNOWN = 0, QUO_EQUAL_YES, QUO_EQUAL_NO };

/* The groups of a map, without digests. */
void quo_equality_init(struct quo_equality *equality, const struct quo_map *map, uint16_t partition,
                       const struct quo_entry *entry);
/* Reads the body of a DIGESTED message; empty: there was none. */
struct quo_replica_digest quo_equality_read(uint32_t node, struct quo_slice body);

/* Not known: somebody did not answer, or they differ while somebody was written to or deletes are
 * being collected. */
enum quo_equal quo_equality_of_group(const struct quo_equality_group *group);
/* Of all groups. */
enum quo_equal quo_equality_of(const struct quo_equality *equality);

/* Writes the JSON document. `text` fails when out of memory. */
void quo_equality_render(const struct quo_equality *equality, const struct quo_map *map,
                         struct quo_text *text);

/* How a proxy has kept the promises of the levels, as it has checked on its own answers, in a
 * sentence for operators. Pure.
 */

/* "2,104,331 live answers were checked, with no consistency violation. 99.97 % of eventual reads
 * were up to date; the others were a median of 4 ms behind." Empty while nothing was checked.
 * Returns `out`. */
#define QUO_PROMISES_TEXT_MAX 320u
const char *quo_promises_text(const struct quo_promises *promises, char out[QUO_PROMISES_TEXT_MAX]);

/* GET /v1/cluster: how the cluster is, as this proxy sees it, and whether an operator has to do
 * something. Pure.
 */

enum quo_node_state {
    QUO_NODE_SILENT = 0, /* cannot be reached */
    QUO_NODE_SLOW,       /* has answered clearly later than the fastest for long (pace.h) */
    QUO_NODE_UP,
};

/* One storage node. */
struct quo_node_view {
    enum quo_node_state state;
    uint64_t silent_s;   /* since when it is silent */
    uint32_t latency_us; /* of its answers; 0: not known */
    uint32_t partitions; /* that it has a replica of */
    bool knows_clock;
    int64_t ahead_ms; /* its clock, of ours */
    uint64_t gauges[QUO_GAUGE_COUNT];
};

struct quo_overview {
    const char *build; /* release and commit of the proxy */
    const struct quo_map *map;
    struct quo_shortage shortage;
    uint32_t refusing;                         /* partitions whose nodes refuse our map */
    bool is_alone;                             /* no node was ever reached */
    struct quo_node_view nodes[QUO_NODES_MAX]; /* by index in the map */
    const struct quo_node_debt *debts;         /* of those that were asked */
    uint32_t debt_count;
    const char *state_service; /* that keeps the cluster's own state; NULL: the nodes do */
    bool is_elsewhere;         /* a service keeps it, as other proxies have it, and not this one */
    struct quo_state_trouble state_trouble;
    struct quo_promises promises;
};

/* Whether the map has a node there: others may have left their place empty. */
static inline bool quo_overview_has(const struct quo_overview *overview, uint32_t node)
{
    return overview->map->nodes[node].port != 0;
}

static inline uint64_t quo_trouble_seconds(const struct quo_state_trouble *trouble)
{
    return (trouble->us + 999999) / 1000000;
}

/* Of the zone whose loss would be worst now, without the nodes that are silent already. */
struct quo_zone_loss quo_overview_weigh_zones(const struct quo_overview *overview);

/* Writes what is wrong, worst first, as one sentence in each of at most `max` texts; returns how
 * many things are. */
#define QUO_TROUBLE_MAX 512u
size_t quo_overview_troubles(const struct quo_overview *overview, char (*ret)[QUO_TROUBLE_MAX],
                             size_t max);

/* Appends what replicas lack, in sentences that end with a space; nothing if they lack nothing.
 * `differing`: pairs of replicas; `seconds`: until all are equal, NULL: nobody knows. */
void quo_overview_describe_repair(const struct quo_overview *overview, uint64_t differing,
                                  const uint64_t *seconds, struct quo_text *text);

/* Writes the JSON document. `text` fails when out of memory. */
void quo_overview_render(const struct quo_overview *overview, struct quo_text *text);

#endif
