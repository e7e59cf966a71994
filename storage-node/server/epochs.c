/* The entry in force of every partition: stored under META, taken from the map at start and from
 * requests that carry a newer one. */
#include <stdlib.h>

#include "storage-node/server/internal.h"

static void put_entry(struct quo_group *group, uint16_t partition, const struct quo_entry *entry)
{
    uint8_t key[QUO_EPOCH_KEY_LEN];
    uint8_t value[QUO_ENTRY_SIZE_MAX];
    memcpy(key, QUO_EPOCH_PREFIX, QUO_EPOCH_PREFIX_LEN);
    quo_put_u16(key + QUO_EPOCH_PREFIX_LEN, partition);
    quo_entry_encode(entry, value);
    quo_group_put(group, QUO_FAMILY_META, quo_slice(key, sizeof key),
                  quo_slice(value, quo_entry_encoded_size(entry)));
}

struct quo_fence_verdict quo_epochs_fence(const struct quo_server *server, uint32_t partition,
                                          const struct quo_entry *carried)
{
    const struct quo_entry *mine = &server->partitions[partition].entry;
    struct quo_fence_verdict verdict = quo_replica_fence(mine, carried, server->replica);
    if (carried->growth.needs_map > server->followed.epoch)
        verdict = (struct quo_fence_verdict){.status = QUO_BUSY};
    if (verdict.adopt && server->fixed_replicas && quo_replica_unmoved(mine, carried))
        verdict = (struct quo_fence_verdict){.status = QUO_WRONG_CLUSTER};
    return verdict;
}

/* Nobody has an answer in the new epoch yet, so what completes in the old one still counts. Clients
 * would wait for the disk with each step of a plan. */
bool quo_epochs_read_former(const struct quo_server *server, const struct quo_data_request *request)
{
    const struct quo_entry *former = server->partitions[request->partition].former;
    return former != NULL && request->op == QUO_OP_QUERY && request->count_max == 0 &&
           quo_entry_equal(former, &request->entry) &&
           quo_entry_has_replica(former, server->replica);
}

static void begin_serving(struct quo_server *server)
{
    free(server->replaced);
    server->replaced = NULL;
    server->serving = true;
}

enum quo_status quo_epochs_start(struct quo_server *server)
{
    struct quo_group *group = NULL;
    for (uint32_t i = 0; i < server->partition_count; i++) {
        if (!server->partitions[i].unstored)
            continue;
        if (group == NULL && (group = quo_group_gather(server, 0)) == NULL)
            return QUO_NO_MEMORY;
        put_entry(group, (uint16_t)i, &server->partitions[i].entry);
        QUO_TASKS_CALL(server, start_entry, group, i);
    }
    if (group == NULL)
        begin_serving(server);
    else
        group->starts = true;
    return QUO_OK;
}

enum quo_status quo_epochs_adopt(struct quo_server *server, uint16_t partition,
                                 const struct quo_entry *entry)
{
    size_t need = sizeof(struct quo_adoption) + QUO_EPOCH_KEY_LEN + quo_entry_encoded_size(entry);
    enum quo_status status = quo_request_may_write(server, need);
    if (status != QUO_OK)
        return status;
    struct quo_group *group = quo_group_gather(server, need);
    if (group == NULL)
        return QUO_BUSY;
    struct quo_adoption *adoption = quo_arena_alloc(&group->arena, sizeof *adoption);
    if (adoption == NULL)
        return QUO_BUSY;
    struct quo_partition *ours = &server->partitions[partition];
    *adoption = (struct quo_adoption){
        .next = group->adoptions,
        .partition = partition,
        .previous = ours->entry,
        .has_leftovers = ours->has_leftovers,
        .has_strays = ours->has_strays,
    };
    group->adoptions = adoption;
    ours->former = ours->adopting == NULL ? &adoption->previous : NULL;
    put_entry(group, partition, entry);
    QUO_TASKS_CALL(server, follow_entry, group, partition, &ours->entry, entry);
    quo_group_account(group, need);
    ours->has_moved = ours->entry.state != QUO_ENTRY_NORMAL;
    ours->entry = *entry;
    ours->adopting = group;
    if (!QUO_MUTANT(STALE_HOLDINGS))
        quo_holdings_forget(&server->holdings);
    quo_count(&server->stats.adopted, 1);
    return QUO_OK;
}

void quo_epochs_settle(struct quo_group *group)
{
    struct quo_server *server = group->server;
    for (struct quo_adoption *at = group->adoptions; at != NULL; at = at->next) {
        struct quo_partition *ours = &server->partitions[at->partition];
        ours->former = NULL;
        if (ours->adopting == group)
            ours->adopting = NULL;
    }
    if (group->adoptions != NULL)
        quo_follow_on_map_entries_stored(server);
    if (!group->starts)
        return;
    for (uint32_t i = 0; i < server->partition_count; i++)
        server->partitions[i].unstored = false;
    begin_serving(server);
}

void quo_epochs_revert(struct quo_group *group)
{
    struct quo_server *server = group->server;
    for (struct quo_adoption *at = group->adoptions; at != NULL; at = at->next) {
        struct quo_partition *ours = &server->partitions[at->partition];
        ours->adopting = NULL;
        ours->former = NULL;
        quo_follow_retry_map_entry_later(server, at->partition, &ours->entry);
        /* Of several lost adoptions of one partition the oldest knows what is on disk. */
        if (at->previous.epoch < ours->entry.epoch) {
            ours->entry = at->previous;
            ours->has_leftovers = at->has_leftovers;
            ours->has_strays = at->has_strays;
            quo_holdings_forget(&server->holdings);
        }
    }
}
