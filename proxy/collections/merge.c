/* A merge reads short pages of its timelines in rounds, and keeps only the newest entries. A
 * timeline is open, and is read again, while its next entry could still be one of them. Most
 * entries that are read lose, so long values are fetched at the end, for the winners only. */
#include "proxy/collections/merge.h"

#include <stdlib.h>

#include "quorate/testpoints.h"

#define READS_AT_ONCE 128u
#define SHORT_RECORD_MAX 4096u
/* Each round at least halves the open timelines, unless their pages end early among deletes. */
#define ROUNDS_MAX 16u

struct source {
    struct merge *merge;
    struct quo_slice name;
    struct quo_version before;   /* Where its first page begins, unless `reached` is set. */
    struct quo_entry_id reached; /* It has been read up to here. */
    bool has_ended;
};

/* An entry that is among the newest so far. */
struct winner {
    struct quo_merged_entry shown;
    struct merge *merge;
    bool is_gone; /* It was no longer there when its value was fetched. */
    uint8_t record[];
};

struct merge {
    struct quo_job job;
    quo_merge_fn *answer;
    void *context;
    const struct quo_namespace *ns;
    struct quo_version after;
    uint32_t limit;
    struct quo_consistency want;
    struct quo_merge_answer result;

    struct winner **winners; /* In order, with room for one more than `limit`. */
    uint32_t count;
    size_t bytes;      /* Their values add this much to the page. */
    size_t bytes_held; /* The highest that this has been, which counts for the job. */
    bool has_losers;   /* An entry did not fit, so nothing after the last winner may be shown. */

    uint32_t rounds;
    uint32_t share;   /* The most entries that a timeline is asked for in this round. */
    bool is_fetching; /* This is the last round, which goes through the winners. */
    uint32_t next, pending;
    struct quo_receipt round_receipt;

    uint32_t source_count;
    struct source sources[]; /* `winners` and the names follow them. */
};

/* The order */

/* In one timeline, this is the order of the keys. */
static int compare_places(struct quo_merge_place a, struct quo_merge_place b)
{
    int order = quo_version_compare(b.id.version, a.id.version);

    if (order == 0)
        order = quo_scan_key_compare(a.name, b.name);
    if (order == 0)
        order = a.id.is_keyed - b.id.is_keyed;
    return order == 0 && a.id.is_keyed ? memcmp(&a.id.opid, &b.id.opid, sizeof a.id.opid) : order;
}

static struct quo_merge_place place_of_winner(const struct winner *winner)
{
    return (struct quo_merge_place){winner->shown.name, winner->shown.entry.id};
}

static struct quo_merge_place place_of_source(const struct source *source)
{
    return (struct quo_merge_place){source->name, source->reached};
}

