/* What every place keeps that the state of a cluster may be kept in: one suite for all. */
#include "proxy/cluster/state/etcd/etcd.h"
#include "proxy/cluster/state/handover.h"
#include "quorate/loop.h"
#include "tests/unit/plans/fake_etcd.h"
#include "tests/unit/plans/fake_state.h"
#include "tests/unit/service/world.h"

static struct world w;
static struct fake_state fake;
static struct fake_state fake_too;
static struct quo_embedded_state embedded, others, thirds; /* what proxies have of the same one */
static struct quo_handover handover;                       /* of the second, to `fake` */
static struct quo_handover handover_too;                   /* of the third, to `fake_too` */
static _Atomic uint64_t until_ms[3];                       /* of each proxy */
static struct fake_etcd fake_etcd;
static struct quo_loop *loop;
static struct quo_etcd *etcd;
static struct quo_etcd_state etcd_state;
static struct quo_cluster_state *tested; /* under test */

static struct {
    int calls;
    enum quo_state_result result;
    struct quo_version version;
    char bytes[256];
    size_t len;
} said;

static void keep(void *context, const struct quo_state_answer *answer)
{
    (void)context;
    said.calls++;
    said.result = answer->result;
    said.version = answer->version;
    said.len = answer->bytes.len;
    memset(said.bytes, 0, sizeof said.bytes);
    if (said.len > 0)
        memcpy(said.bytes, answer->bytes.data, QUO_MIN(said.len, sizeof said.bytes - 1));
}

static void await(void)
{
    while (tested == &etcd_state.state && said.calls == 0)
        quo_loop_turn(loop, 10);
    world_run(&w);
    for (int ms = 0; said.calls == 0 && ms < 5000; ms++)
        world_pass(&w, 1);
    assert_int_equal(said.calls, 1);
}

static void get(enum quo_state_key key)
{
    said.calls = 0;
    tested->ops->get(tested, key, keep, NULL);
    await();
}

static void cas(enum quo_state_key key, struct quo_version version, struct quo_slice bytes)
{
    said.calls = 0;
    tested->ops->cas(tested, key, version, bytes, keep, NULL);
    await();
}

static void start_etcd(void)
{
    const struct quo_etcd_options options = {.endpoints = fake_etcd.endpoints,
                                             .user = "",
                                             .password_file = "",
                                             .authority = "",
                                             .certificate = ""};
    char why[200];

    fake_etcd_start(&fake_etcd);
    loop = quo_loop_new();
    assert_int_equal(quo_etcd_new(&options, &etcd, why, sizeof why), QUO_OK);
    quo_etcd_state_init(&etcd_state, etcd, quo_loop_mailbox(loop));
}

static int setup(void **context)
{
    world_init(&w, 1, 1);
    snprintf(w.map.namespaces[0].name, sizeof w.map.namespaces[0].name, QUO_CLUSTER_NAMESPACE);
    struct quo_embedded_state *const all[] = {&embedded, &others, &thirds};
    for (int i = 0; i < 3; i++) {
        until_ms[i] = 0;
        quo_embedded_state_init(all[i], &w.services[0].env, w.services[0].service, &w.map,
                                &until_ms[i]);
    }
    fake_state_init(&fake);
    fake_state_init(&fake_too);
    quo_handover_init(&handover, &fake.state, &others);
    quo_handover_init(&handover_too, &fake_too.state, &thirds);
    tested = *context;
    if (tested == &etcd_state.state)
        start_etcd();
    return 0;
}

static int teardown(void **context)
{
    (void)context;
    if (tested == &etcd_state.state) {
        quo_etcd_free(etcd);
        quo_loop_free(loop);
        fake_etcd_stop(&fake_etcd);
    }
    fake_state_free(&fake);
    fake_state_free(&fake_too);
    world_free(&w);
    return 0;
}

