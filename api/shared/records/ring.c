#include "quorate/ring.h"

#include "quorate/testpoints.h"

/* Inlined so that this object needs no symbol of a library. */
#define XXH_INLINE_ALL
#include <xxhash.h>

/* Offsets in an entry. */
enum {
    AT_OPID = 0,
    AT_VERSION = 16,
    AT_FLAGS = AT_VERSION + (int)QUO_VERSION_SIZE,
    AT_CODE,
    AT_DIGEST,
    AT_RESULT = AT_DIGEST + 8,
};
static_assert(AT_RESULT + 8 == QUO_RING_ENTRY_SIZE, "an entry is packed");

#define KEYED_BIT 0x80u

bool quo_opid_equal(const struct quo_opid *a, const struct quo_opid *b)
{
    return memcmp(a->bytes, b->bytes, sizeof a->bytes) == 0;
}

struct quo_opid quo_opid_of_key(struct quo_slice idempotency_key)
{
    /* The hash of no bytes has no use for a pointer, and an empty slice may hold NULL. */
    const void *data = idempotency_key.len > 0 ? (const void *)idempotency_key.data : "";
    XXH128_hash_t hash = XXH3_128bits(data, idempotency_key.len);
    struct quo_opid opid;
    quo_put_u64(opid.bytes, hash.high64);
    quo_put_u64(opid.bytes + 8, hash.low64);
    opid.bytes[0] |= KEYED_BIT;
    return opid;
}

struct quo_opid quo_opid_make(uint64_t hlc, uint64_t random)
{
    struct quo_opid opid;
    quo_put_u64(opid.bytes, hlc);
    quo_put_u64(opid.bytes + 8, random);
    /* A clock may have been drawn up there by what others showed. */
    opid.bytes[0] &= (uint8_t)~KEYED_BIT;
    return opid;
}

static void encode_entry(const struct quo_ring_entry *entry, uint8_t *out)
{
    memcpy(out + AT_OPID, entry->opid.bytes, sizeof entry->opid.bytes);
    quo_version_encode(entry->at, out + AT_VERSION);
    out[AT_FLAGS] = 0;
    out[AT_CODE] = (uint8_t)entry->code;
    quo_put_u64(out + AT_DIGEST, entry->digest);
    quo_put_u64(out + AT_RESULT, (uint64_t)entry->result);
}

static const uint8_t *entry_bytes(struct quo_slice ring, size_t i)
{
    return ring.data + i * QUO_RING_ENTRY_SIZE;
}

static struct quo_version version_of(const uint8_t *entry)
{
    return quo_version_decode(entry + AT_VERSION);
}

/* The id of the keepsake. */
static const uint8_t keepsake_id[sizeof(struct quo_opid)] = {
    0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff};

static bool is_keepsake(const uint8_t *entry)
{
    return memcmp(entry + AT_OPID, keepsake_id, sizeof keepsake_id) == 0;
}

static void encode_keepsake(struct quo_version at, struct quo_version complete_from, uint8_t *out)
{
    struct quo_ring_entry keepsake = {
        .at = at,
        .code = QUO_CHANGE_DONE,
        .digest = complete_from.hlc,
        .result = (int64_t)complete_from.node,
    };
    memcpy(keepsake.opid.bytes, keepsake_id, sizeof keepsake_id);
    encode_entry(&keepsake, out);
}

enum quo_status quo_ring_check(struct quo_slice ring)
{
    if (ring.len > QUO_RING_BYTES_MAX || ring.len % QUO_RING_ENTRY_SIZE != 0)
        return QUO_MALFORMED;

    uint64_t last_hlc = 0;
    const size_t count = quo_ring_count(ring);
    for (size_t i = 0; i < count; i++) {
        const uint8_t *entry = entry_bytes(ring, i);
        if (entry[AT_FLAGS] != 0 || entry[AT_CODE] >= QUO_CHANGE_STORED_COUNT)
            return QUO_MALFORMED;
        /* The clocks nearly always settle the order, and then the rest need not be decoded. */
        const uint64_t hlc = version_of(entry).hlc;
        if (hlc <= last_hlc &&
            quo_version_compare(version_of(entry), i > 0 ? version_of(entry_bytes(ring, i - 1))
                                                         : QUO_VERSION_NONE) <= 0)
            return QUO_MALFORMED;
        last_hlc = hlc;
    }
    return QUO_OK;
}

size_t quo_ring_count(struct quo_slice ring)
{
    return ring.len / QUO_RING_ENTRY_SIZE;
}

