/* The last phase of some seeds: a post is copied, edited and deleted, while old copies are late.
 *
 * One author changes a post step by step, and followers delete their own copies. A job reads the
 * original and writes its copies at once, or holds them back, as a stalled proxy would. Held copies
 * are delivered at any later time, at any level, and again after the deletes have been collected.
 * Many attempts lose their proxy at a random moment. No follower may ever go back to an earlier
 * step, or get back a post that it has deleted.
 *
 * Only wrong answers count here. If a request keeps failing, the phase ends. */
#include "proxy/collections/post.h"
#include "proxy/collections/timeline.h"
#include "tests/sim/sim.h"

#define NAMESPACE 1u
#define FOLLOWERS 3u
#define AUTHOR FOLLOWERS
#define ROUNDS 8u
#define HELD_MAX 8u
#define TRIES 8u
#define TIMEOUT_MS 1000u
#define TTL_MS (UINT64_C(30) * 86400000)

static const char *const timelines[] = {"home-a", "home-b", "home-c", "author"};

enum deed { APPEND, EDIT, DELETE, READ_ORIGINAL, COPY, PAGE };

/* A job has read this. A post's value is the number of the step that wrote it, from 1. */
struct held {
    struct quo_response response;
    struct quo_entry_id id;
    uint8_t value;
};

static struct {
    struct sim_rng rng;
    struct quo_entry_id id;
    bool is_keyed, is_deleted;
    uint64_t ttl_ms, expires_ms;
    uint8_t step;                /* This is the author's latest. */
    uint8_t least[FOLLOWERS];    /* A follower may show no earlier step than this. */
    bool must_show[FOLLOWERS];   /* It was given a copy, and neither it nor the author deleted. */
    bool has_deleted[FOLLOWERS]; /* It has deleted its copy at some time. */
    struct held held[HELD_MAX];
    uint32_t held_count;
    enum quo_level level; /* The next copies are written at this level. */
    /* These describe the latest answer. */
    bool is_answered;
    enum quo_verdict verdict;
    struct held original;
    uint8_t shown; /* It is 0 if the page is empty. */
    uint64_t shown_expires_ms;
} client;

/* ---- answers ---- */

static void on_response(void *context, const struct quo_response *response)
{
    (void)context;
    client.is_answered = true;
    client.verdict = response->verdict;
}

static void on_appended(void *context, const struct quo_append_answer *answer)
{
    client.id = answer->id;
    on_response(context, answer->response);
}

static void on_original(void *context, const struct quo_original *original)
{
    const struct quo_slice value = original->response->record.value;
    client.original = (struct held){*original->response, original->id, 0};
    client.original.response.record.content_type = quo_slice(NULL, 0);
    if (original->response->verdict == QUO_VERDICT_FOUND)
        client.original.value = value.data[0];
    on_response(context, original->response);
}

static void on_copied(void *context, const struct quo_copy_answer *answer)
{
    on_response(context, answer->response);
}

static void on_page(void *context, const struct quo_page_answer *page)
{
    struct quo_record record;
    client.shown = 0;
    if (page->verdict == QUO_VERDICT_FOUND && page->count > 0) {
        const enum quo_status status = quo_record_decode(page->entries[0].record, &record);
        QUO_REQUIRE(status == QUO_OK && record.value.len == 1);
        client.shown = record.value.data[0];
        client.shown_expires_ms = page->entries[0].expires_ms;
    }
    const bool is_short = page->count == 0 && !quo_version_is_none(page->before);
    on_response(context,
                &(struct quo_response){.verdict = is_short ? QUO_VERDICT_TIMEOUT : page->verdict});
}

/* ---- requests ---- */

static struct quo_consistency consistency_of(const struct quo_namespace *ns, enum deed deed)
{
    const enum quo_level level = deed == COPY   ? client.level
                                 : deed == PAGE ? QUO_LEVEL_QUORUM
                                                : QUO_LEVEL_STRONG;
    const struct quo_ask ask = {
        .has_level = true, .level = level, .r = -1, .w = -1, .dw = -1, .timeout_ms = TIMEOUT_MS};
    struct quo_consistency want;
    const enum quo_status status = deed == PAGE
                                       ? quo_scan_resolve(ns, &ask, &want, NULL, 0)
                                       : quo_consistency_resolve(ns, &ask, true, &want, NULL, 0);
    QUO_REQUIRE(status == QUO_OK);
    return want;
}

static enum quo_status submit_copies(struct quo_service *service, const struct quo_post *post,
                                     struct held *held)
{
    struct quo_slice names[FOLLOWERS];
    struct quo_job *job;
    for (uint32_t i = 0; i < FOLLOWERS; i++)
        names[i] = quo_slice_of(timelines[i]);
    held->response.record.value = quo_slice(&held->value, held->value != 0);
    const struct quo_copy_request request = {
        .post = *post,
        .original = &(struct quo_original){&held->response, held->id, client.is_keyed},
        .names = names,
        .name_count = FOLLOWERS,
        .consistency = consistency_of(post->ns, COPY)};
    return quo_service_copy_original(service, &request, on_copied, NULL, &job);
}

