/*
 * Logs the violations that an event loop's audit finds (proxy/service/audit/audit.h).
 *
 * Threads: each loop has its own.
 */
#ifndef QUORATE_PROGRAM_AUDIT_LOG_H
#define QUORATE_PROGRAM_AUDIT_LOG_H

#include "proxy/service/service.h"
#include "quorate/log.h"

struct quo_audit_log {
    const struct quo_map *map;
    struct quo_env *env;
    struct quo_log_gate gate;
};

/* A quo_audit_fn whose `context` is a struct quo_audit_log. */
void quo_audit_log_finding(void *context, const struct quo_audit_finding *finding);

#endif
