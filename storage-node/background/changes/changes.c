/* Adds the lines of each group of writes to that same group [Y1], and writes gaps and breaks. */
#include "storage-node/background/changes/changes.h"

#include <stdlib.h>

#include "storage-node/background/internal.h"

#define NOTE "changes"
#define FORGOT "forgot"
#define ENTRY_MAX (64u * 1024)
/* META records the end of the list once per this many lines, and a start reads on from there. */
#define NOTE_EVERY 65536u
/* Fewer lines than this can follow the one that META records. */
#define LOST_MAX (UINT64_C(1) << 20)
#define MARK_EVERY_US 1000000u
#define CLAIM_TAIL (1u + sizeof(struct quo_opid)) /* bytes of a claim's key after the name */
#define CLAIM_MARK 2u

/* A pending gap counts as the next line, because a snapshot's tail has to include it. */
static void publish_last_change_line_number(struct quo_server *server)
{
    const struct quo_changes *changes = &server->background->changes;
    server->last_line = changes->stored.number + (changes->due != 0);
}

void quo_changes_queue_gap_or_break(struct quo_server *server, enum quo_line_flag flag)
{
    server->background->changes.due |= (uint8_t)flag;
    server->background->changes.must_note = true;
    publish_last_change_line_number(server);
}

void quo_changes_record_losses(struct quo_server *server, const uint8_t lost[QUO_REPLICAS_MAX + 1])
{
    static_assert(QUO_REPLICAS_MAX < 8, "each number of replicas has a byte");
    struct quo_changes *changes = &server->background->changes;
    for (uint8_t n = 1; n <= QUO_REPLICAS_MAX; n++) {
        const uint8_t known = quo_change_line_lost_replica_count(changes->losses, n);
        if (lost[n] <= known)
            continue;
        changes->losses += (uint64_t)(lost[n] - known) << 8 * n;
        quo_changes_queue_gap_or_break(server, QUO_LINE_FORGOT);
    }
}

void quo_changes_on_voting_changed(struct quo_server *server)
{
    struct quo_changes *changes = &server->background->changes;
    changes->forgot_ms = quo_wall_ms(server->env);
    changes->must_note = true;
    /* An earlier loss is in the list, and must not end the positions that came after it. */
    if ((changes->due | changes->committing) == 0 && !quo_voting_has_lost_data(server))
        changes->losses = 0;
}

/* ---- writing ---- */

struct quo_line_writer {
    struct quo_group *group;
    struct quo_changes *changes;
    size_t len;
    uint16_t count;
};

static void flush_change_lines_to_group(struct quo_line_writer *w)
{
    uint8_t key[8], *entry = w->changes->entry;
    if (w->count == 0)
        return;
    w->changes->committed += w->count;
    quo_put_u64(key, w->changes->committed);
    quo_put_u32(entry, w->changes->boot);
    quo_put_u32(entry + QUO_CHANGES_SECONDS_AT,
                (uint32_t)(quo_wall_ms(w->group->server->env) / 1000));
    quo_put_u16(entry + 8, w->count);
    quo_group_put(w->group, QUO_FAMILY_CHANGES, quo_slice(key, sizeof key),
                  quo_slice(entry, w->len));
    w->len = QUO_CHANGES_ENTRY_HEAD;
    w->count = 0;
}

void quo_changes_append_line(struct quo_line_writer *w, const struct quo_line *line)
{
    if (w->len + QUO_LINE_HEAD + line->key.len > ENTRY_MAX)
        flush_change_lines_to_group(w);
    w->len += quo_change_line_encode(line, w->changes->entry + w->len);
    w->count++;
}

static bool is_timeline_claim(const struct quo_line *line)
{
    return quo_collection_of(line->ns) == QUO_COLLECTION_TIMELINE &&
           line->key.len == 2 + quo_collection_name(line->key).len + CLAIM_TAIL &&
           line->key.data[line->key.len - CLAIM_TAIL] == CLAIM_MARK;
}

/* When a claim replaces another, the entry that the old one named vanishes without a write. So the
 * old claim gets a line too. */
