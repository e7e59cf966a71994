/* Encodes, decodes and compares the entries that list a partition's replicas. */
#include "quorate/cluster.h"

/* Offsets; the two lists of replicas follow. */
enum { AT_EPOCH = 0, AT_STATE = 4, AT_N = 5, AT_N_NEXT = 6, AT_REPLICAS = 7 };
/* These are offsets from the end of the lists. */
enum { AT_NS = 0, AT_NEEDS_MAP = 4, AT_FROM = 8, AT_TO = 9, GROWTH_SIZE = 10 };

static_assert(AT_REPLICAS + 2 * QUO_REPLICAS_MAX * 8 + GROWTH_SIZE == QUO_ENTRY_SIZE_MAX,
              "two full lists and a growth");

static bool has_namespace_growth(const struct quo_entry *entry)
{
    return (entry->growth.ns | entry->growth.needs_map) != 0;
}

size_t quo_entry_encoded_size(const struct quo_entry *entry)
{
    QUO_REQUIRE(entry->n <= QUO_REPLICAS_MAX && entry->n_next <= QUO_REPLICAS_MAX);
    return AT_REPLICAS + 8u * entry->n + 8u * entry->n_next +
           (has_namespace_growth(entry) ? GROWTH_SIZE : 0);
}

void quo_entry_encode(const struct quo_entry *entry, uint8_t *out)
{
    quo_put_u32(out + AT_EPOCH, entry->epoch);
    out[AT_STATE] = entry->state;
    out[AT_N] = entry->n;
    out[AT_N_NEXT] = entry->n_next;
    out += AT_REPLICAS;
    for (uint8_t i = 0; i < entry->n; i++, out += 8)
        quo_put_u64(out, entry->replicas[i]);
    for (uint8_t i = 0; i < entry->n_next; i++, out += 8)
        quo_put_u64(out, entry->next[i]);
    if (!has_namespace_growth(entry))
        return;
    quo_put_u32(out + AT_NS, entry->growth.ns);
    quo_put_u32(out + AT_NEEDS_MAP, entry->growth.needs_map);
    out[AT_FROM] = entry->growth.from;
    out[AT_TO] = entry->growth.to;
}

bool quo_entry_is_namespace_growth_valid(const struct quo_entry *entry)
{
    const struct quo_growth *growth = &entry->growth;

    if (growth->ns == 0)
        return growth->from == 0 && growth->to == 0;
    /* No replica is replaced before the growth has ended. */
    const bool keeps_list =
        entry->n_next == 0 ||
        (entry->n_next == entry->n && entry->state == QUO_ENTRY_JOINT &&
         memcmp(entry->next, entry->replicas, entry->n * sizeof *entry->next) == 0);
    return growth->from < growth->to && growth->to <= entry->n && (growth->from == 0 || keeps_list);
}

/* A replica named twice would be counted twice towards one quorum. */
static bool decode_replica_list(const uint8_t *in, uint8_t count, uint64_t *ret)
{
    for (uint8_t i = 0; i < count; i++) {
        ret[i] = quo_get_u64(in + 8u * i);
        if (ret[i] == 0)
            return false;
        for (uint8_t j = 0; j < i; j++) {
            if (ret[j] == ret[i])
                return false;
        }
    }
    return true;
}

