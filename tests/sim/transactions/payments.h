/* Payments among ledgers. payment_clients.c sends the requests and judges each answer, and
 * payments.c plays the rounds and judges the books after each. */
#ifndef QUORATE_SIM_PAYMENTS_H
#define QUORATE_SIM_PAYMENTS_H

#include "tests/sim/sim.h"

enum { LEDGERS = 3, PAYMENTS_MAX = 128, LEDGER_CALLS_MAX = 4096 };
constexpr uint32_t LEDGER_NAMESPACE = 1;
constexpr int64_t LEDGER_DEBT_MAX = 30;

struct payment {
    uint32_t payer, payee;
    int64_t amount;
    uint32_t text_len;
    uint64_t paid_at; /* This is the stamp of the first answer that called it made, or 0. */
    bool is_refused;
};

/* An entry, as a statement has shown it. */
struct shown_entry {
    uint64_t n, time_us;
    int64_t sum;
    uint32_t payment;
};

enum ledger_deed { LEDGER_PAY, LEDGER_READ, LEDGER_TRIM, LEDGER_DELETE, LEDGER_LIST };

struct ledger_call {
    enum ledger_deed deed;
    uint32_t proxy, timeout_ms;
    uint32_t payment, ledger;
    uint32_t attempt; /* With another one, a payment has another Idempotency-Key. */
    uint64_t from_us, before_us;
    uint32_t limit;
    bool is_descending;

    uint64_t called;
    bool is_answered, is_final; /* A final answer is no failure. */
    bool is_paid, is_replayed, more;
    uint32_t count; /* So many entries or keys were shown. */
};

struct ledger_history {
    struct payment payments[PAYMENTS_MAX];
    uint32_t payment_count;
    struct ledger_call calls[LEDGER_CALLS_MAX];
    uint32_t call_count;
    /* By ledger and number, these are all entries that have been shown. */
    struct shown_entry entries[LEDGERS][PAYMENTS_MAX + 1];
    struct shown_entry last_shown[PAYMENTS_MAX];
    uint64_t trimmed_us[LEDGERS]; /* Entries before this time may be gone. */
    /* While this is set, ledger 0 may be a new one at any time, so its ids can pay again. */
    bool is_deleting;
};

extern struct ledger_history ledger_history;

/* The call counts as answered, but not finally, if its proxy cannot take it. */
struct ledger_call *ledger_send(struct sim *sim, struct ledger_call wanted);

#define ACCUSE_LEDGERS(...) sim_violate(sim_world, SIM_CONSISTENCY, SIM_KEYS_MAX, __VA_ARGS__)

#endif
