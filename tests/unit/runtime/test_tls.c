/* The rules of TLS, tried by two ends in one thread: certificates are made on the spot. */
#include "tests/unit/runtime/certificates.h"

#include <openssl/err.h>
#include <time.h>
#include <unistd.h>

#include "quorate/base.h"
#include "quorate/tls.h"

#define DAY 86400

static char folder[] = "/tmp/quorate-tls-XXXXXX";
static char certificate_path[64], key_path[64], other_key_path[64], log_path[64];
static int ends_seen, refusals_seen, answers_seen;
static time_t ahead; /* of the real time */
static const char *last_fault;
static int64_t last_until;

/* Takes the place of the C library's, for OpenSSL as well. */
time_t time(time_t *out)
{
    struct timespec now;

    clock_gettime(CLOCK_REALTIME, &now);
    now.tv_sec += ahead;
    if (out != NULL)
        *out = now.tv_sec;
    return now.tv_sec;
}

/* Certificates */

static EVP_PKEY *make_key(const char *path)
{
    EVP_PKEY *key = EVP_EC_gen("P-256");
    FILE *file = fopen(path, "w");

    assert_non_null(key);
    assert_non_null(file);
    assert_int_equal(PEM_write_PrivateKey(file, key, NULL, NULL, 0, NULL, NULL), 1);
    fclose(file);
    return key;
}

/* One that has signed itself, good from and until so many seconds from now. */
static void make_certificate(long from, long until)
{
    EVP_PKEY *key = make_key(key_path);
    X509 *certificate = X509_new();
    X509_NAME *name = X509_get_subject_name(certificate);
    FILE *file = fopen(certificate_path, "w");

    assert_non_null(file);
    X509_set_version(certificate, X509_VERSION_3);
    X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_ASC, (const unsigned char *)"test", -1, -1, 0);
    X509_set_issuer_name(certificate, name);
    X509_gmtime_adj(X509_getm_notBefore(certificate), from);
    X509_gmtime_adj(X509_getm_notAfter(certificate), until);
    X509_set_pubkey(certificate, key);
    assert_true(X509_sign(certificate, key, EVP_sha256()) > 0);
    assert_int_equal(PEM_write_X509(file, certificate), 1);
    fclose(file);
    X509_free(certificate);
    EVP_PKEY_free(key);
}

static int set_up(void **state)
{
    (void)state;
    if (mkdtemp(folder) == NULL)
        return -1;
    snprintf(certificate_path, sizeof certificate_path, "%s/certificate", folder);
    snprintf(key_path, sizeof key_path, "%s/key", folder);
    snprintf(other_key_path, sizeof other_key_path, "%s/other", folder);
    snprintf(log_path, sizeof log_path, "%s/log", folder);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    unlink(certificate_path);
    unlink(key_path);
    unlink(other_key_path);
    unlink(log_path);
    return rmdir(folder);
}

AROUND_ALL_TESTS(set_up, tear_down);

/* Two ends */

static void on_end(void *transport)
{
    (void)transport;
    ends_seen++;
}

static void on_refusal(void *transport, struct quo_slice alert)
{
    (void)transport;
    if (alert.len > 9 && memcmp(alert.data, "HTTP/1.1 ", 9) == 0) {
        answers_seen++;
        return;
    }
    assert_in_range(alert.len, 7, 64);
    refusals_seen++;
}

static void on_client(void *transport, struct x509_st *certificate, const char *fault,
                      int64_t until)
{
    (void)transport;
    last_fault = fault;
    last_until = until;
    quo_tls_certificate_free(certificate);
}

static struct quo_tls *make_for(const char *client_ca, bool clients_optional)
{
    const struct quo_tls_options options = {
        .certificate = certificate_path,
        .key = key_path,
        .client_ca = client_ca,
        .clients_optional = clients_optional,
        .on_end = on_end,
        .on_refusal = on_refusal,
        .on_client = on_client,
    };
    struct quo_tls *tls = NULL;
    char why[256] = "";

    assert_int_equal(quo_tls_new(&options, &tls, why, sizeof why), QUO_OK);
    return tls;
}

static struct quo_tls *make(const char *client_ca)
{
    return make_for(client_ca, false);
}

struct ends {
    SSL *server;
    SSL *client;
};

