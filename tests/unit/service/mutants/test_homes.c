/* Sessions in a zone: when the home of a key is enough for a read, and how long it is waited for.
 */
#include "tests/unit/service/fake.h"

#include "proxy/http/common/session.h"
#include "proxy/service/state.h"
#include "tests/unit/service/mutants/needed.h"

#define HOME 1u /* This node is in the proxy's zone. */
#define SEEN 500u

static struct fake f;
static struct kept_answer a;

static void start_in_zone(const char *zone)
{
    fake_init(&f);
    for (uint32_t i = 0; i < f.map.node_count; i++)
        f.map.nodes[i].zone[0] = (char)('a' + i);
    f.zone = zone;
    fake_start(&f, 0, 100);
}

static int setup(void **state)
{
    (void)state;
    start_in_zone("b");
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    quo_mutant_planted = QUO_MUTANT_NONE;
    fake_stop(&f);
    return 0;
}

AROUND_EACH_TEST(setup, teardown);

static uint64_t own_placement(void)
{
    return f.service->liveness.placement;
}

/* Reads a key that the token no longer lists. All replicas have the same old version, and answer
 * one by one. Returns how many replies the read needed. */
static uint8_t count_replies(uint64_t token_placement, uint64_t low_away, bool is_away_weak)
{
    struct quo_request get = fake_request(&f, QUO_REQUEST_GET, "k", QUO_LEVEL_SESSION);

    get.fresh = (struct quo_freshness){.low_weak = 2 * SEEN,
                                       .placement = token_placement,
                                       .low_away = low_away,
                                       .is_away_weak = is_away_weak};
    /* Every quorum is in another region, or the session would use one. */
    for (uint32_t i = 0; i < f.map.node_count; i++)
        f.service->liveness.peers[i].distance = (struct quo_distance){30000, 30000};
    fake_submit(&f, &get, &a);
    while (f.first < f.count) {
        const struct fake_frame query = fake_next(&f, QUO_MESSAGE_QUERY);
        fake_reply_query(&f, &query, SEEN, "value");
    }
    assert_int_equal(a.response.verdict, QUO_VERDICT_FOUND);
    return a.response.receipt.replies;
}

TEST(the_home_is_enough_unless_something_as_new_is_away)
{
    assert_int_equal(count_replies(own_placement(), 0, false), 1);
    assert_int_equal(a.response.receipt.peer[0], HOME);
    assert_int_equal(a.response.receipt.placement, own_placement());
    assert_int_equal(count_replies(own_placement(), SEEN - 1, true), 1);
    assert_int_equal(count_replies(own_placement(), SEEN, false), 2);
    assert_int_equal(count_replies(own_placement(), SEEN, true), 3);
    assert_int_equal(count_replies(own_placement() + 2, 0, false), 3);
    assert_int_equal(count_replies(0, 0, false), 3);
    quo_mutant_planted = QUO_MUTANT_AWAY_IS_FIRM;
    assert_int_equal(count_replies(own_placement(), SEEN, true), 2);
}

/* The home takes 1.3 s for one request. It may then answer one more, or hang again. */
static bool is_home_asked_after_pause(bool answers_again)
{
    struct quo_lateness *home = &f.service->liveness.lateness[HOME];

    for (uint32_t i = 0; i < f.map.node_count; i++) {
        f.service->liveness.lateness[i] =
            (struct quo_lateness){.least_us = i == HOME ? 100 : 30000};
        f.service->liveness.peers[i].latency_us = i == HOME ? 1000000 : 30000;
    }
    for (int i = 0; i < 2; i++) {
        quo_lateness_on_request(home, 7, f.mono_us);
        f.mono_us += i == 0 ? 1300000 : answers_again ? 100 : 100000;
        quo_lateness_judge(f.service);
        if (i == 0 || answers_again)
            quo_lateness_on_frame(home, &(struct quo_frame){.id = 7}, f.mono_us);
    }
    assert_true(home->is_late);
    const int first = f.first;
    count_replies(own_placement(), 0, false);
    return f.frames[first].peer == HOME;
}

TEST(a_late_home_is_asked_first_as_soon_as_it_answers_again)
{
    EXPECT_ONLY_WITHOUT(QUO_MUTANT_RECOVERED_HOME_AVOIDED, is_home_asked_after_pause(true));
    assert_false(is_home_asked_after_pause(false));
}

TEST(of_two_replicas_in_the_zone_the_first_is_asked)
{
    f.map.nodes[2].zone[0] = 'b';
    quo_service_follow_map(f.service);
    for (int i = 0; i < 3; i++) {
        assert_int_equal(count_replies(own_placement(), 0, false), 1);
        assert_int_equal(a.response.receipt.peer[0], HOME);
    }
}

TEST(the_placement_changes_with_the_homes)
{
    const uint64_t before = own_placement();

    f.map.entries[0].epoch = ++f.map.epoch;
    quo_service_follow_map(f.service);
    assert_int_equal(own_placement(), before);
    f.map.entries[0].replicas[0] = 104;
    quo_service_follow_map(f.service);
    assert_int_not_equal(own_placement(), before);
    fake_stop(&f);
    start_in_zone("c");
    assert_int_not_equal(own_placement(), before);
    fake_stop(&f);
    start_in_zone(NULL);
    assert_int_equal(own_placement(), 0);
}