#define TEST_ON_EMBEDDED(test)                                                                     \
    TEST_BODY(test);                                                                               \
    TEST_CASE(#test, test, setup, teardown, &embedded.state)                                       \
    TEST_BODY(test)
#define TEST_ON_EACH_PLACE(test)                                                                   \
    TEST_BODY(test);                                                                               \
    TEST_CASE(#test " (embedded)", test, setup, teardown, &embedded.state)                         \
    TEST_CASE(#test " (fake)", test, setup, teardown, &fake.state)                                 \
    TEST_CASE(#test " (etcd)", test, setup, teardown, &etcd_state.state)                           \
    TEST_BODY(test)

TEST_ON_EACH_PLACE(a_value_is_what_was_put_last)
{
    get(QUO_STATE_MAP);
    assert_int_equal(said.result, QUO_STATE_DONE);
    assert_true(quo_version_is_none(said.version));
    assert_int_equal(said.len, 0);
    cas(QUO_STATE_MAP, QUO_VERSION_NONE, quo_slice_of("one"));
    assert_int_equal(said.result, QUO_STATE_DONE);
    const struct quo_version one = said.version;
    assert_false(quo_version_is_none(one));
    get(QUO_STATE_MAP);
    assert_string_equal(said.bytes, "one");
    assert_true(quo_version_equal(said.version, one));
    cas(QUO_STATE_MAP, one, quo_slice_of("two"));
    assert_int_equal(said.result, QUO_STATE_DONE);
    get(QUO_STATE_MAP);
    assert_string_equal(said.bytes, "two");
    get(QUO_STATE_MOVER);
    assert_int_equal(said.len, 0);
}

TEST_ON_EACH_PLACE(only_one_of_two_changes_takes_effect)
{
    cas(QUO_STATE_MAP, QUO_VERSION_NONE, quo_slice_of("one"));
    const struct quo_version one = said.version;
    cas(QUO_STATE_MAP, QUO_VERSION_NONE, quo_slice_of("other"));
    assert_int_equal(said.result, QUO_STATE_CHANGED);
    cas(QUO_STATE_MAP, one, quo_slice_of("two"));
    assert_int_equal(said.result, QUO_STATE_DONE);
    cas(QUO_STATE_MAP, one, quo_slice_of("other"));
    assert_int_equal(said.result, QUO_STATE_CHANGED);
    get(QUO_STATE_MAP);
    assert_string_equal(said.bytes, "two");
}

TEST_ON_EACH_PLACE(a_map_of_many_partitions_has_room)
{
    const size_t len = 500000;
    uint8_t *bytes = malloc(len);

    memset(bytes, 'x', len);
    cas(QUO_STATE_MAP, QUO_VERSION_NONE, quo_slice(bytes, len));
    assert_int_equal(said.result, QUO_STATE_DONE);
    get(QUO_STATE_MAP);
    assert_int_equal(said.len, len);
    free(bytes);
}

static void assert_map(uint32_t epoch)
{
    char text[64];

    snprintf(text, sizeof text, "\"epoch\": %u,", (unsigned)epoch);
    assert_int_equal(said.result, QUO_STATE_DONE);
    if (strstr(said.bytes, text) == NULL)
        fail_msg("no %s in %s", text, said.bytes);
}

static void put_map(struct quo_cluster_state *where, uint32_t epoch)
{
    char text[256];

    tested = where;
    snprintf(text, sizeof text,
             "{\"epoch\": %u, \"cluster\": \"a1\", \"replicas\": 1, \"partitions\": 1, "
             "\"nodes\": [{\"name\": \"a\", \"replica\": \"a1\", \"host\": \"a\", \"port\": 1}], "
             "\"namespaces\": [{\"id\": 1, \"name\": \"a\", \"kind\": \"cas\"}]}",
             (unsigned)epoch);
    get(QUO_STATE_MAP);
    cas(QUO_STATE_MAP, said.version, quo_slice_of(text));
}

TEST_ON_EMBEDDED(one_of_two_places_has_the_last_word)
{
    put_map(&embedded.state, 7);
    assert_int_equal(said.result, QUO_STATE_DONE);
    tested = &handover.state;
    get(QUO_STATE_MAP);
    assert_map(7);
    put_map(&handover.state, 8);
    put_map(&embedded.state, 9);
    assert_int_equal(said.result, QUO_STATE_CHANGED);
    get(QUO_STATE_MAP);
    assert_int_equal(said.result, QUO_STATE_AWAY);
    assert_true(quo_state_do_peers_use_other_store(tested));
    /* Who uses the service says so again and again. */
    for (int i = 0; i < 3; i++) {
        world_pass(&w, QUO_STATE_RENEW_MS + 1);
        tested = &embedded.state;
        get(QUO_STATE_MAP);
        assert_int_equal(said.result, QUO_STATE_AWAY);
        tested = &handover.state;
        get(QUO_STATE_MAP);
        assert_map(8);
    }
    /* When it is gone, the nodes have the last word again; and what they have is taken over. */
    tested = &embedded.state;
    world_pass(&w, QUO_STATE_FRESH_MS);
    assert_false(quo_state_do_peers_use_other_store(tested));
    put_map(&embedded.state, 9);
    assert_int_equal(said.result, QUO_STATE_DONE);
    tested = &handover.state;
    get(QUO_STATE_MAP);
    assert_map(9);
}

/* A proxy whose settings name the wrong one would make maps of its own, with the same epochs. */
TEST_ON_EMBEDDED(of_two_services_one_is_refused)
{
    put_map(&handover.state, 7);
    assert_int_equal(said.result, QUO_STATE_DONE);
    tested = &handover_too.state;
    get(QUO_STATE_MAP);
    assert_int_equal(said.result, QUO_STATE_AWAY);
    assert_true(quo_state_do_peers_use_other_store(tested));
    get(QUO_STATE_MOVER);
    assert_int_equal(said.result, QUO_STATE_AWAY);
    world_pass(&w, QUO_STATE_RENEW_MS + 1);
    tested = &handover.state;
    get(QUO_STATE_MAP);
    assert_map(7);
    assert_false(quo_state_do_peers_use_other_store(tested));
    /* When nobody uses the first one any more, the second one has the last word. */
    world_pass(&w, QUO_STATE_FRESH_MS + 1);
    put_map(&handover_too.state, 8);
    assert_int_equal(said.result, QUO_STATE_DONE);
    tested = &handover.state;
    get(QUO_STATE_MAP);
    assert_int_equal(said.result, QUO_STATE_AWAY);
}

/* Proxies that do not add the id of their service to the mark may still run beside others. */
TEST_ON_EMBEDDED(a_mark_without_an_id_counts_until_it_is_old)
{
    cas(QUO_STATE_MAP, QUO_VERSION_NONE, quo_slice_of("elsewhere"));
    assert_int_equal(said.result, QUO_STATE_DONE);
    get(QUO_STATE_MAP);
    assert_int_equal(said.result, QUO_STATE_AWAY);
    assert_true(quo_state_do_peers_use_other_store(tested));
    tested = &handover.state;
    get(QUO_STATE_MAP);
    assert_int_equal(said.result, QUO_STATE_AWAY);
    world_pass(&w, QUO_STATE_FRESH_MS + 1);
    put_map(&handover.state, 7);
    assert_int_equal(said.result, QUO_STATE_DONE);
    get(QUO_STATE_MAP);
    assert_map(7);
}

TEST_ON_EMBEDDED(without_its_namespace_or_a_quorum_it_is_away)
{
    for (int i = 0; i < 2; i++) {
        w.replicas[i].is_down = true;
        w.services[0].transport.events->on_down(w.services[0].transport.receiver, (uint64_t)i);
    }
    get(QUO_STATE_MAP);
    assert_int_equal(said.result, QUO_STATE_AWAY);
    cas(QUO_STATE_MAP, QUO_VERSION_NONE, quo_slice_of("one"));
    assert_int_equal(said.result, QUO_STATE_AWAY);
    w.map.namespaces[0].name[0] = 'x';
    get(QUO_STATE_MAP);
    assert_int_equal(said.result, QUO_STATE_AWAY);
}
