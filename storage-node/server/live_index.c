/* The live index lists, for some ranges of keys (spans), every key that may be live on this node.
 * A read of a span looks these keys up, so it never meets the tombstones between them.
 *
 * Reads create the spans, and writes keep them up to date. A span may list too many keys, but never
 * too few: whatever cannot be kept shortens the span. The index is kept only in memory. */
#include <stdlib.h>

#include "quorate/scan.h"
#include "storage-node/server/internal.h"

#define SPANS_MAX 65535u
#define EVICTION_SAMPLE 256u      /* the spans among which one is chosen for eviction */
#define BYTES_MAX (16u << 20)     /* the memory for all spans and their keys */
#define SPAN_BYTES_MAX (2u << 20) /* the memory for the keys of one span */
#define PLACE_HASHES 1021u
#define LOG_MAX 4096u       /* a read learns nothing if more writes than this overtake it */
#define SKIPS_PER_LOOKUP 4u /* A scan skips this many dead records for the cost of one lookup. */
#define SPARE_KEYS 64u      /* a read gets this many extra keys, in case some are gone */

struct key {
    uint64_t gone_ms; /* the key is not live for a reader whose clock has reached this */
    uint32_t len;
    bool is_newest;  /* used only in the log */
    uint8_t bytes[]; /* the storage key */
};

struct bound {
    size_t len;
    uint8_t *bytes; /* owned; never NULL once it is set */
};

struct span {
    uint64_t place, heads;
    uint64_t since_ms; /* keys that expired by this time may be missing */
    uint64_t saved;    /* the steps that a read of the whole span would take without the index */
    uint64_t credit;   /* `saved` at the last use, less the credit of spans evicted since then */
    size_t bytes;
    uint32_t head_count, count, room;
    struct key **keys;   /* sorted by name, then by partition */
    struct bound lo, hi; /* lo <= name < hi */
};

struct quo_live_index {
    struct span *spans[SPANS_MAX + 1]; /* sorted by place, then by bounds; they never overlap */
    uint32_t count;
    uint32_t hand; /* where the next sample for an eviction begins */
    size_t bytes;
    uint32_t by_place[PLACE_HASHES]; /* counts spans, so that most writes need no search */
    /* A ring of the latest writes into ranges that were being read. */
    struct key *log[LOG_MAX];
    uint64_t logged;
};

static uint64_t pack_ns_and_partition(struct quo_passing_place place)
{
    return (uint64_t)place.ns << 32 | place.partition;
}

#define SLICE(of) quo_slice((of)->bytes, (of)->len)

static bool sorts_before(struct quo_slice a, struct quo_slice b)
{
    return quo_scan_key_compare(a, b) < 0;
}

/* Returns false when out of memory. The bound is then empty. */
static bool set_bound(struct quo_live_index *index, struct bound *bound, struct quo_slice name)
{
    uint8_t *bytes = realloc(bound->bytes, name.len + 1);

    index->bytes -= bound->len;
    bound->len = 0;
    if (bytes == NULL)
        return false;
    *bound = (struct bound){quo_slice_copy(bytes, name).len, bytes};
    index->bytes += bound->len;
    return true;
}

static void swap_bounds(struct bound *a, struct bound *b)
{
    const struct bound kept = *a;

    *a = *b;
    *b = kept;
}

static struct key *new_key_from_write(const struct quo_live_write *write)
{
    struct key *key = malloc(sizeof *key + write->key.len);

    if (key != NULL) {
        *key = (struct key){write->gone_ms, (uint32_t)write->key.len, write->is_newest};
        quo_slice_copy(key->bytes, write->key);
    }
    return key;
}

/* The keys of a span */

/* Returns the position of the first key that is not below this name and partition. */
static uint32_t find_key(const struct span *span, struct quo_slice name, uint16_t partition)
{
    uint32_t lo = 0, hi = span->count;

    while (lo < hi) {
        const uint32_t at = (lo + hi) / 2;
        const int order = quo_scan_key_compare(quo_user_key(SLICE(span->keys[at])), name);
        if (order < 0 || (order == 0 && quo_get_u16(span->keys[at]->bytes) < partition))
            lo = at + 1;
        else
            hi = at;
    }
    return lo;
}

