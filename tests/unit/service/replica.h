/* A replica in memory. What it answers is decided by the rules of the nodes themselves
 * (storage-node/replica), so that no test believes in a replica that does not exist. Whatever it
 * takes is on disk at once.
 *
 * A replica that has to misbehave is told so by the test: is_down, refusal and is_lying.
 */
#ifndef QUORATE_TESTS_SERVICE_REPLICA_H
#define QUORATE_TESTS_SERVICE_REPLICA_H

#include "quorate/collection.h"
#include "quorate/rpc.h"
#include "quorate/scan.h"
#include "storage-node/gc/floors.h"
#include "storage-node/replica/replica.h"
#include "tests/support/test.h"

#define REPLICA_KEYS 2048
#define REPLICA_KEY_MAX (QUO_STORAGE_KEY_PREFIX + 64)

struct replica_key {
    uint8_t key[REPLICA_KEY_MAX]; /* as nodes store it */
    size_t key_len;
    struct quo_replica_view held; /* but for the floors */
    uint8_t *record;              /* held.record_size bytes */
};

struct replica {
    uint64_t id;
    const struct quo_map *map;
    uint32_t epoch;                   /* of every partition; its replicas are the map's */
    struct quo_version floor, sealed; /* of every partition */
    uint64_t now_ms;                  /* its clock */
    uint32_t page_max;                /* items in one answer to SCAN; 0: as many as asked for */
    bool is_down;                     /* whoever carries frames loses those to it and from it */
    enum quo_status refusal;          /* what it says instead of doing as asked; QUO_OK: none */
    uint32_t passed_max;              /* deleted keys left out of one; 0: any number */
    bool keeps_notes;                 /* or it refuses them, like the first release */
    bool is_lying;                    /* answers SCAN with everything it has, asked for or not */
    struct replica_key *keys[REPLICA_KEYS]; /* in order; of some nothing is held */
    int count;
    uint8_t *answer; /* the last one */
};

static inline void replica_init(struct replica *r, uint64_t id, const struct quo_map *map)
{
    *r = (struct replica){.id = id, .map = map, .epoch = map->epoch};
}

static inline void replica_free(struct replica *r)
{
    for (int i = 0; i < r->count; i++) {
        free(r->keys[i]->record);
        free(r->keys[i]);
    }
    free(r->answer);
    r->count = 0;
    r->answer = NULL;
}

/* Not by malloc, which a test may let fail: a replica has memory of its own. */
static inline void *replica_alloc(size_t len)
{
    void *memory = aligned_alloc(16, (len | 15) + 1);

    assert_non_null(memory);
    return memory;
}

/* What is held for a key, perhaps nothing. Stays where it is. */
static inline struct replica_key *replica_at(struct replica *r, uint16_t partition, uint32_t ns,
                                             struct quo_slice key)
{
    struct replica_key made = {.key_len = QUO_STORAGE_KEY_PREFIX + key.len};
    int low = 0, high = r->count;

    assert_true(made.key_len <= sizeof made.key);
    quo_put_u16(made.key, partition);
    quo_put_u32(made.key + 2, ns);
    memcpy(made.key + QUO_STORAGE_KEY_PREFIX, key.data, key.len);
    while (low < high) {
        const int middle = (low + high) / 2;
        struct replica_key *at = r->keys[middle];
        const int order = quo_scan_key_compare(quo_slice(at->key, at->key_len),
                                               quo_slice(made.key, made.key_len));
        if (order == 0)
            return at;
        if (order < 0)
            low = middle + 1;
        else
            high = middle;
    }
    assert_true(r->count < REPLICA_KEYS);
    memmove(&r->keys[low + 1], &r->keys[low], (size_t)(r->count++ - low) * sizeof r->keys[0]);
    r->keys[low] = replica_alloc(sizeof made);
    *r->keys[low] = made;
    return r->keys[low];
}

static inline struct replica_key *replica_key(struct replica *r, uint32_t ns, struct quo_slice key)
{
    return replica_at(r, quo_map_partition(r->map, ns, key), ns, key);
}

/* The key as a user knows it. */
static inline struct quo_slice replica_name(const struct replica_key *key)
{
    return quo_slice(key->key + QUO_STORAGE_KEY_PREFIX, key->key_len - QUO_STORAGE_KEY_PREFIX);
}

