/* [Z8] Of the blind writes that wait for each other, only the last is sent. */
#include "tests/unit/service/fake.h"

static struct fake f;
static struct kept_answer answers[3];
static struct quo_request put;

static int setup(void **state)
{
    (void)state;
    fake_init(&f);
    fake_start(&f, 0, 0);
    put = fake_request(&f, QUO_REQUEST_PUT, "k", QUO_LEVEL_EVENTUAL);
    put.keeps_order = true;
    for (int i = 0; i < 2; i++)
        put.follows = fake_submit(&f, &put, &answers[i]);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    fake_stop(&f);
    return 0;
}

AROUND_EACH_TEST(setup, teardown);

static void acknowledge_next_write(void)
{
    for (int i = 0; i < 3; i++) {
        const struct fake_frame store = fake_next(&f, QUO_MESSAGE_STORE);
        fake_reply_store(&f, &store, QUO_OK);
    }
}

TEST(a_skipped_write_succeeds_with_the_last_one)
{
    fake_submit(&f, &put, &answers[2]);
    acknowledge_next_write();
    assert_int_equal(answers[1].calls, 0);
    acknowledge_next_write();
    fake_expect_nothing(&f);
    for (int i = 1; i < 3; i++) {
        assert_int_equal(answers[i].response.verdict, QUO_VERDICT_WRITTEN);
        assert_true(quo_version_compare(answers[i - 1].response.receipt.version,
                                        answers[i].response.receipt.version) < 0);
    }
}

TEST(a_write_that_waits_for_less_skips_no_other)
{
    put.consistency.session.is_passive = true;
    fake_submit(&f, &put, &answers[2]);
    for (int i = 0; i < 3; i++) {
        assert_int_equal(answers[i].calls, 0);
        acknowledge_next_write();
        assert_int_equal(answers[i].response.verdict, QUO_VERDICT_WRITTEN);
    }
}

TEST(waiting_does_not_use_up_the_timeout)
{
    fake_submit(&f, &put, &answers[2]);
    f.mono_us += put.consistency.timeout_ms * UINT64_C(700);
    acknowledge_next_write();
    f.mono_us += put.consistency.timeout_ms * UINT64_C(700);
    quo_service_expire(f.service, f.mono_us);
    acknowledge_next_write();
    assert_int_equal(answers[2].response.verdict, QUO_VERDICT_WRITTEN);
}
