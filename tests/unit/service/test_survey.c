/* One question to several nodes: who answers, who does not, and when that is all. */
#include "tests/unit/service/fake.h"

#include "proxy/service/nodes/survey.h"

static struct fake f;

struct heard {
    int calls;
    uint32_t count;
    struct quo_survey_answer answers[4];
    uint8_t bodies[4][64];
    bool asks_again; /* starts another one when told, and gives up `gives_up` */
    quo_ticket gives_up, again;
};

static int setup(void **state)
{
    (void)state;
    fake_init(&f);
    fake_start(&f, 0, 0);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    fake_stop(&f);
    return 0;
}

AROUND_EACH_TEST(setup, teardown);

static quo_ticket ask(struct heard *heard);

static void on_done(void *context, const struct quo_survey_answer *answers, uint32_t count)
{
    struct heard *heard = context;

    heard->calls++;
    heard->count = count;
    for (uint32_t i = 0; i < count; i++) {
        heard->answers[i] = answers[i];
        if (answers[i].body.len > 0 && answers[i].body.len <= sizeof heard->bodies[i])
            memcpy(heard->bodies[i], answers[i].body.data, answers[i].body.len);
    }
    if (!heard->asks_again)
        return;
    heard->asks_again = false;
    quo_service_abandon_survey(f.service, heard->gives_up);
    heard->again = ask(heard);
}

static enum quo_status try_to_ask(struct heard *heard, quo_ticket *ret)
{
    static const uint32_t nodes[] = {2, 0, 3};
    const struct quo_survey_question question = {
        .type = QUO_MESSAGE_DEBT,
        .answer_type = QUO_MESSAGE_DEBTS,
        .body = quo_slice_of("question"),
        .node_count = QUO_COUNT(nodes),
        .nodes = nodes,
        .timeout_ms = 1000,
    };

    return quo_service_start_survey(f.service, &question, on_done, heard, ret);
}

static quo_ticket ask(struct heard *heard)
{
    quo_ticket ticket = 99;

    assert_int_equal(try_to_ask(heard, &ticket), QUO_OK);
    return ticket;
}

static void tell(uint64_t peer, uint64_t id, uint8_t type, const char *body)
{
    struct quo_frame frame = {type, id, quo_slice_of(body)};

    f.transport.events->on_frame(f.transport.receiver, peer, &frame);
}

TEST(everybody_is_heard)
{
    struct heard heard = {0};
    struct fake_frame asked[3];

    assert_int_not_equal(ask(&heard), 0);
    for (int i = 0; i < 3; i++) {
        asked[i] = fake_next(&f, QUO_MESSAGE_DEBT);
        assert_int_equal(asked[i].body_len, 8);
    }
    assert_int_equal(asked[0].peer, 2);
    tell(3, asked[2].id, QUO_MESSAGE_DEBTS, "three");
    tell(3, asked[2].id, QUO_MESSAGE_DEBTS, "again");        /* once is enough */
    tell(1, asked[0].id, QUO_MESSAGE_DEBTS, "not asked");    /* not asked */
    tell(0, asked[1].id + 1, QUO_MESSAGE_DEBTS, "of what?"); /* to no question */
    tell(0, asked[1].id, QUO_MESSAGE_DEBTS, "zero");
    assert_int_equal(heard.calls, 0);
    tell(2, asked[0].id, QUO_MESSAGE_DIGESTED, "another type");
    assert_int_equal(heard.calls, 1);
    assert_int_equal(heard.count, 3);
    assert_int_equal(heard.answers[0].node, 2);
    assert_false(heard.answers[0].is_there);
    assert_true(heard.answers[1].is_there && heard.answers[2].is_there);
    assert_memory_equal(heard.bodies[1], "zero", 4);
    assert_memory_equal(heard.bodies[2], "three", 5);
    assert_int_equal(quo_service_deadline(f.service), UINT64_MAX);
}

TEST(nobody_is_waited_for_longer_than_said)
{
    struct heard heard = {0};

    ask(&heard);
    struct fake_frame first = fake_next(&f, QUO_MESSAGE_DEBT);
    tell(2, first.id, QUO_MESSAGE_DEBTS, "two");
    assert_int_equal(quo_service_deadline(f.service), f.mono_us + 1000000);
    quo_service_expire(f.service, f.mono_us + 999999);
    assert_int_equal(heard.calls, 0);
    quo_service_expire(f.service, f.mono_us + 1000000);
    assert_int_equal(heard.calls, 1);
    assert_true(heard.answers[0].is_there);
    assert_false(heard.answers[1].is_there || heard.answers[2].is_there);
    tell(0, first.id, QUO_MESSAGE_DEBTS, "late");
    assert_int_equal(heard.calls, 1);
}

