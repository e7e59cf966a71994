#include <errno.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "api/shared/runtime/tls_internal.h"
#include "quorate/base.h"
#include "quorate/log.h"

/* ChaCha20-Poly1305 first: one key may encrypt a connection for as long as it lives, whereas
 * AES-GCM has a limit (RFC 8446 section 5.5), which nobody watches. All suites of TLS 1.2 are among
 * those that HTTP/2 allows (RFC 9113 section 9.2.2). */
#define SUITES_12                                                                                  \
    "ECDHE-ECDSA-CHACHA20-POLY1305:ECDHE-RSA-CHACHA20-POLY1305:"                                   \
    "ECDHE-ECDSA-AES128-GCM-SHA256:ECDHE-RSA-AES128-GCM-SHA256:"                                   \
    "ECDHE-ECDSA-AES256-GCM-SHA384:ECDHE-RSA-AES256-GCM-SHA384"
#define SUITES_13 "TLS_CHACHA20_POLY1305_SHA256:TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384"
#define CLIENT_CERTIFICATES_MAX (32 * 1024) /* bytes of what one peer shows */
#define ALERT_MAX 64u                       /* bytes of an alert, encrypted or not */

struct quo_tls {
    struct quo_tls_options options;
    pthread_mutex_t mutex;
    SSL_CTX *current; /* under the mutex */
    _Atomic int64_t expires, lifetime, remind_at;
};

/* Errors */

const char *quo_tls_failure(void)
{
    /* The first is the cause; later ones say what could not be done because of it. */
    const unsigned long error = ERR_get_error();
    const char *text = NULL;

    if (ERR_SYSTEM_ERROR(error))
        text = strerror(ERR_GET_REASON(error));
    else if (ERR_GET_LIB(error) == ERR_LIB_SSL &&
             ERR_GET_REASON(error) == SSL_R_WRONG_VERSION_NUMBER)
        text = "the other side speaks no TLS"; /* "wrong version number" sounds as if it did */
    else if (error != 0)
        text = ERR_reason_error_string(error);
    ERR_clear_error();
    return text != NULL ? text : "unknown reason";
}

bool quo_tls_complain(const struct quo_tls_complaint *complaint, const char *what, const char *path,
                      const char *why)
{
    snprintf(complaint->text, complaint->size, "%s %s: %s", what, path, why);
    return false;
}

const char *quo_tls_failure_in_pem(const char *nothing)
{
    const unsigned long error = ERR_peek_error();

    if (ERR_SYSTEM_ERROR(error))
        return quo_tls_failure();
    ERR_clear_error();
    return nothing;
}

/* Reading */

static bool use_certificate(SSL_CTX *context, const char *path,
                            const struct quo_tls_complaint *complaint)
{
    unsigned long error;

    if (SSL_CTX_use_certificate_chain_file(context, path) == 1)
        return true;
    error = ERR_peek_error();
    if (ERR_GET_LIB(error) == ERR_LIB_PEM && ERR_GET_REASON(error) == PEM_R_NO_START_LINE)
        return quo_tls_complain(
            complaint, "certificate", path,
            quo_tls_failure_in_pem("there is no certificate in PEM form in it"));
    return quo_tls_complain(complaint, "certificate", path, quo_tls_failure());
}

/* Nobody is there to be asked; without this OpenSSL would ask the terminal. */
static int on_passphrase(char *out, int size, int for_writing, void *context)
{
    (void)out;
    (void)size;
    (void)for_writing;
    *(bool *)context = true;
    return -1;
}

static EVP_PKEY *read_key(const char *path, const struct quo_tls_complaint *complaint)
{
    BIO *file = BIO_new_file(path, "r");
    EVP_PKEY *key = NULL;
    bool encrypted = false;

    if (file != NULL)
        key = PEM_read_bio_PrivateKey(file, NULL, on_passphrase, &encrypted);
    BIO_free(file);
    if (key != NULL)
        return key;
    if (encrypted) {
        ERR_clear_error();
        quo_tls_complain(complaint, "key", path, "it needs a passphrase, which is not supported");
    } else {
        quo_tls_complain(complaint, "key", path,
                         quo_tls_failure_in_pem("there is no private key in PEM form in it"));
    }
    return NULL;
}

