#include "quorate/slot.h"

#include <stdckdint.h>

#include "quorate/record.h"
#include "quorate/testpoints.h"

#define AT_ADDED 1u
#define AT_TAKEN 9u
#define AT_KEYED_FROM 17u
#define AT_GENERATION 33u

static size_t header_size(uint64_t generation)
{
    return generation != 0 ? QUO_SLOT_HEADER_MAX : QUO_SLOT_HEADER;
}

size_t quo_slot_size(const struct quo_slot *slot)
{
    return header_size(slot->generation) + slot->ring.len;
}

void quo_slot_encode(const struct quo_slot *slot, uint8_t *out)
{
    out[0] = slot->generation != 0 ? QUO_SLOT_FORMAT_WITH_GENERATION : QUO_SLOT_FORMAT;
    quo_put_u64(out + AT_ADDED, slot->added);
    quo_put_u64(out + AT_TAKEN, slot->taken);
    quo_version_encode(slot->keyed_from, out + AT_KEYED_FROM);
    if (slot->generation != 0)
        quo_put_u64(out + AT_GENERATION, slot->generation);
    quo_slice_copy(out + header_size(slot->generation), slot->ring);
}

/* The difference of the two numbers; false: it has no 64 bits. */
static bool difference(uint64_t added, uint64_t taken, int64_t *ret)
{
    return !ckd_sub(ret, added, taken);
}

/* In order already, so that the first entry is the lowest. */
static bool is_proper_ring(struct quo_slice ring, struct quo_version keyed_from)
{
    const size_t count = quo_ring_count(ring);

    for (size_t i = 0; i < count; i++) {
        const struct quo_ring_entry entry = quo_ring_at(ring, i);
        if (!quo_opid_is_keyed(&entry.opid) || quo_version_compare(entry.at, keyed_from) <= 0)
            return false;
    }
    return true;
}

enum quo_status quo_slot_decode(struct quo_slice bytes, struct quo_slot *ret)
{
    const uint64_t generation =
        bytes.len >= QUO_SLOT_HEADER_MAX && bytes.data[0] == QUO_SLOT_FORMAT_WITH_GENERATION
            ? quo_get_u64(bytes.data + AT_GENERATION)
            : 0;
    const size_t header = header_size(generation);

    if (bytes.len < header || (generation == 0 && bytes.data[0] != QUO_SLOT_FORMAT))
        return QUO_MALFORMED;

    const struct quo_slot slot = {
        .added = quo_get_u64(bytes.data + AT_ADDED),
        .taken = quo_get_u64(bytes.data + AT_TAKEN),
        .keyed_from = quo_version_decode(bytes.data + AT_KEYED_FROM),
        .ring = quo_slice(bytes.data + header, bytes.len - header),
        .generation = generation,
    };
    int64_t value;
    if (!difference(slot.added, slot.taken, &value) || quo_ring_check(slot.ring) != QUO_OK ||
        !is_proper_ring(slot.ring, slot.keyed_from))
        return QUO_MALFORMED;
    *ret = slot;
    return QUO_OK;
}

enum quo_status quo_slot_of_record(struct quo_slice record, struct quo_slot *ret)
{
    struct quo_record decoded;
    const enum quo_status status = quo_record_decode(record, &decoded);

    return status == QUO_OK ? quo_slot_decode(decoded.value, ret) : status;
}

struct quo_version quo_slot_noted(const struct quo_slot *slot)
{
    const uint8_t *id = slot->ring.data;
    const bool has_placeholder =
        slot->ring.len > 0 && (quo_get_u64(id) & quo_get_u64(id + 8)) == UINT64_MAX;

    return has_placeholder ? quo_ring_at(slot->ring, 0).at : QUO_VERSION_NONE;
}

struct quo_version quo_slot_last(const struct quo_slot *slot)
{
    const size_t count = quo_ring_count(slot->ring);

    return count > 0 ? quo_ring_at(slot->ring, count - 1).at : slot->keyed_from;
}

bool quo_slot_shorten(struct quo_slot *slot, struct quo_version noted, uint8_t *ring)
{
    for (size_t i = 0; i < quo_ring_count(slot->ring); i++) {
        if (!quo_version_equal(quo_ring_at(slot->ring, i).at, noted))
            continue;
        const size_t left_out = i * QUO_RING_ENTRY_SIZE, len = slot->ring.len - left_out;
        memcpy(ring, slot->ring.data + left_out, len);
        memset(ring, UINT8_MAX, sizeof(struct quo_opid));
        slot->ring = quo_slice(ring, len);
        return true;
    }
    return false;
}

bool quo_slot_renew_mark(const struct quo_slot *slot, struct quo_slot *mark)
{
    if (slot->generation <= mark->generation || QUO_MUTANT(MARK_OUTLIVES_GENERATION))
        return false;
    /* It covers the corrections from before the generation began. */
    *mark = (struct quo_slot){.keyed_from = {slot->generation, 0}, .generation = slot->generation};
    return true;
}

struct quo_slice quo_slot_mark_key(struct quo_slice prefix, uint64_t replica, uint8_t *out)
{
    quo_slice_copy(out, prefix);
    quo_put_u64(out + prefix.len, 0);
    quo_put_u64(out + prefix.len + QUO_MARK_KEY_SUFFIX - QUO_SLOT_KEY_SUFFIX, replica);
    return quo_slice(out, prefix.len + QUO_MARK_KEY_SUFFIX);
}

int64_t quo_slot_value(const struct quo_slot *slot)
{
    int64_t value;

    QUO_INVARIANT(difference(slot->added, slot->taken, &value));
    return value;
}

bool quo_slot_add(const struct quo_slot *slot, int64_t by, struct quo_slot *ret)
{
    /* Of INT64_MIN too, which has no positive twin of its own type. */
    const uint64_t amount = by < 0 ? 0 - (uint64_t)by : (uint64_t)by;
    struct quo_slot sum = *slot;
    uint64_t *at = by < 0 ? &sum.taken : &sum.added;
    int64_t value;

    if (ckd_add(at, *at, amount) || !difference(sum.added, sum.taken, &value))
        return false;
    *ret = sum;
    return true;
}

/* Mixes all bits (the finalizer of MurmurHash3, A. Appleby). */
static uint64_t mix(uint64_t x)
{
    x ^= x >> 33;
    x *= UINT64_C(0xff51afd7ed558ccd);
    x ^= x >> 33;
    x *= UINT64_C(0xc4ceb9fe1a85ec53);
    return x ^ x >> 33;
}

uint64_t quo_slot_choose(uint64_t key_hash, const uint64_t *replicas, uint8_t count)
{
    uint64_t best = replicas[0];

    for (uint8_t i = 1; i < count; i++) {
        if (mix(key_hash ^ replicas[i]) > mix(key_hash ^ best))
            best = replicas[i];
    }
    return best;
}

bool quo_slot_sum_value(const struct quo_slot_sum *sum, int64_t *ret)
{
    const int64_t high = sum->high + (int64_t)(sum->low >> 32);

    if (high < INT32_MIN || high > INT32_MAX)
        return false;
    *ret = high * (INT64_C(1) << 32) + (int64_t)(sum->low & UINT32_MAX);
    return true;
}
