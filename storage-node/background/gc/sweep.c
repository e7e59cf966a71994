/* Drops what is cleared, each record by a write of our own, so that it meets whatever else is
 * written. The records are found by the index (expiry_index.h). If that is incomplete, the whole
 * partition is read instead, and gets a new index. */
#include "storage-node/background/internal.h"

/* Two full pages are read at once, or many small ones, which are then merged. */
#define INDEX_PART_BYTES (2 * (QUO_RANGE_ENTRY_HEADER + QUO_EXPIRY_KEY_LEN + QUO_EXPIRY_PAGE_BYTES))

uint64_t quo_sweep_gone_ms(const struct quo_server *server, uint32_t partition)
{
    const struct quo_collector *collector = server->background->collector;
    uint64_t gone_ms = server->background->trees->partitions[partition].gone_ms;
    if (collector == NULL || !collector->sweep.active || collector->sweep.partition != partition)
        return gone_ms;
    return QUO_MIN(gone_ms, collector->sweep.before_ms);
}

/* What can be dropped */

static bool is_ours(const struct quo_server *server, uint32_t partition,
                    const struct quo_namespace *ns)
{
    const struct quo_entry *entry = &server->partitions[partition].entry;
    for (uint8_t i = 0; i < entry->n && i < quo_entry_count_holders(entry, ns); i++)
        if (entry->replicas[i] == server->replica)
            return true;
    return false;
}

/* As quo_floors_cover has it, what expires in the very millisecond of the floor is dropped as well.
 * If nobody looked for it here, the others would have dropped it, and no two would be equal again.
 */
bool quo_sweep_wanted(const struct quo_server *server, uint32_t partition)
{
    const struct quo_partition *ours = &server->partitions[partition];
    return quo_trees_are_ready(server, partition) && ours->entry.state == QUO_ENTRY_NORMAL &&
           (server->background->trees->partitions[partition].gone_ms <=
                quo_version_ms(ours->floors[QUO_FLOORS_PLAIN].cleared) ||
            (QUO_MUTANT(DROP_UNSEALED) &&
             server->background->trees->partitions[partition].gone_ms != UINT64_MAX));
}

/* Records of a namespace that this node does not know were never compared, so they stay. */
static bool may_drop(const struct quo_server *server, const struct quo_range_entry *entry)
{
    uint32_t partition = server->background->collector->sweep.partition;
    const struct quo_namespace *ns =
        quo_request_namespace(server, quo_get_u32(entry->key.data + 2));
    const struct quo_floors *floors = server->partitions[partition].floors;
    return ns != NULL && is_ours(server, partition, ns) &&
           (quo_floors_cover(floors[quo_floor_set_of(server, ns->id)].cleared, entry->value) ||
            QUO_MUTANT(DROP_UNSEALED));
}

static void drop(struct quo_server *server, const struct quo_range_entry *entry,
                 struct quo_version version)
{
    struct quo_sweep *sweep = &server->background->collector->sweep;
    struct quo_data_request request =
        quo_write_own(server, sweep->dropping.id, QUO_OP_DROP,
                      &server->partitions[sweep->partition].entry, entry->key);
    request.version = version;
    sweep->dropping.waits++;
    quo_write_start(server, &request, 0);
}

static void on_dropped(struct quo_server *server, struct quo_question *question,
                       const struct quo_peer_answer *answer)
{
    struct quo_sweep *sweep = QUO_CONTAINER_OF(question, struct quo_sweep, dropping);
    /* A record that has just replaced this one may rely on its entry in the index. */
    if (answer->reply->status == QUO_OK)
        quo_count(&server->stats.collected, 1);
    else if (answer->reply->status != QUO_SUPERSEDED ||
             !quo_version_is_none(answer->reply->version))
        sweep->must_repeat = true;
}

/* Keeping the index */

static uint64_t due_ms_of_key(const struct quo_server *server, struct quo_slice key)
{
    const struct quo_sweep *sweep = &server->background->collector->sweep;
    const bool is_cas = quo_floor_set_of(server, quo_get_u32(key.data + 2)) == QUO_FLOORS_CAS;
    return is_cas ? sweep->cas_due_ms : sweep->due_ms;
}

static bool is_page_due(const struct quo_sweep *sweep, struct quo_slice key)
{
    return quo_expiry_index_key_ms(key) <=
           (sweep->is_at_postponed ? sweep->cas_due_ms : sweep->due_ms);
}

