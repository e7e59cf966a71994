#include "proxy/cluster/update.h"

#include <stdlib.h>

#include "api/shared/base/list.h"
#include "api/shared/map/io/program_map.h"
#include "api/shared/map/keeping.h"
#include "api/shared/map/machines.h"
#include "proxy/cluster/rules/plan.h"
#include "proxy/service/nodes/survey.h"
#include "quorate/collection.h"
#include "quorate/map_file.h"
#include "quorate/own_namespace.h"

#define ATTEMPTS_MAX 8u
#define TELL_MS 1000u    /* How long to wait for nodes to confirm a map. */
#define LOOK_US 50000u   /* The interval between checks for an awaited map. */
#define LOOK_MAX 200u    /* The most such checks. */
#define TIMEOUT_MS 3000u /* The timeout of an operation on the state. */
#define RETENTION_S 600u
/* The epochs skipped after the loss of a majority: more than lost or cut-off processes can have
 * published [G3]. */
#define EPOCH_GAP 10000u

struct quo_update {
    struct quo_update *next, *next_waiting;
    struct quo_updates *updates;
    struct quo_cluster_state *state; /* The authoritative store for this update. */
    bool is_alone;
    bool is_stored_invalid;
    quo_update_decide_fn *decide; /* NULL: the map is only announced */
    quo_updated_fn *done;
    void *context;
    enum quo_update_result result;
    struct quo_version version; /* The version of the value that the decision is based on. */
    struct quo_text text;       /* the next map */
    uint32_t epoch;
    uint32_t attempts;
    uint32_t looks;
    bool was_prepared; /* This update added the cluster's own namespace. */
    bool is_unsure;    /* A change that was sent may have taken effect, or still may. */
    uint64_t look_us;
};

static void read_stored_map(struct quo_update *update);

static void free_update(struct quo_updates *updates, struct quo_update *update)
{
    QUO_CHAIN_REMOVE(updates->running, update);
    quo_text_free(&update->text);
    free(update);
}

void quo_updates_free(struct quo_updates *updates)
{
    while (updates->running != NULL)
        free_update(updates, updates->running);
    updates->waiting = NULL;
}

static void finish_update(struct quo_update *update, enum quo_update_result result)
{
    const struct quo_update last = *update;

    free_update(update->updates, update);
    last.done(last.context, result, last.epoch);
}

static void fail_update(struct quo_update *update)
{
    finish_update(update, update->is_unsure ? QUO_UPDATE_UNKNOWN : QUO_UPDATE_AWAY);
}

/* The mover tries again several times a second, so this logs only once for each epoch. */
static void log_invalid_map(struct quo_updates *updates, const char *from, const char *why)
{
    const uint32_t epoch = (*updates->newest)->map.epoch;

    if (updates->logged_epoch != epoch)
        quo_program_log_map_refused(from, why);
    updates->logged_epoch = epoch;
}

/* Telling nodes */

static void on_map_published(void *context, const struct quo_survey_answer *answers, uint32_t count)
{
    struct quo_update *update = context;

    for (uint32_t i = 0; i < count; i++) {
        uint32_t *epoch = &update->updates->node_epochs[answers[i].node];
        struct quo_msg_mapped mapped;

        if (answers[i].is_there && quo_msg_mapped_decode(answers[i].body, &mapped) == QUO_OK)
            *epoch = QUO_MAX(*epoch, mapped.epoch);
    }
    finish_update(update, update->result);
}

/* A node that is not reached asks the others for the newest map when it returns. */
static enum quo_status send_map_to_nodes(struct quo_update *update, struct quo_slice text,
                                         quo_survey_fn *done)
{
    const struct quo_msg_map message = {.epoch = update->epoch, .text = text};
    const struct quo_survey_question question = {.answer_type = QUO_MESSAGE_MAPPED,
                                                 .timeout_ms = TELL_MS};

    return quo_survey_map(update->updates->service, question, &message, done, update, NULL);
}

static void publish_map_and_finish(struct quo_update *update, enum quo_update_result result,
                                   struct quo_slice text)
{
    update->result = result;
    if (send_map_to_nodes(update, text, on_map_published) != QUO_OK)
        finish_update(update, result);
}

/* The first change of a cluster */

