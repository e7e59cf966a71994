/* A session needs the nodes that have confirmed its weak versions, and can do without the others
 * (api/protocol/tokens.md, "Holders"). */
#include "tests/unit/service/fake.h"

#include "proxy/http/common/session.h"
#include "proxy/service/state.h"
#include "quorate/testpoints.h"

#define KEY ((struct quo_token_key){1, 1})
#define OLD 400u

static struct fake f;
static struct kept_answer a;
static struct quo_token token;

static int setup(void **state)
{
    (void)state;
    fake_init(&f);
    f.map.namespaces[0].kind = QUO_KIND_MIXED;
    fake_start(&f, 0, 0);
    token = (struct quo_token){0};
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

static void submit_in_session(enum quo_request_type type, enum quo_level level)
{
    struct quo_request request = fake_request(&f, type, "k", level);

    f.first = f.count;
    quo_session_apply_to_request(&token, KEY, &request);
    fake_submit(&f, &request, &a);
}

/* The key leaves the token's list, and the token goes to a client and back. */
static void record_answer(void)
{
    struct quo_token_secret secret;
    char text[QUO_TOKEN_TEXT_MAX + 1];

    quo_session_record_response(&token, KEY, &a.response);
    quo_token_make_room(&token, QUO_TOKEN_ENTRIES_MAX);
    assert_int_equal(quo_token_secret(quo_slice(NULL, 0), 1, &secret), QUO_OK);
    assert_int_equal(quo_token_encode(&token, &secret, text), QUO_OK);
    assert_int_equal(quo_token_decode(quo_slice_of(text), &secret, &token), QUO_OK);
}

static void write_only_to(uint64_t holder)
{
    submit_in_session(QUO_REQUEST_PUT, QUO_LEVEL_SESSION);
    for (int i = 0; i < 3; i++) {
        const struct fake_frame store = fake_next(&f, QUO_MESSAGE_STORE);
        fake_reply_store(&f, &store, store.peer == holder ? QUO_OK : QUO_NACK);
    }
    record_answer();
}

static bool is_found_without(uint64_t absent)
{
    while (f.first < f.count) {
        const struct fake_frame query = fake_next(&f, QUO_MESSAGE_QUERY);
        if (query.peer == absent)
            fake_deliver(&f, query.peer, query.id, &(struct quo_msg_reply){.status = QUO_BUSY});
        else
            fake_reply_query(&f, &query, OLD, "1");
    }
    return a.response.verdict == QUO_VERDICT_FOUND;
}

static bool reads_without(uint64_t absent)
{
    submit_in_session(QUO_REQUEST_GET, QUO_LEVEL_SESSION);
    return is_found_without(absent);
}

TEST(holders_add_up_also_in_a_merge)
{
    write_only_to(0);
    assert_true(!reads_without(0) && reads_without(1) && reads_without(2));
    const struct quo_token first = token;
    write_only_to(1);
    assert_true(!reads_without(0) && !reads_without(1) && reads_without(2));
    token = (struct quo_token){0};
    write_only_to(2);
    quo_token_merge(&token, &first);
    assert_true(!reads_without(0) && reads_without(1) && !reads_without(2));
}

TEST(a_weak_version_without_a_holder_needs_all_replicas_from_then_on)
{
    quo_token_add(&token, KEY, (struct quo_version){OLD + 1, 1}, false, 0);
    write_only_to(0);
    assert_false(reads_without(2));
}

TEST(holders_count_only_under_their_layout)
{
    write_only_to(0);
    token.holders.layout += 2;
    assert_false(reads_without(2));
    quo_mutant_planted = QUO_MUTANT_HOLDERS_OF_ANY_LAYOUT;
    assert_true(reads_without(2));
}

/* One replica shows a value again under a newer ballot, and the other has an older value. */
static void read_unchosen_rewrite(void)
{
    const struct quo_record record = {.version = {OLD + 2, 9}, .changed = {OLD + 1, 9}};
    uint8_t bytes[QUO_RECORD_OVERHEAD_MAX];
    const struct quo_msg_reply reply = {.flags = QUO_REPLY_DURABLE | QUO_REPLY_VALUE,
                                        .version = record.version,
                                        .record_size = (uint32_t)quo_record_size(&record),
                                        .record = quo_slice(bytes, quo_record_size(&record))};

    quo_record_encode(&record, bytes);
    submit_in_session(QUO_REQUEST_GET, QUO_LEVEL_QUORUM);
    struct fake_frame query = fake_next(&f, QUO_MESSAGE_QUERY);
    fake_deliver(&f, query.peer, query.id, &reply);
    query = fake_next(&f, QUO_MESSAGE_QUERY);
    fake_reply_query(&f, &query, OLD, "1");
}

TEST(a_quorum_read_writes_back_a_version_that_has_no_holder)
{
    read_unchosen_rewrite();
    assert_int_equal(a.calls, 0);
    const struct fake_frame acc = fake_next(&f, QUO_MESSAGE_ACC);
    fake_deliver(&f, acc.peer, acc.id, &(struct quo_msg_reply){.flags = QUO_REPLY_DURABLE});
    assert_true(a.response.receipt.stable);
    assert_int_equal(a.response.receipt.level, QUO_LEVEL_QUORUM);
    quo_mutant_planted = QUO_MUTANT_REWRITE_HAS_HOLDER;
    read_unchosen_rewrite();
    assert_true(a.calls == 1 && !a.response.receipt.stable);
}

/* Node 2 is down when a page begins to read a key, and is back when `absent` fails. */
static bool page_reads_key_without(uint64_t absent)
{
    struct quo_request step = fake_request(&f, QUO_REQUEST_GET, "k", QUO_LEVEL_SESSION);

    step.consistency.session.r = 1;
    quo_session_apply_to_job(&token, step.ns, &step.consistency);
    f.service->liveness.peers[2].up = false;
    f.first = f.count;
    fake_submit(&f, &step, &a);
    return is_found_without(absent);
}

TEST(no_other_replica_stands_in_for_a_holder_in_the_step_of_a_page)
{
    write_only_to(0);
    assert_true(page_reads_key_without(2));
    assert_false(page_reads_key_without(0));
    quo_mutant_planted = QUO_MUTANT_PAGE_STEP_ASKS_ANYONE;
    assert_true(page_reads_key_without(0));
}
