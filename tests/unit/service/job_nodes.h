/* The replicas that jobs work on: the records that a test plants there, and answers to the messages
 * that replica.h does not know. Tests name moments and operations by small numbers. */
#ifndef QUORATE_TESTS_SERVICE_JOB_NODES_H
#define QUORATE_TESTS_SERVICE_JOB_NODES_H

#include "api/shared/rpc/deferred.h"
#include "quorate/note.h"
#include "storage-node/replica/slot.h"
#include "tests/unit/service/collection_world.h"

#define KEYS QUO_COLLECTION_NONE
#define TIMELINE QUO_COLLECTION_TIMELINE
#define COUNTER QUO_COLLECTION_COUNTER
#define SET QUO_COLLECTION_SET
#define DIGEST 77u
#define NOTED 0xff   /* This operation is a slot's placeholder for its notes. */
#define NOW 10000    /* Each test begins at this moment. */
#define DISTANT 0xf0 /* From this operation on, ids begin with another byte. */
#define ON(replica) (1u << (replica))
#define ON_ALL (ON(0) | ON(1) | ON(2))
#define EACH_REPLICA(r) for (struct replica *r = w.replicas; r < w.replicas + WORLD_REPLICAS; r++)

static struct world w;
static struct job_nodes {
    const char *name; /* Records are planted in this collection, */
    unsigned on;      /* and on the replicas with these bits. */
    uint64_t ttl_ms;
    uint32_t trip_ms;
    bool hides_values;  /* Listings leave out values, as they do for keys with an intent. */
    const char *marked; /* If asked for hidden writes, the first replica lists only this key. */
    void (*before_trip)(int trip);
} nodes;

static inline void reset_nodes(void)
{
    world_free(&w);
    world_init(&w, 0, 1);
    w.map.namespaces[0].kind = QUO_KIND_CRDT;
    EACH_REPLICA(r)
    {
        r->keeps_notes = true;
    }
    nodes = (struct job_nodes){.name = "c", .on = ON_ALL, .trip_ms = 10};
}

static inline void list_one_record_a_page(void)
{
    EACH_REPLICA(r)
    {
        r->page_max = 1;
    }
}

/* Returns the version of this millisecond, or none for 0. */
static inline struct quo_version moment_version(int ms)
{
    const struct quo_version version = {(uint64_t)(INT64_C(1700000000000) - NOW + ms) << 16, 101};
    return ms != 0 ? version : QUO_VERSION_NONE;
}

static inline struct quo_opid operation_id(int number)
{
    struct quo_opid opid;

    memset(opid.bytes, number, sizeof opid.bytes);
    opid.bytes[0] = number >= DISTANT ? 0xff : 0x80; /* Most operations are neighbours. */
    return opid;
}

static inline struct quo_entry_id entry_id(int at, int op)
{
    return (struct quo_entry_id){moment_version(at), op != 0, operation_id(op)};
}

/* An empty value makes a tombstone. */
static inline void plant_record(enum quo_collection of, struct quo_slice key, int at,
                                struct quo_slice value)
{
    struct quo_record record = {.flags =
                                    QUO_RECORD_BLIND | (value.len == 0 ? QUO_RECORD_TOMBSTONE : 0),
                                .version = moment_version(at),
                                .ttl_ms = nodes.ttl_ms,
                                .value = value};
    uint8_t bytes[8192];

    /* A slot's version is made by its own replica. */
    if (of == COUNTER && key.len == 2 + strlen(nodes.name) + QUO_SLOT_KEY_SUFFIX)
        record.version.node = quo_get_u64(key.data + key.len - QUO_SLOT_KEY_SUFFIX);
    record.flags |= nodes.ttl_ms != 0 ? QUO_RECORD_EXPIRES : 0;
    quo_record_encode(&record, bytes);
    EACH_REPLICA(r)
    {
        if ((nodes.on & ON(r - w.replicas)) != 0)
            replica_copy(r, quo_collection_ns(1, of), key,
                         quo_slice(bytes, quo_record_size(&record)));
    }
}

static inline void plant_key(int number, int at, const char *value)
{
    char key[16];

    w.map.partition_count = 1; /* A scan can then serve as a sorted listing. */
    snprintf(key, sizeof key, "%s%d", nodes.name, number);
    plant_record(KEYS, quo_slice_of(key), at, quo_slice_of(value));
}

