/* The writes of the shops, and what a key may show after them. */
#include "proxy/deletion/deletion.h"
#include "proxy/service/atomic/atomic.h"
#include "proxy/service/intents/decided.h"
#include "tests/sim/shops/shops.h"

#define WRITES_MAX 400u
#define TRIES_MAX 4u
#define CLOCKS_MS 50u /* No clock is further than this from the true time. */

enum state { OPEN, DONE, FAILED };

/* The value that a write gives its item is its place in `writes`, plus one. */
struct write {
    struct shop_call call;
    enum state state;
    enum quo_request_type type; /* PUT or DELETE. */
    uint32_t shop, items;       /* It writes these items, given as bits. */
    bool is_order, is_by_prefix, is_lock;
    bool is_overdrawn; /* One account refuses this order. */
    uint32_t account_shop, account;
    uint32_t first_line; /* The order's lines begin with this one, so that any may decide. */
    uint32_t ttl_ms, tries;
    struct quo_period period;
    bool is_repeated;          /* It is sent once more when it is done. */
    bool may_be_applied;       /* An attempt has ended as unknown. */
    bool is_settled;           /* It is still OPEN, but cannot take effect later than it has. */
    uint64_t called, returned; /* stamps */
    uint64_t called_ms, returned_ms;
};

static struct write writes[WRITES_MAX];
static uint32_t write_count;

static struct {
    struct shop_call call;
    bool is_answered, is_done;
    int64_t value;
    uint64_t count;
} touch;

void shop_writes_reset(void)
{
    write_count = 0;
    touch.count = 0;
}

static int64_t value_of(const struct write *w)
{
    return w - writes + 1;
}

static uint32_t first_item(const struct write *w)
{
    return (uint32_t)__builtin_ctz(w->items);
}

static bool writes_item(const struct write *w, uint32_t shop, uint32_t key)
{
    return w->shop == shop && (w->items >> key & 1) != 0;
}

static bool adds_to(const struct write *w, uint32_t shop, uint32_t key)
{
    return w->is_order && w->account_shop == shop && key >= w->account && key <= w->account + 1;
}

/* ---- what a read may show ---- */

static bool was_done(const struct write *w, const struct shop_look *look)
{
    return w->state == DONE && w->returned < look->asked;
}

/* Below level strong, a read may show a write that fails later. */
static bool may_be_seen(const struct write *w, const struct shop_look *look)
{
    return w->state != FAILED || (!look->is_strong && !w->is_overdrawn);
}

/* Expiry is as exact as the proxies' clocks, which a ballot from afar puts ahead [P12]. */
static uint64_t clock_error_ms(void)
{
    return CLOCKS_MS + sim_world->ballot_lead_ms;
}

static bool may_seem_expired(const struct write *w, uint64_t true_ms)
{
    return w->ttl_ms != 0 && true_ms + clock_error_ms() >= w->called_ms + w->ttl_ms;
}

static bool may_leave(const struct write *w, const struct shop_look *look, int64_t value)
{
    if (value == 0)
        return w->type == QUO_REQUEST_DELETE || may_seem_expired(w, shop_true_ms(sim_world));
    if (w->ttl_ms != 0 && w->state == DONE && !look->is_copy &&
        look->asked_ms > w->returned_ms + w->ttl_ms + clock_error_ms())
        return false;
    return w->type == QUO_REQUEST_PUT && (value == SHOP_PRESENT || value == value_of(w));
}

/* Considers the writes before `end`, back to the last one that was answered before the read. A
 * deletion by prefix skips what has expired by its clock, and a slower clock still shows that. */
static bool may_item_show(const struct shop_look *look, uint32_t shop, uint32_t key, int64_t value,
                          uint32_t end)
{
    uint64_t deleted_ms = UINT64_MAX;

    for (uint32_t i = end; i-- > 0;) {
        const struct write *w = &writes[i];
        if (!writes_item(w, shop, key) || !may_be_seen(w, look))
            continue;
        if (may_leave(w, look, value) &&
            (deleted_ms == UINT64_MAX || may_seem_expired(w, deleted_ms)))
            return true;
        if (was_done(w, look) && !w->is_by_prefix)
            return false;
        if (was_done(w, look))
            deleted_ms = w->returned_ms;
    }
    return value == 0;
}