/* A proxy may learn of a move from the replicas before it has the map, and so the placement. */
TEST(a_partition_that_has_moved_or_is_moving_has_no_home)
{
    const struct quo_liveness *liveness = &f.service->liveness;
    struct quo_entry entry = f.map.entries[0];

    assert_int_equal(quo_liveness_home(liveness, 0, &entry, 3), 102);
    assert_int_equal(quo_liveness_home(liveness, 0, &entry, 1), 101);
    entry.state = QUO_ENTRY_JOINT;
    assert_int_equal(quo_liveness_home(liveness, 0, &entry, 3), 0);
    entry.state = QUO_ENTRY_NORMAL;
    entry.replicas[1] = 104;
    assert_int_equal(quo_liveness_home(liveness, 0, &entry, 3), 0);
    quo_mutant_planted = QUO_MUTANT_HOME_OF_ANY_ENTRY;
    assert_int_equal(quo_liveness_home(liveness, 0, &entry, 3), 101);
}

TEST(a_consensus_write_is_at_home_if_the_home_has_accepted_it)
{
    struct quo_receipt receipt = {
        .n = 3, .epoch = 1, .replies = 3, .disk = 2, .answered = {101, 103, 102}};

    quo_liveness_note_home(&f.service->liveness, 0, &f.map.entries[0], &receipt);
    assert_int_equal(receipt.placement, 0);
    receipt.replies = 2;
    quo_liveness_note_home(&f.service->liveness, 0, &f.map.entries[0], &receipt);
    assert_int_equal(receipt.placement, 0);
    receipt.answered[1] = 102;
    quo_liveness_note_home(&f.service->liveness, 0, &f.map.entries[0], &receipt);
    assert_int_equal(receipt.placement, own_placement());
}

/* Writes at level session, and lets the other replicas acknowledge. Returns the home's request. */
static struct fake_frame write_elsewhere(void)
{
    const struct quo_request put = fake_request(&f, QUO_REQUEST_PUT, "k", QUO_LEVEL_SESSION);

    fake_submit(&f, &put, &a);
    const struct fake_frame home = fake_next(&f, QUO_MESSAGE_STORE);
    assert_int_equal(home.peer, HOME);
    for (int i = 0; i < 2; i++) {
        const struct fake_frame store = fake_next(&f, QUO_MESSAGE_STORE);
        fake_reply_store(&f, &store, QUO_OK);
    }
    assert_int_equal(a.response.verdict, 0);
    return home;
}

TEST(a_write_waits_for_its_home)
{
    const struct fake_frame home = write_elsewhere();

    fake_reply_store(&f, &home, QUO_OK);
    assert_int_equal(a.response.verdict, QUO_VERDICT_WRITTEN);
    assert_int_equal(a.response.receipt.placement, own_placement());
}

TEST(a_write_does_not_depend_on_its_home)
{
    write_elsewhere();
    f.mono_us += f.map.namespaces[0].timeout_ms * UINT64_C(1000) / 20;
    quo_service_expire(f.service, f.mono_us);
    assert_int_equal(a.response.verdict, QUO_VERDICT_WRITTEN);
    assert_int_equal(a.response.receipt.placement, 0);

    write_elsewhere();
    f.transport.events->on_down(f.transport.receiver, HOME);
    assert_int_equal(a.response.verdict, QUO_VERDICT_WRITTEN);
    assert_int_equal(a.response.receipt.placement, 0);
}

/* Returns the watermark that a read in this kind gets from the token, after a trip to its client.
 */
static uint64_t low_away_in(enum quo_kind kind, const struct quo_token *token)
{
    struct quo_request get = fake_request(&f, QUO_REQUEST_GET, "k", QUO_LEVEL_SESSION);
    struct quo_namespace ns = *get.ns;
    struct quo_token_secret secret;
    struct quo_token back;
    char text[QUO_TOKEN_TEXT_MAX + 1];

    assert_int_equal(quo_token_secret(quo_slice(NULL, 0), 7, &secret), QUO_OK);
    assert_int_equal(quo_token_encode(token, &secret, text), QUO_OK);
    assert_int_equal(quo_token_decode(quo_slice_of(text), &secret, &back), QUO_OK);
    ns.kind = kind;
    get.ns = &ns;
    quo_session_apply_to_request(&back, quo_token_key(ns.id, get.key), &get);
    assert_int_equal(get.fresh.placement, own_placement());
    return get.fresh.low_away;
}

static bool binds_other_kinds_after(struct quo_token token, bool is_merged)
{
    struct quo_token other = {0};

    quo_token_cover(is_merged ? &other : &token, SEEN + 1, true, 0);
    quo_token_merge(&token, &other);
    return low_away_in(QUO_KIND_CRDT, &token) == SEEN + 1;
}

TEST(a_transaction_is_away_only_in_kind_cas)
{
    const struct quo_response line = {.receipt.version = {SEEN, 1}};
    struct quo_token token = {0};

    quo_session_record_batch_line(&token, &line, own_placement());
    assert_int_equal(low_away_in(QUO_KIND_CRDT, &token), 0);
    EXPECT_ONLY_WITHOUT(QUO_MUTANT_TRANSACTION_IS_HOME, low_away_in(QUO_KIND_CAS, &token) == SEEN);
    EXPECT_ONLY_WITHOUT(QUO_MUTANT_AWAY_STAYS_IN_CAS, binds_other_kinds_after(token, false));
    assert_true(binds_other_kinds_after(token, true));
    /* A later transaction does not make up for what is away. */
    quo_token_cover(&token, SEEN + 1, true, 0);
    quo_session_record_batch_line(&token, &line, own_placement());
    assert_int_equal(low_away_in(QUO_KIND_CRDT, &token), SEEN + 1);
}
