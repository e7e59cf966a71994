/* Clients pay among three ledgers, repeat their payments, and read statements, while faults strike.
 * Texts are long, so that a head is filed after a few entries. Then a ledger is trimmed, and
 * another is deleted while clients still pay from it. */
#include "tests/sim/transactions/payments.h"

enum { STEPS = 90, DELETING_STEPS = 40, DEMAND_TRIES = 10, DEMAND_TIMEOUT_MS = 3000 };
constexpr uint64_t SETTLE_US = 6 * SIM_S;

static uint32_t draw(struct sim *sim, uint64_t bound)
{
    return (uint32_t)sim_below(&sim->rng, bound);
}

static uint32_t add_payment(struct sim *sim, uint32_t payer)
{
    ledger_history.payments[ledger_history.payment_count] =
        (struct payment){.payer = payer,
                         .payee = (payer + 1 + draw(sim, LEDGERS - 1)) % LEDGERS,
                         .amount = 1 + draw(sim, 9),
                         .text_len = sim_chance(&sim->rng, 300) ? 1000 : 100 + draw(sim, 500)};
    return ledger_history.payment_count++;
}

static void send_somewhere(struct sim *sim, struct ledger_call call)
{
    call.proxy = draw(sim, sim->swarm.proxies);
    call.timeout_ms =
        3 * (uint32_t)sim_between(&sim->rng, sim->swarm.timeout_min_ms, sim->swarm.timeout_max_ms);
    (void)ledger_send(sim, call);
}

static const struct ledger_call *demand(struct sim *sim, struct ledger_call wanted)
{
    const struct ledger_call *call = NULL;

    wanted.timeout_ms = DEMAND_TIMEOUT_MS;
    for (uint32_t try = 0; try < DEMAND_TRIES && (try == 0 || !sim_failed(sim)); try++) {
        wanted.proxy = draw(sim, sim->swarm.proxies);
        call = ledger_send(sim, wanted);
        if (sim_await(sim, &call->is_answered, 3 * DEMAND_TIMEOUT_MS * SIM_MS) && call->is_final)
            return call;
        sim_advance(sim, sim->now + 300 * SIM_MS);
    }
    sim_violate(sim, SIM_LIVENESS, SIM_KEYS_MAX,
                "request %td to a ledger fails though all is healed", call - ledger_history.calls);
    return call;
}

static struct ledger_call whole_statement(uint32_t ledger)
{
    return (struct ledger_call){
        .deed = LEDGER_READ, .ledger = ledger, .before_us = INT64_MAX, .limit = PAYMENTS_MAX};
}

static struct ledger_call any_statement(struct sim *sim)
{
    struct ledger_call call = whole_statement(draw(sim, LEDGERS));
    const struct shown_entry *known = ledger_history.entries[call.ledger];

    call.is_descending = sim_chance(&sim->rng, 500);
    if (sim_chance(&sim->rng, 400))
        return call;
    const uint64_t before_us = known[1 + draw(sim, 24)].time_us;
    call.from_us = known[draw(sim, 12)].time_us + draw(sim, 2);
    call.before_us = before_us != 0 ? before_us + draw(sim, 2) : INT64_MAX;
    call.limit = sim_chance(&sim->rng, 500) ? 1 + draw(sim, 8) : call.limit;
    return call;
}

/* Faults */

/* Short cuts between one proxy and one node leave records on a minority, which others may miss. */
static void strike_perhaps(struct sim *sim)
{
    static const enum sim_fault_kind faults[] = {
        SIM_FAULT_FLAP,    SIM_FAULT_CRASH,  SIM_FAULT_FREEZE,
        SIM_FAULT_ONE_WAY, SIM_FAULT_BRIDGE, SIM_FAULT_PROMISE,
        SIM_FAULT_PROMISE, SIM_FAULT_PROXY,  SIM_FAULT_DISK_FULL};

    if (sim_chance(&sim->rng, sim->seed % 3 * 60) && sim->fault_count < SIM_FAULTS_MAX / 2)
        sim_nemesis_strike(sim, faults[draw(sim, QUO_COUNT(faults))]);
    if (sim_chance(&sim->rng, sim->seed % 3 * 100))
        sim_network_cut(sim_proxy_index(draw(sim, sim->swarm.proxies)),
                        draw(sim, sim->swarm.nodes));
}

