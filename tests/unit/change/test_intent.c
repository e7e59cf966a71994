/* The bytes of an intent, and which decision it follows. */
#include "proxy/change/intent.h"
#include "proxy/change/part.h"
#include "tests/support/test.h"

enum { AT_KEY_LEN = 44 };

static uint8_t bytes[QUO_KEY_MAX + 256];
static struct quo_intent found;

static struct quo_intent make_intent(void)
{
    return (struct quo_intent){
        .opid = {{1, 2}},
        .attempt = {{3, 4}},
        .digest = 0x500,
        .ns = 6,
        .key = quo_slice_of("z"),
        .result = -7,
        .next = {.flags = QUO_RECORD_BLIND, .version = {8, 1}, .value = quo_slice_of("-7")}};
}

static struct quo_record encode_intent(struct quo_intent intent)
{
    quo_intent_encode(&intent, bytes);
    return (struct quo_record){.flags =
                                   intent.is_convoy ? QUO_RECORD_FLAGS_HELD : QUO_RECORD_INTENT,
                               .intent = quo_slice(bytes, quo_intent_size(&intent))};
}

TEST(an_intent_is_read_as_it_was_written_and_only_by_its_operation)
{
    const struct quo_intent intent = make_intent();
    struct quo_record record = encode_intent(intent);

    assert_false(quo_intent_decode_if_opid(&record, &intent.attempt, &found));
    assert_true(quo_intent_decode_if_opid(&record, &intent.opid, &found));
    assert_true(quo_opid_equal(&found.attempt, &intent.attempt));
    assert_int_equal(found.digest, intent.digest);
    assert_int_equal(found.ns, intent.ns);
    assert_int_equal(found.result, intent.result);
    assert_true(quo_slice_equal(found.key, intent.key));
    assert_true(quo_slice_equal(found.next.value, intent.next.value));
    record.flags = 0;
    assert_false(quo_intent_decode_if_opid(&record, &intent.opid, &found));
}

TEST(a_damaged_intent_is_none)
{
    struct quo_intent intent = make_intent();
    struct quo_record record = encode_intent(intent);

    record.intent.len -= intent.next.value.len; /* A value reaches to the end, wherever that is. */
    while (record.intent.len-- > 0)
        assert_false(quo_intent_decode(&record, &found));
    for (size_t len = 0; len <= QUO_KEY_MAX + 1; len += QUO_KEY_MAX + 1) {
        const size_t at_next = AT_KEY_LEN + 2 + len + sizeof intent.result;
        quo_put_u16(bytes + AT_KEY_LEN, (uint16_t)len);
        quo_record_encode(&intent.next, bytes + at_next);
        record.intent.len = at_next + quo_record_size(&intent.next);
        assert_false(quo_intent_decode(&record, &found));
    }
    intent.next.flags = 0; /* This is neither a write nor a check. */
    record = encode_intent(intent);
    assert_false(quo_intent_decode(&record, &found));
}

TEST(only_a_later_success_of_the_same_request_counts)
{
    const struct quo_intent intent = make_intent();
    const struct quo_ring_entry decisions[] = {
        {.code = QUO_CHANGE_DONE, .digest = 0x500, .at = {9, 1}},
        {.code = QUO_CHANGE_DONE, .digest = 0, .at = {9, 1}}, /* An operator has stated it. */
        {.code = QUO_CHANGE_DONE, .digest = 0x600, .at = {9, 1}},
        {.code = QUO_CHANGE_DONE, .digest = 0x500, .at = {7, 1}},
        {.code = QUO_CHANGE_BOUND, .digest = 0x500, .at = {9, 1}}};

    for (size_t i = 0; i < QUO_COUNT(decisions); i++)
        assert_int_equal(quo_intent_is_committed(&intent, &decisions[i]), i < 2);
}

TEST(a_deciding_key_has_from_one_byte_to_the_limit)
{
    enum { AT_CONVOY_KEY_LEN = 64, AT_CONVOY_KEY = 66 };
    static const uint8_t key[QUO_KEY_MAX];
    struct quo_intent intent = make_intent();

    intent.key = quo_slice(key, sizeof key);
    struct quo_record record = encode_intent(intent);
    assert_true(quo_intent_decode(&record, &found));
    intent.is_convoy = true;
    record = encode_intent(intent);
    assert_true(quo_intent_decode(&record, &found));
    for (size_t len = 0; len <= QUO_KEY_MAX + 1; len += QUO_KEY_MAX + 1) {
        quo_put_u16(bytes + AT_CONVOY_KEY_LEN, (uint16_t)len);
        record.intent.len = AT_CONVOY_KEY + len;
        assert_false(quo_intent_decode(&record, &found));
    }
}

TEST(a_convoy_is_read_only_if_its_lines_are_whole_and_in_range)
{
    enum { AT_OPID = 0, AT_MEMBER = 24, AT_LINE_TYPE = 25, AT_CONDITION = 26, AT_TAG_COUNT = 28 };
    /* Each row has an offset in the line, and a byte that is not allowed there. */
    static const uint8_t damages[][2] = {{AT_OPID, 0},
                                         {AT_MEMBER, QUO_CONVOY_MAX},
                                         {AT_LINE_TYPE, 0},
                                         {AT_LINE_TYPE, QUO_CHANGE_RESOLVE},
                                         {AT_LINE_TYPE, QUO_CHANGE_BOOK + 1},
                                         {AT_CONDITION, QUO_CONDITION_ABSENT + 1},
                                         {AT_TAG_COUNT, QUO_CONDITIONS_MAX + 1}};
    struct quo_intent_line read, line = {.write = {.type = QUO_CHANGE_PUT,
                                                   .tag_count = QUO_CONDITIONS_MAX,
                                                   .tags = {{1, 2}, {3, 4}}}};
    uint8_t lines[512] = {0};
    const size_t size = quo_intent_line_size(&line.write);
    struct quo_intent intent = {
        .is_convoy = true, .proxy = 77, .key = quo_slice_of("z"), .lines = quo_slice(lines, size)};

    quo_opid_make_atomic(&line.write.opid);
    quo_intent_line_encode(&line, lines);
    struct quo_record record = encode_intent(intent);
    assert_true(quo_intent_decode(&record, &found));
    assert_int_equal(found.proxy, 77);
    quo_intent_line_decode(&found, 0, &read);
    assert_memory_equal(read.write.tags, line.write.tags, sizeof line.write.tags);
    /* The only cut that leaves a valid intent takes off the whole line. */
    for (size_t cut = 1; record.intent.len-- > 0; cut++)
        assert_int_equal(quo_intent_decode(&record, &found), cut == size);
    for (size_t i = 0; i < QUO_COUNT(damages); i++) {
        quo_intent_line_encode(&line, lines);
        lines[damages[i][0]] = damages[i][1];
        intent.lines.len = size + (damages[i][0] == AT_TAG_COUNT ? QUO_VERSION_SIZE : 0);
        record = encode_intent(intent);
        assert_false(quo_intent_decode(&record, &found));
    }
}
