/* Requests for the cluster's tokens: tokens.c reads and writes the list, and tokens_rules.c decides
 * and describes, without any I/O. */
#ifndef QUORATE_HTTP_CLUSTER_TOKENS_H
#define QUORATE_HTTP_CLUSTER_TOKENS_H

#include "proxy/access/file/issued_text.h"
#include "proxy/http/server/exchange.h"

/* Reads the list or the register of instances from the nodes, also if etcd keeps the map. It is
 * empty if the nodes have confirmed that they keep no state yet. Threads: the loop's. */
void quo_tokens_read_stored(struct quo_http *http, enum quo_state_key key, quo_state_fn *done,
                            void *context);

struct quo_tokens_change {
    const struct quo_access *file;
    const struct quo_issued *issued;
    const struct quo_access_identity *who; /* The sender. */
    struct quo_text lines;                 /* The result, which is to be merged into the list. */
};

/* These add all tokens of a table, or revoke the one with this hash. They return false with the
 * problem, and write no line for what is so already. */
bool quo_tokens_add(struct quo_tokens_change *change, const struct quo_access *added,
                    struct quo_problem *problem);
bool quo_tokens_revoke(struct quo_tokens_change *change, struct quo_slice hash,
                       struct quo_problem *problem);

/* Writes the list as JSON, and names the proxies of the map, the register and the reports that do
 * not use it. */
void quo_tokens_render(const struct quo_issued *issued, struct quo_slice instances,
                       const struct quo_map *map, const struct quo_traffic_sum *reports,
                       bool has_all_reports, struct quo_text *text);

#endif
