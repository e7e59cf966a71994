#include "storage-node/engine/names.h"

#include "quorate/collection.h"
#include "storage-node/engine/ordered.h"

/* How much of a record is returned. It covers all fields that precede the record's value. */
#define HEAD_MAX 512u

struct name_reader {
    struct quo_merge *merge;
    const struct quo_cursor *cursor;
    struct quo_slice head;
    uint8_t at[QUO_STORAGE_KEY_PREFIX + 2 + QUO_COLLECTION_NAME_MAX];
};

/* Seeks to the first name of this length that is not below `from`, or else to a longer name. */
static void seek_to_name_of_length(struct name_reader *r, size_t length, struct quo_slice from)
{
    const size_t len = QUO_MIN(from.len, length);

    quo_put_u16(r->at + r->head.len, (uint16_t)length);
    if (len > 0)
        memcpy(r->at + r->head.len + 2, from.data, len);
    r->cursor->seek(r->cursor->context, quo_slice(r->at, r->head.len + 2 + len));
}

/* Seeks past all names of this length that begin with `name`. */
static void seek_past_name_prefix(struct name_reader *r, size_t length, struct quo_slice name)
{
    uint8_t *bytes = r->at + r->head.len;
    size_t len = 2 + name.len;

    quo_put_u16(bytes, (uint16_t)length);
    quo_slice_copy(bytes + 2, name);
    while (bytes[len - 1] == UINT8_MAX) /* stops at the latest at the length's high byte */
        len--;
    bytes[len - 1]++;
    r->cursor->seek(r->cursor->context, quo_slice(r->at, r->head.len + len));
}

/* The entry at the cursor. */
struct name_entry {
    struct quo_slice key, value; /* the key without the head */
    struct quo_slice name, tail;
};

/* Returns false at the end of the run. */
static bool parse_collection_key_at_cursor(const struct name_reader *r, struct name_entry *ret)
{
    const struct quo_slice head = r->head;

    if (!r->cursor->read(r->cursor->context, &ret->key, &ret->value) || ret->key.len < head.len ||
        memcmp(ret->key.data, head.data, head.len) != 0)
        return false;
    ret->key = quo_slice(ret->key.data + head.len, ret->key.len - head.len);
    ret->value = quo_stored_parse(ret->value).bytes;
    ret->name = quo_collection_name(ret->key);
    const size_t at = QUO_MIN(2 + ret->name.len, ret->key.len);
    ret->tail = quo_slice(ret->key.data + at, ret->key.len - at);
    return true;
}

static bool has_valid_collection_name(const struct name_entry *place)
{
    return place->name.len > 0 && place->name.len <= QUO_COLLECTION_NAME_MAX &&
           quo_get_u16(place->key.data) == place->name.len;
}

/* Advances through the name's records until one shows that the name exists, or looks_max of them
 * have not. Returns false if the records run out first. */
static bool find_live_record(const struct name_reader *r, struct quo_slice name,
                             struct name_entry *place)
{
    const struct quo_range_names *names = r->merge->range->names;
    uint32_t looks = 0;

    while (parse_collection_key_at_cursor(r, place) && has_valid_collection_name(place) &&
           quo_key_compare(place->name, name) == 0) {
        const uint8_t mark = place->tail.len > 0 ? place->tail.data[0] : 0;
        if (names->mark != 0 && mark > names->mark)
            return false;
        if (names->mark == 0 || mark == names->mark) {
            if (names->is_there(names, place->value) || ++looks == names->looks_max)
                return true;
        }
        r->cursor->next(r->cursor->context);
    }
    return false;
}

/* Adds the name to the merge. Like quo_merge_offer_entry, returns false if no greater name is
 * needed. */
static bool add_name_to_merge(const struct name_reader *r, struct quo_slice name,
                              const struct name_entry *place)
{
    uint8_t key[QUO_STORAGE_KEY_PREFIX + QUO_COLLECTION_NAME_MAX], value[2 + HEAD_MAX];
    const size_t len = QUO_MIN(place->value.len, HEAD_MAX);

    memcpy(key, r->head.data, r->head.len);
    memcpy(key + r->head.len, name.data, name.len);
    quo_put_u16(value, (uint16_t)place->tail.len);
    memcpy(value + 2, place->value.data, len);
    return quo_merge_offer_entry(r->merge, quo_slice(key, r->head.len + name.len),
                                 quo_slice(value, 2 + len));
}

/* Takes the name that the cursor stands at, and moves past it. */
static void collect_name_and_advance(struct name_reader *r, struct quo_slice found)
{
    uint8_t bytes[QUO_COLLECTION_NAME_MAX];
    const struct quo_slice name = quo_slice(bytes, found.len);
    struct name_entry place;

    memcpy(bytes, found.data, found.len);
    if (find_live_record(r, name, &place) && !add_name_to_merge(r, name, &place)) {
        seek_past_name_prefix(r, name.len, quo_slice(NULL, 0));
        return;
    }
    /* Most names have few records, so try one step first, which is cheaper than a seek. */
    if (parse_collection_key_at_cursor(r, &place) && quo_key_compare(place.name, name) == 0)
        r->cursor->next(r->cursor->context);
    if (parse_collection_key_at_cursor(r, &place) && quo_key_compare(place.name, name) == 0)
        seek_past_name_prefix(r, name.len, name);
}

void quo_names_merge_collection_names(struct quo_merge *merge, uint32_t run,
                                      const struct quo_cursor *cursor)
{
    struct name_reader r = {
        .merge = merge, .cursor = cursor, .head = quo_merge_run_prefix(merge, run)};
    const struct quo_slice lo = merge->range->lo, hi = merge->range->hi;
    struct name_entry place;

    QUO_REQUIRE(r.head.len <= QUO_STORAGE_KEY_PREFIX);
    memcpy(r.at, r.head.data, r.head.len);
    cursor->seek(cursor->context, r.head);
    while (merge->range->load.status == QUO_OK && parse_collection_key_at_cursor(&r, &place)) {
        const size_t length = place.name.len;
        if (!has_valid_collection_name(&place))
            cursor->next(cursor->context);
        else if (quo_key_compare(place.name, lo) < 0 && lo.len <= length)
            seek_to_name_of_length(&r, length, lo);
        else if (quo_key_compare(place.name, lo) < 0)
            seek_past_name_prefix(&r, length, quo_slice(lo.data, length));
        else if (hi.len > 0 && quo_key_compare(place.name, hi) >= 0)
            seek_past_name_prefix(&r, length, quo_slice(NULL, 0));
        else
            collect_name_and_advance(&r, place.name);
    }
}
