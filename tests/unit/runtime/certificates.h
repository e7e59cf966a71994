/* Certificates for tests, made on the spot. */
#ifndef QUORATE_TESTS_CERTIFICATES_H
#define QUORATE_TESTS_CERTIFICATES_H

#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include "tests/support/test.h"

#define CERTIFICATE_DAY 86400

struct signer {
    EVP_PKEY *key;
    X509 *certificate;
};

static inline void add_extension(X509 *certificate, int kind, const char *value)
{
    X509_EXTENSION *extension = X509V3_EXT_conf_nid(NULL, NULL, kind, value);

    assert_non_null(extension);
    assert_int_equal(X509_add_ext(certificate, extension, -1), 1);
    X509_EXTENSION_free(extension);
}

/* Good from and until so many seconds from now. `names`: as OpenSSL writes alternative names; NULL:
 * an authority. `by` NULL: signs itself. */
static inline struct signer sign(const struct signer *by, const char *common_name,
                                 const char *names, long from, long until)
{
    struct signer made = {.key = EVP_EC_gen("P-256"), .certificate = X509_new()};
    X509_NAME *subject = X509_get_subject_name(made.certificate);

    assert_non_null(made.key);
    X509_set_version(made.certificate, X509_VERSION_3);
    X509_NAME_add_entry_by_txt(subject, "CN", MBSTRING_ASC, (const unsigned char *)common_name, -1,
                               -1, 0);
    X509_set_issuer_name(made.certificate,
                         by != NULL ? X509_get_subject_name(by->certificate) : subject);
    X509_gmtime_adj(X509_getm_notBefore(made.certificate), from);
    X509_gmtime_adj(X509_getm_notAfter(made.certificate), until);
    X509_set_pubkey(made.certificate, made.key);
    add_extension(made.certificate, NID_basic_constraints,
                  names == NULL ? "critical,CA:true" : "critical,CA:false");
    if (names != NULL)
        add_extension(made.certificate, NID_subject_alt_name, names);
    assert_true(X509_sign(made.certificate, by != NULL ? by->key : made.key, EVP_sha256()) > 0);
    return made;
}

static inline void free_signer(struct signer *signer)
{
    X509_free(signer->certificate);
    EVP_PKEY_free(signer->key);
}

/* Writes what is not NULL. */
static inline void write_pem(const char *path, const X509 *certificate, const EVP_PKEY *key)
{
    FILE *file = fopen(path, "w");

    assert_non_null(file);
    if (certificate != NULL)
        assert_int_equal(PEM_write_X509(file, certificate), 1);
    if (key != NULL)
        assert_int_equal(PEM_write_PrivateKey(file, key, NULL, NULL, 0, NULL, NULL), 1);
    fclose(file);
}

#endif
