/* Loads and reloads the certificates for TLS between a cluster's members, and watches their
 * expiry. */
#include "quorate/member_tls.h"

#include <inttypes.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "api/shared/runtime/link.h"
#include "api/shared/runtime/tls_internal.h"
#include "quorate/log.h"
#include "quorate/member.h"

#define SUITES "TLS_CHACHA20_POLY1305_SHA256"
#define CERTIFICATES_MAX (32 * 1024) /* The most bytes of certificates from one peer. */

/* The certificate that expires first in the chain that leads to the CA. */
struct first {
    X509 *certificate;
    bool is_authority; /* It comes from the CA's file. */
};

struct contexts {
    SSL_CTX *server, *client;
    struct first first;
};

struct quo_member_tls {
    struct quo_member_tls_options options;
    pthread_mutex_t mutex;
    struct contexts current; /* under the mutex */
    _Atomic int64_t expires, lifetime;
    _Atomic bool ends_with_authority;
    _Atomic int64_t remind_at; /* seconds since 1970 */
};

/* Names */

static void read_certificate_names(const X509 *certificate, struct quo_member_names *names)
{
    GENERAL_NAMES *all = X509_get_ext_d2i(certificate, NID_subject_alt_name, NULL, NULL);

    for (int i = 0; i < sk_GENERAL_NAME_num(all); i++) {
        const GENERAL_NAME *name = sk_GENERAL_NAME_value(all, i);

        if (name->type == GEN_DNS)
            quo_member_add_dns_name(names, quo_slice(ASN1_STRING_get0_data(name->d.dNSName),
                                                     (size_t)ASN1_STRING_length(name->d.dNSName)));
    }
    GENERAL_NAMES_free(all);
}

static void on_tls_state_change(const SSL *ssl, int where, int alert)
{
    struct quo_member_names names = {0};

    quo_tls_pass_refusal(ssl, where, quo_tls_send_alert);
    if ((where & SSL_CB_READ_ALERT) == SSL_CB_READ_ALERT && alert >> 8 == SSL3_AL_FATAL)
        quo_link_store_tls_alert(BIO_get_data(SSL_get_wbio(ssl)),
                                 SSL_alert_desc_string_long(alert));
    if ((where & SSL_CB_HANDSHAKE_DONE) == 0)
        return;
    read_certificate_names(SSL_get0_peer_certificate(ssl), &names);
    quo_link_store_peer_names(BIO_get_data(SSL_get_wbio(ssl)), &names);
}

/* Contexts */

static bool configure_tls_context(SSL_CTX *context)
{
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
    SSL_CTX_set_max_cert_list(context, CERTIFICATES_MAX);
    SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
    /* Frames carry their length and peers say goodbye, so close_notify is not needed. */
    SSL_CTX_set_quiet_shutdown(context, 1);
    SSL_CTX_set_info_callback(context, on_tls_state_change);
    return SSL_CTX_set_num_tickets(context, 0) == 1 &&
           SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION) == 1 &&
           SSL_CTX_set_ciphersuites(context, SUITES) == 1;
}

static void find_first_to_expire(X509_STORE_CTX *verification, struct first *ret)
{
    const STACK_OF(X509) *chain = X509_STORE_CTX_get0_chain(verification);
    int first = 0;

    for (int i = 1; i < sk_X509_num(chain); i++) {
        if (quo_tls_certificate_expiry(sk_X509_value(chain, i)) <
            quo_tls_certificate_expiry(sk_X509_value(chain, first)))
            first = i;
    }
    X509_free(ret->certificate);
    ret->certificate = sk_X509_value(chain, first);
    X509_up_ref(ret->certificate);
    ret->is_authority = first >= X509_STORE_CTX_get_num_untrusted(verification);
}

/* Verifies the certificate as peers will, except for the dates, which are checked on each
 * connection. Returns the reason for a failure, or returns NULL and sets *ret_first. */
