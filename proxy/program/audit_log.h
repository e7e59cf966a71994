/* Writes into the log what the audit of a loop finds (proxy/service/audit/audit.h).
 *
 * Threads: each loop has its own.
 */
#ifndef QUORATE_PROGRAM_AUDIT_LOG_H
#define QUORATE_PROGRAM_AUDIT_LOG_H

#include "proxy/service/service.h"

struct quo_audit_log {
    const struct quo_map *map;
    struct quo_env *env;
    uint64_t logged_us; /* 0: nothing was */
    uint64_t unlogged;  /* findings since then: one a second is written */
};

/* A quo_audit_fn; `context`: a struct quo_audit_log. */
void quo_audit_log(void *context, const struct quo_audit_finding *finding);

#endif
