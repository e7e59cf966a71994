/* Every allocation of a SCAN fails once: it is refused as busy, nothing leaks, and the next one is
 * answered. */
#include "quorate/scan.h"
#include "tests/unit/heap.h"
#include "tests/unit/server/harness.h"

static struct harness h;

static uint64_t scan(uint64_t countdown)
{
    uint8_t entry[QUO_ENTRY_SIZE_MAX], body[256];
    const struct quo_msg_scan message = {
        .partition = h.partition,
        .ns = NS_LWW,
        .kind = QUO_KIND_LWW,
        .entry = quo_slice(entry, quo_entry_encoded_size(&h.entry)),
        .value_max = 1000,
        .count_max = 100,
    };
    const struct quo_frame frame = {QUO_MESSAGE_SCAN, ++h.last_id,
                                    quo_slice(body, quo_msg_scan_size(&message))};

    quo_entry_encode(&h.entry, entry);
    quo_msg_scan_encode(&message, body);
    heap_fail(countdown);
    heap.is_watched = true;
    h.transport.events->on_frame(h.transport.receiver, 77, &frame);
    for (int i = 0; i < 4; i++)
        turn(&h);
    heap.is_watched = false;
    return h.last_id;
}

TEST(each_allocation_fails_once)
{
    char key[16];
    bool struck = true;
    uint64_t countdown;

    harness_prepare(&h);
    h.other_type = QUO_MESSAGE_SCANNED;
    harness_open(&h);
    heap_watch(&h.transport);
    for (int i = 0; i < 50; i++) {
        snprintf(key, sizeof key, "key %d", i);
        put_value(&h, NS_LWW, key, 1, QUO_STORE_SYNC, quo_slice(h.map, 500));
    }
    settle(&h);
    for (countdown = 1; struck; countdown++) {
        const size_t before = h.other_count;
        const uint64_t id = scan(countdown);
        struck = heap.has_failed;
        if (h.other_count == before)
            expect(&h, id, QUO_BUSY);
        assert_true(struck || h.other_count > before);
        assert_true(quo_server_idle(h.server));
        scan(0);
        assert_int_equal(h.other_count, before + (struck ? 1 : 2));
    }
    assert_in_range(countdown, 4, 100);
    harness_stop(&h);
}