static bool may_account_show(const struct shop_look *look, uint32_t shop, uint32_t key,
                             int64_t value)
{
    int64_t least = 0, most = 0;

    for (const struct write *w = writes; w < writes + write_count; w++) {
        least += adds_to(w, shop, key) && was_done(w, look);
        most += adds_to(w, shop, key) && may_be_seen(w, look);
    }
    return value == SHOP_PRESENT ? most > 0 : value >= least && value <= most;
}

void shop_judge(const struct shop_look *look, uint32_t shop, uint32_t key, int64_t value)
{
    const struct quo_slice name = shop_key(key);

    if (look->is_copy && key < SHOP_ITEMS && value > 0 && value <= write_count &&
        may_leave(&writes[value - 1], look, 0) && may_item_show(look, shop, key, 0, write_count))
        return;
    if (key < SHOP_ITEMS ? !may_item_show(look, shop, key, value, write_count)
                         : !may_account_show(look, shop, key, value))
        sim_violate(sim_world, SIM_CONSISTENCY, SIM_KEYS_MAX,
                    "%s that began at %llu shows %lld for %.*s of shop %u", look->way,
                    (unsigned long long)look->asked, (long long)value, (int)name.len,
                    (const char *)name.data, shop);
}

bool shop_was_changed(uint32_t shop, uint32_t key, uint64_t after, uint64_t before)
{
    for (const struct write *w = writes; w < writes + write_count; w++)
        if (w->state == DONE && w->called > after && w->returned < before &&
            (adds_to(w, shop, key) || (writes_item(w, shop, key) && w->type == QUO_REQUEST_PUT)))
            return true;
    return false;
}

uint64_t shop_written_at(int64_t value)
{
    const bool is_done = value > 0 && value <= write_count && writes[value - 1].state == DONE;

    return is_done ? writes[value - 1].returned + 1 : 0;
}

uint32_t shop_orders_done(void)
{
    uint32_t count = 0;

    for (const struct write *w = writes; w < writes + write_count; w++)
        count += w->is_order && w->state == DONE;
    return count;
}

/* ---- answers ---- */

static void note_features(const struct write *w)
{
    const bool has[] = {[SIM_CONVOYS] = w->is_order,
                        [SIM_SPANNING] = w->is_order && w->account_shop != w->shop,
                        [SIM_LOCKS] = w->is_lock,
                        [SIM_PERIODS] = quo_period_has_any_bound(w->period),
                        [SIM_PREFIXES] = w->is_by_prefix};

    for (uint32_t i = 0; i < QUO_COUNT(has); i++)
        sim_feature_used((enum sim_feature)i, w->shop, has[i] ? w->items : 0);
}

static void end_write(struct write *w, enum state state)
{
    w->state = state;
    w->returned = sim_stamp(sim_world);
    w->returned_ms = shop_true_ms(sim_world);
    sim_note(sim_world, "shops: write %lld %s", (long long)value_of(w),
             state == DONE ? "is done" : "has failed");
    if (state == DONE)
        note_features(w);
}

/* Taking a lock reads its item, so a lock that has ended early shows here. */
static void judge_lock(const struct write *w, bool was_free)
{
    const struct shop_look look = {w->called, w->called_ms, true, false, "a lock"};

    if (!may_item_show(&look, w->shop, first_item(w), was_free ? 0 : SHOP_PRESENT,
                       (uint32_t)(w - writes)))
        sim_violate(sim_world, SIM_CONSISTENCY, SIM_KEYS_MAX, "write %lld: a lock %s",
                    (long long)value_of(w), was_free ? "has two owners" : "is refused for nobody");
}

/* A write that has taken effect gets its first answer again, also if its namespace is full. */
static void judge_repetition(const struct write *w, const struct quo_response *response)
{
    if (response->verdict == QUO_VERDICT_DECLINED &&
        (response->change.code < QUO_CHANGE_STORED_COUNT ||
         response->change.code == QUO_CHANGE_IS_NEW))
        sim_violate(sim_world, SIM_CONSISTENCY, SIM_KEYS_MAX,
                    "write %lld was done, and is then refused with code %d", (long long)value_of(w),
                    response->change.code);
}

