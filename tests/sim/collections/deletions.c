/* The last phase of some seeds: deletes that follow attempts which failed halfway, and the day
 * after.
 *
 * One client appends to a timeline of its own and deletes from it, and deletes keys by prefix. It
 * repeats each request until it succeeds, so it knows exactly what must be left. Many first
 * attempts lose all nodes but one at a random moment, and then their proxy dies. In the end the
 * grace period passes, the nodes collect the deletes, and everything is read again.
 *
 * Only wrong answers count here. If a request keeps failing, the phase ends. */
#include "proxy/collections/timeline.h"
#include "proxy/deletion/deletion.h"
#include "proxy/listing/list.h"
#include "tests/sim/sim.h"

#define NAMESPACE 1u
#define TIMELINE "diary"
#define PREFIX "old/"
#define ENTRIES 5u
#define KEYS 4u
#define TIMEOUT_MS 1000u
#define TRIES 8u
#define GRACE_MS 200u
#define COLLECT_EVERY_MS 300u
#define COLLECTION_US (10 * SIM_S) /* that the nodes get to seal all partitions */

enum step_type {
    STEP_APPEND,
    STEP_DELETE_ENTRY,
    STEP_DELETE_RECORD, /* of an entry, without closing its claim, as older releases do */
    STEP_TRIM,          /* below an entry; with the index ENTRIES, the whole timeline */
    STEP_PAGE,
    STEP_PUT,
    STEP_LIST,
    STEP_DELETE_PREFIX,
    STEP_GET,
    STEP_GET_OTHER, /* a key of the seed's other clients */
};

static struct {
    struct sim_rng rng;
    uint32_t proxy;   /* of the latest attempt */
    uint32_t reached; /* the node that the latest broken attempt could still reach */
    uint64_t trip_us; /* how long a round trip took in the latest attempt that succeeded */
    struct quo_entry_id ids[ENTRIES];
    uint32_t live; /* a bit for each entry that must be shown */
    bool has_deleted_keys;
    /* The latest answer. */
    bool is_answered, is_done;
    uint32_t shown;             /* by a page or a listing: a bit for each entry or key */
    struct quo_version version; /* of a value; none: the key is absent */
    struct quo_entry_id id;
} client;

bool sim_is_deleted_by_prefix(struct quo_slice data_key)
{
    return data_key.len > QUO_STORAGE_KEY_PREFIX + strlen(PREFIX) &&
           memcmp(data_key.data + QUO_STORAGE_KEY_PREFIX, PREFIX, strlen(PREFIX)) == 0;
}

/* ---- answers ---- */

static void take_answer(bool is_done, const struct quo_receipt *receipt, uint64_t elapsed_us)
{
    client.is_answered = true;
    client.is_done = is_done;
    if (is_done && receipt->round_trips > 0)
        client.trip_us = elapsed_us / receipt->round_trips;
}

static void on_response(void *context, const struct quo_response *response)
{
    (void)context;
    client.version =
        response->verdict == QUO_VERDICT_FOUND ? response->receipt.version : QUO_VERSION_NONE;
    take_answer(response->verdict <= QUO_VERDICT_WRITTEN, &response->receipt, response->elapsed_us);
}

static void on_appended(void *context, const struct quo_append_answer *answer)
{
    client.id = answer->id;
    on_response(context, answer->response);
}

static void on_deleted(void *context, const struct quo_deletion_answer *answer)
{
    on_response(context, answer->response);
    client.is_done &= !answer->more;
}

static void on_page(void *context, const struct quo_page_answer *page)
{
    struct quo_record record;
    (void)context;
    client.shown = 0;
    for (uint32_t i = 0; page->verdict == QUO_VERDICT_FOUND && i < page->count; i++) {
        const enum quo_status status = quo_record_decode(page->entries[i].record, &record);
        QUO_REQUIRE(status == QUO_OK && record.value.len == 1 && record.value.data[0] < ENTRIES);
        client.shown |= 1u << record.value.data[0];
    }
    take_answer(page->verdict == QUO_VERDICT_FOUND && quo_version_is_none(page->before),
                &page->receipt, page->elapsed_us);
}

static void on_listed(void *context, const struct quo_list_answer *list)
{
    (void)context;
    client.shown = 0;
    for (uint32_t i = 0; list->verdict == QUO_VERDICT_FOUND && i < list->count; i++)
        client.shown |= 1u << (list->keys[i].key.data[strlen(PREFIX)] - 'a');
    take_answer(list->verdict == QUO_VERDICT_FOUND && !list->more, &list->receipt,
                list->elapsed_us);
}

