/* Three regions, each with a proxy and a replica, begin to use the same keys at the same moment. */
#include "proxy/service/state.h"
#include "tests/unit/service/batch_world.h"
#include "tests/unit/service/mutants/needed.h"

enum { REGIONS = 3, CLIENTS = 6, TRIP_MS = 200, PATIENCE_MS = 10000 };

static struct {
    struct world_frame frame;
    uint64_t due_us;
} wire[WORLD_FRAMES];
static int on_wire;

static struct client {
    uint64_t began_ms, slowest_ms;
    bool waits;
    int done;
} clients[CLIENTS];

static int end_regions(void **state)
{
    while (on_wire > 0)
        free(wire[--on_wire].frame.body);
    return teardown(state);
}

AROUND_EACH_TEST(setup, end_regions);

static int region_of(int party)
{
    return party < 0 ? -1 - party : party;
}

/* A frame takes a millisecond within a region, and half a round trip between two. */
static void pass_ms(uint32_t ms)
{
    for (int kept = 0; ms > 0; ms--, kept = 0) {
        world_wait(&w, 1);
        for (int i = 0; i < on_wire; i++) {
            if (wire[i].due_us <= w.mono_us)
                world_arrive(&w, &wire[i].frame);
            else
                wire[kept++] = wire[i];
        }
        world_end_turn(&w);
        for (on_wire = kept; w.count > 0; on_wire++) {
            const struct world_frame frame = wire[on_wire].frame = world_take(&w, 0);
            const bool is_far = region_of(frame.from) != region_of(frame.to);

            wire[on_wire].due_us = w.mono_us + (is_far ? TRIP_MS * 500 : 0);
        }
    }
}

/* Each proxy learns its distances from one write. */
static void start_regions(uint64_t seed)
{
    static const char *const zones[] = {"a", "b", "c"};

    end_regions(NULL);
    init_batch_world(REGIONS, 1);
    memset(clients, 0, sizeof clients);
    w.random = seed;
    request.timeout_ms = w.map.namespaces[0].timeout_ms = PATIENCE_MS;
    for (int i = 0; i < REGIONS; i++) {
        struct quo_liveness *liveness = &w.services[i].service->liveness;
        const struct quo_request put = world_request(&w, 0, QUO_REQUEST_PUT, zones[i], "ready");

        liveness->zone = zones[i];
        liveness->near[i] = true;
        world_submit(&w, i, &put, &answers[i]);
    }
    pass_ms(3 * TRIP_MS);
}

static void note_answer(void *context, const struct quo_atomic_answer *answer)
{
    struct client *client = context;

    assert_int_equal(answer->ending, QUO_ATOMIC_WRITTEN);
    client->slowest_ms = QUO_MAX(client->slowest_ms, w.wall_ms - client->began_ms);
    client->waits = false;
    client->done++;
}

static void begin_transfer(int number)
{
    struct client *client = &clients[number];

    client->began_ms = w.wall_ms;
    client->waits = true;
    make_batch(QUO_REQUEST_ADD, "xy");
    assert_int_equal(quo_service_write_atomic(w.services[number % REGIONS].service, &request,
                                              note_answer, client, &job),
                     QUO_OK);
}

static void await_answer(int number)
{
    while (clients[number].waits)
        pass_ms(1);
}

/* The clients begin within `spread_ms` of each other, and make three transfers each. */
static void make_transfers(uint32_t spread_ms)
{
    for (int i = 0; i < CLIENTS; i++)
        clients[i].began_ms = w.wall_ms + world_draw(&w, spread_ms);
    for (bool is_over = false; !is_over; pass_ms(1)) {
        is_over = true;
        for (int i = 0; i < CLIENTS; i++) {
            if (!clients[i].waits && clients[i].done < 3 && clients[i].began_ms <= w.wall_ms)
                begin_transfer(i);
            is_over &= clients[i].done == 3;
        }
    }
}

TEST(regions_that_begin_on_the_same_keys_soon_agree_on_one_proposer)
{
    for (uint32_t seed = 1; seed <= 40; seed++) {
        start_regions(seed);
        make_transfers(15 * seed);
        for (int i = 0; i < CLIENTS; i++)
            assert_in_range(clients[i].slowest_ms, 2 * TRIP_MS, 25 * TRIP_MS);
    }
}

/* The second proxy decides a batch while another waits behind it, and is then preempted. */
static bool winner_forwards_waiting_batch(void)
{
    start_regions(1);
    begin_transfer(1);
    pass_ms(1);
    begin_transfer(1 + REGIONS);
    await_answer(1);
    w.services[1].nack_preps = WORLD_REPLICAS;
    await_answer(1 + REGIONS);
    return WORLD_COUNTED(&w, 0, forwarded_in) == 1;
}

TEST(batches_that_wait_behind_a_preempted_convoy_go_to_the_first_proxy)
{
    EXPECT_ONLY_WITHOUT(QUO_MUTANT_FAR_WINNER_STAYS, winner_forwards_waiting_batch());
}

static bool winner_decides_undisturbed(void)
{
    start_regions(1);
    begin_transfer(1);
    pass_ms(1);
    begin_transfer(2);
    await_answer(1);
    await_answer(2);
    return clients[2].slowest_ms < 3 * TRIP_MS;
}

TEST(a_convoy_that_has_lost_its_keys_does_not_preempt_the_winner)
{
    EXPECT_ONLY_WITHOUT(QUO_MUTANT_FAR_LOSER_PREEMPTS, winner_decides_undisturbed());
}

static void turn_replies_into_refusals(int service)
{
    for (int i = 0; i < on_wire; i++) {
        const struct world_frame *frame = &wire[i].frame;
        struct quo_msg_reply reply;

        if (frame->to != service || frame->type != QUO_MESSAGE_REPLY)
            continue;
        assert_int_equal(quo_msg_reply_decode(quo_slice(frame->body, frame->len), &reply), QUO_OK);
        reply.status = QUO_NACK;
        if (reply.record.len == 0)
            quo_msg_reply_encode(&reply, frame->body);
    }
}

/* The intents are accepted, but their proxy only hears that it was preempted. */
TEST(a_convoy_that_has_lost_its_keys_still_removes_its_intents)
{
    start_regions(1);
    begin_transfer(1);
    pass_ms(TRIP_MS + 2);
    for (int ms = 0; ms < TRIP_MS; ms++, pass_ms(1))
        turn_replies_into_refusals(1);
    await_answer(1);
    assert_int_equal(WORLD_COUNTED(&w, 0, forwarded_in), 1);
    assert_int_equal(WORLD_COUNTED(&w, 0, settled), 0);
}

static bool gives_convoys_time_after_one_batch(void)
{
    start_regions(1);
    begin_transfer(0);
    await_answer(0);
    return quo_settle_intent_grace_us(w.services[0].service) >= 8 * TRIP_MS * 1000;
}

TEST(a_proxy_that_has_written_little_takes_no_distant_convoy_for_abandoned)
{
    EXPECT_ONLY_WITHOUT(QUO_MUTANT_FAR_PHASE_SHORT, gives_convoys_time_after_one_batch());
}
