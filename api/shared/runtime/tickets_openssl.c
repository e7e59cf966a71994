/* A client that resumes a TLS session presents no certificate. So each ticket records when the
 * client's certificate expires, and is refused from then on, which forces a full handshake.
 * Otherwise each ticket would earn the next one for ever. */
#include <openssl/ssl.h>
#include <time.h>

#include "api/shared/runtime/tls_internal.h"

/* Returns the expiry recorded in the session's ticket, or 0 if it cannot be read. */
static int64_t read_ticket_expiry(SSL_SESSION *session)
{
    void *data = NULL;
    size_t len = 0;
    int64_t ret = 0;

    if (SSL_SESSION_get0_ticket_appdata(session, &data, &len) == 1 && len == sizeof ret)
        memcpy(&ret, data, sizeof ret);
    return ret;
}

int64_t quo_tls_client_cert_expiry(const SSL *ssl)
{
    if (SSL_session_reused(ssl))
        return read_ticket_expiry(SSL_get_session(ssl));
    /* A rejected certificate may be fixed or become valid, so it must be verified again. */
    if (SSL_get_verify_result(ssl) != X509_V_OK)
        return 0;
    return quo_tls_earliest_expiry(SSL_get0_verified_chain(ssl));
}

static int store_expiry_in_ticket(SSL *ssl, void *unused)
{
    const int64_t until = quo_tls_client_cert_expiry(ssl);

    (void)unused;
    return SSL_SESSION_set1_ticket_appdata(SSL_get_session(ssl), &until, sizeof until);
}

static SSL_TICKET_RETURN check_ticket_expiry(SSL *ssl, SSL_SESSION *session,
                                             const unsigned char *key_name, size_t key_name_len,
                                             SSL_TICKET_STATUS status, void *unused)
{
    (void)ssl;
    (void)key_name;
    (void)key_name_len;
    (void)unused;
    if ((status != SSL_TICKET_SUCCESS && status != SSL_TICKET_SUCCESS_RENEW) ||
        read_ticket_expiry(session) <= (int64_t)time(NULL))
        return SSL_TICKET_RETURN_IGNORE_RENEW;
    return status == SSL_TICKET_SUCCESS ? SSL_TICKET_RETURN_USE : SSL_TICKET_RETURN_USE_RENEW;
}

bool quo_tls_limit_ticket_lifetime(SSL_CTX *context)
{
    return SSL_CTX_set_session_ticket_cb(context, store_expiry_in_ticket, check_ticket_expiry,
                                         NULL) == 1;
}