/* ---- requests ---- */

static struct quo_consistency consistency_of(const struct quo_namespace *ns, enum step_type type)
{
    const bool is_scan = type == STEP_PAGE || type == STEP_LIST;
    const enum quo_level level = type == STEP_PUT || type == STEP_GET_OTHER ? QUO_LEVEL_ALL
                                 : is_scan                                  ? QUO_LEVEL_QUORUM
                                                                            : QUO_LEVEL_STRONG;
    const struct quo_ask ask = {
        .has_level = true, .level = level, .r = -1, .w = -1, .dw = -1, .timeout_ms = TIMEOUT_MS};
    const bool is_write = type != STEP_GET && type != STEP_GET_OTHER;
    struct quo_consistency want;
    const enum quo_status status =
        is_scan ? quo_scan_resolve(ns, &ask, &want, NULL, 0)
                : quo_consistency_resolve(ns, &ask, is_write, &want, NULL, 0);
    QUO_REQUIRE(status == QUO_OK);
    return want;
}

static enum quo_status submit_to_key(struct quo_service *service, const struct quo_namespace *ns,
                                     enum step_type type, uint32_t index)
{
    uint8_t key[QUO_TIMELINE_KEY_MAX] = PREFIX;
    struct quo_request request = {
        .type = type == STEP_PUT ? QUO_REQUEST_PUT : QUO_REQUEST_GET,
        .ns = ns,
        .key = type == STEP_GET_OTHER ? sim_key(index) : quo_slice(key, strlen(PREFIX) + 1),
        .consistency = consistency_of(ns, type),
    };
    quo_ticket ticket;
    key[strlen(PREFIX)] = (uint8_t)('a' + index);
    if (type == STEP_DELETE_RECORD) {
        request.type = QUO_REQUEST_DELETE;
        request.collection = QUO_COLLECTION_TIMELINE;
        request.key.len = quo_entry_key(quo_slice_of(TIMELINE), &client.ids[index], key);
    }
    return quo_service_submit(service, &request, on_response, NULL, &ticket);
}

static enum quo_status submit_step(struct sim_process *proxy, enum step_type type, uint32_t index)
{
    const struct quo_namespace *ns = quo_map_namespace_by_id(proxy->map, NAMESPACE);
    const struct quo_consistency want = consistency_of(ns, type);
    const struct quo_slice name = quo_slice_of(type == STEP_DELETE_PREFIX ? PREFIX : TIMELINE);
    const uint8_t value = (uint8_t)index;
    struct quo_job *job;
    if (type == STEP_APPEND) {
        const struct quo_append_request request = {.ns = ns,
                                                   .name = name,
                                                   .consistency = want,
                                                   .value = quo_slice(&value, 1),
                                                   .has_opid = true,
                                                   .opid = quo_opid_of_key(quo_slice(&value, 1))};
        return quo_service_append(proxy->service, &request, on_appended, NULL, &job);
    }
    if (type == STEP_DELETE_ENTRY) {
        const struct quo_entry_request request = {.is_delete = true,
                                                  .ns = ns,
                                                  .name = name,
                                                  .id = client.ids[index],
                                                  .consistency = want};
        return quo_service_get_or_delete_entry(proxy->service, &request, on_response, NULL, &job);
    }
    if (type == STEP_TRIM || type == STEP_DELETE_PREFIX) {
        const struct quo_deletion_request request = {
            .ns = ns,
            .collection = type == STEP_TRIM ? QUO_COLLECTION_TIMELINE : QUO_COLLECTION_NONE,
            .name = name,
            .before = index < ENTRIES ? client.ids[index].version : QUO_VERSION_NONE,
            .consistency = want};
        return quo_service_delete_records(proxy->service, &request, on_deleted, NULL, &job);
    }
    if (type == STEP_PAGE) {
        const struct quo_page_request request = {
            .ns = ns, .name = name, .limit = QUO_SCAN_COUNT_MAX, .consistency = want};
        return quo_service_page(proxy->service, &request, on_page, NULL, &job);
    }
    if (type == STEP_LIST) {
        const struct quo_list_request request = {
            .ns = ns, .prefix = quo_slice_of(PREFIX), .limit = 2 * KEYS, .consistency = want};
        return quo_service_list_sorted(proxy->service, &request, 0, on_listed, NULL, &job);
    }
    return submit_to_key(proxy->service, ns, type, index);
}

