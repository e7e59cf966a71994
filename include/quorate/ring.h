/* The ring of a record: which operations its lineage holds, so that an attempt that is made again,
 * through this proxy or another, finds the first one.
 *
 * An entry: 16 operation id | 16 version at which it was decided | u8 flags | u8 code |
 *           u64 digest of the request | i64 result
 *
 * Big-endian, oldest first. An entry leaves the ring when it is old or when there is no room; the
 * record's hist_from and keyed_from then say from where on the ring is complete: an operation that
 * could have been decided only above them, and is not in the ring, was not decided.
 *
 * Entries with a key may also leave because each is noted beside the record (note.h). Then a
 * keepsake stands in the ring for all of them: an entry with an id that no operation has, in the
 * place of the newest one that left, which is keyed_from as well. Its digest and result are the
 * version that keyed_from had if none had been noted.
 *
 * Pure. Slices of entries are borrowed from whoever holds the record.
 */
#ifndef QUORATE_RING_H
#define QUORATE_RING_H

#include "quorate/base.h"
#include "quorate/limits.h"
#include "quorate/status.h"
#include "quorate/version.h"

#define QUO_RING_ENTRY_SIZE 50u

/* Names an operation. With an Idempotency-Key: its 128-bit hash, with the first bit set. Without:
 * be64 hlc at which it was submitted (whose first bit is 0), then 64 random bits. */
struct quo_opid {
    uint8_t bytes[16];
};

static inline bool quo_opid_is_keyed(const struct quo_opid *opid)
{
    return (opid->bytes[0] & 0x80u) != 0;
}
bool quo_opid_equal(const struct quo_opid *a, const struct quo_opid *b);
/* XXH3_128 of the header's value, first bit set. Whoever computes a value with the same hash gains
 * nothing, because they could as well send the same value. */
struct quo_opid quo_opid_of_key(struct quo_slice idempotency_key);
struct quo_opid quo_opid_make(uint64_t hlc, uint64_t random);

/* Of a write of several keys: what its Idempotency-Key is named by, made known as such by its first
 * bytes. It is another operation than a write of one key with that Idempotency-Key, and remembered
 * for QUO_DECISION_KEPT_MS at least: until then each of its keys can learn what was decided. */
#define QUO_OPID_ATOMIC 0xa7517e4bu
static inline bool quo_opid_is_atomic(const struct quo_opid *opid)
{
    return quo_get_u32(opid->bytes) == QUO_OPID_ATOMIC;
}
static inline void quo_opid_make_atomic(struct quo_opid *opid)
{
    quo_put_u32(opid->bytes, QUO_OPID_ATOMIC);
}

/* The id of a ring's cutoff: no write of several keys is decided at this key if it relies on an
 * intent older than that entry. It stays like the fence of an unkeyed operation, or until the next
 * cutoff replaces it. */
#define QUO_OPID_CUTOFF ((struct quo_opid){{0x7f, 0xff}})

/* How an operation was decided. Stored: values never change their meaning. */
enum quo_change_code {
    QUO_CHANGE_DONE = 0,          /* it took effect */
    QUO_CHANGE_CONDITION = 1,     /* If-Match or If-None-Match was false */
    QUO_CHANGE_BOUND = 2,         /* a counter would leave min..max, or 64 bits */
    QUO_CHANGE_NOT_A_COUNTER = 3, /* the value is not a decimal integer of 64 bits */
    QUO_CHANGE_NOT_JSON = 4,      /* the value is not a JSON document that a patch applies to */
    QUO_CHANGE_TOO_LARGE = 5,     /* the new value would be over the namespace's limit */
    QUO_CHANGE_FENCED = 6,        /* resolved as not applied, before it took effect */
    QUO_CHANGE_STORED_COUNT = 7,
    /* Never stored: nothing is decided by them. */
    QUO_CHANGE_KEY_REUSED = 64,   /* the Idempotency-Key belongs to a request with other content */
    QUO_CHANGE_RING_FULL = 65,    /* too many operations with a key in the retention time */
    QUO_CHANGE_HISTORY_LOST = 66, /* whether the key was used before cannot be told any more */
    QUO_CHANGE_NO_MEMORY = 67,
    QUO_CHANGE_CUT_OFF = 68,  /* a write of several keys has to set its intents again */
    QUO_CHANGE_HELD = 69,     /* The key is held or busy, and this intent must not wait for it. */
    QUO_CHANGE_IS_NEW = 70,   /* A write that `only_replays` was not decided before. */
    QUO_CHANGE_ID_TAKEN = 71, /* The id belongs to a payment with other amounts or texts. */
};