static void take_outcome(struct write *w, const struct quo_response *response, bool is_done)
{
    const bool is_refused = response->verdict == QUO_VERDICT_DECLINED &&
                            response->change.code < QUO_CHANGE_STORED_COUNT;

    w->call.proxy = NULL;
    if (w->state == DONE) {
        if (!is_done)
            judge_repetition(w, response);
        return;
    }
    if (response->verdict == QUO_VERDICT_DECLINED && response->change.code == QUO_CHANGE_IS_NEW)
        sim_feature_used(SIM_QUOTAS, w->shop, w->items);
    w->may_be_applied |= !is_done && !is_refused && response->outcome != QUO_NOT_APPLIED;
    if (w->is_lock && (is_done || (is_refused && response->change.code == QUO_CHANGE_CONDITION)))
        judge_lock(w, is_done);
    if (is_done && w->is_overdrawn)
        sim_violate(sim_world, SIM_CONSISTENCY, SIM_KEYS_MAX, "an account has passed its limit");
    if (is_done || is_refused || !w->may_be_applied)
        end_write(w, is_done ? DONE : FAILED);
    shop_read_soon(w->shop, first_item(w));
    if (w->is_order)
        shop_read_soon(w->account_shop, w->account);
}

static void on_written(void *context, const struct quo_response *response)
{
    struct write *w = context;

    take_outcome(w, response, response->verdict == QUO_VERDICT_WRITTEN);
    if (response->verdict == QUO_VERDICT_WRITTEN)
        shop_session_learn(w->shop, first_item(w), response, value_of(w));
}

static void on_ordered(void *context, const struct quo_atomic_answer *answer)
{
    struct write *w = context;
    struct quo_response response = *answer->responses[answer->line];
    const uint64_t placement = quo_service_get_placement(w->call.proxy->service);

    if (answer->ending > QUO_ATOMIC_UNDONE)
        response.outcome = QUO_UNKNOWN;
    take_outcome(w, &response, answer->ending <= QUO_ATOMIC_LATE);
    if (answer->ending == QUO_ATOMIC_WRITTEN)
        shop_session_order(w->shop, first_item(w), answer->responses[w->first_line], value_of(w),
                           placement);
}

/* A deletion that fails may have deleted some keys. */
static void on_deleted(void *context, const struct quo_deletion_answer *answer)
{
    const struct quo_response unknown = {.verdict = QUO_VERDICT_TIMEOUT, .outcome = QUO_UNKNOWN};

    take_outcome(context, &unknown,
                 answer->response->verdict == QUO_VERDICT_WRITTEN && !answer->more);
}

/* ---- requests ---- */

static struct quo_opid id_of(uint64_t number)
{
    return quo_opid_of_key(quo_slice(&number, sizeof number));
}

static enum quo_status submit_order(struct write *w, const struct quo_request *item)
{
    struct quo_request lines[3];
    struct quo_atomic_request order = {
        lines, 3, SHOP_TIMEOUT_MS, false, id_of((uint64_t)value_of(w)), (uint64_t)value_of(w) << 8};
    const struct quo_namespace *ns =
        quo_map_namespace_by_id(w->call.proxy->map, w->account_shop == SHOP_WIDE ? SIM_WIDE_ID : 1);
    const bool is_full = shop_seems_full(sim_world, w->tries > 1);
    struct quo_job *job;

    lines[w->first_line] = *item;
    for (uint32_t i = 0; i < 2; i++) {
        struct quo_request *line = &lines[(w->first_line + 1 + i) % 3];
        *line = (struct quo_request){
            .type = QUO_REQUEST_ADD,
            .ns = ns,
            .key = shop_key(w->account + i),
            .consistency = quo_strong_consistency(ns, SHOP_TIMEOUT_MS),
            .write = {.by = 1, .has_max = w->is_overdrawn && i == 0, .only_replays = is_full}};
    }
    quo_opid_make_atomic(&order.opid);
    return quo_service_write_atomic(w->call.proxy->service, &order, on_ordered, w, &job);
}