/* Returns NULL if nothing can be written now. */
static struct quo_group *gather_sweep_write(struct quo_server *server, size_t bytes)
{
    struct quo_group *group =
        quo_request_may_write(server, bytes) == QUO_OK ? quo_group_gather(server, bytes) : NULL;
    if (group != NULL)
        quo_group_account(group, bytes);
    else
        server->background->collector->sweep.must_repeat = true;
    return group;
}

static void store_kept(struct quo_server *server, struct quo_expiry_page *page)
{
    struct quo_sweep *sweep = &server->background->collector->sweep;
    const bool is_wanted = page->len > 0 && !sweep->must_repeat &&
                           server->background->trees->partitions[sweep->partition].index !=
                               QUO_EXPIRY_INDEX_INCOMPLETE;
    struct quo_group *group = is_wanted ? gather_sweep_write(server, page->len) : NULL;
    if (group != NULL) {
        quo_expiry_page_store(page, group);
        sweep->kept_sequence = group->sequence;
    }
    page->len = 0;
}

static void keep_entry(struct quo_server *server, struct quo_expiry_entry entry)
{
    struct quo_collector *collector = server->background->collector;
    struct quo_sweep *sweep = &collector->sweep;
    const uint64_t cleared_ms =
        quo_version_ms(server->partitions[sweep->partition].floors[QUO_FLOORS_PLAIN].cleared);
    size_t at = 0;
    for (uint64_t ms = collector->every_us / 1000;
         at + 1 < QUO_SWEEP_KEPT_PAGES && entry.gone_ms > cleared_ms + ms; ms *= 4)
        at++;
    sweep->gone_ms = QUO_MIN(sweep->gone_ms, entry.gone_ms);
    const bool postpones = sweep->phase == QUO_SWEEP_INDEX && entry.gone_ms <= sweep->due_ms &&
                           entry.gone_ms > due_ms_of_key(server, entry.key);
    struct quo_expiry_page *page = postpones ? &sweep->postponed : &sweep->kept[at];
    while (!quo_expiry_page_add(page, entry))
        store_kept(server, page);
}

static void delete_pages_of_part(struct quo_server *server)
{
    struct quo_sweep *sweep = &server->background->collector->sweep;
    struct quo_range_entry page;
    for (size_t at = 0; !sweep->must_repeat && quo_range_next(&sweep->range, &at, &page) &&
                        is_page_due(sweep, page.key);) {
        struct quo_group *group = gather_sweep_write(server, page.key.len);
        if (group != NULL)
            quo_group_delete(group, QUO_FAMILY_META, page.key);
    }
}

/* One part */

static void take_record(struct quo_server *server, const struct quo_range_entry *record)
{
    struct quo_sweep *sweep = &server->background->collector->sweep;
    struct quo_version version;
    uint8_t flags;
    const uint64_t gone_ms = quo_floors_gone_ms(record->value);
    if (gone_ms == UINT64_MAX || quo_record_peek(record->value, &version, &flags) != QUO_OK)
        return;
    if (may_drop(server, record)) {
        sweep->part_ms = QUO_MIN(sweep->part_ms, gone_ms);
        drop(server, record, version);
    } else if (sweep->phase == QUO_SWEEP_INDEX && gone_ms <= due_ms_of_key(server, record->key)) {
        /* This sweep would meet a new entry again, so the old one stays. */
        sweep->must_repeat = true;
    } else if (sweep->phase == QUO_SWEEP_RECORDS || !QUO_MUTANT(EXPIRY_NOT_RENEWED)) {
        const uint64_t entry_ms =
            quo_expiry_entry_ms(gone_ms, quo_version_ms(version), quo_wall_ms(server->env));
        keep_entry(server, (struct quo_expiry_entry){entry_ms, record->key});
    }
}

/* Finds the part's next entry that is due, and keeps the others. Returns false at the end. */
static bool next_due_entry(struct quo_server *server, struct quo_expiry_entry *ret)
{
    struct quo_sweep *sweep = &server->background->collector->sweep;
    struct quo_range_entry page;
    for (;;) {
        while (quo_expiry_page_next(sweep->page, &sweep->page_at, ret)) {
            if (ret->gone_ms <= due_ms_of_key(server, ret->key))
                return true;
            if (ret->gone_ms != UINT64_MAX)
                keep_entry(server, *ret);
        }
        if (!quo_range_next(&sweep->range, &sweep->range_at, &page))
            return false;
        const uint64_t first_ms = quo_expiry_index_key_ms(page.key);
        if (!is_page_due(sweep, page.key)) {
            sweep->gone_ms = QUO_MIN(sweep->gone_ms, first_ms);
            sweep->lo_len = 0;
            return false;
        }
        sweep->part_ms = QUO_MIN(sweep->part_ms, first_ms);
        sweep->page = page.value;
        sweep->page_at = 0;
    }
}

