/*
 * Tracks etcd's health from this proxy's recent calls, and decides what to log. No I/O, no clock.
 *
 * etcd may serve reads but refuse changes, for example at its quota. It then counts as healthy
 * again only once it has accepted a change.
 */
#ifndef QUORATE_CLUSTER_STATE_ETCD_CONDITION_H
#define QUORATE_CLUSTER_STATE_ETCD_CONDITION_H

#include "quorate/cluster_state.h"

#define QUO_ETCD_REASONS_MAX 8u /* The most distinct reasons logged during one outage. */

/* Zero-initialise. */
struct quo_etcd_condition {
    uint64_t since_us;  /* When the trouble began; 0 if etcd is healthy. */
    bool answers;       /* It still serves reads. */
    size_t change_size; /* The size of the largest failed change, or 0. */
    uint64_t tried_us;  /* When a change last failed. */
    char why[QUO_STATE_WHY_MAX];
    uint64_t reasons[QUO_ETCD_REASONS_MAX]; /* Hashes of the reasons already logged. */
    uint32_t reason_count;
};

/* The outcome of one call. */
struct quo_etcd_end {
    size_t change_size; /* In bytes; 0 for a read. */
    bool is_good;       /* Also true if the value had another version. */
    bool was_answered;  /* On failure: the reason came from etcd itself. */
    const char *why;
};

enum quo_etcd_news {
    QUO_ETCD_NO_NEWS = 0,
    QUO_ETCD_IS_AWAY, /* It is unavailable, for a reason not logged yet. */
    QUO_ETCD_TAKES_NO_CHANGES,
    QUO_ETCD_IS_BACK,
};
enum quo_etcd_news quo_etcd_condition_record_call(struct quo_etcd_condition *condition,
                                                  const struct quo_etcd_end *end, uint64_t now_us);

/* Returns the size of a test change to send now, or 0 for none. Nothing else would show that etcd
 * accepts changes again. */
size_t quo_etcd_condition_due_probe_size(const struct quo_etcd_condition *condition,
                                         uint64_t now_us);

void quo_etcd_condition_describe(const struct quo_etcd_condition *condition, uint64_t now_us,
                                 struct quo_state_trouble *ret);

#endif