/* `index` is that of a timeline, or with COPY that of what is held. */
static enum quo_status submit(const struct sim_process *proxy, enum deed deed, uint32_t index)
{
    const struct quo_namespace *ns = quo_map_namespace_by_id(proxy->map, NAMESPACE);
    const struct quo_post post = {ns, quo_slice_of(timelines[deed == COPY ? AUTHOR : index]),
                                  client.id};
    const struct quo_consistency want = consistency_of(ns, deed);
    const struct quo_slice value = quo_slice(&client.step, 1);
    struct quo_job *job;
    if (deed == APPEND) {
        const struct quo_append_request request = {.ns = ns,
                                                   .name = post.name,
                                                   .consistency = want,
                                                   .value = value,
                                                   .ttl_ms = client.ttl_ms,
                                                   .has_opid = client.is_keyed,
                                                   .opid = quo_opid_of_key(post.name)};
        return quo_service_append(proxy->service, &request, on_appended, NULL, &job);
    }
    if (deed == EDIT) {
        const struct quo_edit_request request = {.post = post, .value = value, .consistency = want};
        return quo_service_edit_entry(proxy->service, &request, on_response, NULL, &job);
    }
    if (deed == DELETE) {
        const struct quo_entry_request request = {
            .is_delete = true, .ns = ns, .name = post.name, .id = post.id, .consistency = want};
        return quo_service_get_or_delete_entry(proxy->service, &request, on_response, NULL, &job);
    }
    if (deed == PAGE) {
        const struct quo_page_request request = {
            .ns = ns, .name = post.name, .limit = QUO_SCAN_COUNT_MAX, .consistency = want};
        return quo_service_page(proxy->service, &request, on_page, NULL, &job);
    }
    return deed == COPY ? submit_copies(proxy->service, &post, &client.held[index])
                        : quo_service_read_original(proxy->service, &post, TIMEOUT_MS, on_original,
                                                    NULL, &job);
}

/* Returns whether the attempt got an answer that is no failure. */
static bool attempt(struct sim *sim, enum deed deed, uint32_t index, bool breaks)
{
    uint32_t chosen;
    if (!sim_choose_proxy(sim, &chosen))
        return false;
    struct sim_process *proxy = sim_proxy(sim, chosen);
    sim_note(sim, "posts: deed %d with %u at step %u through proxy%u%s", (int)deed, index,
             client.step, chosen, breaks ? ", which breaks" : "");
    client.is_answered = false;
    if (submit(proxy, deed, index) != QUO_OK)
        return false;
    sim_process_end_turn(proxy);
    const uint64_t patience_us =
        breaks ? sim_below(&client.rng, 6 * (uint64_t)sim->swarm.latency_max_us + 1)
               : 2 * TIMEOUT_MS * SIM_MS;
    if (!sim_await(sim, &client.is_answered, patience_us))
        sim_nemesis_kill(sim, proxy);
    /* Versions of the next attempt are then above those of this one. */
    sim_advance(sim, sim->now + 2 * SIM_MS);
    return client.is_answered && client.verdict <= QUO_VERDICT_WRITTEN;
}

static bool insist(struct sim *sim, enum deed deed, uint32_t index)
{
    for (uint32_t try = 0; try < TRIES && !sim_failed(sim); try++) {
        if (attempt(sim, deed, index, try == 0 && deed != PAGE && sim_chance(&client.rng, 300)))
            return true;
        sim_advance(sim, sim->now + 200 * SIM_MS);
    }
    return false;
}

/* ---- what followers may show ---- */

static bool check_followers(struct sim *sim, const char *when)
{
    for (uint32_t i = 0; i < FOLLOWERS; i++) {
        if (!insist(sim, PAGE, i))
            return false;
        if (client.shown != 0 ? client.shown < client.least[i] : client.must_show[i])
            sim_violate(sim, SIM_CONSISTENCY, SIM_KEYS_MAX,
                        "%s, follower %u shows step %u of a post, although it had come to step %u",
                        when, i, client.shown, client.least[i]);
        else if (client.shown != 0 && client.shown_expires_ms != client.expires_ms)
            sim_violate(sim, SIM_CONSISTENCY, SIM_KEYS_MAX,
                        "%s, the copy of follower %u does not expire with its post", when, i);
    }
    return !sim_failed(sim);
}