static void end_read(struct quo_server *server, enum quo_status status)
{
    struct quo_sweep *sweep = &server->background->collector->sweep;
    if (status == QUO_IO_ERROR)
        quo_count(&server->stats.io_errors, 1);
    if (--sweep->reads == 0)
        quo_ask_expect_one_answer_fewer(server, &sweep->dropping);
}

static void on_record_read(struct quo_load *load);

static void look_up_next(struct quo_server *server, struct quo_load *load)
{
    struct quo_sweep *sweep = &server->background->collector->sweep;
    struct quo_expiry_entry entry;
    if (sweep->abandoned || !next_due_entry(server, &entry))
        return;
    *load = (struct quo_load){
        .family = QUO_FAMILY_DATA, .key = entry.key, .done = on_record_read, .context = server};
    sweep->reads++;
    server->store->ops->load(server->store, load);
}

static void on_record_read(struct quo_load *load)
{
    struct quo_server *server = load->context;
    struct quo_sweep *sweep = &server->background->collector->sweep;
    const enum quo_status status = load->status;
    if (status == QUO_OK && !sweep->abandoned)
        take_record(server,
                    &(struct quo_range_entry){.key = load->key, .value = load->value.bytes});
    sweep->must_repeat |= status != QUO_OK && status != QUO_NOT_FOUND;
    quo_pinned_release(server, &load->value);
    look_up_next(server, load);
    end_read(server, status);
}

static void on_part_read(struct quo_load *load)
{
    struct quo_server *server = load->context;
    struct quo_sweep *sweep = &server->background->collector->sweep;
    struct quo_range_entry entry = {.key = {.len = 0}};
    /* A damaged index cannot be replaced, so the partition is read without building one. */
    if (sweep->phase == QUO_SWEEP_OLD_INDEX && load->status == QUO_CORRUPT)
        server->background->trees->partitions[sweep->partition].index = QUO_EXPIRY_INDEX_INCOMPLETE;
    else
        sweep->abandoned |= load->status != QUO_OK;
    const bool is_read = load->status == QUO_OK && !sweep->abandoned;
    sweep->has_part = true;
    sweep->must_repeat = false;
    sweep->part_ms = UINT64_MAX;
    sweep->page = quo_slice(NULL, 0);
    sweep->range_at = sweep->page_at = sweep->lo_len = 0;
    quo_ask_begin_question(server, &sweep->dropping, QUO_MESH_SWEEP, on_dropped, UINT64_MAX);
    for (size_t at = 0; is_read && quo_range_next(&sweep->range, &at, &entry);)
        if (sweep->phase == QUO_SWEEP_RECORDS && entry.key.len >= QUO_STORAGE_KEY_PREFIX &&
            entry.key.len <= QUO_STORAGE_KEY_MAX)
            take_record(server, &entry);
    if (is_read && sweep->range.more) {
        quo_slice_copy(sweep->lo, entry.key);
        sweep->lo[entry.key.len] = 0;
        sweep->lo_len = entry.key.len + 1;
    }
    for (size_t i = 0; sweep->phase == QUO_SWEEP_INDEX && i < QUO_SWEEP_LOADS_MAX; i++)
        look_up_next(server, &sweep->loads[i]);
    sweep->wake_us = quo_mono_us(server->env) + QUO_SWEEP_PAUSE_US;
    end_read(server, load->status);
}

