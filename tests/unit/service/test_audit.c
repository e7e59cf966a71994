/* Whether a proxy notices when its own answers break the promise of their level, and only then. */
#include "tests/unit/service/world.h"

#define CAS 0
#define LWW 2

static struct world w; /* the map alone is 8 MB */
static struct kept_answer a;
static int findings;
static enum quo_audit_kind last_kind;
static struct quo_version last_expected;

static void note_finding(void *context, const struct quo_audit_finding *finding)
{
    (void)context;
    assert_true(quo_slice_equal(finding->key, quo_slice_of("k")));
    assert_true(quo_version_compare(finding->receipt->version, finding->expected) < 0);
    findings++;
    last_kind = finding->kind;
    last_expected = finding->expected;
}

/* One proxy of two loops, which check every key. */
static int setup(void **state)
{
    (void)state;
    world_init(&w, 1, 2);
    w.audit = (struct quo_audit_options){.every = 1, .report = note_finding};
    for (int i = 0; i < 2; i++) {
        quo_service_free(w.services[i].service);
        world_start(&w, i, 0);
    }
    findings = 0;
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    world_free(&w);
    return 0;
}

AROUND_EACH_TEST(setup, teardown);

static void write_value(int service, const char *value)
{
    const struct quo_request put = world_request(&w, LWW, QUO_REQUEST_PUT, "k", value);

    world_do(&w, service, &put, &a);
    assert_int_equal(a.response.verdict, QUO_VERDICT_WRITTEN);
    world_skip(&w, 1);
}

static struct quo_request read_request(enum quo_level level, uint32_t stale_ms)
{
    struct quo_request get = world_request(&w, LWW, QUO_REQUEST_GET, "k", NULL);
    const struct quo_ask ask = {
        .has_level = true, .level = level, .r = -1, .w = -1, .dw = -1, .stale_ms = stale_ms};

    assert_int_equal(quo_consistency_resolve(get.ns, &ask, false, &get.consistency, NULL, 0),
                     QUO_OK);
    return get;
}

static void read_at(int service, enum quo_level level, uint32_t stale_ms)
{
    const struct quo_request get = read_request(level, stale_ms);

    world_do(&w, service, &get, &a);
    world_skip(&w, 1);
}

/* All replicas forget what they know of the key, as disks do that lie. */
static void lose_key_of(int ns)
{
    for (int i = 0; i < WORLD_REPLICAS; i++) {
        struct replica_key *key = world_key(&w, i, ns, "k");
        free(key->record);
        key->record = NULL;
        key->held = (struct quo_replica_view){0};
    }
}

static void lose_key(void)
{
    lose_key_of(LWW);
}

TEST(answers_that_go_back_are_found)
{
    write_value(0, "one");
    read_at(0, QUO_LEVEL_STRONG, 0);
    read_at(0, QUO_LEVEL_QUORUM, 0);
    assert_int_equal(findings, 0);
    assert_int_equal(WORLD_COUNTED(&w, 0, audit_checked), 2);
    lose_key();
    read_at(0, QUO_LEVEL_EVENTUAL, 0); /* promises nothing */
    assert_int_equal(findings, 0);
    read_at(0, QUO_LEVEL_STRONG, 0);
    assert_int_equal(findings, 1);
    assert_int_equal(last_kind, QUO_AUDIT_WENT_BACK);
    assert_int_equal(WORLD_COUNTED(&w, 0, audit_violations), 1);
}

/* An operation that began before has nothing to show of what came after. */
TEST(what_is_under_way_may_be_older)
{
    const struct quo_request get = read_request(QUO_LEVEL_STRONG, 0);
    struct kept_answer late;

    write_value(0, "one");
    const struct quo_version one = a.response.receipt.version;
    world_submit(&w, 0, &get, &late);
    const int held = w.count;
    struct world_frame queries[4];
    for (int i = 0; i < held; i++)
        queries[i] = world_take(&w, 0);
    world_skip(&w, 1);
    write_value(0, "two");
    lose_key();
    for (int i = 0; i < held; i++)
        world_arrive(&w, &queries[i]);
    world_run(&w);
    assert_int_equal(late.calls, 1);
    assert_int_equal(findings, 1);
    assert_true(quo_version_equal(last_expected, one)); /* and not "two" */
}

TEST(other_loops_are_told)
{
    write_value(0, "one");
    lose_key();
    read_at(1, QUO_LEVEL_STRONG, 0); /* knows nothing of it yet */
    assert_int_equal(findings, 0);
    world_pass(&w, 1001);
    assert_int_equal(w.sent[QUO_MESSAGE_SHOWN], 1);
    world_skip(&w, 1);
    read_at(1, QUO_LEVEL_STRONG, 0);
    assert_int_equal(findings, 1);
    world_pass(&w, 3000);
    assert_int_equal(w.sent[QUO_MESSAGE_SHOWN], 1); /* nothing new */
}

