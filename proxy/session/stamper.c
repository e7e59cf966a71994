#include "proxy/session/stamper.h"

#include "quorate/testpoints.h"

/* A report spares nodes this far ahead, so that it covers the stamps made while it travels. */
#define SPARE_AHEAD (2000u / QUO_STAMP_MS)
/* A proxy that has not confirmed a stamp after this long is probably dead, or unable to. */
#define OVERDUE (1500u / QUO_STAMP_MS)
#define ALL_NODES ((UINT64_C(1) << QUO_HOLDER_BITS) - 1)

void quo_unconfirmed_add(struct quo_unconfirmed *all, struct quo_unconfirmed one)
{
    if (all->oldest == 0)
        *all = one;
    else if (one.oldest != 0)
        *all = (struct quo_unconfirmed){QUO_MIN(all->oldest, one.oldest),
                                        quo_holders_join(all->holders, one.holders)};
}

static uint64_t nodes_under(uint32_t layout, struct quo_holders holders)
{
    return holders.layout == layout ? holders.nodes : ALL_NODES;
}

/* Before a spared node becomes a holder again, the stamps skip all that the reports speak of. */
static void advance_stamps(struct quo_stamper *stamper, struct quo_holders holders, uint64_t now)
{
    stamper->next.at = QUO_MAX(stamper->next.at, now);
    if ((nodes_under(stamper->spared.layout, holders) & stamper->spared.nodes) == 0 ||
        QUO_MUTANT(SPARED_NODE_HOLDS))
        return;
    stamper->next.at = QUO_MAX(stamper->next.at, stamper->spared_upto + 1);
    stamper->spared.nodes = 0;
}

struct quo_stamp quo_stamper_stamp(struct quo_stamper *stamper, uint32_t loop,
                                   struct quo_holders holders, uint64_t now)
{
    advance_stamps(stamper, holders, now);
    stamper->last = stamper->next.at;
    quo_unconfirmed_add(&stamper->loops[loop], (struct quo_unconfirmed){stamper->last, holders});
    return stamper->next;
}

bool quo_stamper_owes_report(const struct quo_stamper *stamper)
{
    return quo_confirmed_find(&stamper->table, stamper->next.proxy).firm_upto < stamper->last;
}

void quo_stamper_report(struct quo_stamper *stamper, struct quo_holders down, uint64_t now)
{
    /* Under a new layout, the bits of the nodes that were spared mean other nodes. */
    advance_stamps(stamper, (struct quo_holders){down.layout, 0}, now);
    struct quo_unconfirmed open = {stamper->next.at + 1, {down.layout, 0}};
    for (uint32_t i = 0; i < (QUO_MUTANT(REPORT_OF_ONE_LOOP) ? 1 : QUO_LOOPS_MAX); i++)
        quo_unconfirmed_add(&open, stamper->loops[i]);
    if (!QUO_MUTANT(OPEN_HOLDER_SPARED))
        down.nodes &= ~nodes_under(down.layout, open.holders);
    stamper->spared = (struct quo_holders){down.layout, stamper->spared.nodes | down.nodes};
    if (down.nodes != 0)
        stamper->spared_upto = QUO_MAX(stamper->spared_upto, now + SPARE_AHEAD);
    quo_confirmed_add(&stamper->table, (struct quo_confirmed){stamper->next, open.oldest - 1, down,
                                                              stamper->spared_upto});
    stamper->next.at += !QUO_MUTANT(REPORTED_STAMP_REUSED);
}

bool quo_stamper_relieve(const struct quo_stamper *stamper, struct quo_token *token,
                         uint32_t layout, uint64_t equal, uint64_t now)
{
    const uint8_t count = token->stamp_count;
    uint64_t spared = ALL_NODES;
    bool is_due_soon = true;

    if (count == 0)
        return false;
    token->stamp_count = 0;
    for (uint8_t i = 0; i < count; i++) {
        const struct quo_stamp stamp = token->stamps[i];
        const struct quo_confirmed report = quo_confirmed_find(&stamper->table, stamp.proxy);

        if (stamp.at <= QUO_MAX(report.firm_upto, equal))
            continue;
        token->stamps[token->stamp_count++] = stamp;
        const bool applies = stamp.at <= report.spared_upto && report.spared.layout == layout;
        spared &= applies ? report.spared.nodes : 0;
        is_due_soon &= stamp.proxy != 0 && now < stamp.at + OVERDUE &&
                       report.made.at < report.firm_upto + OVERDUE;
    }
    if (token->stamp_count == 0)
        quo_token_set_firm(token);
    else if (spared != 0 && !QUO_MUTANT(NO_NODE_SPARED))
        token->holders =
            (struct quo_holders){layout, nodes_under(layout, token->holders) & ~spared};
    return is_due_soon && token->stamp_count > 0;
}
