/* Every way of reading a shop. Each must show what was answered before it began. */
#include "proxy/change_feed/changes.h"
#include "proxy/http/common/session.h"
#include "proxy/listing/names.h"
#include "proxy/service/intents/decided.h"
#include "proxy/service/snapshots/snapshots.h"
#include "tests/sim/shops/shops.h"

#define READS_MAX 12u
#define WANTED_MAX 8u
#define VALUE_MAX 20000u
#define WAIT_MS 50u

struct read {
    struct shop_call call;
    struct shop_look look;
    enum sim_feature way;
    uint32_t shop, key;
    uint32_t steps_left; /* It needs so many more requests. */
    bool is_done;
    struct quo_version snapshot;
    uint32_t news; /* A wait has looked so often. */
};

struct session {
    struct quo_token token;
    uint64_t seen; /* It has seen all writes that were answered before this stamp. */
};

/* A follower knows only the keys that have changed since its position began. */
struct follower {
    bool has_position;
    struct quo_position position;
    uint64_t begun; /* a stamp */
    uint32_t named;
    int64_t copy[SHOP_KEYS];
};

static struct {
    struct read reads[READS_MAX];
    struct {
        uint32_t shop, key;
    } wanted[WANTED_MAX];
    uint32_t wanted_count;
    struct session sessions[SHOPS][SHOP_KEYS];
    struct follower followers[SHOPS];
} readers;

void shop_reads_reset(void)
{
    memset(&readers, 0, sizeof readers);
}

static int64_t value_of(struct quo_slice text)
{
    int64_t value = 0;

    if (!sim_number_of(text, &value) || value <= 0)
        sim_violate(sim_world, SIM_CONSISTENCY, SIM_KEYS_MAX, "a shop shows what nobody wrote");
    return value;
}

static int64_t value_of_record(struct quo_slice bytes)
{
    struct quo_record record;

    return bytes.len > 0 && quo_record_decode(bytes, &record) == QUO_OK ? value_of(record.value)
                                                                        : SHOP_PRESENT;
}

static void judge_keys(struct read *r, uint32_t keys, const int64_t values[SHOP_KEYS])
{
    for (uint32_t key = 0; key < SHOP_KEYS; key++)
        if ((keys >> key & 1) != 0)
            shop_judge(&r->look, r->shop, key, values[key]);
    sim_feature_used(r->way, r->shop, keys);
    r->is_done = true;
}

/* ---- answers ---- */

void shop_session_learn(uint32_t shop, uint32_t key, const struct quo_response *response,
                        int64_t value)
{
    struct session *session = &readers.sessions[shop][key];

    quo_session_record_response(&session->token, quo_token_key(1, shop_key(key)), response);
    if (key < SHOP_ITEMS)
        session->seen = QUO_MAX(session->seen, shop_written_at(value));
}

void shop_session_order(uint32_t shop, uint32_t key, const struct quo_response *line, int64_t value,
                        uint64_t placement)
{
    struct session *session = &readers.sessions[shop][key];

    quo_session_record_batch_line(&session->token, line, placement);
    session->seen = QUO_MAX(session->seen, shop_written_at(value));
}

static void on_read(void *context, const struct quo_response *response)
{
    struct read *r = context;
    int64_t values[SHOP_KEYS] = {0};

    r->call.proxy = NULL;
    if (response->verdict == QUO_VERDICT_FOUND)
        values[r->key] = value_of(response->record.value);
    else if (response->verdict != QUO_VERDICT_ABSENT)
        return;
    judge_keys(r, 1u << r->key, values);
    if (r->way != SIM_WAITS)
        shop_session_learn(r->shop, r->key, response, values[r->key]);
}

static void on_listed(void *context, const struct quo_list_answer *list)
{
    struct read *r = context;
    int64_t values[SHOP_KEYS + 1] = {0};

    r->call.proxy = NULL;
    if (list->verdict != QUO_VERDICT_FOUND || list->more)
        return;
    for (uint32_t i = 0; i < list->count; i++)
        values[shop_key_named(list->keys[i].key)] = value_of_record(list->keys[i].record);
    judge_keys(r, SHOP_ALL_KEYS, values);
    for (uint32_t key = SHOP_ITEMS; key < SHOP_KEYS && r->way == SIM_SNAPSHOTS; key += 2)
        if (values[key] != values[key + 1])
            sim_violate(sim_world, SIM_CONSISTENCY, SIM_KEYS_MAX,
                        "a snapshot of shop %u shows half an order", r->shop);
}

/* A wait takes its second look for news, so that both its first and a later read are judged. */
static bool is_key_news(void *context, const struct quo_response *response)
{
    struct read *r = context;

    (void)response;
    return r->news++ > 0;
}

