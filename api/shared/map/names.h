/* What namespaces, nodes, zones and hosts may be called. */
#ifndef QUORATE_API_CLUSTER_NAMES_H
#define QUORATE_API_CLUSTER_NAMES_H

#include "quorate/cluster.h"

/* Whether `name` ends within its array and is [a-z][a-z0-9_-]*. */
bool quo_name_valid(const char name[QUO_NAME_MAX + 1]);

/* Whether `zone` ends within its array and is [a-z0-9][a-z0-9_.-]*, as clouds name theirs. */
bool quo_zone_valid(const char zone[QUO_NAME_MAX + 1]);

/* Whether `host` ends within its array, is not empty and has only what host names and numeric
 * addresses are made of: letters, digits, "-", ".", "_", ":", and "%" before a zone. */
bool quo_host_valid(const char host[QUO_HOST_MAX + 1]);

/* What keeps a host that somebody has written from being one: a port, a URL, several of them.
 * Returns a clause, "host must be ...", static
 * storage, or NULL. `host` ends with a NUL. */
const char *quo_host_fault(const char *host);

#endif
