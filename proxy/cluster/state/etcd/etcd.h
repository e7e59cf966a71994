/*
 * Keeps the cluster's state in etcd, for operators who already run it. One thread makes the calls
 * for all event loops, so that none of them blocks. It serves one call at a time, trying the
 * endpoints in turn until one answers.
 *
 * A change whose response was lost is resent unchanged to the next endpoint. It cannot take effect
 * twice, because it names the revision that it replaces. If the second attempt is refused, the
 * value that etcd returns shows whether the first took effect.
 */
#ifndef QUORATE_CLUSTER_STATE_ETCD_ETCD_H
#define QUORATE_CLUSTER_STATE_ETCD_ETCD_H

#include "quorate/cluster_state.h"
#include "quorate/mailbox.h"
#include "quorate/status.h"

/* An empty string means "not set". The strings must outlive the objects made from them. */
struct quo_etcd_options {
    const char *endpoints;     /* "http://10.0.0.1:2379, http://10.0.0.2:2379" */
    const char *user;          /* If empty, there is no login. */
    const char *password_file; /* read at each login */
    const char *authority;     /* A PEM file of CAs for https; if empty, the system's. */
    const char *certificate;   /* A PEM file with a client certificate, if any. */
    const char *key;           /* PEM file with its key */
    uint64_t cluster;          /* The cluster's id, which is part of the keys. */
};

struct quo_etcd;

/* Starts the thread. Returns QUO_OK, or QUO_INVALID or QUO_NO_MEMORY with a message in `why` that
 * reads on from the setting's name, "etcd.endpoints". Call it before other threads exist. */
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