static void append_record_change_lines(struct quo_line_writer *w, const struct quo_unsynced *record)
{
    const struct quo_slice key = record->entry.key;
    const bool is_dropped = quo_version_is_none(record->view.version);
    struct quo_line line = {
        .flags = record->has_intent ? QUO_LINE_INTENT : 0,
        .ns = quo_get_u32(key.data + 2),
        .version = is_dropped ? record->replaced : record->view.version,
        .key = quo_user_key(key),
    };
    quo_changes_append_line(w, &line);
    if (is_dropped || !is_timeline_claim(&line) || quo_version_is_none(record->replaced) ||
        QUO_MUTANT(REPLACED_CLAIM_UNLISTED))
        return;
    line.version = record->replaced;
    quo_changes_append_line(w, &line);
}

static uint64_t hash_boot(struct quo_boot boot)
{
    return boot.random + boot.number;
}

static void save_list_checkpoint(struct quo_group *group)
{
    struct quo_background *background = group->server->background;
    uint8_t value[16];
    quo_put_u64(value, background->voting != NULL
                           ? hash_boot(quo_boots_last(&background->voting->boots))
                           : 0);
    quo_put_u64(value + 8, background->changes.committed);
    quo_group_put(group, QUO_FAMILY_META, quo_slice_of(NOTE), quo_slice(value, sizeof value));
    quo_put_u64(value, background->changes.forgot_ms);
    if (background->changes.forgot_ms != 0)
        quo_group_put(group, QUO_FAMILY_META, quo_slice_of(FORGOT), quo_slice(value, 8));
    background->changes.noted = background->changes.committed;
}

/* A time from a clock that was ahead would explain losses that are still to come [Y9]. */
static void clamp_loss_time_to_now(struct quo_server *server)
{
    struct quo_changes *changes = &server->background->changes;
    if (changes->forgot_ms == 0 || changes->forgot_ms <= quo_wall_ms(server->env))
        return;
    changes->forgot_ms = quo_wall_ms(server->env);
    changes->must_note = true;
}

static void put_off_blank_line(struct quo_changes *changes, uint64_t now_us)
{
    changes->blank_us = changes->quiet_us != 0 ? now_us + changes->quiet_us : 0;
}

static void add_blank_line_if_quiet(struct quo_line_writer *w, bool has_grown)
{
    if (has_grown) {
        put_off_blank_line(w->changes, quo_mono_us(w->group->server->env));
    } else if (w->changes->wants_blank) {
        quo_changes_append_line(w, &(struct quo_line){.flags = 0});
        flush_change_lines_to_group(w);
        w->changes->blank_us = 0;
    }
    w->changes->wants_blank = false;
}

static void add_change_lines_to_group(struct quo_group *group)
{
    struct quo_changes *changes = &group->server->background->changes;
    const struct quo_voting *voting = group->server->background->voting;
    struct quo_line_writer w = {group, changes, QUO_CHANGES_ENTRY_HEAD, 0};
    if (changes->entry == NULL)
        return;
    if (changes->due != 0)
        quo_changes_append_line(
            &w, &(struct quo_line){.flags = changes->due, .version.hlc = changes->losses});
    changes->committing = changes->due;
    changes->due = 0;
    for (const struct quo_unsynced *at = group->unsynced; at != NULL; at = at->next_in_group)
        if (at->is_change && !quo_fills_leave_out(group, at))
            append_record_change_lines(&w, at);
    quo_fills_add_lines(group, &w);
    flush_change_lines_to_group(&w);
    add_blank_line_if_quiet(&w, changes->committed != changes->stored.number);
    clamp_loss_time_to_now(group->server);
    const bool has_boots = group->boots || (voting != NULL && voting->unstored);
    if (changes->must_note || has_boots || changes->committed >= changes->noted + NOTE_EVERY)
        save_list_checkpoint(group);
    changes->must_note = false;
}

uint64_t quo_changes_find_line_at(const struct quo_server *server, uint64_t mono_us)
{
    const struct quo_changes *changes = &server->background->changes;
    if (changes->stored_us < mono_us)
        return changes->stored.number;
    for (uint64_t i = changes->mark_count; i-- > 0 && changes->mark_count - i <= QUO_CHANGES_MARKS;)
        if (changes->marks[i % QUO_CHANGES_MARKS].mono_us < mono_us)
            return changes->marks[i % QUO_CHANGES_MARKS].line;
    return changes->at_start;
}

/* Notes the end of the list before a commit moves it, if the last note is a second old. */
static void mark_end_of_list(struct quo_changes *changes, uint64_t now_us)
{
    const uint64_t last = (changes->mark_count - 1) % QUO_CHANGES_MARKS;
    if (changes->mark_count == 0 || now_us >= changes->marks[last].mono_us + MARK_EVERY_US) {
        const uint64_t next = changes->mark_count++ % QUO_CHANGES_MARKS;
        changes->marks[next].mono_us = changes->stored_us;
        changes->marks[next].line = changes->stored.number;
    }
    changes->stored_us = now_us;
}

