/* Every allocation of the server fails once: a request may be refused then or its answer be lost,
 * but nothing is acked that is not held, nothing leaks and afterwards everything works. */
#include "storage-node/background/trees/trees.h"
#include "tests/unit/heap.h"
#include "tests/unit/server/hinted.h"

static void watched_turn(struct harness *h)
{
    heap.is_watched = true;
    turn(h);
    heap.is_watched = false;
}

/* A bit of everything: loads, waiting writes, groups behind groups, adoptions, held reads and
 * promises. Writes the ids of what is on disk if it is answered so: three STOREs, an ACC, two
 * PREPs. */
static void exercise(struct harness *h, uint64_t ids[6])
{
    quo_store_memory_faults(h->store)->get_would_block = true;
    query(h, "cold");
    ids[0] = put_synced(h, "cold", 6);
    put(h, "cold", 7, 0);
    watched_turn(h);
    prep(h, "cold", 6);
    watched_turn(h);
    quo_store_memory_faults(h->store)->get_would_block = false;
    ids[1] = put_synced(h, "a", 1);
    watched_turn(h);
    prep(h, "cold", 9); /* the first of its group, with a record to show */
    ids[3] = acc_value(h, NS_CAS, "p", 3, 4, quo_slice_of("x"));
    ids[4] = prep(h, "p", 8); /* waits for the record, and shows it */
    for (int i = 0; i < 3; i++)
        watched_turn(h);
    h->entry.epoch = 2;
    query(h, "a");
    ids[2] = put_synced(h, "b", 2);
    put_synced(h, "b", 1);
    ids[5] = prep(h, "q", 9);
    for (int i = 0; i < 6; i++)
        watched_turn(h);
}

/* What was acked as durable is there, and the server works. */
static void check_after(struct harness *h, const uint64_t ids[6], bool struck)
{
    static const struct {
        uint32_t ns;
        const char *key;
        uint64_t n, promised;
    } sent[6] = {{NS_LWW, "cold", 6, 0}, {NS_LWW, "a", 1, 0}, {NS_LWW, "b", 2, 0},
                 {NS_CAS, "p", 3, 4},    {NS_CAS, "p", 0, 8}, {NS_CAS, "q", 0, 9}};
    /* The engine takes a lack of memory for a full disk; the epoch may have been lost with it. */
    settle(h);
    h->mono_us += 1000000;
    uint64_t last = put_synced(h, "last", 1);
    settle(h);
    expect_version(h, last, QUO_OK, 1, true);
    for (size_t i = 0; i < QUO_COUNT(sent); i++) {
        const struct quo_msg_reply *reply = reply_to(h, ids[i]);
        bool durable = reply != NULL && (reply->flags & QUO_REPLY_DURABLE) != 0;
        assert_true(durable || struck);
        if (!durable)
            continue;
        const struct quo_msg_reply *shown = reply_to(h, query_of(h, sent[i].ns, sent[i].key, 0));
        assert_true(shown->version.hlc >= (sent[i].n == 0 ? 0 : HLC(sent[i].n)));
        assert_true(shown->promised.hlc >= (sent[i].promised == 0 ? 0 : HLC(sent[i].promised)));
    }
}

TEST(test_each_allocation_fails_once)
{
    bool struck = true;
    uint64_t countdown;
    for (countdown = 1; struck; countdown++) {
        struct harness h;
        harness_prepare(&h);
        h.mesh = harness_empty_mesh();
        harness_open(&h);
        put_synced(&h, "cold", 5);
        acc(&h, "cold", 5);
        settle(&h);
        heap_watch(&h.transport);
        uint64_t ids[6];
        heap_fail(countdown);
        exercise(&h, ids);
        heap.fail_in = 0;
        struck = heap.has_failed;
        check_after(&h, ids, struck);
        rest(&h);
        assert_int_equal(ready_count(&h), PARTITIONS);
        harness_stop(&h);
    }
    assert_in_range(countdown, 20, 1000);
}

/* Answers all that was sent to the target; notes what that was. */
static void take_hints(struct hinted *s, unsigned *delivered)
{
    const struct hinted_frame *frame;
    while ((frame = hinted_next(s)) != NULL) {
        *delivered |= 1u << (frame->record.version.hlc - HLC(0));
        hinted_answer(s, PEER_THIRD, frame->id, QUO_OK);
    }
}

