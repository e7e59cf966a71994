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

/* The process's settings, which quo_program_read_settings fills at startup. */
extern struct quo_proxy_settings quo_proxy_settings;

/* Also gives `ret` the table of settings. Ends the program if the arguments are invalid. */
void quo_proxy_parse_arguments(int argc, char **argv, struct quo_program *ret);

/* The setting `access`: who may do what with this proxy. */

/* Reads the access file at startup. Returns NULL if all clients may do everything. Ends the program
 * if the file or the setting is invalid. */
struct quo_access *quo_proxy_read_access_file(const struct quo_program *program,
                                              const struct quo_map *map);
/* Logs that the table is in use, and warns of rights to namespaces that the map lacks. */
void quo_proxy_log_access_rules(const struct quo_access *access, const struct quo_map *map);

/* The settings etcd.*. Threads: start-up only. */

/* Returns the etcd that keeps this cluster's state, or NULL if none is configured. Ends the program
 * if the settings or their files are invalid. */
struct quo_etcd *quo_proxy_open_etcd(const struct quo_program *program, uint64_t cluster);

/* The setting `zone`: where the proxy runs. */

/* Warns if the map lacks this zone, once each time it goes missing. Threads: the first loop's. */
void quo_proxy_warn_if_zone_missing(const struct quo_map *map);

/* Returns whether the setting access is local: the operator has neither named a file, nor chosen to
 * let everybody in. */
bool quo_proxy_is_local(void);

/* A container has to listen beyond loopback even for its own host. The value "direct" allows that,
 * and still keeps out the web pages that "local" does. */
bool quo_proxy_refuses_foreign_hosts(void);

#endif