/* Removes those of the keys in [from, to) that are gone by this time. */
static void remove_keys_expired_by(struct quo_live_index *index, struct span *span, uint32_t from,
                                   uint32_t to, uint64_t gone_ms)
{
    uint32_t kept = from;

    for (uint32_t i = from; i < to; i++) {
        struct key *key = span->keys[i];
        if (key->gone_ms > gone_ms) {
            span->keys[kept++] = key;
            continue;
        }
        if (gone_ms != UINT64_MAX)
            span->since_ms = QUO_MAX(span->since_ms, key->gone_ms);
        span->bytes -= sizeof *key + key->len;
        index->bytes -= sizeof *key + key->len;
        free(key);
    }
    if (kept < to)
        memmove(span->keys + kept, span->keys + to, (span->count - to) * sizeof(struct key *));
    span->count -= to - kept;
}

/* Removes keys that expired so long ago that no reader's clock should be behind that. */
static void remove_long_expired_keys(struct quo_live_index *index, struct span *span, uint32_t from,
                                     uint32_t to, uint64_t now_ms)
{
    const uint32_t before = span->count;

    remove_keys_expired_by(index, span, from, to,
                           now_ms - QUO_MIN(now_ms, (uint64_t)QUO_SKEW_MAX_MS));
    span->saved += before - span->count;
}

static void truncate_span_at(struct quo_live_index *index, struct span *span, struct quo_slice name)
{
    (void)set_bound(index, &span->hi, name);
    remove_keys_expired_by(index, span, find_key(span, SLICE(&span->hi), 0), span->count,
                           UINT64_MAX);
}

static bool reserve_key_capacity(struct quo_live_index *index, struct span *span, uint32_t more)
{
    const uint32_t room = 2 * (span->count + more);

    if (span->count + more <= span->room)
        return true;
    struct key **keys = realloc(span->keys, room * sizeof(struct key *));
    if (keys == NULL)
        return false;
    index->bytes += (room - span->room) * sizeof(struct key *);
    span->keys = keys;
    span->room = room;
    return true;
}

static void apply_write_to_span(struct quo_live_index *index, struct span *span,
                                const struct quo_live_write *write)
{
    const struct quo_slice name = quo_user_key(write->key);

    if (!sorts_before(name, SLICE(&span->hi)))
        return;
    const uint32_t at = find_key(span, name, quo_get_u16(write->key.data));
    if (at < span->count && quo_slice_equal(SLICE(span->keys[at]), write->key)) {
        struct key *key = span->keys[at];
        if (write->is_newest || write->gone_ms > key->gone_ms)
            key->gone_ms = write->gone_ms;
        remove_keys_expired_by(index, span, at, at + 1, 0);
        return;
    }
    if (write->gone_ms == 0)
        return;
    struct key *key = reserve_key_capacity(index, span, 1) ? new_key_from_write(write) : NULL;
    if (key == NULL) {
        truncate_span_at(index, span, name);
        return;
    }
    memmove(span->keys + at + 1, span->keys + at, (span->count++ - at) * sizeof(struct key *));
    span->keys[at] = key;
    span->bytes += sizeof *key + key->len;
    index->bytes += sizeof *key + key->len;
}

/* Spans */

/* Returns the position of the first span in this place that ends after the name, or else of the
 * first one in a later place. */
static uint32_t find_span(const struct quo_live_index *index, uint64_t place, struct quo_slice name)
{
    uint32_t lo = 0, hi = index->count;

    while (lo < hi) {
        const uint32_t at = (lo + hi) / 2;
        const struct span *span = index->spans[at];
        if (span->place < place || (span->place == place && !sorts_before(name, SLICE(&span->hi))))
            lo = at + 1;
        else
            hi = at;
    }
    return lo;
}

static struct span *span_at(const struct quo_live_index *index, uint32_t at, uint64_t place)
{
    return at < index->count && index->spans[at]->place == place ? index->spans[at] : NULL;
}

static void free_span(struct quo_live_index *index, struct span *span)
{
    remove_keys_expired_by(index, span, 0, span->count, UINT64_MAX);
    index->bytes -= sizeof *span + span->lo.len + span->hi.len + span->room * sizeof(struct key *);
    free(span->lo.bytes);
    free(span->hi.bytes);
    free(span->keys);
    free(span);
}

static void drop_span(struct quo_live_index *index, uint32_t at)
{
    index->by_place[index->spans[at]->place % PLACE_HASHES]--;
    free_span(index, index->spans[at]);
    memmove(index->spans + at, index->spans + at + 1,
            (--index->count - at) * sizeof(struct span *));
}