static void read_part(struct quo_server *server)
{
    struct quo_sweep *sweep = &server->background->collector->sweep;
    const bool of_records = sweep->phase == QUO_SWEEP_RECORDS;
    sweep->range = (struct quo_range){
        .load = {.family = of_records ? QUO_FAMILY_DATA : QUO_FAMILY_META,
                 .done = on_part_read,
                 .context = server},
        .lo = quo_slice(sweep->lo, sweep->lo_len),
        .hi = quo_slice(sweep->hi, sweep->hi_len),
        .count_max = QUO_SWEEP_ENTRIES_MAX,
        .bytes_max = sweep->phase == QUO_SWEEP_INDEX ? INDEX_PART_BYTES : QUO_SWEEP_BYTES_MAX,
        .value_max =
            sweep->phase == QUO_SWEEP_INDEX ? QUO_EXPIRY_PAGE_BYTES : QUO_RECORD_EXPIRY_HEAD,
    };
    sweep->reads = 1;
    server->store->ops->range(server->store, &sweep->range);
}

/* The new entries are written before the old pages are deleted, so no crash loses one. */
static void finish_part(struct quo_server *server, struct quo_forest *forest)
{
    struct quo_sweep *sweep = &server->background->collector->sweep;
    for (size_t i = 0; i < QUO_SWEEP_KEPT_PAGES; i++)
        store_kept(server, &sweep->kept[i]);
    store_kept(server, &sweep->postponed);
    if (sweep->phase == QUO_SWEEP_INDEX ||
        (sweep->phase == QUO_SWEEP_OLD_INDEX && forest->index == QUO_EXPIRY_INDEX_BUILDING))
        delete_pages_of_part(server);
    if (sweep->must_repeat)
        sweep->gone_ms = QUO_MIN(sweep->gone_ms, sweep->part_ms);
    if (sweep->must_repeat && forest->index == QUO_EXPIRY_INDEX_BUILDING)
        forest->index = QUO_EXPIRY_INDEX_INCOMPLETE;
    server->store->ops->range_release(server->store, &sweep->range);
    sweep->has_part = false;
}

/* Course */

/* `whole`: all was gone through, so that what is left is known. */
static void end(struct quo_server *server, bool whole)
{
    struct quo_collector *collector = server->background->collector;
    struct quo_sweep *sweep = &collector->sweep;
    struct quo_forest *forest = &server->background->trees->partitions[sweep->partition];
    forest->gone_ms = QUO_MIN(forest->gone_ms, whole ? sweep->gone_ms : sweep->before_ms);
    if (forest->index == QUO_EXPIRY_INDEX_BUILDING) {
        forest->index = whole ? QUO_EXPIRY_INDEX_COMPLETE : QUO_EXPIRY_INDEX_INCOMPLETE;
        quo_saved_trees_save_soon(server, sweep->partition);
    }
    /* If the index is damaged, or lacks records that the trees count, the partition is read. */
    if (sweep->phase == QUO_SWEEP_INDEX && (sweep->range.load.status == QUO_CORRUPT ||
                                            (forest->gone > 0 && forest->gone_ms == UINT64_MAX))) {
        quo_saved_trees_drop_partition(server, sweep->partition);
        forest->gone_ms = 0;
    }
    server->store->ops->range_release(server->store, &sweep->range);
    sweep->active = sweep->abandoned = sweep->has_part = false;
    collector->sweep_us[sweep->partition] = quo_mono_us(server->env) + collector->every_us;
    quo_collector_wake(server);
}

/* While it lasts the partition is taken to have nothing more: all that it has is met again, and
 * what is written meanwhile counts by itself. */
void quo_sweep_start(struct quo_server *server, uint32_t partition)
{
    struct quo_sweep *sweep = &server->background->collector->sweep;
    struct quo_forest *forest = &server->background->trees->partitions[partition];
    QUO_REQUIRE(!sweep->active && sweep->reads == 0 && sweep->dropping.waits == 0);
    *sweep = (struct quo_sweep){
        .active = true,
        .phase = QUO_SWEEP_OLD_INDEX,
        .partition = partition,
        .due_ms = UINT64_MAX - 1,
        .cas_due_ms = UINT64_MAX - 1,
        .postponed.is_postponed = true,
        .before_ms = forest->gone_ms,
        .gone_ms = UINT64_MAX,
    };
    forest->gone_ms = UINT64_MAX;
    sweep->lo_len = quo_expiry_index_key(partition, 0, sweep->lo).len;
    sweep->hi_len = quo_expiry_index_key(partition, UINT64_MAX, sweep->hi).len;
    if (forest->index != QUO_EXPIRY_INDEX_COMPLETE) {
        forest->index = QUO_EXPIRY_INDEX_BUILDING;
        return;
    }
    sweep->phase = QUO_SWEEP_OPEN_PAGE;
    quo_expiry_index_key(partition, QUO_EXPIRY_POSTPONED, sweep->hi);
    if (QUO_MUTANT(DROP_UNSEALED))
        return;
    const struct quo_floors *floors = server->partitions[partition].floors;
    sweep->due_ms = quo_version_ms(floors[QUO_FLOORS_PLAIN].cleared);
    sweep->cas_due_ms = QUO_MIN(quo_version_ms(floors[QUO_FLOORS_CAS].cleared), sweep->due_ms);
}