static void on_commit_group_stored(struct quo_group *group)
{
    struct quo_changes *changes = &group->server->background->changes;
    if (changes->entry == NULL)
        return;
    mark_end_of_list(changes, quo_mono_us(group->server->env));
    if (changes->committed != changes->stored.number)
        changes->stored = (struct quo_line_cursor){changes->committed, changes->boot};
    changes->committing = 0;
    quo_fills_end_commit(group->server, true);
    publish_last_change_line_number(group->server);
    if (group->started_us >= changes->look_us)
        quo_changes_read_oldest_block(group->server);
}

static void revert_failed_commit(struct quo_group *group)
{
    struct quo_changes *changes = &group->server->background->changes;
    changes->committed = changes->stored.number;
    changes->due |= changes->committing;
    changes->committing = 0;
    changes->must_note = true;
    put_off_blank_line(changes, quo_mono_us(group->server->env));
    quo_fills_end_commit(group->server, false);
    publish_last_change_line_number(group->server);
}

void quo_changes_start_commit(struct quo_server *server)
{
    if (server->groups != NULL || quo_tasks_must_stop(server) ||
        quo_request_may_write(server, 0) != QUO_OK)
        return;
    struct quo_group *group = quo_group_gather(server, 0);
    if (group != NULL)
        save_list_checkpoint(group);
}

/* Proxies get no answer until a gap is on disk, so it does not wait for other writes. */
static void start_commit_for_gap_or_blank(struct quo_server *server)
{
    struct quo_changes *changes = &server->background->changes;
    const bool is_quiet = changes->blank_us != 0 && quo_mono_us(server->env) >= changes->blank_us;
    if (is_quiet) {
        changes->wants_blank = true;
        put_off_blank_line(changes, quo_mono_us(server->env)); /* The commit may not start. */
    }
    if ((changes->due != 0 || is_quiet) && changes->entry != NULL)
        quo_changes_start_commit(server);
}

static uint64_t find_blank_line_deadline(const struct quo_server *server)
{
    const uint64_t blank_us = server->background->changes.blank_us;
    return blank_us != 0 ? blank_us : UINT64_MAX;
}

/* ---- gaps and breaks ---- */

static void add_gap_if_joining(struct quo_group *group, uint32_t partition,
                               const struct quo_entry *previous, const struct quo_entry *next)
{
    const uint64_t self = group->server->replica;
    if (quo_fills_ends_unclosed(group->server, partition, previous, next))
        quo_changes_queue_gap_or_break(group->server, QUO_LINE_BREAK);
    if (quo_replica_must_start_empty(previous, next, self) ||
        (quo_entry_is_new_in_namespace_growth(next, self) &&
         !quo_entry_is_new_in_namespace_growth(previous, self)))
        quo_changes_queue_gap_or_break(group->server, QUO_LINE_JOINED);
}

static void add_gap_if_joining_at_start(struct quo_group *group, uint32_t partition)
{
    const struct quo_partition *ours = &group->server->partitions[partition];
    if (quo_fills_ends_unclosed(group->server, partition, &group->server->replaced[partition],
                                &ours->entry))
        quo_changes_queue_gap_or_break(group->server, QUO_LINE_BREAK);
    if (group->server->fresh || ours->has_leftovers ||
        quo_entry_is_new_in_namespace_growth(&ours->entry, group->server->replica))
        quo_changes_queue_gap_or_break(group->server, QUO_LINE_JOINED);
}

static void add_break_if_plan_lossy(struct quo_server *server, const struct quo_map_plan *plan)
{
    if (!plan->accept_loss || plan->id == server->background->changes.lossy_plan)
        return;
    server->background->changes.lossy_plan = plan->id;
    quo_changes_queue_gap_or_break(server, QUO_LINE_BREAK);
}

static void on_new_map(struct quo_server *server, const struct quo_map_change *change)
{
    add_break_if_plan_lossy(server, &change->map->plan);
    quo_fills_follow_map(server, change->map);
}

/* ---- opening ---- */

struct note {
    uint64_t boot, line;
};