TEST(who_is_gone_is_not_waited_for)
{
    struct heard heard = {0};

    f.refuse[0] = QUO_UNAVAILABLE;
    ask(&heard);
    struct fake_frame first = fake_next(&f, QUO_MESSAGE_DEBT);
    f.transport.events->on_down(f.transport.receiver, 3);
    assert_int_equal(heard.calls, 0);
    tell(2, first.id, QUO_MESSAGE_DEBTS, "two");
    assert_int_equal(heard.calls, 1);
    assert_true(heard.answers[0].is_there);
    f.refuse[2] = f.refuse[3] = QUO_UNAVAILABLE;
    ask(&heard);
    assert_int_equal(heard.calls, 1);
    quo_service_run_queued(f.service);
    assert_int_equal(heard.calls, 2);
}

TEST(only_so_many_are_asked_at_once)
{
    struct heard heard[QUO_SURVEYS_MAX] = {{0}}, last = {0};
    quo_ticket tickets[QUO_SURVEYS_MAX], ticket = 0;

    for (uint32_t i = 0; i < QUO_SURVEYS_MAX; i++)
        tickets[i] = ask(&heard[i]);
    assert_int_equal(try_to_ask(&last, &ticket), QUO_BUSY);
    quo_service_abandon_survey(f.service, tickets[3]);
    quo_service_abandon_survey(f.service, tickets[3]);
    ask(&last);
    f.transport.events->on_down(f.transport.receiver, 0);
    f.transport.events->on_down(f.transport.receiver, 2);
    f.transport.events->on_down(f.transport.receiver, 3);
    for (uint32_t i = 0; i < QUO_SURVEYS_MAX; i++)
        assert_int_equal(heard[i].calls, i != 3);
    assert_int_equal(last.calls, 1);
}

/* Who hears of an end begins another and gives up the next in line. */
TEST(ends_may_begin_others)
{
    struct heard heard[2] = {{0}};

    heard[1].gives_up = ask(&heard[0]);
    heard[1].asks_again = true;
    ask(&heard[1]);
    quo_service_expire(f.service, f.mono_us + 1000000);
    assert_int_equal(heard[0].calls, 0);
    assert_in_range(heard[1].calls, 1, 2);
    ask(&heard[0]); /* left under way at the end */
}

static uint8_t page[8u << 20];

/* Asks for a page, and lets two of the three nodes send one. Returns the id of the question. */
static uint64_t fill_survey(struct heard *heard)
{
    static const uint32_t nodes[] = {0, 1, 2};
    const struct quo_survey_question question = {.type = QUO_MESSAGE_LIST,
                                                 .answer_type = QUO_MESSAGE_LISTED,
                                                 .node_count = QUO_COUNT(nodes),
                                                 .nodes = nodes,
                                                 .timeout_ms = 1000};
    struct quo_frame frame = {QUO_MESSAGE_LISTED, 0, quo_slice(page, sizeof page)};

    assert_int_equal(quo_service_start_survey(f.service, &question, on_done, heard, NULL), QUO_OK);
    for (int i = 0; i < 3; i++)
        frame.id = fake_next(&f, QUO_MESSAGE_LIST).id;
    for (uint64_t peer = 0; peer < 2; peer++)
        f.transport.events->on_frame(f.transport.receiver, peer, &frame);
    return frame.id;
}

/* Lets the third node send a page too. Returns whether that was kept. */
static bool keeps_last_page(const struct heard *heard, uint64_t id)
{
    struct quo_frame frame = {QUO_MESSAGE_LISTED, id, quo_slice(page, sizeof page)};
    struct quo_msg_listed listed;

    f.transport.events->on_frame(f.transport.receiver, 2, &frame);
    assert_int_equal(heard->calls, 1);
    if (heard->answers[2].body.len == sizeof page)
        return true;
    assert_int_equal(
        quo_msg_listed_decode(quo_slice(heard->bodies[2], heard->answers[2].body.len), &listed),
        QUO_OK);
    assert_int_equal(listed.status, QUO_BUSY);
    return false;
}

TEST(only_the_oldest_survey_may_exceed_the_memory_for_pages)
{
    enum { FITTING = QUO_SCAN_MEMORY_MAX / sizeof page / 2 };
    struct heard heard[FITTING + 1] = {{0}};
    uint64_t ids[FITTING + 1];

    for (size_t i = 0; i < QUO_COUNT(ids); i++)
        ids[i] = fill_survey(&heard[i]);
    assert_false(keeps_last_page(&heard[FITTING], ids[FITTING]));
    assert_true(keeps_last_page(&heard[0], ids[0]));
    assert_true(keeps_last_page(&heard[2], ids[2]));
}
