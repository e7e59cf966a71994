/* The shops' counter of likes, of kind crdt with five replicas. Its additions are deferred while
 * their replica is silent. Each has two bits of the sum, so a sum says which it counts, and how
 * often. */
#include "proxy/change_feed/changes.h"
#include "proxy/collections/deferred.h"
#include "proxy/collections/sum.h"
#include "proxy/deletion/deletion.h"
#include "proxy/listing/names.h"
#include "proxy/service/snapshots/snapshots.h"
#include "tests/sim/shops/shops.h"

#define PREFIX "\0\5likes"
#define LIKES_MAX 21u /* Later ones would be too large to be deferred. */
#define DELETIONS_MAX 3u
#define TRIES_MAX 4u

/* An addition or a deletion. */
struct write {
    struct shop_call call;
    struct quo_request request;
    uint32_t tries;
    bool may_be_applied, has_failed;
    uint64_t called, returned; /* Stamps; `returned` is 0 unless it has succeeded. */
};

static struct {
    struct write likes[LIKES_MAX], deletions[DELETIONS_MAX];
    uint32_t like_count, deletion_count;
    struct {
        struct shop_call call;
        enum sim_feature way;
        uint64_t asked;
        bool is_done;
        struct quo_version snapshot;
    } read;
    struct {
        bool has_position;
        struct quo_position position;
        uint64_t begun, heard; /* stamps */
    } follower;
} counter;

void shop_likes_reset(void)
{
    memset(&counter, 0, sizeof counter);
}

static struct quo_slice counter_name(void)
{
    return quo_collection_name(quo_slice(PREFIX, sizeof PREFIX - 1));
}

static struct quo_consistency quorum_of(const struct quo_namespace *ns, bool writes)
{
    return (struct quo_consistency){.level = QUO_LEVEL_QUORUM,
                                    .n = ns->n,
                                    .r = ns->rs,
                                    .w = writes ? ns->ws : 0,
                                    .dw = writes ? ns->ws : 0,
                                    .timeout_ms = SHOP_TIMEOUT_MS};
}

/* ---- what a read may show ---- */

static bool was_done(const struct write *w, uint64_t stamp)
{
    return w->returned != 0 && w->returned < stamp;
}

static bool must_count(const struct write *like)
{
    for (const struct write *d = counter.deletions; d < counter.deletions + counter.deletion_count;
         d++)
        if (!was_done(d, like->called))
            return false;
    return was_done(like, counter.read.asked);
}

static bool may_count(const struct write *like)
{
    for (const struct write *d = counter.deletions; d < counter.deletions + counter.deletion_count;
         d++)
        if (was_done(d, counter.read.asked) && was_done(like, d->called))
            return false;
    return like->called != 0 && !like->has_failed;
}

static void end_read(void)
{
    counter.read.is_done = true;
    sim_feature_used(counter.read.way, SHOP_LIKES, 1);
}

static void on_sum(void *context, const struct quo_sum_answer *answer)
{
    int64_t sum = 0, most = 0, least = 0;

    (void)context;
    counter.read.call.proxy = NULL;
    if (answer->response->verdict > QUO_VERDICT_ABSENT)
        return;
    QUO_REQUIRE(quo_slot_sum_value(&answer->sum, &sum));
    for (uint32_t i = 0; i < LIKES_MAX; i++) {
        least |= (int64_t)must_count(&counter.likes[i]) << 2 * i;
        most |= (int64_t)may_count(&counter.likes[i]) << 2 * i;
    }
    if ((sum & least) != least || (sum & ~most) != 0)
        sim_violate(sim_world, SIM_CONSISTENCY, SIM_KEYS_MAX,
                    "way %d shows the likes %llx, not from %llx to %llx", counter.read.way,
                    (long long)sum, (long long)least, (long long)most);
    end_read();
}

static void on_names(void *context, const struct quo_list_answer *list)
{
    bool must_be_named = false, may_be_named = false;

    (void)context;
    counter.read.call.proxy = NULL;
    if (list->verdict != QUO_VERDICT_FOUND || list->more)
        return;
    for (const struct write *like = counter.likes; like < counter.likes + LIKES_MAX; like++) {
        must_be_named |= must_count(like);
        may_be_named |= may_count(like);
    }
    if (list->count > 0 ? !may_be_named : must_be_named)
        sim_violate(sim_world, SIM_CONSISTENCY, SIM_KEYS_MAX, "a listing has %u counters of likes",
                    list->count);
    end_read();
}

static void on_changes(void *context, const struct quo_changes_answer *page)
{
    (void)context;
    counter.read.call.proxy = NULL;
    counter.follower.has_position &= page->refusal != QUO_TOO_OLD;
    if (page->verdict != QUO_VERDICT_FOUND)
        return;
    if (!counter.follower.has_position)
        counter.follower.begun = sim_stamp(sim_world);
    if (page->count > 0)
        counter.follower.heard = sim_stamp(sim_world);
    counter.follower.has_position = true;
    counter.follower.position = *page->position;
    if (!page->is_complete)
        return;
    for (const struct write *like = counter.likes; like < counter.likes + LIKES_MAX; like++)
        if (must_count(like) &&
            like->called > QUO_MAX(counter.follower.begun, counter.follower.heard))
            sim_violate(sim_world, SIM_CONSISTENCY, SIM_KEYS_MAX,
                        "a follower never hears of like %d", (int)(like - counter.likes));
    end_read();
}