/* ---- attempts ---- */

static void await_answer(struct sim *sim, uint64_t us)
{
    const uint64_t until = sim->now + us;
    while (!client.is_answered && !sim_failed(sim) && sim_advance_one(sim, until))
        continue;
    if (!client.is_answered)
        sim->now = QUO_MAX(sim->now, until);
}

static void block_nodes(struct sim *sim, bool is_blocked)
{
    for (uint32_t n = 0; n < sim->swarm.nodes; n++)
        if (n != client.reached)
            sim_network_block(sim_proxy_index(client.proxy), n, SIM_TO_NODE, is_blocked);
}

/* The proxy dies with all that it has sent and that has not arrived, and comes back soon. */
static void kill_proxy(struct sim *sim)
{
    struct sim_process *proxy = sim_proxy(sim, client.proxy);
    for (uint32_t n = 0; n < sim->swarm.nodes; n++)
        if (sim->link[proxy->index][n] != 0)
            sim->conns[sim->link[proxy->index][n]].emptied = true;
    sim_nemesis_kill(sim, proxy);
}

/* Returns whether the attempt has succeeded. One that breaks loses its nodes within four trips. */
static bool make_attempt(struct sim *sim, enum step_type type, uint32_t index, bool breaks)
{
    if (!sim_choose_proxy(sim, &client.proxy))
        return false;
    struct sim_process *proxy = sim_proxy(sim, client.proxy);
    sim_note(sim, "deletions: step %d of item %u through proxy%u%s", (int)type, index, client.proxy,
             breaks ? ", which breaks" : "");
    client.is_answered = client.is_done = false;
    if (submit_step(proxy, type, index) != QUO_OK)
        return false;
    sim_process_end_turn(proxy);
    if (breaks) {
        await_answer(sim, sim_below(&client.rng, 4 * client.trip_us + 1));
        client.reached = (uint32_t)sim_below(&client.rng, sim->swarm.nodes);
        block_nodes(sim, true);
    }
    await_answer(sim, breaks ? 4 * client.trip_us : 2 * TIMEOUT_MS * SIM_MS);
    if (breaks || !client.is_answered)
        kill_proxy(sim);
    if (breaks)
        block_nodes(sim, false);
    return client.is_done;
}

static bool repeat_until_done(struct sim *sim, enum step_type type, uint32_t index)
{
    for (uint32_t try = 0; try < TRIES && !sim_failed(sim); try++) {
        if (make_attempt(sim, type, index, false))
            return true;
        sim_advance(sim, sim->now + 200 * SIM_MS);
    }
    return false;
}

static bool write_despite_failure(struct sim *sim, enum step_type type, uint32_t index)
{
    if (sim_chance(&client.rng, 700) && make_attempt(sim, type, index, true))
        return true;
    /* Versions of the next attempt are then above those of this one. */
    sim_advance(sim, sim->now + 2 * SIM_MS);
    return repeat_until_done(sim, type, index);
}

/* ---- what must be left ---- */

static bool check_timeline(struct sim *sim, const char *when)
{
    if (!repeat_until_done(sim, STEP_PAGE, 0))
        return false;
    if (client.shown != client.live)
        sim_violate(sim, SIM_CONSISTENCY, SIM_KEYS_MAX,
                    "%s, the timeline has the entries %#x instead of %#x", when, client.shown,
                    client.live);
    return !sim_failed(sim);
}

/* `keys` has a bit for each key that must be listed. */
static bool check_listing(struct sim *sim, uint32_t keys)
{
    if (!repeat_until_done(sim, STEP_LIST, 0))
        return false;
    if (client.shown != keys)
        sim_violate(sim, SIM_CONSISTENCY, SIM_KEYS_MAX, "a listing has the keys %#x instead of %#x",
                    client.shown, keys);
    return !sim_failed(sim);
}

static bool check_keys(struct sim *sim, const char *when)
{
    for (uint32_t i = 0; i < KEYS && client.has_deleted_keys; i++) {
        if (!repeat_until_done(sim, STEP_GET, i))
            return false;
        if (!quo_version_is_none(client.version))
            sim_violate(sim, SIM_CONSISTENCY, SIM_KEYS_MAX,
                        "%s, key %u outlives its deletion by prefix", when, i);
    }
    return !sim_failed(sim) && (!client.has_deleted_keys || check_listing(sim, 0));
}

