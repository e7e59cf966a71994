/* Gathers what this proxy knows of the nodes, for judge.h and advice.h. Threads: the loop's. */
#ifndef QUORATE_HTTP_CLUSTER_FACTS_H
#define QUORATE_HTTP_CLUSTER_FACTS_H

#include "proxy/cluster/rules/advice.h"
#include "proxy/http/server/exchange.h"

/* Returns the facts of a node that has answered with these gauges. */
struct quo_node_facts quo_facts_from_gauges(uint64_t replica, const uint64_t *gauges);

/* Returns whether any loop reaches the node with this index in the loop's map. */
bool quo_http_is_node_up(const struct quo_http *http, uint32_t node);

/* Uses the gauges that nodes sent last. The nodes are in the order of the loop's map. */
void quo_http_gather_facts(const struct quo_http *http, struct quo_cluster_facts *ret);

/* Calls quo_advise_next_step. Returns false, with no advice, when out of memory. */
bool quo_http_advise(const struct quo_map *map, const struct quo_cluster_facts *facts,
                     struct quo_advice *ret);

#endif