/* Reads the original into the last place of those that are held. */
static bool hold_original(struct sim *sim)
{
    if (!insist(sim, READ_ORIGINAL, AUTHOR))
        return false;
    if (client.original.value != (client.is_deleted ? 0 : client.step) ||
        quo_version_is_none(client.original.response.record.version)) {
        sim_violate(sim, SIM_CONSISTENCY, SIM_KEYS_MAX, "a job finds step %u of a post at step %u",
                    client.original.value, client.step);
        return false;
    }
    client.held_count = QUO_MIN(client.held_count + 1, HELD_MAX);
    client.held[client.held_count - 1] = client.original;
    return true;
}

static bool copy_to_followers(struct sim *sim)
{
    client.level = QUO_LEVEL_STRONG;
    if (!hold_original(sim) || !insist(sim, COPY, client.held_count - 1))
        return false;
    for (uint32_t i = 0; i < FOLLOWERS; i++) {
        client.least[i] = QUO_MAX(client.least[i], (uint8_t)(client.step + client.is_deleted));
        client.must_show[i] = !client.is_deleted && !client.has_deleted[i];
    }
    return true;
}

static void deliver_held_copies(struct sim *sim, uint32_t index)
{
    static const enum quo_level levels[] = {QUO_LEVEL_EVENTUAL, QUO_LEVEL_QUORUM, QUO_LEVEL_ALL};
    client.level = levels[sim_below(&client.rng, QUO_COUNT(levels))];
    (void)attempt(sim, COPY, index, sim_chance(&client.rng, 200));
}

static bool edit_post(struct sim *sim)
{
    client.step++;
    if (!insist(sim, EDIT, AUTHOR))
        return false;
    if (client.is_deleted != (client.verdict == QUO_VERDICT_ABSENT))
        sim_violate(sim, SIM_CONSISTENCY, SIM_KEYS_MAX, "%s",
                    client.is_deleted ? "a deleted post was edited" : "an edit missed its post");
    return true;
}

static bool delete_entry(struct sim *sim, uint32_t timeline)
{
    if (!insist(sim, DELETE, timeline))
        return false;
    if (timeline == AUTHOR) {
        client.is_deleted = true;
        memset(client.must_show, 0, sizeof client.must_show);
    } else {
        client.least[timeline] = UINT8_MAX;
        client.has_deleted[timeline] = true;
        client.must_show[timeline] = false;
    }
    return true;
}

static bool play_round(struct sim *sim)
{
    const uint64_t draw = sim_below(&client.rng, 10);
    if (draw < 3) {
        deliver_held_copies(sim, (uint32_t)sim_below(&client.rng, client.held_count));
        return true;
    }
    const bool is_done = draw < 6   ? edit_post(sim)
                         : draw < 7 ? delete_entry(sim, AUTHOR)
                         : draw < 9 ? delete_entry(sim, (uint32_t)sim_below(&client.rng, FOLLOWERS))
                                    : true;
    return is_done && (sim_chance(&client.rng, 300) ? hold_original : copy_to_followers)(sim);
}

/* A repeated append may replace the entry of its first attempt, so that one does not break. */
static bool begin_post(struct sim *sim)
{
    client.step = 1;
    client.is_keyed = sim_chance(&client.rng, 700);
    client.ttl_ms = sim_chance(&client.rng, 500) ? TTL_MS : 0;
    if (!attempt(sim, APPEND, AUTHOR, false) || !insist(sim, PAGE, AUTHOR))
        return false;
    client.expires_ms = client.shown_expires_ms;
    return hold_original(sim);
}

void sim_posts_play(struct sim *sim)
{
    memset(&client, 0, sizeof client);
    sim_rng_seed(&client.rng, sim->seed ^ 0x706f7374);
    if (sim_failed(sim) || sim->swarm.kind != QUO_KIND_CRDT || sim->swarm.reuses_name ||
        sim->swarm.grace_ms != 0 || sim_has_lost_disk(sim) || !sim_chance(&client.rng, 300))
        return;
    sim_note(sim, "posts begin");
    sim->is_oracle_off = true;
    /* An earlier phase may have shortened their grace period. */
    sim_restart_nodes(sim);
    /* New proxies have no clock that was corrected, so later attempts get higher versions. */
    sim_restart_proxies(sim);
    sim_advance(sim, sim->now + 200 * SIM_MS);
    bool goes_on = begin_post(sim);
    for (uint32_t round = 0; round < ROUNDS && goes_on; round++)
        goes_on = play_round(sim) && check_followers(sim, "after a step");
    if (!goes_on || !sim->swarm.mesh || !sim_chance(&client.rng, 500))
        return;
    sim_start_collecting(sim);
    sim_collect_deletes(sim);
    for (uint32_t i = 0; i < client.held_count; i++)
        deliver_held_copies(sim, i);
    (void)check_followers(sim, "once deletes are collected");
}
