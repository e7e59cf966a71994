/* Two clients of the feed of changes, each with one request at a time, through any proxy: a
 * follower that keeps a copy of the keys, and a chain of backups, which has to equal each of its
 * snapshots. followed.c judges the follower's pages. */
#include "proxy/collections/set.h"
#include "proxy/collections/sum.h"
#include "proxy/collections/timeline.h"
#include "proxy/listing/list.h"
#include "proxy/service/intents/decided.h"
#include "proxy/service/snapshots/snapshots.h"
#include "tests/sim/changes/followed.h"

#define THINGS_MAX 768u
#define NAME_MAX_BYTES 16u
#define STEPS_MAX 400u /* of each client, until all is healed */
#define TRIES_MAX 4u   /* of a step that needs a snapshot */
#define WATCH_US (100 * SIM_MS)
#define FROZEN_MS                                                                                  \
    6000u /* by which a proxy that stands still may put off the last read of a wait                \
           */
#define ROUNDING_US (4 * SIM_MS) /* Nodes reckon ages in whole milliseconds. */
#define QUIET_PAGES 3u
#define DEMAND_US (60 * SIM_S)
#define DEMAND_TIMEOUT_MS 2000u

enum step {
    STEP_BEGIN,
    STEP_SETTLE,
    STEP_GET, /* The follower reads each key strongly. */
    STEP_FOLLOW,
    STEP_SNAPSHOT,
    STEP_TAIL,
    STEP_KEYS, /* This and the next three read the snapshot. */
    STEP_TIMELINE,
    STEP_COUNTER,
    STEP_SET,
    STEP_END,
    STEP_DONE,
};

/* A key, an entry, an element or a counter. */
struct thing {
    struct quo_changed item;
    uint8_t name[NAME_MAX_BYTES], element[NAME_MAX_BYTES];
};

struct client {
    bool is_chain;
    enum step step;
    uint32_t steps, tries, key;
    uint64_t turn;                   /* Only the event with this number sends a request. */
    const struct sim_process *proxy; /* that has the request; NULL between two requests */
    uint32_t proxy_life;
    bool is_last; /* All is healed, and this is the last comparison. */
    uint32_t quiet_pages;
    bool has_position, has_tail;
    struct quo_position saved, position, tail_position;
    struct sim_position_origin origin;
    struct quo_version snapshot;
    /* By thing. A value is a hash of what a read shows, and 0 if it shows nothing. */
    uint64_t copy[THINGS_MAX], read[THINGS_MAX];
    bool is_named[THINGS_MAX], is_in_tail[THINGS_MAX], was_in_tail[THINGS_MAX];
};

static struct client clients[2];
static struct thing things[THINGS_MAX];
static uint32_t thing_count;
static bool is_demanded, has_all_disks; /* All is healed; and no disk is lost for good. */

static uint32_t find_thing(const struct quo_changed *item)
{
    for (uint32_t i = 0; i < thing_count; i++)
        if (quo_changed_is_same_item(&things[i].item, item))
            return i;
    QUO_REQUIRE(thing_count < THINGS_MAX && item->name.len <= NAME_MAX_BYTES &&
                item->element.len <= NAME_MAX_BYTES);
    struct thing *thing = &things[thing_count];
    thing->item = (struct quo_changed){.collection = item->collection,
                                       .name = quo_slice_copy(thing->name, item->name),
                                       .element = quo_slice_copy(thing->element, item->element),
                                       .entry = item->entry};
    return thing_count++;
}

static uint64_t hash_value(struct quo_slice value)
{
    uint64_t hash = 1;
    for (size_t i = 0; i < QUO_MIN(value.len, (size_t)32); i++)
        hash = hash * 1099511628211u + value.data[i];
    return hash | UINT64_C(1) << 63;
}

static uint64_t hash_record(struct quo_slice bytes)
{
    struct quo_record record;
    QUO_REQUIRE(quo_record_decode(bytes, &record) == QUO_OK);
    return hash_value(record.value);
}

static uint32_t count_keys(const struct sim *sim)
{
    return SIM_KEY_FORBIDDEN + sim->swarm.accounts;
}

static struct quo_slice key_at(uint32_t key)
{
    return key < SIM_KEY_FORBIDDEN ? sim_key(key) : sim_account(key - SIM_KEY_FORBIDDEN);
}