static struct ends connect_ends(SSL_CTX *server, SSL_CTX *client)
{
    struct ends ends = {SSL_new(server), SSL_new(client)};
    BIO *one = NULL, *other = NULL;

    assert_int_equal(BIO_new_bio_pair(&one, 0, &other, 0), 1);
    SSL_set_bio(ends.server, one, one);
    SSL_set_bio(ends.client, other, other);
    SSL_set_accept_state(ends.server);
    SSL_set_connect_state(ends.client);
    return ends;
}

/* Whether both ends are content. */
static bool shake(const struct ends *ends)
{
    int client = 0, server = 0;

    for (int i = 0; i < 10 && (client != 1 || server != 1); i++) {
        client = SSL_do_handshake(ends->client);
        server = SSL_do_handshake(ends->server);
    }
    return client == 1 && server == 1;
}

static void free_ends(const struct ends *ends)
{
    SSL_free(ends->server);
    SSL_free(ends->client);
    ERR_clear_error();
}

static SSL_CTX *make_client(int version, const char *protocols)
{
    SSL_CTX *client = SSL_CTX_new(TLS_client_method());

    assert_non_null(client);
    SSL_CTX_set_security_level(client, 0);
    SSL_CTX_set_min_proto_version(client, version);
    SSL_CTX_set_max_proto_version(client, version);
    if (protocols != NULL)
        SSL_CTX_set_alpn_protos(client, (const unsigned char *)protocols,
                                (unsigned)strlen(protocols));
    return client;
}

static bool try(struct quo_tls *tls, int version, const char *protocols, const char *ret_protocol)
{
    SSL_CTX *server = quo_tls_acquire(tls);
    SSL_CTX *client = make_client(version, protocols);
    struct ends ends = connect_ends(server, client);
    const unsigned char *agreed = NULL;
    unsigned agreed_len = 0;
    bool done = shake(&ends);

    if (done) {
        SSL_get0_alpn_selected(ends.client, &agreed, &agreed_len);
        assert_int_equal(agreed_len, strlen(ret_protocol));
        assert_memory_equal(agreed_len > 0 ? (const char *)agreed : "", ret_protocol, agreed_len);
    }
    free_ends(&ends);
    SSL_CTX_free(client);
    quo_tls_release(server);
    return done;
}

TEST(versions_and_protocols)
{
    make_certificate(-DAY, DAY);
    struct quo_tls *tls = make("");

    for (int version = TLS1_2_VERSION; version <= TLS1_3_VERSION; version++) {
        assert_true(try(tls, version, NULL, ""));
        assert_true(try(tls, version, "\x02h2", "h2"));
        assert_true(try(tls, version, "\x08http/1.1\x02h2", "h2"));
        assert_true(try(tls, version, "\x03xyz\x08http/1.1", "http/1.1"));
        assert_false(try(tls, version, "\x03xyz", ""));
    }
    assert_false(try(tls, TLS1_1_VERSION, NULL, ""));
    assert_false(try(tls, TLS1_VERSION, NULL, ""));
    quo_tls_free(tls);
}

TEST(who_has_no_certificate_is_refused)
{
    make_certificate(-DAY, DAY);
    struct quo_tls *tls = make(certificate_path);
    SSL_CTX *server = quo_tls_acquire(tls);

    for (int certified = 0; certified <= 1; certified++) {
        SSL_CTX *client = make_client(TLS1_3_VERSION, NULL);

        if (certified) {
            SSL_CTX_use_certificate_file(client, certificate_path, SSL_FILETYPE_PEM);
            SSL_CTX_use_PrivateKey_file(client, key_path, SSL_FILETYPE_PEM);
        }
        struct ends ends = connect_ends(server, client);

        refusals_seen = 0;
        assert_int_equal(shake(&ends), certified);
        assert_int_equal(refusals_seen, !certified);
        free_ends(&ends);
        SSL_CTX_free(client);
    }
    quo_tls_release(server);
    quo_tls_free(tls);
}

/* Connects with the session, unless that is NULL, and puts the one that comes of it in its place.
 * Returns whether both ends are content. */