/* Evicts by cost as well as by age (Young's "greedy dual"), so that many cheap listings do not
 * displace a span that took long to read. */
static void evict_span(struct quo_live_index *index)
{
    const uint32_t size = QUO_MIN(index->count, EVICTION_SAMPLE);
    const uint32_t first = QUO_MIN(index->hand, index->count - size), end = first + size;
    uint32_t least = first;

    index->hand = end < index->count ? end : 0;
    for (uint32_t i = first; i < end; i++)
        if (index->spans[i]->credit < index->spans[least]->credit)
            least = i;
    const uint64_t credit = index->spans[least]->credit;
    for (uint32_t i = first; i < end; i++)
        index->spans[i]->credit -= credit;
    drop_span(index, least);
}

/* Returns whether the span has this many eighths of its limits. One limit is the number of keys at
 * which looking them up would cost more than reading the range. */
static bool is_span_fuller_than(const struct span *span, uint32_t eighths)
{
    return span->count > (span->head_count + span->saved / SKIPS_PER_LOOKUP) * eighths / 8 ||
           span->bytes > (size_t)SPAN_BYTES_MAX / 8 * eighths;
}

/* Frees an eighth of a full span at once, so that the next writes need not do this again. */
static void enforce_size_limits(struct quo_live_index *index, uint32_t at, uint64_t now_ms)
{
    struct span *span = index->spans[at];

    if (is_span_fuller_than(span, 8)) {
        remove_long_expired_keys(index, span, 0, span->count, now_ms);
        while (is_span_fuller_than(span, 7))
            truncate_span_at(index, span, quo_user_key(SLICE(span->keys[span->count - 1])));
    }
    if (!sorts_before(SLICE(&span->lo), SLICE(&span->hi)))
        drop_span(index, at);
    while (index->count > SPANS_MAX || index->bytes > BYTES_MAX)
        evict_span(index);
}

/* Moves the keys of `old` behind those of `span`, which is widened to include it. */
static void merge_span_into(struct quo_live_index *index, struct span *span, struct span *old)
{
    if (old->heads != span->heads || !reserve_key_capacity(index, span, old->count + 1))
        return;
    QUO_INVARIANT(span->keys != NULL);
    for (uint32_t i = 0; i < old->count; i++)
        span->keys[span->count++] = old->keys[i];
    old->count = 0;
    span->bytes += old->bytes;
    span->saved += old->saved;
    span->since_ms = QUO_MAX(span->since_ms, old->since_ms);
    if (sorts_before(SLICE(&old->lo), SLICE(&span->lo)))
        swap_bounds(&span->lo, &old->lo);
    if (sorts_before(SLICE(&span->hi), SLICE(&old->hi)))
        swap_bounds(&span->hi, &old->hi);
}

/* Makes a span for a read that ended at `hi`, in place of all that overlap or touch it. The first
 * that ends after its beginning is at *at, which becomes the position of the new one. */
static struct span *add_span(struct quo_live_index *index, const struct quo_passing *passing,
                             struct quo_slice hi, uint32_t *at)
{
    const uint64_t place = pack_ns_and_partition(passing->place);
    struct span *span = malloc(sizeof *span), *old;

    if (span == NULL)
        return NULL;
    *span = (struct span){.place = place,
                          .heads = passing->heads,
                          .head_count = passing->range->head_count,
                          .since_ms = passing->since_ms,
                          .saved = passing->skipped};
    index->bytes += sizeof *span;
    if (!set_bound(index, &span->lo, passing->lo) || !set_bound(index, &span->hi, hi)) {
        free_span(index, span);
        return NULL;
    }
    old = *at > 0 ? span_at(index, *at - 1, place) : NULL;
    *at -= old != NULL && quo_slice_equal(SLICE(&old->hi), passing->lo);
    while ((old = span_at(index, *at, place)) != NULL && !sorts_before(hi, SLICE(&old->lo))) {
        merge_span_into(index, span, old);
        drop_span(index, *at);
    }
    memmove(index->spans + *at + 1, index->spans + *at,
            (index->count++ - *at) * sizeof(struct span *));
    index->by_place[place % PLACE_HASHES]++;
    return index->spans[*at] = span;
}

struct quo_live_index *quo_live_index_new(void)
{
    return calloc(1, sizeof(struct quo_live_index));
}

