/* Checks the files that a program needs as a TLS client. */
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <stdio.h>

#include "api/shared/runtime/tls_internal.h"

enum quo_status quo_tls_check_client_files(const struct quo_tls_client_files *files, char *why,
                                           size_t why_size)
{
    const struct quo_tls_complaint complaint = {.text = why, .size = why_size};
    SSL_CTX *context;
    bool is_good = true;

    ERR_clear_error();
    context = SSL_CTX_new(TLS_client_method());
    if (context == NULL) {
        snprintf(why, why_size, "no TLS: %s", quo_tls_failure());
        return QUO_NO_MEMORY;
    }
    if (files->certificate[0] != '\0') {
        is_good = quo_tls_use_files(context, files->certificate, files->key, &complaint);
        if (is_good)
            quo_tls_log_certificate(files->certificate, SSL_CTX_get0_certificate(context),
                                    quo_tls_find_first_to_expire(context));
    }
    if (is_good && files->authority[0] != '\0' &&
        SSL_CTX_load_verify_locations(context, files->authority, NULL) != 1)
        is_good =
            quo_tls_complain(&complaint, "authority", files->authority,
                             quo_tls_failure_in_pem("there is no certificate in PEM form in it"));
    SSL_CTX_free(context);
    return is_good ? QUO_OK : QUO_INVALID;
}