static struct quo_slice name_collection(enum step step)
{
    return quo_slice_of(step == STEP_TIMELINE ? "timeline" : step == STEP_SET ? "set" : "counter");
}

/* ---- from one step to the next ---- */

static bool may_step(const struct sim *sim, const struct client *client)
{
    return client->step != STEP_DONE &&
           (is_demanded || (!sim->healing && client->steps < STEPS_MAX));
}

static void plan_step(struct client *client, enum step step, uint64_t pause_us)
{
    struct sim *sim = sim_world;
    client->tries = step == client->step ? client->tries : 0;
    client->step = step;
    client->proxy = NULL;
    sim_at(sim, sim->now + 1 + sim_below(&sim->rng, pause_us + 1), SIM_EVENT_FOLLOWER, NULL,
           ++client->turn << 1 | client->is_chain, NULL);
}

/* Now and then a client is away for long. */
static uint64_t choose_pause_us(struct sim *sim)
{
    return is_demanded ? 20 * SIM_MS
                       : (sim_chance(&sim->rng, 50) ? 20 : 1) * (uint64_t)sim->swarm.follow_us;
}

static void restart_client(struct client *client)
{
    client->has_position = false;
    client->is_last = false;
    plan_step(client, STEP_BEGIN, choose_pause_us(sim_world));
}

static void start_increment(struct client *client)
{
    client->position = client->saved;
    memset(client->is_named, 0, sizeof client->is_named);
    plan_step(client, client->has_position ? STEP_FOLLOW : STEP_BEGIN, choose_pause_us(sim_world));
}

static void retry_step(struct client *client)
{
    if (client->step >= STEP_TAIL && ++client->tries > TRIES_MAX)
        start_increment(client);
    else
        plan_step(client, client->step, is_demanded ? 200 * SIM_MS : choose_pause_us(sim_world));
}

static void compare_copy(const struct client *client, const char *what)
{
    for (uint32_t i = 0; i < thing_count; i++) {
        const struct quo_changed *item = &things[i].item;
        if (client->copy[i] == client->read[i] || sim_followed_is_late(item))
            continue;
        sim_violate(sim_world, SIM_CONSISTENCY, SIM_KEYS_MAX,
                    "%s: \"%.*s\" %.*s (entry %llx) is %llx, and should be %llx", what,
                    (int)item->name.len, (const char *)item->name.data, (int)item->element.len,
                    (const char *)things[i].element, (unsigned long long)item->entry.version.hlc,
                    (unsigned long long)client->copy[i], (unsigned long long)client->read[i]);
    }
}

/* ---- the follower ---- */

static void on_got(void *context, const struct quo_response *response)
{
    struct client *client = context;
    if (response->verdict != QUO_VERDICT_FOUND && response->verdict != QUO_VERDICT_ABSENT) {
        retry_step(client);
        return;
    }
    (client->is_last
         ? client->read
         : client->copy)[find_thing(&(struct quo_changed){.name = key_at(client->key)})] =
        response->verdict == QUO_VERDICT_FOUND ? hash_value(response->record.value) : 0;
    client->quiet_pages = 0;
    plan_step(client, ++client->key < count_keys(sim_world) ? STEP_GET : STEP_FOLLOW, 0);
}

/* At the end it reads every key once more, and follows until nothing comes. */
static void take_followed(struct client *client, const struct quo_changes_answer *page)
{
    struct sim *sim = sim_world;
    sim_followed_judge(sim, page);
    for (const struct quo_changed *item = page->items; item < page->items + page->count; item++)
        if (item->collection == QUO_COLLECTION_NONE)
            client->copy[find_thing(item)] = item->is_deleted ? 0 : hash_record(item->record);
    /* Sometimes it dies before it has saved the position. */
    if (is_demanded || !sim_chance(&sim->rng, 50))
        client->position = *page->position;
    client->quiet_pages = page->is_complete && page->count == 0 ? client->quiet_pages + 1 : 0;
    if (!is_demanded || client->quiet_pages < QUIET_PAGES) {
        plan_step(client, STEP_FOLLOW, page->is_complete ? choose_pause_us(sim) : 0);
    } else if (!client->is_last) {
        client->is_last = true;
        client->key = 0;
        plan_step(client, STEP_GET, 0);
    } else {
        compare_copy(client, "the follower's copy differs from strong reads");
        client->step = STEP_DONE;
    }
}

/* ---- the chain ---- */

