/* Has deferred additions folded into their slots, and until then keeps slots and notes from
 * forgetting keys (api/protocol/deferred.md).
 *
 * A partition is flagged with the first such record. While all its replicas are up, its counters
 * are read page by page, and a proxy is asked to fold each record whose key belongs to this node.
 * The flag goes when a whole pass has found none. */
#include <stdio.h>
#include <stdlib.h>

#include "api/shared/rpc/deferred.h"
#include "quorate/own_namespace.h"
#include "storage-node/background/counter_walk.h"
#include "storage-node/background/internal.h"

/* Under META: "deferred", be16 partition -> be64 oldest_ms | be64 change_ms. Older releases wrote
 * only the first. */
#define PREFIX "deferred"
#define PREFIX_LEN (sizeof PREFIX - 1)
#define KEY_LEN (PREFIX_LEN + 2)
#define ROUND_PAUSE_US 500000u /* after all partitions have had their turn */

struct deferred_flag {
    uint64_t oldest_ms;  /* the oldest version since it was raised; 0 if it is down */
    uint64_t sequence;   /* of the last group that brought such a record */
    uint64_t lowered_us; /* when it last went down; 0 if it never did */
    uint64_t change_ms;  /* The last change of replicas, if it concerns none of the records. */
};

struct quo_deferrals {
    uint32_t raised, partition; /* how many flags are up, and whose turn it is */
    bool is_passing, has_found;
    uint64_t sequence; /* what was on disk when the pass began */
    struct quo_counter_walk walk;
    struct deferred_flag flags[];
};

/* Flags */

static struct quo_slice make_pending_flag_key(uint32_t partition, uint8_t out[KEY_LEN])
{
    memcpy(out, PREFIX, PREFIX_LEN);
    quo_put_u16(out + PREFIX_LEN, (uint16_t)partition);
    return quo_slice(out, KEY_LEN);
}

static struct deferred_flag *set_pending_flag(struct quo_deferrals *d, uint32_t partition,
                                              uint64_t ms)
{
    struct deferred_flag *flag = &d->flags[partition];
    d->raised += flag->oldest_ms == 0;
    if (flag->oldest_ms == 0 || ms < flag->oldest_ms)
        flag->oldest_ms = QUO_MAX(ms, 1u);
    return flag;
}

static void set_and_store_pending_flag(struct quo_group *group,
                                       const struct quo_data_request *request)
{
    const struct quo_server *server = group->server;
    const uint32_t partition = request->partition;
    const uint64_t ms = quo_version_ms(request->version);
    const bool has_moved = quo_deferred_add_oldest_moved_ms(server, partition) != UINT64_MAX ||
                           quo_keyed_has_moved_before(server, partition, request->ns, ms);
    struct deferred_flag *flag = set_pending_flag(server->background->deferrals, partition, ms);
    uint8_t key[KEY_LEN], value[16];
    flag->sequence = group->sequence;
    flag->change_ms = has_moved ? 0 : server->background->moves.formers[partition].since_ms;
    quo_put_u64(value, flag->oldest_ms);
    quo_put_u64(value + 8, flag->change_ms);
    quo_group_put(group, QUO_FAMILY_META, make_pending_flag_key(partition, key),
                  quo_slice(value, sizeof value));
}

static void clear_pending_flag(struct quo_server *server, struct quo_deferrals *d)
{
    struct quo_group *group = NULL;
    uint8_t key[KEY_LEN];
    if (quo_request_may_write(server, KEY_LEN) == QUO_OK)
        group = quo_group_gather(server, KEY_LEN);
    if (group == NULL)
        return;
    quo_group_delete(group, QUO_FAMILY_META, make_pending_flag_key(d->partition, key));
    d->flags[d->partition] = (struct deferred_flag){.lowered_us = quo_mono_us(server->env)};
    d->raised--;
}

static bool load_stored_flag(void *context, struct quo_slice key, struct quo_slice value)
{
    struct quo_server *server = context;
    if (key.len != KEY_LEN || value.len < 8 ||
        quo_get_u16(key.data + PREFIX_LEN) >= server->partition_count)
        return true;
    struct deferred_flag *flag = set_pending_flag(
        server->background->deferrals, quo_get_u16(key.data + PREFIX_LEN), quo_get_u64(value.data));
    flag->change_ms = value.len >= 16 ? quo_get_u64(value.data + 8) : 0;
    return true;
}

uint32_t quo_server_count_deferring_partitions(const struct quo_server *server)
{
    return server->background->deferrals->raised;
}

/* Keys and notes that are kept while a flag is up */

uint64_t quo_deferred_add_oldest_moved_ms(const struct quo_server *server, uint32_t partition)
{
    const struct deferred_flag *flag = &server->background->deferrals->flags[partition];
    const uint64_t change_ms = server->background->moves.formers[partition].since_ms;
    return flag->oldest_ms != 0 && flag->change_ms != change_ms ? flag->oldest_ms : UINT64_MAX;
}

/* A read that has met the last record may go on until its deadline. */
uint64_t quo_deferred_add_all_done_at_us(const struct quo_server *server, uint32_t partition)
{
    const struct deferred_flag *flag = &server->background->deferrals->flags[partition];
    const uint64_t grace_ms = server->background->collector->grace_ms;
    if (flag->oldest_ms != 0)
        return UINT64_MAX;
    return flag->lowered_us == 0 ? 0
                                 : flag->lowered_us + QUO_MIN(grace_ms, QUO_TIMEOUT_MAX_MS) * 1000;
}