static const char *verify_own_certificate(SSL_CTX *context, int purpose, struct first *ret_first)
{
    X509_STORE_CTX *verification = X509_STORE_CTX_new();
    STACK_OF(X509) *chain = NULL;
    const char *why = "out of memory";

    SSL_CTX_get0_chain_certs(context, &chain);
    if (verification != NULL &&
        X509_STORE_CTX_init(verification, SSL_CTX_get_cert_store(context),
                            SSL_CTX_get0_certificate(context), chain) == 1 &&
        X509_STORE_CTX_set_purpose(verification, purpose) == 1) {
        X509_STORE_CTX_set_flags(verification, X509_V_FLAG_NO_CHECK_TIME);
        why = X509_verify_cert(verification) == 1
                  ? NULL
                  : X509_verify_cert_error_string(X509_STORE_CTX_get_error(verification));
    }
    if (why == NULL)
        find_first_to_expire(verification, ret_first);
    X509_STORE_CTX_free(verification);
    ERR_clear_error();
    return why;
}

/* Returns whether peers will accept this member's certificate and identity. */
static bool check_own_identity(SSL_CTX *context, const struct quo_member_tls_options *options,
                               struct first *ret_first, const struct quo_tls_complaint *complaint)
{
    struct quo_member_names names = {0};
    char name[QUO_MEMBER_TEXT], why[128];
    const char *reason = verify_own_certificate(context, X509_PURPOSE_SSL_SERVER, ret_first);

    if (reason == NULL)
        reason = verify_own_certificate(context, X509_PURPOSE_SSL_CLIENT, ret_first);
    if (reason != NULL)
        return quo_tls_complain(complaint, "certificate", options->certificate, reason);
    read_certificate_names(SSL_CTX_get0_certificate(context), &names);
    if (quo_member_is_in_certificate(&names, options->replica))
        return true;
    snprintf(why, sizeof why, "it lacks the DNS name \"%s\", which this program has in the cluster",
             quo_member_format_dns_name(options->replica, name));
    return quo_tls_complain(complaint, "certificate", options->certificate, why);
}

static enum quo_status build_context(const struct quo_member_tls_options *options,
                                     const SSL_METHOD *method, SSL_CTX **ret,
                                     struct first *ret_first,
                                     const struct quo_tls_complaint *complaint)
{
    SSL_CTX *context;

    ERR_clear_error();
    context = SSL_CTX_new(method);
    if (context == NULL || !configure_tls_context(context)) {
        SSL_CTX_free(context);
        snprintf(complaint->text, complaint->size, "no TLS: %s", quo_tls_failure());
        return QUO_NO_MEMORY;
    }
    if (!quo_tls_use_files(context, options->certificate, options->key, complaint))
        goto refuse;
    if (SSL_CTX_load_verify_locations(context, options->authority, NULL) != 1) {
        quo_tls_complain(complaint, "authority", options->authority,
                         quo_tls_failure_in_pem("there is no certificate in PEM form in it"));
        goto refuse;
    }
    if (!check_own_identity(context, options, ret_first, complaint))
        goto refuse;
    *ret = context;
    return QUO_OK;

refuse:
    SSL_CTX_free(context);
    return QUO_INVALID;
}

static void free_contexts(const struct contexts *contexts)
{
    SSL_CTX_free(contexts->server);
    SSL_CTX_free(contexts->client);
    X509_free(contexts->first.certificate);
}

static enum quo_status
build_server_and_client_contexts(const struct quo_member_tls_options *options, struct contexts *ret,
                                 const struct quo_tls_complaint *complaint)
{
    struct contexts contexts = {0};
    enum quo_status status =
        build_context(options, TLS_server_method(), &contexts.server, &contexts.first, complaint);

    if (status == QUO_OK)
        status = build_context(options, TLS_client_method(), &contexts.client, &contexts.first,
                               complaint);
    if (status == QUO_OK)
        *ret = contexts;
    else
        free_contexts(&contexts);
    return status;
}