struct quo_ring_entry quo_ring_at(struct quo_slice ring, size_t i)
{
    QUO_REQUIRE(i < quo_ring_count(ring));
    const uint8_t *in = entry_bytes(ring, i);
    struct quo_ring_entry entry = {
        .at = version_of(in),
        .code = in[AT_CODE],
        .digest = quo_get_u64(in + AT_DIGEST),
        .result = (int64_t)quo_get_u64(in + AT_RESULT),
    };
    memcpy(entry.opid.bytes, in + AT_OPID, sizeof entry.opid.bytes);
    return entry;
}

bool quo_ring_find(struct quo_slice ring, const struct quo_opid *opid, struct quo_ring_entry *ret)
{
    const size_t count = quo_ring_count(ring);
    for (size_t i = 0; i < count; i++) {
        if (memcmp(entry_bytes(ring, i) + AT_OPID, opid->bytes, sizeof opid->bytes) != 0)
            continue;
        *ret = quo_ring_at(ring, i);
        return true;
    }
    return false;
}

bool quo_ring_complete_keyed(struct quo_version keyed_from, uint64_t since_ms, uint32_t retention_s)
{
    /* Both moments were told by clocks that differ. The sum cannot wrap: 48 bits and 42. */
    return quo_version_is_none(keyed_from) ||
           quo_version_ms(keyed_from) + (uint64_t)retention_s * 1000 + 2 * QUO_SKEW_MAX_MS <
               since_ms;
}

bool quo_ring_shows_fence(struct quo_version keyed_from, struct quo_version ballot, uint64_t since)
{
    const struct quo_version submitted = {.hlc = since};

    return keyed_from.hlc < since &&
           quo_version_ms(ballot) <= quo_version_ms(submitted) + QUO_RING_FENCE_MS;
}

/* Which rules an entry stays by. */
enum class { UNKEYED, KEYED, FENCE };

static enum class class_of(const uint8_t *entry)
{
    if ((entry[AT_OPID] & KEYED_BIT) != 0)
        return KEYED;
    return entry[AT_CODE] == QUO_CHANGE_FENCED ? FENCE : UNKEYED;
}

static bool lasts_a_day(const uint8_t *entry, bool is_cas)
{
    return (is_cas || quo_get_u32(entry + AT_OPID) == QUO_OPID_ATOMIC) &&
           !QUO_MUTANT(DECISION_FORGOTTEN);
}

/* Returns for how long even a full ring keeps a keyed entry, in ms. */
static uint64_t promised_ms(const uint8_t *entry, bool is_cas, uint32_t retention_s)
{
    return QUO_MAX(quo_ring_keyed_ms(retention_s), quo_ring_kept_ms(lasts_a_day(entry, is_cas), 0));
}

/* What an append decides by, and how far it has come. */
struct append {
    uint64_t now_ms; /* the new entry's version's */
    uint64_t lag_ms;
    uint32_t retention_s;
    bool is_cas;
    size_t lasting;              /* keyed ones and fences not left out yet, the new one included */
    const uint8_t *unkeyed_from; /* the others have room from this one on... */
    const uint8_t *ballots_from; /* ...and from this one on if they are the last of their ballot */
};

static bool ends_ballot(const uint8_t *entry, const uint8_t *next)
{
    const struct quo_version at = version_of(entry), then = version_of(next);

    return at.hlc != then.hlc || !quo_version_of_one_loop(at, then);
}

/* An old entry that is not among the newest has another one behind it. */
static bool has_room(const struct append *a, const uint8_t *entry)
{
    return entry >= a->unkeyed_from ||
           (entry >= a->ballots_from && ends_ballot(entry, entry + QUO_RING_ENTRY_SIZE));
}

/* Entries are judged oldest first, so "more than there may be" meets the oldest. */
static bool leave_out(const struct append *a, enum class class, const uint8_t *entry)
{
    const uint64_t at_ms = quo_version_ms(version_of(entry));
    const uint64_t age_ms = a->now_ms - QUO_MIN(at_ms, a->now_ms);

    switch (class) {
    case UNKEYED:
        return age_ms > QUO_RING_UNKEYED_MS || !has_room(a, entry);
    case KEYED:
        if (a->lasting <= QUO_RING_KEYED_MAX)
            return age_ms >
                   a->lag_ms + quo_ring_kept_ms(lasts_a_day(entry, a->is_cas), a->retention_s);
        return age_ms > promised_ms(entry, a->is_cas, a->retention_s);
    case FENCE:
        return age_ms > QUO_RING_FENCE_MS;
    }
    QUO_UNREACHABLE();
}

/* Whoever makes records without knowing of notes lets the keepsake grow old like any entry, and
 * raises keyed_from above it with whatever leaves after it. */