static bool is_list_news(void *context, const struct quo_list_answer *list)
{
    (void)list;
    return is_key_news(context, NULL);
}

static void on_snapshot(void *context, const struct quo_snapshot_answer *answer)
{
    struct read *r = context;

    r->call.proxy = NULL;
    sim_note(sim_world, "shops: snapshot: %s", quo_status_text(answer->status));
    if (r->steps_left == 2 && answer->status == QUO_OK)
        r->snapshot = answer->items[0].id;
    else
        r->steps_left = 0;
    /* The snapshots of dead proxies may take all places for minutes. */
    r->is_done |= answer->status == QUO_TOO_LARGE;
}

/* After a complete page the copy has every write that was answered when the page was requested. A
 * key that was never named must be as it was when the position began. */
static void judge_copy(struct read *r, const struct follower *f)
{
    judge_keys(r, f->named, f->copy);
    for (uint32_t key = 0; key < SHOP_KEYS; key++)
        if ((f->named >> key & 1) == 0 && shop_was_changed(r->shop, key, f->begun, r->look.asked))
            sim_violate(sim_world, SIM_CONSISTENCY, SIM_KEYS_MAX,
                        "a follower of shop %u never hears of key %u", r->shop, key);
}

static void on_changes(void *context, const struct quo_changes_answer *page)
{
    struct read *r = context;
    struct follower *f = &readers.followers[r->shop];

    r->call.proxy = NULL;
    f->has_position &= page->refusal != QUO_TOO_OLD;
    if (page->verdict != QUO_VERDICT_FOUND)
        return;
    if (!f->has_position)
        *f = (struct follower){.has_position = true, .begun = sim_stamp(sim_world)};
    f->position = *page->position;
    for (const struct quo_changed *item = page->items; item < page->items + page->count; item++) {
        const uint32_t key = shop_key_named(item->name);
        QUO_REQUIRE(key < SHOP_KEYS);
        f->named |= 1u << key;
        f->copy[key] = item->is_deleted ? 0 : value_of_record(item->record);
    }
    if (page->is_complete)
        judge_copy(r, f);
}

/* ---- requests ---- */

static struct quo_consistency quorum_of(const struct quo_namespace *ns, enum quo_level level)
{
    const struct quo_ask ask = quo_ask_of_level(level, SHOP_TIMEOUT_MS);
    struct quo_consistency want;
    char why[256];
    const enum quo_status status = quo_consistency_resolve(ns, &ask, false, &want, why, sizeof why);

    QUO_REQUIRE(status == QUO_OK);
    return want;
}

static enum quo_status submit_get(struct read *r, const struct quo_namespace *ns)
{
    const struct session *session = &readers.sessions[r->shop][r->key];
    struct quo_service *service = r->call.proxy->service;
    struct quo_request get = {.type = QUO_REQUEST_GET, .ns = ns, .key = shop_key(r->key)};
    quo_ticket ticket;

    r->look.is_strong = r->way != SIM_SESSIONS && sim_chance(&sim_world->rng, 500);
    get.consistency = quorum_of(ns, r->way == SIM_SESSIONS ? QUO_LEVEL_SESSION
                                    : r->look.is_strong    ? QUO_LEVEL_STRONG
                                                           : QUO_LEVEL_QUORUM);
    if (r->way == SIM_WAITS)
        return quo_service_wait_for_key(service, &get, WAIT_MS, is_key_news, on_read, r, &ticket);
    if (r->way == SIM_SESSIONS) {
        quo_session_apply_to_request(&session->token, quo_token_key(1, get.key), &get);
        r->look.asked = session->seen;
    }
    return quo_service_submit(service, &get, on_read, r, &ticket);
}

static enum quo_status submit_list(struct read *r, const struct quo_namespace *ns)
{
    struct quo_service *service = r->call.proxy->service;
    struct quo_list_request list = {
        .ns = ns, .limit = 100, .consistency = quorum_of(ns, QUO_LEVEL_QUORUM)};
    const uint32_t value_max =
        r->way == SIM_SNAPSHOTS || sim_chance(&sim_world->rng, 500) ? VALUE_MAX : 0;
    struct quo_job *job;
    quo_ticket ticket;

    list.consistency.snapshot = r->snapshot;
    if (r->way == SIM_NAMES)
        return quo_service_list_collection_names(service, &list, on_listed, r, &job);
    if (r->way == SIM_WAITS)
        return quo_service_wait_for_list_change(service, &list, value_max, WAIT_MS, is_list_news,
                                                on_listed, r, &ticket);
    const bool is_sorted = r->way == SIM_SORTED || (r->way == SIM_SNAPSHOTS && r->key % 2 == 0);
    return (is_sorted ? quo_service_list_sorted : quo_service_list)(service, &list, value_max,
                                                                    on_listed, r, &job);
}

