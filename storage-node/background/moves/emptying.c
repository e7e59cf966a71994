/* Deletes all data of a partition, page by page. It uses ordinary writes, so that caches of records
 * are updated. Nobody reads or writes the partition meanwhile: this node either is a new replica
 * that serves nothing yet [J1], or has left it [J4]. A replica that stays deletes only its strays,
 * and serves its other namespaces meanwhile [K9]. */
#include "storage-node/background/internal.h"

/* The keys of the first two begin with the partition number. META has the expiry index. */
static const enum quo_family families[] = {QUO_FAMILY_DATA, QUO_FAMILY_PROMISE, QUO_FAMILY_META};

static bool keeps_partition(const struct quo_server *server, uint32_t partition)
{
    const struct quo_partition *ours = &server->partitions[partition];
    return !ours->has_leftovers && quo_entry_has_replica(&ours->entry, server->replica);
}

/* The map's n decides, not the entry's: the strays' namespace may be growing again. */
static bool should_keep_key(const struct quo_server *server, const uint8_t *key)
{
    const struct quo_namespace *ns = quo_request_namespace(server, quo_get_u32(key + 2));
    const uint16_t partition = quo_get_u16(key);
    return keeps_partition(server, partition) &&
           (ns == NULL || quo_entry_has_replica_in_first_n(&server->partitions[partition].entry,
                                                           server->replica, ns->n));
}

static void rewind_to_partition_start(struct quo_emptying *emptying)
{
    quo_put_u16(emptying->lo, (uint16_t)emptying->partition);
    emptying->lo_len = 2;
    emptying->hi_len = quo_partition_end_key(emptying->partition, emptying->hi);
    if (emptying->family < QUO_COUNT(families) && families[emptying->family] == QUO_FAMILY_META) {
        emptying->lo_len = quo_expiry_index_key(emptying->partition, 0, emptying->lo).len;
        emptying->hi_len = quo_expiry_index_key(emptying->partition, UINT64_MAX, emptying->hi).len;
    }
}

static void begin_emptying(struct quo_server *server, uint32_t partition)
{
    struct quo_emptying *emptying = &server->background->moves.emptying;
    emptying->active = true;
    emptying->again = emptying->found = false;
    emptying->partition = partition;
    emptying->family = 0;
    emptying->wake_us = 0;
    rewind_to_partition_start(emptying);
    if (server->background->trees != NULL)
        quo_trees_invalidate(server, partition);
}

void quo_emptying_start(struct quo_server *server, uint32_t partition)
{
    QUO_REQUIRE(!server->background->moves.emptying.active &&
                !server->background->moves.emptying.ranging);
    begin_emptying(server, partition);
}

/* Returns whether the data should still be deleted, which a new entry may have changed. */
static bool should_still_empty(const struct quo_server *server, uint32_t partition)
{
    const struct quo_partition *ours = &server->partitions[partition];
    return ours->adopting == NULL && (ours->has_strays || !keeps_partition(server, partition));
}

/* Returns false if the deletion cannot be written now. */
static bool delete_key(struct quo_server *server, enum quo_family family,
                       const struct quo_range_entry *entry)
{
    const size_t need = entry->key.len + sizeof(struct quo_slice);
    struct quo_group *group = NULL;
    if (quo_request_may_write(server, need) == QUO_OK)
        group = quo_group_gather(server, need);
    if (group == NULL)
        return false;
    if (family == QUO_FAMILY_DATA)
        quo_store_note_replaced(server->store, group->commit.batch,
                                (struct quo_replaced){.size = entry->value_len});
    quo_group_delete(group, family, entry->key);
    quo_group_account(group, need);
    return true;
}

