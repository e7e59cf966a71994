/* A proxy learns from the nodes up to when their batches are settled. */
#include "tests/unit/service/fake.h"

#include "proxy/service/state.h"
#include "quorate/gauge.h"
#include "quorate/ring.h"

static struct fake f;

static void answer_gauges(uint64_t settled_ms)
{
    const struct fake_frame asked = fake_next(&f, QUO_MESSAGE_GAUGE);

    fake_reply_gauge(&f, &asked, QUO_GAUGE_SETTLED_MS, settled_ms);
}

TEST(the_earliest_time_counts_and_a_node_that_has_left_is_not_waited_for)
{
    static const uint8_t old_entry[QUO_RING_ENTRY_SIZE];
    const struct quo_record record = {.ring = quo_slice(old_entry, sizeof old_entry)};

    fake_init(&f);
    f.wall_ms = UINT64_C(1) << 40;
    for (uint16_t node = 0; node < 4; node++)
        f.map.nodes[node].port = node < 3 ? 7101 : 0;
    fake_start(&f, 0, 0);
    quo_settled_refresh_for(f.service, &f.map.namespaces[1], &record);
    quo_service_expire(f.service, f.mono_us);
    answer_gauges(900);
    answer_gauges(700);
    assert_int_equal(f.service->settled.ms, 0);
    answer_gauges(800);
    assert_int_equal(f.service->settled.ms, 700);
    /* The next survey begins ten seconds later, and does not count if a node is silent. */
    for (int half = 0; half < 2; half++) {
        fake_expect_nothing(&f);
        f.mono_us += 5000000;
        quo_settled_refresh_for(f.service, &f.map.namespaces[1], &record);
        quo_service_expire(f.service, f.mono_us);
    }
    answer_gauges(950);
    quo_service_expire(f.service, f.mono_us += 5000000);
    assert_int_equal(f.service->settled.ms, 700);
    fake_stop(&f);
}
