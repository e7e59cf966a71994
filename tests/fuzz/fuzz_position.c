/* Positions as clients send them, and lines as nodes send them. The position that the lines lead to
 * must come back from its text as it went, and only in its own scope. */
#include "tests/fuzz/fuzz.h"

#include "proxy/change_feed/lines.h"

static void check_round_trip(const struct quo_position *position, struct quo_position_scope scope)
{
    static char text[QUO_POSITION_TEXT_MAX];
    static struct quo_position back;
    const struct quo_slice written = quo_slice(text, quo_position_format(position, &scope, text));

    QUO_INVARIANT(quo_position_parse(written, &scope, &back));
    QUO_INVARIANT(back.complete_ms == position->complete_ms);
    for (uint32_t i = 0; i < position->count; i++)
        QUO_INVARIANT(!quo_position_set_cursor(
            &back, position->nodes[i].replica,
            quo_position_get_cursor(position, position->nodes[i].replica)));
    scope.ns++;
    QUO_INVARIANT(!quo_position_parse(written, &scope, &back));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct quo_slice bytes = quo_slice(data, size);
    struct quo_position_scope scope = {.cluster = 1, .ns = 1};
    static struct quo_position position;
    struct quo_line_cursor cursor;
    struct quo_changed item;
    struct quo_line line;

    if (quo_position_parse(bytes, &scope, &position))
        check_round_trip(&position, scope);
    position.count = 0;
    position.complete_ms = size;
    for (size_t at = 0; quo_change_line_decode_next_sent(bytes, &at, &line, &cursor);) {
        if (quo_changes_does_record_match_feed(quo_collection_base(line.ns), quo_slice(NULL, 0),
                                               line.ns, line.key) &&
            quo_change_line_parse_item(&line, &item))
            QUO_INVARIANT(quo_changed_is_same_item(&item, &item));
        cursor.number >>= 19;
        quo_position_set_cursor(&position, line.version.node, cursor);
        scope.prefix = line.key;
        scope.snapshot = line.version;
    }
    check_round_trip(&position, scope);
    return 0;
}
