#include "storage-node/server/horizon.h"

#include "storage-node/server/internal.h"

#define VALUE_LEN 8u
#define ROW_BYTES (sizeof QUO_HORIZON_KEY + VALUE_LEN)
#define LEAD ((uint64_t)QUO_HORIZON_LEAD_MS << 16)
#define KEPT_US (QUO_PROMISE_KEPT_MS * UINT64_C(1000))

/* At the start */

enum quo_status quo_horizon_decode(struct quo_horizon *horizon, struct quo_slice value)
{
    if (value.len != VALUE_LEN)
        return QUO_CORRUPT;
    horizon->stored = horizon->coming = quo_get_u64(value.data);
    return QUO_OK;
}

/* After a crash, everything up to the horizon counts as promised [U2]. Partitions that this replica
 * is joining are exempt: their promises were all written, and it must still copy records older than
 * the crash. */
void quo_horizon_apply_to_partitions(struct quo_server *server)
{
    for (uint32_t i = 0; i < server->partition_count && !QUO_MUTANT(HORIZON_FORGOTTEN); i++) {
        struct quo_partition *partition = &server->partitions[i];
        if (!quo_replica_is_joining(&partition->entry, server->replica))
            partition->horizon = server->horizon.stored;
    }
}

/* Returns the horizon of an earlier crash, which must stay even after a normal stop. */
static uint64_t highest_crash_horizon(const struct quo_server *server)
{
    uint64_t highest = 0;
    for (uint32_t i = 0; i < server->partition_count; i++)
        highest = QUO_MAX(highest, server->partitions[i].horizon);
    return highest;
}

bool quo_horizon_is_too_far_ahead(const struct quo_server *server)
{
    const struct quo_version horizon = {.hlc = highest_crash_horizon(server)};
    return quo_version_ms(horizon) > quo_wall_ms(server->env) + QUO_SKEW_MAX_MS;
}

/* Promising */

static struct quo_version horizon_as_version(uint64_t hlc)
{
    return hlc == 0 ? QUO_VERSION_NONE : (struct quo_version){.hlc = hlc, .node = UINT64_MAX};
}

void quo_horizon_add_promises_to_view(const struct quo_server *server,
                                      const struct quo_data_request *request,
                                      struct quo_replica_view *view)
{
    if (!quo_replica_kind_promises(request->ns->kind))
        return;
    quo_view_add_promise(view, quo_promises_find(&server->horizon.promises, request->key));
    if (quo_partition_fills(server, request))
        return;
    /* The horizon is not a promise stored for this key, so it only raises `promised`. */
    view->promised = quo_version_max(
        view->promised, horizon_as_version(server->partitions[request->partition].horizon));
}

static void save_horizon(struct quo_group *group, uint64_t hlc)
{
    struct quo_horizon *horizon = &group->server->horizon;
    uint8_t value[VALUE_LEN];
    quo_put_u64(value, hlc);
    if (hlc == 0)
        quo_group_delete(group, QUO_FAMILY_META, quo_slice_of(QUO_HORIZON_KEY));
    else
        quo_group_put(group, QUO_FAMILY_META, quo_slice_of(QUO_HORIZON_KEY),
                      quo_slice(value, sizeof value));
    group->has_horizon = true;
    group->horizon = horizon->coming = hlc;
    horizon->group = group;
}

/* Returns whether the promise may stay in memory [U4]. On a full disk, only a write shows whether
 * it is still full. A horizon far ahead of the clock would keep this replica from accepting
 * anything after a crash. */
static bool may_promise_in_memory(const struct quo_server *server, uint32_t partition,
                                  struct quo_version ballot)
{
    return server->pause == QUO_OK && !server->failed && !server->horizon.is_left &&
           !quo_replica_must_fill(&server->partitions[partition].entry, server->replica) &&
           quo_version_ms(ballot) <= quo_wall_ms(server->env) + QUO_HORIZON_AHEAD_MS;
}

static bool keep_promise_in_memory(struct quo_server *server, struct quo_slice key,
                                   struct quo_version ballot)
{
    struct quo_horizon *horizon = &server->horizon;
    if (!quo_promises_put(&horizon->promises, key, ballot, quo_mono_us(server->env)))
        return false;
    horizon->newest = QUO_MAX(horizon->newest, ballot.hlc);
    return true;
}

bool quo_horizon_try_promise_in_memory(struct quo_server *server,
                                       const struct quo_data_request *request,
                                       struct quo_group **ret_holder)
{
    struct quo_horizon *horizon = &server->horizon;
    const uint64_t hlc = request->version.hlc;
    struct quo_group *group = NULL;
    if (!may_promise_in_memory(server, request->partition, request->version))
        return false;
    if (hlc > horizon->coming && (group = quo_group_gather(server, ROW_BYTES)) == NULL)
        return false;
    if (!keep_promise_in_memory(server, request->key, request->version))
        return false;
    if (group != NULL)
        save_horizon(group, hlc + LEAD);
    *ret_holder = hlc > horizon->stored ? horizon->group : NULL;
    return true;
}