bool quo_ring_has_notes(struct quo_slice ring, struct quo_version keyed_from,
                        struct quo_version *ret)
{
    const size_t count = quo_ring_count(ring);

    for (size_t i = 0; i < count; i++) {
        const uint8_t *entry = entry_bytes(ring, i);
        if (!is_keepsake(entry))
            continue;
        if (!quo_version_equal(version_of(entry), keyed_from))
            return false;
        ret->hlc = quo_get_u64(entry + AT_DIGEST);
        ret->node = quo_get_u64(entry + AT_RESULT);
        return true;
    }
    return false;
}

static bool can_be_noted(const uint8_t *entry)
{
    return class_of(entry) == KEYED && !is_keepsake(entry);
}

struct quo_version quo_ring_to_note(struct quo_slice ring, uint32_t max)
{
    const size_t count = quo_ring_count(ring);
    size_t keyed = 0;

    QUO_REQUIRE(max > 0);
    for (size_t i = 0; i < count; i++)
        keyed += can_be_noted(entry_bytes(ring, i));
    if (keyed <= max)
        return QUO_VERSION_NONE;
    size_t leaving = keyed - max / 2;
    for (size_t i = 0;; i++) {
        leaving -= can_be_noted(entry_bytes(ring, i));
        if (leaving == 0)
            return version_of(entry_bytes(ring, i));
    }
}

bool quo_ring_next_note(struct quo_slice ring, struct quo_version upto, uint64_t now_ms,
                        bool is_cas, uint32_t retention_s, size_t *at, struct quo_ring_entry *ret)
{
    while (*at < quo_ring_count(ring)) {
        const uint8_t *entry = entry_bytes(ring, (*at)++);
        const struct quo_version version = version_of(entry);
        if (quo_version_compare(version, upto) > 0)
            return false;
        if (!can_be_noted(entry) ||
            quo_version_ms(version) + quo_ring_kept_ms(lasts_a_day(entry, is_cas), retention_s) <
                now_ms)
            continue;
        *ret = quo_ring_at(ring, *at - 1);
        return true;
    }
    return false;
}

uint64_t quo_ring_room_ms(struct quo_slice ring, bool is_cas, uint32_t retention_s)
{
    const size_t count = quo_ring_count(ring);
    uint64_t first_ms = UINT64_MAX;

    for (size_t i = 0; i < count; i++) {
        const uint8_t *entry = entry_bytes(ring, i);
        const enum class class = class_of(entry);
        const uint64_t at_ms = quo_version_ms(version_of(entry));
        const uint64_t age_ms =
            class == KEYED ? promised_ms(entry, is_cas, retention_s) : QUO_RING_FENCE_MS;
        if (class != UNKEYED)
            first_ms = QUO_MIN(first_ms, at_ms + age_ms + 1);
    }
    return first_ms == UINT64_MAX ? 0 : first_ms;
}

struct quo_version quo_ring_ballots_from(struct quo_slice ring, struct quo_version hist_from)
{
    const size_t count = quo_ring_count(ring);

    for (size_t i = 0; i < count; i++) {
        const uint8_t *entry = entry_bytes(ring, i);
        if (class_of(entry) == UNKEYED && quo_version_compare(version_of(entry), hist_from) < 0)
            return version_of(entry);
    }
    return hist_from;
}

/* The newest `max` unkeyed entries stay, and as far as there is `room` those that end the newest
 * `max` ballots. */
static void give_room(struct append *a, struct quo_slice ring, const uint8_t *added, size_t max,
                      size_t room)
{
    size_t kept = class_of(added) == UNKEYED, ballots = kept;
    const uint8_t *next = added;

    for (size_t i = quo_ring_count(ring); i-- > 0 && ballots < max && kept < room;) {
        const uint8_t *entry = entry_bytes(ring, i);
        const bool is_last = ends_ballot(entry, next);
        next = entry;
        if (class_of(entry) != UNKEYED || (kept >= max && !is_last))
            continue;
        if (kept < max)
            a->unkeyed_from = entry;
        a->ballots_from = entry;
        ballots += is_last;
        kept++;
    }
}

/* Entries are looked at where they stand: there are many in each record. */
static struct append start_append(const struct quo_ring_past *past, struct quo_version at,
                                  const uint8_t *added, uint32_t retention_s)
{
    struct append a = {
        .now_ms = quo_version_ms(at),
        .lag_ms = past->lag_ms,
        .retention_s = retention_s,
        .is_cas = past->is_cas,
        .lasting = class_of(added) != UNKEYED,
    };
    const size_t count = quo_ring_count(past->ring);
    bool is_shared = false;

    for (size_t i = 0; i < count; i++) {
        const uint8_t *entry = entry_bytes(past->ring, i);
        a.lasting += class_of(entry) != UNKEYED;
        is_shared |= !quo_version_of_one_loop(version_of(entry), at);
    }
    const size_t room = QUO_RING_MAX - QUO_MIN(a.lasting, QUO_RING_KEYED_MAX);
    give_room(&a, past->ring, added,
              is_shared ? QUO_MIN(room, QUO_RING_UNKEYED_SHARED_MAX) : QUO_RING_UNKEYED_MAX, room);
    return a;
}

