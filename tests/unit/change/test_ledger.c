/* The keys and values of ledgers, which are a stored format. */
#include "proxy/change/ledger.h"
#include "tests/support/test.h"

#define BYTES(text) quo_slice(text, sizeof(text) - 1)

/* It opens after entry 2 with a sum of 100. Entry 3 takes 30, and entry 4 adds 5. */
static const char stored_head[] = "\1\1"
                                  "\0\0\0\0\0\0\0\2"
                                  "\0\0\0\0\0\0\0\x64"
                                  "\0\0\0\0\0\0\x10\0"
                                  "\0\0\0\0\0\0\0\0"
                                  "\0\0\0\0\0\0\x20\0"
                                  "\xff\xff\xff\xff\xff\xff\xff\xe2"
                                  "\2\2\0\4"
                                  "AMOUNTS_TEXTS___"
                                  "p1rent"
                                  "\0\0\0\0\0\0\x30\0"
                                  "\0\0\0\0\0\0\0\5"
                                  "\1\2\0\3"
                                  "p2tip";

TEST(a_stored_head_is_read_and_written_unchanged)
{
    uint8_t again[sizeof stored_head];
    struct quo_payment_proof proof;
    struct quo_ledger head;

    assert_true(quo_ledger_decode(BYTES(stored_head), &head));
    assert_true(head.has_proofs && !head.is_sealed && !head.is_full);
    assert_true(head.closing.n == 4 && head.closing.sum == 75 && head.closing.time_us == 0x3000);
    assert_true(quo_slice_equal(quo_ledger_encode(&head, again), BYTES(stored_head)));
    assert_true(quo_ledger_find_proof(BYTES(stored_head), BYTES("p1"), &proof));
    assert_true(quo_slice_equal(quo_payment_proof_encode(&proof, again),
                                BYTES("\0\0\0\0\0\0\0\x46\xff\xff\xff\xff\xff\xff\xff\xe2"
                                      "AMOUNTS_TEXTS___")));
    assert_false(quo_ledger_find_proof(BYTES(stored_head), BYTES("p2"), &proof));
    assert_false(quo_ledger_find_proof(BYTES(stored_head), BYTES("rent"), &proof));
}

TEST(a_head_that_is_cut_within_an_entry_is_refused)
{
    struct quo_ledger head;
    int accepted = 0;

    for (size_t len = 0; len < sizeof stored_head; len++) {
        uint8_t *copy = test_malloc(len + 1);

        accepted += quo_ledger_decode(quo_slice_copy(copy, quo_slice(stored_head, len)), &head);
        test_free(copy);
    }
    assert_int_equal(accepted, 3);
}

TEST(trimmed_entries_lose_their_texts_but_keep_their_ids)
{
    uint8_t out[sizeof stored_head];
    struct quo_payment_proof proof;
    struct quo_ledger head;

    assert_true(quo_ledger_decode(BYTES(stored_head), &head));
    head.trimmed_us = 0x3000;
    const struct quo_slice trimmed = quo_ledger_encode(&head, out);
    assert_null(memmem(trimmed.data, trimmed.len, "rent", 4));
    assert_non_null(memmem(trimmed.data, trimmed.len, "tip", 3));
    assert_true(quo_ledger_find_proof(trimmed, BYTES("p1"), &proof) && proof.sum == 70);
}

TEST(no_name_or_id_reaches_into_another_ledger)
{
    const struct quo_slice head = BYTES("ada/\1ledger");
    uint8_t key[QUO_KEY_MAX];
    uint64_t time_us;

    assert_true(quo_ledger_is_name(BYTES("ada/id/p7")) && quo_ledger_is_name(BYTES("ada/\1")));
    assert_false(quo_ledger_is_name(head) || quo_ledger_is_name(BYTES("")));
    assert_true(quo_slice_equal(quo_ledger_head_of(quo_ledger_id_key(head, head, key)), head));
    assert_int_equal(quo_ledger_head_of(BYTES("ada/\1ledgers")).len, 0);
    assert_int_equal(quo_ledger_head_of(BYTES("ada/ledger/id/p7")).len, 0);
    const struct quo_slice page = quo_ledger_page_key(head, 0xabc, key);
    assert_true(quo_slice_equal(page, BYTES("ada/\1ledger/page/0000000000000abc")));
    assert_true(quo_ledger_page_time(page, &time_us) && time_us == 0xabc);
}
