/* Notes are blind records, also of namespaces in which consensus decides everything else. */
#include "quorate/collection.h"
#include "quorate/note.h"
#include "tests/unit/server/harness.h"

#define NOTES(ns) quo_collection_ns(ns, QUO_COLLECTION_NOTES)

static const uint8_t note[QUO_NOTE_VALUE_SIZE + 1] = {QUO_CHANGE_DONE};

static const struct quo_msg_reply *hears(struct harness *h, uint64_t id, enum quo_status status)
{
    settle(h);
    return expect(h, id, status);
}

SERVER_TEST(are_kept_and_shown)
{
    struct harness *h = *state;
    const struct quo_slice value = quo_slice(note, QUO_NOTE_VALUE_SIZE);
    for (uint32_t ns = NS_CAS; ns <= NS_MIXED; ns++) {
        hears(h, query_of(h, NOTES(ns), "n", 100), QUO_OK);
        hears(h, put_value(h, NOTES(ns), "n", 5, QUO_STORE_SYNC, value), QUO_OK);
        /* Whoever notes it makes the same bytes. */
        hears(h, put_value(h, NOTES(ns), "n", 5, QUO_STORE_SYNC, value), QUO_OK);
        const struct quo_msg_reply *shown = hears(h, query_of(h, NOTES(ns), "n", 100), QUO_OK);
        assert_true(quo_version_equal(shown->version, version_of(5)));
        assert_int_equal(shown->flags, QUO_REPLY_DURABLE | QUO_REPLY_VALUE);
    }
}

SERVER_TEST(are_nothing_else)
{
    struct harness *h = *state;
    const struct quo_slice value = quo_slice(note, QUO_NOTE_VALUE_SIZE);
    hears(h, prep_of(h, NOTES(NS_CAS), "n", 5, 100), QUO_BAD_KIND);
    hears(h, acc_value(h, NOTES(NS_CAS), "n", 5, 0, value), QUO_BAD_KIND);
    hears(h, put_value(h, NOTES(NS_CAS), "n", 5, QUO_STORE_SYNC, quo_slice(note, sizeof note)),
          QUO_MALFORMED);
    hears(h, put_value(h, NS_CAS, "n", 5, QUO_STORE_SYNC, value), QUO_BAD_KIND);
    hears(h, put_value(h, NOTES(NS_LWW), "n", 5, QUO_STORE_SYNC, value), QUO_BAD_KIND);
}
