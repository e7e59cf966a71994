/* What a proxy measures of itself and of the nodes, for /metrics, /readyz and /v1/cluster. */
#ifndef QUORATE_HTTP_HEALTH_HEALTH_H
#define QUORATE_HTTP_HEALTH_HEALTH_H

#include "proxy/access/access.h"
#include "proxy/http/syntax/guard.h"
#include "proxy/service/nodes/gauges.h"
#include "proxy/service/nodes/shortage.h"
#include "proxy/service/scan/survey.h"
#include "proxy/service/service.h"
#include "quorate/base.h"
#include "quorate/gauge.h"
#include "quorate/limits.h"
#include "quorate/metrics.h"
#include "quorate/net.h"
#include "quorate/tls.h"

/* What one loop's HTTP server counts. Written by its thread, read by any (relaxed).
 */

struct quo_http_stats {
#define QUO_SERVICE_COUNTER(field, metric, help)
#define QUO_NET_COUNTER(field, metric, help)
#define QUO_HTTP_COUNTER(field, metric, help) _Atomic uint64_t field;
#include "proxy/http/health/counters.def"
#undef QUO_SERVICE_COUNTER
#undef QUO_NET_COUNTER
#undef QUO_HTTP_COUNTER
    _Atomic uint64_t lacking; /* partitions without a quorum when the loop last looked */
    /* `below` of struct quo_shortage, at the same time. */
    _Atomic uint32_t below[QUO_REPLICAS_MAX + 1][QUO_REPLICAS_MAX + 1];
    _Atomic uint64_t responses[600];              /* by status */
    _Atomic uint64_t floods[QUO_FLOOD_COUNT];     /* connections closed for each */
    _Atomic uint64_t refusals[QUO_REFUSAL_COUNT]; /* requests and lines of batches */
};

/* What strangers on other machines can do, each by the name of its warning in the log. */
struct quo_http_open {
    bool access_open;     /* read and write, over HTTP */
    bool access_readable; /* read tokens and data that others send in the clear */
    bool cluster_open;    /* everything, by the port for other proxies */
};

/* Where the numbers of every loop are. Filled before any loop serves, then only read. */
struct quo_http_sources {
    const char *build; /* release and commit of the program */
    uint32_t loops;
    const struct quo_node_clocks *clocks;
    const struct quo_tls *tls;          /* NULL: there is none */
    const struct quo_member_tls *links; /* their TLS; NULL: there is none */
    struct quo_http_open open;
    struct {
        const struct quo_service_stats *service;
        const struct quo_net_stats *net;
        const struct quo_http_stats *http;
    } at[QUO_LOOPS_MAX];
};

/* The most partitions without a quorum that any loop has seen last. Any thread. */
uint64_t quo_http_lacking(const struct quo_http_sources *sources);
/* The same for each namespace. */
void quo_http_shortage(const struct quo_http_sources *sources, struct quo_shortage *ret);
/* In how many partitions nodes refuse the proxy's map, at the loop that met most of them. */
uint64_t quo_http_map_refused(const struct quo_http_sources *sources);

/* How the proxy has kept the promises of levels, as it has checked on its own answers. */
struct quo_promises {
    uint64_t checked;    /* answers that were compared with earlier ones */
    uint64_t violations; /* of them, those that showed too little */
    /* Eventual reads that were compared with all replicas. */
    uint64_t current;   /* that missed nothing */
    uint64_t behind;    /* that missed something */
    uint64_t behind_us; /* of these: how old that was, at the median */
};
struct quo_promises quo_http_promises(const struct quo_http_sources *sources);

/* Writes everything of /metrics: sums over all loops. Any thread, with its own map and env. */
void quo_http_exposition(const struct quo_http_sources *sources, const struct quo_map *map,
                         struct quo_env *env, struct quo_text *text);
/* What belongs to /metrics besides, if the proxy has an access file. Any thread that may read
 * `access` now. */
void quo_http_access_exposition(const struct quo_http_sources *sources,
                                const struct quo_access *access, struct quo_text *text);

/* Whether the proxy can serve, and what is wrong though it can. Threads: any. */

/* Writes what /readyz says of a proxy that is not stopping. `needs_quorum`: it is only ready if
 * every partition has one. `shows_names`: of namespaces, which not everybody may know. `map`: of
 * the thread that asks. */
bool quo_http_readiness(const struct quo_http_sources *sources, const struct quo_map *map,
                        bool needs_quorum, bool shows_names, struct quo_env *env,
                        struct quo_text *text);

/* The node whose clock is furthest from ours. Returns how many are further than replicas allow
 * (QUO_SKEW_MAX_MS); 0, with nothing returned, if none is. */