/* Why the key is not that of the first certificate: files are often put together the wrong way. */
static void explain_stranger(SSL_CTX *context, const char *certificates, EVP_PKEY *key, char *why,
                             size_t why_size)
{
    STACK_OF(X509) *others = NULL;

    snprintf(why, why_size, "it does not belong to the certificate");
    SSL_CTX_get0_chain_certs(context, &others);
    for (int i = 0; i < sk_X509_num(others); i++) {
        if (X509_check_private_key(sk_X509_value(others, i), key) == 1)
            snprintf(why, why_size,
                     "it belongs to certificate %d in %s, which has to be the first one there",
                     i + 2, certificates);
    }
}

static bool use_key(SSL_CTX *context, const char *certificates, const char *path,
                    const struct quo_tls_complaint *complaint)
{
    EVP_PKEY *key = read_key(path, complaint);
    char why[600];
    bool used;

    if (key == NULL)
        return false;
    if (X509_check_private_key(SSL_CTX_get0_certificate(context), key) != 1) {
        explain_stranger(context, certificates, key, why, sizeof why);
        EVP_PKEY_free(key);
        ERR_clear_error();
        return quo_tls_complain(complaint, "key", path, why);
    }
    used = SSL_CTX_use_PrivateKey(context, key) == 1;
    EVP_PKEY_free(key);
    return used || quo_tls_complain(complaint, "key", path, quo_tls_failure());
}

bool quo_tls_use_files(SSL_CTX *context, const char *certificate, const char *key,
                       const struct quo_tls_complaint *complaint)
{
    return use_certificate(context, certificate, complaint) &&
           use_key(context, certificate, key, complaint);
}

/* Lets everybody in. What was wrong stays the result of the verification. */
static int on_any_certificate(int verified, X509_STORE_CTX *store)
{
    (void)verified;
    (void)store;
    return 1;
}

/* Whoever has a certificate of an authority that has ended is refused, whatever it says itself. */
static void warn_of_ended(SSL_CTX *context, const char *path)
{
    const STACK_OF(X509_OBJECT) *all = X509_STORE_get0_objects(SSL_CTX_get_cert_store(context));

    for (int i = 0; i < sk_X509_OBJECT_num(all); i++) {
        const X509 *authority = X509_OBJECT_get0_X509(sk_X509_OBJECT_value(all, i));

        if (authority != NULL && strcmp(quo_tls_cert_validity_text(authority), "valid") != 0)
            quo_tls_log_certificate(path, authority, authority);
    }
}

static bool ask_for_certificates(SSL_CTX *context, const char *path, bool optional,
                                 const struct quo_tls_complaint *complaint)
{
    STACK_OF(X509_NAME) *names = SSL_load_client_CA_file(path);

    if (names == NULL || SSL_CTX_load_verify_locations(context, path, NULL) != 1) {
        sk_X509_NAME_pop_free(names, X509_NAME_free);
        return quo_tls_complain(
            complaint, "client CA", path,
            quo_tls_failure_in_pem("there is no certificate in PEM form in it"));
    }
    SSL_CTX_set_client_CA_list(context, names);
    /* Whoever is named there is trusted, whether his own authority is there as well or not. */
    X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(context), X509_V_FLAG_PARTIAL_CHAIN);
    warn_of_ended(context, path);
    if (optional)
        SSL_CTX_set_verify(context, SSL_VERIFY_PEER, on_any_certificate);
    else
        SSL_CTX_set_verify(context, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
    SSL_CTX_set_max_cert_list(context, CLIENT_CERTIFICATES_MAX);
    return true;
}

/* Rules */

/* A client that offers none of ours is refused (RFC 7301 section 3.2); one that offers nothing at
 * all does not get here. */
static int on_alpn(SSL *ssl, const unsigned char **out, unsigned char *out_len,
                   const unsigned char *offered, unsigned int offered_len, void *unused)
{
    static const unsigned char ours[] = "\x02h2\x08http/1.1";
    const struct quo_tls *tls = SSL_CTX_get_app_data(SSL_get_SSL_CTX(ssl));
    const unsigned int skipped = tls->options.http1_only ? 3 : 0;
    unsigned char *chosen = NULL;

    (void)unused;
    if (SSL_select_next_proto(&chosen, out_len, ours + skipped, sizeof ours - 1 - skipped, offered,
                              offered_len) != OPENSSL_NPN_NEGOTIATED)
        return SSL_TLSEXT_ERR_ALERT_FATAL;
    *out = chosen;
    return SSL_TLSEXT_ERR_OK;
}

