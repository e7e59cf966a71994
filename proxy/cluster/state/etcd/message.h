/* What etcd's JSON gateway (/v3) is told, and what it answers. Keys and values are base64 there,
 * numbers are texts, and what is false, zero or empty is left out. No I/O.
 */
#ifndef QUORATE_CLUSTER_STATE_ETCD_MESSAGE_H
#define QUORATE_CLUSTER_STATE_ETCD_MESSAGE_H

#include "quorate/base.h"
#include "quorate/metrics.h"

#define QUO_ETCD_TOKEN_MAX 1024u /* with the NUL */

/* These append a question to `text`, which fails when out of memory. */
void quo_etcd_write_get(struct quo_slice key, struct quo_text *text);
/* Puts the bytes in the place of the value if that has this revision; 0: if there is none.
 * Otherwise the answer has the value. */
void quo_etcd_write_cas(struct quo_slice key, uint64_t revision, struct quo_slice bytes,
                        struct quo_text *text);
void quo_etcd_write_login(struct quo_slice user, struct quo_slice password, struct quo_text *text);

struct quo_etcd_value {
    bool is_put;       /* of a cas: it took effect */
    uint64_t revision; /* of the value that is there; 0: there is none */
    uint8_t *bytes;    /* but for a cas that took effect; the caller frees them */
    size_t len;
};

/* These take the text of an answer, which ends with a NUL. They return false, with nothing to free,
 * for one that cannot be understood. */
bool quo_etcd_read_get(const char *text, struct quo_etcd_value *ret);
bool quo_etcd_read_cas(const char *text, struct quo_etcd_value *ret);
bool quo_etcd_read_login(const char *text, char ret_token[QUO_ETCD_TOKEN_MAX]);
/* What went wrong, as etcd says it; empty if it does not. */
void quo_etcd_read_error(const char *text, char *ret, size_t size);

#endif
