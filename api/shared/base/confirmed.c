#include "api/shared/base/confirmed.h"

struct quo_confirmed quo_confirmed_find(const struct quo_confirmed_table *table, uint64_t proxy)
{
    for (uint32_t i = 0; i < table->count && proxy != 0; i++) {
        if (table->reports[i].made.proxy == proxy)
            return table->reports[i];
    }
    return (struct quo_confirmed){.firm_upto = 0};
}

/* Returns the place of the proxy's report, or else a free place, or else that of the oldest. */
static uint32_t find_place(const struct quo_confirmed_table *table, uint64_t proxy)
{
    uint32_t oldest = 0;

    for (uint32_t i = 0; i < table->count; i++) {
        if (table->reports[i].made.proxy == proxy)
            return i;
        if (table->reports[i].made.at < table->reports[oldest].made.at)
            oldest = i;
    }
    return table->count < QUO_CONFIRMED_MAX ? table->count : oldest;
}

void quo_confirmed_add(struct quo_confirmed_table *table, struct quo_confirmed report)
{
    const uint32_t place = find_place(table, report.made.proxy);

    if (report.made.at <= table->reports[place].made.at)
        return;
    table->reports[place] = report;
    table->added_in[place] = ++table->revision;
    table->count = QUO_MAX(table->count, place + 1);
}

void quo_confirmed_add_encoded(struct quo_confirmed_table *table, struct quo_slice bytes)
{
    for (size_t i = 0; i < bytes.len / QUO_CONFIRMED_SIZE; i++) {
        const uint8_t *at = bytes.data + i * QUO_CONFIRMED_SIZE;
        const struct quo_confirmed report = {
            .made = {quo_get_u64(at), quo_get_u64(at + 8)},
            .firm_upto = quo_get_u64(at + 16),
            .spared_upto = quo_get_u64(at + 24),
            .spared = {quo_get_u32(at + 32), quo_get_u64(at + 36)},
        };

        quo_confirmed_add(table, report);
    }
}

struct quo_slice quo_confirmed_encode(const struct quo_confirmed_table *table, uint64_t since,
                                      uint8_t out[QUO_CONFIRMED_MAX * QUO_CONFIRMED_SIZE])
{
    uint8_t *at = out;

    for (uint32_t i = 0; i < table->count; i++) {
        const struct quo_confirmed *report = &table->reports[i];

        if (table->added_in[i] <= since)
            continue;
        quo_put_u64(at, report->made.proxy);
        quo_put_u64(at + 8, report->made.at);
        quo_put_u64(at + 16, report->firm_upto);
        quo_put_u64(at + 24, report->spared_upto);
        quo_put_u32(at + 32, report->spared.layout);
        quo_put_u64(at + 36, report->spared.nodes);
        at += QUO_CONFIRMED_SIZE;
    }
    return quo_slice(out, (size_t)(at - out));
}