static void on_snapshot(void *context, const struct quo_snapshot_answer *answer)
{
    counter.read.call.proxy = NULL;
    if (context != NULL && answer->status == QUO_OK)
        counter.read.snapshot = answer->items[0].id;
    /* The snapshots of dead proxies may take all places for minutes. */
    counter.read.is_done |= answer->status == QUO_TOO_LARGE;
}

/* ---- reads ---- */

static enum quo_status submit_read(const struct quo_namespace *ns)
{
    struct quo_service *service = counter.read.call.proxy->service;
    struct quo_sum_request sum = {ns, counter_name(), quorum_of(ns, false), 0, {{0}}};
    const struct quo_list_request list = {.ns = ns,
                                          .collection = QUO_COLLECTION_COUNTER,
                                          .limit = 10,
                                          .consistency = sum.consistency};
    const struct quo_changes_request changes = {
        .ns = ns,
        .mode = counter.follower.has_position ? QUO_CHANGES_FOLLOW : QUO_CHANGES_NOW,
        .since = &counter.follower.position,
        .limit = 100,
        .timeout_ms = SHOP_TIMEOUT_MS};
    struct quo_job *job;

    if (counter.read.way == SIM_NAMES)
        return quo_service_list_collection_names(service, &list, on_names, NULL, &job);
    if (counter.read.way == SIM_CHANGES)
        return quo_service_list_changes(service, &changes, on_changes, NULL, &job);
    sum.consistency.snapshot = counter.read.snapshot;
    return quo_service_sum_counter(service, &sum, on_sum, NULL, &job);
}

static enum quo_status submit_snapshot_step(const struct quo_namespace *ns)
{
    const bool is_new = quo_version_is_none(counter.read.snapshot);
    const struct quo_snapshot_request step = {is_new ? QUO_SNAPSHOT_PAUSE : QUO_SNAPSHOT_END,
                                              counter.read.snapshot, quo_quorums_of_namespace(ns),
                                              SHOP_TIMEOUT_MS, 0};
    struct quo_job *job;

    return quo_service_submit_snapshot_request(counter.read.call.proxy->service, &step, on_snapshot,
                                               is_new ? &counter : NULL, &job);
}

static void send_read(enum quo_status (*submit)(const struct quo_namespace *))
{
    const struct quo_namespace *ns = shop_begin_call(&counter.read.call, SHOP_LIKES);
    struct sim_process *proxy = counter.read.call.proxy;

    if (ns != NULL)
        (void)shop_send_call(&counter.read.call, proxy, submit(ns));
}

static void begin_read(enum sim_feature way)
{
    counter.read.way = way;
    counter.read.asked = sim_stamp(sim_world);
    counter.read.is_done = false;
    counter.read.snapshot = (struct quo_version){0};
    sim_note(sim_world, "likes: a read in way %d begins", way);
    send_read(way == SIM_SNAPSHOTS ? submit_snapshot_step : submit_read);
}

static void await_read(struct sim *sim)
{
    const uint64_t until = sim->now + 10 * SHOP_TIMEOUT_MS * SIM_MS;

    while (!sim_failed(sim) && shop_awaits(&counter.read.call))
        if (!sim_advance_one(sim, until))
            sim_violate(sim, SIM_LIVENESS, SIM_KEYS_MAX, "a read of the likes is never answered");
}

bool shop_likes_read_now(struct sim *sim, enum sim_feature way)
{
    await_read(sim);
    begin_read(way);
    await_read(sim);
    if (!quo_version_is_none(counter.read.snapshot)) {
        send_read(submit_read);
        await_read(sim);
        send_read(submit_snapshot_step);
        await_read(sim);
    }
    return counter.read.is_done;
}

/* ---- writes ---- */

static void on_liked(void *context, const struct quo_response *response)
{
    struct write *like = context;
    const bool is_at_quota = response->refusal == QUO_OUT_OF_BOUNDS;

    like->call.proxy = NULL;
    sim_note(sim_world, "likes: like %d ends with verdict %d, %s", (int)(like - counter.likes),
             response->verdict, quo_status_text(response->refusal));
    if (is_at_quota && like->returned != 0)
        sim_violate(sim_world, SIM_CONSISTENCY, SIM_KEYS_MAX,
                    "a like that has counted is refused at the quota");
    if (is_at_quota)
        sim_feature_used(SIM_QUOTAS, SHOP_LIKES, 1);
    if (response->verdict == QUO_VERDICT_WRITTEN && like->returned == 0)
        like->returned = sim_stamp(sim_world);
    like->may_be_applied |= response->outcome != QUO_NOT_APPLIED || like->returned != 0;
    like->has_failed = !like->may_be_applied;
}