/* Every proxy derives the same map from the same predecessor, so this needs no consensus. */
static void add_cluster_state_namespace(struct quo_map *map)
{
    const uint8_t quorum = (uint8_t)(map->replicas / 2 + 1);
    struct quo_namespace ns = {
        .id = QUO_NAMESPACE_ID_MAX,
        .name = QUO_CLUSTER_NAMESPACE,
        .kind = QUO_KIND_CAS,
        .n = map->replicas,
        .rs = quorum,
        .ws = quorum,
        .read_level = QUO_LEVEL_STRONG,
        .write_level = QUO_LEVEL_STRONG,
        .timeout_ms = TIMEOUT_MS,
        .value_max = QUO_VALUE_MAX,
        .weight = 1,
        .retention_s = RETENTION_S,
    };

    while (quo_map_namespace_by_id(map, ns.id) != NULL)
        ns.id--;
    map->namespaces[map->namespace_count++] = ns;
}

static void schedule_retry(struct quo_update *update, uint64_t mono_us)
{
    struct quo_updates *updates = update->updates;

    update->look_us = mono_us + LOOK_US;
    update->next_waiting = updates->waiting;
    updates->waiting = update;
}

static void on_first_map_published(void *context, const struct quo_survey_answer *answers,
                                   uint32_t count)
{
    struct quo_update *update = context;

    (void)answers, (void)count;
    update->was_prepared = true;
    schedule_retry(update, quo_mono_us(update->updates->env));
}

static void publish_map_with_state_namespace(struct quo_update *update)
{
    const struct quo_map *newest = &(*update->updates->newest)->map;
    struct quo_map *next = quo_map_new();

    if (next == NULL || newest->namespace_count == QUO_NAMESPACES_MAX) {
        quo_map_free(next);
        finish_update(update, QUO_UPDATE_AWAY);
        return;
    }
    quo_map_copy(next, newest);
    add_cluster_state_namespace(next);
    update->epoch = ++next->epoch;
    quo_map_write(next, &update->text);
    quo_map_free(next);
    const struct quo_slice text = quo_slice(update->text.data, update->text.size);
    if (update->text.failed || send_map_to_nodes(update, text, on_first_map_published) != QUO_OK)
        finish_update(update, QUO_UPDATE_AWAY);
}

uint64_t quo_updates_next_retry_us(const struct quo_updates *updates)
{
    uint64_t deadline = UINT64_MAX;

    for (const struct quo_update *update = updates->waiting; update != NULL;
         update = update->next_waiting)
        deadline = QUO_MIN(deadline, update->look_us);
    return deadline;
}

void quo_updates_retry_waiting(struct quo_updates *updates, uint64_t mono_us)
{
    struct quo_update *update = updates->waiting;

    updates->waiting = NULL;
    while (update != NULL) {
        struct quo_update *next = update->next_waiting;
        if (quo_updates_is_map_in_state_store(updates))
            read_stored_map(update);
        else if (++update->looks == LOOK_MAX)
            fail_update(update);
        else
            schedule_retry(update, mono_us);
        update = next;
    }
}

/* Changing */

static void on_map_write_result(void *context, const struct quo_state_answer *answer)
{
    struct quo_update *update = context;

    /* The refusal of a later attempt says nothing about an earlier one still in flight. */
    update->is_unsure = update->is_unsure || answer->result == QUO_STATE_UNKNOWN;
    if (answer->result == QUO_STATE_DONE)
        publish_map_and_finish(update, QUO_UPDATE_DONE,
                               quo_slice(update->text.data, update->text.size));
    else if (answer->result == QUO_STATE_AWAY || ++update->attempts == ATTEMPTS_MAX)
        fail_update(update);
    else
        read_stored_map(update);
}

static struct quo_cluster_state *choose_state_store(const struct quo_updates *updates,
                                                    bool accepts_loss)
{
    return accepts_loss && updates->survivors != NULL ? updates->survivors : updates->state;
}

/* Returns false if another store decides this map's successor, and then restarts with that one. */
static bool keep_state_store_or_restart(struct quo_update *update, const struct quo_map *map)
{
    struct quo_cluster_state *state =
        choose_state_store(update->updates, map->plan.accept_loss || update->is_alone);

    if (update->state == state)
        return true;
    update->state = state;
    if (++update->attempts < ATTEMPTS_MAX)
        read_stored_map(update);
    else
        fail_update(update);
    return false;
}

/* Skips EPOCH_GAP epochs in a map that is not made from the stored one, and in all that it adds. */
static void skip_epochs_after_state_loss(struct quo_map *next)
{
    if (quo_map_cluster_namespace(next) == NULL && next->namespace_count < QUO_NAMESPACES_MAX)
        add_cluster_state_namespace(next);
    const uint32_t epoch = next->epoch;
    next->epoch += QUO_MIN(EPOCH_GAP, UINT32_MAX - epoch);
    if (next->plan.id == epoch)
        next->plan.id = next->epoch;
    if (!quo_map_has_entries(next))
        return;
    for (uint32_t i = 0; i < next->partition_count; i++) {
        if (next->entries[i].epoch == epoch)
            next->entries[i].epoch = next->epoch;
    }
    next->entries_digest = quo_map_digest_entries(next);
}

