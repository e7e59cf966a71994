/*
 * Checks on this loop's answers that the consistency levels keep their promises
 * (api/protocol/coordinator.md, "Checks on live traffic").
 *
 * For a sample of keys, the audit remembers the newest version that a completed operation showed to
 * be on a write quorum. A strong operation that begins later must show that version or a newer one.
 * Once a second, new versions are sent to the other loops and proxies. There a version counts from
 * its arrival, which is after the completion whatever the clocks say. So no clock is trusted, and
 * there are no false alarms.
 */
#ifndef QUORATE_SERVICE_AUDIT_H
#define QUORATE_SERVICE_AUDIT_H

#include "proxy/service/ops.h"

struct quo_service;

#define QUO_AUDIT_KEYS 4096u
/* This is added to the seed in the options. */
#define QUO_AUDIT_SEED UINT64_C(0x6175646974)

struct quo_audit_shown {
    uint64_t since_us; /* When this loop learned that the version was shown; 0 if unused. */
    struct quo_version version;
    uint32_t epoch;  /* The partition's epoch then; 0 if another loop or proxy showed it. */
    bool may_vanish; /* It may be a delete, which leaves no version once it is collected. */
};

struct quo_audit_key {
    uint64_t hash; /* the same at all proxies */
    struct quo_audit_shown newest;
    struct quo_audit_shown before; /* for operations that began before `newest` was known */
    bool is_news;                  /* The other loops and proxies have not been told yet. */
};

struct quo_audit {
    struct quo_audit_options options;
    struct quo_audit_key keys[QUO_AUDIT_KEYS];
    uint32_t news;        /* The number of keys with is_news. */
    uint64_t tell_us;     /* When to send them; UINT64_MAX if there are none. */
    uint32_t least_epoch; /* Versions shown under maps older than this may have been lost. */
    bool is_off;          /* A running plan has accepted a loss of data. */
};

void quo_audit_init(struct quo_service *service, const struct quo_audit_options *options);
/* Call when the map has changed. A plan that accepts a loss makes the audit forget all [H5]. */
void quo_audit_on_map_change(struct quo_service *service);

/* Returns whether a read below strong should check all replicas after it has answered. */
bool quo_audit_should_read_all(const struct quo_service *service, uint64_t seed);

/*
 * Checks an operation's answer; `response` is what the client gets. Requires that the operation
 * still has its key.
 */
void quo_audit_check_answer(struct quo_service *service, const struct quo_op *op,
                            const struct quo_outcome *outcome, const struct quo_response *response);
/* Call when the operation is completely over. */
void quo_audit_record_read_staleness(struct quo_service *service, const struct quo_op *op);

/* Handles a SHOWN frame, whose body is borrowed for the call. A malformed one is ignored. */
void quo_audit_on_frame(struct quo_service *service, const struct quo_frame *frame);
/* Returns when new versions are to be sent, or UINT64_MAX if there are none. */
uint64_t quo_audit_next_send_deadline(const struct quo_service *service);
void quo_audit_send_versions_if_due(struct quo_service *service, uint64_t mono_us);

#endif