uint32_t quo_http_clocks_apart(const struct quo_http_sources *sources, const struct quo_map *map,
                               struct quo_env *env, const char **ret_node, int64_t *ret_ahead_ms);

/* Whose requests lack a quorum, in words. Pure. */

#define QUO_SHORTAGE_TEXT_MAX (2u * QUO_NAME_MAX + 48u)

/* What continues "4 partitions lack a quorum": " for namespace prices", " for namespaces prices,
 * rights and 3 others", or nothing if that holds for every namespace. Who must not learn their
 * names (`shows_names`) is told how many they are. Returns `out`. */
const char *quo_shortage_text(const struct quo_map *map, const struct quo_shortage *shortage,
                              bool shows_names, char out[QUO_SHORTAGE_TEXT_MAX]);

/* What the storage nodes are measured by, as each said last: asked of all now and then by one loop
 * for the whole proxy, and whenever somebody wants to know how the cluster is.
 *
 * Threads: any.
 */

/* Zero-initialise. */
struct quo_node_gauges {
    _Atomic uint64_t asked_us; /* mono us; 0: never */
    /* By index in the map; one more than each says, so that 0 is QUO_GAUGE_UNKNOWN. */
    _Atomic uint64_t more[QUO_NODES_MAX][QUO_GAUGE_COUNT];
};

/* QUO_GAUGE_UNKNOWN if the node did not say it when it was asked last. */
uint64_t quo_node_gauge(const struct quo_node_gauges *gauges, uint32_t node, enum quo_gauge gauge);

/* Asks the nodes of the service's map if it is time to. `gauges` outlives the service. */
void quo_node_gauges_look(struct quo_node_gauges *gauges, struct quo_service *service,
                          const struct quo_map *map, uint64_t now_us);

/* Takes in the answers to quo_gauges_ask. */
void quo_node_gauges_hear(struct quo_node_gauges *gauges, const struct quo_survey_answer *answers,
                          uint32_t count);

/* Which nodes an operator is told to be slow. One late answer says little on a busy machine, so a
 * node has to be late for long. A node that is far away is not late: what its answers take is
 * compared with what a message there and back takes at least. Pure.
 */

/* A node is late if it takes this long to answer, so many times longer than the fastest, and so
 * many times longer than the way there and back. */
#define QUO_PACE_LATE_US 20000u
#define QUO_PACE_FACTOR 5u
#define QUO_PACE_LOOK_US 1000000u /* between two looks that count */
#define QUO_PACE_LOOKS 30u        /* in a row at which a slow node was late */
/* The way is the shortest of this time or the time before: nodes move, and networks find others. */
#define QUO_PACE_WAY_US 300000000u

/* What one loop has seen, nodes by index in the map. Zero-initialise. */
struct quo_pace {
    uint64_t looked_us;
    uint32_t latency_us[QUO_NODES_MAX]; /* at the last look */
    uint8_t late[QUO_NODES_MAX];        /* looks in a row */
    uint64_t way_since_us;
    uint32_t way_us[QUO_NODES_MAX], way_before_us[QUO_NODES_MAX]; /* 0: none was seen */
};

/* Looks at how long nodes take to answer, and how long the last message there and back took that
 * had nothing to wait for; 0: not known, or it cannot be reached. A time that has not changed since
 * the last look is of no new answer, and says nothing. */
void quo_pace_look(struct quo_pace *pace, const uint32_t *latency_us, const uint32_t *way_us,
                   uint32_t count, uint64_t now_us);

static inline bool quo_pace_is_slow(const struct quo_pace *pace, uint32_t node)
{
    return pace->late[node] >= QUO_PACE_LOOKS;
}

/* What this proxy sees of the cluster without asking anybody. */

/* When a loop saw last that it reaches each node, by index in the map; mono us, 0: never. Threads:
 * any. Zero-initialise. */
struct quo_sights {
    _Atomic uint64_t seen_us[QUO_NODES_MAX];
};

/* To be called by every loop, each second at least. */
void quo_sights_look(struct quo_sights *sights, const struct quo_service *service,
                     const struct quo_map *map, uint64_t now_us);

/* For how many seconds no loop has reached the node. `began_us`: when the proxy did. */
uint64_t quo_sights_silent_s(const struct quo_sights *sights, uint32_t node, uint64_t began_us,
                             uint64_t now_us);

/* Looks at how fast the loop of the service reaches the nodes. To be called each second at least.
 */
void quo_http_view_pace(const struct quo_service *service, const struct quo_peers *nodes,
                        const struct quo_map *map, uint64_t now_us, struct quo_pace *pace);

/* Writes what belongs to /metrics, of nodes that have said it. */
void quo_node_gauges_exposition(const struct quo_node_gauges *gauges, const struct quo_map *map,
                                struct quo_text *text);

#endif
