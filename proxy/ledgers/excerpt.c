#include "proxy/ledgers/excerpt.h"

struct quo_excerpt quo_excerpt_begin(struct quo_ledger_range range, const struct quo_ledger *head)
{
    range.from_us = QUO_MAX(QUO_MAX(range.from_us, head->trimmed_us), 1);
    range.before_us = QUO_MIN(range.before_us, head->closing.time_us + 1);
    return (struct quo_excerpt){
        .range = range, .last_n = head->closing.n, .is_complete = range.from_us >= range.before_us};
}

static bool take_entry_in_range(const struct quo_ledger_range *range, struct quo_ledger *rest,
                                struct quo_ledger_entry *ret)
{
    while (quo_ledger_take_entry(rest, ret)) {
        if (ret->after.time_us >= range->from_us)
            return ret->after.time_us < range->before_us;
    }
    return false;
}

static bool follows(const struct quo_excerpt *e, const struct quo_ledger *page)
{
    const uint64_t n = e->entries[e->count - 1].after.n;

    return e->range.is_descending ? page->closing.n + 1 == n : page->opening.n == n;
}

static bool ends_range(const struct quo_excerpt *e, const struct quo_ledger *page)
{
    if (e->range.is_descending)
        return page->opening.n == 0 || page->opening.time_us < e->range.from_us;
    return page->closing.n >= e->last_n || page->closing.time_us + 1 >= e->range.before_us;
}

void quo_excerpt_add(struct quo_excerpt *e, const struct quo_ledger *page)
{
    const uint32_t room = e->range.limit - e->count;
    struct quo_ledger rest = *page;
    struct quo_ledger_entry entry;
    uint32_t found = 0;

    QUO_REQUIRE(!e->is_complete);
    while (take_entry_in_range(&e->range, &rest, &entry))
        found++;
    /* [X37] Pages are being deleted meanwhile. No single answer may have a gap. */
    if (found > 0 && e->count > 0 && !follows(e, page)) {
        e->is_complete = e->more = true;
        return;
    }
    rest = *page;
    for (uint32_t i = 0; take_entry_in_range(&e->range, &rest, &entry); i++) {
        const uint32_t place = e->range.is_descending ? found - 1 - i : i;

        if (place < room)
            e->entries[e->count + place] = entry;
    }
    e->count += QUO_MIN(found, room);
    e->bytes += page->entries.len;
    e->more = found > room || !ends_range(e, page);
    e->is_complete = !e->more || e->count == e->range.limit || e->bytes >= QUO_EXCERPT_BYTES;
}
