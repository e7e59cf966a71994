/* A gap is a range in which all keys on this node are deleted or expired. Readers jump over gaps,
 * so a long run of deletes is read once and not for every page. Gaps are kept only in memory, and
 * writing a key removes it from its gap. */
#include <stdlib.h>

#include "quorate/scan.h"
#include "storage-node/server/internal.h"
#include "storage-node/server/passing.h"

#define GAPS_MAX 64u

struct quo_gap {
    struct quo_gap *next;
    struct quo_passing_place place;
    uint64_t now_ms;       /* valid only from this time on, because some keys have merely expired */
    size_t lo_len, hi_len; /* lo <= key < hi */
    uint8_t lo[QUO_KEY_MAX + 1], hi[QUO_KEY_MAX + 1];
};

static struct quo_slice lo_of(const struct quo_gap *gap)
{
    return quo_slice(gap->lo, gap->lo_len);
}

static struct quo_slice hi_of(const struct quo_gap *gap)
{
    return quo_slice(gap->hi, gap->hi_len);
}

static void set_lo(struct quo_gap *gap, struct quo_slice lo)
{
    gap->lo_len = quo_slice_copy(gap->lo, lo).len;
}

static void set_hi(struct quo_gap *gap, struct quo_slice hi)
{
    memcpy(gap->hi, hi.data, hi.len);
    gap->hi_len = hi.len;
}

static bool is_at(const struct quo_gap *gap, struct quo_passing_place place)
{
    return gap->place.ns == place.ns && gap->place.partition == place.partition;
}

static void drop(struct quo_gap **at)
{
    struct quo_gap *gap = *at;
    *at = gap->next;
    free(gap);
}

void quo_gaps_clear(struct quo_server *server)
{
    while (server->gaps != NULL)
        drop(&server->gaps);
}

/* Finds the gaps that overlap the range, in key order. */
static uint32_t find(const struct quo_server *server, struct quo_passing_place place,
                     uint64_t now_ms, const struct quo_range *range,
                     const struct quo_gap *found[GAPS_MAX])
{
    uint32_t count = 0;

    for (const struct quo_gap *gap = server->gaps; gap != NULL; gap = gap->next) {
        if (!is_at(gap, place) || gap->now_ms > now_ms ||
            quo_scan_key_compare(hi_of(gap), range->lo) <= 0 ||
            (range->hi.len > 0 && quo_scan_key_compare(lo_of(gap), range->hi) >= 0))
            continue;
        uint32_t at = count++;
        for (; at > 0 && quo_scan_key_compare(lo_of(gap), lo_of(found[at - 1])) < 0; at--)
            found[at] = found[at - 1];
        found[at] = gap;
    }
    return count;
}

struct quo_range_gap *quo_gaps_copy(const struct quo_server *server, struct quo_passing_place place,
                                    uint64_t now_ms, const struct quo_range *range,
                                    uint32_t *ret_count)
{
    const struct quo_gap *found[GAPS_MAX];
    const uint32_t count = find(server, place, now_ms, range, found);
    size_t size = count * sizeof(struct quo_range_gap);

    *ret_count = 0;
    for (uint32_t i = 0; i < count; i++)
        size += found[i]->lo_len + found[i]->hi_len;
    struct quo_range_gap *gaps = count > 0 ? malloc(size) : NULL;
    if (gaps == NULL)
        return NULL;
    uint8_t *out = (uint8_t *)&gaps[count];
    for (uint32_t i = 0; i < count; i++) {
        gaps[i].lo = quo_slice_put(&out, lo_of(found[i]));
        gaps[i].hi = quo_slice_put(&out, hi_of(found[i]));
    }
    *ret_count = count;
    return gaps;
}

/* Drops the oldest gaps beyond GAPS_MAX. */
static void limit_count(struct quo_server *server)
{
    struct quo_gap **at = &server->gaps;

    for (uint32_t i = 0; i < GAPS_MAX && *at != NULL; i++)
        at = &(*at)->next;
    while (*at != NULL)
        drop(at);
}

/* Merges all gaps that overlap or touch `made` into it. */
static void join(struct quo_server *server, struct quo_gap *made)
{
    for (struct quo_gap **at = &server->gaps; *at != NULL;) {
        const struct quo_gap *gap = *at;
        if (!is_at(gap, made->place) || quo_scan_key_compare(hi_of(gap), lo_of(made)) < 0 ||
            quo_scan_key_compare(hi_of(made), lo_of(gap)) < 0) {
            at = &(*at)->next;
            continue;
        }
        if (quo_scan_key_compare(lo_of(gap), lo_of(made)) < 0)
            set_lo(made, lo_of(gap));
        if (quo_scan_key_compare(hi_of(gap), hi_of(made)) > 0)
            set_hi(made, hi_of(gap));
        made->now_ms = QUO_MAX(made->now_ms, gap->now_ms);
        drop(at);
    }
}

void quo_gaps_learn(struct quo_server *server, struct quo_passing_place place, uint64_t now_ms,
                    struct quo_slice lo, struct quo_slice hi)
{
    struct quo_gap *gap = quo_scan_key_compare(lo, hi) < 0 ? malloc(sizeof *gap) : NULL;

    if (gap == NULL)
        return;
    gap->place = place;
    gap->now_ms = now_ms;
    set_lo(gap, lo);
    set_hi(gap, hi);
    join(server, gap);
    gap->next = server->gaps;
    server->gaps = gap;
    limit_count(server);
}

/* Ends the gap at the key. The part after the key becomes a new gap. */
static void split(struct quo_gap *gap, struct quo_slice key)
{
    struct quo_gap *rest = malloc(sizeof *rest);

    if (rest != NULL) {
        *rest = *gap;
        set_lo(rest, key);
        rest->lo[rest->lo_len++] = 0;
        gap->next = rest;
    }
    set_hi(gap, key);
}

void quo_gaps_end(struct quo_server *server, struct quo_passing_place place, struct quo_slice key)
{
    for (struct quo_gap **at = &server->gaps; *at != NULL;) {
        struct quo_gap *gap = *at;
        const bool is_here =
            gap->place.ns == place.ns && (gap->place.partition == place.partition ||
                                          gap->place.partition == QUO_PASSING_EVERYWHERE);
        if (is_here && quo_scan_key_compare(lo_of(gap), key) <= 0 &&
            quo_scan_key_compare(key, hi_of(gap)) < 0)
            split(gap, key);
        if (quo_scan_key_compare(lo_of(gap), hi_of(gap)) >= 0)
            drop(at);
        else
            at = &gap->next;
    }
    limit_count(server);
}