static bool may_read(const struct quo_server *server)
{
    const struct quo_sweep *sweep = &server->background->collector->sweep;
    return sweep->active && sweep->reads == 0 && sweep->dropping.waits == 0;
}

void quo_sweep_abandon(struct quo_server *server)
{
    struct quo_sweep *sweep = &server->background->collector->sweep;
    sweep->abandoned = sweep->active;
    if (may_read(server))
        end(server, false);
}

static void store_open_page_if_due(struct quo_server *server)
{
    struct quo_sweep *sweep = &server->background->collector->sweep;
    const struct quo_expiry_page *page = &server->background->trees->open_pages[sweep->partition];
    const uint64_t first_ms = quo_expiry_page_first_ms(page);
    if (first_ms <= sweep->due_ms) {
        quo_saved_trees_store_page_soon(server, sweep->partition);
    } else if (page->sequence <= server->stored_sequence) {
        sweep->gone_ms = first_ms;
        sweep->phase = QUO_SWEEP_INDEX;
    }
}

static void take_next_step(struct quo_server *server, struct quo_forest *forest)
{
    struct quo_sweep *sweep = &server->background->collector->sweep;
    if (sweep->has_part)
        finish_part(server, forest);
    if (sweep->phase == QUO_SWEEP_OPEN_PAGE)
        store_open_page_if_due(server);
    /* A new index is complete only when its pages are on disk. */
    const bool awaits_pages = forest->index == QUO_EXPIRY_INDEX_BUILDING &&
                              sweep->kept_sequence > server->stored_sequence;
    if (sweep->phase == QUO_SWEEP_OLD_INDEX && sweep->lo_len == 0) {
        sweep->phase = QUO_SWEEP_RECORDS;
        quo_put_u16(sweep->lo, (uint16_t)sweep->partition);
        sweep->lo_len = 2;
        sweep->hi_len = quo_partition_end_key(sweep->partition, sweep->hi);
    } else if (sweep->phase == QUO_SWEEP_INDEX && sweep->lo_len == 0 && !sweep->is_at_postponed) {
        sweep->is_at_postponed = true;
        sweep->lo_len = quo_expiry_index_key(sweep->partition, QUO_EXPIRY_POSTPONED, sweep->lo).len;
        quo_expiry_index_key(sweep->partition, UINT64_MAX, sweep->hi);
    } else if (sweep->phase != QUO_SWEEP_OPEN_PAGE && sweep->lo_len > 0) {
        read_part(server);
    } else if (sweep->lo_len == 0 && !awaits_pages) {
        end(server, true);
    } else {
        sweep->wake_us = quo_mono_us(server->env) + QUO_SWEEP_PAUSE_US;
    }
}

void quo_sweep_go_on(struct quo_server *server)
{
    struct quo_sweep *sweep = &server->background->collector->sweep;
    struct quo_forest *forest = &server->background->trees->partitions[sweep->partition];
    uint64_t now_us = quo_mono_us(server->env);
    if (!may_read(server) || now_us < sweep->wake_us)
        return;
    const bool uses_index = sweep->phase == QUO_SWEEP_OPEN_PAGE || sweep->phase == QUO_SWEEP_INDEX;
    /* While a commit tries whether a full disk has room again, drops could fail with it. */
    const bool is_probing = server->pause != QUO_OK && server->groups != NULL;
    if (sweep->abandoned || !quo_trees_are_ready(server, sweep->partition) ||
        (uses_index && forest->index != QUO_EXPIRY_INDEX_COMPLETE))
        end(server, false);
    else if (quo_tasks_should_delay_writes(server) || is_probing)
        sweep->wake_us = now_us + QUO_EXCHANGE_REST_US;
    else
        take_next_step(server, forest);
}

uint64_t quo_sweep_deadline(const struct quo_server *server)
{
    return may_read(server) ? server->background->collector->sweep.wake_us : UINT64_MAX;
}