void quo_live_index_free(struct quo_live_index *index)
{
    while (index != NULL && index->count > 0)
        drop_span(index, index->count - 1);
    for (uint32_t i = 0; index != NULL && i < LOG_MAX; i++)
        free(index->log[i]);
    free(index);
}

/* Reading */

static int compare_key_prefixes(const void *a, const void *b)
{
    return memcmp(a, b, QUO_STORAGE_KEY_PREFIX);
}

/* A span also lists keys that were written while the node held other partitions. */
static bool is_key_needed_by_read(const struct quo_passing *passing, const struct key *key)
{
    const struct quo_range *range = passing->range;

    return key->gone_ms > passing->filter.now_ms &&
           bsearch(key->bytes, range->heads, range->head_count, range->head_len,
                   compare_key_prefixes);
}

void quo_live_index_plan_read(struct quo_live_index *index, struct quo_passing *passing)
{
    const uint64_t place = pack_ns_and_partition(passing->place);
    struct span *span = span_at(index, find_span(index, place, passing->lo), place);
    struct quo_range_filter *filter = &passing->filter;
    uint32_t count = 0;
    size_t bytes = (size_t)2 * (QUO_KEY_MAX + 1);

    passing->log_start = index->logged;
    if (span == NULL || span->heads != passing->heads || span->since_ms > filter->now_ms ||
        !sorts_before(SLICE(&span->lo), passing->hi))
        return;
    const uint32_t from = find_key(span, passing->lo, 0), last = find_key(span, passing->hi, 0);
    uint32_t to = from;
    for (; to < last && count < passing->range->count_max + SPARE_KEYS; to++) {
        count += is_key_needed_by_read(passing, span->keys[to]);
        bytes += is_key_needed_by_read(passing, span->keys[to]) ? span->keys[to]->len : 0;
    }
    /* The engine reads in another thread, so it gets a copy. */
    if ((passing->keys = malloc(count * sizeof *passing->keys + bytes)) == NULL)
        return;
    uint8_t *out = (uint8_t *)(passing->keys + count);
    filter->keys = passing->keys;
    filter->gap_lo = quo_slice_put(&out, SLICE(&span->lo));
    filter->gap_hi =
        quo_slice_put(&out, to < last ? quo_user_key(SLICE(span->keys[to])) : SLICE(&span->hi));
    passing->since_ms = span->since_ms;
    for (uint32_t i = from;
         i < to && sorts_before(quo_user_key(SLICE(span->keys[i])), filter->gap_hi); i++)
        if (is_key_needed_by_read(passing, span->keys[i]))
            passing->keys[filter->key_count++] = quo_slice_put(&out, SLICE(span->keys[i]));
        else if (span->keys[i]->gone_ms <= filter->now_ms)
            passing->since_ms = QUO_MAX(passing->since_ms, span->keys[i]->gone_ms);
    span->credit = span->head_count + span->saved;
}

static bool is_key_in_read_range(const struct quo_passing *passing, struct quo_slice stored)
{
    return passing->place.ns == quo_get_u32(stored.data + 2) &&
           (passing->place.partition == QUO_PASSING_EVERYWHERE ||
            passing->place.partition == quo_get_u16(stored.data)) &&
           !sorts_before(quo_user_key(stored), passing->lo) &&
           sorts_before(quo_user_key(stored), passing->hi);
}

/* A deleted or expired key with an intent stays listed, because an atomic batch that was already
 * answered may have given it a value. */
static uint64_t record_gone_ms(struct quo_slice record)
{
    struct quo_version version;
    uint8_t flags;

    if (quo_record_peek(record, &version, &flags) == QUO_OK && (flags & QUO_RECORD_INTENT) != 0 &&
        !QUO_MUTANT(INDEX_HIDES_HELD))
        return UINT64_MAX;
    return quo_floors_gone_ms(record);
}

/* Replaces the span's keys below `hi` with those that were read. The read may or may not have seen
 * the writes since it began, so they are applied again. */