static void take_named(struct client *client, const struct quo_changes_answer *page)
{
    const bool is_tail = client->step == STEP_TAIL;
    for (uint32_t i = 0; i < page->count; i++)
        (is_tail ? client->is_in_tail : client->is_named)[find_thing(&page->items[i])] = true;
    *(is_tail ? &client->tail_position : &client->position) = *page->position;
    /* A snapshot does not change, so the chain asks once more to see that its tail has ended. */
    if (is_tail && client->has_tail && page->count > 0)
        sim_violate(sim_world, SIM_CONSISTENCY, SIM_KEYS_MAX, "a complete tail goes on");
    const bool has_ended = page->is_complete && (!is_tail || client->has_tail);
    client->has_tail |= is_tail && page->is_complete;
    if (has_ended)
        plan_step(client, is_tail ? STEP_KEYS : STEP_SNAPSHOT,
                  is_tail || is_demanded ? 0 : sim_world->swarm.follow_us);
    else
        plan_step(client, client->step, 0);
}

static void on_snapshot(void *context, const struct quo_snapshot_answer *answer)
{
    struct client *client = context;
    /* Snapshots that dead proxies have left may take all places for minutes. */
    if (answer->status == QUO_TOO_LARGE && is_demanded) {
        client->step = STEP_DONE;
    } else if (answer->status != QUO_OK) {
        retry_step(client);
    } else {
        client->snapshot = answer->items[0].id;
        client->tail_position = client->position;
        client->has_tail = false;
        client->is_last = is_demanded && client->has_position;
        memset(client->is_in_tail, 0, sizeof client->is_in_tail);
        memset(client->read, 0, sizeof client->read);
        plan_step(client, STEP_TAIL, 0);
    }
}

static void finish_backup(struct client *client)
{
    for (uint32_t i = 0; i < thing_count; i++)
        if (!client->has_position || client->is_named[i] || client->is_in_tail[i] ||
            client->was_in_tail[i])
            client->copy[i] = client->read[i];
    sim_note(sim_world, "chain: %s", client->has_position ? "an increment" : "a full backup");
    compare_copy(client, "a chain differs from its snapshot");
    memcpy(client->was_in_tail, client->is_in_tail, sizeof client->was_in_tail);
    client->saved = client->position;
    client->has_position = true;
    plan_step(client, STEP_END, 0);
}

static void end_read(struct client *client, bool is_whole)
{
    if (!is_whole)
        retry_step(client);
    else if (client->step == STEP_SET || sim_world->swarm.collection_ops == 0)
        finish_backup(client);
    else
        plan_step(client, (enum step)(client->step + 1), 0);
}

static void on_keys(void *context, const struct quo_list_answer *list)
{
    struct client *client = context;
    const bool is_whole = list->verdict == QUO_VERDICT_FOUND && !list->more;
    for (uint32_t i = 0; is_whole && i < list->count; i++)
        client->read[find_thing(&(struct quo_changed){.name = list->keys[i].key})] =
            hash_record(list->keys[i].record);
    end_read(client, is_whole);
}

static void on_timeline(void *context, const struct quo_page_answer *page)
{
    struct client *client = context;
    const bool is_whole = page->verdict == QUO_VERDICT_FOUND && quo_version_is_none(page->before);
    for (uint32_t i = 0; is_whole && i < page->count; i++)
        client->read[find_thing(&(struct quo_changed){.collection = QUO_COLLECTION_TIMELINE,
                                                      .name = name_collection(STEP_TIMELINE),
                                                      .entry = page->entries[i].id})] =
            hash_record(page->entries[i].record);
    end_read(client, is_whole);
}

static void on_counter(void *context, const struct quo_sum_answer *answer)
{
    struct client *client = context;
    const enum quo_verdict verdict = answer->response->verdict;
    int64_t sum = 0;
    if (verdict == QUO_VERDICT_FOUND && quo_slot_sum_value(&answer->sum, &sum))
        client->read[find_thing(&(struct quo_changed){.collection = QUO_COLLECTION_COUNTER,
                                                      .name = name_collection(STEP_COUNTER)})] =
            (uint64_t)sum;
    end_read(client, verdict == QUO_VERDICT_FOUND || verdict == QUO_VERDICT_ABSENT);
}

