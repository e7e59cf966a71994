/* Tells the operator what to do if a namespace, or the cluster's own state, has fewer copies than
 * the cluster could keep. That happens after it has grown from one or two nodes. Pure. */
#ifndef QUORATE_PROXY_CLUSTER_RULES_COPIES_H
#define QUORATE_PROXY_CLUSTER_RULES_COPIES_H

#include "quorate/cluster.h"

#define QUO_COPIES_ADVICE_MAX 640u

/* Writes the risk and the commands that end it, or "" if the nodes allow no better protection. */
void quo_advise_on_copies(const struct quo_map *map, char ret[QUO_COPIES_ADVICE_MAX]);

#endif