static inline struct quo_slice replica_record(const struct replica_key *key)
{
    return quo_slice(key->record, key->held.record_size);
}

/* How many keys have a record. */
static inline int replica_records(const struct replica *r)
{
    int count = 0;

    for (int i = 0; i < r->count; i++)
        count += !quo_version_is_none(r->keys[i]->held.version);
    return count;
}

/* As if a proposer that nobody hears of had been promised a ballot above `version`. */
static inline void replica_promise_above(struct replica_key *key, struct quo_version version)
{
    key->held.promised = (struct quo_version){version.hlc + 1000, 5};
    key->held.promise_kept = true;
}

/* As if a delete had been collected. */
static inline void replica_drop(struct replica_key *key)
{
    key->held = (struct quo_replica_view){.record_size = 0};
}

/* What the messages have in common. */
struct replica_request {
    enum quo_replica_op op;
    uint16_t partition;
    uint32_t ns;
    uint8_t kind;
    struct quo_slice entry, key, record;
    struct quo_version version, next;
    uint32_t value_max;
    bool copy, is_early;
    struct quo_replica_early early;
};

#define REPLICA_REQUEST(message, ...)                                                              \
    (struct replica_request)                                                                       \
    {                                                                                              \
        .partition = (message).partition, .ns = (message).ns, .kind = (message).kind,              \
        .entry = (message).entry, __VA_ARGS__                                                      \
    }

static inline struct replica_request replica_read(const struct quo_frame *frame)
{
    struct replica_request request;
    struct quo_msg_query query;
    struct quo_msg_prep prep;
    struct quo_msg_acc acc;
    struct quo_msg_early_acc early;
    struct quo_msg_store store;
    struct quo_record record;

    if (frame->type == QUO_MESSAGE_QUERY) {
        assert_int_equal(quo_msg_query_decode(frame->body, &query), QUO_OK);
        return REPLICA_REQUEST(query, .op = QUO_OP_QUERY, .key = query.key,
                               .value_max = query.value_max);
    }
    if (frame->type == QUO_MESSAGE_PREP) {
        assert_int_equal(quo_msg_prep_decode(frame->body, &prep), QUO_OK);
        return REPLICA_REQUEST(prep, .op = QUO_OP_PREP, .key = prep.key, .version = prep.ballot,
                               .value_max = prep.value_max);
    }
    if (frame->type == QUO_MESSAGE_ACC) {
        assert_int_equal(quo_msg_acc_decode(frame->body, &acc), QUO_OK);
        request = REPLICA_REQUEST(acc, .op = QUO_OP_ACC, .key = acc.key, .record = acc.record,
                                  .next = acc.next);
    } else if (frame->type == QUO_MESSAGE_EARLY_ACC) {
        assert_int_equal(quo_msg_early_acc_decode(frame->body, &early), QUO_OK);
        request = REPLICA_REQUEST(early, .op = QUO_OP_ACC, .key = early.key, .record = early.record,
                                  .next = early.next, .is_early = true,
                                  .early = {early.base, early.floor});
    } else {
        assert_int_equal(frame->type, QUO_MESSAGE_STORE);
        assert_int_equal(quo_msg_store_decode(frame->body, &store), QUO_OK);
        request =
            REPLICA_REQUEST(store, .op = QUO_OP_STORE, .key = store.key, .record = store.record,
                            .copy = (store.flags & QUO_STORE_WRITEBACK) != 0);
    }
    assert_int_equal(quo_record_decode(request.record, &record), QUO_OK);
    assert_true(request.op == QUO_OP_STORE ? quo_replica_is_blind(&record)
                                           : quo_replica_is_proposal(&record));
    request.version = record.version;
    return request;
}

static inline const struct quo_namespace *replica_namespace(const struct replica *r, uint32_t id)
{
    for (uint32_t i = 0; i < r->map->namespace_count; i++) {
        const struct quo_namespace *ns = &r->map->namespaces[i];
        if (ns->id == quo_collection_base(id) && quo_collection_fits(id, ns->kind))
            return ns;
    }
    return NULL;
}

static inline struct quo_entry replica_entry(const struct replica *r, uint16_t partition)
{
    struct quo_entry entry = r->map->entries[partition];

    entry.epoch = r->epoch;
    return entry;
}

