/* GET /v1/cluster/debt: what the nodes have still to deliver, compare and collect until all
 * replicas hold the same, each by itself and added up. Pure.
 */
#ifndef QUORATE_HTTP_DEBT_H
#define QUORATE_HTTP_DEBT_H

#include "proxy/http/request/problem.h"
#include "quorate/metrics.h"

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

/* Those for a replica that cannot be reached or has not taken them yet, with whoever keeps them. */
struct quo_debt_hints quo_debt_hints_for(const struct quo_node_debt *debts, uint32_t count,
                                         uint64_t replica);

/* Writes the JSON document. `text` fails when out of memory. */
void quo_debt_render(const struct quo_node_debt *debts, uint32_t count, const struct quo_map *map,
                     struct quo_text *text);

#endif
