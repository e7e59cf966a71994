/* The rules of ledgers that the simulator's payments seldom or never meet. */
#include "proxy/http/ledgers/ledgers.h"
#include "tests/unit/service/batch_world.h"
#include "tests/unit/service/mutants/needed.h"

#define ADA "ada" QUO_LEDGER_SUFFIX
#define BOB "bob" QUO_LEDGER_SUFFIX

static uint8_t bookings[8192];

static void begin_world(void)
{
    init_batch_world(1, 1);
    w.map.has_ledgers = true;
}

static bool end_world(bool result)
{
    world_free(&w);
    return result;
}

/* Makes the payment as the handler of a batch does. */
static void make_payment(const char *id, const char *first, int64_t by, const char *second)
{
    request = (struct quo_atomic_request){.lines = lines, .count = 2, .timeout_ms = TIMEOUT_MS};
    for (int i = 0; i < 2; i++) {
        lines[i] = world_request(&w, 0, QUO_REQUEST_BOOK, i == 0 ? first : second, "rent");
        lines[i].write.by = i == 0 ? by : -by;
    }
    assert_true(quo_payment_prepare(&w.map, quo_slice_of(id), lines, &request, bookings));
}

static enum quo_atomic_ending run_to_end(void)
{
    submit_batch();
    world_pass(&w, 20);
    return ended.ending;
}

static bool is_replayed(void)
{
    return run_to_end() == QUO_ATOMIC_WRITTEN && answers[0].response.change.replayed;
}

static bool books_only_once_the_map_allows_it(void)
{
    init_batch_world(1, 1);
    make_payment("p1", ADA, -5, BOB);
    return end_world(quo_service_write_atomic(w.services[0].service, &request, keep_batch, &ended,
                                              &job) == QUO_TOO_OLD);
}

TEST(nothing_is_booked_while_an_older_proxy_may_serve)
{
    EXPECT_ONLY_WITHOUT(QUO_MUTANT_BOOKED_BEFORE_MAP, books_only_once_the_map_allows_it());
}

static bool knows_payment_in_other_order(void)
{
    begin_world();
    make_payment("p1", BOB, 5, ADA);
    run_batch(QUO_ATOMIC_WRITTEN);
    make_payment("p1", ADA, -5, BOB);
    return end_world(is_replayed());
}

TEST(a_payment_is_the_same_with_its_lines_in_another_order)
{
    EXPECT_ONLY_WITHOUT(QUO_MUTANT_DIGEST_IN_ORDER, knows_payment_in_other_order());
    EXPECT_ONLY_WITHOUT(QUO_MUTANT_ONE_LEDGER_ASKED, knows_payment_in_other_order());
}

TEST(the_digests_of_a_payment_never_change)
{
    struct quo_booking booking;

    begin_world();
    make_payment("p1", ADA, -5, BOB);
    assert_true(quo_booking_decode(lines[0].write.value, &booking));
    assert_int_equal(booking.digests.amounts, UINT64_C(0x8810d1359c2eeae0));
    assert_int_equal(booking.digests.texts, UINT64_C(0x19f906fc5c431175));
    world_free(&w);
}

static void delete_head(const char *key)
{
    const struct quo_request removal = world_request(&w, 0, QUO_REQUEST_DELETE, key, NULL);

    world_do(&w, 0, &removal, &single);
    assert_int_equal(single.response.verdict, QUO_VERDICT_WRITTEN);
}

static bool pays_again_in_new_ledgers(void)
{
    begin_world();
    make_payment("p1", ADA, -5, BOB);
    run_batch(QUO_ATOMIC_WRITTEN);
    delete_head(ADA);
    delete_head(BOB);
    return end_world(!is_replayed() && ended.ending == QUO_ATOMIC_WRITTEN);
}

TEST(only_its_ledger_remembers_a_payment)
{
    EXPECT_ONLY_WITHOUT(QUO_MUTANT_ENTRY_IN_RING, pays_again_in_new_ledgers());
}

static void note_restore(void)
{
    w.map.closings.count = 1;
    w.map.closings.list[0] =
        (struct quo_closing){.ns = 1, .epoch = ++w.map.epoch, .restored_ms = w.wall_ms + 1};
    world_skip(&w, 10);
}