/* The next page begins after the last key that was deleted. */
static void delete_keys_of_page(struct quo_server *server)
{
    struct quo_emptying *emptying = &server->background->moves.emptying;
    struct quo_range_entry entry;
    size_t at = 0;
    while (quo_range_next(&emptying->range, &at, &entry)) {
        if (families[emptying->family] != QUO_FAMILY_META &&
            should_keep_key(server, entry.key.data)) {
            quo_put_u32(emptying->lo + 2, quo_get_u32(entry.key.data + 2) + 1);
            emptying->lo_len = QUO_STORAGE_KEY_PREFIX;
            return;
        }
        if (keeps_partition(server, emptying->partition))
            QUO_PROBE(STRAY_DELETED);
        if (!delete_key(server, families[emptying->family], &entry)) {
            emptying->wake_us = quo_mono_us(server->env) + QUO_MOVES_REST_US;
            return;
        }
        if (families[emptying->family] == QUO_FAMILY_DATA) {
            quo_store_outdate(server->store, entry.key, entry.value_len);
            quo_usage_adjust_for_record(server, &entry, -1);
        }
        emptying->found = true;
        emptying->lo_len = QUO_MIN(entry.key.len, sizeof emptying->lo - 1);
        memcpy(emptying->lo, entry.key.data, emptying->lo_len);
        emptying->lo[emptying->lo_len++] = 0;
    }
    if (emptying->range.more)
        return;
    emptying->family++;
    rewind_to_partition_start(emptying);
}

static void on_page_read(struct quo_load *load)
{
    struct quo_server *server = load->context;
    struct quo_emptying *emptying = &server->background->moves.emptying;
    emptying->ranging = false;
    if (load->status == QUO_IO_ERROR)
        quo_count(&server->stats.io_errors, 1);
    /* A damaged index may stay, because its entries are allowed to be outdated. */
    if (load->status == QUO_CORRUPT && load->family == QUO_FAMILY_META && !emptying->again)
        emptying->family++;
    else if (load->status != QUO_OK)
        emptying->wake_us = quo_mono_us(server->env) + QUO_MOVES_REST_US;
    else if (!emptying->again && !server->draining &&
             should_still_empty(server, emptying->partition)) {
        if (emptying->range.count > 0)
            emptying->wake_us = quo_mono_us(server->env) + QUO_EMPTYING_PAUSE_US;
        delete_keys_of_page(server);
    }
    server->store->ops->range_release(server->store, &emptying->range);
}

static void start_page_read(struct quo_server *server)
{
    struct quo_emptying *emptying = &server->background->moves.emptying;
    emptying->range = (struct quo_range){
        .load = {.family = families[emptying->family], .done = on_page_read, .context = server},
        .lo = quo_slice(emptying->lo, emptying->lo_len),
        .hi = quo_slice(emptying->hi, emptying->hi_len),
        .count_max = QUO_EMPTYING_ENTRIES_MAX,
        .bytes_max = QUO_EMPTYING_BYTES_MAX,
        .value_max = QUO_RECORD_EXPIRY_HEAD,
    };
    emptying->ranging = true;
    server->store->ops->range(server->store, &emptying->range);
}

/* Called when the partition is empty on disk too. */
static void reset_emptied_partition(struct quo_server *server, uint32_t partition)
{
    const bool had_only_strays = keeps_partition(server, partition);
    server->partitions[partition].has_leftovers = server->partitions[partition].has_strays = false;
    server->background->moves.leave_us[partition] = server->background->moves.look_us = 0;
    quo_arrivals_on_emptied(server, partition);
    if (had_only_strays) {
        if (server->background->trees != NULL)
            quo_trees_invalidate(server, partition);
        return;
    }
    quo_horizon_forget_partition(server, partition);
    quo_returning_resume_voting(server, partition);
    quo_holes_forget_partition(server, partition);
    if (server->background->trees != NULL)
        quo_trees_reset_to_empty(server, partition);
}

/* Deletes the floors and the "arrive" mark, no earlier than the last of the data. A new replica
 * serves nothing until that is on disk; meanwhile other partitions are emptied. */
static void queue_final_metadata_deletes(struct quo_server *server)
{
    struct quo_moves *moves = &server->background->moves;
    struct quo_emptying *emptying = &moves->emptying;
    struct quo_group *group = NULL;
    if (moves->emptied_count < QUO_EMPTIED_MAX && quo_request_may_write(server, 0) == QUO_OK)
        group = quo_group_gather(server, 0);
    if (group == NULL) {
        emptying->wake_us = quo_mono_us(server->env) + QUO_MOVES_REST_US;
        return;
    }
    if (!keeps_partition(server, emptying->partition))
        quo_floors_forget(group, emptying->partition);
    quo_moves_delete_leftovers_mark(group, emptying->partition);
    moves->emptied[moves->emptied_count++] =
        (struct quo_emptied){.partition = emptying->partition, .sequence = group->sequence};
    emptying->active = false;
    moves->look_us = 0;
}