static void install_contexts(struct quo_member_tls *tls, const struct contexts *contexts)
{
    struct contexts before;

    atomic_store(&tls->expires, quo_tls_certificate_expiry(contexts->first.certificate));
    atomic_store(&tls->lifetime, quo_tls_certificate_lifetime(contexts->first.certificate));
    atomic_store(&tls->ends_with_authority, contexts->first.is_authority);
    atomic_store(&tls->remind_at, 0);
    pthread_mutex_lock(&tls->mutex);
    before = tls->current;
    tls->current = *contexts;
    pthread_mutex_unlock(&tls->mutex);
    free_contexts(&before);
    /* This is logged last, so that the certificate is already in use when the line appears. */
    quo_tls_log_certificate(tls->options.certificate, SSL_CTX_get0_certificate(contexts->server),
                            contexts->first.certificate);
}

/* Interface */

enum quo_status quo_member_tls_new(const struct quo_member_tls_options *options,
                                   struct quo_member_tls **ret_tls, char *why, size_t why_size)
{
    const struct quo_tls_complaint complaint = {.text = why, .size = why_size};
    struct quo_member_tls *tls = calloc(1, sizeof *tls);
    struct contexts contexts;
    enum quo_status status;

    if (tls == NULL) {
        snprintf(why, why_size, "out of memory");
        return QUO_NO_MEMORY;
    }
    status = build_server_and_client_contexts(options, &contexts, &complaint);
    if (status != QUO_OK) {
        free(tls);
        return status;
    }
    tls->options = *options;
    pthread_mutex_init(&tls->mutex, NULL);
    install_contexts(tls, &contexts);
    *ret_tls = tls;
    return QUO_OK;
}

enum quo_status quo_member_tls_reload(struct quo_member_tls *tls, char *why, size_t why_size)
{
    const struct quo_tls_complaint complaint = {.text = why, .size = why_size};
    struct contexts contexts;
    const enum quo_status status =
        build_server_and_client_contexts(&tls->options, &contexts, &complaint);
    const char *state;

    if (status != QUO_OK)
        return status;
    state = quo_tls_cert_validity_text(SSL_CTX_get0_certificate(contexts.server));
    if (strcmp(state, "valid") != 0) {
        free_contexts(&contexts);
        quo_tls_complain(&complaint, "certificate", tls->options.certificate, state);
        return QUO_INVALID;
    }
    install_contexts(tls, &contexts);
    return QUO_OK;
}

bool quo_member_tls_allows_plaintext(const struct quo_member_tls *tls)
{
    return tls->options.takes_plain;
}

int64_t quo_member_tls_earliest_expiry(const struct quo_member_tls *tls)
{
    return atomic_load(&tls->expires);
}

int64_t quo_member_tls_lifetime(const struct quo_member_tls *tls)
{
    return atomic_load(&tls->lifetime);
}

void quo_member_tls_warn_of_expiry(struct quo_member_tls *tls, uint64_t wall_ms)
{
    const struct quo_tls_ending ending = {
        .at = atomic_load(&tls->expires),
        .file = atomic_load(&tls->ends_with_authority) ? tls->options.authority
                                                       : tls->options.certificate,
        .why = "no link of this program can begin after that",
    };

    quo_tls_warn_of_expiry(&tls->remind_at, &ending, wall_ms);
}

struct ssl_ctx_st *quo_member_tls_acquire_context(struct quo_member_tls *tls, bool is_server)
{
    SSL_CTX *context;

    pthread_mutex_lock(&tls->mutex);
    context = is_server ? tls->current.server : tls->current.client;
    SSL_CTX_up_ref(context);
    pthread_mutex_unlock(&tls->mutex);
    return context;
}

void quo_member_tls_free(struct quo_member_tls *tls)
{
    if (tls == NULL)
        return;
    free_contexts(&tls->current);
    pthread_mutex_destroy(&tls->mutex);
    free(tls);
}