static enum quo_status submit_write(struct write *w, const struct quo_namespace *ns)
{
    char value[24];
    struct quo_request item = {
        .type = w->type,
        .ns = ns,
        .key = shop_key(first_item(w)),
        .consistency = quo_strong_consistency(ns, SHOP_TIMEOUT_MS),
        .write = {.condition = w->is_lock ? QUO_CONDITION_ABSENT : QUO_CONDITION_NONE,
                  .ttl_ms = w->ttl_ms}};
    struct quo_job *job;
    quo_ticket ticket;

    snprintf(value, sizeof value, "%lld", (long long)value_of(w));
    if (w->type == QUO_REQUEST_PUT) {
        item.write.value = quo_slice_of(value);
        item.write.only_replays = shop_seems_full(sim_world, w->tries > 1);
    }
    if (w->is_order)
        return submit_order(w, &item);
    item.consistency.period = w->period;
    if (w->is_by_prefix) {
        const struct quo_deletion_request deletion = {
            .ns = ns, .name = quo_slice(item.key.data, 4), .consistency = item.consistency};
        return quo_service_delete_records(w->call.proxy->service, &deletion, on_deleted, w, &job);
    }
    item.write.has_opid = true;
    item.write.opid = id_of((uint64_t)value_of(w));
    return quo_service_submit(w->call.proxy->service, &item, on_written, w, &ticket);
}

static void send_write(struct write *w)
{
    const struct quo_namespace *ns = shop_begin_call(&w->call, w->shop);
    struct sim_process *proxy = w->call.proxy;

    w->tries++;
    if ((ns == NULL || !shop_send_call(&w->call, proxy, submit_write(w, ns))) &&
        !w->may_be_applied && w->state == OPEN)
        end_write(w, FAILED);
}

static bool are_items_free(const struct write *of)
{
    for (const struct write *w = writes; w < of; w++)
        if (w->state == OPEN && !w->is_settled && w->shop == of->shop && (w->items & of->items))
            return false;
    return true;
}

static bool draws_feature(struct sim *sim, enum sim_feature feature, uint32_t permille)
{
    return sim_has_feature(sim, feature) && sim_chance(&sim->rng, permille);
}

void shop_write_some(struct sim *sim, uint32_t shop)
{
    struct sim_rng *rng = &sim->rng;
    struct write *w = &writes[write_count];
    const uint32_t item = (uint32_t)sim_below(rng, SHOP_ITEMS);

    if (write_count == WRITES_MAX)
        return;
    *w = (struct write){.shop = shop, .called = sim_stamp(sim), .called_ms = shop_true_ms(sim)};
    w->is_by_prefix = draws_feature(sim, SIM_PREFIXES, 120);
    w->items =
        w->is_by_prefix ? ((1u << SHOP_GROUP) - 1) << (item - item % SHOP_GROUP) : 1u << item;
    w->type = w->is_by_prefix || sim_chance(rng, 300) ? QUO_REQUEST_DELETE : QUO_REQUEST_PUT;
    w->is_lock = w->type == QUO_REQUEST_PUT && draws_feature(sim, SIM_LOCKS, 400);
    w->ttl_ms = !w->is_lock ? 0 : sim_chance(rng, 500) ? 100 : 3000;
    w->is_order = !w->is_by_prefix && draws_feature(sim, SIM_CONVOYS, 750);
    w->is_overdrawn = w->is_order && sim_chance(rng, 150);
    w->account_shop = draws_feature(sim, SIM_SPANNING, 500) ? SHOPS - 1 - shop : shop;
    w->account = SHOP_ITEMS + 2 * (uint32_t)sim_chance(rng, 300);
    w->first_line = (uint32_t)sim_below(rng, 3);
    w->is_repeated = !w->is_by_prefix && draws_feature(sim, SIM_QUOTAS, 300);
    if (!w->is_order && draws_feature(sim, SIM_PERIODS, 500)) {
        const uint64_t ms = w->called_ms + sim_below(rng, sim_chance(rng, 700) ? 100 : 4500);
        *(sim_chance(rng, 500) ? &w->period.not_before_ms : &w->period.not_after_ms) = ms;
    }
    if (!are_items_free(w))
        return;
    write_count++;
    sim_note(sim, "shops: write %u: %s of items %x in shop %u, ttl %u%s%s", write_count,
             w->type == QUO_REQUEST_PUT ? "put" : "delete", w->items, shop, w->ttl_ms,
             w->is_order ? ", an order" : "", w->is_overdrawn ? " that overdraws" : "");
    send_write(w);
}

