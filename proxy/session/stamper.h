/* The stamper issues a proxy's stamps, makes its reports, and applies the reports of all proxies to
 * tokens (api/protocol/confirmation.md). All loops of a proxy share one, so that a token needs only
 * one stamp for them. It is pure, and its times are in the unit of stamps. */
#ifndef QUORATE_SESSION_STAMPER_H
#define QUORATE_SESSION_STAMPER_H

#include "proxy/session/token.h"

/* This sums up versions that are stamped and not yet confirmed. */
struct quo_unconfirmed {
    uint64_t oldest; /* This is their earliest stamp, or 0 if there are none. */
    struct quo_holders holders;
};

/* Zero-initialise it, and set `next.proxy` before the first stamp. */
struct quo_stamper {
    struct quo_stamp next; /* No stamp will be below this one. */
    uint64_t last;         /* This was the last stamp. */
    struct quo_unconfirmed loops[QUO_LOOPS_MAX];
    struct quo_holders spared; /* Reports have spared these nodes, at most up to `spared_upto`. */
    uint64_t spared_upto;
    struct quo_confirmed_table table;
};

void quo_unconfirmed_add(struct quo_unconfirmed *all, struct quo_unconfirmed one);

/* Stamps a weak version, which stays unconfirmed until the loop rewrites its place in `loops`. */
struct quo_stamp quo_stamper_stamp(struct quo_stamper *stamper, uint32_t loop,
                                   struct quo_holders holders, uint64_t now);
/* Returns whether this proxy has stamps that its last report does not call firm. */
bool quo_stamper_owes_report(const struct quo_stamper *stamper);
/* Adds a new report of this proxy to the table. It spares as many of the nodes `down` as it can. */
void quo_stamper_report(struct quo_stamper *stamper, struct quo_holders down, uint64_t now);
/* Takes from a weak token the stamps and holders that it no longer needs. All replicas have what
 * was stamped up to `equal`. Returns whether it has stamps left, and reports on all are due soon.
 */
bool quo_stamper_relieve(const struct quo_stamper *stamper, struct quo_token *token,
                         uint32_t layout, uint64_t equal, uint64_t now);

#endif
