/* [O6] A page trusts the mark of a claim only if every asked replica has set it. */
#include "proxy/coordinator/scan.h"
#include "quorate/testpoints.h"
#include "tests/support/test.h"

enum shown { NOTHING, UNMARKED, MARKED };

static bool is_merged_as_claimed(enum shown first, enum shown second)
{
    const enum shown shown[] = {first, second};
    uint8_t bytes[2][QUO_SCAN_ITEM_OVERHEAD + 1];
    struct quo_scan_item item = {.key = quo_slice_of("a"), .version = {5, 1}};
    struct quo_slice pages[2];
    struct quo_scan_merge merge;

    for (size_t i = 0; i < 2; i++) {
        quo_scan_item_encode(&item, bytes[i]);
        if (shown[i] == MARKED)
            quo_scan_item_mark_claimed(bytes[i]);
        pages[i] = quo_slice(bytes[i], shown[i] == NOTHING ? 0 : sizeof bytes[i]);
    }
    quo_scan_merge_begin(&merge, 2, pages, (bool[]){false, false});
    assert_true(quo_scan_merge_next(&merge, &item));
    assert_int_equal(item.flags, 0);
    return item.is_claimed;
}

TEST(a_replica_without_the_mark_may_have_a_newer_claim)
{
    for (enum shown other = NOTHING; other <= MARKED; other++) {
        assert_int_equal(is_merged_as_claimed(MARKED, other), other == MARKED);
        assert_int_equal(is_merged_as_claimed(other, MARKED), other == MARKED);
    }
    quo_mutant_planted = QUO_MUTANT_ONE_MARK_SUFFICES;
    assert_true(is_merged_as_claimed(MARKED, UNMARKED));
    quo_mutant_planted = QUO_MUTANT_NONE;
}