static void unlist_emptied_partition(struct quo_moves *moves, uint32_t at)
{
    moves->emptied[at] = moves->emptied[--moves->emptied_count];
}

static void finish_committed_emptyings(struct quo_server *server)
{
    struct quo_moves *moves = &server->background->moves;
    for (uint32_t i = moves->emptied_count; i-- > 0;) {
        const struct quo_emptied emptied = moves->emptied[i];
        if (emptied.sequence > server->stored_sequence)
            continue;
        unlist_emptied_partition(moves, i);
        reset_emptied_partition(server, emptied.partition);
    }
}

bool quo_emptying_is_awaiting_commit(const struct quo_server *server, uint32_t partition)
{
    for (uint32_t i = 0; i < server->background->moves.emptied_count; i++)
        if (server->background->moves.emptied[i].partition == partition)
            return true;
    return false;
}

void quo_emptying_on_map_entry_changed(struct quo_server *server, uint32_t partition)
{
    struct quo_moves *moves = &server->background->moves;
    if (moves->emptying.active && moves->emptying.partition == partition)
        moves->emptying.again = true;
    for (uint32_t i = moves->emptied_count; i-- > 0;)
        if (moves->emptied[i].partition == partition)
            unlist_emptied_partition(moves, i);
}

void quo_emptying_on_commit_failed(struct quo_server *server)
{
    server->background->moves.emptying.again = server->background->moves.emptying.active;
    server->background->moves.emptied_count = 0;
}

/* Stops emptying, because a new entry has made this an ordinary partition again. */
static void cancel_emptying(struct quo_server *server)
{
    server->background->moves.emptying.active = false;
    server->background->moves.look_us = 0;
}

/* An earlier read may still return a record that is now deleted, and a later write could use it. */
static bool has_reads_of_deleted_keys(const struct quo_server *server, uint32_t partition)
{
    for (const struct quo_reading *at = server->readings; at != NULL; at = at->next)
        if (quo_get_u16(at->key) == partition && !should_keep_key(server, at->key))
            return true;
    return false;
}

static void read_next_page_or_finish(struct quo_server *server)
{
    struct quo_emptying *emptying = &server->background->moves.emptying;
    const struct quo_partition *ours = &server->partitions[emptying->partition];
    if (emptying->family < QUO_COUNT(families))
        start_page_read(server);
    else if (has_reads_of_deleted_keys(server, emptying->partition) ||
             quo_displaced_has_obsolete(server, emptying->partition))
        emptying->wake_us = quo_mono_us(server->env) + QUO_MOVES_REST_US;
    else if (emptying->found || ours->has_leftovers || ours->has_strays ||
             quo_floors_have_gate(ours->floors))
        queue_final_metadata_deletes(server);
    else {
        emptying->active = false;
        reset_emptied_partition(server, emptying->partition);
    }
}

void quo_emptying_continue(struct quo_server *server)
{
    struct quo_emptying *emptying = &server->background->moves.emptying;
    finish_committed_emptyings(server);
    if (!emptying->active || quo_mono_us(server->env) < quo_emptying_deadline(server))
        return;
    if (!should_still_empty(server, emptying->partition))
        cancel_emptying(server);
    else if (emptying->again)
        begin_emptying(server, emptying->partition);
    else if (quo_tasks_should_delay_writes(server))
        emptying->wake_us = quo_mono_us(server->env) + QUO_MOVES_REST_US;
    else
        read_next_page_or_finish(server);
}

uint64_t quo_emptying_deadline(const struct quo_server *server)
{
    const struct quo_emptying *emptying = &server->background->moves.emptying;
    const bool waits =
        emptying->ranging || server->partitions[emptying->partition].adopting != NULL;
    return waits ? UINT64_MAX : emptying->wake_us;
}