static uint32_t count_winners_up_to(const struct merge *m, struct quo_merge_place place)
{
    uint32_t low = 0, high = m->count;

    while (low < high) {
        const uint32_t middle = (low + high) / 2;
        if (compare_places(place_of_winner(m->winners[middle]), place) <= 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* Returns how many more entries of this timeline could get into the page. */
static uint32_t room_for_source(const struct merge *m, const struct source *source)
{
    if (source->has_ended)
        return 0;
    if (quo_version_is_none(source->reached.version))
        return m->limit;
    const uint32_t ahead = count_winners_up_to(m, place_of_source(source));
    return m->has_losers && ahead == m->count ? 0 : m->limit - ahead;
}

/* The winners */

static size_t shown_bytes(const struct quo_page_entry *entry)
{
    return entry->value_len <= QUO_PAGE_VALUE_MAX ? entry->value_len : 0;
}

static void drop_last_winner(struct merge *m)
{
    struct winner *last = m->winners[--m->count];

    m->bytes -= shown_bytes(&last->shown.entry);
    m->has_losers = true;
    free(last);
}

/* Two rounds may see different claims of one append, which must not be shown twice. */
static bool has_other_attempt(const struct source *source, const struct quo_page_entry *entry)
{
    const struct merge *m = source->merge;

    for (uint32_t i = 0; m->rounds > 1 && entry->needs_claim && i < m->count; i++) {
        const struct quo_merged_entry *other = &m->winners[i]->shown;
        if (other->name.data == source->name.data && other->entry.needs_claim &&
            quo_opid_equal(&other->entry.id.opid, &entry->id.opid))
            return true;
    }
    return false;
}

static enum quo_status offer_entry(const struct source *source, const struct quo_page_entry *entry)
{
    struct merge *m = source->merge;
    const uint32_t at = count_winners_up_to(m, (struct quo_merge_place){source->name, entry->id});

    if ((m->has_losers && at == m->count) || has_other_attempt(source, entry))
        return QUO_OK;
    struct winner *winner = malloc(sizeof *winner + entry->record.len);
    if (winner == NULL)
        return QUO_NO_MEMORY;
    *winner = (struct winner){.shown = {source->name, *entry}, .merge = m};
    winner->shown.entry.record = quo_slice_copy(winner->record, entry->record);
    memmove(&m->winners[at + 1], &m->winners[at], (m->count - at) * sizeof(struct winner *));
    m->winners[at] = winner;
    m->count++;
    m->bytes += shown_bytes(entry);
    while (m->count > m->limit || m->bytes > QUO_SCAN_PAGE_MAX)
        drop_last_winner(m);
    if (m->bytes > m->bytes_held && !quo_job_hold(&m->job, m->bytes - m->bytes_held))
        return QUO_BUSY;
    m->bytes_held = QUO_MAX(m->bytes_held, m->bytes);
    return QUO_OK;
}

/* Nothing is known beyond the place up to which an unfinished timeline was read, so the page ends
 * at the first such place. */
static void end_page(struct merge *m)
{
    struct quo_merge_place *end = &m->result.cursor;

    if (m->has_losers)
        *end = place_of_winner(m->winners[m->count - 1]);
    for (uint32_t i = 0; i < m->source_count; i++) {
        const struct quo_merge_place reached = place_of_source(&m->sources[i]);
        if (!m->sources[i].has_ended && (end->name.len == 0 || compare_places(reached, *end) < 0))
            *end = reached;
    }
    const uint32_t count = end->name.len > 0 ? count_winners_up_to(m, *end) : m->count;
    while (m->count > count)
        drop_last_winner(m);
}

/* Reading */

static void continue_merge(struct quo_job *job);

static void refuse_unless_ok(struct merge *m, struct quo_slice name, enum quo_status status)
{
    if (status == QUO_OK || m->result.verdict != QUO_VERDICT_FOUND)
        return;
    m->result.verdict = QUO_VERDICT_REFUSED;
    m->result.refusal = status;
    m->result.failed = name;
}

/* Returns whether this read and all before it have succeeded. */
static bool end_read(struct merge *m, struct quo_slice name, enum quo_verdict verdict,
                     enum quo_status refusal, const struct quo_receipt *receipt)
{
    m->pending--;
    quo_job_defer(&m->job, continue_merge);
    if (m->result.verdict != QUO_VERDICT_FOUND)
        return false;
    if (verdict != QUO_VERDICT_FOUND) {
        m->result = (struct quo_merge_answer){
            .verdict = verdict, .refusal = refusal, .failed = name, .receipt = *receipt};
        return false;
    }
    quo_job_beside(&m->round_receipt, receipt);
    quo_job_lower(&m->want, receipt);
    return true;
}

static void on_page(void *context, const struct quo_page_answer *page)
{
    struct source *source = context;
    struct merge *m = source->merge;

    if (!end_read(m, source->name, page->verdict, page->refusal, &page->receipt))
        return;
    if (quo_version_compare(page->sealed, m->result.sealed) < 0)
        m->result.sealed = page->sealed;
    source->reached = page->reached;
    source->has_ended = quo_version_is_none(page->before) || QUO_MUTANT(MERGE_READS_ONCE);
    for (uint32_t i = 0; i < page->count; i++)
        refuse_unless_ok(m, source->name, offer_entry(source, &page->entries[i]));
}

static void read_source(struct merge *m, struct source *source)
{
    const uint32_t room = room_for_source(m, source);
    struct quo_job *job;
    struct quo_page_request request = {
        .ns = m->ns,
        .name = source->name,
        .before = source->before,
        .reached = source->reached,
        .after = m->after,
        .limit = QUO_MIN(room, m->share),
        .record_max = SHORT_RECORD_MAX,
        .consistency = m->want,
    };

    if (room == 0)
        return;
    /* This spares the page from looking up the claims of entries that have already lost. */
    const uint64_t last = m->has_losers ? m->winners[m->count - 1]->shown.entry.id.version.hlc : 0;
    if (last > m->after.hlc)
        request.after = (struct quo_version){last - 1, UINT64_MAX};
    request.consistency.timeout_ms = quo_job_left_ms(&m->job);
    const enum quo_status status =
        quo_service_page(m->job.service, &request, on_page, source, &job);
    m->pending += status == QUO_OK;
    refuse_unless_ok(m, source->name, status);
}

static void on_value(void *context, const struct quo_scan_answer *found)
{
    struct winner *winner = context;
    struct merge *m = winner->merge;
    struct quo_page_entry *entry = &winner->shown.entry;
    const struct quo_scan_item *item = found->items;
    struct quo_entry_id id;

    if (!end_read(m, winner->shown.name, found->verdict, found->refusal, &found->receipt))
        return;
    winner->is_gone = found->count == 0 || !quo_entry_key_parse(item->key, &id) ||
                      !quo_entry_id_equal(&id, &entry->id);
    if (winner->is_gone)
        return;
    uint8_t *record = quo_job_alloc(&m->job, item->record.len);
    if (record == NULL) {
        refuse_unless_ok(m, winner->shown.name, QUO_BUSY);
        return;
    }
    entry->record = quo_slice_copy(record, item->record);
    entry->value_len = item->value_len;
    entry->expires_ms = item->expires_ms;
}

static void fetch_value(struct merge *m, struct winner *winner)
{
    const struct quo_page_entry *entry = &winner->shown.entry;
    uint8_t bytes[QUO_TIMELINE_KEY_MAX];

    if (entry->record.len > 0 || entry->value_len > QUO_PAGE_VALUE_MAX)
        return;
    const struct quo_slice key =
        quo_slice(bytes, quo_entry_key(winner->shown.name, &entry->id, bytes));
    struct quo_scan_request request = {
        .ns = m->ns,
        .collection = QUO_COLLECTION_TIMELINE,
        .partition = quo_map_partition(m->job.map,
                                       quo_collection_ns(m->ns->id, QUO_COLLECTION_TIMELINE), key),
        .prefix = key,
        .limit = 1,
        .value_max = QUO_PAGE_RECORD_MAX,
        .consistency = m->want,
    };

    request.consistency.timeout_ms = quo_job_left_ms(&m->job);
    const enum quo_status status = quo_service_scan(m->job.service, &request, on_value, winner);
    m->pending += status == QUO_OK;
    refuse_unless_ok(m, winner->shown.name, status);
}

/* Rounds */

static bool should_go_on(const struct merge *m)
{
    return m->result.verdict == QUO_VERDICT_FOUND && m->job.is_wanted;
}

/* Admission control counts on one scan for each request, so further ones leave half of the loop's
 * room alone. */
static bool may_start_read(const struct merge *m)
{
    return m->pending == 0 ||
           (m->pending < READS_AT_ONCE && quo_scan_room(m->job.service) > QUO_SCANS_MAX / 2);
}

static void begin_round(struct merge *m)
{
    /* A fallback may take half of the time, and should still fill its page. */
    const bool is_late = quo_job_elapsed_us(&m->job) >= m->want.timeout_ms * UINT64_C(750);
    uint32_t open = 0;

    for (uint32_t i = 0; i < m->source_count; i++)
        open += room_for_source(m, &m->sources[i]) > 0;
    m->is_fetching = open == 0 || m->rounds == ROUNDS_MAX || (m->rounds > 0 && is_late);
    if (m->is_fetching)
        end_page(m);
    else
        m->share = 2 * m->limit / open + 2;
    m->rounds++;
    m->next = 0;
}

static void finish_merge(struct merge *m)
{
    const struct quo_merged_entry *entries[QUO_SCAN_COUNT_MAX];
    struct quo_merge_answer result = m->result;

    for (uint32_t i = 0; result.verdict == QUO_VERDICT_FOUND && i < m->count; i++) {
        if (!m->winners[i]->is_gone)
            entries[result.count++] = &m->winners[i]->shown;
    }
    result.entries = entries;
    result.elapsed_us = quo_job_elapsed_us(&m->job);
    if (quo_job_answers(&m->job))
        m->answer(m->context, &result);
    quo_job_end(&m->job);
}

static void continue_merge(struct quo_job *job)
{
    struct merge *m = QUO_CONTAINER_OF(job, struct merge, job);
    const uint32_t end = m->is_fetching ? m->count : m->source_count;

    for (; m->next < end && should_go_on(m) && may_start_read(m); m->next++) {
        if (m->is_fetching)
            fetch_value(m, m->winners[m->next]);
        else
            read_source(m, &m->sources[m->next]);
    }
    if (m->pending > 0)
        return;
    if (should_go_on(m) && m->round_receipt.n != 0)
        quo_job_then(&m->result.receipt, &m->round_receipt);
    m->round_receipt = (struct quo_receipt){.n = 0};
    if (m->is_fetching || !should_go_on(m)) {
        finish_merge(m);
        return;
    }
    begin_round(m);
    quo_job_defer(job, continue_merge);
}

/* Beginning */

/* Entries with the cursor's version follow it only in timelines with a later name. */
static void set_start(struct source *source, const struct quo_merge_request *request)
{
    const struct quo_merge_place *cursor = &request->cursor;

    source->before = request->before;
    if (cursor->name.len == 0 || (!quo_version_is_none(request->before) &&
                                  quo_version_compare(request->before, cursor->id.version) <= 0))
        return;
    const int order = quo_scan_key_compare(source->name, cursor->name);
    source->before = cursor->id.version;
    if (order == 0)
        source->reached = cursor->id;
    else if (order > 0 && ++source->before.node == 0)
        source->before.hlc++;
}

static int compare_sources(const void *a, const void *b)
{
    return quo_scan_key_compare(((const struct source *)a)->name, ((const struct source *)b)->name);
}

static size_t size_of_merge(const struct quo_merge_request *request)
{
    size_t size = sizeof(struct merge) + (request->limit + 1) * sizeof(struct winner *);

    for (uint32_t i = 0; i < request->name_count; i++)
        size += sizeof(struct source) + request->names[i].len;
    return size;
}

static void add_sources(struct merge *m, const struct quo_merge_request *request)
{
    const uint32_t count = request->name_count;
    uint8_t *text = (uint8_t *)&m->winners[m->limit + 1];

    for (uint32_t i = 0; i < count; i++) {
        m->sources[i] =
            (struct source){.merge = m, .name = quo_slice_copy(text, request->names[i])};
        text += request->names[i].len;
        set_start(&m->sources[i], request);
    }
    qsort(m->sources, count, sizeof *m->sources, compare_sources);
    for (uint32_t i = 0; i < count; i++) {
        if (i == 0 || !quo_slice_equal(m->sources[i].name, m->sources[i - 1].name))
            m->sources[m->source_count++] = m->sources[i];
    }
}

static void free_winners(struct quo_job *job)
{
    struct merge *m = QUO_CONTAINER_OF(job, struct merge, job);

    for (uint32_t i = 0; i < m->count; i++)
        free(m->winners[i]);
}

enum quo_status quo_service_merge_timelines(struct quo_service *service,
                                            const struct quo_merge_request *request,
                                            quo_merge_fn *answer, void *context,
                                            struct quo_job **ret_job)
{
    struct quo_job *job = NULL;

    QUO_REQUIRE(request->name_count >= 1 && request->name_count <= QUO_NAMES_MAX);
    QUO_REQUIRE(request->limit >= 1 && request->limit <= QUO_SCAN_COUNT_MAX);
    const size_t size = size_of_merge(request);
    const enum quo_status status =
        quo_job_new(service, size, size + request->limit * sizeof(struct winner),
                    request->consistency.timeout_ms, &job);
    if (status != QUO_OK)
        return status;
    struct merge *m = QUO_CONTAINER_OF(job, struct merge, job);
    job->release = free_winners;
    m->answer = answer;
    m->context = context;
    m->ns = request->ns;
    m->after = request->after;
    m->limit = request->limit;
    m->want = request->consistency;
    m->result.verdict = QUO_VERDICT_FOUND;
    m->result.sealed = (struct quo_version){UINT64_MAX, UINT64_MAX};
    m->winners = (struct winner **)&m->sources[request->name_count];
    add_sources(m, request);
    begin_round(m);
    return quo_job_start(job, continue_merge, ret_job);
}
