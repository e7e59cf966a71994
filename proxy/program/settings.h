/* The settings of quorate-proxy, as proxy/config.def lists them, and its command line. */
#ifndef QUORATE_PROGRAM_SETTINGS_H
#define QUORATE_PROGRAM_SETTINGS_H

#include "proxy/access/access.h"
#include "proxy/cluster/state/etcd/etcd.h"
#include "quorate/cluster.h"
#include "quorate/program.h"

struct quo_proxy_settings {
#define QUO_TEXT(field, name, preset, variable, help) char field[QUO_CONFIG_TEXT_MAX];
#define QUO_CHOICE(field, name, preset, choices, variable, help) char field[QUO_CONFIG_TEXT_MAX];
#define QUO_NUMBER(field, name, preset, min, max, variable, help) uint64_t field;
#define QUO_SWITCH(field, name, preset, variable, help) bool field;
#include "proxy/config.def"
#undef QUO_TEXT
#undef QUO_CHOICE
#undef QUO_NUMBER
#undef QUO_SWITCH
};

/* The only ones of the process: filled by quo_program_read_settings at the start. */
extern struct quo_proxy_settings quo_proxy_settings;

/* Also tells `ret` of the settings. Fails the program for arguments that are no good. */
void quo_proxy_parse_arguments(int argc, char **argv, struct quo_program *ret);

/* The setting `access`: who may do what with this proxy. */

/* At the start. Returns what the file that it names says; NULL: everybody may do everything. Fails
 * the program when the file, or the setting itself, is no good. */
struct quo_access *quo_proxy_read_access(const struct quo_program *program,
                                         const struct quo_map *map);
/* Logs that it is in force, and its rights to namespaces that the map lacks. */
void quo_proxy_log_access(const struct quo_access *access, const struct quo_map *map);

/* The settings etcd.*. Threads: start-up only. */

/* Returns the etcd that keeps the state of the cluster with this id; NULL: none does. Fails the
 * program for settings or files that are no good. */
struct quo_etcd *quo_proxy_read_etcd(const struct quo_program *program, uint64_t cluster);

/* The zone in which the proxy runs, by its settings. */

/* Logs that the map has no such zone, once until it has. Threads: that of the first loop. */
void quo_proxy_check_zone(const struct quo_map *map);

#endif