/* The writes of a bundle share a ballot. Each has a version of its own just below it, which is as
 * unique as the ballot: `place` counts back from 1, and is at most the node. The lines of a
 * convoy's intent have such versions too. */
static inline struct quo_version quo_version_in_bundle(struct quo_version ballot, uint32_t place)
{
    return (struct quo_version){.hlc = ballot.hlc, .node = ballot.node - place};
}
/* Whether one event loop made both versions, as ballots or for the writes of bundles. */
static inline bool quo_version_of_one_loop(struct quo_version a, struct quo_version b)
{
    return QUO_MAX(a.node, b.node) - QUO_MIN(a.node, b.node) <= QUO_BUNDLE_MAX;
}

struct quo_ring_entry {
    struct quo_opid opid;
    struct quo_version at;
    enum quo_change_code code;
    uint64_t digest;
    int64_t result; /* of a counter: its value then */
};

/* QUO_OK or QUO_MALFORMED: not a whole number of entries, over QUO_RING_MAX, an unknown flag or
 * code, an entry without version, entries not in the order of `at`. */
enum quo_status quo_ring_check(struct quo_slice ring);
size_t quo_ring_count(struct quo_slice ring);
/* Requires i < count. */
struct quo_ring_entry quo_ring_at(struct quo_slice ring, size_t i);
/* Returns false, *ret untouched, if it is not there. */
bool quo_ring_find(struct quo_slice ring, const struct quo_opid *opid, struct quo_ring_entry *ret);

/* Whether the ring would show an operation with an Idempotency-Key that was first tried no earlier
 * than `retention_s` before `since_ms`: keyed_from is older than that, by 2 * QUO_SKEW_MAX_MS. */
bool quo_ring_complete_keyed(struct quo_version keyed_from, uint64_t since_ms,
                             uint32_t retention_s);

/* Above which version the ring is complete for unkeyed operations that had a ballot to themselves.
 * That may be below hist_from: their entries outlast those of bundles, and leave oldest first. */
struct quo_version quo_ring_ballots_from(struct quo_slice ring, struct quo_version hist_from);

/* Whether the ring of a record below `ballot` would show the fence of an unkeyed operation that was
 * submitted at hlc `since`. The fence's ballot is above that: it left the ring neither with what is
 * up to keyed_from, nor for its age. */
bool quo_ring_shows_fence(struct quo_version keyed_from, struct quo_version ballot, uint64_t since);

/* How long an operation with an Idempotency-Key is remembered when room is short, ms. */
static inline uint64_t quo_ring_keyed_ms(uint32_t retention_s)
{
    return (uint64_t)retention_s * 1000 + 4 * QUO_SKEW_MAX_MS;
}
/* Returns how long a write with an Idempotency-Key is kept, in ms [N4]. That is the time which the
 * manual promises, plus a margin for clocks that differ and for a repetition that has to wait.
 * Rings, notes and the collection of deletes all follow it. Kind cas keeps them for a day. */
