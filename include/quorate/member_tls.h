/* Mutual TLS between the proxies and nodes of a cluster. Both ends present a certificate from the
 * cluster's own CA, and check the identity in the other's (member.h).
 *
 * Only TLS 1.3 with ChaCha20-Poly1305 is used, so one key is safe for the whole life of a
 * connection (RFC 8446 section 5.5). Sessions are never resumed: every connection presents
 * certificates.
 */
#ifndef QUORATE_MEMBER_TLS_H
#define QUORATE_MEMBER_TLS_H

#include <stddef.h>
#include <stdint.h>

#include "quorate/status.h"

struct quo_member_tls;
struct ssl_ctx_st; /* OpenSSL's SSL_CTX */

struct quo_member_tls_options {
    /* Paths of PEM files, borrowed for the life of the object. */
    const char *certificate; /* the member's certificate, followed by its chain to the CA */
    const char *key;         /* its private key, without a passphrase */
    const char *authority;   /* one or more CAs that may sign the peers' certificates */
    uint64_t replica;        /* the replica that the certificate must name; 0 for a proxy */
    bool takes_plain;        /* connections without TLS are accepted too */
};

/* Reads the files and logs what certificate it has, with a warning unless it is valid now. Returns
 * QUO_OK; QUO_INVALID with "what path: why" in why (NUL-terminated, cut to fit) for a file that is
 * missing or not what it should be, and for a certificate that the other members would refuse at
 * any time; QUO_NO_MEMORY, also with why. Threads: start-up only. */
enum quo_status quo_member_tls_new(const struct quo_member_tls_options *options,
                                   struct quo_member_tls **ret_tls, char *why, size_t why_size);
/* Reads the files again, for future connections. Fails like quo_member_tls_new, and also if the
 * certificate is not valid now; nothing changes then. Threads: any, one at a time. */
enum quo_status quo_member_tls_reload(struct quo_member_tls *tls, char *why, size_t why_size);

bool quo_member_tls_allows_plaintext(const struct quo_member_tls *tls);
/* Returns the earliest expiry of the certificate in use, its chain and the CA's certificate, in
 * seconds since 1970 (UTC). Threads: any. */
int64_t quo_member_tls_earliest_expiry(const struct quo_member_tls *tls);
/* Returns the whole lifetime of the certificate that expires then, in seconds. Threads: any. */
int64_t quo_member_tls_lifetime(const struct quo_member_tls *tls);
/* Logs a warning once a day, starting 30 days before the certificate expires. Call it periodically.
 * Threads: any. */
void quo_member_tls_warn_of_expiry(struct quo_member_tls *tls, uint64_t wall_ms);

/* Returns the context for one end of a new connection over the socket of a quo_link. Release it
 * with quo_tls_release. Threads: any. */
struct ssl_ctx_st *quo_member_tls_acquire_context(struct quo_member_tls *tls, bool is_server);

/* Requires that nobody uses the object any more. No-op for NULL. */
void quo_member_tls_free(struct quo_member_tls *tls);

#endif