static bool delete_some_entries(struct sim *sim, uint32_t count)
{
    const uint32_t index = (uint32_t)sim_below(&client.rng, count);
    const uint64_t draw = sim_below(&client.rng, 10);
    const enum step_type type = draw < 4   ? STEP_DELETE_ENTRY
                                : draw < 7 ? STEP_DELETE_RECORD
                                           : STEP_TRIM;
    const bool is_whole = draw == 9;
    if (!write_despite_failure(sim, type, is_whole ? ENTRIES : index))
        return false;
    for (uint32_t i = 0; i < count; i++) {
        const int order = quo_version_compare(client.ids[i].version, client.ids[index].version);
        if (is_whole || (type == STEP_TRIM ? order < 0 : order == 0))
            client.live &= ~(1u << i);
    }
    /* Within the retention, a repeated append changes nothing. */
    if (sim->swarm.retention_s >= QUO_RETENTION_DEFAULT_S &&
        !repeat_until_done(sim, STEP_APPEND, index))
        return false;
    return check_timeline(sim, "after a delete");
}

static bool use_timeline(struct sim *sim)
{
    for (uint32_t i = 0; i < ENTRIES; i++) {
        if (!write_despite_failure(sim, STEP_APPEND, i))
            return false;
        client.ids[i] = client.id;
        client.live |= 1u << i;
        if (sim_chance(&client.rng, 500) && !delete_some_entries(sim, i + 1))
            return false;
    }
    return true;
}

/* The proxy dies before it repairs what it has read, and the node that a broken attempt has reached
 * is down while the keys are read. */
static bool delete_by_prefix(struct sim *sim)
{
    for (uint32_t i = 0; i < KEYS; i++)
        if (!check_listing(sim, (1u << i) - 1) || !repeat_until_done(sim, STEP_PUT, i))
            return false;
    if (!write_despite_failure(sim, STEP_DELETE_PREFIX, ENTRIES))
        return false;
    client.has_deleted_keys = true;
    kill_proxy(sim);
    struct sim_process *node = sim_node(sim, client.reached);
    if (sim->swarm.n > QUO_MAX(sim->swarm.rs, sim->swarm.ws))
        sim_process_stop(node);
    const bool is_checked = check_keys(sim, "with a node down");
    sim_at(sim, sim->now + 1, SIM_EVENT_START, node, 0, NULL);
    sim_advance(sim, sim->now + 100 * SIM_MS);
    return is_checked;
}

/* ---- the day after ---- */

/* What the seed's other clients have left. */
struct remains {
    struct quo_version keys[SIM_KEYS_USER];
    struct sim_shown collections[QUO_COLLECTION_SET + 1];
};

static bool read_remains(struct sim *sim, struct remains *ret)
{
    memset(ret, 0, sizeof *ret);
    for (uint32_t key = 0; key < sim->swarm.keys; key++) {
        if (!repeat_until_done(sim, STEP_GET_OTHER, key))
            return false;
        ret->keys[key] = client.version;
    }
    for (int c = QUO_COLLECTION_TIMELINE; c <= QUO_COLLECTION_SET && sim->swarm.collection_ops > 0;
         c++) {
        if (!sim_collection_read_all(sim, (enum quo_collection)c) || sim->shown[c].is_partial)
            return false;
        memcpy(ret->collections[c].items, sim->shown[c].items, sizeof sim->shown[c].items);
        ret->collections[c].sum = sim->shown[c].sum;
    }
    return true;
}

static bool are_same_remains(const struct remains *a, const struct remains *b)
{
    bool is_same = memcmp(a->keys, b->keys, sizeof a->keys) == 0;
    for (size_t c = 0; c < QUO_COUNT(a->collections); c++)
        is_same &= a->collections[c].sum == b->collections[c].sum &&
                   memcmp(a->collections[c].items, b->collections[c].items,
                          sizeof a->collections[c].items) == 0;
    return is_same;
}

/* A hint may still bring a write that no replica has. */
static bool has_hints(const struct sim *sim)
{
    for (const struct sim_disk *disk = sim->disks; disk < sim->disks + sim->swarm.nodes; disk++)
        for (uint32_t i = 0; i < disk->cell_count; i++)
            if (disk->cells[i].family == QUO_FAMILY_HINTS &&
                (disk->cells[i].visible != NULL || disk->cells[i].durable != NULL))
                return true;
    return false;
}