/* Whether the request comes as far as the rule of its message. */
static inline enum quo_status replica_admit(struct replica *r,
                                            const struct replica_request *request)
{
    const struct quo_entry mine = replica_entry(r, request->partition);
    struct quo_entry carried;
    struct quo_slice entry = request->entry;
    const uint32_t mark = quo_mark_take(&entry);

    assert_int_equal(quo_entry_decode(entry, &carried), QUO_OK);
    if (request->op != QUO_OP_QUERY &&
        mark < quo_closings_look_up(&r->map->closings, request->ns, request->key).epoch)
        return QUO_CLOSED;
    const struct quo_fence_verdict fence = quo_replica_fence(&mine, &carried, r->id);
    if (fence.adopt)
        r->epoch = carried.epoch;
    static const struct quo_namespace notes = {.kind = QUO_KIND_LWW};
    const struct quo_namespace *ns = replica_namespace(r, request->ns);
    enum quo_status status = fence.status;
    if (r->keeps_notes && quo_collection_of(request->ns) == QUO_COLLECTION_NOTES)
        ns = &notes;
    if (status == QUO_OK)
        status = quo_replica_kind(ns, request->kind, request->op);
    if (status == QUO_OK)
        status = quo_replica_skew(request->version, r->now_ms);
    return status == QUO_OK ? quo_replica_skew(request->next, r->now_ms) : status;
}

static inline struct quo_replica_verdict replica_judge(const struct replica *r,
                                                       const struct replica_key *key,
                                                       const struct replica_request *request)
{
    struct quo_replica_view view = key->held;
    const struct quo_replica_incoming incoming = {
        .version = request->version,
        .record_size = (uint32_t)request->record.len,
        .promises = quo_replica_kind_promises(replica_namespace(r, request->ns)->kind),
        .same_bytes = quo_slice_equal(request->record, replica_record(key)),
        .copy = request->copy,
        .gone = request->copy && quo_floors_cover(r->sealed, request->record),
    };

    view.floor = r->floor;
    view.sealed = r->sealed;
    if (request->op == QUO_OP_QUERY)
        return quo_replica_query(&view, request->value_max);
    if (request->op == QUO_OP_PREP)
        return quo_replica_prep(&view, request->version, request->value_max);
    if (request->is_early)
        return quo_replica_early_acc(&view, &incoming, request->next, &request->early);
    /* A lower `next` names a firm base, which does not matter here [S8]. */
    const bool has_next = quo_version_compare(request->next, request->version) > 0;
    if (request->op == QUO_OP_ACC)
        return quo_replica_acc(&view, &incoming, has_next ? request->next : QUO_VERSION_NONE);
    return quo_replica_store(&view, &incoming);
}

static inline struct quo_replica_verdict replica_apply(struct replica *r, struct replica_key *key,
                                                       const struct replica_request *request)
{
    const struct quo_replica_verdict verdict = replica_judge(r, key, request);

    /* One version, one record. */
    assert_int_not_equal(verdict.status, QUO_CORRUPT);
    if (verdict.write) {
        free(key->record);
        key->record = replica_alloc(request->record.len);
        quo_slice_copy(key->record, request->record);
    }
    key->held = verdict.reply;
    return verdict;
}

/* Takes a blind record as a copy of what another replica holds. */
static inline void replica_copy(struct replica *r, uint32_t ns, struct quo_slice key,
                                struct quo_slice record)
{
    struct replica_request request = {.op = QUO_OP_STORE, .ns = ns, .record = record, .copy = true};
    uint8_t flags;

    assert_int_equal(quo_record_peek(record, &request.version, &flags), QUO_OK);
    replica_apply(r, replica_key(r, ns, key), &request);
}

static inline void replica_copy_all(const struct replica *from, struct replica *to)
{
    for (int i = 0; i < from->count; i++) {
        const struct replica_key *key = from->keys[i];
        if (!quo_version_is_none(key->held.version))
            replica_copy(to, quo_get_u32(key->key + 2), replica_name(key), replica_record(key));
    }
}

static inline struct quo_frame replica_reply(struct replica *r, uint64_t id,
                                             const struct quo_msg_reply *reply)
{
    const size_t len = quo_msg_reply_size(reply);

    free(r->answer);
    r->answer = replica_alloc(len);
    quo_msg_reply_encode(reply, r->answer);
    return (struct quo_frame){QUO_MESSAGE_REPLY, id, quo_slice(r->answer, len)};
}

