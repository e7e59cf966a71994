/* The requests of clients of ledgers, and what each answer must satisfy by itself. */
#include "proxy/ledgers/removal.h"
#include "proxy/ledgers/statement.h"
#include "proxy/listing/list.h"
#include "proxy/service/atomic/atomic.h"
#include "tests/sim/transactions/payments.h"

constexpr size_t TEXT_MAX = 1024;

struct ledger_history ledger_history;

static struct quo_slice head_of(uint32_t ledger)
{
    static const char *const heads[LEDGERS] = {"pay/a" QUO_LEDGER_SUFFIX, "pay/b" QUO_LEDGER_SUFFIX,
                                               "till" QUO_LEDGER_SUFFIX};
    return quo_slice_of(heads[ledger]);
}

static const struct quo_namespace *namespace_of(const struct ledger_call *call)
{
    return quo_map_namespace_by_id(sim_proxy(sim_world, call->proxy)->map, LEDGER_NAMESPACE);
}

static void end_call(struct ledger_call *call, bool is_final)
{
    call->is_answered = true;
    call->is_final = is_final;
    sim_mix(sim_world, (uint64_t)(call - ledger_history.calls) << 1 | is_final);
    sim_note(sim_world, "ledgers: request %td %s", call - ledger_history.calls,
             is_final ? "is answered" : "fails");
}

/* Payments */

static void on_paid(void *context, const struct quo_atomic_answer *answer)
{
    struct ledger_call *call = context;
    struct payment *payment = &ledger_history.payments[call->payment];
    const bool is_refused = answer->ending == QUO_ATOMIC_REFUSED;

    call->is_paid = answer->ending == QUO_ATOMIC_WRITTEN || answer->ending == QUO_ATOMIC_LATE;
    call->is_replayed = call->is_paid && answer->responses[0]->change.replayed;
    if (answer->responses[answer->line]->change.code == QUO_CHANGE_ID_TAKEN)
        ACCUSE_LEDGERS("payment %u is taken for another one", call->payment);
    if (call->is_paid && payment->paid_at == 0)
        payment->paid_at = sim_stamp(sim_world);
    payment->is_refused |= is_refused;
    if (payment->is_refused && payment->paid_at != 0 && !ledger_history.is_deleting)
        ACCUSE_LEDGERS("payment %u was both made and refused", call->payment);
    end_call(call, call->is_paid || is_refused);
}

/* Repetitions come with their lines in either order, unless the first ledger may be deleted. */
static enum quo_status submit_payment(struct quo_service *service, struct ledger_call *call)
{
    static const uint8_t text[TEXT_MAX];
    const struct payment *payment = &ledger_history.payments[call->payment];
    const uint8_t id = (uint8_t)call->payment;
    const bool is_swapped = !ledger_history.is_deleting && sim_chance(&sim_world->rng, 300);
    uint8_t values[2][QUO_BOOKING_OVERHEAD_MAX + 1 + TEXT_MAX];
    struct quo_request lines[2];
    struct quo_atomic_request request = {
        .lines = lines, .count = 2, .timeout_ms = call->timeout_ms};
    struct quo_job *job;

    for (uint32_t i = 0; i < 2; i++) {
        const bool pays = i == is_swapped;
        const struct quo_booking booking = {i == 0 ? QUO_BOOKING_FIRST : QUO_BOOKING_ENTRY,
                                            quo_slice(&id, 1),
                                            quo_slice(text, payment->text_len),
                                            {id, id}};
        lines[i] = (struct quo_request){
            .type = QUO_REQUEST_BOOK,
            .ns = namespace_of(call),
            .key = head_of(pays ? payment->payer : payment->payee),
            .consistency = quo_strong_consistency(namespace_of(call), call->timeout_ms),
            .write = {.value = quo_booking_encode(&booking, values[i]),
                      .by = pays ? -payment->amount : payment->amount,
                      .has_min = pays && !ledger_history.is_deleting,
                      .min = -LEDGER_DEBT_MAX},
        };
    }
    quo_put_u64(request.opid.bytes + 8, UINT64_C(1) << 63 | call->attempt << 8 | id);
    quo_opid_make_atomic(&request.opid);
    return quo_service_write_atomic(service, &request, on_paid, call, &job);
}