static bool resume(SSL_CTX *server, SSL_CTX *client, SSL_SESSION **session, bool *ret_reused)
{
    struct ends ends = connect_ends(server, client);
    char byte;

    if (*session != NULL)
        assert_int_equal(SSL_set_session(ends.client, *session), 1);
    const bool done = shake(&ends);
    *ret_reused = SSL_session_reused(ends.server) == 1;
    if (done) {
        /* Tickets of TLS 1.3 come after the handshake. */
        assert_int_equal(SSL_write(ends.server, "x", 1), 1);
        assert_int_equal(SSL_read(ends.client, &byte, 1), 1);
        SSL_SESSION_free(*session);
        *session = SSL_get1_session(ends.client);
        SSL_shutdown(ends.client); /* or the session would be given up */
    }
    free_ends(&ends);
    return done;
}

static SSL_CTX *make_certified_client(int version)
{
    SSL_CTX *client = make_client(version, NULL);

    SSL_CTX_use_certificate_file(client, certificate_path, SSL_FILETYPE_PEM);
    SSL_CTX_use_PrivateKey_file(client, key_path, SSL_FILETYPE_PEM);
    return client;
}

TEST(no_session_outlives_the_certificate)
{
    make_certificate(-DAY, 1000);
    struct quo_tls *tls = make(certificate_path);
    SSL_CTX *server = quo_tls_acquire(tls);

    for (int version = TLS1_2_VERSION; version <= TLS1_3_VERSION; version++) {
        SSL_CTX *client = make_certified_client(version);
        SSL_SESSION *session = NULL;
        bool reused;

        ahead = 0;
        assert_true(resume(server, client, &session, &reused));
        assert_false(reused);
        const int64_t until = last_until;
        assert_in_range(until - time(NULL), 1, 1000);
        for (int i = 0; i < 3; i++) {
            last_until = 0;
            assert_true(resume(server, client, &session, &reused));
            assert_true(reused);
            assert_null(last_fault);
            assert_int_equal(last_until, until);
        }
        ahead = 1001;
        assert_false(resume(server, client, &session, &reused));
        assert_false(reused);
        SSL_SESSION_free(session);
        SSL_CTX_free(client);
    }
    ahead = 0;
    quo_tls_release(server);
    quo_tls_free(tls);
}

/* Where certificates are optional, too, and what was wrong with one may be over. */
TEST(a_fault_is_that_of_the_moment)
{
    make_certificate(500, 1000);
    struct quo_tls *tls = make_for(certificate_path, true);
    SSL_CTX *server = quo_tls_acquire(tls);

    for (int version = TLS1_2_VERSION; version <= TLS1_3_VERSION; version++) {
        SSL_CTX *client = make_certified_client(version);
        SSL_SESSION *session = NULL;
        bool reused;

        ahead = 0;
        assert_true(resume(server, client, &session, &reused));
        assert_string_equal(last_fault,
                            X509_verify_cert_error_string(X509_V_ERR_CERT_NOT_YET_VALID));
        ahead = 501;
        assert_true(resume(server, client, &session, &reused));
        assert_null(last_fault);
        ahead = 1001;
        assert_true(resume(server, client, &session, &reused));
        assert_string_equal(last_fault, "certificate has expired");
        assert_false(reused);
        SSL_SESSION_free(session);
        SSL_CTX_free(client);
    }
    ahead = 0;
    quo_tls_release(server);
    quo_tls_free(tls);
}

TEST(who_has_none_resumes_as_well)
{
    make_certificate(-DAY, 1000);
    struct quo_tls *tls = make("");
    SSL_CTX *server = quo_tls_acquire(tls);

    for (int version = TLS1_2_VERSION; version <= TLS1_3_VERSION; version++) {
        SSL_CTX *client = make_client(version, NULL);
        SSL_SESSION *session = NULL;
        bool reused;

        assert_true(resume(server, client, &session, &reused));
        assert_true(resume(server, client, &session, &reused));
        assert_true(reused);
        SSL_SESSION_free(session);
        SSL_CTX_free(client);
    }
    quo_tls_release(server);
    quo_tls_free(tls);
}

TEST(the_reason_of_a_failure)
{
    make_certificate(-DAY, DAY);
    struct quo_tls *tls = make("");
    SSL_CTX *server = quo_tls_acquire(tls), *client = make_client(TLS1_3_VERSION, NULL);
    struct ends ends = connect_ends(server, client);

    answers_seen = 0;
    BIO_write(SSL_get_rbio(ends.client), "GET / HTTP/1.1\r\n", 16);
    assert_int_equal(SSL_accept(ends.server), -1);
    assert_int_equal(answers_seen, 1);
    assert_string_equal(quo_tls_failure(), "http request");
    assert_string_equal(quo_tls_failure(), "unknown reason");
    free_ends(&ends);
    SSL_CTX_free(client);
    quo_tls_release(server);
    quo_tls_free(tls);
}