/* [Q8] The retention runs only up to the moment at which no replica had a deferred record. */
static void extend_idempotency_retention(const struct quo_server *server,
                                         const struct quo_data_request *request, uint32_t *ret_s)
{
    const struct quo_entry *entry = &request->entry;
    if (server->mesh == NULL || QUO_MUTANT(DEFERRED_KEY_AGES))
        return;
    const uint64_t now_us = quo_mono_us(server->env);
    uint64_t equal_us = now_us;
    for (uint8_t i = 0; i < entry->n && i < quo_entry_count_holders(entry, request->ns); i++)
        if (entry->replicas[i] != server->replica)
            equal_us = QUO_MIN(
                equal_us, quo_exchanges_equal_us(server, request->partition, entry->replicas[i]));
    const bool is_known = equal_us > quo_deferred_add_all_done_at_us(server, request->partition);
    *ret_s = is_known ? (uint32_t)((now_us - equal_us) / 1000000) : UINT32_MAX / 2;
}

/* [Q4] After a move, readers could not tell whose notes may have the key. */
static void check_deferring_allowed(const struct quo_server *server,
                                    const struct quo_data_request *request, bool *ret)
{
    *ret = server->mesh != NULL &&
           !quo_keyed_may_have_former_slot_owner(server, request->partition, request->ns);
}

/* Passes */

/* A record that was not folded is found again by the next pass. */
static struct quo_slice choose_addition_to_fold(struct quo_server *server,
                                                const struct quo_range_entry *record)
{
    struct quo_deferrals *d = server->background->deferrals;
    const struct quo_entry *entry = &server->partitions[d->partition].entry;
    const uint32_t id = quo_get_u32(record->key.data + 2);
    const struct quo_namespace *ns = quo_request_namespace(server, id);
    const struct quo_slice key = quo_user_key(record->key);
    if (!quo_deferred_add_is_pending(id, key, record->value) || ns == NULL ||
        quo_namespace_is_removed(ns) ||
        !quo_entry_has_replica_in_first_n(entry, server->replica,
                                          quo_entry_count_holders(entry, ns)))
        return quo_slice(NULL, 0);
    d->has_found = true;
    const struct quo_opid opid = quo_deferred_add_opid_of_key(key);
    const uint8_t adders = QUO_MIN(entry->n, quo_entry_count_adders(entry, ns));
    const bool is_ours =
        quo_slot_choose(quo_get_u64(opid.bytes), entry->replicas, adders) == server->replica;
    return is_ours && !QUO_MUTANT(DEFERRED_NOT_FOLDED) ? key : quo_slice(NULL, 0);
}

static bool are_all_replicas_up(const struct quo_server *server, uint32_t partition)
{
    const struct quo_entry *entry = &server->partitions[partition].entry;
    uint64_t up_us;
    for (uint8_t i = 0; i < entry->n; i++)
        if (entry->replicas[i] != server->replica &&
            !quo_exchanges_is_up(server, entry->replicas[i], &up_us))
            return false;
    return true;
}

static void begin_fold_pass(struct quo_server *server, struct quo_deferrals *d)
{
    while (d->partition < server->partition_count &&
           (d->flags[d->partition].oldest_ms == 0 || !are_all_replicas_up(server, d->partition)))
        d->partition++;
    if (d->partition == server->partition_count) {
        d->partition = 0;
        d->walk.wake_us = quo_mono_us(server->env) + ROUND_PAUSE_US;
        return;
    }
    d->is_passing = true;
    d->has_found = false;
    d->sequence = server->stored_sequence;
    quo_counter_walk_begin(server, &d->walk, d->partition, choose_addition_to_fold);
}

/* The task */

static uint64_t next_deadline(const struct quo_server *server)
{
    const struct quo_deferrals *d = server->background->deferrals;
    return d->raised == 0 || server->mesh == NULL ? UINT64_MAX
                                                  : quo_counter_walk_deadline(server, &d->walk);
}

static void advance_fold_pass(struct quo_server *server)
{
    struct quo_deferrals *d = server->background->deferrals;
    if (d->raised == 0 || quo_mono_us(server->env) < next_deadline(server))
        return;
    if (!d->is_passing) {
        begin_fold_pass(server, d);
    } else if (!quo_counter_walk_go_on(&d->walk)) {
        if (!d->has_found && !d->walk.has_failed && d->flags[d->partition].sequence <= d->sequence)
            clear_pending_flag(server, d);
        d->is_passing = false;
        d->partition++;
    }
}

static enum quo_status load_deferral_state(struct quo_server *server,
                                           const struct quo_server_options *options, char *why,
                                           size_t why_size)
{
    (void)options;
    server->background->deferrals = calloc(
        1, sizeof(struct quo_deferrals) + server->partition_count * sizeof(struct deferred_flag));
    if (server->background->deferrals == NULL)
        return QUO_NO_MEMORY;
    const enum quo_status status =
        quo_tasks_scan_meta_prefix(server, PREFIX, load_stored_flag, server);
    if (status != QUO_OK)
        snprintf(why, why_size, "which partitions have deferred additions cannot be read: %s",
                 quo_status_text(status));
    return status;
}

static void free_deferrals(struct quo_server *server)
{
    struct quo_deferrals *d = server->background->deferrals;
    if (d == NULL)
        return;
    quo_counter_walk_release(server, &d->walk);
    free(d);
}

static bool is_task_idle(const struct quo_server *server)
{
    return !server->background->deferrals->walk.is_reading;
}

const struct quo_node_task quo_deferred_task = {
    .open = load_deferral_state,
    .free = free_deferrals,
    .turn = advance_fold_pass,
    .deadline = next_deadline,
    .idle = is_task_idle,
    .allow_deferring = check_deferring_allowed,
    .on_deferred = set_and_store_pending_flag,
    .keep_keys = extend_idempotency_retention,
};
