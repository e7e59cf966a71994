/* Which cursors a complete page keeps when a node leaves the map while the page is being made. */
#include "tests/unit/service/fake.h"

#include "proxy/change_feed/changes.h"
#include "quorate/snapshot.h"

enum { LEAVING = 101, STAYING = 102, LAST_LINE = 5 };

static struct fake f;
static struct quo_position position;
static bool is_complete;

static int setup(void **state)
{
    (void)state;
    fake_init(&f);
    fake_start(&f, 0, 0);
    position = (struct quo_position){0};
    is_complete = false;
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    fake_stop(&f);
    return 0;
}

AROUND_EACH_TEST(setup, teardown);

static void keep_position(void *context, const struct quo_changes_answer *answer)
{
    (void)context;
    assert_int_equal(answer->verdict, QUO_VERDICT_FOUND);
    position = *answer->position;
    is_complete = answer->is_complete;
}

static void request_page(struct quo_version snapshot)
{
    const struct quo_changes_request request = {.ns = &f.map.namespaces[0],
                                                .mode = QUO_CHANGES_FOLLOW,
                                                .since = &position,
                                                .snapshot = snapshot,
                                                .limit = 10,
                                                .timeout_ms = 1000};
    static struct quo_job *job;

    assert_int_equal(quo_service_list_changes(f.service, &request, keep_position, NULL, &job),
                     QUO_OK);
    quo_service_run_queued(f.service);
}

static void deliver_answer(const struct fake_frame *to, uint8_t type, struct quo_slice body)
{
    const struct quo_frame frame = {type, to->id, body};

    f.transport.events->on_frame(f.transport.receiver, to->peer, &frame);
}

/* The snapshot is read from the first two nodes. */
static void answer_with_read_set(void)
{
    const struct quo_entry *entry = &f.map.entries[0];
    const struct quo_read_set_row row = {*entry, quo_read_set_replica_bit(entry, LEAVING) |
                                                     quo_read_set_replica_bit(entry, STAYING)};
    uint8_t bytes[QUO_READ_SET_ROW_MAX], body[QUO_READ_SET_ROW_MAX + 16];
    const struct quo_msg_snapshots message = {
        .bytes = quo_slice(bytes, quo_read_set_row_encode(&row, bytes))};
    const struct fake_frame asked = fake_next(&f, QUO_MESSAGE_SNAPSHOT);

    f.first = f.count;
    quo_msg_snapshots_encode(&message, body);
    deliver_answer(&asked, QUO_MESSAGE_SNAPSHOTS,
                   quo_slice(body, quo_msg_snapshots_size(&message)));
}

/* Every node that was asked says that its list ends at LAST_LINE, with nothing to report. */
static void answer_with_ends(void)
{
    uint8_t line[QUO_CURSOR_SIZE + QUO_LINE_HEAD] = {0}, body[sizeof line + 32];
    const struct quo_msg_listed message = {.now_ms = f.wall_ms,
                                           .items = quo_slice(line, sizeof line)};

    quo_change_line_cursor_encode(line, (struct quo_line_cursor){LAST_LINE, 1});
    quo_msg_listed_encode(&message, body);
    while (f.first < f.count) {
        const struct fake_frame asked = fake_next(&f, QUO_MESSAGE_CHANGES);
        deliver_answer(&asked, QUO_MESSAGE_LISTED, quo_slice(body, quo_msg_listed_size(&message)));
    }
    assert_true(is_complete);
    assert_int_equal(quo_position_get_cursor(&position, STAYING).number, LAST_LINE);
}

TEST(a_follower_drops_the_cursor_of_a_node_that_has_left)
{
    request_page(QUO_VERSION_NONE);
    f.map.nodes[0].port = 0;
    answer_with_ends();
    assert_int_equal(quo_position_get_cursor(&position, LEAVING).number, 0);
}

/* Without the cursor, a proxy that still knows the node would repeat all of its lines. */
TEST(the_tail_of_a_snapshot_keeps_that_cursor)
{
    request_page((struct quo_version){.hlc = 1, .node = 1});
    answer_with_read_set();
    f.map.nodes[0].port = 0;
    answer_with_ends();
    assert_int_equal(quo_position_get_cursor(&position, LEAVING).number, LAST_LINE);
}