static void refill_span_from_read(struct quo_live_index *index, struct span *span,
                                  const struct quo_passing *passing, struct quo_slice hi)
{
    struct quo_range_entry entry;
    size_t at = 0;

    const uint32_t to = find_key(span, hi, 0);
    QUO_INVARIANT(to == 0 || span->keys != NULL);
    for (uint32_t i = find_key(span, passing->lo, 0); i < to; i++)
        span->keys[i]->gone_ms = QUO_MIN(span->keys[i]->gone_ms, passing->filter.now_ms);
    while (quo_range_next(passing->range, &at, &entry))
        apply_write_to_span(index, span,
                            &(struct quo_live_write){entry.key, record_gone_ms(entry.value), true});
    for (uint64_t i = passing->log_start; i < index->logged; i++) {
        const struct key *key = index->log[i % LOG_MAX];
        if (is_key_in_read_range(passing, SLICE(key)) && !QUO_MUTANT(INDEX_MISSES_RACING_WRITE))
            apply_write_to_span(index, span,
                                &(struct quo_live_write){SLICE(key), key->gone_ms, key->is_newest});
    }
}

void quo_live_index_add_read_result(struct quo_live_index *index, const struct quo_passing *passing,
                                    uint64_t wall_ms)
{
    const struct quo_range *range = passing->range;
    const uint64_t place = pack_ns_and_partition(passing->place);
    const uint64_t now_ms = QUO_MIN(wall_ms, passing->filter.now_ms);
    struct quo_range_entry entry;
    uint8_t end_bytes[QUO_KEY_MAX + 1];
    struct quo_slice end = range->more ? passing->lo : passing->hi;

    for (size_t at = 0; range->more && quo_range_next(range, &at, &entry);) {
        end = quo_slice_copy(end_bytes, quo_user_key(entry.key));
        end_bytes[end.len++] = 0;
    }
    /* A reader whose clock is far ahead would make the span useless for all others. */
    if (index->logged - passing->log_start > LOG_MAX || !sorts_before(passing->lo, end) ||
        passing->since_ms > wall_ms + QUO_SKEW_MAX_MS)
        return;
    uint32_t at = find_span(index, place, passing->lo);
    struct span *span = span_at(index, at, place);
    if (span == NULL || span->heads != passing->heads ||
        sorts_before(passing->lo, SLICE(&span->lo)) || sorts_before(SLICE(&span->hi), end)) {
        /* A full page without tombstones is not kept, or paging would fill the index. But a first
         * page is often read again, and a short one takes fewer lookups than there are runs. */
        const uint32_t if_full = passing->is_first_page ? range->head_count / 2 : 0;
        const uint64_t useful =
            passing->skipped / SKIPS_PER_LOOKUP + (range->more ? if_full : range->head_count);
        if (range->count > useful + passing->filter.key_count ||
            (span = add_span(index, passing, end, &at)) == NULL)
            return;
    }
    refill_span_from_read(index, span, passing, end);
    remove_long_expired_keys(index, span, find_key(span, passing->lo, 0), find_key(span, end, 0),
                             now_ms);
    span->credit = span->head_count + span->saved;
    enforce_size_limits(index, at, now_ms);
}

/* Writing */

static void update_covering_span(struct quo_live_index *index, uint64_t place,
                                 const struct quo_live_write *write, uint64_t wall_ms)
{
    const uint32_t at = find_span(index, place, quo_user_key(write->key));
    struct span *span = span_at(index, at, place);

    if (span == NULL || sorts_before(quo_user_key(write->key), SLICE(&span->lo)))
        return;
    span->saved += write->gone_ms == 0;
    span->credit += write->gone_ms == 0;
    apply_write_to_span(index, span, write);
    enforce_size_limits(index, at, wall_ms);
}

void quo_live_index_apply_write(struct quo_live_index *index, const struct quo_passing *reads,
                                const struct quo_live_write *write, uint64_t wall_ms)
{
    const uint32_t partitions[] = {quo_get_u16(write->key.data), QUO_PASSING_EVERYWHERE};

    for (size_t i = 0; i < QUO_COUNT(partitions); i++) {
        const uint64_t place = pack_ns_and_partition(
            (struct quo_passing_place){quo_get_u32(write->key.data + 2), partitions[i]});
        if (index->by_place[place % PLACE_HASHES] > 0 && !QUO_MUTANT(INDEX_MISSES_WRITE))
            update_covering_span(index, place, write, wall_ms);
    }
    while (reads != NULL && !is_key_in_read_range(reads, write->key))
        reads = reads->next;
    if (reads == NULL)
        return;
    struct key **slot = &index->log[index->logged++ % LOG_MAX];
    free(*slot);
    /* An incomplete log must look too long to all reads under way. */
    if ((*slot = new_key_from_write(write)) == NULL)
        index->logged += LOG_MAX;
}