/* The stored map is the newest, unless an operator has since loaded a newer file. `kept` is NULL if
 * no map is stored. */
static void make_and_store_next_map(struct quo_update *update, const struct quo_map *kept,
                                    struct quo_slice text)
{
    struct quo_updates *updates = update->updates;
    const struct quo_map *own = &(*updates->newest)->map;
    const struct quo_map *map = kept != NULL && kept->epoch >= own->epoch ? kept : own;

    if (!keep_state_store_or_restart(update, map))
        return;
    update->epoch = map->epoch;
    if (update->decide == NULL) {
        publish_map_and_finish(update, QUO_UPDATE_NOTHING,
                               map == own ? (*updates->newest)->text : text);
        return;
    }
    struct quo_map *next = quo_map_new();
    if (next == NULL) {
        fail_update(update);
        return;
    }
    if (!update->decide(update->context, map, next)) {
        quo_map_free(next);
        if (map->epoch > own->epoch) /* The proxy that changed it may not have told the nodes. */
            publish_map_and_finish(update, QUO_UPDATE_NOTHING, text);
        else
            finish_update(update, QUO_UPDATE_NOTHING);
        return;
    }
    if (update->is_alone || update->is_stored_invalid)
        skip_epochs_after_state_loss(next);
    quo_plan_record_removed_nodes(map, next, quo_wall_ms(updates->env));
    quo_text_free(&update->text);
    update->text = (struct quo_text){0};
    quo_map_write(next, &update->text);
    update->epoch = next->epoch;
    /* No proxy could read an invalid map back, so it would block every later change. */
    char why[256];
    const bool is_valid = quo_map_check(next, why, sizeof why) == QUO_OK;
    quo_map_free(next);
    if (!is_valid)
        log_invalid_map(updates, "this proxy", why);
    if (update->text.failed || !is_valid)
        fail_update(update);
    else
        update->state->ops->cas(update->state, QUO_STATE_MAP, update->version,
                                quo_slice(update->text.data, update->text.size),
                                on_map_write_result, update);
}

/* Recognises that an earlier attempt with an unknown outcome did take effect. */
static bool is_stored_map_ours(const struct quo_update *update, struct quo_slice bytes)
{
    return update->attempts > 0 && bytes.len > 0 &&
           quo_slice_equal(bytes, quo_slice(update->text.data, update->text.size));
}

/* Returns a reference to the stored map, or NULL if it cannot be parsed. It usually equals this
 * proxy's own, which saves parsing; the mover reads it several times a second. */
static struct quo_map_snapshot *parse_stored_map(struct quo_update *update, struct quo_slice text)
{
    struct quo_map_snapshot *newest = *update->updates->newest, *kept;
    char why[256];

    if (quo_slice_equal(text, newest->text))
        return quo_map_snapshot_acquire(newest);
    const enum quo_status status = quo_map_snapshot_parse(text, &kept, why, sizeof why);
    update->is_stored_invalid = status != QUO_OK && status != QUO_NO_MEMORY;
    if (update->is_stored_invalid)
        log_invalid_map(update->updates, "the cluster's state", why);
    return status == QUO_OK ? kept : NULL;
}

/* A proxy that keeps no map may have been started with a stale file whose epoch was raised. */
static bool would_undo_stored_map(const struct quo_map *own, const struct quo_map *kept)
{
    char why[256];

    return own->epoch > kept->epoch && !own->plan.accept_loss &&
           (quo_map_find_undone_namespace(kept, own) != NULL ||
            !quo_closings_equal(&kept->closings, &own->closings) ||
            quo_map_check_no_moves_lost(kept, own, why, sizeof why) != QUO_OK);
}

/* A stored map blocks every change if no process can read it [G7], or if the nodes refuse it [C11].
 * But an unreadable one that a node has adopted is only too new for this proxy. */
