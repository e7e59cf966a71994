/* Every allocation of the service fails once: the request is refused or fails, nothing leaks,
 * nobody is answered twice, and afterwards everything works.
 */
#include "proxy/service/ops.h"
#include "tests/unit/heap.h"
#include "tests/unit/service/fake.h"

static struct fake f;
static struct kept_answer answer;
static int without_bytes; /* reads that could not keep what they had to answer */

static enum quo_status submit(const struct quo_request *request)
{
    quo_ticket ticket;

    memset(&answer, 0, sizeof answer);
    heap.is_watched = true;
    enum quo_status status = quo_service_submit(f.service, request, keep_answer, &answer, &ticket);
    quo_service_run_queued(f.service);
    heap.is_watched = false;
    assert_true(status == QUO_OK || status == QUO_NO_MEMORY);
    return status;
}

/* Answers whatever is asked, the newest value being large and on one replica only. */
static void serve(const char *large)
{
    struct quo_entry newer = {
        .epoch = 2, .state = QUO_ENTRY_NORMAL, .n = 3, .replicas = {101, 102, 104}};
    uint8_t bytes[QUO_ENTRY_SIZE_MAX];
    struct quo_msg_reply wrong = {.status = QUO_WRONG_EPOCH};
    struct quo_msg_query query;
    struct quo_entry entry;

    quo_entry_encode(&newer, bytes);
    wrong.entry = quo_slice(bytes, quo_entry_encoded_size(&newer));
    while (f.first < f.count) {
        struct fake_frame frame = f.frames[f.first++];
        if (frame.type == QUO_MESSAGE_STORE) {
            fake_reply_store(&f, &frame, QUO_OK);
            continue;
        }
        assert_int_equal(quo_msg_query_decode(quo_slice(frame.body, frame.body_len), &query),
                         QUO_OK);
        assert_int_equal(quo_entry_decode(query.entry, &entry), QUO_OK);
        if (entry.epoch < 2 && frame.peer == 1)
            fake_deliver(&f, frame.peer, frame.id, &wrong);
        else if (frame.peer == 0)
            fake_reply_query(&f, &frame, 6, large);
        else
            fake_reply_query(&f, &frame, 4, "older");
    }
}

static void exercise(const char *large)
{
    struct quo_request put = fake_request(&f, QUO_REQUEST_PUT, "key", QUO_LEVEL_STRONG);
    struct quo_request get = fake_request(&f, QUO_REQUEST_GET, "key", QUO_LEVEL_STRONG);

    put.write.value = quo_slice_of(large);
    if (submit(&put) == QUO_OK) {
        serve(large);
        assert_int_equal(answer.calls, 1);
    }
    if (submit(&get) == QUO_OK) {
        serve(large);
        assert_int_equal(answer.calls, 1);
    }
    /* Without a write-back the bytes are missed only when they are to be answered. */
    get = fake_request(&f, QUO_REQUEST_GET, "key", QUO_LEVEL_QUORUM);
    for (int i = 0; i < 3; i++) {
        if (submit(&get) != QUO_OK)
            continue;
        serve(large);
        assert_int_equal(answer.calls, 1);
        if (answer.response.verdict == QUO_VERDICT_REFUSED) {
            assert_int_equal(answer.response.refusal, QUO_NO_MEMORY);
            without_bytes++;
        } else {
            assert_int_equal(answer.response.verdict, QUO_VERDICT_FOUND);
        }
    }
}

TEST(every_allocation_may_fail)
{
    static char large[QUO_OP_BUFFER + 1000];
    uint64_t nth = 0;

    memset(large, 'x', sizeof large - 1);
    do {
        nth++;
        fake_init(&f);
        struct quo_service_options options = {
            .env = &f.env, .transport = &f.transport, .map = &f.map};
        heap_fail(nth);
        heap.is_watched = true;
        f.service = quo_service_new(&options);
        heap.is_watched = false;
        if (f.service == NULL) {
            assert_true(heap.has_failed);
            continue;
        }
        heap_watch(&f.transport);
        for (uint64_t peer = 0; peer < 4; peer++)
            f.transport.events->on_up(f.transport.receiver, peer);
        exercise(large);
        /* Once more, with memory. */
        heap.fail_in = 0;
        struct quo_request get = fake_request(&f, QUO_REQUEST_GET, "key", QUO_LEVEL_STRONG);
        assert_int_equal(submit(&get), QUO_OK);
        serve(large);
        assert_int_equal(answer.response.verdict, QUO_VERDICT_FOUND);
        assert_int_equal(answer.value_len, strlen(large));
        fake_stop(&f);
    } while (heap.has_failed);
    assert_in_range(nth, 8, 40);
    assert_true(without_bytes > 0);
}