static enum quo_status submit_step(struct read *r, const struct quo_namespace *ns)
{
    struct quo_service *service = r->call.proxy->service;
    const struct follower *f = &readers.followers[r->shop];
    const struct quo_changes_request changes = {.ns = ns,
                                                .mode = f->has_position ? QUO_CHANGES_FOLLOW
                                                                        : QUO_CHANGES_NOW,
                                                .since = &f->position,
                                                .limit = 100,
                                                .timeout_ms = SHOP_TIMEOUT_MS,
                                                .wants_values = true};
    const struct quo_snapshot_request step = {
        r->steps_left == 2 ? QUO_SNAPSHOT_PAUSE : QUO_SNAPSHOT_END, r->snapshot,
        quo_quorums_of_namespace(ns), SHOP_TIMEOUT_MS, 0};
    struct quo_job *job;

    if (r->way == SIM_CHANGES)
        return quo_service_list_changes(service, &changes, on_changes, r, &job);
    if (r->way == SIM_SNAPSHOTS && r->steps_left != 1)
        return quo_service_submit_snapshot_request(service, &step, on_snapshot, r, &job);
    const bool is_of_key =
        r->way <= SIM_SESSIONS || (r->way == SIM_WAITS && sim_chance(&sim_world->rng, 500));
    return (is_of_key ? submit_get : submit_list)(r, ns);
}

/* Returns whether the read is still under way. */
static bool advance_read(struct read *r)
{
    while (!shop_awaits(&r->call) && r->steps_left > 0) {
        const struct quo_namespace *ns = shop_begin_call(&r->call, r->shop);
        struct sim_process *proxy = r->call.proxy;

        r->steps_left--;
        if (r->steps_left == 1 && quo_version_is_none(r->snapshot))
            r->steps_left = 0;
        else if (ns != NULL && shop_send_call(&r->call, proxy, submit_step(r, ns)))
            continue;
        r->call.proxy = NULL;
    }
    return r->call.proxy != NULL;
}

static bool is_idle(struct read *r)
{
    return !shop_awaits(&r->call) && r->steps_left == 0;
}

/* Returns NULL if there is no room, or if the shop's follower is busy. */
static struct read *begin_read(struct sim *sim, enum sim_feature way, uint32_t shop, uint32_t key)
{
    static const char *const ways[] = {"a read",     "a session",          "a sorted listing",
                                       "a listing",  "a listing of names", "a wait",
                                       "a snapshot", "a follower"};
    struct read *r = NULL;

    for (struct read *at = readers.reads; at < readers.reads + READS_MAX; at++) {
        if (is_idle(at))
            r = at;
        else if (way == SIM_CHANGES && at->way == way && at->shop == shop)
            return NULL;
    }
    if (r == NULL)
        return NULL;
    *r = (struct read){.look = {sim_stamp(sim), shop_true_ms(sim), false, way == SIM_CHANGES,
                                ways[way - SIM_READS]},
                       .way = way,
                       .shop = shop,
                       .key = key,
                       .steps_left = way == SIM_SNAPSHOTS ? 3 : 1};
    sim_note(sim, "shops: %s of key %u in shop %u begins at %llu", r->look.way, key, shop,
             (unsigned long long)r->look.asked);
    advance_read(r);
    return r;
}

void shop_read_soon(uint32_t shop, uint32_t key)
{
    if (readers.wanted_count == WANTED_MAX)
        return;
    readers.wanted[readers.wanted_count].shop = shop;
    readers.wanted[readers.wanted_count++].key = key;
}

bool shop_reads_go_on(struct sim *sim)
{
    bool is_busy = false;

    while (readers.wanted_count > 0) {
        const uint32_t at = --readers.wanted_count;
        enum sim_feature way;
        do
            way = (enum sim_feature)sim_between(&sim->rng, SIM_READS, SIM_CHANGES);
        while (!sim_has_feature(sim, way));
        begin_read(sim, way, readers.wanted[at].shop, readers.wanted[at].key);
    }
    for (struct read *r = readers.reads; r < readers.reads + READS_MAX; r++)
        is_busy |= advance_read(r);
    return is_busy;
}

bool shop_read_now(struct sim *sim, enum sim_feature way, uint32_t shop, uint32_t key)
{
    const uint64_t until = sim->now + 10 * SHOP_TIMEOUT_MS * SIM_MS;
    struct read *r = begin_read(sim, way, shop, key);

    while (r != NULL && advance_read(r) && !sim_failed(sim))
        if (!sim_advance_one(sim, until))
            sim_violate(sim, SIM_LIVENESS, SIM_KEYS_MAX, "%s is never answered", r->look.way);
    return r != NULL && r->is_done;
}
