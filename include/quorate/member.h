/* The identities that a cluster certificate proves. They are among its DNS names: a node's replica
 * id in 16 hexadecimal digits, or "proxy" for any proxy. Other names are host names for clients,
 * and are ignored here. */
#ifndef QUORATE_MEMBER_H
#define QUORATE_MEMBER_H

#include <stdint.h>

#include "quorate/base.h"
#include "quorate/limits.h"

/* The size of "proxy" or a replica id, with the NUL. */
#define QUO_MEMBER_TEXT 17u

/* A zeroed struct holds no identity. */
struct quo_member_names {
    bool proxy;
    uint32_t replica_count;
    uint64_t replicas[QUO_MEMBER_REPLICAS_MAX];
};

/* Adds one of the certificate's DNS names. Replica ids beyond QUO_MEMBER_REPLICAS_MAX are
 * ignored. */
void quo_member_add_dns_name(struct quo_member_names *names, struct quo_slice dns_name);
/* Returns whether the certificate names this replica, or a proxy if `replica` is 0. */
bool quo_member_is_in_certificate(const struct quo_member_names *names, uint64_t replica);
/* Writes the DNS name that identifies the replica, or a proxy if `replica` is 0. Returns `out`. */
const char *quo_member_format_dns_name(uint64_t replica, char out[QUO_MEMBER_TEXT]);

#endif
