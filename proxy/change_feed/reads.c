/* Reads the records that the nodes' lines name, and moves the cursors past those lines. */
#include <stdlib.h>

#include "proxy/change_feed/page.h"
#include "proxy/service/intents/decided.h"
#include "proxy/service/nodes/cover.h"
#include "proxy/service/nodes/survey.h"
#include "quorate/testpoints.h"

#define READS_AT_ONCE 32u

/* ---- the table of records ---- */

/* Returns the record's slot, which is 0 if the table lacks it. Lines of one claim name different
 * entries, so they count as different records. */
static uint16_t *find_record_hash_slot(const struct quo_changes_page *page,
                                       const struct quo_line *line, const struct quo_changed *item)
{
    const uint32_t count = 2 * page->request.limit;
    uint64_t at = quo_job_hash(&page->job, line->ns, line->key) % count;

    for (; page->slots[at] != 0; at = (at + 1) % count) {
        const struct quo_changes_record *record = &page->records[page->slots[at] - 1];
        if (quo_slice_equal(record->line.key, line->key) &&
            quo_changed_is_same_item(&record->item, item))
            break;
    }
    return &page->slots[at];
}

/* Returns NULL if the line names nothing, or was skipped. Requires a line that was taken. */
static struct quo_changes_record *find_record_of_line(const struct quo_changes_page *page,
                                                      const struct quo_line *line)
{
    struct quo_changed item;
    const uint16_t slot =
        quo_change_line_parse_item(line, &item) ? *find_record_hash_slot(page, line, &item) : 0;

    return slot != 0 ? &page->records[slot - 1] : NULL;
}

/* [Y10] Returns whether these nodes are too few to read the line's record. */
static bool line_lacks_quorum(const struct quo_changes_page *page, const struct quo_line *line,
                              const bool *nodes)
{
    return page->lacking > 0 &&
           !quo_cover_has_read_quorum(page->job.service, page->request.ns,
                                      quo_map_partition(page->job.map, line->ns, line->key), nodes);
}

/* Takes the source's next line. Returns false if there is none, if its record cannot be read just
 * now, or if there is no room for it. */
static bool queue_record_of_next_change_line(struct quo_changes_page *page,
                                             struct quo_changes_source *source)
{
    struct quo_line_cursor cursor;
    struct quo_changed item;
    struct quo_line line;
    size_t at = source->taken;

    if (!quo_change_line_decode_next_sent(source->lines, &at, &line, &cursor))
        return false;
    uint16_t *slot =
        quo_change_line_parse_item(&line, &item) ? find_record_hash_slot(page, &line, &item) : NULL;
    if (slot != NULL && *slot == 0 &&
        (!line_lacks_quorum(page, &line, page->will_answer) || QUO_MUTANT(SKIPPING_STOPS))) {
        if (page->record_count == page->request.limit ||
            line_lacks_quorum(page, &line, page->has_answered))
            return false;
        page->records[page->record_count++] =
            (struct quo_changes_record){.page = page,
                                        .line = line,
                                        .item = item,
                                        .is_due = !quo_changes_is_snapshot_tail(page)};
        *slot = (uint16_t)page->record_count;
    }
    source->taken = at;
    return true;
}

static void free_record_value(struct quo_changes_record *record)
{
    free((void *)(uintptr_t)record->item.record.data);
    record->item.record = quo_slice(NULL, 0);
}

void quo_changes_free_records(struct quo_changes_page *page)
{
    for (uint32_t i = 0; i < page->record_count; i++)
        free_record_value(&page->records[i]);
    page->record_count = 0;
    page->value_bytes = 0;
}

/* ---- moving the cursors past the changes that were read [Y4] ---- */

static const struct quo_entry *find_map_entry_of_record(const struct quo_changes_record *record)
{
    const struct quo_job *job = &record->page->job;

    return quo_service_get_map_entry(
        job->service, quo_map_partition(job->map, record->line.ns, record->line.key));
}

/* Decides whether the node's cursor may pass a line. Requires that the line's record was read. */
static enum quo_line_verdict may_cursor_pass_line(const struct quo_changes_record *record,
                                                  const struct quo_line *line, uint32_t node)
{
    const uint64_t replica = record->page->job.map->nodes[node].replica;
    const struct quo_entry *entry = find_map_entry_of_record(record);
    bool is_covered =
        !quo_entry_has_replica_in_first_n(
            entry, replica, quo_entry_count_holders(entry, record->page->request.ns)) ||
        !quo_entry_is_voter(entry, replica);

    for (uint8_t i = 0; i < record->answered_count; i++)
        is_covered |= record->answered[i] == replica;
    return quo_change_line_check_against_read(line, record->item.version, is_covered);
}

enum step { STEP_STOP, STEP_PASS, STEP_SKIP };

