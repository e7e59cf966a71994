/* What a program shows to those who connect by TLS: its certificate and key, and the rules. They
 * can be replaced while connections go on. Bytes are moved by whoever owns the connection.
 *
 * TLS 1.2 and 1.3; of 1.2 only suites with forward secrecy and authenticated encryption, the
 * server's order; no renegotiation, no compression, no early data. Sessions are resumed by tickets
 * alone, whose keys live as long as the context: no state is kept for them, and none outlives a
 * reload, or the certificate that the client showed.
 */
#ifndef QUORATE_TLS_H
#define QUORATE_TLS_H

#include <stddef.h>
#include <stdint.h>

#include "quorate/base.h"
#include "quorate/status.h"

struct quo_tls;
struct ssl_ctx_st; /* of OpenSSL, also called SSL_CTX */
struct x509_st;    /* likewise X509 */

/* Paths of PEM files. Everything here is borrowed for the life of the object. */
struct quo_tls_options {
    const char *certificate; /* the program's own first, then those that lead to the root */
    const char *key;         /* of the certificate, without a passphrase */
    const char *client_ca; /* who connects must have a certificate of one of these; "": need not */
    bool http1_only;       /* no HTTP/2 is agreed upon */
    bool clients_optional; /* nor then: what is shown, valid or not, is told to on_client */
    /* A peer has said that it sends no more; `transport` is what the owner of the connection has
     * put into its BIO. Called while bytes are read: it must not touch the connection's TLS. May be
     * NULL.
     */
    void (*on_end)(void *transport);
    /* A handshake has failed, and `alert` tells the peer why: bytes for the wire, for an owner that
     * does not send what TLS has written after a failure. Who speaks plain HTTP is told so in an
     * answer of that. May be NULL. */
    void (*on_refusal)(void *transport, struct quo_slice alert);
    /* A peer has shown a certificate in its handshake, or in that of the session which it resumes.
     * It belongs to the owner of the connection from then on. `fault`: why it cannot be trusted,
     * static storage; NULL: it can, until the first certificate ends of those that lead to the
     * authority: `until`, seconds since 1970. May be called more than once. May be NULL. */
    void (*on_client)(void *transport, struct x509_st *certificate, const char *fault,
                      int64_t until);
};

/* Reads the files. Logs what certificate it has, with a warning unless it is valid now. Returns
 * QUO_OK; QUO_INVALID with "what path: why" in why (NUL-terminated, cut to fit) for a file that is
 * missing or not what it should be and for a key that is another certificate's; QUO_NO_MEMORY, also
 * with why. Threads: start-up only. */
enum quo_status quo_tls_new(const struct quo_tls_options *options, struct quo_tls **ret_tls,
                            char *why, size_t why_size);

/* Reads the files again. Connections from now on get what they hold, others keep what they have.
 * Errors as in quo_tls_new; nothing changes then. Threads: any, one at a time. */
enum quo_status quo_tls_reload(struct quo_tls *tls, char *why, size_t why_size);

/* The context for a new connection, to be given back when the connection is gone. Threads: any. */
struct ssl_ctx_st *quo_tls_acquire(struct quo_tls *tls);
/* No-op for NULL. Threads: any. */
void quo_tls_release(struct ssl_ctx_st *context);

/* When the certificate in use ends, or before it one by which it is trusted, seconds since 1970
 * (UTC). Threads: any. */
int64_t quo_tls_expires(const struct quo_tls *tls);
/* Returns the whole lifetime of the certificate that expires then, in seconds. Threads: any. */
int64_t quo_tls_lifetime(const struct quo_tls *tls);
/* To be called now and then: logs a warning once a day from 30 days before expiry. Threads: any. */
void quo_tls_remind(struct quo_tls *tls, uint64_t wall_ms);

/* Why the last call of OpenSSL in this thread failed, and forgets it. Static storage; never NULL.
 */
const char *quo_tls_failure(void);

/* For on_refusal where the transport is a socket of the socket library, which drops what TLS has
 * written when a handshake fails. Nothing else waits to be sent then: the peer's bytes were being
 * read. */
void quo_tls_send_alert(void *transport, struct quo_slice alert);

/* Certificates of peers. Threads: any. */

/* Whether it was issued to `name`: one of its DNS names, or the common name if it has none. A "*"
 * in it stands for nothing but itself. */
bool quo_tls_certificate_has_name(const struct x509_st *certificate, const char *name);
/* Writes who it was issued to, "/CN=client", cut to fit. */
void quo_tls_certificate_subject(const struct x509_st *certificate, char *out, size_t size);
/* No-op for NULL. */
void quo_tls_certificate_free(struct x509_st *certificate);

/* What a program needs that connects to others by a library of its own. Paths of PEM files; "" for
 * none. */
struct quo_tls_client_files {
    const char *certificate; /* that it shows */
    const char *key;         /* of the certificate, without a passphrase */
    const char *authority;   /* that signs the certificates of the others */
};
/* Reads the files, to see whether they will do. Logs and returns what quo_tls_new does. Threads:
 * start-up only. */
enum quo_status quo_tls_check_client_files(const struct quo_tls_client_files *files, char *why,
                                           size_t why_size);

/* Requires that nobody uses the object any more; contexts that were acquired stay until they are
 * released. No-op for NULL. */
void quo_tls_free(struct quo_tls *tls);

#endif
