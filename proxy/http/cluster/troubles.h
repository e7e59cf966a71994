/* The list of troubles that the files overview_*.c fill. Pure. */
#ifndef QUORATE_HTTP_CLUSTER_TROUBLES_H
#define QUORATE_HTTP_CLUSTER_TROUBLES_H

#include "proxy/http/cluster/cluster.h"
#include "proxy/http/common/write_json.h"

/* This is the advice if requests wait although their namespace sends little. */
#define QUO_STARVED_ADVICE "Look for other load, such as a backup, or a starved machine."

struct quo_troubles {
    char (*ret)[QUO_TROUBLE_MAX];
    size_t max, count;
    bool fails;                         /* Because of one of them, some requests fail. */
    char why_not_stop[QUO_TROUBLE_MAX]; /* The first reason to stop no process now, or empty. */
};

/* Adds a sentence with its remedy, or only counts it if the list is full. While this trouble lasts,
 * no further process should be stopped. */
void quo_troubles_add(struct quo_troubles *troubles, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Does the same for a trouble that a restart does not make worse, such as a full quota, and for a
 * slow member, which may itself be stopped. */
void quo_troubles_add_safe_to_stop(struct quo_troubles *troubles, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Calls quo_troubles_add, and sets `fails`. */
#define QUO_TROUBLE_FAILS(troubles, ...)                                                           \
    ((troubles)->fails = true, quo_troubles_add(troubles, __VA_ARGS__))

/* Adds all of the cluster's troubles, worst first. */
void quo_troubles_find(struct quo_troubles *troubles, const struct quo_overview *overview);

/* These add the answers that broke a promise; the processes that lack the map, a link or any sign
 * of life; and the trials that have failed. */
void quo_troubles_add_consistency_violations(struct quo_troubles *troubles,
                                             const struct quo_overview *overview);
void quo_troubles_add_for_nodes_and_proxies(struct quo_troubles *troubles,
                                            const struct quo_overview *overview);
void quo_troubles_add_failed_trial_requests(struct quo_troubles *troubles,
                                            const struct quo_overview *overview);

/* Adds access rules and session keys that differ, failed reloads, and certificates that expire. */
void quo_troubles_add_for_security(struct quo_troubles *troubles,
                                   const struct quo_overview *overview);

/* Writes the member `unlisted_proxies`, if an outage would cost some proxies the cluster's tokens.
 */
void quo_overview_write_unlisted_proxies_json(struct quo_json_writer *w,
                                              const struct quo_overview *overview);

/* Adds a backup that has failed or is overdue. */
void quo_troubles_add_for_backups(struct quo_troubles *troubles,
                                  const struct quo_overview *overview);
/* Writes the member `backups`, if any were ever reported. */
void quo_overview_write_backups_json(struct quo_json_writer *w,
                                     const struct quo_overview *overview);

/* Says why a proxy with these facts cannot be relied on for the cluster's tokens, in a static text
 * that follows its name. Returns NULL if it can. */
const char *quo_proxy_describe_token_trouble(const uint64_t values[QUO_FACTS]);

/* A proxy's latest report, and the name by which operators know that proxy. */
struct quo_proxy_report {
    const char *label;
    const uint64_t *values; /* By enum quo_fact. */
    bool is_listed;         /* It runs under a name from the map. */
};
/* Lists them, this proxy's first. Returns their number. */
uint32_t quo_overview_list_proxy_reports(const struct quo_overview *overview,
                                         struct quo_proxy_report ret[QUO_PROXIES_MAX + 1]);

/* Sets `why_not_stop`, if it is empty, while a process has run too briefly to be judged. */
void quo_troubles_await_started_processes(struct quo_troubles *troubles,
                                          const struct quo_overview *overview);

/* Lists the names of the nodes and proxies that are slow, or have not shown that they keep up.
 * Returns their number. They are an obstacle to a stop that `why_not_stop` leaves out. */
uint32_t quo_overview_list_slow_members(const struct quo_overview *overview,
                                        const char *ret[QUO_NODES_MAX + QUO_PROXIES_MAX]);

/* Returns the name of a node that is up and that this one has long been unable to reach, or NULL.
 */
const char *quo_overview_unreached_peer_name(const struct quo_overview *overview, uint32_t node);

/* Writes the member `all_proxies`. */
void quo_overview_write_proxies_json(struct quo_json_writer *w,
                                     const struct quo_overview *overview);

#endif