static bool has_tombstones(const struct sim *sim)
{
    struct quo_version version;
    uint8_t flags;
    for (const struct sim_disk *disk = sim->disks; disk < sim->disks + sim->swarm.nodes; disk++) {
        for (const struct sim_cell *cell = disk->cells; cell < disk->cells + disk->cell_count;
             cell++)
            if (cell->family == QUO_FAMILY_DATA && cell->visible != NULL &&
                quo_record_peek(quo_slice(cell->visible->bytes, cell->visible->len), &version,
                                &flags) == QUO_OK &&
                (flags & QUO_RECORD_TOMBSTONE) != 0)
                return true;
    }
    return false;
}

static void restart_process(struct sim *sim, struct sim_process *process)
{
    sim_process_stop(process);
    sim_at(sim, sim->now + 1, SIM_EVENT_START, process, 0, NULL);
}

void sim_restart_proxies(struct sim *sim)
{
    for (uint32_t p = 0; p < sim->swarm.proxies; p++)
        restart_process(sim, sim_proxy(sim, p));
}

void sim_restart_nodes(struct sim *sim)
{
    for (uint32_t n = 0; n < sim->swarm.nodes; n++)
        restart_process(sim, sim_node(sim, n));
    sim_advance(sim, sim->now + 500 * SIM_MS);
}

void sim_start_collecting(struct sim *sim)
{
    sim->swarm.collect_every_ms = COLLECT_EVERY_MS;
    sim_restart_nodes(sim);
}

/* The grace period is shortened, because a day would take too many events. */
void sim_collect_deletes(struct sim *sim)
{
    const uint64_t until = sim->now + COLLECTION_US;
    sim->swarm.grace_ms = GRACE_MS;
    for (uint32_t n = 0; n < sim->swarm.nodes; n++) {
        struct sim_process *node = sim_node(sim, n);
        if (!node->alive)
            continue;
        quo_server_follow_map(node->server, node->map, GRACE_MS);
        sim_process_end_turn(node);
    }
    /* Their checks on live traffic would miss the deletes that they have seen. */
    sim_restart_proxies(sim);
    do
        sim_advance(sim, sim->now + 500 * SIM_MS);
    while (has_tombstones(sim) && sim->now < until && !sim_failed(sim));
}

static void let_a_day_pass(struct sim *sim)
{
    struct remains before, after;
    sim_start_collecting(sim);
    const bool is_known = !has_hints(sim) && read_remains(sim, &before);
    sim_collect_deletes(sim);
    /* The first page has leftovers deleted, and the second shows that nothing else was. */
    for (int i = 0; i < 2 && sim->swarm.kind == QUO_KIND_CRDT; i++) {
        (void)check_timeline(sim, "once deletes are collected");
        sim_advance(sim, sim->now + 10 * client.trip_us);
    }
    (void)check_keys(sim, "once deletes are collected");
    if (is_known && read_remains(sim, &after) && !are_same_remains(&before, &after))
        sim_violate(sim, SIM_CONSISTENCY, SIM_KEYS_MAX,
                    "a key or a collection has changed although only time has passed");
}

void sim_deletions(struct sim *sim)
{
    const struct sim_swarm swarm = sim->swarm;
    const bool is_crdt = swarm.kind == QUO_KIND_CRDT;
    memset(&client, 0, sizeof client);
    sim_rng_seed(&client.rng, sim->seed ^ 0x64656c65);
    client.trip_us = 2 * (uint64_t)swarm.latency_max_us;
    if (sim_failed(sim) || swarm.move || swarm.reuses_name ||
        !sim_chance(&client.rng, is_crdt ? 400 : 80))
        return;
    if (sim_has_lost_disk(sim))
        return;
    sim_note(sim, "deletions begin");
    /* New proxies have no clock that was corrected, so later attempts get higher versions. */
    sim_restart_proxies(sim);
    sim_advance(sim, sim->now + 200 * SIM_MS);
    /* With consensus, the grace period must outlast the retention of operations. */
    if ((!is_crdt || use_timeline(sim)) && delete_by_prefix(sim) && swarm.mesh &&
        (is_crdt || swarm.kind == QUO_KIND_LWW))
        let_a_day_pass(sim);
    sim->swarm = swarm;
}