static void on_set(void *context, const struct quo_set_list *list)
{
    struct client *client = context;
    const bool is_whole = list->verdict == QUO_VERDICT_FOUND && list->after.len == 0;
    const uint8_t *at = list->elements.data;
    for (uint32_t i = 0; is_whole && i < list->count; i++, at += 2 + quo_get_u16(at))
        client->read[find_thing(
            &(struct quo_changed){.collection = QUO_COLLECTION_SET,
                                  .name = name_collection(STEP_SET),
                                  .element = quo_slice(at + 2, quo_get_u16(at))})] = 1;
    end_read(client, is_whole);
}

static void on_ended(void *context, const struct quo_snapshot_answer *answer)
{
    struct client *client = context;
    (void)answer;
    client->has_position &= is_demanded || !sim_chance(&sim_world->rng, 100);
    if (client->is_last)
        client->step = STEP_DONE;
    else
        start_increment(client);
}

/* ---- pages ---- */

static bool has_left_or_forgotten(const struct sim *sim, uint32_t epoch, uint32_t node)
{
    bool has_left = false;
    for (uint32_t e = epoch; e < sim->map_count; e++)
        has_left |= sim_map_has_node(sim, e, node) && !sim_map_has_node(sim, e + 1, node);
    return has_left || sim->disks[node].forgot;
}

/* Returns whether plans from this epoch on may have moved a key whose former replicas have all left
 * or lost data. In a growth or beside full disks, just one of them may have had its last write. */
static bool may_former_replicas_be_lost(const struct sim *sim, uint32_t epoch)
{
    const struct sim_swarm *s = &sim->swarm;
    uint32_t lost = 0;
    bool is_one_enough = s->grows;
    for (uint32_t n = 0; n < s->nodes; n++) {
        lost += has_left_or_forgotten(sim, epoch, n);
        is_one_enough |= sim->disks[n].was_full;
    }
    return epoch < sim->map_count && lost >= (is_one_enough ? 1 : s->n);
}

/* A list is interrupted if its node goes back to a copy from the middle of a move. */
static bool may_list_lack_lines(const struct sim *sim, uint32_t node)
{
    const struct sim_disk *disk = &sim->disks[node];
    return disk->is_trimmed || (sim->swarm.move && disk->forgot && disk->copy != NULL);
}

bool sim_followers_are_refills_unlisted(const struct sim *sim)
{
    return sim->seed % 4 == 2;
}

/* One node has to be refilled, and another one to lose its data or to leave. */
static bool may_refill_lack_witnesses(const struct sim *sim, uint32_t epoch)
{
    uint32_t refilled = 0, lost = 0;
    for (uint32_t n = 0; n < sim->swarm.nodes; n++) {
        refilled += sim->disks[n].forgot;
        lost += has_left_or_forgotten(sim, epoch, n);
    }
    return sim_followers_are_refills_unlisted(sim) && refilled > 0 && lost > 1;
}

/* These are the reasons of api/docs/reference/changes.md, "Starting again". Plans that were over
 * when the position was taken are none, and neither are the nodes that had left by then. */
void sim_followers_judge_too_old(struct sim *sim, struct sim_position_origin origin)
{
    const uint64_t grace_us = sim->swarm.grace_ms * SIM_MS;
    uint32_t epoch = origin.epoch;
    while (epoch > 1 && !sim_map_is_at_rest(sim, epoch))
        epoch--;
    bool may_be = may_former_replicas_be_lost(sim, epoch) ||
                  may_refill_lack_witnesses(sim, epoch) ||
                  (grace_us > 0 && sim->now - origin.us + ROUNDING_US > grace_us / 4 * 3);
    for (; epoch <= sim->map_count; epoch++)
        for (uint32_t n = 0; n < sim->swarm.nodes; n++)
            may_be |= sim_map_has_node(sim, epoch, n) && may_list_lack_lines(sim, n);
    if (!may_be)
        sim_violate(sim, SIM_LIVENESS, SIM_KEYS_MAX, "a position is too old without a reason");
}

static void on_page(void *context, const struct quo_changes_answer *page)
{
    struct client *client = context;
    sim_note(sim_world, "%s: step %d: verdict %d (%s), %u items%s",
             client->is_chain ? "chain" : "follower", (int)client->step, (int)page->verdict,
             quo_status_text(page->refusal), page->count, page->is_complete ? ", complete" : "");
    if (page->refusal == QUO_TOO_OLD) {
        sim_followers_judge_too_old(sim_world, client->origin);
        restart_client(client);
    } else if (page->verdict != QUO_VERDICT_FOUND) {
        retry_step(client);
    } else if (client->step >= STEP_FOLLOW) {
        (client->is_chain ? take_named : take_followed)(client, page);
    } else if (client->is_chain) {
        client->position = *page->position;
        plan_step(client, page->is_complete ? STEP_SNAPSHOT : STEP_SETTLE,
                  page->is_complete ? 0 : QUO_MIN(choose_pause_us(sim_world), 10 * SIM_MS));
    } else {
        client->position = *page->position;
        client->key = 0;
        sim_followed_begin();
        plan_step(client, STEP_GET, 0);
    }
}

