/* These tests check how copy.h divides a partition into pages, and which lists of other replicas it
 * trusts. */
#include "tests/unit/server/scripted.h"

/* A storage key in the partition OURS and the namespace NS_LWW. */
#define KEY(name) quo_slice("\0\3\0\0\0\1" name, QUO_STORAGE_KEY_PREFIX + sizeof(name) - 1)

AROUND_EACH_TEST(serving_setup, scripted_teardown);

static struct quo_copy copying;
static char judged[64]; /* Each key, followed by < if we hold it and > if the peer does. */

static bool has_list(struct quo_copy *copy)
{
    return copy->sides[0].keys != NULL;
}

static void note_key(struct quo_copy *copy, struct quo_slice key,
                     const struct quo_range_entry *ours)
{
    const size_t len = strlen(judged);
    struct quo_listed listed;

    snprintf(judged + len, sizeof judged - len, "%c%s%s", key.data[key.len - 1],
             ours != NULL ? "<" : "", quo_copy_peer_has_key(copy->sides, key, &listed) ? ">" : "");
}

static void ask_for_page(struct quo_slice lo, struct quo_slice limit)
{
    static const struct quo_copy_rules rules = {
        .part = QUO_MESH_NOTES, .may_judge = has_list, .judge = note_key, .give_up = quo_copy_stop};

    script.kept_type = QUO_MESSAGE_LEAF;
    judged[0] = 0;
    copying =
        (struct quo_copy){.rules = &rules, .server = h.server, .partition = OURS, .entry = h.entry};
    quo_copy_add_peer(&copying, SECOND);
    quo_copy_begin_page(&copying, lo, limit);
    assert_true(quo_copy_deadline(&copying) <= h.mono_us);
    quo_copy_continue_page(&copying);
}

TEST(a_page_ends_where_a_valid_list_does)
{
    enum { ITEM = QUO_STORAGE_KEY_PREFIX + 1 + LISTED_OVERHEAD };
    const struct {
        const char *judged;
        struct quo_slice upto;
        uint8_t status, stray_partition, missing_bytes;
    } cases[] = {{.judged = "b>c<d<>e<"},       {"b>c<d<>e<", .upto = KEY("z")},
                 {"b>c<d<>", .upto = KEY("d")}, {"b>", .upto = KEY("b")},
                 {"", .upto = KEY("a")},        {"", .status = QUO_BUSY},
                 {"", .stray_partition = 1},    {"", .missing_bytes = 1}};

    for (char key[] = "c"; key[0] <= 'f'; key[0]++)
        await_reply(put_synced(&h, key, 1), QUO_OK);
    ask_for_page(KEY("b"), KEY("f"));
    assert_int_equal(copying.step, QUO_COPY_REST); /* Nobody waits for a peer that is down. */
    set_link(SECOND, true);
    for (uint32_t i = 0; i < QUO_COUNT(cases); i++) {
        const uint8_t keys[][ITEM] = {{0, 7, 0, 3, 0, 0, 0, 1, 'a'},
                                      {0, 7, 0, 3, 0, 0, 0, 1, 'b'},
                                      {0, 7, cases[i].stray_partition, 3, 0, 0, 0, 1, 'd'}};

        ask_for_page(KEY("b"), KEY("f"));
        ANSWER_WITHOUT_TURN(frame_at(i), leaf_keys, .status = cases[i].status,
                            .upto = cases[i].upto,
                            .keys = quo_slice(keys, sizeof keys - cases[i].missing_bytes));
        assert_int_equal(copying.ranging, cases[i].judged[0] != 0);
        settle(&h);
        assert_string_equal(judged, cases[i].judged);
    }
}

TEST(a_page_that_is_stopped_unreadable_or_of_an_old_epoch_is_not_judged)
{
    await_reply(put_synced(&h, "c", 1), QUO_OK);
    set_link(SECOND, true);
    FAULTS(.load_in = 2, .load_status = QUO_IO_ERROR);
    for (uint32_t i = 0; i < 2; i++) {
        ask_for_page(KEY("a\0"), KEY("f"));
        assert_true(quo_slice_equal(frame_at(i)->leaf.after, KEY("a")));
        ANSWER_WITHOUT_TURN(frame_at(i), leaf_keys, .status = QUO_OK);
        if (i == 0)
            quo_copy_stop(&copying);
        settle(&h);
        assert_string_equal(judged, "");
        assert_int_equal(STAT(&h, io_errors), i);
    }
    ask_for_page(KEY("a"), quo_slice_of("\7"));
    assert_true(quo_slice_equal(quo_copy_page_hi(&copying), BYTES("\0\4")));
    h.entry.epoch++;
    ANSWER_WITHOUT_TURN(frame_at(2), leaf_keys, .status = QUO_WRONG_EPOCH,
                        .entry = entry_bytes(h.entry));
    assert_int_equal(STAT(&h, adopted), 1);
}
