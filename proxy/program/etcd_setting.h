/* The settings etcd.*. Threads: start-up only. */
#ifndef QUORATE_PROGRAM_ETCD_SETTING_H
#define QUORATE_PROGRAM_ETCD_SETTING_H

#include "proxy/cluster/state/etcd/etcd.h"
#include "quorate/program.h"

/* Returns the etcd that keeps the state of the cluster with this id; NULL: none does. Fails the
 * program for settings or files that are no good. */
struct quo_etcd *quo_proxy_read_etcd(const struct quo_program *program, uint64_t cluster);

#endif