TEST(the_end_is_announced)
{
    make_certificate(-DAY, DAY);
    struct quo_tls *tls = make("");
    SSL_CTX *server = quo_tls_acquire(tls), *client = make_client(TLS1_3_VERSION, NULL);
    struct ends ends = connect_ends(server, client);
    char byte;

    assert_true(shake(&ends));
    ends_seen = 0;
    assert_int_equal(SSL_write(ends.client, "x", 1), 1);
    assert_int_equal(SSL_read(ends.server, &byte, 1), 1);
    assert_int_equal(ends_seen, 0);
    SSL_shutdown(ends.client);
    assert_int_equal(SSL_read(ends.server, &byte, 1), 0);
    assert_int_equal(ends_seen, 1);
    free_ends(&ends);
    SSL_CTX_free(client);
    quo_tls_release(server);
    quo_tls_free(tls);
}

TEST(a_reload_is_for_later_connections)
{
    char why[256] = "";

    make_certificate(-DAY, DAY);
    struct quo_tls *tls = make("");
    SSL_CTX *before = quo_tls_acquire(tls);
    const int64_t expires = quo_tls_expires(tls);

    make_certificate(-DAY, 9 * DAY);
    assert_int_equal(quo_tls_reload(tls, why, sizeof why), QUO_OK);
    assert_in_range(quo_tls_expires(tls) - expires, 7 * DAY, 9 * DAY);
    SSL_CTX *after = quo_tls_acquire(tls);
    assert_ptr_not_equal(before, after);
    assert_int_not_equal(
        X509_cmp(SSL_CTX_get0_certificate(before), SSL_CTX_get0_certificate(after)), 0);

    unlink(key_path);
    assert_int_equal(quo_tls_reload(tls, why, sizeof why), QUO_INVALID);
    assert_non_null(strstr(why, key_path));
    assert_non_null(strstr(why, "No such file"));
    SSL_CTX *still = quo_tls_acquire(tls);
    assert_ptr_equal(after, still);
    quo_tls_release(before);
    quo_tls_release(after);
    quo_tls_release(still);
    quo_tls_release(NULL);
    quo_tls_free(tls);
    quo_tls_free(NULL);
}

TEST(a_key_of_another_certificate)
{
    const struct quo_tls_options options = {
        .certificate = certificate_path, .key = other_key_path, .client_ca = ""};
    struct quo_tls *tls = NULL;
    char why[256] = "";

    make_certificate(-DAY, DAY);
    EVP_PKEY_free(make_key(other_key_path));
    assert_int_equal(quo_tls_new(&options, &tls, why, sizeof why), QUO_INVALID);
    assert_non_null(strstr(why, "does not belong to the certificate"));
    assert_null(tls);
    assert_int_equal(ERR_peek_error(), 0);
}

/* What is logged while the files are read, and a day before their end. */
static void log_of_files(const char *client_ca, char *out, size_t size)
{
    FILE *file = fopen(log_path, "w+");
    const int kept = dup(STDERR_FILENO);

    assert_non_null(file);
    dup2(fileno(file), STDERR_FILENO);
    struct quo_tls *tls = make(client_ca);
    quo_tls_remind(tls, (uint64_t)(quo_tls_expires(tls) - 40 * DAY) * 1000);
    quo_tls_remind(tls, (uint64_t)(quo_tls_expires(tls) - DAY) * 1000);
    dup2(kept, STDERR_FILENO);
    close(kept);
    quo_tls_free(tls);
    rewind(file);
    out[fread(out, 1, size - 1, file)] = '\0';
    fclose(file);
}

static void log_of(long from, long until, char *out, size_t size)
{
    make_certificate(from, until);
    log_of_files("", out, size);
}

static void append_pem(const char *path, const X509 *certificate)
{
    FILE *file = fopen(path, "a");

    assert_non_null(file);
    assert_int_equal(PEM_write_X509(file, certificate), 1);
    fclose(file);
}