/* What was written last in this thread, if it is as short as an alert. */
static thread_local struct {
    uint8_t bytes[ALERT_MAX];
    size_t len;
} written;

static long on_bytes(BIO *bio, int operation, const char *bytes, size_t len, int number, long more,
                     int ret, size_t *processed)
{
    (void)bio;
    (void)number;
    (void)more;
    (void)processed;
    if (operation == BIO_CB_WRITE) {
        written.len = len <= sizeof written.bytes ? len : 0;
        memcpy(written.bytes, bytes, written.len);
    }
    return ret;
}

static void pass_certificate(const struct quo_tls *tls, const SSL *ssl)
{
    const long result = SSL_get_verify_result(ssl);
    X509 *certificate;

    if (tls->options.on_client == NULL)
        return;
    certificate = SSL_get1_peer_certificate(ssl);
    if (certificate != NULL)
        tls->options.on_client(BIO_get_data(SSL_get_wbio(ssl)), certificate,
                               result == X509_V_OK ? NULL : X509_verify_cert_error_string(result),
                               quo_tls_client_cert_expiry(ssl));
}

/* Alerts that tell of a refusal are encrypted in TLS 1.3, so they are taken as they leave. */
void quo_tls_pass_refusal(const SSL *ssl, int where,
                          void (*on_refusal)(void *transport, struct quo_slice alert))
{
    BIO *bio = SSL_get_wbio(ssl);

    if ((where & SSL_CB_HANDSHAKE_START) != 0)
        BIO_set_callback_ex(bio, on_bytes);
    else if ((where & SSL_CB_HANDSHAKE_DONE) != 0)
        BIO_set_callback_ex(bio, NULL);
    else if ((where & SSL_CB_WRITE_ALERT) == SSL_CB_WRITE_ALERT && SSL_in_init(ssl) &&
             on_refusal != NULL)
        on_refusal(BIO_get_data(bio), quo_slice(written.bytes, written.len));
}

/* Whether what has come first is no TLS. Some methods of HTTP are known by name, the others are not
 * told apart from other protocols, which an answer does no harm. */
static bool has_met_http(const SSL *ssl)
{
    const int reason = ERR_GET_REASON(ERR_peek_error());

    return SSL_get_state(ssl) == TLS_ST_BEFORE &&
           (reason == SSL_R_HTTP_REQUEST || reason == SSL_R_WRONG_VERSION_NUMBER);
}

static void on_info(const SSL *ssl, int where, int alert)
{
    static const char answer[] = "HTTP/1.1 400 Bad Request\r\n"
                                 "Connection: close\r\n"
                                 "Content-Type: text/plain\r\n\r\n"
                                 "This port speaks HTTPS: begin the URL with https://\n";
    const struct quo_tls *tls = SSL_CTX_get_app_data(SSL_get_SSL_CTX(ssl));

    quo_tls_pass_refusal(ssl, where, tls->options.on_refusal);
    if (where == SSL_CB_ACCEPT_EXIT && alert <= 0 && has_met_http(ssl) &&
        tls->options.on_refusal != NULL)
        tls->options.on_refusal(BIO_get_data(SSL_get_wbio(ssl)), quo_slice_of(answer));
    if ((where & SSL_CB_HANDSHAKE_DONE) != 0)
        pass_certificate(tls, ssl);
    if ((where & SSL_CB_READ_ALERT) == SSL_CB_READ_ALERT && (alert & 0xff) == SSL_AD_CLOSE_NOTIFY &&
        tls->options.on_end != NULL)
        tls->options.on_end(BIO_get_data(SSL_get_wbio(ssl)));
}

static bool set_rules(SSL_CTX *context)
{
    static const unsigned char session_context[] = "quorate"; /* tickets of others are no good */

    SSL_CTX_set_options(context, SSL_OP_CIPHER_SERVER_PREFERENCE | SSL_OP_NO_RENEGOTIATION |
                                     SSL_OP_NO_COMPRESSION);
    /* Idle connections keep no buffers. */
    SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS);
    SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_alpn_select_cb(context, on_alpn, NULL);
    SSL_CTX_set_info_callback(context, on_info);
    return SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION) == 1 &&
           SSL_CTX_set_cipher_list(context, SUITES_12) == 1 &&
           SSL_CTX_set_ciphersuites(context, SUITES_13) == 1 &&
           quo_tls_limit_ticket_lifetime(context) &&
           SSL_CTX_set_session_id_context(context, session_context, sizeof session_context - 1) ==
               1;
}