/* Reads may settle a write, so the judge of deadlines has to know of them. */
static void note_deadline(const struct sim_process *proxy, uint64_t ms)
{
    uint64_t *limits = sim_world->limit[proxy->number];
    for (uint32_t key = 0; key < SIM_KEYS_MAX; key++)
        limits[key] = QUO_MAX(limits[key], sim_world->now + (ms + 2) * SIM_MS);
}

static enum quo_status ask_page(struct sim_process *proxy, struct client *client,
                                const struct quo_namespace *ns, uint32_t timeout_ms)
{
    static const uint32_t limits[] = {1, 3, 100, 100};
    struct sim *sim = sim_world;
    const bool is_tail = client->step == STEP_TAIL;
    const struct quo_changes_request request = {
        .ns = ns,
        .mode = client->step == STEP_SETTLE  ? QUO_CHANGES_SETTLE
                : client->step != STEP_BEGIN ? QUO_CHANGES_FOLLOW
                : client->is_chain           ? QUO_CHANGES_NOW_OF_ALL
                                             : QUO_CHANGES_NOW,
        .since = is_tail ? &client->tail_position : &client->position,
        .snapshot = is_tail ? client->snapshot : QUO_VERSION_NONE,
        .limit = limits[sim_below(&sim->rng, QUO_COUNT(limits))],
        .timeout_ms = timeout_ms,
        .wants_values = !client->is_chain,
    };
    struct quo_job *job;
    quo_ticket ticket;
    if (client->step == STEP_BEGIN)
        client->origin = (struct sim_position_origin){sim->now, proxy->map->epoch};
    if (!client->is_chain)
        sim_followed_ask();
    if (!is_tail && request.mode != QUO_CHANGES_NOW && sim_chance(&sim->rng, 150)) {
        note_deadline(proxy, FROZEN_MS + 2 * (uint64_t)timeout_ms);
        return quo_service_wait_for_changes(proxy->service, &request, 20, on_page, client, &ticket);
    }
    return quo_service_list_changes(proxy->service, &request, on_page, client, &job);
}

/* ---- requests ---- */

static enum quo_status read_snapshot(struct quo_service *service, struct client *client,
                                     const struct quo_namespace *ns, struct quo_consistency want)
{
    const struct quo_slice name = name_collection(client->step);
    struct quo_job *job;
    want.level = QUO_LEVEL_QUORUM;
    want.strong = false;
    want.snapshot = client->snapshot;
    if (client->step == STEP_KEYS)
        return quo_service_list(
            service, &(struct quo_list_request){.ns = ns, .limit = 100, .consistency = want},
            4 * SIM_VALUE_LEN_MAX, on_keys, client, &job);
    if (client->step == STEP_COUNTER)
        return quo_service_sum_counter(
            service, &(struct quo_sum_request){.ns = ns, .name = name, .consistency = want},
            on_counter, client, &job);
    if (client->step == STEP_SET)
        return quo_service_set_list(
            service,
            &(struct quo_set_list_request){
                .ns = ns, .name = name, .limit = QUO_SCAN_COUNT_MAX, .consistency = want},
            on_set, client, &job);
    return quo_service_page(
        service,
        &(struct quo_page_request){
            .ns = ns, .name = name, .limit = QUO_SCAN_COUNT_MAX, .consistency = want},
        on_timeline, client, &job);
}

