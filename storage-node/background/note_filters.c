#include "storage-node/background/note_filters.h"

#include "quorate/collection.h"
#include "storage-node/background/internal.h"

/* With these, a long scan takes about a quarter of a core. */
#define PART_NOTES 4096u
#define PART_BYTES (512u * 1024)
#define PAUSE_US 10000u

void quo_note_scan_on_hole(struct quo_server *server, uint32_t partition)
{
    struct quo_note_scan *scan = &server->background->note_scan;

    if (QUO_MUTANT(NOTE_FILTER_SURVIVES_HOLE))
        return;
    scan->is_abandoned |= scan->partition == partition;
    quo_note_filter_discard(server, partition);
}

static void on_part_read(struct quo_load *load)
{
    struct quo_server *server = load->context;
    struct quo_note_scan *scan = &server->background->note_scan;
    struct quo_range_entry entry = {.key.len = 0};
    const bool is_read = load->status == QUO_OK && !scan->is_abandoned;

    for (size_t at = 0; is_read && quo_range_next(&scan->range, &at, &entry);)
        quo_note_filter_add(server, entry.key);
    scan->is_reading = false;
    scan->is_active = is_read && scan->range.more && entry.key.len < sizeof scan->lo;
    if (scan->is_active) {
        quo_slice_copy(scan->lo, entry.key);
        scan->lo[entry.key.len] = 0;
        scan->lo_len = entry.key.len + 1;
        scan->wake_us = quo_mono_us(server->env) + PAUSE_US;
    } else if (is_read && !scan->range.more) {
        QUO_PROBE(NOTE_FILTER_FILLED);
        server->partitions[scan->partition].notes.is_complete = true;
    } else {
        quo_note_filter_discard(server, scan->partition);
    }
    server->store->ops->range_release(server->store, &scan->range);
}

static void read_part(struct quo_server *server)
{
    struct quo_note_scan *scan = &server->background->note_scan;

    scan->range = (struct quo_range){
        .load = {.family = QUO_FAMILY_DATA, .done = on_part_read, .context = server},
        .lo = quo_slice(scan->lo, scan->lo_len),
        .hi = quo_slice(scan->hi, sizeof scan->hi),
        .count_max = PART_NOTES,
        .bytes_max = PART_BYTES,
    };
    scan->is_reading = true;
    server->store->ops->range(server->store, &scan->range);
}

static void start_scan(struct quo_server *server, uint32_t partition)
{
    struct quo_note_scan *scan = &server->background->note_scan;

    scan->is_active = true;
    scan->is_abandoned = false;
    scan->partition = partition;
    scan->sequence = server->last_sequence;
    /* The collection is the first byte of the namespace's id, so all notes lie side by side. */
    quo_put_u16(scan->lo, (uint16_t)partition);
    quo_put_u16(scan->hi, (uint16_t)partition);
    scan->lo[2] = QUO_COLLECTION_NOTES;
    scan->hi[2] = QUO_COLLECTION_NOTES + 1;
    scan->lo_len = sizeof scan->hi;
}

/* The search begins after the last scanned partition, so that a busy one cannot take all turns. */
static void start_next_scan(struct quo_server *server)
{
    const struct quo_note_scan *scan = &server->background->note_scan;

    for (uint32_t i = 1; i <= server->partition_count && !scan->is_active; i++) {
        const uint32_t partition = (scan->partition + i) % server->partition_count;

        if (!server->partitions[partition].notes.is_due)
            continue;
        if (quo_holes_has_any_in_partition(server, partition))
            quo_note_scan_on_hole(server, partition);
        else if (quo_note_filter_reset(server, partition))
            start_scan(server, partition);
    }
    server->note_filters.is_any_due = scan->is_active;
}

/* Earlier writes reach the filter only through the scan, which therefore waits until they are on
 * disk, or have failed. */
static bool may_read(const struct quo_server *server)
{
    const struct quo_note_scan *scan = &server->background->note_scan;

    return scan->is_active && !scan->is_reading && !quo_tasks_must_stop(server) &&
           (server->groups == NULL || server->groups->sequence > scan->sequence ||
            QUO_MUTANT(NOTE_SCAN_OVERTAKES_WRITE));
}

static void end_turn(struct quo_server *server)
{
    const struct quo_note_scan *scan = &server->background->note_scan;

    if (!scan->is_active && server->note_filters.is_any_due)
        start_next_scan(server);
    if (may_read(server) && quo_mono_us(server->env) >= scan->wake_us)
        read_part(server);
}

static uint64_t next_deadline(const struct quo_server *server)
{
    return may_read(server) ? server->background->note_scan.wake_us : UINT64_MAX;
}

static bool has_no_read_running(const struct quo_server *server)
{
    return !server->background->note_scan.is_reading;
}

static enum quo_status open_filters(struct quo_server *server,
                                    const struct quo_server_options *options, char *why,
                                    size_t why_size)
{
    (void)why;
    (void)why_size;
    server->note_filters.bytes_left = options->note_filter_bytes;
    return QUO_OK;
}

static void free_filters(struct quo_server *server)
{
    server->store->ops->range_release(server->store, &server->background->note_scan.range);
    for (uint32_t i = 0; server->partitions != NULL && i < server->partition_count; i++)
        quo_note_filter_discard(server, i);
}

const struct quo_node_task quo_note_filters_task = {
    .open = open_filters,
    .free = free_filters,
    .turn = end_turn,
    .deadline = next_deadline,
    .idle = has_no_read_running,
};