TEST(certificates_that_are_not_valid_now)
{
    char line[1024];

    log_of(-DAY, DAY, line, sizeof line);
    assert_non_null(strstr(line, "level=info event=tls.certificate "));
    assert_non_null(strstr(line, "subject=\"/CN=test\" state=valid expires="));
    log_of(-2 * DAY, -DAY, line, sizeof line);
    assert_non_null(strstr(line, "level=warn event=tls.certificate "));
    assert_non_null(strstr(line, "state=expired"));
    log_of(DAY, 2 * DAY, line, sizeof line);
    assert_non_null(strstr(line, "level=warn event=tls.certificate "));
    assert_non_null(strstr(line, "state=not-yet-valid"));
}

TEST(the_first_end_of_a_chain_counts)
{
    struct signer root = sign(NULL, "root", NULL, -DAY, 900 * DAY);
    struct signer between = sign(&root, "between", NULL, -DAY, 50 * DAY);
    struct signer renewed = sign(&root, "old root", NULL, -DAY, 5 * DAY); /* leads nowhere */
    struct signer own = sign(&between, "own", "DNS:own", -DAY, 300 * DAY);
    char text[2048], end[32];
    struct tm utc;

    write_pem(certificate_path, own.certificate, NULL);
    write_pem(key_path, NULL, own.key);
    append_pem(certificate_path, renewed.certificate);
    append_pem(certificate_path, between.certificate);
    append_pem(certificate_path, root.certificate);
    log_of_files("", text, sizeof text);
    assert_int_equal(ASN1_TIME_to_tm(X509_get0_notAfter(between.certificate), &utc), 1);
    strftime(end, sizeof end, "expires=%Y-%m-%dT", &utc);
    assert_non_null(strstr(text, "subject=\"/CN=own\" state=valid"));
    assert_non_null(strstr(text, end));
    assert_non_null(strstr(text, "first=\"/CN=between\""));
    assert_non_null(strstr(text, "event=tls.certificate_ends"));
    assert_non_null(strstr(text, "days_left=1 "));
    assert_null(strstr(text, "days_left=40"));
    free_signer(&own);
    free_signer(&renewed);
    free_signer(&between);
    free_signer(&root);
}

TEST(a_chain_in_the_wrong_order)
{
    struct signer root = sign(NULL, "root", NULL, -DAY, DAY);
    struct signer own = sign(&root, "own", "DNS:own", -DAY, DAY);
    const struct quo_tls_options options = {
        .certificate = certificate_path, .key = key_path, .client_ca = ""};
    struct quo_tls *tls = NULL;
    char why[256] = "";

    write_pem(certificate_path, root.certificate, NULL);
    append_pem(certificate_path, own.certificate);
    write_pem(key_path, NULL, own.key);
    assert_int_equal(quo_tls_new(&options, &tls, why, sizeof why), QUO_INVALID);
    assert_non_null(strstr(why, "it belongs to certificate 2 in /tmp/"));
    free_signer(&own);
    free_signer(&root);
}

TEST(an_authority_of_clients_that_has_ended)
{
    struct signer old = sign(NULL, "old", NULL, -2 * DAY, -DAY);
    char text[2048];

    make_certificate(-DAY, DAY);
    write_pem(other_key_path, old.certificate, NULL);
    log_of_files(other_key_path, text, sizeof text);
    assert_non_null(strstr(text, "subject=\"/CN=old\" state=expired"));
    assert_non_null(strstr(text, "subject=\"/CN=test\" state=valid"));
    free_signer(&old);
}

/* Of those who sign the clients' certificates, only the one that is named is needed. */
TEST(an_authority_without_its_root)
{
    struct signer root = sign(NULL, "root", NULL, -DAY, DAY);
    struct signer between = sign(&root, "between", NULL, -DAY, DAY);
    struct signer own = sign(&between, "own", "DNS:own", -DAY, DAY);

    write_pem(certificate_path, own.certificate, NULL);
    write_pem(key_path, NULL, own.key);
    write_pem(other_key_path, between.certificate, NULL);
    struct quo_tls *tls = make(other_key_path);
    SSL_CTX *server = quo_tls_acquire(tls), *client = make_certified_client(TLS1_3_VERSION);
    struct ends ends = connect_ends(server, client);

    assert_true(shake(&ends));
    free_ends(&ends);
    SSL_CTX_free(client);
    quo_tls_release(server);
    quo_tls_free(tls);
    free_signer(&own);
    free_signer(&between);
    free_signer(&root);
}
