/* libcurl 8.7 counts no bytes of a request. The client's source is included, so that the test can
 * make the system's library behave in the same way. */
#include <stdarg.h>

#include "proxy/cluster/state/etcd/client_curl.c" /* NOLINT(bugprone-suspicious-include) */
#include "tests/unit/plans/fake_etcd.h"

static typeof(libcurl.easy_getinfo) real_getinfo;

static CURLcode getinfo_of_8_7(CURL *curl, CURLINFO info, ...)
{
    va_list rest;

    va_start(rest, info);
    void *ret = va_arg(rest, void *);
    va_end(rest);
    if (info != CURLINFO_REQUEST_SIZE)
        return real_getinfo(curl, info, ret);
    *(long *)ret = 0;
    return CURLE_OK;
}

/* The first endpoint refuses connections, and the second loses its answer. */
TEST(only_a_request_that_was_not_sent_counts_as_not_sent)
{
    static struct fake_etcd fake;
    const struct quo_etcd_options options = {.endpoints = fake.endpoints,
                                             .user = "",
                                             .password_file = "",
                                             .authority = "",
                                             .certificate = ""};
    struct quo_text question = {0}, answer = {0};
    struct quo_etcd_client *client = NULL;
    char why[200];

    fake_etcd_start(&fake);
    fake.lost = 1;
    assert_int_equal(quo_etcd_client_new(&options, &client, why, sizeof why), QUO_OK);
    QUO_REQUIRE(client != NULL);
    real_getinfo = libcurl.easy_getinfo;
    libcurl.easy_getinfo = getinfo_of_8_7;
    quo_text_add(&question, "{\"key\":\"YQ==\"}");
    assert_int_equal(quo_etcd_client_send_request(client, "kv/range", &question, &answer),
                     QUO_ETCD_NONE);
    quo_etcd_client_switch_endpoint(client);
    assert_int_equal(quo_etcd_client_send_request(client, "kv/range", &question, &answer),
                     QUO_ETCD_LOST);
    quo_text_free(&question);
    quo_text_free(&answer);
    quo_etcd_client_free(client);
    fake_etcd_stop(&fake);
}
