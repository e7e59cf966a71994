/* Timelines, sets and counters that are waited for: whom the proxy asks to tell of what, and when
 * it answers. */
#include "proxy/collections/sum.h"
#include "tests/unit/service/collection_world.h"

#define WAIT_MS 60000u
#define SLOT_REPLICA 101u

static struct world w;
static struct {
    int calls;
    int64_t known, shown; /* entries, elements or the sum */
} a;

static int setup(void **state)
{
    (void)state;
    cw_init(&w, 1);
    memset(&a, 0, sizeof a);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    world_free(&w);
    return 0;
}

AROUND_EACH_TEST(setup, teardown);

/* Whoever was asked to tell of the collection does. Returns how many that were. */
static int tell(enum quo_collection collection, const char *prefix, size_t len)
{
    const struct quo_msg_woken message = {
        .ns = quo_collection_ns(w.map.namespaces[0].id, collection), .key = quo_slice(prefix, len)};
    struct world_service *s = &w.services[0];
    uint8_t body[64];
    int asked = 0;

    quo_msg_woken_encode(&message, body);
    const struct quo_frame woken = {QUO_MESSAGE_WOKEN, 0,
                                    quo_slice(body, quo_msg_woken_size(&message))};
    for (int at; (at = world_find(&w, QUO_MESSAGE_WATCH)) >= 0; asked++) {
        struct quo_msg_watch watch;
        const struct world_frame *frame = &w.frames[at];
        assert_int_equal(quo_msg_watch_decode(quo_slice(frame->body, frame->len), &watch), QUO_OK);
        assert_int_equal(watch.ns, message.ns);
        assert_false(watch.is_prefix);
        assert_true(quo_slice_equal(watch.key, message.key));
        assert_int_equal(watch.partition, quo_map_partition(&w.map, watch.ns, watch.key));
        s->transport.events->on_frame(s->transport.receiver, (uint64_t)(-1 - frame->to), &woken);
        world_drop(&w, at);
    }
    return asked;
}

/* Lets time go by, and everything be delivered but what nobody answers. */
static void pass(uint32_t ms)
{
    for (uint32_t i = 0; i <= ms; i += 50) {
        world_run_but(&w, QUO_MESSAGE_WATCH);
        world_wait(&w, 50);
        world_run_but(&w, QUO_MESSAGE_WATCH);
    }
}

/* What waits sees no change before it is told, and the change at once then. */
static void expect_told(enum quo_collection collection, const char *prefix, size_t len,
                        void (*change)(void), int64_t after)
{
    pass(200);
    assert_int_equal(a.calls, 0);
    change();
    pass(200);
    assert_int_equal(a.calls, 0);
    assert_int_equal(tell(collection, prefix, len), WORLD_REPLICAS);
    pass(0);
    assert_int_equal(a.calls, 1);
    assert_int_equal(a.shown, after);
}

/* Timelines */

static bool is_other_page(void *context, const struct quo_page_answer *page)
{
    assert_ptr_equal(context, &a);
    return page->count != a.known;
}

static void on_page(void *context, const struct quo_page_answer *page)
{
    assert_ptr_equal(context, &a);
    assert_int_equal(page->verdict, QUO_VERDICT_FOUND);
    a.calls++;
    a.shown = page->count;
}

static void wait_for_page(int64_t known)
{
    char name[] = "t";
    const struct quo_page_request request = {
        .ns = &w.map.namespaces[0],
        .name = quo_slice_of(name),
        .limit = 10,
        .consistency = cw_want(&w, QUO_LEVEL_QUORUM, false),
    };
    quo_ticket ticket = 0;

    a.known = known;
    a.calls = 0;
    assert_int_equal(quo_service_long_poll_timeline(w.services[0].service, &request, WAIT_MS,
                                                    is_other_page, on_page, &a, &ticket),
                     QUO_OK);
    assert_int_not_equal(ticket, 0);
    name[0] = '?'; /* it was copied */
}

static void append(void)
{
    struct cw_appended appended;

    cw_append(&w, 1, "x", 0, QUO_LEVEL_STRONG, &appended);
    pass(0);
    assert_int_equal(appended.verdict, QUO_VERDICT_WRITTEN);
}

TEST(a_timeline)
{
    append();
    wait_for_page(1);
    expect_told(QUO_COLLECTION_TIMELINE, "\0\1t", 3, append, 2);
    assert_int_equal(quo_service_in_flight(w.services[0].service), 0);
}

/* Nobody tells of that. */
TEST(the_end_of_an_entry)
{
    const struct quo_append_request request = {
        .ns = &w.map.namespaces[0],
        .name = quo_slice_of("t"),
        .consistency = cw_want(&w, QUO_LEVEL_STRONG, true),
        .value = quo_slice_of("brief"),
        .ttl_ms = 2000,
    };
    struct cw_appended appended = {0};

    append();
    assert_int_equal(quo_service_append(w.services[1].service, &request, cw_on_appended, &appended,
                                        &appended.job),
                     QUO_OK);
    quo_service_run_queued(w.services[1].service);
    wait_for_page(2);
    pass(1000);
    assert_int_equal(a.calls, 0);
    pass(1500);
    assert_int_equal(a.calls, 1);
    assert_int_equal(a.shown, 1);
}

/* Sets */

static bool is_other_set(void *context, const struct quo_set_list *list)
{
    assert_ptr_equal(context, &a);
    return list->count != a.known;
}

static void on_set(void *context, const struct quo_set_list *list)
{
    assert_ptr_equal(context, &a);
    assert_int_equal(list->verdict, QUO_VERDICT_FOUND);
    a.calls++;
    a.shown = list->count;
}