static void on_like_deferred(void *context, const struct quo_response *response)
{
    if (response->verdict == QUO_VERDICT_WRITTEN)
        sim_feature_used(SIM_DEFERRED, SHOP_LIKES, 1);
    on_liked(context, response);
}

static void on_like_tried(void *context, const struct quo_response *response)
{
    struct write *like = context;
    struct quo_job *job;

    if (!like->request.may_be_deferred ||
        !quo_service_try_defer_addition(like->call.proxy->service, &like->request, response,
                                        on_like_deferred, like, &job))
        on_liked(like, response);
}

static void send_like(struct sim *sim, struct write *like)
{
    const struct quo_namespace *ns = shop_begin_call(&like->call, SHOP_LIKES);
    struct sim_process *proxy = like->call.proxy;
    const uint64_t number = (uint64_t)(like - counter.likes), key = sim->seed << 8 ^ number;
    quo_ticket ticket;

    like->tries++;
    if (ns == NULL)
        return;
    like->request =
        (struct quo_request){.type = QUO_REQUEST_ADD,
                             .ns = ns,
                             .collection = QUO_COLLECTION_COUNTER,
                             .key = quo_slice(PREFIX, sizeof PREFIX - 1),
                             .consistency = quorum_of(ns, true),
                             .write = {.by = INT64_C(1) << 2 * number,
                                       .has_opid = true,
                                       .opid = quo_opid_of_key(quo_slice(&key, sizeof key)),
                                       .only_replays = shop_seems_full(sim, like->tries > 1)}};
    like->request.may_be_deferred = quo_request_is_deferrable_addition(&like->request);
    (void)shop_send_call(
        &like->call, proxy,
        quo_service_submit(proxy->service, &like->request, on_like_tried, like, &ticket));
}

static void on_deleted(void *context, const struct quo_deletion_answer *answer)
{
    struct write *deletion = context;

    deletion->call.proxy = NULL;
    if (answer->response->verdict != QUO_VERDICT_WRITTEN || answer->more)
        return;
    deletion->returned = sim_stamp(sim_world);
    sim_note(sim_world, "likes: the deletion is done");
    sim_feature_used(SIM_PREFIXES, SHOP_LIKES, 1);
}

static void send_deletion(struct sim *sim, struct write *deletion)
{
    const struct quo_namespace *ns = shop_begin_call(&deletion->call, SHOP_LIKES);
    struct sim_process *proxy = deletion->call.proxy;
    struct quo_job *job;

    deletion->called = sim_stamp(sim);
    sim_note(sim, "likes: a deletion begins");
    if (ns == NULL)
        return;
    const struct quo_deletion_request request = {.ns = ns,
                                                 .collection = QUO_COLLECTION_COUNTER,
                                                 .name = counter_name(),
                                                 .consistency = quorum_of(ns, true)};
    (void)shop_send_call(
        &deletion->call, proxy,
        quo_service_delete_records(proxy->service, &request, on_deleted, deletion, &job));
}

void shop_likes_write_some(struct sim *sim)
{
    static const enum sim_feature ways[] = {SIM_READS, SIM_NAMES, SIM_CHANGES};
    const enum sim_feature way = ways[sim_below(&sim->rng, QUO_COUNT(ways))];

    if (!sim_has_feature(sim, SIM_DEFERRED))
        return;
    if (sim_has_feature(sim, way) && !shop_awaits(&counter.read.call))
        begin_read(way);
    if (sim_has_feature(sim, SIM_PREFIXES) && counter.deletion_count < DELETIONS_MAX &&
        sim_chance(&sim->rng, 50)) {
        send_deletion(sim, &counter.deletions[counter.deletion_count++]);
    } else if (counter.like_count < LIKES_MAX) {
        struct write *like = &counter.likes[counter.like_count++];
        like->called = sim_stamp(sim);
        sim_note(sim, "likes: like %u begins", counter.like_count - 1);
        send_like(sim, like);
    }
}

bool shop_likes_go_on(struct sim *sim)
{
    bool is_busy = shop_awaits(&counter.read.call);

    for (uint32_t i = 0; i < counter.deletion_count; i++)
        is_busy |= shop_awaits(&counter.deletions[i].call);
    for (struct write *like = counter.likes; like < counter.likes + counter.like_count; like++) {
        like->may_be_applied |= like->call.proxy != NULL && !shop_awaits(&like->call);
        /* A like that has counted is sent once more, as if its answer had been lost. */
        if (like->call.proxy == NULL && !like->has_failed &&
            like->tries < (like->returned != 0 ? 2 : TRIES_MAX))
            send_like(sim, like);
        is_busy |= like->call.proxy != NULL;
    }
    return is_busy;
}

void shop_likes_give_up(void)
{
    for (uint32_t i = 0; i < counter.like_count; i++)
        counter.likes[i].tries = TRIES_MAX;
}
