/* Inspects the certificates that peers have presented. */
#include <openssl/x509v3.h>

#include "quorate/tls.h"

bool quo_tls_certificate_has_name(const struct x509_st *certificate, const char *name)
{
    /* The library takes no const pointer and changes nothing but its own caches. */
    return X509_check_host((X509 *)(uintptr_t)certificate, name, strlen(name),
                           X509_CHECK_FLAG_NO_WILDCARDS, NULL) == 1;
}

void quo_tls_certificate_subject(const struct x509_st *certificate, char *out, size_t size)
{
    X509_NAME_oneline(X509_get_subject_name(certificate), out, (int)size);
}

void quo_tls_certificate_free(struct x509_st *certificate)
{
    X509_free(certificate);
}