/* Statements */

static void note_entry(const struct ledger_call *call, const struct quo_ledger_entry *entry,
                       struct shown_entry *ret)
{
    *ret = (struct shown_entry){entry->after.n, entry->after.time_us, entry->after.sum,
                                entry->booking.id.data[0]};
    const struct payment *payment = &ledger_history.payments[ret->payment];
    if (entry->by != (payment->payer == call->ledger ? -payment->amount : payment->amount) ||
        ret->time_us < call->from_us || ret->time_us >= call->before_us || ret->n > PAYMENTS_MAX) {
        ACCUSE_LEDGERS("ledger %u shows an entry that nobody asked for", call->ledger);
        return;
    }
    struct shown_entry *known = &ledger_history.entries[call->ledger][ret->n];
    if (known->n != 0 && !ledger_history.is_deleting &&
        (known->payment != ret->payment || known->time_us != ret->time_us ||
         known->sum != ret->sum))
        ACCUSE_LEDGERS("entry %llu of ledger %u has changed", (unsigned long long)ret->n,
                       call->ledger);
    *known = *ret;
}

static void judge_order(const struct ledger_call *call, const struct quo_statement *statement)
{
    for (uint32_t i = 1; i < statement->count; i++) {
        const struct quo_ledger_entry *older = &statement->entries[i - !call->is_descending];
        const struct quo_ledger_entry *newer = &statement->entries[i - call->is_descending];

        if (newer->after.n != older->after.n + 1 || newer->after.time_us <= older->after.time_us ||
            newer->after.sum != older->after.sum + newer->by)
            ACCUSE_LEDGERS("the entries of ledger %u do not follow each other", call->ledger);
    }
}

static bool was_shown(const struct ledger_call *call, uint32_t payment)
{
    for (uint32_t i = 0; i < call->count; i++)
        if (ledger_history.last_shown[i].payment == payment)
            return true;
    return false;
}

/* A whole statement has what was paid before it was asked for, and ends with its balance. */
static void judge_whole_statement(const struct ledger_call *call, int64_t sum)
{
    const uint32_t newest = call->is_descending ? 0 : call->count - 1;

    if (sum != (call->count > 0 ? ledger_history.last_shown[newest].sum : 0))
        ACCUSE_LEDGERS("the balance of ledger %u is not that of its last entry", call->ledger);
    for (uint32_t i = 0; i < ledger_history.payment_count; i++) {
        const struct payment *payment = &ledger_history.payments[i];

        if (payment->paid_at != 0 && payment->paid_at < call->called && !was_shown(call, i) &&
            (payment->payer == call->ledger || payment->payee == call->ledger))
            ACCUSE_LEDGERS("ledger %u lacks payment %u", call->ledger, i);
    }
}

/* Any other has all entries of its range that had been shown, up to where it says that it ends. */
static void judge_range(const struct ledger_call *call)
{
    const struct shown_entry *known = ledger_history.entries[call->ledger];
    const uint64_t from_us = QUO_MAX(call->from_us, ledger_history.trimmed_us[call->ledger]);
    const uint64_t last_n = call->count > 0 ? ledger_history.last_shown[call->count - 1].n : 0;

    for (const struct shown_entry *entry = known + 1; entry <= known + PAYMENTS_MAX; entry++) {
        const uint64_t paid_at = ledger_history.payments[entry->payment].paid_at;
        const bool is_beyond = call->is_descending ? entry->n < last_n : entry->n > last_n;

        if (entry->n != 0 && entry->time_us >= from_us && entry->time_us < call->before_us &&
            paid_at != 0 && paid_at < call->called && !(call->more && is_beyond) &&
            !was_shown(call, entry->payment))
            ACCUSE_LEDGERS("a statement of ledger %u skips an entry", call->ledger);
    }
}

