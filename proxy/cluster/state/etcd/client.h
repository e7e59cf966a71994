/*
 * A client for etcd's JSON gateway. It sends one request at a time, each to one endpoint, and logs
 * in when needed.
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
    QUO_ETCD_NONE,    /* The request was not sent. */
    QUO_ETCD_REFUSED, /* etcd refused it, and did nothing. */
    QUO_ETCD_DECIDED, /* It may have taken effect; a later read shows whether it did. */
    QUO_ETCD_LOST,    /* It may have taken effect, or may still do so. */
};

struct quo_etcd_client;

/* As quo_etcd_new. The options are borrowed. */
enum quo_status quo_etcd_client_new(const struct quo_etcd_options *options,
                                    struct quo_etcd_client **ret, char *why, size_t why_size);
/* No-op for NULL. */
void quo_etcd_client_free(struct quo_etcd_client *client);

uint32_t quo_etcd_client_count_endpoints(const struct quo_etcd_client *client);
/* Returns the current endpoint: the first, until the next is chosen. */
const char *quo_etcd_client_endpoint(const struct quo_etcd_client *client);
void quo_etcd_client_switch_endpoint(struct quo_etcd_client *client);

/* Sends a request to /v3/`path`. `answer` must be empty, and the caller frees it. */
enum quo_etcd_reply quo_etcd_client_send_request(struct quo_etcd_client *client, const char *path,
                                                 const struct quo_text *question,
                                                 struct quo_text *answer);

/* Returns why the last request failed. The text is valid until the next request. */
const char *quo_etcd_client_last_error(const struct quo_etcd_client *client);
/* Returns whether that reason came from etcd itself. */
bool quo_etcd_client_is_server_error(const struct quo_etcd_client *client);

#endif
