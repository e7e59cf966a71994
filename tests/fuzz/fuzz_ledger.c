/* Heads, pages and bookings, as a restore or another proxy sends them. Whatever is decoded must
 * keep its balance, its number and its ids when it is encoded again. */
#include "tests/fuzz/fuzz.h"

#include "proxy/change/ledger.h"

static void check_ledger(struct quo_slice value, const struct quo_ledger *ledger)
{
    static uint8_t bytes[QUO_LEDGER_VALUE_MAX];
    const struct quo_slice written = quo_ledger_encode(ledger, bytes);
    struct quo_ledger back, rest = *ledger;
    struct quo_payment_proof proof;
    struct quo_ledger_entry entry;

    QUO_INVARIANT(written.len <= value.len && quo_ledger_decode(written, &back));
    QUO_INVARIANT(back.closing.sum == ledger->closing.sum && back.closing.n == ledger->closing.n);
    while (quo_ledger_take_entry(&rest, &entry))
        QUO_INVARIANT(entry.booking.kind != QUO_BOOKING_FIRST ||
                      quo_ledger_find_proof(written, entry.booking.id, &proof));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static uint8_t bytes[QUO_BOOKING_OVERHEAD_MAX + QUO_PAYMENT_ID_MAX + QUO_ENTRY_TEXT_BYTES_MAX];
    const struct quo_slice value = quo_slice(data, size);
    struct quo_booking booking;
    struct quo_ledger ledger;

    if (quo_ledger_decode(value, &ledger))
        check_ledger(value, &ledger);
    if (quo_booking_decode(value, &booking))
        QUO_INVARIANT(quo_slice_equal(quo_booking_encode(&booking, bytes), value));
    QUO_INVARIANT(quo_ledger_head_of(value).len <= size);
    return 0;
}
