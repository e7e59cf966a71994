/* What etcd does that other places of the cluster's state do not: answers that are lost, tokens
 * that are void, endpoints that are away. What it has in common with them is in test_state.c. */
#include "proxy/cluster/state/etcd/etcd.h"
#include "proxy/cluster/state/etcd/message.h"
#include "quorate/loop.h"
#include "tests/unit/plans/fake_etcd.h"

static struct fake_etcd fake;
static struct quo_loop *loop;
static struct quo_etcd *etcd;
static struct quo_etcd_state own;
static struct {
    int calls;
    enum quo_state_result result;
    struct quo_version version;
    char bytes[64];
} said;

static int start(void **context)
{
    static const char path[] = QUO_BINARY_DIR "/etcd_password";
    const struct quo_etcd_options options = {.endpoints = fake.endpoints,
                                             .user = *context != NULL ? "ops" : "",
                                             .password_file = path,
                                             .authority = "",
                                             .certificate = "",
                                             .cluster = 7};
    FILE *file = fopen(path, "w");
    char why[200];

    fputs("a \"b\"\n", file);
    fclose(file);
    fake_etcd_start(&fake);
    fake.token = *context != NULL ? 1 : 0;
    loop = quo_loop_new();
    assert_int_equal(quo_etcd_new(&options, &etcd, why, sizeof why), QUO_OK);
    quo_etcd_state_init(&own, etcd, quo_loop_mailbox(loop));
    return 0;
}

static int stop(void **context)
{
    (void)context;
    quo_etcd_free(etcd);
    quo_loop_free(loop);
    fake_etcd_stop(&fake);
    return 0;
}

AROUND_EACH_TEST(start, stop);

static void keep(void *context, const struct quo_state_answer *answer)
{
    (void)context;
    said.calls++;
    said.result = answer->result;
    said.version = answer->version;
    snprintf(said.bytes, sizeof said.bytes, "%.*s", (int)answer->bytes.len,
             (const char *)answer->bytes.data);
}

static enum quo_state_result await(void)
{
    while (said.calls == 0)
        quo_loop_turn(loop, 10);
    assert_int_equal(said.calls, 1);
    return said.result;
}

static enum quo_state_result get(void)
{
    said.calls = 0;
    own.state.ops->get(&own.state, QUO_STATE_MAP, keep, NULL);
    return await();
}

static enum quo_state_result cas(struct quo_version version, const char *text)
{
    said.calls = 0;
    own.state.ops->cas(&own.state, QUO_STATE_MAP, version, quo_slice_of(text), keep, NULL);
    return await();
}

static struct quo_state_trouble trouble_of(void)
{
    struct quo_state_trouble trouble;

    own.state.ops->describe_trouble(&own.state, &trouble);
    return trouble;
}