/* Whether some allocation failed. */
static bool keep_and_deliver(struct hinted *s, uint64_t countdown)
{
    uint64_t ids[4];
    unsigned kept = 0, delivered = 0;
    heap_watch(&s->h.transport);
    heap_watch(&s->mesh);
    heap_fail(countdown);
    for (uint64_t n = 1; n <= 3; n++) {
        ids[n] = hinted_try(s, THIRD, "k", n);
        watched_turn(&s->h);
    }
    for (int i = 0; i < 4; i++)
        watched_turn(&s->h);
    s->mesh.events->on_up(s->mesh.receiver, PEER_THIRD);
    for (int i = 0; i < 4; i++)
        watched_turn(&s->h);
    take_hints(s, &delivered);
    heap.fail_in = 0;
    for (int i = 0; i < 10; i++) {
        hinted_pass(s, QUO_HINT_PAUSE_MAX_MS * 1000);
        take_hints(s, &delivered);
    }
    for (uint64_t n = 1; n <= 3; n++) {
        const struct quo_msg_reply *reply = reply_to(&s->h, ids[n]);
        kept |= reply != NULL && reply->status == QUO_OK ? 1u << n : 0;
    }
    assert_int_equal(delivered & kept, kept);
    assert_true(heap.has_failed || kept == 14);
    assert_int_equal(hinted_stored(s), 0);
    assert_int_equal(hinted_of(s, THIRD).count, 0);
    assert_int_equal(hinted_of(s, THIRD).bytes, 0);
    return heap.has_failed;
}

TEST(test_each_allocation_for_hints_fails_once)
{
    static struct hinted s;
    bool struck = true;
    uint64_t countdown;
    for (countdown = 1; struck; countdown++) {
        hinted_start(&s);
        struck = keep_and_deliver(&s, countdown);
        hinted_stop(&s);
    }
    assert_in_range(countdown, 5, 1000);
}

TEST(test_each_allocation_of_the_start_fails_once)
{
    for (uint64_t countdown = 1;; countdown++) {
        struct harness h;
        char why[200] = "";
        harness_prepare(&h);
        h.mesh = harness_empty_mesh();
        heap_fail(countdown);
        heap.is_watched = true;
        enum quo_status status = server_open(&h, why, sizeof why);
        heap.is_watched = false;
        if (status == QUO_OK) {
            /* What the engine could not copy makes its commit fail: tried again later. */
            settle(&h);
            h.mono_us += 1000000;
            quo_server_end_turn(h.server);
            settle(&h);
            assert_true(quo_server_serving(h.server));
        } else {
            assert_int_equal(status, QUO_NO_MEMORY);
            assert_true(strlen(why) > 0);
            assert_null(h.server);
        }
        harness_stop(&h);
        if (!heap.has_failed)
            break;
        assert_true(countdown < 1000);
    }
}

static void settle_and_free(struct harness *h, enum quo_status status)
{
    heap.fail_in = 0;
    if (status != QUO_OK) {
        assert_int_equal(status, QUO_NO_MEMORY);
        return;
    }
    settle(h);
    quo_server_free(h->server);
    h->server = NULL;
}

/* Reading what was left, a scan while writes go on, and leaving the trees. */
TEST(test_each_allocation_for_trees_fails_once)
{
    for (uint64_t countdown = 1;; countdown++) {
        struct harness h;
        char why[200];
        harness_prepare(&h);
        h.mesh = harness_empty_mesh();
        heap_watch(&h.transport);
        harness_open(&h);
        put_synced(&h, "a", 1);
        settle(&h);
        bool in_order = countdown % 2 == 0;
        if (in_order)
            quo_server_drain(h.server);
        settle(&h);
        quo_server_free(h.server);
        h.server = NULL;
        heap_fail((countdown + 1) / 2);
        heap.is_watched = true;
        enum quo_status status = server_open(&h, why, sizeof why);
        heap.is_watched = false;
        if (status == QUO_OK) {
            put_synced(&h, "b", 1);
            for (int i = 0; i < 2 * (int)PARTITIONS; i++) {
                h.mono_us += QUO_REBUILD_PAUSE_US;
                watched_turn(&h);
                put_synced(&h, "c", 2 + (uint64_t)i);
            }
            quo_server_drain(h.server);
            watched_turn(&h);
            watched_turn(&h);
        }
        settle_and_free(&h, status);
        harness_open(&h);
        rest(&h);
        assert_int_equal(ready_count(&h), PARTITIONS);
        harness_stop(&h);
        if (!heap.has_failed)
            break;
        assert_true(countdown < 1000);
    }
}