static enum step choose_step(struct quo_changes_page *page, const struct quo_line *line,
                             uint32_t node)
{
    struct quo_changes_record *record = find_record_of_line(page, line);
    struct quo_changed item;

    if (quo_changes_needs_witness(page, line))
        return page->lacking > 0 || quo_changes_call_witness(page, node, line) ? STEP_SKIP
                                                                               : STEP_STOP;
    if (record == NULL)
        return quo_change_line_parse_item(line, &item) && !QUO_MUTANT(SKIPPED_FORGOTTEN)
                   ? STEP_SKIP
                   : STEP_PASS;
    const enum quo_line_verdict verdict = quo_changes_is_snapshot_tail(page) ? QUO_LINE_PASSES
                                          : record->is_read
                                              ? may_cursor_pass_line(record, line, node)
                                              : QUO_LINE_IS_UNSEEN;
    if (verdict == QUO_LINE_PASSES) {
        record->is_passed = true;
        return STEP_PASS;
    }
    /* An intent may wait for a decision that is in a partition without a quorum. */
    return page->lacking > 0 && (verdict == QUO_LINE_IS_HELD || record->is_out_of_reach)
               ? STEP_SKIP
               : STEP_STOP;
}

bool quo_changes_advance_cursor(struct quo_changes_page *page, uint32_t node)
{
    const struct quo_changes_source *source = &page->sources[node];
    const uint64_t replica = page->job.map->nodes[node].replica;
    struct quo_line_cursor cursor, passed = quo_position_get_cursor(&page->position, replica);
    struct quo_line line;
    size_t end = 0;

    for (size_t at = 0;
         at < source->taken && quo_change_line_decode_next_sent(source->lines, &at, &line, &cursor);
         end = at) {
        const enum step step = choose_step(page, &line, node);
        if (step == STEP_SKIP)
            page->has_moved |= quo_position_set_cursor(&page->position, replica, passed);
        if (step == STEP_STOP ||
            (step == STEP_SKIP && !quo_position_run_ahead(&page->position, replica)))
            break;
        passed = cursor;
    }
    page->has_moved |= quo_position_set_cursor(&page->position, replica, passed);
    return end == source->lines.len;
}

uint32_t quo_changes_collect_items(struct quo_changes_page *page)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < page->record_count; i++) {
        const struct quo_changed *item = &page->records[i].item;
        bool is_new = page->records[i].is_passed;
        /* Several records of a collection can stand for one item. */
        for (uint32_t k = 0; is_new && item->collection != QUO_COLLECTION_NONE && k < count; k++)
            is_new = !quo_changed_is_same_item(&page->items[k], item);
        if (is_new)
            page->items[count++] = *item;
    }
    return count;
}

/* ---- reading ---- */

static void note_read_failure(struct quo_changes_page *page, const struct quo_response *response)
{
    page->failure.verdict = response->verdict;
    page->failure.refusal = response->refusal;
    page->failure.receipt = response->receipt;
}

/* Returns false when there is no memory for it. */
static bool copy_record_value(struct quo_changes_record *record, const struct quo_record *found)
{
    struct quo_changes_page *page = record->page;
    const struct quo_record value = {.flags = QUO_RECORD_BLIND,
                                     .version = found->version,
                                     .content_type = found->content_type,
                                     .value = found->value};
    const size_t size = quo_record_size(&value);
    uint8_t *bytes = quo_job_hold(&page->job, size) ? malloc(size) : NULL;

    if (bytes == NULL)
        return false;
    quo_record_encode(&value, bytes);
    record->item.record = quo_slice(bytes, size);
    page->value_bytes += size;
    return true;
}

static void store_read_result(struct quo_changes_record *record,
                              const struct quo_response *response)
{
    const struct quo_record *found = &response->record;
    struct quo_changed *item = &record->item;

    free_record_value(record);
    item->is_deleted = response->verdict == QUO_VERDICT_ABSENT;
    item->version = response->stored;
    item->changed = found->changed;
    item->value_len = (uint32_t)found->value.len;
    item->expires_ms = quo_record_expires_ms(found);
    record->answered_count = response->receipt.replies;
    memcpy(record->answered, response->receipt.answered, sizeof record->answered);
    record->is_read = !record->page->request.wants_values || item->is_deleted ||
                      item->collection != QUO_COLLECTION_NONE ||
                      found->value.len > QUO_PAGE_VALUE_MAX || copy_record_value(record, found);
    if (!record->is_read)
        note_read_failure(record->page, &(struct quo_response){.verdict = QUO_VERDICT_REFUSED,
                                                               .refusal = QUO_NO_MEMORY});
}

static void continue_reads(struct quo_changes_page *page);

