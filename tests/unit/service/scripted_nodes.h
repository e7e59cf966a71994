/* One service on fake.h, whose reads and snapshot steps a test answers one by one. */
#ifndef QUORATE_TESTS_SERVICE_SCRIPTED_NODES_H
#define QUORATE_TESTS_SERVICE_SCRIPTED_NODES_H

#include "proxy/service/snapshots/snapshots.h"
#include "proxy/service/state.h"
#include "tests/unit/service/fake.h"
#include "tests/unit/service/messages.h"

#define AT_MS(ms) ((struct quo_version){(uint64_t)(ms) << 16, 9})
#define COUNTED(name) quo_counted(&quo_service_stats(f.service)->name)

static struct fake f;
static struct kept_answer a;
static struct quo_entry entry_then; /* The nodes had this entry at the snapshot's moment. */
static struct quo_version nodes_floor;
static uint64_t step_id;

static inline int start_nodes(void **state)
{
    (void)state;
    fake_init(&f);
    fake_start(&f, 0, 0);
    entry_then = f.map.entries[0];
    nodes_floor = QUO_VERSION_NONE;
    return 0;
}

static inline int stop_nodes(void **state)
{
    (void)state;
    assert_int_equal(f.service->jobs.count, 0);
    fake_stop(&f);
    return 0;
}

static inline void pass_ms(uint64_t ms)
{
    f.mono_us += ms * 1000;
    quo_service_expire(f.service, f.mono_us);
}

/* `nodes` has a digit for each node that must have been sent the step. */
static inline void expect_step(enum quo_snapshot_step step, const char *nodes)
{
    for (; *nodes != '\0'; nodes++) {
        const struct fake_frame frame = fake_next(&f, QUO_MESSAGE_SNAPSHOT);
        assert_int_equal(frame.body[0], step);
        assert_int_equal(frame.peer, *nodes - '0');
        step_id = frame.id;
    }
}

static inline void answer_step(const char *nodes, enum quo_status status, struct quo_slice bytes)
{
    for (; *nodes != '\0'; nodes++) {
        const uint64_t node = (uint64_t)(*nodes - '0');
        if (status == QUO_UNSUPPORTED)
            DELIVER_MESSAGE(&f.transport, node, step_id, REPLY, reply, .status = QUO_MALFORMED);
        else
            DELIVER_MESSAGE(&f.transport, node, step_id, SNAPSHOTS, snapshots, (uint8_t)status,
                            bytes);
    }
}

static inline struct quo_slice read_set_of(uint16_t counted)
{
    static uint8_t bytes[QUO_READ_SET_ROW_MAX];

    return quo_slice(
        bytes, quo_read_set_row_encode(&(struct quo_read_set_row){entry_then, counted}, bytes));
}

static inline void open_snapshot(uint16_t counted)
{
    expect_step(QUO_SNAPSHOT_OPEN, "0123");
    answer_step("3", QUO_GONE, quo_slice(NULL, 0));
    answer_step("0", QUO_OK, read_set_of(counted));
}

static inline quo_ticket read_as_of(uint32_t ms)
{
    struct quo_request get = fake_request(&f, QUO_REQUEST_GET, "key", QUO_LEVEL_QUORUM);

    get.ns = &f.map.namespaces[1];
    get.consistency.snapshot = AT_MS(ms);
    return fake_submit(&f, &get, &a);
}

/* Answers the next frame, which must be a QUERY or AS_OF for this key. `record` may be NULL. */
static inline void answer_read(uint8_t type, struct quo_slice key, enum quo_status status,
                               const struct quo_record *record)
{
    const struct fake_frame frame = fake_next(&f, type);
    const size_t size = record != NULL ? quo_record_size(record) : 0;
    uint8_t bytes[512];

    assert_memory_equal(frame.body + frame.body_len - key.len, key.data, key.len);
    if (record != NULL)
        quo_record_encode(record, bytes);
    DELIVER_MESSAGE(&f.transport, frame.peer, frame.id, REPLY, reply, .status = (uint8_t)status,
                    .flags = QUO_REPLY_DURABLE | (size > 0 ? QUO_REPLY_VALUE : 0),
                    .version = record != NULL ? record->version : QUO_VERSION_NONE,
                    .floor = nodes_floor, .now_ms = f.wall_ms, .record_size = (uint32_t)size,
                    .record = quo_slice(bytes, size));
}

static inline void expect_verdict(enum quo_verdict verdict, enum quo_status refusal)
{
    assert_int_equal(a.calls, 1);
    assert_int_equal(a.response.verdict, verdict);
    assert_int_equal(a.response.refusal, refusal);
}

#endif