bool quo_horizon_try_promise_next_ballot(struct quo_group *group,
                                         const struct quo_data_request *request)
{
    struct quo_server *server = group->server;
    if (!may_promise_in_memory(server, request->partition, request->next) ||
        !keep_promise_in_memory(server, request->key, request->next))
        return false;
    if (request->next.hlc > server->horizon.coming)
        save_horizon(group, request->next.hlc + LEAD);
    return true;
}

/* Groups */

static void persist_promise(struct quo_group *group, struct quo_promised *promised)
{
    uint8_t value[QUO_VERSION_SIZE];
    QUO_PROBE(PROMISE_LEFT);
    quo_version_encode(promised->promised, value);
    if (!QUO_MUTANT(PROMISE_NEVER_WRITTEN)) {
        quo_group_put(group, QUO_FAMILY_PROMISE, promised->entry.key,
                      quo_slice(value, sizeof value));
        group->promises++;
    }
    quo_promises_mark_being_written(&group->server->horizon.promises, promised, group->sequence);
}

/* Promises from before this replica joined the partition are dropped with the other leftovers. */
static bool is_stale_promise(const struct quo_server *server, const struct quo_promised *promised)
{
    return server->partitions[quo_get_u16(promised->entry.key.data)].has_leftovers;
}

static void persist_old_promises(struct quo_group *group)
{
    struct quo_server *server = group->server;
    struct quo_promises *promises = &server->horizon.promises;
    const uint64_t now_us = quo_mono_us(server->env);
    for (uint32_t i = 0; i < QUO_PROMISES_AT_ONCE; i++) {
        struct quo_promised *oldest = quo_promises_oldest(promises);
        if (oldest == NULL || now_us < oldest->since_us + KEPT_US)
            return;
        if (is_stale_promise(server, oldest))
            quo_promises_renew(promises, oldest, now_us);
        else
            persist_promise(group, oldest);
    }
}

/* Under load, groups advance the horizon before a PREP has to wait for it [U1]. A later group
 * always has the higher horizon. */
void quo_horizon_write_due_in_group(struct quo_group *group)
{
    const struct quo_horizon *horizon = &group->server->horizon;
    persist_old_promises(group);
    if (horizon->newest != 0 && horizon->newest + LEAD / 2 > horizon->coming && !horizon->is_left &&
        (horizon->group == NULL || horizon->group == group))
        save_horizon(group, horizon->newest + LEAD);
}

/* A record made by consensus replaces the promises up to its version [U3]. */
void quo_horizon_on_group_stored(const struct quo_group *group)
{
    struct quo_horizon *horizon = &group->server->horizon;
    if (group->has_horizon)
        horizon->stored = group->horizon;
    if (horizon->group == group)
        horizon->group = NULL;
    quo_promises_drop_stored(&horizon->promises, group->sequence);
    for (const struct quo_unsynced *at = group->unsynced; at != NULL; at = at->next_in_group)
        if (at->brings_record && !at->view.blind)
            quo_promises_drop_if_superseded(&horizon->promises, at->entry.key, at->view.version);
}

void quo_horizon_on_commit_failed(struct quo_server *server)
{
    struct quo_horizon *horizon = &server->horizon;
    horizon->coming = horizon->stored;
    horizon->group = NULL;
    quo_promises_on_commit_failed(&horizon->promises);
}

void quo_horizon_forget_partition(struct quo_server *server, uint32_t partition)
{
    if (QUO_MUTANT(HORIZON_OUTLIVES_EMPTYING))
        return;
    server->partitions[partition].horizon = 0;
    quo_promises_forget_partition(&server->horizon.promises, partition);
}

/* At the end */

/* Returns false when out of memory. */
static bool persist_all_promises(struct quo_server *server)
{
    struct quo_promises *promises = &server->horizon.promises;
    struct quo_promised *oldest;
    while ((oldest = quo_promises_oldest(promises)) != NULL) {
        struct quo_group *group =
            quo_group_gather(server, oldest->entry.key.len + QUO_VERSION_SIZE);
        if (group == NULL)
            return false;
        if (is_stale_promise(server, oldest))
            quo_promises_drop_if_superseded(promises, oldest->entry.key, oldest->promised);
        else
            persist_promise(group, oldest);
    }
    return true;
}

void quo_horizon_end_turn(struct quo_server *server)
{
    struct quo_horizon *horizon = &server->horizon;
    /* A request that waits for a group or a read may still obtain a promise. */
    const bool is_busy = server->groups != NULL && server->groups->puts > 0;
    if (!server->draining || horizon->is_left || is_busy || server->readings != NULL)
        return;
    horizon->is_left = true;
    const uint64_t lasting = highest_crash_horizon(server);
    if (server->failed || horizon->stored == lasting || !persist_all_promises(server))
        return;
    struct quo_group *group = quo_group_gather(server, ROW_BYTES);
    if (group != NULL)
        save_horizon(group, lasting);
}

bool quo_horizon_is_idle(const struct quo_server *server)
{
    return !server->draining || server->horizon.is_left;
}