static void build_on_own_map_if_in_force(void *context, const struct quo_survey_answer *answers,
                                         uint32_t count)
{
    struct quo_update *update = context;
    const struct quo_map *own = &(*update->updates->newest)->map;
    bool agrees[QUO_NODES_MAX] = {};
    uint32_t newest = 0;

    for (uint32_t i = 0; i < count; i++) {
        struct quo_msg_mapped mapped;
        if (!answers[i].is_there || quo_msg_mapped_decode(answers[i].body, &mapped) != QUO_OK)
            continue;
        agrees[answers[i].node] = mapped.epoch == own->epoch;
        newest = QUO_MAX(newest, mapped.epoch);
    }
    update->updates->untaken_epoch = newest != 0 && newest < own->epoch ? own->epoch : 0;
    const bool have_most = quo_map_is_majority(update->updates->map, agrees);
    if (update->is_stored_invalid ? newest == own->epoch && have_most : newest >= own->epoch)
        make_and_store_next_map(update, NULL, quo_slice(NULL, 0));
    else
        fail_update(update);
}

static void ask_nodes_for_epochs(struct quo_update *update)
{
    update->epoch = UINT32_MAX; /* Nodes then answer with their epoch alone. */
    if (send_map_to_nodes(update, quo_slice(NULL, 0), build_on_own_map_if_in_force) != QUO_OK)
        fail_update(update);
}

static void on_stored_map_read(void *context, const struct quo_state_answer *answer)
{
    struct quo_update *update = context;
    struct quo_map_snapshot *kept = NULL;

    if (answer->result != QUO_STATE_DONE) {
        /* Loops and proxies learn of the new namespace one after the other. */
        if (update->was_prepared && ++update->attempts < ATTEMPTS_MAX)
            schedule_retry(update, quo_mono_us(update->updates->env));
        else
            fail_update(update);
        return;
    }
    if (is_stored_map_ours(update, answer->bytes)) {
        publish_map_and_finish(update, QUO_UPDATE_DONE, answer->bytes);
        return;
    }
    update->version = answer->version;
    update->is_stored_invalid = false;
    if (answer->bytes.len > 0)
        kept = parse_stored_map(update, answer->bytes);
    if (update->is_stored_invalid ||
        (kept != NULL && would_undo_stored_map(&(*update->updates->newest)->map, &kept->map)))
        ask_nodes_for_epochs(update);
    else if (answer->bytes.len > 0 && kept == NULL)
        fail_update(update);
    else
        make_and_store_next_map(update, kept != NULL ? &kept->map : NULL, answer->bytes);
    quo_map_snapshot_release(kept);
}

static void read_stored_map(struct quo_update *update)
{
    update->state->ops->get(update->state, QUO_STATE_MAP, on_stored_map_read, update);
}

bool quo_updates_is_map_in_state_store(const struct quo_updates *updates)
{
    return updates->state->service != NULL || quo_map_cluster_namespace(updates->map) != NULL;
}

void quo_updates_find_informed(const struct quo_updates *updates, const struct quo_map *map,
                               uint32_t epoch, bool ret[QUO_NODES_MAX])
{
    for (uint32_t i = 0; i < map->node_count; i++) {
        const int own = quo_map_node(updates->map, map->nodes[i].replica);
        ret[i] = own >= 0 && updates->node_epochs[own] >= epoch;
    }
}

static void begin_map_update(struct quo_updates *updates, bool is_alone,
                             quo_update_decide_fn *decide_fn, quo_updated_fn *done, void *context)
{
    const bool accepts_loss = (*updates->newest)->map.plan.accept_loss;
    struct quo_update *update = calloc(1, sizeof *update);

    if (update == NULL) {
        done(context, QUO_UPDATE_AWAY, 0);
        return;
    }
    *update = (struct quo_update){
        .next = updates->running,
        .updates = updates,
        .state = choose_state_store(updates, is_alone || accepts_loss),
        .is_alone = is_alone,
        .decide = decide_fn,
        .done = done,
        .context = context,
    };
    updates->running = update;
    if (is_alone || quo_updates_is_map_in_state_store(updates))
        read_stored_map(update);
    else
        publish_map_with_state_namespace(update);
}

bool quo_update_decide_no_change(void *context, const struct quo_map *map, struct quo_map *next)
{
    (void)context, (void)map, (void)next;
    return false;
}

void quo_update_begin(struct quo_updates *updates, quo_update_decide_fn *decide_fn,
                      quo_updated_fn *done, void *context)
{
    begin_map_update(updates, false, decide_fn, done, context);
}

void quo_update_send_map_to_nodes(struct quo_updates *updates, quo_updated_fn *done, void *context)
{
    begin_map_update(updates, false, NULL, done, context);
}

void quo_update_begin_without_quorum(struct quo_updates *updates, quo_update_decide_fn *decide_fn,
                                     quo_updated_fn *done, void *context)
{
    begin_map_update(updates, true, decide_fn, done, context);
}
