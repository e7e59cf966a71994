/* Replicas behind the transport of fake.h, for scans. */
#ifndef QUORATE_TESTS_SERVICE_SCAN_NODES_H
#define QUORATE_TESTS_SERVICE_SCAN_NODES_H

#include "proxy/service/scan/scan.h"
#include "tests/unit/service/fake.h"
#include "tests/unit/service/replica.h"

#define SCAN_NODES 4
#define SCAN_ITEMS_MAX 256

struct scan_world {
    struct fake f;
    struct replica nodes[SCAN_NODES];
    int scans, queries, stores;
};

static inline void scan_world_init_of(struct scan_world *w, uint32_t partitions)
{
    w->scans = w->queries = w->stores = 0;
    fake_init(&w->f);
    w->f.wall_ms = 1000000;
    w->f.map.namespaces[1].kind = QUO_KIND_CRDT;
    w->f.map.partition_count = partitions;
    for (uint32_t i = 1; i < partitions; i++)
        w->f.map.entries[i] = w->f.map.entries[0];
    for (int i = 0; i < SCAN_NODES; i++)
        replica_init(&w->nodes[i], w->f.map.nodes[i].replica, &w->f.map);
    fake_start(&w->f, 0, 0);
}

static inline void scan_world_init(struct scan_world *w)
{
    scan_world_init_of(w, 1);
}

static inline void scan_world_free(struct scan_world *w)
{
    fake_stop(&w->f);
    for (int i = 0; i < SCAN_NODES; i++)
        replica_free(&w->nodes[i]);
}

/* A blind record: value NULL is a tombstone; ttl_ms 0: it stays. */
static inline void scan_put(struct replica *node, uint32_t ns, const char *key, uint64_t hlc,
                            const char *value, uint64_t ttl_ms)
{
    uint8_t bytes[200];
    struct quo_record record = {.flags = QUO_RECORD_BLIND, .version = {hlc, 9}, .ttl_ms = ttl_ms};

    if (value == NULL)
        record.flags |= QUO_RECORD_TOMBSTONE;
    else
        record.value = quo_slice_of(value);
    if (ttl_ms > 0)
        record.flags |= QUO_RECORD_EXPIRES;
    quo_record_encode(&record, bytes);
    replica_copy(node, ns, quo_slice_of(key), quo_slice(bytes, quo_record_size(&record)));
}

/* Empty: nothing is held. */
static inline struct quo_slice scan_get(struct replica *node, uint32_t ns, const char *key)
{
    return replica_record(replica_key(node, ns, quo_slice_of(key)));
}

static inline void scan_answer(struct scan_world *w, const struct fake_frame *to)
{
    struct replica *node = &w->nodes[to->peer];
    const struct quo_frame asked = {to->type, to->id, quo_slice(to->body, to->body_len)};
    const struct quo_frame answer = replica_answer(node, &asked);

    w->scans += to->type == QUO_MESSAGE_SCAN || to->type == QUO_MESSAGE_SCAN_LIVE;
    w->queries += to->type == QUO_MESSAGE_QUERY;
    w->stores += to->type == QUO_MESSAGE_STORE;
    w->f.transport.events->on_frame(w->f.transport.receiver, to->peer, &answer);
    /* Nobody may look at it any more. */
    memset(node->answer, 0xee, answer.body.len);
}

/* Answers everything that was sent, and what that brings. */
static inline void scan_serve(struct scan_world *w)
{
    struct fake *f = &w->f;

    quo_service_run_queued(f->service);
    while (f->first < f->count) {
        struct fake_frame frame = f->frames[f->first++];
        if (!w->nodes[frame.peer].is_down)
            scan_answer(w, &frame);
    }
    for (int i = 0; i < f->count; i++)
        free(f->frames[i].body);
    f->first = f->count = 0;
}

/* Lets time go by, in milliseconds, and answers what comes of it. */
static inline void scan_pass(struct scan_world *w, uint32_t ms)
{
    for (uint32_t i = 0; i < ms; i++) {
        w->f.mono_us += 1000;
        w->f.wall_ms++;
        quo_service_expire(w->f.service, w->f.mono_us);
        scan_serve(w);
    }
}

/* What came of a scan. */
struct scan_result {
    int calls;
    enum quo_verdict verdict;
    enum quo_status refusal;
    struct quo_receipt receipt;
    uint32_t count;
    struct {
        char key[40];
        char value[64];
        uint64_t hlc;
        uint32_t value_len;
        bool is_shown;
    } items[SCAN_ITEMS_MAX];
    bool more;
    uint8_t upto[40];
    size_t upto_len;
    struct quo_version sealed;
    uint64_t now_ms;
};

static inline void scan_on_answer(void *context, const struct quo_scan_answer *answer)
{
    struct scan_result *result = context;
    struct quo_record record;

    result->calls++;
    result->verdict = answer->verdict;
    result->refusal = answer->refusal;
    result->receipt = answer->receipt;
    result->count = answer->count;
    result->more = answer->more;
    result->upto_len = answer->upto.len;
    result->sealed = answer->sealed;
    result->now_ms = answer->now_ms;
    assert_true(answer->upto.len <= sizeof result->upto && answer->count <= SCAN_ITEMS_MAX);
    if (answer->upto.len > 0)
        memcpy(result->upto, answer->upto.data, answer->upto.len);
    memset(result->items, 0, sizeof result->items);
    for (uint32_t i = 0; i < answer->count; i++) {
        const struct quo_scan_item *item = &answer->items[i];
        memcpy(result->items[i].key, item->key.data, item->key.len);
        result->items[i].hlc = item->version.hlc;
        result->items[i].value_len = item->value_len;
        result->items[i].is_shown = item->record.len > 0;
        if (item->record.len == 0)
            continue;
        assert_int_equal(quo_record_decode(item->record, &record), QUO_OK);
        memcpy(result->items[i].value, record.value.data, record.value.len);
    }
}

/* Of namespace 0 (lww), at level quorum, all but a few things that a test sets. */
static inline struct quo_scan_request scan_request(struct scan_world *w, const char *prefix,
                                                   uint32_t limit)
{
    struct quo_ask ask = {.has_level = true, .level = QUO_LEVEL_QUORUM, .r = -1, .w = -1, .dw = -1};
    struct quo_scan_request request = {
        .ns = &w->f.map.namespaces[0],
        .prefix = quo_slice_of(prefix),
        .limit = limit,
        .value_max = 1000,
    };

    assert_int_equal(quo_scan_resolve(request.ns, &ask, &request.consistency, NULL, 0), QUO_OK);
    return request;
}

static inline void scan_start(struct scan_world *w, const struct quo_scan_request *request,
                              struct scan_result *result)
{

    memset(result, 0, sizeof *result);
    assert_int_equal(quo_service_scan(w->f.service, request, scan_on_answer, result), QUO_OK);
    assert_int_equal(result->calls, 0);
    quo_service_run_queued(w->f.service);
}

static inline void scan_do(struct scan_world *w, const struct quo_scan_request *request,
                           struct scan_result *result)
{
    scan_start(w, request, result);
    scan_serve(w);
    for (int ms = 0; result->calls == 0 && ms < 3000; ms++)
        scan_pass(w, 1);
    assert_int_equal(result->calls, 1);
}

#endif