static void wait_for_set(const char *element, const char *after, size_t after_len, int64_t known)
{
    const struct quo_set_list_request request = {
        .ns = &w.map.namespaces[0],
        .name = quo_slice_of("s"),
        .element = quo_slice_of(element),
        .after = quo_slice(after, after_len),
        .limit = 10,
        .consistency = cw_want(&w, QUO_LEVEL_QUORUM, false),
    };
    quo_ticket ticket = 0;

    world_lose(&w, QUO_MESSAGE_WATCH); /* of the last wait */
    a.known = known;
    a.calls = 0;
    assert_int_equal(quo_service_long_poll_set(w.services[0].service, &request, WAIT_MS,
                                               is_other_set, on_set, &a, &ticket),
                     QUO_OK);
}

static void add(void)
{
    struct cw_changed changed;

    cw_change(&w, 1, false, "bd", QUO_LEVEL_STRONG, &changed);
    pass(0);
    assert_int_equal(changed.verdict, QUO_VERDICT_WRITTEN);
}

static void take_away(void)
{
    struct cw_changed changed;

    cw_change(&w, 1, true, "b", QUO_LEVEL_STRONG, &changed);
    pass(0);
    assert_int_equal(changed.verdict, QUO_VERDICT_WRITTEN);
}

TEST(a_set)
{
    wait_for_set("", NULL, 0, 0);
    expect_told(QUO_COLLECTION_SET, "\0\1s", 3, add, 2);
    wait_for_set("b", NULL, 0, 1);
    expect_told(QUO_COLLECTION_SET, "\0\1s", 3, take_away, 0);
    wait_for_set("", "\0\1c", 3, 2);
    pass(0);
    assert_int_equal(a.calls, 1);
    assert_int_equal(a.shown, 1);
}

/* Counters */

static bool is_other_sum(void *context, const struct quo_sum_answer *found)
{
    int64_t value = 0;

    assert_ptr_equal(context, &a);
    assert_true(quo_slot_sum_value(&found->sum, &value));
    return value != a.known;
}

static void on_sum(void *context, const struct quo_sum_answer *found)
{
    assert_ptr_equal(context, &a);
    a.calls++;
    assert_true(quo_slot_sum_value(&found->sum, &a.shown));
}

/* As if a replica had made the slot, and all had got it. */
static void store_slot(void)
{
    const struct quo_slot slot = {.added = 7, .taken = 2};
    uint8_t key[3 + QUO_SLOT_KEY_SUFFIX] = {0, 1, 'c'}, value[QUO_SLOT_HEADER];
    struct kept_answer stored;

    quo_put_u64(key + 3, SLOT_REPLICA);
    quo_slot_encode(&slot, value);
    const struct quo_request request = {
        .type = QUO_REQUEST_PUT,
        .ns = &w.map.namespaces[0],
        .collection = QUO_COLLECTION_COUNTER,
        .key = quo_slice(key, sizeof key),
        .consistency = cw_want(&w, QUO_LEVEL_STRONG, true),
        .write.value = quo_slice(value, sizeof value),
    };
    world_submit(&w, 1, &request, &stored);
    pass(0);
    assert_int_equal(stored.response.verdict, QUO_VERDICT_WRITTEN);
}

TEST(a_counter)
{
    const struct quo_sum_request request = {
        .ns = &w.map.namespaces[0],
        .name = quo_slice_of("c"),
        .consistency = cw_want(&w, QUO_LEVEL_QUORUM, false),
    };
    quo_ticket ticket = 0;

    assert_int_equal(quo_service_long_poll_counter(w.services[0].service, &request, WAIT_MS,
                                                   is_other_sum, on_sum, &a, &ticket),
                     QUO_OK);
    expect_told(QUO_COLLECTION_COUNTER, "\0\1c", 3, store_slot, 5);
}

/* More at once than there is room for: the others read when there is. */
TEST(all_who_wait_for_one_timeline)
{
    const int count = QUO_SCANS_MAX + 10;

    append();
    for (int i = 0; i < count; i++)
        wait_for_page(1);
    pass(200);
    append();
    a.calls = 0;
    assert_int_not_equal(tell(QUO_COLLECTION_TIMELINE, "\0\1t", 3), 0);
    pass(200);
    assert_int_equal(a.calls, count);
}

TEST(an_append_does_not_spend_its_timeout_on_the_one_before)
{
    struct quo_append_request request = {.ns = &w.map.namespaces[0],
                                         .name = quo_slice_of("t"),
                                         .consistency = cw_want(&w, QUO_LEVEL_QUORUM, true),
                                         .has_opid = true,
                                         .opid = quo_opid_of_key(quo_slice_of("first"))};
    struct quo_service *service = w.services[0].service;
    struct cw_appended first = {0}, second = {0};

    assert_int_equal(quo_service_append(service, &request, cw_on_appended, &first, &first.job),
                     QUO_OK);
    request.has_opid = false;
    request.consistency.timeout_ms = 20;
    request.follows = first.job;
    assert_int_equal(quo_service_append(service, &request, cw_on_appended, &second, &second.job),
                     QUO_OK);
    world_skip(&w, 30);
    world_run_but(&w, QUO_MESSAGE_STORE);
    world_wait(&w, 10);
    world_run(&w);
    assert_int_equal(first.verdict, QUO_VERDICT_WRITTEN);
    assert_int_equal(second.verdict, QUO_VERDICT_WRITTEN);
}