bool shop_writes_go_on(struct sim *sim)
{
    bool is_busy = false;

    for (struct write *w = writes; w < writes + write_count && !sim_failed(sim); w++) {
        if (w->state == DONE && w->is_repeated && w->tries < TRIES_MAX) {
            w->is_repeated = false;
            send_write(w);
        }
        is_busy |= w->state == DONE && shop_awaits(&w->call);
        if (w->state != OPEN || w->is_settled)
            continue;
        w->may_be_applied |= w->call.proxy != NULL && !shop_awaits(&w->call);
        /* A deletion has no Idempotency-Key, so an earlier attempt could outlast a later one. */
        if (w->call.proxy == NULL && w->tries < TRIES_MAX && !w->is_by_prefix)
            send_write(w);
        is_busy |= w->call.proxy != NULL;
    }
    return is_busy;
}

void shop_writes_give_up(void)
{
    for (struct write *w = writes; w < writes + write_count; w++)
        w->tries = TRIES_MAX;
}

/* ---- touching ---- */

static void on_touched(void *context, const struct quo_response *response)
{
    const struct quo_record *record = &response->record;

    (void)context;
    sim_note(sim_world, "shops: a touch ends with verdict %d, code %d, %s", response->verdict,
             response->change.code, quo_status_text(response->refusal));
    touch.is_answered = true;
    touch.is_done =
        response->verdict == QUO_VERDICT_DECLINED && response->change.code == QUO_CHANGE_CONDITION;
    touch.value = 0;
    (void)sim_number_of(record->value, &touch.value);
}

/* The item tells what became of a put, unless its value may have expired. */
static void settle_writes(uint32_t shop, uint32_t key)
{
    for (struct write *w = writes; w < writes + write_count; w++) {
        if (w->state != OPEN || w->is_settled || !writes_item(w, shop, key))
            continue;
        if (touch.value == value_of(w) || (w->type == QUO_REQUEST_PUT && w->ttl_ms == 0))
            end_write(w, touch.value == value_of(w) ? DONE : FAILED);
        else
            w->is_settled = w->items >> key == 1;
    }
}

bool shop_touch(struct sim *sim, uint32_t shop, uint32_t key, bool is_final)
{
    const struct shop_look look = {sim_stamp(sim), shop_true_ms(sim), true, false, "a write"};
    const struct quo_namespace *ns = shop_begin_call(&touch.call, shop);
    struct sim_process *proxy = touch.call.proxy;
    quo_ticket ticket;

    if (ns == NULL)
        return false;
    const struct quo_request request = {.type = QUO_REQUEST_DELETE,
                                        .ns = ns,
                                        .key = shop_key(key),
                                        .consistency = quo_strong_consistency(ns, SHOP_TIMEOUT_MS),
                                        .write = {.condition = QUO_CONDITION_TAGS,
                                                  .has_opid = true,
                                                  .opid = id_of(WRITES_MAX + ++touch.count)}};
    touch.is_answered = touch.is_done = false;
    if (shop_send_call(&touch.call, proxy,
                       quo_service_submit(proxy->service, &request, on_touched, NULL, &ticket)) &&
        !sim_await(sim, &touch.is_answered, 2 * SHOP_TIMEOUT_MS * SIM_MS))
        sim_violate(sim, SIM_LIVENESS, SIM_KEYS_MAX, "a write to a shop is never answered");
    if (touch.is_done)
        shop_judge(&look, shop, key, touch.value);
    if (touch.is_done && is_final)
        settle_writes(shop, key);
    return touch.is_done;
}