static inline uint64_t quo_ring_kept_ms(bool is_cas, uint32_t retention_s)
{
    const uint64_t ms = QUO_MAX(quo_ring_keyed_ms(retention_s), retention_s * UINT64_C(2000));

    return is_cas ? QUO_MAX(ms, QUO_DECISION_KEPT_MS + QUO_RING_FENCE_MS) : ms;
}
/* The wall clock, ms, at which the first of the entries that fill a ring leaves it; 0: none does.
 */
uint64_t quo_ring_room_ms(struct quo_slice ring, bool is_cas, uint32_t retention_s);

/* Whether operations with a key have left the ring that are noted. *ret: the version from which on
 * ring and notes together are complete for such; what keyed_from says of the ring alone.
 * Release 0.10.0 drops the keepsake after twice the retention, so false says nothing about older
 * notes [N5]. */
bool quo_ring_has_notes(struct quo_slice ring, struct quo_version keyed_from,
                        struct quo_version *ret);
/* If more than `max` entries with a key are there: the version up to which they are to be noted, so
 * that half as many stay. None: they are not too many. Requires max > 0. */
struct quo_version quo_ring_to_note(struct quo_slice ring, uint32_t max);
/* The entries that are to be noted up to `upto`, one by one: *at is 0 at first. Left out is what is
 * too old at `now_ms` for anybody to ask for it. Returns false after the last. */
bool quo_ring_next_note(struct quo_slice ring, struct quo_version upto, uint64_t now_ms,
                        bool is_cas, uint32_t retention_s, size_t *at, struct quo_ring_entry *ret);

struct quo_ring_past {
    struct quo_slice ring; /* encoded */
    struct quo_version hist_from;
    struct quo_version keyed_from;
    struct quo_version noted; /* quo_ring_to_note, of entries that are noted by now; or none */
    /* Keyed entries count as this much younger while there is room, because an intent that old may
     * still need one of them [X12]. */
    uint64_t lag_ms;
    bool is_cas; /* The key is of that kind, so keyed entries stay for a day [N4]. */
};

/* Appends an entry to a past and leaves out what is too old or too many:
 *   keyed entries older than quo_ring_kept_ms, by the new entry's version;
 *   unkeyed ones older than QUO_RING_UNKEYED_MS, and the oldest of more than QUO_RING_UNKEYED_MAX:
 *   only attempts under way and whoever asks at once look for them. If one event loop alone has
 * made all entries, nobody else's attempts are under way. Otherwise QUO_RING_UNKEYED_SHARED_MAX
 * stay, as far as there is room: a proposer that stood still for a moment still finds its own.
 * Bundles fill that room quickly, so the last entries of as many ballots stay too;
 *   fences of unkeyed ones older than QUO_RING_FENCE_MS: whoever was handed the operation may come
 *   upon it much later (quo_ring_shows_fence);
 *   of more than QUO_RING_KEYED_MAX keyed ones the oldest, once its promised time is over (so that
 *   there is always room for the unkeyed; fences take the room of keyed ones);
 *   keyed ones that are noted, for which the keepsake comes.
 * hist_from and, of keyed ones, keyed_from rise to what was left out. Clocks that replicas accept
 * differ by QUO_SKEW_MAX_MS at most. Requires entry.at above all of the past, and a code that is
 * stored; `out` with room for QUO_RING_BYTES_MAX, not overlapping the past. Returns QUO_OK with
 * *ret borrowing from `out`, or QUO_BUSY with *ret untouched: the ring is full. */
enum quo_status quo_ring_append(const struct quo_ring_past *past,
                                const struct quo_ring_entry *entry, uint32_t retention_s,
                                uint8_t *out, struct quo_ring_past *ret);
/* The same for a keyed entry that may be older than others. Requires that its version is new. */
enum quo_status quo_ring_insert(const struct quo_ring_past *past,
                                const struct quo_ring_entry *entry, uint32_t retention_s,
                                uint8_t *out, struct quo_ring_past *ret);
/* Returns how many more keyed entries the ring takes, even if none leaves it. */
size_t quo_ring_room(struct quo_slice ring);

#endif
