/* Checks and logs the validity periods of certificates. */
#include <inttypes.h>
#include <openssl/x509v3.h>
#include <time.h>

#include "api/shared/runtime/tls_internal.h"
#include "quorate/log.h"

#define DAY_S 86400
#define REMIND_DAYS 30

const char *quo_tls_cert_validity_text(const X509 *certificate)
{
    if (X509_cmp_current_time(X509_get0_notBefore(certificate)) > 0)
        return "not-yet-valid";
    return X509_cmp_current_time(X509_get0_notAfter(certificate)) < 0 ? "expired" : "valid";
}

int64_t quo_tls_certificate_expiry(const X509 *certificate)
{
    struct tm utc = {0};

    return ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &utc) == 1 ? (int64_t)timegm(&utc) : 0;
}

int64_t quo_tls_certificate_lifetime(const X509 *certificate)
{
    int days = 0, seconds = 0;

    ASN1_TIME_diff(&days, &seconds, X509_get0_notBefore(certificate),
                   X509_get0_notAfter(certificate));
    return (int64_t)days * DAY_S + seconds;
}

int64_t quo_tls_earliest_expiry(const STACK_OF(X509) * chain)
{
    int64_t first = INT64_MAX;

    for (int i = 0; i < sk_X509_num(chain); i++)
        first = QUO_MIN(first, quo_tls_certificate_expiry(sk_X509_value(chain, i)));
    return first;
}

/*
 * Returns the certificate's issuer. If several match, as after a renewal, returns the one that
 * expires last.
 */
static const X509 *find_issuer(const STACK_OF(X509) * among, const X509 *certificate)
{
    const X509 *found = NULL;

    for (int i = 0; i < sk_X509_num(among); i++) {
        X509 *one = sk_X509_value(among, i);

        /* The library takes no const pointer and changes nothing but its own caches. */
        if (one != certificate &&
            X509_check_issued(one, (X509 *)(uintptr_t)certificate) == X509_V_OK &&
            (found == NULL || quo_tls_certificate_expiry(one) > quo_tls_certificate_expiry(found)))
            found = one;
    }
    return found;
}

const X509 *quo_tls_find_first_to_expire(SSL_CTX *context)
{
    const X509 *at = SSL_CTX_get0_certificate(context), *first = at;
    STACK_OF(X509) *others = NULL;

    SSL_CTX_get0_chain_certs(context, &others);
    for (int i = 0; i < sk_X509_num(others) && at != NULL; i++) {
        at = find_issuer(others, at);
        if (at != NULL && quo_tls_certificate_expiry(at) < quo_tls_certificate_expiry(first))
            first = at;
    }
    return first;
}

/* Returns the subject, quoted for a log line. */
static const char *quote_subject(const X509 *certificate, char out[600])
{
    char subject[256];

    X509_NAME_oneline(X509_get_subject_name(certificate), subject, sizeof subject);
    return quo_log_quote(quo_slice_of(subject), out, 600);
}

void quo_tls_log_certificate(const char *file, const X509 *certificate, const X509 *first)
{
    const char *state = quo_tls_cert_validity_text(certificate);
    char subject[600], path[300], ending[600], date[32];
    const time_t end = quo_tls_certificate_expiry(first);
    const bool is_other = X509_cmp(first, certificate) != 0;
    struct tm utc;

    if (strcmp(state, "valid") == 0)
        state = quo_tls_cert_validity_text(first);
    gmtime_r(&end, &utc);
    strftime(date, sizeof date, "%Y-%m-%dT%H:%M:%SZ", &utc);
    const bool is_valid = strcmp(state, "valid") == 0;
    quo_log(is_valid ? QUO_LOG_INFO : QUO_LOG_WARN, "tls.certificate",
            "file=%s subject=%s state=%s expires=%s%s%s%s",
            quo_log_quote(quo_slice_of(file), path, sizeof path),
            quote_subject(certificate, subject), state, date, is_other ? " first=" : "",
            is_other ? quote_subject(first, ending) : "",
            is_valid ? "" : " do=\"correct the clock, or renew the certificate, and send SIGHUP\"");
}

void quo_tls_warn_of_expiry(_Atomic int64_t *due, const struct quo_tls_ending *ending,
                            uint64_t wall_ms)
{
    const int64_t now = (int64_t)(wall_ms / 1000), left = ending->at - now;
    int64_t before = atomic_load_explicit(due, memory_order_relaxed);
    char path[300];

    if (now < before || left > REMIND_DAYS * DAY_S ||
        !atomic_compare_exchange_strong(due, &before, now + DAY_S))
        return;
    quo_log(QUO_LOG_WARN, "tls.certificate_ends",
            "file=%s days_left=%" PRId64 " why=\"%s\""
            " do=\"put a new certificate in its place, and send SIGHUP\"",
            quo_log_quote(quo_slice_of(ending->file), path, sizeof path), QUO_MAX(left, 0) / DAY_S,
            ending->why);
}