static inline struct quo_frame replica_refuse(struct replica *r, uint64_t id, uint16_t partition,
                                              enum quo_status status)
{
    const struct quo_entry mine = replica_entry(r, partition);
    struct quo_msg_reply reply = {.status = (uint8_t)status, .now_ms = r->now_ms};
    uint8_t bytes[QUO_ENTRY_SIZE_MAX];

    if (status == QUO_WRONG_EPOCH) {
        quo_entry_encode(&mine, bytes);
        reply.entry = quo_slice(bytes, quo_entry_encoded_size(&mine));
    }
    return replica_reply(r, id, &reply);
}

/* Whether a key comes into the answer. */
static inline bool replica_is_asked(const struct replica *r, const struct replica_key *key,
                                    const struct quo_msg_scan *asked)
{
    const struct quo_slice name = replica_name(key);

    if (quo_version_is_none(key->held.version))
        return false;
    return r->is_lying ||
           (quo_get_u16(key->key) == asked->partition && quo_get_u32(key->key + 2) == asked->ns &&
            name.len >= asked->prefix.len &&
            quo_slice_equal(quo_slice(name.data, asked->prefix.len), asked->prefix) &&
            quo_scan_key_compare(name, asked->after) > 0);
}

/* `now_ms`: deleted keys are left out, and those that have expired by then; 0: none are. */
static inline struct quo_frame replica_page(struct replica *r, uint64_t id,
                                            const struct quo_msg_scan *asked, uint64_t now_ms)
{
    static uint8_t items[QUO_SCAN_BYTES_MAX];
    const uint32_t max =
        r->page_max > 0 ? QUO_MIN(r->page_max, asked->count_max) : asked->count_max;
    struct quo_msg_scanned page = {.sealed = r->sealed, .now_ms = r->now_ms};
    uint32_t count = 0, passed = 0;

    for (int i = 0; i < r->count && page.more == 0; i++) {
        const struct replica_key *key = r->keys[i];
        struct quo_record record;
        struct quo_scan_item item;
        if (!replica_is_asked(r, key, asked))
            continue;
        assert_int_equal(quo_record_decode(replica_record(key), &record), QUO_OK);
        quo_scan_item_of(
            quo_slice(key->key + QUO_STORAGE_KEY_PREFIX, key->key_len - QUO_STORAGE_KEY_PREFIX),
            &record, &item);
        if (now_ms > 0 && !quo_scan_item_is_live(&item, now_ms)) {
            if (++passed != r->passed_max)
                continue;
            page.more = 1; /* and ends with this one */
        } else if (count++ == max) {
            page.more = 1;
            break;
        }
        if (key->held.record_size <= asked->value_max)
            item.record = replica_record(key);
        assert_true(page.items.len + quo_scan_item_size(&item) <= QUO_SCAN_BYTES_MAX);
        quo_scan_item_encode(&item, items + page.items.len);
        page.items = quo_slice(items, page.items.len + quo_scan_item_size(&item));
    }
    free(r->answer);
    r->answer = replica_alloc(quo_msg_scanned_size(&page));
    quo_msg_scanned_encode(&page, r->answer);
    return (struct quo_frame){QUO_MESSAGE_SCANNED, id,
                              quo_slice(r->answer, quo_msg_scanned_size(&page))};
}

static inline struct quo_frame replica_scan(struct replica *r, const struct quo_frame *frame)
{
    struct quo_msg_scan asked;
    struct quo_msg_scan_live live = {.now_ms = 0};

    if (frame->type == QUO_MESSAGE_SCAN_LIVE) {
        assert_int_equal(quo_msg_scan_live_decode(frame->body, &live), QUO_OK);
        assert_true(live.now_ms > 0);
        asked = (struct quo_msg_scan){live.partition, live.ns,        live.kind,   live.entry,
                                      live.value_max, live.count_max, live.prefix, live.after};
    } else {
        assert_int_equal(quo_msg_scan_decode(frame->body, &asked), QUO_OK);
    }
    assert_in_range(asked.count_max, 1, QUO_SCAN_COUNT_MAX);
    const struct replica_request request = REPLICA_REQUEST(asked, .op = QUO_OP_QUERY);
    enum quo_status status = replica_admit(r, &request);
    if (status == QUO_OK)
        status = r->refusal;
    return status == QUO_OK ? replica_page(r, frame->id, &asked, live.now_ms)
                            : replica_refuse(r, frame->id, asked.partition, status);
}

