/* A proxy, three replicas, and lists of changes that the test writes for them. */
#ifndef QUORATE_TESTS_CHANGES_LISTS_H
#define QUORATE_TESTS_CHANGES_LISTS_H

#include "proxy/change_feed/changes.h"
#include "proxy/service/state.h"
#include "tests/unit/service/world.h"

enum { NS = 1, LINES_MAX = 128, BOOT = 9, TIMEOUT_MS = 900, ALL_NODES = 7 };

struct list {
    struct quo_line lines[LINES_MAX];
    uint32_t count;
    enum quo_status status;
    bool is_silent, is_unsettled;
    int64_t skew_ms;
    struct quo_slice items, entries; /* If set, the node sends these instead of its own. */
    uint32_t asked;
    struct quo_msg_changes question; /* The last one, without its bytes. */
};

static struct world w;
static struct list lists[WORLD_REPLICAS];
static struct quo_changes_request request;
static struct quo_position position;
static struct quo_job *job;

/* The last answer; `keys` has the first byte of each item, in alphabetical order. */
static struct quo_changes_answer page;
static struct quo_changed items[LINES_MAX];
static char keys[LINES_MAX + 1];
static uint32_t pages;

static int start_lists(void **state)
{
    (void)state;
    world_init(&w, 1, 1);
    memset(lists, 0, sizeof lists);
    position = (struct quo_position){.complete_ms = 1};
    request = (struct quo_changes_request){.ns = &w.map.namespaces[NS],
                                           .mode = QUO_CHANGES_FOLLOW,
                                           .since = &position,
                                           .limit = 100,
                                           .timeout_ms = TIMEOUT_MS};
    return 0;
}

static int stop_lists(void **state)
{
    (void)state;
    world_free(&w);
    return 0;
}

AROUND_EACH_TEST(start_lists, stop_lists);

/* `nodes` has a bit for each node. The key must outlive the test. */
static inline void add_line(unsigned nodes, struct quo_line line)
{
    for (int i = 0; i < WORLD_REPLICAS; i++)
        if ((nodes >> i & 1) != 0)
            lists[i].lines[lists[i].count++] = line;
}

/* Writes the key to all replicas, or deletes it if `value` is NULL. Returns its line. */
static inline struct quo_line write_key(const char *key, const char *value)
{
    const struct quo_request write =
        world_request(&w, NS, value != NULL ? QUO_REQUEST_PUT : QUO_REQUEST_DELETE, key, value);
    static struct kept_answer answer;

    world_do(&w, 0, &write, &answer);
    return (struct quo_line){.ns = request.ns->id,
                             .version = world_key(&w, 0, NS, key)->held.version,
                             .key = quo_slice_of(key)};
}

static inline size_t put_line(uint8_t *out, uint64_t number, const struct quo_line *line)
{
    quo_change_line_cursor_encode(out, (struct quo_line_cursor){number, BOOT});
    return QUO_CURSOR_SIZE + quo_change_line_encode(line, out + QUO_CURSOR_SIZE);
}

static inline uint64_t cursor_of(int node)
{
    return quo_position_get_cursor(&position, w.replicas[node].id).number;
}

static inline void answer_question(struct world_frame frame)
{
    static uint8_t lines[LINES_MAX * 128], body[sizeof lines + 256];
    const int node = -1 - frame.to;
    struct list *list = &lists[node];
    struct quo_msg_changes *asked = &list->question;
    uint64_t at = UINT64_MAX;
    size_t len = 0;

    assert_int_equal(quo_msg_changes_decode(quo_slice(frame.body, frame.len), asked), QUO_OK);
    for (size_t i = 0; i < asked->nodes.len; i += QUO_CHANGES_NODE_SIZE)
        if (quo_get_u64(asked->nodes.data + i) == w.replicas[node].id)
            at = quo_change_line_cursor_decode(asked->nodes.data + i + 16).number;
    assert_true(at <= list->count);
    assert_true(quo_slice_equal(asked->prefix, request.prefix));
    free(frame.body);
    list->asked++;
    if (asked->mode == QUO_CHANGES_NOW || asked->mode == QUO_CHANGES_NOW_OF_ALL)
        at = list->count;
    const uint64_t end =
        asked->mode == QUO_CHANGES_FOLLOW ? QUO_MIN(list->count, at + asked->count_max) : at;
    for (; at < end; at++)
        len += put_line(lines + len, at + 1, &list->lines[at]);
    len += put_line(lines + len, at, &(struct quo_line){0});
    const struct quo_msg_listed message = {
        .status = (uint8_t)list->status,
        .more = asked->mode == QUO_CHANGES_FOLLOW ? at < list->count : list->is_unsettled,
        .now_ms = w.wall_ms + (uint64_t)list->skew_ms,
        .entries = list->entries,
        .items = list->items.data != NULL ? list->items : quo_slice(lines, len)};
    const struct quo_frame answer = {QUO_MESSAGE_LISTED, frame.id,
                                     quo_slice(body, quo_msg_listed_size(&message))};
    struct quo_transport *transport = &w.services[0].transport;
    quo_msg_listed_encode(&message, body);
    if (!list->is_silent)
        transport->events->on_frame(transport->receiver, (uint64_t)node, &answer);
}

/* Delivers the oldest frame, or else lets a millisecond pass. */
static inline void take_step(void)
{
    if (w.count == 0)
        world_wait(&w, 1);
    else if (w.frames[0].type == QUO_MESSAGE_CHANGES)
        answer_question(world_take(&w, 0));
    else
        world_deliver(&w, 0);
}

static inline void run_for(uint32_t ms)
{
    for (const uint64_t until_ms = w.wall_ms + ms; pages == 0 && w.wall_ms < until_ms;)
        take_step();
}

static inline int compare_items(const void *a, const void *b)
{
    return ((const struct quo_changed *)a)->name.data[0] -
           ((const struct quo_changed *)b)->name.data[0];
}

static inline void keep_page(void *context, const struct quo_changes_answer *answer)
{
    assert_ptr_equal(context, &page);
    pages++;
    page = *answer;
    memset(keys, 0, sizeof keys);
    if (answer->verdict != QUO_VERDICT_FOUND)
        return;
    position = *answer->position;
    for (uint32_t i = 0; i < answer->count; i++)
        items[i] = answer->items[i];
    qsort(items, answer->count, sizeof *items, compare_items);
    for (uint32_t i = 0; i < answer->count; i++)
        keys[i] = (char)items[i].name.data[0];
}

static inline void begin_page(void)
{
    pages = 0;
    assert_int_equal(
        quo_service_list_changes(w.services[0].service, &request, keep_page, &page, &job), QUO_OK);
    world_end_turn(&w);
}

static inline void expect_verdict(enum quo_verdict verdict, enum quo_status refusal)
{
    run_for(TIMEOUT_MS + 1);
    assert_int_equal(pages, 1);
    assert_int_equal(page.verdict, verdict);
    assert_int_equal(page.refusal, refusal);
    assert_int_equal(w.services[0].service->jobs.count, 0);
}

static inline void expect_page(const char *expected, bool is_complete)
{
    begin_page();
    expect_verdict(QUO_VERDICT_FOUND, QUO_OK);
    assert_string_equal(keys, expected);
    assert_int_equal(page.is_complete, is_complete);
}

static inline void expect_refusal(enum quo_status refusal, uint32_t node)
{
    begin_page();
    expect_verdict(QUO_VERDICT_REFUSED, refusal);
    assert_int_equal(page.node, node);
}

#endif