static enum quo_status submit_step(struct sim_process *proxy, struct client *client)
{
    struct sim *sim = sim_world;
    const struct quo_namespace *ns = quo_map_namespace_by_id(proxy->map, SIM_FOLLOWED_NAMESPACE);
    const uint32_t timeout_ms = is_demanded ? DEMAND_TIMEOUT_MS : 2 * sim->swarm.timeout_max_ms;
    const struct quo_consistency want = quo_strong_consistency(ns, timeout_ms);
    const bool ends = client->step == STEP_END;
    const struct quo_snapshot_request snapshot = {ends ? QUO_SNAPSHOT_END : QUO_SNAPSHOT_PAUSE,
                                                  ends ? client->snapshot : QUO_VERSION_NONE,
                                                  quo_quorums_of_namespace(ns), timeout_ms, 0};
    struct quo_job *job;
    quo_ticket ticket;
    note_deadline(proxy, timeout_ms);
    if (client->step == STEP_GET)
        return quo_service_submit(
            proxy->service,
            &(struct quo_request){
                .type = QUO_REQUEST_GET, .ns = ns, .key = key_at(client->key), .consistency = want},
            on_got, client, &ticket);
    if (client->step == STEP_SNAPSHOT || ends)
        return quo_service_submit_snapshot_request(proxy->service, &snapshot,
                                                   ends ? on_ended : on_snapshot, client, &job);
    return client->step >= STEP_KEYS ? read_snapshot(proxy->service, client, ns, want)
                                     : ask_page(proxy, client, ns, timeout_ms);
}

void sim_follower_submit(struct sim_process *proxy, uint32_t id)
{
    if (submit_step(proxy, &clients[id]) != QUO_OK)
        retry_step(&clients[id]);
}

static void watch_client(struct sim *sim, struct client *client)
{
    sim_at(sim, sim->now + WATCH_US, SIM_EVENT_FOLLOWER, NULL, client->turn << 1 | client->is_chain,
           NULL);
}

/* Sends the client's next request, or looks whether the proxy that has it is still alive. */
void sim_follower_next(struct sim *sim, uint64_t arg)
{
    struct client *client = &clients[arg & 1];
    uint32_t proxy;
    /* A chain cannot begin without all nodes. */
    if (is_demanded && !has_all_disks && client->is_chain && client->step <= STEP_SETTLE &&
        client->proxy == NULL)
        client->step = STEP_DONE;
    if (arg >> 1 != client->turn || client->step == STEP_DONE)
        return;
    if (client->proxy != NULL && client->proxy->incarnation != client->proxy_life) {
        retry_step(client);
    } else if (client->proxy != NULL) {
        watch_client(sim, client);
    } else if (may_step(sim, client)) {
        watch_client(sim, client);
        if (!sim_choose_proxy(sim, &proxy))
            return;
        client->steps++;
        client->proxy = sim_proxy(sim, proxy);
        client->proxy_life = client->proxy->incarnation;
        sim_at(sim, sim->now + sim_below(&sim->rng, 100), SIM_EVENT_FOLLOW, sim_proxy(sim, proxy),
               client->is_chain, NULL);
    }
}

void sim_followers_start(struct sim *sim)
{
    sim_followed_reset();
    thing_count = 0;
    is_demanded = false;
    memset(clients, 0, sizeof clients);
    clients[1].is_chain = true;
    plan_step(&clients[0], STEP_BEGIN, 10 * SIM_MS);
    /* A chain begins when the nodes have compared what they hold. */
    plan_step(&clients[1], sim->swarm.mesh ? STEP_BEGIN : STEP_DONE, 10 * SIM_MS);
    /* Comparing takes long under faults, so in most seeds the chain gets a head start. */
    const uint64_t until = sim->swarm.mesh && sim_chance(&sim->rng, 700) ? 2 * SIM_S : 0;
    while (!clients[1].has_position && !sim_failed(sim) && sim_advance_one(sim, until))
        continue;
}

void sim_followers_demand(struct sim *sim)
{
    const uint64_t until = sim->now + DEMAND_US;
    is_demanded = has_all_disks = true;
    for (uint32_t n = 0; n < sim->swarm.nodes; n++)
        has_all_disks &= !sim->disks[n].wiped;
    for (struct client *client = clients; client < clients + QUO_COUNT(clients); client++)
        if (client->proxy == NULL)
            plan_step(client, client->step, 0);
    while ((clients[0].step != STEP_DONE || clients[1].step != STEP_DONE) && !sim_failed(sim) &&
           sim_advance_one(sim, until))
        continue;
    for (const struct client *client = clients; client < clients + QUO_COUNT(clients); client++)
        if (client->step != STEP_DONE)
            sim_violate(sim, SIM_LIVENESS, SIM_KEYS_MAX,
                        "the %s stays at step %d though all is healed",
                        client->is_chain ? "chain" : "follower", (int)client->step);
}