/* The first record that shows the name behind `after`, or NULL at the end. */
static inline const struct replica_key *replica_next_name(const struct replica *r,
                                                          const struct quo_msg_names *asked,
                                                          struct quo_slice after)
{
    const struct replica_key *ret = NULL;
    struct quo_version version;
    uint8_t flags;

    for (int i = 0; i < r->count; i++) {
        const struct replica_key *key = r->keys[i];
        const struct quo_slice name = quo_collection_name(replica_name(key));
        if (quo_record_peek(replica_record(key), &version, &flags) != QUO_OK ||
            quo_get_u32(key->key + 2) != asked->ns || name.len < asked->prefix.len ||
            !quo_slice_equal(quo_slice(name.data, asked->prefix.len), asked->prefix) ||
            quo_scan_key_compare(name, after) <= 0 ||
            (asked->mark != 0 && replica_name(key).data[2 + name.len] != asked->mark) ||
            (flags & QUO_RECORD_TOMBSTONE) != 0)
            continue;
        if (ret == NULL || quo_scan_key_compare(name, quo_collection_name(replica_name(ret))) < 0)
            ret = key;
    }
    return ret;
}

static inline struct quo_frame replica_names(struct replica *r, const struct quo_frame *frame)
{
    static uint8_t items[QUO_SCAN_BYTES_MAX];
    struct quo_msg_listed page = {.now_ms = r->now_ms};
    const struct replica_key *key;
    struct quo_msg_names asked;
    uint32_t count = 0;

    assert_int_equal(quo_msg_names_decode(frame->body, &asked), QUO_OK);
    for (struct quo_slice after = asked.after;
         (key = replica_next_name(r, &asked, after)) != NULL && page.more == 0;) {
        struct quo_record record;
        struct quo_scan_item item;
        after = quo_collection_name(replica_name(key));
        if (count++ == asked.count_max) {
            page.more = 1;
            break;
        }
        assert_int_equal(quo_record_decode(replica_record(key), &record), QUO_OK);
        quo_scan_item_of(after, &record, &item);
        item.value_len = (uint32_t)(replica_name(key).len - 2 - after.len);
        quo_scan_item_encode(&item, items + page.items.len);
        page.items = quo_slice(items, page.items.len + quo_scan_item_size(&item));
    }
    free(r->answer);
    r->answer = replica_alloc(quo_msg_listed_size(&page));
    quo_msg_listed_encode(&page, r->answer);
    return (struct quo_frame){QUO_MESSAGE_LISTED, frame->id,
                              quo_slice(r->answer, quo_msg_listed_size(&page))};
}

/* Answers QUERY, PREP, ACC, STORE, SCAN, SCAN_LIVE or NAMES. The answer's bytes last until the next
 * one. */
static inline struct quo_frame replica_answer(struct replica *r, const struct quo_frame *frame)
{
    if (frame->type == QUO_MESSAGE_NAMES)
        return replica_names(r, frame);
    if (frame->type == QUO_MESSAGE_SCAN || frame->type == QUO_MESSAGE_SCAN_LIVE)
        return replica_scan(r, frame);
    const struct replica_request request = replica_read(frame);
    const enum quo_status status = replica_admit(r, &request);
    if (status != QUO_OK)
        return replica_refuse(r, frame->id, request.partition, status);
    struct replica_key *key = replica_at(r, request.partition, request.ns, request.key);
    struct quo_replica_verdict verdict = {.status = r->refusal, .reply = key->held};
    if (r->refusal == QUO_OK)
        verdict = replica_apply(r, key, &request);
    const struct quo_msg_reply reply = {
        .status = (uint8_t)verdict.status,
        .flags = (uint8_t)(QUO_REPLY_DURABLE | (verdict.value ? QUO_REPLY_VALUE : 0) |
                           (verdict.next ? QUO_REPLY_NEXT : 0)),
        .version = verdict.reply.version,
        .promised = verdict.reply.promised,
        .floor = verdict.reply.floor,
        .record_size = verdict.reply.record_size,
        .now_ms = r->now_ms,
        .record = verdict.value ? replica_record(key) : quo_slice(NULL, 0),
    };
    return replica_reply(r, frame->id, &reply);
}

#endif
