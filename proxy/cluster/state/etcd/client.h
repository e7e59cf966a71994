/* Requests to etcd's JSON gateway, one after the other, each to one endpoint; the client logs in
 * where that is needed.
 *
 * Threads: one at a time.
 */
#ifndef QUORATE_CLUSTER_STATE_ETCD_CLIENT_H
#define QUORATE_CLUSTER_STATE_ETCD_CLIENT_H

#include "proxy/cluster/state/etcd/etcd.h"
#include "quorate/metrics.h"

#define QUO_ETCD_ERROR_MAX 256u /* bytes, with the NUL */

enum quo_etcd_reply {
    QUO_ETCD_GOOD = 1,
    QUO_ETCD_NONE,    /* it was not asked */
    QUO_ETCD_REFUSED, /* nothing was done */
    QUO_ETCD_DECIDED, /* it was done or not, as can be read from then on */
    QUO_ETCD_LOST,    /* likewise, or it is still to be done */
};

struct quo_etcd_client;

/* As quo_etcd_new. The options are borrowed. */
enum quo_status quo_etcd_client_new(const struct quo_etcd_options *options,
                                    struct quo_etcd_client **ret, char *why, size_t why_size);
/* No-op for NULL. */
void quo_etcd_client_free(struct quo_etcd_client *client);

uint32_t quo_etcd_client_count(const struct quo_etcd_client *client);
/* The endpoint that is asked: the first, until another one is chosen. */
const char *quo_etcd_client_endpoint(const struct quo_etcd_client *client);
void quo_etcd_client_choose_next(struct quo_etcd_client *client);

/* `path`: behind /v3/. `answer` is empty before, and the caller frees it. */
enum quo_etcd_reply quo_etcd_client_ask(struct quo_etcd_client *client, const char *path,
                                        const struct quo_text *question, struct quo_text *answer);

/* Why the last request was not good, until the next one. */
const char *quo_etcd_client_why(const struct quo_etcd_client *client);
/* Whether etcd itself has said so. */
bool quo_etcd_client_was_answered(const struct quo_etcd_client *client);

#endif
