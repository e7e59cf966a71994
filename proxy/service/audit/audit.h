/* Whether this loop keeps the promises of the levels, checked on the answers that it gives
 * (api/protocol/coordinator.md, "Checks on live traffic").
 *
 * Of some keys the newest version is remembered that a completed operation has shown, if that is on
 * a write quorum. A strong operation that begins later must show this version or a newer one. Each
 * second the other loops and the other proxies are told of what is new here. For them it counts
 * from its arrival, which is after the completion whatever the clocks say: so no clock is trusted,
 * and there are no false alarms.
 */
#ifndef QUORATE_SERVICE_AUDIT_H
#define QUORATE_SERVICE_AUDIT_H

#include "proxy/service/ops.h"

struct quo_service;

#define QUO_AUDIT_KEYS 4096u
/* Of the hash of a key. It is no secret, and nobody gains by keys that meet in one slot. */
#define QUO_AUDIT_SEED UINT64_C(0x6175646974)

struct quo_audit_shown {
    uint64_t since_us; /* when it was known that the version was shown; 0: none is */
    struct quo_version version;
    uint32_t epoch;  /* of the partition then; 0: another loop or proxy has shown it */
    bool may_vanish; /* it may be a delete: the key has no version once that is collected */
};

struct quo_audit_key {
    uint64_t hash; /* the same at all proxies */
    struct quo_audit_shown newest;
    struct quo_audit_shown before; /* for operations that began before `newest` was known */
    bool is_news;                  /* which the others have not been told of */
};

struct quo_audit {
    struct quo_audit_options options;
    struct quo_audit_key keys[QUO_AUDIT_KEYS];
    uint32_t news;        /* keys that are */
    uint64_t tell_us;     /* when to tell of them next; UINT64_MAX: there are none */
    uint32_t least_epoch; /* of the map: what was shown under older ones may be lost */
    bool is_off;          /* data may be lost now, as an operator has accepted */
};

void quo_audit_init(struct quo_service *service, const struct quo_audit_options *options);
/* The map has changed: where somebody has accepted to lose data, all that is known is forgotten. */
void quo_audit_follow_map(struct quo_service *service);

/* Whether a read that is not strong is to look, once it has answered, at what all replicas have. */
bool quo_audit_looks_at_all(const struct quo_service *service, uint64_t seed);

/* The operation ended so; `response` is what the requester gets. Requires that its key is there. */
void quo_audit_answer(struct quo_service *service, const struct quo_op *op,
                      const struct quo_outcome *outcome, const struct quo_response *response);
/* Nothing more comes of the operation. */
void quo_audit_end(struct quo_service *service, const struct quo_op *op);

/* A SHOWN frame came; its body is borrowed until the return. What is malformed is ignored. */
void quo_audit_on_frame(struct quo_service *service, const struct quo_frame *frame);
/* When it wants to tell the others; UINT64_MAX: there is nothing new. */
uint64_t quo_audit_deadline(const struct quo_service *service);
void quo_audit_expire(struct quo_service *service, uint64_t mono_us);

#endif
