/* Records with an intent (record.h): who is never shown one, and what a node does about one that
 * stays. */
#include "tests/unit/server/harness.h"

static const struct quo_msg_reply *hears(struct harness *h, uint64_t id, enum quo_status status)
{
    settle(h);
    return expect(h, id, status);
}

/* Sends the ACC of such a record; returns the frame's id. */
static uint64_t hold_key(struct harness *h, const char *key, uint64_t n, bool has_intent)
{
    uint8_t bytes[256], entry[QUO_ENTRY_SIZE_MAX];
    const struct quo_record record = {
        .flags = has_intent ? QUO_RECORD_INTENT : 0,
        .version = version_of(n),
        .value = quo_slice_of("100"),
        .intent = quo_slice_of("later"),
    };
    quo_record_encode(&record, bytes);
    quo_entry_encode(&h->entry, entry);
    const struct quo_msg_acc message = {
        .partition = h->partition,
        .ns = NS_CAS,
        .kind = QUO_KIND_CAS,
        .entry = quo_slice(entry, quo_entry_size(&h->entry)),
        .key = quo_slice_of(key),
        .record = quo_slice(bytes, quo_record_size(&record)),
    };
    uint8_t body[512];
    quo_msg_acc_encode(&message, body);
    send_frame(h, QUO_MESSAGE_ACC, body, quo_msg_acc_size(&message));
    return h->last_id;
}

static uint32_t somebody_knows_none(struct quo_transport *transport)
{
    (void)transport;
    return QUO_PROTOCOL_NOTES;
}

static bool knows_none(struct quo_transport *transport, uint64_t peer, uint32_t protocol)
{
    (void)transport;
    (void)peer;
    return protocol <= QUO_PROTOCOL_NOTES;
}

TEST(are_not_taken_while_somebody_knows_none)
{
    struct harness h;
    harness_prepare(&h);
    h.oldest_peer = somebody_knows_none;
    harness_open(&h);
    hears(&h, hold_key(&h, "k", 5, true), QUO_BAD_KIND);
    hears(&h, hold_key(&h, "k", 5, false), QUO_OK);
    harness_stop(&h);
}

TEST(are_not_shown_to_who_knows_none)
{
    struct harness h;
    harness_prepare(&h);
    h.knows = knows_none;
    harness_open(&h);
    hears(&h, hold_key(&h, "k", 5, true), QUO_OK);
    hears(&h, query_of(&h, NS_CAS, "k", 1000), QUO_BUSY);
    hears(&h, prep_of(&h, NS_CAS, "k", 6, 1000), QUO_BUSY);
    hears(&h, hold_key(&h, "k", 7, false), QUO_OK);
    hears(&h, query_of(&h, NS_CAS, "k", 1000), QUO_OK);
    harness_stop(&h);
}

static bool first_proxy(struct quo_transport *transport, uint64_t *ret_peer)
{
    (void)transport;
    *ret_peer = 1;
    return true;
}

static uint32_t times_asked(const struct harness *h)
{
    return (uint32_t)atomic_load(&quo_server_stats(h->server)->mends_asked);
}

static void pass_time(struct harness *h, uint64_t ms)
{
    h->mono_us += ms * 1000;
    turn(h);
    settle(h);
}

/* Also after a restart, and only for as long as it is there. */
TEST(that_stay_are_told_to_a_proxy)
{
    struct harness h;
    char why[200];
    harness_prepare(&h);
    h.other_type = QUO_MESSAGE_MEND;
    h.any_proxy = first_proxy;
    harness_open(&h);
    hears(&h, hold_key(&h, "k", 5, true), QUO_OK);
    hears(&h, hold_key(&h, "other", 5, true), QUO_OK);
    hears(&h, hold_key(&h, "other", 6, false), QUO_OK);
    pass_time(&h, QUO_INTENT_ASK_MS - 100);
    assert_int_equal(times_asked(&h), 0);
    pass_time(&h, 200);
    assert_int_equal(times_asked(&h), 1);
    settle(&h);
    quo_server_free(h.server);
    assert_int_equal(server_open(&h, why, sizeof why), QUO_OK);
    settle(&h);
    pass_time(&h, QUO_INTENT_ASK_MS + 100);
    assert_int_equal(times_asked(&h), 1);
    hears(&h, hold_key(&h, "k", 9, false), QUO_OK);
    pass_time(&h, 2 * QUO_INTENT_ASK_MS);
    assert_int_equal(times_asked(&h), 1);
    harness_stop(&h);
}