enum quo_status quo_entry_decode(struct quo_slice bytes, struct quo_entry *ret)
{
    if (bytes.len < AT_REPLICAS)
        return QUO_MALFORMED;
    struct quo_entry entry = {
        .epoch = quo_get_u32(bytes.data + AT_EPOCH),
        .state = bytes.data[AT_STATE],
        .n = bytes.data[AT_N],
        .n_next = bytes.data[AT_N_NEXT],
    };
    if (entry.epoch == 0 || entry.n == 0 || entry.n > QUO_REPLICAS_MAX)
        return QUO_MALFORMED;
    if (entry.state < QUO_ENTRY_NORMAL || entry.state > QUO_ENTRY_GONE)
        return QUO_MALFORMED;
    if ((entry.state != QUO_ENTRY_NORMAL) != (entry.n_next > 0) || entry.n_next > QUO_REPLICAS_MAX)
        return QUO_MALFORMED;
    if (bytes.len == quo_entry_encoded_size(&entry) + GROWTH_SIZE) {
        const uint8_t *in = bytes.data + bytes.len - GROWTH_SIZE;
        entry.growth = (struct quo_growth){.ns = quo_get_u32(in + AT_NS),
                                           .needs_map = quo_get_u32(in + AT_NEEDS_MAP),
                                           .from = in[AT_FROM],
                                           .to = in[AT_TO]};
    }
    if (bytes.len != quo_entry_encoded_size(&entry))
        return QUO_MALFORMED;
    if (!decode_replica_list(bytes.data + AT_REPLICAS, entry.n, entry.replicas) ||
        !decode_replica_list(bytes.data + AT_REPLICAS + 8u * entry.n, entry.n_next, entry.next) ||
        (has_namespace_growth(&entry) && !quo_entry_is_namespace_growth_valid(&entry)))
        return QUO_MALFORMED;
    *ret = entry;
    return QUO_OK;
}

bool quo_entry_equal(const struct quo_entry *a, const struct quo_entry *b)
{
    /* List by list: what stands behind the counts means nothing. */
    return a->epoch == b->epoch && a->state == b->state && a->n == b->n && a->n_next == b->n_next &&
           memcmp(a->replicas, b->replicas, a->n * sizeof a->replicas[0]) == 0 &&
           memcmp(a->next, b->next, a->n_next * sizeof a->next[0]) == 0 &&
           a->growth.ns == b->growth.ns && a->growth.needs_map == b->growth.needs_map &&
           a->growth.from == b->growth.from && a->growth.to == b->growth.to;
}

bool quo_entry_same_replicas(const struct quo_entry *a, const struct quo_entry *b)
{
    return a->n == b->n && memcmp(a->replicas, b->replicas, a->n * sizeof a->replicas[0]) == 0;
}

static bool list_has_replica(const uint64_t *list, uint8_t count, uint64_t replica)
{
    for (uint8_t i = 0; i < count; i++) {
        if (list[i] == replica)
            return true;
    }
    return false;
}

bool quo_entry_has_replica(const struct quo_entry *entry, uint64_t replica)
{
    return list_has_replica(entry->replicas, entry->n, replica) ||
           list_has_replica(entry->next, entry->n_next, replica);
}

bool quo_entry_has_replica_in_first_n(const struct quo_entry *entry, uint64_t replica, uint8_t n)
{
    return list_has_replica(entry->replicas, QUO_MIN(entry->n, n), replica) ||
           list_has_replica(entry->next, QUO_MIN(entry->n_next, n), replica);
}

bool quo_entry_is_new_in_namespace_growth(const struct quo_entry *entry, uint64_t replica)
{
    const struct quo_growth *growth = &entry->growth;

    return growth->from != 0 &&
           list_has_replica(entry->replicas + growth->from, growth->to - growth->from, replica);
}

uint8_t quo_entry_list_all_replicas(const struct quo_entry *entry,
                                    uint64_t ret[QUO_ENTRY_MEMBERS_MAX])
{
    uint8_t count = entry->n;

    memcpy(ret, entry->replicas, entry->n * sizeof *ret);
    for (uint8_t i = 0; i < entry->n_next; i++) {
        if (!list_has_replica(entry->replicas, entry->n, entry->next[i]))
            ret[count++] = entry->next[i];
    }
    return count;
}

bool quo_entry_is_voter(const struct quo_entry *entry, uint64_t replica)
{
    return entry->state == QUO_ENTRY_GONE ? list_has_replica(entry->next, entry->n_next, replica)
                                          : quo_entry_has_replica(entry, replica);
}

struct quo_slice quo_entry_encode_to_slice(const struct quo_entry *entry,
                                           uint8_t out[QUO_ENTRY_SIZE_MAX])
{
    quo_entry_encode(entry, out);
    return quo_slice(out, quo_entry_encoded_size(entry));
}
