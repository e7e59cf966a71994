/* The state of the cluster in etcd, for who runs that already. One thread asks it for all loops, so
 * that none of them waits: it takes one call after the other, and for each one endpoint after the
 * other until one answers.
 *
 * A change whose answer was lost is sent to the next endpoint as it was. It cannot take effect
 * twice, since it names the revision that it replaces; if it is refused there, the value that etcd
 * then shows says whether it took effect the first time.
 */
#ifndef QUORATE_CLUSTER_STATE_ETCD_ETCD_H
#define QUORATE_CLUSTER_STATE_ETCD_ETCD_H

#include "quorate/cluster_state.h"
#include "quorate/mailbox.h"
#include "quorate/status.h"

/* Texts are empty for "none", and borrowed for the life of what is made of them. */
struct quo_etcd_options {
    const char *endpoints;     /* "http://10.0.0.1:2379, http://10.0.0.2:2379" */
    const char *user;          /* none: etcd asks nobody who he is */
    const char *password_file; /* read at each login */
    const char *authority;     /* PEM file, for https; none: those that the system trusts */
    const char *certificate;   /* PEM file, shown to etcd; none: no certificate is */
    const char *key;           /* PEM file with its key */
    uint64_t cluster;          /* its id, which is part of the keys */
};

struct quo_etcd;

/* Starts the thread. Returns QUO_OK; QUO_INVALID or QUO_NO_MEMORY, with `why` in words that follow
 * the name of the setting "etcd.endpoints". To be called while there are no other threads. */
enum quo_status quo_etcd_new(const struct quo_etcd_options *options, struct quo_etcd **ret,
                             char *why, size_t why_size);
/* Requires that every call was answered. No-op for NULL. */
void quo_etcd_free(struct quo_etcd *etcd);

/* One for each loop. Threads: the loop's. */
struct quo_etcd_state {
    struct quo_cluster_state state;
    struct quo_etcd *etcd;
    struct quo_mailbox *mailbox; /* the loop's */
};
void quo_etcd_state_init(struct quo_etcd_state *state, struct quo_etcd *etcd,
                         struct quo_mailbox *mailbox);

#endif