/* Clients come in bursts, so that they share convoys, with pauses in which intents are settled. */
static void pause_clients(struct sim *sim)
{
    const uint64_t trip_us = 2 * (uint64_t)sim->swarm.latency_max_us + sim->swarm.sync_max_us;

    if (sim_chance(&sim->rng, 700))
        sim_advance(sim,
                    sim->now + draw(sim, sim_chance(&sim->rng, 150) ? 600 * SIM_MS : 4 * trip_us));
}

static void heal(struct sim *sim)
{
    sim_nemesis_heal_all(sim);
    sim_advance(sim, sim->now + SETTLE_US);
    sim_demand_votes(sim);
    sim->fault_count = 0;
}

/* Rounds */

static void pay_under_faults(struct sim *sim)
{
    sim->healing = false;
    for (uint32_t step = 0; step < STEPS && !sim_failed(sim); step++) {
        const uint32_t count = ledger_history.payment_count, deed = draw(sim, 10);
        const uint32_t back = sim_chance(&sim->rng, 700) ? QUO_MIN(count, 4) : count;

        strike_perhaps(sim);
        if (deed < 4 || count == 0)
            send_somewhere(sim,
                           (struct ledger_call){.payment = add_payment(sim, draw(sim, LEDGERS))});
        else if (deed < 8)
            send_somewhere(sim, (struct ledger_call){.payment = count - 1 - draw(sim, back)});
        else
            send_somewhere(sim, any_statement(sim));
        pause_clients(sim);
    }
    heal(sim);
}

/* Each statement checks that it has the payments that were made. So if the numbers agree too, it
 * has each of them once, and no other. */
static void judge_books(struct sim *sim)
{
    uint32_t wanted = 0, found = 0;

    for (uint32_t i = 0; i < ledger_history.payment_count && !sim_failed(sim); i++)
        wanted += 2 * demand(sim, (struct ledger_call){.payment = i})->is_paid;
    for (uint32_t ledger = 0; ledger < LEDGERS && !sim_failed(sim); ledger++) {
        const struct ledger_call *call = demand(sim, whole_statement(ledger));

        found += call->count;
        if (call->more || (call->count > 0 && ledger_history.last_shown[0].n != 1))
            ACCUSE_LEDGERS("ledger %u has a gap", ledger);
        for (uint32_t i = 0; i < call->count; i++)
            if (ledger_history.last_shown[i].sum < -LEDGER_DEBT_MAX)
                ACCUSE_LEDGERS("ledger %u has been below its limit", ledger);
    }
    if (found != wanted)
        ACCUSE_LEDGERS("the ledgers have %u entries for %u bookings", found, wanted);
}

static void trim_ledger(struct sim *sim)
{
    const uint32_t count = demand(sim, whole_statement(1))->count, gone = draw(sim, count + 1);
    const uint64_t before_us = gone < count ? ledger_history.last_shown[gone].time_us : INT64_MAX;

    ledger_history.trimmed_us[1] = before_us;
    for (uint32_t i = 0; i < 4; i++)
        send_somewhere(sim, any_statement(sim));
    (void)demand(sim,
                 (struct ledger_call){.deed = LEDGER_TRIM, .ledger = 1, .before_us = before_us});
    if (demand(sim, whole_statement(1))->count != count - gone)
        ACCUSE_LEDGERS("a trimming has left other entries than it should");
    const uint32_t payment = ledger_history.entries[1][1].payment;
    if (count > 0 && !demand(sim, (struct ledger_call){.payment = payment})->is_replayed)
        ACCUSE_LEDGERS("a trimmed payment is made again");
}