/* An entry is deleted or restored by a record that is `later` than its id. */
static inline void plant_entry(int at, int op, int later, const char *value)
{
    const struct quo_entry_id id = entry_id(at, op);
    uint8_t key[QUO_TIMELINE_KEY_MAX];
    const size_t len = quo_entry_key(quo_slice_of(nodes.name), &id, key);

    plant_record(TIMELINE, quo_slice(key, len), at + later, quo_slice_of(value));
}

static inline void plant_claim(int at, int op)
{
    const struct quo_opid opid = operation_id(op);
    uint8_t key[QUO_TIMELINE_KEY_MAX], value[QUO_CLAIM_SIZE];
    const size_t len = quo_claim_key(quo_slice_of(nodes.name), &opid, key);

    quo_claim_encode(DIGEST, value);
    plant_record(TIMELINE, quo_slice(key, len), at, quo_slice(value, sizeof value));
}

static inline void plant_dot(const char *element, int dot, int at, bool is_live)
{
    uint8_t key[QUO_ELEMENT_KEY_MAX];
    const size_t len =
        quo_dot_key(quo_slice_of(nodes.name), quo_slice_of(element), moment_version(dot), key);

    plant_record(SET, quo_slice(key, len), at, quo_slice("x", is_live));
}

struct planted_slot {
    uint64_t added, taken;
    bool is_mark, is_damaged;
    int from;       /* This is its keyed_from. */
    int generation; /* This is the moment at which it was blanked. */
    int op, at, by; /* This is the one entry of its ring, if any. */
};
#define PLANT_SLOT(replica, at, ...) plant_slot(replica, at, (struct planted_slot){__VA_ARGS__})

static inline void plant_slot(uint64_t replica, int at, struct planted_slot of)
{
    static uint8_t ring[QUO_RING_BYTES_MAX];
    const struct quo_ring_entry entry = {
        operation_id(of.op), {moment_version(of.at).hlc, replica}, QUO_CHANGE_DONE, DIGEST, of.by};
    struct quo_ring_past past = {.lag_ms = 0};
    uint8_t key[32] = {0}, value[128];
    /* The key ends with the id of the replica. A mark has eight zeros before that. */
    const size_t len = quo_collection_prefix(quo_slice_of(nodes.name), key) + (of.is_mark ? 16 : 8);

    if (of.op != 0)
        assert_int_equal(quo_ring_append(&past, &entry, 600, ring, &past), QUO_OK);
    const struct quo_slot slot = {of.added, of.taken, moment_version(of.from), past.ring,
                                  moment_version(of.generation).hlc};
    quo_put_u64(key + len - 8, replica);
    quo_slot_encode(&slot, value);
    plant_record(COUNTER, quo_slice(key, len), at,
                 quo_slice(value, quo_slot_size(&slot) - of.is_damaged));
}

static inline struct quo_slice deferred_key(int op, enum quo_deferred_type type)
{
    static uint8_t key[QUO_DEFERRED_KEY_MAX];
    const struct quo_opid opid = operation_id(op);

    return quo_deferred_add_encode_key(quo_slice_of(nodes.name), &opid, type, key);
}

static inline void plant_deferred(int op, enum quo_deferred_type type, int by, int at)
{
    const struct quo_deferred_value deferred = {by, DIGEST, 1, moment_version(at)};
    uint8_t value[QUO_DEFERRED_VALUE_SIZE];

    plant_record(COUNTER, deferred_key(op, type), at,
                 quo_deferred_add_encode_value(&deferred, value));
}

