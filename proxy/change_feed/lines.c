#include "proxy/change_feed/lines.h"

#include "proxy/collections/rules/set.h"
#include "quorate/testpoints.h"

bool quo_change_line_decode_next_sent(struct quo_slice lines, size_t *at, struct quo_line *ret,
                                      struct quo_line_cursor *ret_cursor)
{
    size_t next = *at + QUO_CURSOR_SIZE;

    if (!quo_change_line_decode_next(lines, &next, ret))
        return false;
    *ret_cursor = quo_change_line_cursor_decode(lines.data + *at);
    *at = next;
    return true;
}

/* Finds the timeline entry that a changed record stands for. The record is the entry itself, or a
 * claim, whose key ends in the operation's id and whose version is that of the entry. */
static bool parse_timeline_entry_id(const struct quo_line *line, struct quo_changed *ret)
{
    const size_t size = sizeof ret->entry.opid.bytes;

    if (quo_entry_key_parse(line->key, &ret->entry))
        return true;
    if (line->key.len != 2 + ret->name.len + 1 + size)
        return false;
    ret->entry = (struct quo_entry_id){.version = line->version, .is_keyed = true};
    memcpy(ret->entry.opid.bytes, line->key.data + line->key.len - size, size);
    return true;
}

bool quo_change_line_parse_item(const struct quo_line *line, struct quo_changed *ret)
{
    const enum quo_collection collection = (enum quo_collection)quo_collection_of(line->ns);
    struct quo_version dot;

    *ret = (struct quo_changed){
        .collection = collection,
        .name = collection == QUO_COLLECTION_NONE ? line->key : quo_collection_name(line->key),
    };
    if ((line->flags & QUO_LINE_FILLED) != 0)
        return false;
    if (collection == QUO_COLLECTION_TIMELINE)
        return parse_timeline_entry_id(line, ret);
    if (collection == QUO_COLLECTION_SET)
        return quo_dot_key_parse(line->key, &ret->element, &dot);
    return ret->name.len > 0;
}

bool quo_changed_is_same_item(const struct quo_changed *a, const struct quo_changed *b)
{
    return a->collection == b->collection && quo_entry_id_equal(&a->entry, &b->entry) &&
           quo_slice_equal(a->element, b->element) && quo_slice_equal(a->name, b->name);
}

enum quo_line_verdict quo_change_line_check_against_read(const struct quo_line *line,
                                                         struct quo_version shown,
                                                         bool is_node_covered)
{
    const int order = quo_version_compare(shown, line->version);

    if (order == 0 && (line->flags & QUO_LINE_INTENT) != 0 && !QUO_MUTANT(INTENT_PASSED))
        return QUO_LINE_IS_HELD;
    return order >= 0 || is_node_covered || QUO_MUTANT(ANY_READ_PASSES) ? QUO_LINE_PASSES
                                                                        : QUO_LINE_IS_UNSEEN;
}