/* A keyed entry that is noted, or an older keepsake. */
static bool is_noted(const struct quo_ring_past *past, enum class class, struct quo_version at)
{
    return class == KEYED && quo_version_compare(at, past->noted) <= 0;
}

size_t quo_ring_room(struct quo_slice ring)
{
    size_t room = QUO_RING_KEYED_MAX;

    for (size_t i = 0; i < quo_ring_count(ring) && room > 0; i++)
        room -= class_of(entry_bytes(ring, i)) != UNKEYED;
    return room;
}

enum quo_status quo_ring_append(const struct quo_ring_past *past,
                                const struct quo_ring_entry *entry, uint32_t retention_s,
                                uint8_t *out, struct quo_ring_past *ret)
{
    const size_t count = quo_ring_count(past->ring);

    QUO_REQUIRE(quo_version_compare(entry->at, past->hist_from) > 0);
    QUO_REQUIRE(count == 0 ||
                quo_version_compare(entry->at, version_of(entry_bytes(past->ring, count - 1))) > 0);
    return quo_ring_insert(past, entry, retention_s, out, ret);
}

/* Adds an entry to those from `out` to `end`, before all that are newer. */
static void put_in_place(const uint8_t *out, uint8_t *end, const uint8_t *added)
{
    uint8_t *place = end;

    while (place > out &&
           quo_version_compare(version_of(place - QUO_RING_ENTRY_SIZE), version_of(added)) > 0)
        place -= QUO_RING_ENTRY_SIZE;
    memmove(place + QUO_RING_ENTRY_SIZE, place, (size_t)(end - place));
    memcpy(place, added, QUO_RING_ENTRY_SIZE);
}

enum quo_status quo_ring_insert(const struct quo_ring_past *past,
                                const struct quo_ring_entry *entry, uint32_t retention_s,
                                uint8_t *out, struct quo_ring_past *ret)
{
    QUO_REQUIRE(entry->code < QUO_CHANGE_STORED_COUNT);
    uint8_t added[QUO_RING_ENTRY_SIZE];
    encode_entry(entry, added);
    struct append a = start_append(past, entry->at, added, retention_s);
    struct quo_ring_past made = {
        .hist_from = past->hist_from, .keyed_from = past->keyed_from, .is_cas = past->is_cas};
    struct quo_version complete_from = past->keyed_from;
    const bool is_cutoff = quo_opid_equal(&entry->opid, &QUO_OPID_CUTOFF);
    uint8_t *end = out;

    if (!quo_version_is_none(past->noted))
        quo_ring_has_notes(past->ring, past->keyed_from, &complete_from);
    const size_t count = quo_ring_count(past->ring);
    for (size_t i = 0; i < count; i++) {
        const uint8_t *old = entry_bytes(past->ring, i);
        const struct quo_version at = version_of(old);
        const enum class class = class_of(old);
        if (is_cutoff && memcmp(old + AT_OPID, added + AT_OPID, sizeof entry->opid) == 0) {
            a.lasting--;
            continue;
        }
        const bool is_forgotten = leave_out(&a, class, old);
        if (!is_forgotten && !is_noted(past, class, at)) {
            memcpy(end, old, QUO_RING_ENTRY_SIZE);
            end += QUO_RING_ENTRY_SIZE;
            continue;
        }
        QUO_PROBE(RING_EVICTED);
        made.hist_from = quo_version_max(made.hist_from, at);
        if (class == KEYED)
            made.keyed_from = quo_version_max(made.keyed_from, at);
        if (class == KEYED && is_forgotten)
            complete_from = quo_version_max(complete_from, at);
        a.lasting -= class != UNKEYED;
        if (!is_forgotten && quo_version_equal(at, past->noted)) {
            encode_keepsake(at, complete_from, end);
            end += QUO_RING_ENTRY_SIZE;
            a.lasting++;
        }
    }
    if (a.lasting > QUO_RING_KEYED_MAX)
        return QUO_BUSY;
    put_in_place(out, end, added);
    end += QUO_RING_ENTRY_SIZE;
    made.ring = quo_slice(out, (size_t)(end - out));
    *ret = made;
    return QUO_OK;
}