static enum quo_status build(struct quo_tls *tls, SSL_CTX **ret,
                             const struct quo_tls_complaint *complaint)
{
    const struct quo_tls_options *options = &tls->options;
    SSL_CTX *context;

    ERR_clear_error();
    context = SSL_CTX_new(TLS_server_method());
    if (context == NULL || !set_rules(context)) {
        SSL_CTX_free(context);
        snprintf(complaint->text, complaint->size, "no TLS: %s", quo_tls_failure());
        return QUO_NO_MEMORY;
    }
    SSL_CTX_set_app_data(context, tls);
    if (!quo_tls_use_files(context, options->certificate, options->key, complaint) ||
        (options->client_ca[0] != '\0' &&
         !ask_for_certificates(context, options->client_ca, options->clients_optional,
                               complaint))) {
        SSL_CTX_free(context);
        return QUO_INVALID;
    }
    *ret = context;
    return QUO_OK;
}

/* The certificate */

static void install(struct quo_tls *tls, SSL_CTX *context)
{
    const X509 *first = quo_tls_find_first_to_expire(context);
    SSL_CTX *before;

    atomic_store(&tls->expires, quo_tls_certificate_expiry(first));
    atomic_store(&tls->lifetime, quo_tls_certificate_lifetime(first));
    atomic_store(&tls->remind_at, 0);
    pthread_mutex_lock(&tls->mutex);
    before = tls->current;
    tls->current = context;
    pthread_mutex_unlock(&tls->mutex);
    /* Whoever reads this line finds the certificate in use. */
    quo_tls_log_certificate(tls->options.certificate, SSL_CTX_get0_certificate(context), first);
    SSL_CTX_free(before);
}

/* Interface */

enum quo_status quo_tls_new(const struct quo_tls_options *options, struct quo_tls **ret_tls,
                            char *why, size_t why_size)
{
    struct quo_tls *tls = calloc(1, sizeof *tls);
    enum quo_status status;

    if (tls == NULL) {
        snprintf(why, why_size, "out of memory");
        return QUO_NO_MEMORY;
    }
    tls->options = *options;
    pthread_mutex_init(&tls->mutex, NULL);
    status = quo_tls_reload(tls, why, why_size);
    if (status != QUO_OK) {
        quo_tls_free(tls);
        return status;
    }
    *ret_tls = tls;
    return QUO_OK;
}

enum quo_status quo_tls_reload(struct quo_tls *tls, char *why, size_t why_size)
{
    const struct quo_tls_complaint complaint = {.text = why, .size = why_size};
    SSL_CTX *context = NULL;
    const enum quo_status status = build(tls, &context, &complaint);

    if (status == QUO_OK)
        install(tls, context);
    return status;
}

struct ssl_ctx_st *quo_tls_acquire(struct quo_tls *tls)
{
    SSL_CTX *context;

    pthread_mutex_lock(&tls->mutex);
    context = tls->current;
    SSL_CTX_up_ref(context);
    pthread_mutex_unlock(&tls->mutex);
    return context;
}

void quo_tls_release(struct ssl_ctx_st *context)
{
    SSL_CTX_free(context);
}

int64_t quo_tls_expires(const struct quo_tls *tls)
{
    return atomic_load(&tls->expires);
}

int64_t quo_tls_lifetime(const struct quo_tls *tls)
{
    return atomic_load(&tls->lifetime);
}

void quo_tls_remind(struct quo_tls *tls, uint64_t wall_ms)
{
    const struct quo_tls_ending ending = {
        .at = atomic_load(&tls->expires),
        .file = tls->options.certificate,
        .why = "clients will refuse it after that",
    };

    quo_tls_warn_of_expiry(&tls->remind_at, &ending, wall_ms);
}

void quo_tls_free(struct quo_tls *tls)
{
    if (tls == NULL)
        return;
    SSL_CTX_free(tls->current);
    pthread_mutex_destroy(&tls->mutex);
    free(tls);
}