static bool load_list_checkpoint(void *context, struct quo_slice key, struct quo_slice value)
{
    (void)key;
    if (value.len == 16)
        *(struct note *)context =
            (struct note){quo_get_u64(value.data), quo_get_u64(value.data + 8)};
    return false;
}

static bool load_loss_time(void *context, struct quo_slice key, struct quo_slice value)
{
    struct quo_changes *changes = context;
    (void)key;
    if (value.len == 8 && changes->forgot_ms == 0)
        changes->forgot_ms = quo_get_u64(value.data);
    return false;
}

static bool track_last_change_line(void *context, struct quo_slice key, struct quo_slice value)
{
    if (key.len == 8 && value.len >= QUO_CHANGES_ENTRY_HEAD)
        *(struct quo_line_cursor *)context =
            (struct quo_line_cursor){quo_get_u64(key.data), quo_get_u32(value.data)};
    return true;
}

/* Finds the last line. Returns false if it is lost; then the numbers go on after a gap. */
static bool find_last_stored_change_line(struct quo_server *server, uint64_t noted)
{
    struct quo_line_cursor *end = &server->background->changes.stored;
    uint8_t lo[8];
    quo_put_u64(lo, noted);
    if (server->store->ops->scan(server->store, QUO_FAMILY_CHANGES, quo_slice(lo, sizeof lo),
                                 quo_slice_of("\xff"), track_last_change_line, end) == QUO_OK &&
        end->number >= noted)
        return true;
    *end = (struct quo_line_cursor){.number = noted + LOST_MAX};
    return false;
}

/* Returns whether the list was kept until this start. An older release, or a node with the list
 * switched off, adds its boot to the store without renewing the note. */
static bool was_list_kept_last_boot(const struct quo_server *server, const struct note *note)
{
    const struct quo_voting *voting = server->background->voting;
    if (voting == NULL || voting->boots.count < 2)
        return server->fresh || note->line != 0;
    return hash_boot(voting->boots.at[voting->boots.count - 2]) == note->boot;
}

static enum quo_status open_change_list(struct quo_server *server,
                                        const struct quo_server_options *options, char *why,
                                        size_t why_size)
{
    struct quo_changes *changes = &server->background->changes;
    struct note note = {0};
    (void)why;
    (void)why_size;
    if (!options->keeps_changes)
        return QUO_OK;
    changes->entry = malloc(ENTRY_MAX);
    const enum quo_status fills = quo_fills_load(server);
    if (changes->entry == NULL || fills == QUO_NO_MEMORY)
        return QUO_NO_MEMORY;
    quo_fills_follow_map(server, options->map);
    changes->boot = (uint32_t)quo_random(server->env);
    changes->refill_bytes_max = options->refill_line_bytes;
    changes->quiet_us = options->let_go_us;
    put_off_blank_line(changes, quo_mono_us(server->env));
    changes->must_note = true;
    /* If META cannot be read, the list gets a break. */
    (void)quo_tasks_scan_meta_prefix(server, NOTE, load_list_checkpoint, &note);
    (void)quo_tasks_scan_meta_prefix(server, FORGOT, load_loss_time, changes);
    if (!find_last_stored_change_line(server, note.line) ||
        !was_list_kept_last_boot(server, &note) || options->accepts_loss || fills != QUO_OK)
        quo_changes_queue_gap_or_break(server, QUO_LINE_BREAK);
    changes->at_start = changes->committed = changes->stored.number;
    add_break_if_plan_lossy(server, &options->map->plan);
    publish_last_change_line_number(server);
    return QUO_OK;
}

static void free_changes(struct quo_server *server)
{
    quo_changes_free_reads(server);
    free(server->background->changes.entry);
    free(server->background->changes.fills);
}

static bool has_no_read_running(const struct quo_server *server)
{
    return server->background->changes.reads == NULL;
}

static const struct quo_message_handler messages[] = {
    {QUO_MESSAGE_CHANGES, quo_handle_changes},
    {0, NULL},
};

const struct quo_node_task quo_changes_task = {
    .messages = messages,
    .open = open_change_list,
    .free = free_changes,
    .follow_map = on_new_map,
    .follow_entry = add_gap_if_joining,
    .start_entry = add_gap_if_joining_at_start,
    .commit = add_change_lines_to_group,
    .on_disk = on_commit_group_stored,
    .lost = revert_failed_commit,
    .turn = start_commit_for_gap_or_blank,
    .deadline = find_blank_line_deadline,
    .idle = has_no_read_running,
};
