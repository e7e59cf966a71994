/* An instance is a proxy together with its state directory. Two can have the same name, if one
 * hangs and is replaced. So the nodes keep a register of all that trust their tokens without a time
 * limit, and a revocation waits for each (api/protocol/access.md).
 *
 * The register is a series of entries: be64 instance | the name, filled with NULs to 64 bytes.
 * These functions are pure.
 */
#ifndef QUORATE_HTTP_CLUSTER_INSTANCES_H
#define QUORATE_HTTP_CLUSTER_INSTANCES_H

#include "proxy/http/health/traffic.h"

#define QUO_INSTANCES_MAX 1024u

bool quo_instances_have(struct quo_slice instances, uint64_t instance, const char *name);

/* Writes the register with one more entry. Returns false if it is full, or when out of memory. */
bool quo_instances_add(struct quo_slice instances, uint64_t instance, const char *name,
                       struct quo_text *out);

/* Writes the register without the instances of this name that have not reported. */
void quo_instances_remove_silent(struct quo_slice instances, struct quo_slice name,
                                 const struct quo_traffic_sum *reports, struct quo_text *out);

/* Finds the next name of which an instance is silent although nothing else shows that: another
 * proxy reports under the name, or the map has dropped it while it had several instances. *at is 0
 * at first. Returns NULL after the last name, and otherwise borrows from `instances`. */
const char *quo_instances_find_replaced(struct quo_slice instances, const struct quo_map *map,
                                        const struct quo_traffic_sum *reports, size_t *at);

/* Returns whether any proxy has reported under this name. */
bool quo_has_proxy_reported(const struct quo_traffic_sum *reports, const char *name);

#endif
