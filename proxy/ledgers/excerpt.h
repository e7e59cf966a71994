/* Collects the entries that a statement shows, from one page or head after the other. Pure. */
#ifndef QUORATE_LEDGERS_EXCERPT_H
#define QUORATE_LEDGERS_EXCERPT_H

#include "proxy/change/ledger.h"

/* No further page is read once those that are shown have this size. */
constexpr size_t QUO_EXCERPT_BYTES = 1024 * 1024;

struct quo_ledger_range {
    uint64_t from_us, before_us; /* The first is inclusive, and the second is not. */
    uint32_t limit;
    bool is_descending;
};

struct quo_excerpt {
    struct quo_ledger_range range;
    uint64_t last_n; /* This is the number of the head's last entry. */
    /* It has room for the range's limit. The entries borrow from their pages. */
    struct quo_ledger_entry *entries;
    uint32_t count;
    size_t bytes;
    bool is_complete; /* No further page is needed. */
    bool more;        /* The range may have entries beyond the last one. */
};

/* Begins an excerpt of the ledger with this head. The caller sets `entries`. */
struct quo_excerpt quo_excerpt_begin(struct quo_ledger_range range, const struct quo_ledger *head);
/* Adds the next page in the range's order. The head is the newest page. Requires an excerpt that
 * is not complete. */
void quo_excerpt_add(struct quo_excerpt *excerpt, const struct quo_ledger *page);

#endif
