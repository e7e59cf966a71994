/* The setting `access`: who may do what with this proxy. */
#ifndef QUORATE_PROGRAM_ACCESS_SETTING_H
#define QUORATE_PROGRAM_ACCESS_SETTING_H

#include "proxy/access/access.h"
#include "quorate/cluster.h"
#include "quorate/program.h"

/* At the start. Returns what the file that it names says; NULL: everybody may do everything. Fails
 * the program when the file, or the setting itself, is no good. */
struct quo_access *quo_proxy_read_access(const struct quo_program *program,
                                         const struct quo_map *map);
/* Logs that it is in force, and its rights to namespaces that the map lacks. */
void quo_proxy_log_access(const struct quo_access *access, const struct quo_map *map);

#endif