static inline struct quo_frame answer_slot(struct replica *r, const struct quo_frame *frame)
{
    static uint8_t ring[QUO_RING_BYTES_MAX], value[QUO_SLOT_VALUE_MAX], bytes[QUO_SLOT_RECORD_MAX];
    uint8_t body[256] = {0}, name[32];
    struct quo_record held = {.flags = 0};
    struct quo_msg_slot_until m;

    /* A SLOT means the same as a SLOT_UNTIL that ends in zeros. */
    const size_t len =
        quo_slice_copy(body, frame->body).len + (frame->type == QUO_MESSAGE_SLOT ? 9 : 0);
    assert_int_equal(quo_msg_slot_until_decode(quo_slice(body, len), &m), QUO_OK);
    struct quo_replica_addition add = {.by = (int64_t)m.by,
                                       .digest = m.digest,
                                       .since = m.since,
                                       .now_ms = r->now_ms,
                                       .retention_s = 600,
                                       .only_raises = m.only_raises == 1};
    quo_put_u64(add.opid.bytes, m.opid_high);
    quo_put_u64(add.opid.bytes + 8, m.opid_low);
    quo_put_u64(name + quo_slice_copy(name, m.key).len, r->id);
    const struct replica_key *key = replica_key(r, m.ns, quo_slice(name, m.key.len + 8));
    (void)quo_record_decode(replica_record(key), &held);
    struct quo_replica_slot_verdict v = quo_replica_slot(&key->held, held.value, r->id, &add, ring);
    if (r->refusal != QUO_OK || v.status != QUO_OK)
        return replica_refuse(r, frame->id, 0, r->refusal != QUO_OK ? r->refusal : v.status);
    if (v.write) {
        quo_slot_encode(&v.slot, value);
        v.record.value = quo_slice(value, quo_slot_size(&v.slot));
        quo_record_encode(&v.record, bytes);
        replica_copy(r, m.ns, replica_name(key), quo_slice(bytes, quo_record_size(&v.record)));
    }
    const struct quo_msg_reply reply = {.flags = QUO_REPLY_DURABLE | QUO_REPLY_VALUE |
                                                 (v.replayed ? QUO_REPLY_FOUND : 0),
                                        .version = key->held.version,
                                        .now_ms = r->now_ms,
                                        .record = replica_record(key)};
    return replica_reply(r, frame->id, &reply);
}

static inline struct quo_slice make_mark(const char *key)
{
    static uint8_t bytes[128];
    const struct quo_scan_item mark = {
        .key = quo_slice_of(key), .version = moment_version(1), .flags = QUO_RECORD_INTENT};

    quo_scan_item_encode(&mark, bytes);
    return quo_slice(bytes, quo_scan_item_size(&mark));
}

static inline struct quo_frame answer_list(struct replica *r, const struct quo_frame *frame)
{
    static uint8_t body[QUO_SCAN_BYTES_MAX];
    struct quo_msg_scanned page = {.more = 0};
    struct quo_msg_list m;

    if (r->refusal == QUO_OK) {
        assert_int_equal(quo_msg_list_decode(frame->body, &m), QUO_OK);
        const struct quo_msg_scan scan = {
            0,           m.ns,     m.kind, m.entries, nodes.hides_values ? 0 : m.value_max,
            m.count_max, m.prefix, m.after};
        /* The field has four be64, of which the last is a moment, and then the timeout. */
        const uint64_t now_ms = m.entries.len > 32 ? quo_get_u64(m.entries.data + 24) : 0;
        assert_in_range(quo_get_u32(m.entries.data + m.entries.len - 4), 1, QUO_TIMEOUT_MAX_MS);
        assert_int_equal(quo_msg_scanned_decode(replica_page(r, 0, &scan, now_ms).body, &page),
                         QUO_OK);
        if (nodes.marked != NULL && r == w.replicas && (m.kind & QUO_KIND_DISPLACED) != 0)
            page.items = make_mark(nodes.marked);
    }
    const struct quo_msg_listed listed = {
        .status = (uint8_t)r->refusal, .now_ms = r->now_ms, .more = page.more, .items = page.items};
    quo_msg_listed_encode(&listed, body);
    return (struct quo_frame){QUO_MESSAGE_LISTED, frame->id,
                              quo_slice(body, quo_msg_listed_size(&listed))};
}

static inline struct quo_frame answer_as_node(struct replica *r, const struct quo_frame *frame)
{
    r->now_ms = w.wall_ms;
    if (frame->type == QUO_MESSAGE_SLOT || frame->type == QUO_MESSAGE_SLOT_UNTIL)
        return answer_slot(r, frame);
    if (frame->type == QUO_MESSAGE_LIST ||
        (frame->type == QUO_MESSAGE_NAMES && r->refusal != QUO_OK))
        return answer_list(r, frame);
    return replica_answer(r, frame);
}

#endif
