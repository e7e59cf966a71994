/* Encodes, decodes and searches the rows of a snapshot's read set. */
#include "quorate/snapshot.h"

enum { AT_COUNTED = 0, AT_SIZE = 2, AT_ENTRY = 3 };

static_assert(QUO_ENTRY_MEMBERS_MAX <= 16, "a bit for each");
static_assert(QUO_READ_SET_ROW_MAX * QUO_PARTITIONS_MAX <= QUO_RECORD_MAX,
              "a read set fits a frame");

size_t quo_read_set_row_encode(const struct quo_read_set_row *row, uint8_t *out)
{
    quo_put_u16(out + AT_COUNTED, row->counted);
    out[AT_SIZE] = row->counted != 0 ? (uint8_t)quo_entry_encoded_size(&row->entry) : 0;
    if (row->counted != 0)
        quo_entry_encode(&row->entry, out + AT_ENTRY);
    return AT_ENTRY + (size_t)out[AT_SIZE];
}

bool quo_read_set_row_decode_next(struct quo_slice read_set, size_t *at,
                                  struct quo_read_set_row *ret)
{
    const size_t left = read_set.len - *at;

    if (left < AT_ENTRY || left - AT_ENTRY < read_set.data[*at + AT_SIZE])
        return false;
    const uint8_t *bytes = read_set.data + *at;
    struct quo_read_set_row row = {.counted = quo_get_u16(bytes + AT_COUNTED)};
    if (row.counted != 0 &&
        quo_entry_decode(quo_slice(bytes + AT_ENTRY, bytes[AT_SIZE]), &row.entry) != QUO_OK)
        return false;
    *at += AT_ENTRY + (size_t)bytes[AT_SIZE];
    *ret = row;
    return true;
}

uint16_t quo_read_set_replica_bit(const struct quo_entry *entry, uint64_t replica)
{
    uint64_t members[QUO_ENTRY_MEMBERS_MAX];
    const uint8_t count = quo_entry_list_all_replicas(entry, members);

    for (uint8_t i = 0; i < count; i++) {
        if (members[i] == replica)
            return (uint16_t)(1u << i);
    }
    return 0;
}

bool quo_read_set_has_replica(const struct quo_read_set_row *row, uint64_t replica, uint8_t n)
{
    return (row->counted & quo_read_set_replica_bit(&row->entry, replica)) != 0 &&
           quo_entry_has_replica_in_first_n(&row->entry, replica, n);
}
