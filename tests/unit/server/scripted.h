/* One server whose peers are played by the test, frame by frame. It holds only the partition OURS.
 * It gets turns only after events and at its own deadlines, so a wrong deadline shows. */
#ifndef QUORATE_TESTS_SERVER_SCRIPTED_H
#define QUORATE_TESTS_SERVER_SCRIPTED_H

#include "storage-node/background/internal.h"
#include "tests/unit/server/harness.h"

#define MS UINT64_C(1000)
#define BYTES(text) quo_slice(text, sizeof(text) - 1)
enum { OURS = 3, SMALLER = 5, CALLER = 77 };

struct scripted_frame {
    uint64_t to, id; /* `to` is a replica or a connection, and 0 once the frame is taken. */
    uint8_t type;
    union {
#define QUO_MESSAGE(NAME, name, type) struct quo_msg_##name name;
#include "quorate/messages.def"
    };
};

static struct {
    struct harness h;
    struct quo_server_options options;
    struct quo_mark mark;
    struct quo_transport mesh, requests, answers;
    bool is_mesh_full;
    uint64_t caller; /* The connection on which requests arrive. */
    struct quo_slice body;
    struct scripted_frame frames[2048];
    size_t frame_count, used;
} s;

/* Returns zeroed memory that lasts until the end of the case. */
static inline uint8_t *take_bytes(size_t len)
{
    static uint8_t bytes[8 << 20];
    s.used += len;
    assert_true(s.used <= sizeof bytes);
    return memset(bytes + s.used - len, 0, len);
}

static inline void pass_us(uint64_t us)
{
    const uint64_t until_us = s.h.mono_us + us;
    for (int turns = 0; turns < 10000; turns++) {
        turn(&s.h);
        const uint64_t next_us = s.h.tasks != NULL ? 0 : quo_server_deadline(s.h.server);
        s.h.mono_us = QUO_MAX(s.h.mono_us, QUO_MIN(next_us, until_us));
        s.h.wall_ms = START_MS + s.h.mono_us / MS - 1000;
        if (next_us > until_us)
            return;
    }
    fail_msg("the server keeps asking for turns");
}

static inline uint64_t index_of(uint64_t replica)
{
    uint64_t index = 0;
    while (s.h.map->nodes[index].replica != replica)
        index++;
    return index;
}

static inline enum quo_status scripted_reserve(struct quo_transport *t, uint64_t peer, size_t len,
                                               uint8_t **ret)
{
    (void)peer;
    *ret = take_bytes(len);
    s.body = quo_slice(*ret, len);
    return t == &s.mesh && s.is_mesh_full ? QUO_BUSY : QUO_OK;
}

