#include "storage-node/gc/floors.h"

static enum quo_status raise_to(struct quo_version *at, struct quo_version floor)
{
    *at = quo_version_max(*at, floor);
    return QUO_OK;
}

enum quo_status quo_floors_take(struct quo_floors *floors, enum quo_floor_stage stage,
                                struct quo_version floor)
{
    bool gated = quo_version_compare(floor, floors->gate) <= 0;
    bool sealed = quo_version_compare(floor, floors->sealed) <= 0;
    switch (stage) {
    case QUO_FLOOR_READY:
        return QUO_OK;
    case QUO_FLOOR_GATE:
        return raise_to(&floors->gate, floor);
    case QUO_FLOOR_CONFIRM:
        return gated ? QUO_OK : QUO_NACK;
    case QUO_FLOOR_SEAL:
        return gated ? raise_to(&floors->sealed, floor) : QUO_NACK;
    case QUO_FLOOR_DROP:
        return sealed ? raise_to(&floors->cleared, floor) : QUO_NACK;
    }
    QUO_UNREACHABLE();
}

bool quo_floors_unseal(struct quo_floors floors[QUO_FLOOR_SETS])
{
    bool sealed = false;
    for (size_t set = 0; set < QUO_FLOOR_SETS; set++) {
        sealed |= !quo_version_is_none(floors[set].sealed);
        floors[set].sealed = floors[set].cleared = QUO_VERSION_NONE;
    }
    return sealed;
}

bool quo_floors_have_gate(const struct quo_floors floors[QUO_FLOOR_SETS])
{
    return !quo_version_is_none(floors[QUO_FLOORS_PLAIN].gate) ||
           !quo_version_is_none(floors[QUO_FLOORS_CAS].gate);
}

bool quo_floors_await_drop(const struct quo_floors floors[QUO_FLOOR_SETS])
{
    for (size_t set = 0; set < QUO_FLOOR_SETS; set++)
        if (quo_version_compare(floors[set].sealed, floors[set].cleared) > 0)
            return true;
    return false;
}

void quo_floors_encode(const struct quo_floors floors[QUO_FLOOR_SETS], uint64_t namespaces,
                       uint8_t out[QUO_FLOORS_SIZE])
{
    quo_put_u64(out, namespaces);
    for (size_t set = 0; set < QUO_FLOOR_SETS; set++) {
        uint8_t *at = out + 8 + set * QUO_FLOOR_SET_SIZE;
        quo_version_encode(floors[set].gate, at);
        quo_version_encode(floors[set].sealed, at + QUO_VERSION_SIZE);
        quo_version_encode(floors[set].cleared, at + 2 * QUO_VERSION_SIZE);
    }
}

enum quo_status quo_floors_decode(struct quo_slice bytes, struct quo_floors ret[QUO_FLOOR_SETS],
                                  uint64_t *ret_namespaces)
{
    const bool has_one_set = bytes.len == 8 + QUO_FLOOR_SET_SIZE;
    struct quo_floors floors[QUO_FLOOR_SETS];
    if (bytes.len != QUO_FLOORS_SIZE && !has_one_set)
        return QUO_MALFORMED;
    for (size_t set = 0; set < QUO_FLOOR_SETS; set++) {
        const uint8_t *at = bytes.data + 8 + (has_one_set ? 0 : set * QUO_FLOOR_SET_SIZE);
        floors[set] = (struct quo_floors){
            .gate = quo_version_decode(at),
            .sealed = quo_version_decode(at + QUO_VERSION_SIZE),
            .cleared = quo_version_decode(at + 2 * QUO_VERSION_SIZE),
        };
        if (quo_version_compare(floors[set].cleared, floors[set].sealed) > 0 ||
            quo_version_compare(floors[set].sealed, floors[set].gate) > 0)
            return QUO_MALFORMED;
    }
    memcpy(ret, floors, sizeof floors);
    *ret_namespaces = quo_get_u64(bytes.data);
    return QUO_OK;
}

uint64_t quo_floors_gone_ms(struct quo_slice record)
{
    struct quo_version version;
    uint64_t expires_ms;
    uint8_t flags;
    if (quo_record_peek(record, &version, &flags) != QUO_OK)
        return UINT64_MAX;
    if ((flags & QUO_RECORD_TOMBSTONE) != 0)
        return quo_version_ms(version);
    if ((flags & QUO_RECORD_EXPIRES) == 0 || quo_record_peek_expiry(record, &expires_ms) != QUO_OK)
        return UINT64_MAX;
    return QUO_MAX(quo_version_ms(version), expires_ms);
}

bool quo_floors_cover(struct quo_version floor, struct quo_slice record)
{
    struct quo_version version;
    uint8_t flags;
    return quo_record_peek(record, &version, &flags) == QUO_OK &&
           quo_version_compare(version, floor) <= 0 &&
           quo_floors_gone_ms(record) <= quo_version_ms(floor);
}

bool quo_floors_outlive(const struct quo_entry *previous, const struct quo_entry *next)
{
    return previous->state == QUO_ENTRY_NORMAL && next->state == QUO_ENTRY_NORMAL &&
           quo_entry_same_replicas(previous, next) && previous->growth.ns == next->growth.ns &&
           previous->growth.to == next->growth.to;
}