static bool pays_what_was_refused_before_a_restore(void)
{
    begin_world();
    make_payment("p1", ADA, -5, BOB);
    lines[0].write.has_min = true;
    run_batch(QUO_ATOMIC_REFUSED);
    note_restore();
    make_payment("p1", ADA, -5, BOB);
    return end_world(run_to_end() == QUO_ATOMIC_WRITTEN);
}

TEST(after_a_restore_a_payment_is_sent_again_unchanged)
{
    EXPECT_ONLY_WITHOUT(QUO_MUTANT_PAYMENT_OUTLIVES_RESTORE,
                        pays_what_was_refused_before_a_restore());
}

static bool refuses_filing(uint32_t mark, struct quo_version held)
{
    struct quo_request copy = world_request(&w, 0, QUO_REQUEST_FILE, ADA "/id/p1", "proof");

    copy.mark = mark;
    copy.write.tag_count = 1;
    copy.write.tags[0] = held;
    world_do(&w, 0, &copy, &single);
    return single.response.verdict != QUO_VERDICT_WRITTEN;
}

static bool keeps_out_filing_from_before_a_restore(void)
{
    begin_world();
    const uint32_t mark = w.map.epoch;
    note_restore();
    return end_world(refuses_filing(mark, QUO_VERSION_NONE));
}

TEST(a_stalled_filing_brings_back_no_undone_payment)
{
    EXPECT_ONLY_WITHOUT(QUO_MUTANT_FILING_MARKED_ANEW, keeps_out_filing_from_before_a_restore());
}

static bool keeps_out_filing_from_before_a_deletion(void)
{
    begin_world();
    const struct quo_version early = {w.wall_ms << 16, 1};
    world_skip(&w, 10);
    assert_false(refuses_filing(0, early));
    delete_head(ADA "/id/p1");
    const bool is_refused = refuses_filing(0, early);
    assert_false(refuses_filing(0, (struct quo_version){(w.wall_ms + 10) << 16, 1}));
    return end_world(is_refused);
}

TEST(a_stalled_filing_brings_back_nothing_of_a_deleted_ledger)
{
    EXPECT_ONLY_WITHOUT(QUO_MUTANT_LATE_FILING_COUNTS, keeps_out_filing_from_before_a_deletion());
}

static bool refuses_booking_after_seal(void)
{
    begin_world();
    make_batch(QUO_REQUEST_BOOK, "a");
    lines[0].key = quo_slice_of(ADA);
    lines[0].write.value =
        quo_booking_encode(&(struct quo_booking){.kind = QUO_BOOKING_SEAL}, bookings);
    run_batch(QUO_ATOMIC_WRITTEN);
    make_payment("p1", ADA, -5, BOB);
    return end_world(run_to_end() == QUO_ATOMIC_REFUSED);
}

TEST(a_ledger_that_is_being_deleted_takes_no_entry)
{
    EXPECT_ONLY_WITHOUT(QUO_MUTANT_SEALED_LEDGER_BOOKED, refuses_booking_after_seal());
}

/* A put has sent its ACC, and then finds a later value with an empty ring, as a booking leaves it.
 */
static bool writes_put_that_a_booking_has_overtaken(void)
{
    const struct quo_version first = {UINT64_C(1000) << 16, 1}, later = {UINT64_C(1001) << 16, 2};
    const struct quo_record found = {
        .version = later, .changed = later, .value = quo_slice_of("x")};
    const struct quo_write put = {
        .type = QUO_CHANGE_PUT, .opid = quo_opid_make(first.hlc, 1), .since = first.hlc};
    struct quo_own_clocks own = {};
    quo_own_clocks_add(&own, first);
    const struct quo_change_context context = {.ballot = {UINT64_C(1002) << 16, 1},
                                               .now_ms = 1002,
                                               .first = first,
                                               .sent = true,
                                               .own = &own,
                                               .is_cas = true};
    struct quo_changer *changer = quo_changer_new();
    struct quo_change_result result;
    struct quo_record made;

    const enum quo_decision decision =
        quo_change_apply(changer, &put, &found, &context, &made, &result);
    quo_changer_free(changer);
    return decision == QUO_DECISION_WRITE || result.code != QUO_CHANGE_DONE;
}

TEST(in_kind_cas_a_put_is_never_taken_for_overwritten)
{
    EXPECT_ONLY_WITHOUT(QUO_MUTANT_OVERWRITTEN_IN_CAS, writes_put_that_a_booking_has_overtaken());
}