static void delete_among_payments(struct sim *sim)
{
    struct sim_process *stalled = sim_proxy(sim, 0);
    const struct ledger_call deletion = {.deed = LEDGER_DELETE, .timeout_ms = QUO_TIMEOUT_MAX_MS};

    sim->healing = false;
    ledger_history.is_deleting = true;
    for (uint32_t i = 0; i < 3; i++)
        (void)ledger_send(sim, (struct ledger_call){.payment = add_payment(sim, 0),
                                                    .timeout_ms = QUO_TIMEOUT_MAX_MS});
    if (sim_chance(&sim->rng, 700))
        (void)ledger_send(sim, deletion);
    sim_advance(sim,
                sim->now + draw(sim, 8 * (sim->swarm.latency_max_us + sim->swarm.sync_max_us)));
    sim_process_freeze(stalled);
    for (uint32_t step = 0; step < DELETING_STEPS && !sim_failed(sim); step++) {
        if (step < DELETING_STEPS / 2 && step % 4 == 0) {
            send_somewhere(sim, deletion);
            sim_advance(sim, sim->now + draw(sim, SIM_S));
        } else if (ledger_history.payment_count < PAYMENTS_MAX) {
            send_somewhere(sim, (struct ledger_call){.payment = add_payment(sim, 0)});
        }
        pause_clients(sim);
    }
    heal(sim);
}

/* A ledger that remains must be whole, and have only the ids of its entries. */
static void judge_new_ledger(struct sim *sim, uint32_t first_payment)
{
    bool has_entry[PAYMENTS_MAX] = {};
    const struct ledger_call *probe =
        demand(sim, (struct ledger_call){.payment = first_payment, .attempt = 1});

    /* A refusal means that a deletion was given up after its seal. */
    if (!probe->is_paid)
        (void)demand(sim, (struct ledger_call){.deed = LEDGER_DELETE});
    const struct ledger_call *read = demand(sim, whole_statement(0));
    if (read->more || (read->count > 0 && ledger_history.last_shown[0].n != 1))
        ACCUSE_LEDGERS("a deletion has left a ledger with a gap");
    for (uint32_t i = 0; i < read->count; i++)
        has_entry[ledger_history.last_shown[i].payment] = true;
    for (uint32_t i = first_payment; i < ledger_history.payment_count && !sim_failed(sim); i++) {
        const uint32_t before = ledger_history.call_count;
        const struct ledger_call *call =
            demand(sim, (struct ledger_call){.payment = i, .attempt = 2});
        const bool is_first_try = ledger_history.call_count == before + 1;

        if (is_first_try && call->is_replayed != has_entry[i])
            ACCUSE_LEDGERS("after a deletion, payment %u is %s", i,
                           has_entry[i] ? "made twice" : "called made, but has no entry");
    }
    (void)demand(sim, (struct ledger_call){.deed = LEDGER_DELETE});
    if (demand(sim, (struct ledger_call){.deed = LEDGER_LIST})->count > 0)
        ACCUSE_LEDGERS("keys have survived the deletion of their ledger");
}

/* A transaction is remembered for a day, so deletes must not be collected sooner. The checker of
 * changes has no room for so many keys. */
struct sim_swarm sim_payments_draw(uint64_t seed)
{
    struct sim_swarm s = sim_swarm_draw(seed, QUO_KIND_CAS);

    s.grace_ms = s.follow_us = 0;
    return s;
}

void sim_payments_play(struct sim *sim)
{
    memset(&ledger_history, 0, sizeof ledger_history);
    sim_note(sim, "payments begin");
    /* The oracle knows only the keys of other phases, so clients are the judges here. */
    sim->is_oracle_off = true;
    /* As for transfers, a proxy needs room for several operations at once. */
    sim->swarm.ops_max = 256;
    sim_restart_proxies(sim);
    sim_advance(sim, sim->now + 200 * SIM_MS);
    pay_under_faults(sim);
    judge_books(sim);
    if (sim_failed(sim) || sim_chance(&sim->rng, 400))
        return;
    trim_ledger(sim);
    const uint32_t first_payment = ledger_history.payment_count;
    delete_among_payments(sim);
    if (!sim_failed(sim))
        judge_new_ledger(sim, first_payment);
}

void sim_payments_play_perhaps(struct sim *sim)
{
    if (sim_failed(sim) || sim->swarm.kind != QUO_KIND_CAS || sim->swarm.reuses_name ||
        sim->swarm.grace_ms != 0 || sim->swarm.follow_us != 0 || sim_has_lost_disk(sim) ||
        !sim_chance(&sim->rng, 60))
        return;
    sim->is_oracle_off = true;
    /* An earlier phase may have changed their settings. */
    sim_restart_nodes(sim);
    heal(sim);
    sim_payments_play(sim);
}
