/* Helpers shared by the TLS contexts for HTTPS and for links between members. */
#ifndef QUORATE_RUNTIME_TLS_INTERNAL_H
#define QUORATE_RUNTIME_TLS_INTERNAL_H

#include <openssl/ssl.h>
#include <stdatomic.h>

#include "quorate/tls.h"

/* The buffer for an error message. */
struct quo_tls_complaint {
    char *text;
    size_t size;
};
/* Writes "what path: why". Returns false. */
bool quo_tls_complain(const struct quo_tls_complaint *complaint, const char *what, const char *path,
                      const char *why);
/* Returns why a PEM file yielded nothing: the error if it was unreadable, else `nothing`. */
const char *quo_tls_failure_in_pem(const char *nothing);

/* Loads the certificate, the chain that follows it in its file, and its key into the context. On
 * failure, writes the complaint and returns false. */
bool quo_tls_use_files(SSL_CTX *context, const char *certificate, const char *key,
                       const struct quo_tls_complaint *complaint);

/* "valid", "not-yet-valid" or "expired". */
const char *quo_tls_cert_validity_text(const X509 *certificate);
/* Returns the certificate's expiry, in seconds since 1970. */
int64_t quo_tls_certificate_expiry(const X509 *certificate);
/* Returns the seconds from its start to its expiry. */
int64_t quo_tls_certificate_lifetime(const X509 *certificate);
/* Returns the earliest expiry in the chain, or INT64_MAX if the chain is empty or NULL. */
int64_t quo_tls_earliest_expiry(const STACK_OF(X509) * chain);
/* Returns the certificate that expires first, among the context's own and its chain of issuers in
 * the same file. */
const X509 *quo_tls_find_first_to_expire(SSL_CTX *context);
/* Logs the certificate that was read, as a warning unless it is valid. `first` is the certificate
 * in its chain that expires first, which may be the same one. */
void quo_tls_log_certificate(const char *file, const X509 *certificate, const X509 *first);

/* An approaching expiry: its time, the certificate's file, and the consequence. */
struct quo_tls_ending {
    int64_t at; /* seconds since 1970 */
    const char *file, *why;
};
/* Logs a warning once a day if the expiry is near. *due is the time of the next, 0 at first. */
void quo_tls_warn_of_expiry(_Atomic int64_t *due, const struct quo_tls_ending *ending,
                            uint64_t wall_ms);

/* Makes the context accept a client's session tickets only while the certificates that it first
 * presented are valid. Returns false when out of memory. */
bool quo_tls_limit_ticket_lifetime(SSL_CTX *context);
/* For a server's connection, returns the earliest expiry of the client's certificates, in seconds
 * since 1970. Returns INT64_MAX if it presented none, and 0 if they are invalid. */
int64_t quo_tls_client_cert_expiry(const SSL *ssl);

/* Called from an info callback. Passes the bytes of an alert that refuses a handshake to
 * on_refusal; see struct quo_tls_options. */
void quo_tls_pass_refusal(const SSL *ssl, int where,
                          void (*on_refusal)(void *transport, struct quo_slice alert));

#endif
