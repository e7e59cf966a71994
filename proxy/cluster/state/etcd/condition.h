/* Whether etcd serves this proxy, as far as its last calls show, and what the log says of that. No
 * I/O, no clock.
 *
 * It may go on telling the state and take no changes of it: at its quota, for example. Then it is
 * well again only when it has taken a change.
 */
#ifndef QUORATE_CLUSTER_STATE_ETCD_CONDITION_H
#define QUORATE_CLUSTER_STATE_ETCD_CONDITION_H

#include "quorate/cluster_state.h"

#define QUO_ETCD_REASONS_MAX 8u /* that are logged until etcd is well again */

/* Zero-initialise. */
struct quo_etcd_condition {
    uint64_t since_us;  /* 0: it is well */
    bool answers;       /* it tells the state */
    size_t change_size; /* of the change that it did not take; 0: none */
    uint64_t tried_us;  /* when it was given a change last */
    char why[QUO_STATE_WHY_MAX];
    uint64_t reasons[QUO_ETCD_REASONS_MAX]; /* hashes of those that were logged */
    uint32_t reason_count;
};

/* How a call has ended. */
struct quo_etcd_end {
    size_t change_size; /* bytes; 0: it has only read */
    bool is_good;       /* also if the value had another version */
    bool was_answered;  /* if not: by etcd, which has said why */
    const char *why;
};

enum quo_etcd_news {
    QUO_ETCD_NO_NEWS = 0,
    QUO_ETCD_IS_AWAY, /* for a reason that was not logged yet */
    QUO_ETCD_TAKES_NO_CHANGES,
    QUO_ETCD_IS_BACK,
};
enum quo_etcd_news quo_etcd_condition_hear(struct quo_etcd_condition *condition,
                                           const struct quo_etcd_end *end, uint64_t now_us);

/* Whether a change of this size should be tried, since nothing else shows that etcd takes changes
 * again; 0: no. */
size_t quo_etcd_condition_wants(const struct quo_etcd_condition *condition, uint64_t now_us);

void quo_etcd_condition_describe(const struct quo_etcd_condition *condition, uint64_t now_us,
                                 struct quo_state_trouble *ret);

#endif
