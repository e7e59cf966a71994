/* A node keeps the latest traffic report of each proxy, for a while. */
#include "tests/unit/server/harness.h"

/* Returns the reports in the answer. */
static struct quo_slice post_report(struct harness *h, uint64_t proxy, const char *report)
{
    const struct quo_msg_traffic message = {proxy, quo_slice_of(report)};
    uint8_t body[64];

    h->other_type = QUO_MESSAGE_REPORTS;
    quo_msg_traffic_encode(&message, body);
    send_frame(h, QUO_MESSAGE_TRAFFIC, body, quo_msg_traffic_size(&message));
    const uint8_t *answer = h->others[h->other_count - 1].body;
    return quo_slice(answer + 4, quo_get_u32(answer));
}

static void expect_reports(struct harness *h, const char *expected)
{
    assert_true(quo_slice_equal(post_report(h, 0, ""), quo_slice_of(expected)));
}

SERVER_TEST(a_report_lasts_until_the_next_or_five_seconds)
{
    struct harness *h = *state;

    expect_reports(h, "");
    post_report(h, 1, "old ");
    assert_int_equal(post_report(h, 2, "two ").len, 0);
    h->mono_us += 3000000;
    post_report(h, 1, "one ");
    expect_reports(h, "one two ");
    h->mono_us += 3000000;
    expect_reports(h, "one ");
}

SERVER_TEST(the_oldest_report_makes_room)
{
    struct harness *h = *state;

    for (uint64_t proxy = 1; proxy <= QUO_PROXIES_MAX + 1; proxy++, h->mono_us++)
        post_report(h, proxy, proxy == 1 ? "first" : "x");
    assert_int_equal(post_report(h, 0, "").len, QUO_PROXIES_MAX);
}
