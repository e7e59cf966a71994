/* The zone in which the proxy runs, by its settings. */
#ifndef QUORATE_PROGRAM_OWN_ZONE_H
#define QUORATE_PROGRAM_OWN_ZONE_H

#include "quorate/cluster.h"

/* Logs that the map has no such zone, once until it has. Threads: that of the first loop. */
void quo_proxy_check_zone(const struct quo_map *map);

#endif
