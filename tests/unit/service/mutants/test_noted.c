/* An operation leaves its key's ring only once a write quorum has its note [N2]. */
#include "quorate/testpoints.h"
#include "tests/unit/service/world.h"

static struct world w;
static struct kept_answer answer;

/* Adds 1 under the Idempotency-Key `number`. Notes reach only the first replica. */
static void add_once(uint8_t number)
{
    struct quo_request add = world_request(&w, 0, QUO_REQUEST_ADD, "k", NULL);

    add.write = (struct quo_write){
        .by = 1, .has_opid = true, .opid = quo_opid_of_key(quo_slice(&number, 1))};
    world_submit(&w, 0, &add, &answer);
    while (w.count > 0 || answer.calls == 0) {
        if (w.count == 0)
            world_wait(&w, 10);
        else if (w.frames[0].type == QUO_MESSAGE_STORE && w.frames[0].to != -1)
            world_drop(&w, 0);
        else
            world_deliver(&w, 0);
    }
}

static bool recognises_repetition(enum quo_mutant mutant)
{
    world_init(&w, 1, 1);
    for (int i = 0; i < WORLD_REPLICAS; i++)
        w.replicas[i].keeps_notes = true;
    quo_mutant_planted = mutant;
    for (uint8_t number = 0; w.sent[QUO_MESSAGE_STORE] == 0; number++)
        add_once(number);
    w.replicas[0].is_down = true;
    add_once(0);
    assert_int_equal(answer.response.verdict, QUO_VERDICT_WRITTEN);
    quo_mutant_planted = QUO_MUTANT_NONE;
    world_free(&w);
    return answer.response.change.counter == 1;
}

TEST(a_repetition_counts_once_without_the_only_replica_that_got_its_note)
{
    assert_true(recognises_repetition(QUO_MUTANT_NONE));
    assert_false(recognises_repetition(QUO_MUTANT_NOTED_BY_ONE));
}
