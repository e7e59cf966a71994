/* Encodes requests to etcd's JSON gateway (/v3), and decodes its responses. There, keys and values
 * are base64, numbers are strings, and false, zero or empty members are omitted. No I/O. */
#ifndef QUORATE_CLUSTER_STATE_ETCD_MESSAGE_H
#define QUORATE_CLUSTER_STATE_ETCD_MESSAGE_H

#include "quorate/base.h"
#include "quorate/metrics.h"

#define QUO_ETCD_TOKEN_MAX 1024u /* with the NUL */

/* These append a request to `text`, which is marked as failed when out of memory. */
void quo_etcd_format_get_request(struct quo_slice key, struct quo_text *text);
/* The request replaces the value if it has this revision, where 0 means that it is absent.
 * Otherwise the response contains the current value. */
void quo_etcd_format_cas_request(struct quo_slice key, uint64_t revision, struct quo_slice bytes,
                                 struct quo_text *text);
void quo_etcd_format_login_request(struct quo_slice user, struct quo_slice password,
                                   struct quo_text *text);

struct quo_etcd_value {
    bool is_put;       /* For a cas: it took effect. */
    uint64_t revision; /* The current value's revision; 0 if it is absent. */
    uint8_t *bytes;    /* The value, unless is_put is set. The caller frees it. */
    size_t len;
};

/* These parse a NUL-terminated response. If it is malformed, they return false and there is nothing
 * to free. */
bool quo_etcd_parse_get_response(const char *text, struct quo_etcd_value *ret);
bool quo_etcd_parse_cas_response(const char *text, struct quo_etcd_value *ret);
bool quo_etcd_parse_login_response(const char *text, char ret_token[QUO_ETCD_TOKEN_MAX]);
/* Writes etcd's error message, or an empty string if there is none. */
void quo_etcd_parse_error_response(const char *text, char *ret, size_t size);

#endif