static void on_record_read(void *context, const struct quo_response *response)
{
    struct quo_changes_record *record = context;

    if (response->verdict == QUO_VERDICT_FOUND || response->verdict == QUO_VERDICT_ABSENT)
        store_read_result(record, response);
    else
        note_read_failure(record->page, response);
    record->is_out_of_reach = response->verdict == QUO_VERDICT_UNAVAILABLE;
    record->page->reads_pending--;
    continue_reads(record->page);
}

/* Returns how many of the record's replicas have answered this round, and so can be expected to
 * answer a read. During a move, it is the smaller number of the two lists. */
static uint8_t count_reachable_replicas(const struct quo_changes_record *record)
{
    const struct quo_changes_page *page = record->page;
    quo_members members = 0;
    struct quo_plan plan;
    uint8_t count = page->request.ns->n;

    quo_plan_init(&plan, find_map_entry_of_record(record), page->request.ns);
    for (uint8_t i = 0; i < plan.count; i++) {
        const int node = quo_liveness_find(page->job.liveness, plan.replica[i]);
        if (node >= 0 && (uint32_t)node < page->node_count && page->sources[node].status == QUO_OK)
            members |= QUO_MEMBER(i);
    }
    while (count > plan.rs && quo_tally_would_win(plan.sets, members, count) != QUO_VOTE_WON)
        count--;
    return count;
}

static void start_record_read(struct quo_changes_record *record)
{
    struct quo_changes_page *page = record->page;
    struct quo_request request = {
        .type = QUO_REQUEST_GET,
        .ns = page->request.ns,
        .collection = record->item.collection,
        .key = record->line.key,
        .consistency = quo_strong_consistency(page->request.ns, quo_job_left_ms(&page->job)),
    };

    if (page->reads_all) {
        QUO_PROBE(LINE_UNSEEN);
        request.consistency.r = count_reachable_replicas(record);
    }
    if (QUO_MUTANT(CHANGE_READ_WEAKLY)) {
        request.consistency.level = QUO_LEVEL_QUORUM;
        request.consistency.strong = false;
    }
    record->is_due = false;
    const enum quo_status status = quo_job_submit(&page->job, &request, on_record_read, record);
    if (status == QUO_OK)
        page->reads_pending++;
    else
        note_read_failure(
            page, &(struct quo_response){.verdict = QUO_VERDICT_REFUSED, .refusal = status});
}

/* Marks for a second read each record of which some node has listed a newer version than the first
 * read has found. */
static void mark_stale_for_reread(struct quo_changes_page *page)
{
    struct quo_line_cursor cursor;
    struct quo_line line;

    for (uint32_t node = 0; node < page->node_count; node++) {
        const struct quo_changes_source *source = &page->sources[node];
        for (size_t at = 0; at < source->taken &&
                            quo_change_line_decode_next_sent(source->lines, &at, &line, &cursor);) {
            struct quo_changes_record *record = find_record_of_line(page, &line);
            if (record != NULL)
                record->is_due = record->is_read &&
                                 (record->is_due ||
                                  may_cursor_pass_line(record, &line, node) == QUO_LINE_IS_UNSEEN);
        }
    }
}

/* The first phase ends early when the page is large or late, so that time is left for the second.
 */
static bool may_start_next_read(const struct quo_changes_page *page)
{
    return page->next_read < page->record_count && page->job.is_wanted &&
           (page->reads_all ? quo_job_left_ms(&page->job) > QUO_TIMEOUT_MIN_MS
                            : page->next_read == 0 ||
                                  (page->value_bytes < QUO_SCAN_PAGE_MAX &&
                                   quo_job_left_ms(&page->job) > page->request.timeout_ms / 4));
}

static void start_due_reads(struct quo_changes_page *page)
{
    while (page->reads_pending < READS_AT_ONCE && may_start_next_read(page)) {
        struct quo_changes_record *record = &page->records[page->next_read++];
        if (record->is_due)
            start_record_read(record);
    }
}

static void continue_reads(struct quo_changes_page *page)
{
    start_due_reads(page);
    if (page->reads_pending == 0 && !page->reads_all) {
        page->reads_all = true;
        page->next_read = 0;
        mark_stale_for_reread(page);
        start_due_reads(page);
    }
    if (page->reads_pending == 0)
        quo_changes_on_records_read(page);
}

void quo_changes_read_records(struct quo_changes_page *page)
{
    memset(page->slots, 0, 2 * page->request.limit * sizeof *page->slots);
    for (bool has_taken = true; has_taken;) {
        has_taken = false;
        /* Each round begins at another node, or a small limit would leave the last ones out. */
        for (uint32_t i = 0; i < page->node_count; i++)
            has_taken |= queue_record_of_next_change_line(
                page, &page->sources[(page->first_node + i) % page->node_count]);
    }
    page->next_read = 0;
    page->reads_all = false;
    continue_reads(page);
}