static inline void scripted_keep(struct quo_transport *t, uint64_t peer, uint8_t type, uint64_t id)
{
    assert_true(s.frame_count < QUO_COUNT(s.frames));
    struct scripted_frame *frame = &s.frames[s.frame_count++];
    *frame = (struct scripted_frame){
        .to = t == &s.mesh ? s.h.map->nodes[peer].replica : peer, .id = id, .type = type};
#define QUO_MESSAGE(NAME, name, byte)                                                              \
    if (type == (byte))                                                                            \
        assert_int_equal(quo_msg_##name##_decode(s.body, &frame->name), QUO_OK);
#include "quorate/messages.def"
}

static inline void scripted_deliver(struct quo_transport *t, uint64_t peer, uint8_t type,
                                    uint64_t id)
{
    const struct quo_transport *to = t == &s.answers ? &s.mesh : &s.h.transport;
    to->events->on_frame(to->receiver, peer, &(struct quo_frame){type, id, s.body});
    if (t == &s.answers)
        pass_us(0);
}

static inline bool scripted_proxy(struct quo_transport *t, uint64_t *ret_peer)
{
    (void)t;
    *ret_peer = CALLER;
    return true;
}

static inline int scripted_setup(void **state)
{
    static const struct quo_transport_ops out = {scripted_reserve, scripted_keep},
                                          in = {scripted_reserve, scripted_deliver};
    static const uint64_t replicas[] = {SECOND, SELF, THIRD, STRANGER, SMALLER};
    (void)state;
    memset(&s, 0, sizeof s);
    harness_prepare(&s.h);
    s.h.randoms = 100;
    s.h.transport.ops = s.mesh.ops = &out;
    s.requests.ops = s.answers.ops = &in;
    s.caller = CALLER;
    s.mark.is_there = true;
    for (size_t i = 0; i < QUO_COUNT(replicas); i++)
        s.h.map->nodes[s.h.map->node_count++] =
            (struct quo_node_info){.replica = replicas[i], .port = 1};
    for (uint32_t i = 0; i < PARTITIONS; i++)
        s.h.map->entries[i] = entry_of(1, STRANGER, SECOND, THIRD);
    for (uint32_t i = 0; i < s.h.map->namespace_count; i++)
        quo_namespace_complete(&s.h.map->namespaces[i], 3);
    s.options = (struct quo_server_options){.env = &s.h.env,
                                            .transport = &s.h.transport,
                                            .mesh = &s.mesh,
                                            .any_proxy = scripted_proxy,
                                            .tasks = &quo_background_tasks,
                                            .store = s.h.store,
                                            .replica = SELF,
                                            .map = s.h.map};
    return 0;
}

static inline int scripted_teardown(void **state)
{
    (void)state;
    harness_stop(&s.h);
    return 0;
}

/* Gives the next row of a table a new store. */
static inline void reset_node(void)
{
    scripted_teardown(NULL);
    scripted_setup(NULL);
}

/* Starts the server under s.h.entry, without giving it a turn. A running one crashes first. */
static inline enum quo_status try_start(void)
{
    char why[200] = "";
    quo_server_free(s.h.server);
    s.h.server = NULL;
    s.frame_count = 0;
    s.h.map->entries[OURS] = s.h.entry;
    const enum quo_status status = quo_server_new(&s.options, &s.h.server, why, sizeof why);
    assert_true(status == QUO_OK || why[0] != 0);
    return status;
}

static inline void start_node(void)
{
    assert_int_equal(try_start(), QUO_OK);
    pass_us(0);
}

static inline void set_link(uint64_t replica, bool is_up)
{
    (is_up ? s.mesh.events->on_up : s.mesh.events->on_down)(s.mesh.receiver, index_of(replica));
}

/* Frames */

static inline size_t count_frames(uint64_t to, uint8_t type)
{
    size_t count = 0;
    for (size_t i = 0; i < s.frame_count; i++)
        count += s.frames[i].to == to && s.frames[i].type == type;
    return count;
}

/* Takes the oldest such frame. If `us` is not 0, it must be sent exactly that much later. */
static inline const struct scripted_frame *take_frame(uint64_t us, uint64_t to, uint8_t type,
                                                      int line)
{
    pass_us(us - (us > 0));
    if (us > 0 && count_frames(to, type) > 0)
        fail_msg("line %d: the frame is early", line);
    pass_us(us > 0);
    if (count_frames(to, type) == 0)
        fail_msg("line %d: the frame is missing", line);
    struct scripted_frame *frame = s.frames;
    while (frame->to != to || frame->type != type)
        frame++;
    frame->to = 0;
    return frame;
}

/* Returns the only answer to a request. */
static inline const struct scripted_frame *answer_to(uint64_t id)
{
    size_t at = 0, count = 0;
    pass_us(0);
    for (size_t i = 0; i < s.frame_count; i++)
        if (s.frames[i].id == id && s.frames[i].to == s.caller && count++ == 0)
            at = i;
    assert_int_equal(count, 1);
    s.frames[at].to = 0;
    return &s.frames[at];
}

#define SENT(to, TYPE) (pass_us(0), count_frames(to, QUO_MESSAGE_##TYPE))
#define TAKE_AFTER(us, to, TYPE) take_frame(us, to, QUO_MESSAGE_##TYPE, __LINE__)
#define TAKE(to, TYPE) TAKE_AFTER(0, to, TYPE)
#define ANSWER(frame, name, ...)                                                                   \
    quo_send_##name(&s.answers, 0, (frame)->id, &(struct quo_msg_##name){__VA_ARGS__})
/* Sends a request without giving the server a turn, and yields its id. */
#define TELL(name, ...)                                                                            \
    (quo_send_##name(&s.requests, s.caller, ++s.h.last_id, &(struct quo_msg_##name){__VA_ARGS__}), \
     s.h.last_id)
#define ASK(name, ...) answer_to(TELL(name, __VA_ARGS__))

/* Keys, records and entries */

static inline struct quo_slice entry_bytes(struct quo_entry entry)
{
    return quo_entry_encode_to_slice(&entry, take_bytes(QUO_ENTRY_SIZE_MAX));
}
#define OUR_PARTITION .partition = OURS, .entry = entry_bytes(s.h.entry)

static inline struct quo_slice zero_bytes(size_t len)
{
    return quo_slice(take_bytes(len), len);
}

static inline struct quo_slice key_of(uint32_t ns, const char *name)
{
    uint8_t *key = take_bytes(QUO_STORAGE_KEY_PREFIX + strlen(name));
    quo_put_u16(key, s.h.partition);
    quo_put_u32(key + 2, ns);
    return quo_slice(key, 6 + quo_slice_copy(key + 6, quo_slice_of(name)).len);
}

/* Returns a name of `len` bytes that hashes to our partition. Names sort by `number`. */
static inline const char *name_of(uint32_t number, size_t len)
{
    char *name = memset(take_bytes(len + 1), 'a', len);
    for (uint32_t i = 0;
         i == 0 || quo_key_partition(PARTITIONS, NS_LWW, quo_slice(name, len)) != OURS; i++)
        snprintf(name + len - 8, 9, "%05u%03u", number % 100000, i % 1000);
    return name;
}

static inline struct quo_slice record_of(uint64_t n)
{
    uint8_t *record = take_bytes(128);
    return quo_slice(record, make_record(record, version_of(n), BYTES("v")));
}

/* Returns a page of LEAF_KEYS with one blind record. */
static inline struct quo_slice listing_of(struct quo_slice key, uint64_t n)
{
    uint8_t *page = take_bytes(key.len + 19);
    quo_put_u16(page, (uint16_t)key.len);
    quo_slice_copy(page + 2, key);
    quo_version_encode(version_of(n), page + 2 + key.len);
    page[key.len + 18] = QUO_RECORD_BLIND;
    return quo_slice(page, key.len + 19);
}

/* The server learns of a newer entry, which is on disk only after its next turns. */
static inline void raise_epoch(void)
{
    s.h.entry.epoch += 2;
    query(&s.h, "k");
}

static inline void write_raw(enum quo_family family, struct quo_slice key, struct quo_slice value)
{
    quo_group_put(quo_group_gather(s.h.server, 0), family, key, value);
    pass_us(0);
}

static inline void lose_keys(struct quo_slice lo, struct quo_slice hi)
{
    quo_store_memory_lose(s.h.store, &(struct quo_hole){QUO_FAMILY_DATA, lo, hi});
}

#define FAULTS(...) (*quo_store_memory_faults(s.h.store) = (struct quo_store_faults){__VA_ARGS__})

/* Comparisons */

/* Answers TREE with the server's own hashes, with `difference` added to the leaf of the key "k". */
static inline void answer_tree(const struct scripted_frame *asked, uint64_t difference)
{
    const uint32_t leaf = quo_tree_leaf(key_of(NS_LWW, "k"));
    const size_t places[] = {
        [QUO_TREE_BRANCH_HASHES] = leaf / 64, [QUO_TREE_LEAF_HASHES] = leaf % 64};
    quo_send_tree(&s.requests, s.caller, ++s.h.last_id, &asked->tree);
    const struct quo_slice own = answer_to(s.h.last_id)->tree_hashes.hashes;
    uint8_t *bytes = take_bytes(own.len), *hash = bytes + 8 * places[asked->tree.level];
    quo_slice_copy(bytes, own);
    quo_put_u64(hash, quo_get_u64(hash) ^ difference);
    ANSWER(asked, tree_hashes, .now_us = s.h.mono_us, .hashes = quo_slice(bytes, own.len));
}

/* Plays a comparison in which the replica has version `n` of the key "k", or none if that is 0. */
static inline void play_difference(uint64_t replica, uint64_t n)
{
    for (int level = 0; level < 3; level++) {
        answer_tree(TAKE(replica, TREE), 1);
        answer_tree(TAKE_AFTER(QUO_EXCHANGE_PAUSE_MS * MS, replica, TREE), 1);
    }
    const struct quo_slice keys = n > 0 ? listing_of(key_of(NS_LWW, "k"), n) : BYTES("");
    ANSWER(TAKE(replica, LEAF), leaf_keys, .keys = keys);
}

/* The replica comes up, and has nothing to fetch. */
static inline void meet_peer(uint64_t replica)
{
    set_link(replica, true);
    while (SENT(replica, MISSED) > 0)
        ANSWER(TAKE(replica, MISSED), missing, .status = QUO_OK);
}

#endif
