/* Whether etcd serves the proxy, as its calls end: what is logged, and when a change is tried. */
#include "proxy/cluster/state/etcd/condition.h"
#include "tests/support/test.h"

#define SECOND 1000000u

static struct quo_etcd_condition condition;
static uint64_t now_us;

static int setup(void **state)
{
    (void)state;
    condition = (struct quo_etcd_condition){0};
    now_us = 100 * SECOND;
    return 0;
}

AROUND_EACH_TEST(setup, NULL);

static enum quo_etcd_news good(size_t change_size)
{
    const struct quo_etcd_end end = {.change_size = change_size, .is_good = true, .why = ""};

    return quo_etcd_condition_record_call(&condition, &end, now_us);
}

static enum quo_etcd_news refused(size_t change_size, const char *why)
{
    const struct quo_etcd_end end = {.change_size = change_size, .was_answered = true, .why = why};

    return quo_etcd_condition_record_call(&condition, &end, now_us);
}

static enum quo_etcd_news silent(size_t change_size, const char *why)
{
    const struct quo_etcd_end end = {.change_size = change_size, .why = why};

    return quo_etcd_condition_record_call(&condition, &end, now_us);
}

static struct quo_state_trouble describe(void)
{
    struct quo_state_trouble trouble;

    quo_etcd_condition_describe(&condition, now_us, &trouble);
    return trouble;
}

TEST(a_refused_change_lasts_until_one_is_taken)
{
    assert_int_equal(good(0), QUO_ETCD_NO_NEWS);
    assert_int_equal(refused(9, "no space"), QUO_ETCD_TAKES_NO_CHANGES);
    for (int i = 0; i < 10; i++) {
        now_us += SECOND / 4;
        assert_int_equal(good(0), QUO_ETCD_NO_NEWS);
        assert_int_equal(refused(9, "no space"), QUO_ETCD_NO_NEWS);
    }
    assert_true(describe().answers);
    assert_int_equal(describe().us / SECOND, 2);
    assert_string_equal(describe().why, "no space");
    assert_int_equal(good(9), QUO_ETCD_IS_BACK);
    assert_int_equal(describe().us, 0);
    assert_int_equal(refused(9, "no space"), QUO_ETCD_TAKES_NO_CHANGES);
}

TEST(a_smaller_change_proves_nothing)
{
    refused(1000, "request is too large");
    assert_int_equal(good(9), QUO_ETCD_NO_NEWS);
    refused(9, "no space");
    assert_int_equal(good(9), QUO_ETCD_NO_NEWS);
    assert_int_equal(good(1001), QUO_ETCD_IS_BACK);
}

TEST(a_change_is_tried_now_and_then)
{
    assert_int_equal(quo_etcd_condition_due_probe_size(&condition, now_us), 0);
    refused(9, "no space");
    good(0);
    assert_int_equal(quo_etcd_condition_due_probe_size(&condition, now_us), 0);
    now_us += 5 * SECOND;
    assert_int_equal(quo_etcd_condition_due_probe_size(&condition, now_us), 9);
    refused(9, "no space");
    assert_int_equal(quo_etcd_condition_due_probe_size(&condition, now_us), 0);
}

TEST(who_was_away_need_not_refuse_changes)
{
    assert_int_equal(silent(9, "no route"), QUO_ETCD_IS_AWAY);
    assert_false(describe().answers);
    now_us += 60 * SECOND;
    assert_int_equal(quo_etcd_condition_due_probe_size(&condition, now_us), 0);
    silent(9, "no route");
    assert_int_equal(good(0), QUO_ETCD_NO_NEWS);
    assert_int_equal(quo_etcd_condition_due_probe_size(&condition, now_us), 9);
    assert_int_equal(good(9), QUO_ETCD_IS_BACK);
    /* After a read alone, the next one says enough. */
    assert_int_equal(silent(0, "no route"), QUO_ETCD_IS_AWAY);
    assert_int_equal(good(0), QUO_ETCD_IS_BACK);
}

TEST(each_reason_is_logged_once)
{
    assert_int_equal(silent(0, "no answer after 3001 ms"), QUO_ETCD_IS_AWAY);
    assert_int_equal(silent(0, "no answer after 3002 ms"), QUO_ETCD_NO_NEWS);
    assert_int_equal(refused(0, "invalid password"), QUO_ETCD_IS_AWAY);
    assert_int_equal(silent(0, "no answer after 3003 ms"), QUO_ETCD_NO_NEWS);
    assert_int_equal(good(0), QUO_ETCD_IS_BACK);
    assert_int_equal(silent(0, "no answer after 3004 ms"), QUO_ETCD_IS_AWAY);
}

TEST(reasons_are_short_plain_text)
{
    char why[300];

    memset(why, 'x', sizeof why - 1);
    why[sizeof why - 1] = '\0';
    why[0] = '\n';
    why[1] = '\xc3';
    silent(0, why);
    assert_int_equal(strlen(describe().why), QUO_STATE_WHY_MAX - 1);
    assert_memory_equal(describe().why, "??x", 3);
}