#define TEST_WITH_LOGIN(test)                                                                      \
    TEST_BODY(test);                                                                               \
    TEST_CASE(#test, test, start, stop, &fake)                                                     \
    TEST_BODY(test)

TEST(a_change_whose_answer_is_lost_is_unknown)
{
    fake.lost = 1;
    assert_int_equal(cas(QUO_VERSION_NONE, "one"), QUO_STATE_UNKNOWN);
    assert_true(trouble_of().us > 0 && !trouble_of().answers);
    assert_int_equal(get(), QUO_STATE_DONE);
    assert_string_equal(said.bytes, "one");
    assert_int_equal(cas(said.version, "two"), QUO_STATE_DONE);
    assert_true(trouble_of().us == 0);
    fake.lost = 1;
    assert_int_equal(get(), QUO_STATE_AWAY);
}

/* Both endpoints lead to the same etcd, and the first answer is lost. */
TEST(it_is_known_when_another_endpoint_answers)
{
    const char *second = strchr(fake.endpoints, ' ') + 1;
    char twice[200], why[200];
    struct quo_etcd_options options = {
        .endpoints = twice, .user = "", .password_file = "", .authority = "", .certificate = ""};
    struct quo_etcd *other;

    snprintf(twice, sizeof twice, "%s,%s", second, second);
    assert_int_equal(quo_etcd_new(&options, &other, why, sizeof why), QUO_OK);
    quo_etcd_state_init(&own, other, quo_loop_mailbox(loop));
    fake.lost = 1;
    assert_int_equal(cas(QUO_VERSION_NONE, "one"), QUO_STATE_DONE);
    const struct quo_version one = said.version;
    assert_int_equal(fake.requests, 2);
    fake.lost = 1;
    assert_int_equal(cas(QUO_VERSION_NONE, "other"), QUO_STATE_UNKNOWN);
    assert_int_equal(cas(one, "two"), QUO_STATE_DONE);
    quo_etcd_free(other);
}

TEST_WITH_LOGIN(it_logs_in_again_when_its_token_is_void)
{
    assert_int_equal(cas(QUO_VERSION_NONE, "one"), QUO_STATE_DONE);
    assert_int_equal(fake.requests, 2);
    assert_int_equal(get(), QUO_STATE_DONE);
    assert_int_equal(fake.requests, 3);
    fake.token = 2;
    assert_int_equal(cas(said.version, "two"), QUO_STATE_DONE);
    assert_int_equal(fake.requests, 6);
}

/* Etcd does not refuse it: it waits for changes that it has lost. */
TEST_WITH_LOGIN(it_logs_in_again_when_its_token_gets_no_answer)
{
    assert_int_equal(cas(QUO_VERSION_NONE, "one"), QUO_STATE_DONE);
    fake.token = 2;
    fake.is_restored = true;
    assert_int_equal(get(), QUO_STATE_AWAY);
    assert_int_equal(get(), QUO_STATE_DONE);
    assert_string_equal(said.bytes, "one");
}

TEST(at_its_quota_it_does_a_change_and_refuses_it)
{
    fake.full = 1;
    assert_int_equal(cas(QUO_VERSION_NONE, "one"), QUO_STATE_DONE);
    const struct quo_version one = said.version;
    assert_int_equal(get(), QUO_STATE_DONE);
    assert_string_equal(said.bytes, "one");
    assert_true(quo_version_equal(said.version, one));
    /* From then on it does none. */
    assert_int_equal(cas(one, "two"), QUO_STATE_AWAY);
    assert_int_equal(cas(QUO_VERSION_NONE, "two"), QUO_STATE_UNKNOWN);
    assert_int_equal(get(), QUO_STATE_DONE);
    assert_string_equal(said.bytes, "one");
    assert_true(trouble_of().us > 0 && trouble_of().answers);
    assert_string_equal(trouble_of().why, "etcdserver: mvcc: database space exceeded");
    fake.full = 0;
    assert_int_equal(cas(one, "two"), QUO_STATE_DONE);
    assert_true(trouble_of().us == 0);
}

TEST_WITH(errors_are_read_in_the_form_of_each_release, NULL, NULL)
{
    static const char *const said_by[][2] = {
        {FAKE_ETCD_FULL, "etcdserver: mvcc: database space exceeded"},
        {"{\"code\":16, \"message\":\"etcdserver: invalid auth token\", \"details\":[]}", /* 3.6 */
         "etcdserver: invalid auth token"},
        {"404 page not found\n", ""},
    };
    char why[100];

    for (size_t i = 0; i < QUO_COUNT(said_by); i++) {
        quo_etcd_parse_error_response(said_by[i][0], why, sizeof why);
        assert_string_equal(why, said_by[i][1]);
    }
}

TEST_WITH(endpoints_say_what_is_wrong, NULL, NULL)
{
    static const char *const wrong[][2] = {
        {"", "names no endpoint"},
        {"10.0.0.1:2379", "number 1 is not of the form http://HOST:PORT or https://HOST:PORT"},
        {"http://a:2379, ftp://b:1", "number 2 is not of the form"},
        {"http://ops:secret@a:2379", "number 1 has a user: put him into etcd.user"},
        {"http://a", "number 1 has no port"},
        {"http://a:2379/v3", "number 1 has more than host and port"},
    };
    char why[200];

    for (size_t i = 0; i < QUO_COUNT(wrong); i++) {
        const struct quo_etcd_options options = {.endpoints = wrong[i][0],
                                                 .user = "",
                                                 .password_file = "",
                                                 .authority = "",
                                                 .certificate = ""};
        struct quo_etcd *none;
        assert_int_equal(quo_etcd_new(&options, &none, why, sizeof why), QUO_INVALID);
        if (strncmp(why, wrong[i][1], strlen(wrong[i][1])) != 0)
            fail_msg("%s", why);
    }
}

TEST_WITH(answers_of_others_are_none, NULL, NULL)
{
    static const char *const wrong[] = {
        "",
        "[]",
        "<html>",
        "{}",
        "{\"header\":{},\"kvs\":[{}]}",
        "{\"header\":{},\"kvs\":[{\"mod_revision\":\"1\",\"value\":\"?\"}]}",
        "{\"header\":{},\"kvs\":[{\"mod_revision\":\"99999999999999999999\"}]}"};
    char token[QUO_ETCD_TOKEN_MAX];
    struct quo_etcd_value value;

    for (size_t i = 0; i < QUO_COUNT(wrong); i++) {
        assert_false(quo_etcd_parse_get_response(wrong[i], &value));
        assert_false(quo_etcd_parse_cas_response(wrong[i], &value));
        assert_false(quo_etcd_parse_login_response(wrong[i], token));
    }
    assert_false(quo_etcd_parse_cas_response("{\"header\":{},\"succeeded\":true}", &value));
    assert_false(quo_etcd_parse_login_response("{\"token\":\"a\\r\\nb: c\"}", token));
}
