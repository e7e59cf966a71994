/* Questions and their answers: each comes once, to the one who waits for it, or not at all. */
#include "storage-node/background/ask.h"
#include "tests/unit/server/harness.h"

#define WAIT_US 1000u

struct asker {
    struct quo_question question;
    uint32_t answers, expiries; /* that came */
    enum quo_status status;     /* of the last answer */
    struct asker *next;         /* is asked anew when an answer comes */
};

static void on_answer(struct quo_server *server, struct quo_question *question,
                      const struct quo_peer_answer *answer)
{
    struct asker *asker = QUO_CONTAINER_OF(question, struct asker, question);
    if (answer->type == 0) {
        assert_null(answer->reply);
        asker->expiries++;
    } else {
        asker->answers++;
        asker->status = (enum quo_status)answer->reply->status;
    }
    if (asker->next != NULL)
        quo_ask_begin_question(server, &asker->next->question, QUO_MESH_HEAL, on_answer, WAIT_US);
}

static uint64_t ask_once(struct harness *h, struct asker *asker)
{
    return quo_ask_begin_question(h->server, &asker->question, QUO_MESH_HEAL, on_answer, WAIT_US);
}

static void answer_with(struct harness *h, uint64_t id, enum quo_status status)
{
    quo_ask_on_local_reply(h->server, id, &(struct quo_msg_reply){.status = (uint8_t)status});
}

static void expect_counts(const struct asker *asker, uint32_t answers, uint32_t expiries)
{
    assert_int_equal(asker->answers, answers);
    assert_int_equal(asker->expiries, expiries);
}

SERVER_TEST(test_each_answer_finds_its_question)
{
    struct harness *h = *state;
    struct asker askers[3] = {{.answers = 0}};
    uint64_t ids[3];
    for (size_t i = 0; i < QUO_COUNT(askers); i++)
        ids[i] = ask_once(h, &askers[i]);
    answer_with(h, ids[1], QUO_NACK);
    answer_with(h, ids[2], QUO_OK);
    answer_with(h, ids[2], QUO_BUSY); /* nobody waits for it any more */
    expect_counts(&askers[0], 0, 0);
    expect_counts(&askers[1], 1, 0);
    expect_counts(&askers[2], 1, 0);
    assert_int_equal(askers[1].status, QUO_NACK);
    assert_int_equal(askers[2].status, QUO_OK);
    answer_with(h, ids[0], QUO_OK);
    expect_counts(&askers[0], 1, 0);
}

SERVER_TEST(test_a_question_expires)
{
    struct harness *h = *state;
    struct asker late = {.answers = 0}, in_time = {.answers = 0};
    const uint64_t late_id = ask_once(h, &late), id = ask_once(h, &in_time);
    h->mono_us += WAIT_US - 1;
    turn(h);
    answer_with(h, id, QUO_OK);
    assert_int_equal(quo_server_deadline(h->server), h->mono_us + 1);
    h->mono_us++;
    turn(h);
    answer_with(h, late_id, QUO_OK);
    expect_counts(&late, 0, 1);
    expect_counts(&in_time, 1, 0);
}

SERVER_TEST(test_an_expiry_may_ask_and_end_others)
{
    struct harness *h = *state;
    struct asker first = {.answers = 0}, second = {.answers = 0};
    first.next = &second;
    ask_once(h, &first);
    ask_once(h, &second);
    h->mono_us += WAIT_US;
    turn(h);
    /* The second one was asked anew before it was its turn to expire. */
    expect_counts(&first, 0, 1);
    expect_counts(&second, 0, 0);
    h->mono_us += WAIT_US;
    turn(h);
    expect_counts(&second, 0, 1);
}

SERVER_TEST(test_nobody_hears_of_a_question_that_was_ended)
{
    struct harness *h = *state;
    struct asker asker = {.answers = 0};
    const uint64_t id = ask_once(h, &asker);
    quo_ask_end_question(h->server, &asker.question);
    quo_ask_end_question(h->server, &asker.question);
    answer_with(h, id, QUO_OK);
    const uint64_t before = ask_once(h, &asker), after = ask_once(h, &asker);
    answer_with(h, before, QUO_OK);
    expect_counts(&asker, 0, 0);
    answer_with(h, after, QUO_OK);
    expect_counts(&asker, 1, 0);
}

/* As with the records of a page, some of which are refused before the next one is given. */
SERVER_TEST(test_writes_share_a_question)
{
    struct harness *h = *state;
    struct asker asker = {.answers = 0};
    const uint64_t id = ask_once(h, &asker);
    for (int i = 0; i < 3; i++) {
        asker.question.waits++;
        if (i == 0)
            answer_with(h, id, QUO_SUPERSEDED);
    }
    quo_ask_expect_one_answer_fewer(h->server, &asker.question);
    assert_int_equal(asker.question.waits, 2);
    for (int i = 0; i < 4; i++)
        answer_with(h, id, QUO_OK);
    expect_counts(&asker, 3, 0);
    assert_int_equal(asker.question.waits, 0);
}