static void on_statement(void *context, const struct quo_statement *statement)
{
    struct ledger_call *call = context;

    if (statement->response->refusal == QUO_CORRUPT && statement->response->receipt.replies > 0 &&
        sim_world->healing)
        ACCUSE_LEDGERS("ledger %u cannot be decoded", call->ledger);
    if (statement->response->verdict != QUO_VERDICT_FOUND) {
        end_call(call, false);
        return;
    }
    call->count = statement->count;
    call->more = statement->more;
    for (uint32_t i = 0; i < statement->count; i++)
        note_entry(call, &statement->entries[i], &ledger_history.last_shown[i]);
    judge_order(call, statement);
    if (!ledger_history.is_deleting)
        judge_range(call);
    if (!ledger_history.is_deleting && !call->more && call->from_us == 0 &&
        call->before_us == INT64_MAX && ledger_history.trimmed_us[call->ledger] == 0)
        judge_whole_statement(call, statement->sum);
    end_call(call, true);
}

static void on_head_read(void *context, const struct quo_response *response)
{
    struct ledger_call *call = context;
    const struct quo_statement_request request = {
        .ns = namespace_of(call),
        .key = head_of(call->ledger),
        .head = response,
        .range = {call->from_us, call->before_us, call->limit, call->is_descending},
        .consistency = {.timeout_ms = call->timeout_ms},
    };
    struct quo_job *job;

    if (response->verdict == QUO_VERDICT_ABSENT)
        on_statement(call, &(struct quo_statement){
                               .response = &(struct quo_response){.verdict = QUO_VERDICT_FOUND}});
    else if (response->verdict != QUO_VERDICT_FOUND ||
             quo_service_read_statement(sim_proxy(sim_world, call->proxy)->service, &request,
                                        on_statement, call, &job) != QUO_OK)
        end_call(call, false);
}

/* Removals */

static void on_removed(void *context, const struct quo_response *response, uint32_t, bool more)
{
    end_call(context, response->verdict == QUO_VERDICT_WRITTEN && !more);
}

static void on_listed(void *context, const struct quo_list_answer *list)
{
    struct ledger_call *call = context;

    call->count = list->count;
    end_call(call, list->verdict == QUO_VERDICT_FOUND && !list->more);
}

static enum quo_status submit_call(struct quo_service *service, struct ledger_call *call)
{
    const struct quo_namespace *ns = namespace_of(call);
    const struct quo_request read = {.type = QUO_REQUEST_GET,
                                     .ns = ns,
                                     .key = head_of(call->ledger),
                                     .consistency = quo_strong_consistency(ns, call->timeout_ms)};
    const struct quo_ledger_removal removal = {.ns = ns,
                                               .key = read.key,
                                               .is_whole = call->deed == LEDGER_DELETE,
                                               .before_us = call->before_us,
                                               .timeout_ms = call->timeout_ms};
    struct quo_list_request list = {
        .ns = ns, .prefix = read.key, .limit = QUO_SCAN_COUNT_MAX, .consistency = read.consistency};
    struct quo_job *job;

    list.consistency.proves_keys = true;
    if (call->deed == LEDGER_PAY)
        return submit_payment(service, call);
    if (call->deed == LEDGER_READ)
        return quo_service_submit(service, &read, on_head_read, call, NULL);
    if (call->deed == LEDGER_LIST)
        return quo_service_list_sorted(service, &list, 0, on_listed, call, &job);
    return quo_service_remove_from_ledger(service, &removal, on_removed, call, &job);
}

struct ledger_call *ledger_send(struct sim *sim, struct ledger_call wanted)
{
    static const char *const deeds[] = {"pay", "read", "trim", "delete", "list"};
    QUO_REQUIRE(ledger_history.call_count < LEDGER_CALLS_MAX);
    struct ledger_call *call = &ledger_history.calls[ledger_history.call_count++];
    struct sim_process *proxy = sim_proxy(sim, wanted.proxy);

    *call = wanted;
    call->called = sim_stamp(sim);
    call->is_answered = !proxy->alive || proxy->frozen;
    if (call->is_answered)
        return call;
    sim_note(sim, "ledgers: request %u, %s %u, reaches proxy%u", ledger_history.call_count - 1,
             deeds[call->deed], call->deed == LEDGER_PAY ? call->payment : call->ledger,
             call->proxy);
    call->is_answered = submit_call(proxy->service, call) != QUO_OK;
    sim_process_end_turn(proxy);
    return call;
}