TEST(a_value_below_a_gate_may_have_been_deleted_and_collected)
{
    write_value(0, "one");
    const struct quo_version shown = a.response.receipt.version;
    lose_key();
    for (uint64_t before = 0; before < 2; before++) {
        for (int i = 0; i < WORLD_REPLICAS; i++)
            w.replicas[i].floor = (struct quo_version){shown.hlc + 1 - before, 0};
        read_at(0, QUO_LEVEL_STRONG, 0);
        assert_int_equal(findings, before);
    }
}

TEST(what_was_shown_counts_for_a_time)
{
    write_value(0, "one");
    lose_key();
    world_skip(&w, QUO_AUDIT_LIFE_MS);
    read_at(0, QUO_LEVEL_STRONG, 0);
    assert_int_equal(findings, 0);
}

/* All replicas have the key again as it was at the time of `old`. */
static void restore_key(const struct replica_key old[WORLD_REPLICAS])
{
    for (int i = 0; i < WORLD_REPLICAS; i++) {
        struct replica_key *key = world_key(&w, i, LWW, "k");
        free(key->record);
        *key = old[i];
    }
}

/* The key has no version when replicas have dropped it, and that may be soon after it is read. But
 * what was there before never returns. */
TEST(a_delete_may_be_collected)
{
    const struct quo_request delete = world_request(&w, LWW, QUO_REQUEST_DELETE, "k", NULL);
    struct replica_key old[WORLD_REPLICAS];

    write_value(0, "one");
    for (int i = 0; i < WORLD_REPLICAS; i++) {
        struct replica_key *key = world_key(&w, i, LWW, "k");
        old[i] = *key;
        old[i].record = malloc(key->held.record_size);
        assert_non_null(old[i].record);
        memcpy(old[i].record, key->record, key->held.record_size);
    }
    world_do(&w, 0, &delete, &a);
    world_skip(&w, 1);
    read_at(0, QUO_LEVEL_STRONG, 0);
    assert_int_equal(a.response.verdict, QUO_VERDICT_ABSENT);
    lose_key();
    read_at(0, QUO_LEVEL_STRONG, 0);
    assert_int_equal(findings, 0);
    restore_key(old);
    read_at(0, QUO_LEVEL_STRONG, 0);
    assert_int_equal(findings, 1);
}

/* It is remembered beside the value that is not there, and goes when it is outdated. */
TEST(a_failed_write_may_be_collected)
{
    struct quo_request add = world_request(&w, CAS, QUO_REQUEST_ADD, "k", NULL);
    const struct quo_request get = world_request(&w, CAS, QUO_REQUEST_GET, "k", NULL);

    add.write.has_opid = true;
    add.write.opid = quo_opid_of_key(quo_slice_of("order-17"));
    add.write.by = -1;
    add.write.has_min = true;
    world_do(&w, 0, &add, &a);
    assert_int_equal(a.response.verdict, QUO_VERDICT_DECLINED);
    assert_non_null(world_key(&w, 0, CAS, "k")->record);
    world_skip(&w, 1);
    lose_key_of(CAS);
    /* One of them has run the write. */
    for (int service = 0; service < 2; service++) {
        world_do(&w, service, &get, &a);
        assert_int_equal(a.response.verdict, QUO_VERDICT_ABSENT);
    }
    assert_int_equal(findings, 0);
}

TEST(a_loss_that_was_accepted_is_none)
{
    write_value(0, "one");
    lose_key();
    w.map.plan = (struct quo_map_plan){.id = 1, .accept_loss = true};
    w.map.epoch++;
    quo_service_follow_map(w.services[0].service);
    read_at(0, QUO_LEVEL_STRONG, 0);
    w.map.plan = (struct quo_map_plan){0};
    w.map.epoch++;
    quo_service_follow_map(w.services[0].service);
    read_at(0, QUO_LEVEL_STRONG, 0);
    assert_int_equal(findings, 0);
    write_value(0, "two");
    lose_key();
    read_at(0, QUO_LEVEL_STRONG, 0);
    assert_int_equal(findings, 1);
}

/* A bounded read may miss what is younger than its bound. One replica is asked for it: the others
 * have lost nothing. */
TEST(a_bound_is_checked)
{
    write_value(0, "one");
    lose_key();
    read_at(0, QUO_LEVEL_BOUNDED, 500);
    assert_int_equal(findings, 0);
    write_value(0, "two");
    lose_key();
    world_skip(&w, 600);
    read_at(0, QUO_LEVEL_BOUNDED, 500);
    assert_int_equal(findings, 1);
}

TEST(nonsense_of_others_is_ignored)
{
    struct quo_transport *t = &w.services[0].seats;
    const struct quo_msg_shown shown = {.epoch = 1, .items = quo_slice("12345678901234567890", 20)};
    uint8_t body[64];

    quo_msg_shown_encode(&shown, body);
    const struct quo_frame cut = {QUO_MESSAGE_SHOWN, 0, quo_slice(body, 7)},
                           odd = {QUO_MESSAGE_SHOWN, 0,
                                  quo_slice(body, quo_msg_shown_size(&shown))};
    t->events->on_frame(t->receiver, 1, &cut);
    t->events->on_frame(t->receiver, 1, &odd);
    read_at(0, QUO_LEVEL_STRONG, 0);
    assert_int_equal(findings, 0);
}
