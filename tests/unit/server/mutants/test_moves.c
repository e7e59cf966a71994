/* Who comes to a partition, in schedules that show when one of its rules is left out. */
#include "quorate/collection.h"
#include "quorate/slot.h"
#include "quorate/testpoints.h"
#include "storage-node/background/internal.h"
#include "tests/unit/server/moves.h"

static void write_at(struct cluster *c, uint32_t node, const char *key, uint64_t n)
{
    client_put(c, node, MOVED, NS_LWW, key, n, quo_slice_of("v"));
    cluster_run(c, 10000);
}

static void link_both(struct cluster *c, uint32_t node, bool up)
{
    link_set(c, node, COMER, up);
    link_set(c, COMER, node, up);
}

/* A key that was deleted, and the delete collected, while STRANGER was no replica. */
static bool deleted_keys_stay_away(void)
{
    struct cluster c;
    cluster_start(&c, 1);
    moves_set_normal(&c, STRANGER);
    write_at(&c, COMER, "deleted since", 1);
    moves_set_normal(&c, THIRD);
    moves_tell_all(&c);
    moves_publish(&c, QUO_ENTRY_JOINT);
    moves_tell_all(&c);
    links_set(&c, true);
    assert_true(moves_reach(&c, QUO_MOVING_READY));
    cluster_run(&c, MINUTE_US);
    const bool ret = contents_of(&c.nodes[0]).records == 0;
    cluster_stop(&c);
    return ret;
}

/* What SECOND has acknowledged, it alone has, and it cannot be reached. */
static bool each_of_the_old_ones_is_heard(void)
{
    struct cluster c;
    cluster_start(&c, 2);
    write_at(&c, 1, "on one alone", 1);
    moves_publish(&c, QUO_ENTRY_GONE);
    moves_tell_all(&c);
    link_both(&c, 0, true);
    const bool ready = moves_reach(&c, QUO_MOVING_READY);
    const bool ret = !ready || contents_of(&c.nodes[COMER]).records == 1;
    cluster_stop(&c);
    return ret;
}

/* The leaver falls silent when all were equal, and something is written before that is known. */
static bool equal_under_this_entry(void)
{
    struct cluster c;
    cluster_start(&c, 3);
    moves_publish(&c, QUO_ENTRY_JOINT);
    moves_tell_all(&c);
    links_set(&c, true);
    assert_true(moves_reach(&c, QUO_MOVING_READY));
    links_set(&c, false);
    write_at(&c, 1, "since then", 1);
    moves_publish(&c, QUO_ENTRY_GONE);
    moves_tell_all(&c);
    link_both(&c, 0, true);
    const bool ready = moves_reach(&c, QUO_MOVING_READY);
    const bool ret = !ready || contents_of(&c.nodes[COMER]).records == 1;
    cluster_stop(&c);
    return ret;
}

/* A write from a proxy whose clock is behind. */
static bool old_writes_are_refused(void)
{
    struct cluster c;
    cluster_start(&c, 4);
    quo_floors_take_gate(c.nodes[1].server, MOVED, version_of(9), version_of(9));
    moves_publish(&c, QUO_ENTRY_JOINT);
    moves_tell_all(&c);
    links_set(&c, true);
    assert_true(moves_reach(&c, QUO_MOVING_READY));
    assert_int_equal(c.refusals, 0);
    write_at(&c, COMER, "late", 5);
    const bool ret = c.refusals == 1;
    cluster_stop(&c);
    return ret;
}

/* STRANGER was a replica when it crashed, and may have promised more than it knows. What it copies
 * now is older than that. */
static bool old_promises_are_over(void)
{
    struct cluster c;
    cluster_start(&c, 10);
    moves_set_normal(&c, STRANGER);
    moves_tell_all(&c);
    client_prep(&c, COMER, MOVED, NS_CAS, "promised", 2);
    cluster_run(&c, 10000);
    quo_server_free(c.nodes[COMER].server);
    node_open(&c.nodes[COMER]);
    moves_set_normal(&c, THIRD);
    moves_tell_all(&c);
    for (uint32_t node = 0; node < COMER; node++)
        client_acc(&c, node, MOVED, NS_CAS, "older", 1, quo_slice_of("v"));
    cluster_run(&c, 10000);
    assert_int_equal(c.refusals, 0);
    moves_publish(&c, QUO_ENTRY_JOINT);
    moves_tell_all(&c);
    links_set(&c, true);
    const bool ret = moves_reach(&c, QUO_MOVING_READY) && c.mends == 0;
    cluster_stop(&c);
    return ret;
}

/* The leaver crashes after it has deleted its records, and before it has saved the empty trees. */
static bool saved_trees_go_with_their_records(void)
{
    struct cluster c;
    struct node *leaver = &c.nodes[LEAVER];
    cluster_prepare(&c, 11);
    c.options.leave_keep_us = SECOND_US;
    cluster_open(&c);
    write_at(&c, LEAVER, "a", 1);
    node_close(leaver);
    node_open(leaver);
    moves_set_normal(&c, STRANGER);
    moves_tell_all(&c);
    for (int i = 0; i < 10000 && contents_of(leaver).records > 0; i++)
        cluster_run(&c, TRIP_US);
    assert_int_equal(contents_of(leaver).records, 0);
    assert_null(leaver->tasks);
    quo_server_free(leaver->server);
    node_open(leaver);
    const bool ret = !quo_trees_are_ready(leaver->server, MOVED) ||
                     quo_trees_root_hash(leaver->server, MOVED, 1) == 0;
    cluster_stop(&c);
    return ret;
}

static void hint_record(struct cluster *c, uint32_t keeper, uint64_t target, uint32_t ns,
                        struct quo_slice key, struct quo_slice record)
{
    uint8_t entry[QUO_ENTRY_SIZE_MAX];
    quo_entry_encode(&c->map->entries[MOVED], entry);
    const struct quo_msg_hint message = {
        .target = target,
        .partition = MOVED,
        .ns = ns,
        .kind = kind_of(quo_collection_base(ns)),
        .entry = quo_slice(entry, quo_entry_encoded_size(&c->map->entries[MOVED])),
        .key = key,
        .record = record,
    };
    struct packet *packet = packet_new(c, quo_msg_hint_size(&message));
    quo_msg_hint_encode(&message, packet->body);
    client_send(c, keeper, QUO_MESSAGE_HINT, packet);
    cluster_run(c, SECOND_US);
    assert_int_equal(c->refusals, 0);
}

static void hint(struct cluster *c, uint32_t keeper, uint64_t target)
{
    uint8_t bytes[256];
    const struct quo_record record = {
        .flags = QUO_RECORD_BLIND, .version = version_of(1), .value = quo_slice("v", 1)};
    quo_record_encode(&record, bytes);
    hint_record(c, keeper, target, NS_LWW, quo_slice_of("nobody else has it"),
                quo_slice(bytes, quo_record_size(&record)));
}

/* The leaver never comes back, and who had the write besides its hint has lost its disk. */
static bool hints_for_leavers_arrive(void)
{
    struct cluster c;
    cluster_start(&c, 5);
    hint(&c, COMER, THIRD);
    node_close(&c.nodes[LEAVER]);
    moves_publish(&c, QUO_ENTRY_GONE);
    moves_tell_all(&c);
    /* It has no partition left. */
    moves_publish(&c, QUO_ENTRY_NORMAL);
    for (uint32_t i = 0; i < PARTITIONS; i++)
        if (i != MOVED)
            c.map->entries[i] = entry_of(c.map->epoch, SELF, SECOND, STRANGER);
    moves_tell_all(&c);
    for (uint32_t a = 0; a < NODES; a++)
        for (uint32_t b = 0; b < NODES; b++)
            if (a != b && a != LEAVER && b != LEAVER)
                link_set(&c, a, b, true);
    cluster_run(&c, 2 * MINUTE_US);
    const bool ret = contents_of(&c.nodes[0]).records == 1;
    cluster_stop(&c);
    return ret;
}

/* Additions with a key that belongs to the leaver's slot */

#define COUNTERS (NS_CRDT | (uint32_t)QUO_COLLECTION_COUNTER << 24)
static const char counter[] = "\0\4hits";
static uint64_t key_hash, proxy_behind_ms;

/* Returns the status of the answer. */
static enum quo_status last_status;
static bool was_found;
static void note_status(struct cluster *c, uint32_t node, uint64_t id,
                        const struct quo_msg_reply *reply)
{
    (void)c, (void)node, (void)id;
    last_status = (enum quo_status)reply->status;
    was_found = (reply->flags & QUO_REPLY_FOUND) != 0;
}
static enum quo_status add_at(struct cluster *c, uint32_t node)
{
    uint8_t entry[QUO_ENTRY_SIZE_MAX];
    quo_entry_encode(&c->map->entries[MOVED], entry);
    const struct quo_msg_slot message = {
        .partition = MOVED,
        .ns = COUNTERS,
        .kind = QUO_KIND_CRDT,
        .entry = quo_slice(entry, quo_entry_encoded_size(&c->map->entries[MOVED])),
        .by = 1,
        .opid_high = key_hash,
        .since = (node_wall_ms(&c->nodes[node].env) - proxy_behind_ms) << 16,
        .key = quo_slice(counter, sizeof counter - 1),
    };
    struct packet *packet = packet_new(c, quo_msg_slot_size(&message));
    quo_msg_slot_encode(&message, packet->body);
    c->on_reply = note_status;
    last_status = QUO_UNAVAILABLE;
    client_send(c, node, QUO_MESSAGE_SLOT, packet);
    for (int i = 0; i < 200 && last_status == QUO_UNAVAILABLE; i++)
        cluster_run(c, 10000);
    return last_status;
}

/* The slots of a node that know the key, and the last record of one. */
struct slots {
    uint32_t count;
    size_t key_len, record_len;
    uint8_t key[64], record[512];
};
static bool look_at_slot(void *context, struct quo_slice key, struct quo_slice value)
{
    struct slots *slots = context;
    struct quo_record record;
    struct quo_slot slot;
    assert_int_equal(quo_record_decode(value, &record), QUO_OK);
    assert_int_equal(quo_slot_decode(record.value, &slot), QUO_OK);
    slots->count += (uint32_t)quo_ring_count(slot.ring);
    slots->key_len = key.len - QUO_STORAGE_KEY_PREFIX;
    memcpy(slots->key, key.data + QUO_STORAGE_KEY_PREFIX, slots->key_len);
    slots->record_len = value.len;
    memcpy(slots->record, value.data, value.len);
    return true;
}
static struct slots slots_of(const struct cluster *c, uint32_t node)
{
    static const uint8_t hi[] = {0xff, 0xff, 0xff};
    struct slots slots = {.count = 0};
    struct quo_store *store = c->nodes[node].store;
    assert_int_equal(store->ops->scan(store, QUO_FAMILY_DATA, quo_slice(hi, 0),
                                      quo_slice(hi, sizeof hi), look_at_slot, &slots),
                     QUO_OK);
    return slots;
}

static void start_with_counter(struct cluster *c, uint64_t seed)
{
    cluster_prepare(c, seed);
    for (uint32_t i = 0; i < c->map->namespace_count; i++)
        c->map->namespaces[i].retention_s = 600;
    cluster_open(c);
    key_hash = UINT64_C(1) << 63;
    while (quo_slot_choose(key_hash, c->map->entries[MOVED].replicas, 3) != THIRD)
        key_hash++;
    assert_int_equal(add_at(c, LEAVER), QUO_OK);
}

/* Who comes is found equal with those who stay first, who so do not hear what only the leaver has.
 */
static void move(struct cluster *c)
{
    moves_publish(c, QUO_ENTRY_JOINT);
    moves_tell_all(c);
    link_both(c, 0, true);
    link_both(c, 1, true);
    for (int i = 0; i < 600 && moves_report(c, COMER).waits != 1u << LEAVER; i++)
        cluster_run(c, SECOND_US / 10);
    links_set(c, false);
    link_both(c, LEAVER, true);
    assert_true(moves_reach(c, QUO_MOVING_READY));
    links_set(c, false);
    moves_publish(c, QUO_ENTRY_NORMAL);
    moves_tell_all(c);
}

/* Tried again after the move, at whoever has the key now. */
static bool a_key_is_found_in_another_slot(void)
{
    struct cluster c;
    start_with_counter(&c, 6);
    move(&c);
    links_set(&c, true);
    cluster_run(&c, 2 * MINUTE_US);
    assert_int_equal(add_at(&c, COMER), QUO_OK);
    const bool ret = slots_of(&c, COMER).count == 1;
    cluster_stop(&c);
    return ret;
}

/* Likewise, at one that stays, and that has not heard yet what the leaver had. */
static bool who_may_lack_it_does_not_add(void)
{
    struct cluster c;
    start_with_counter(&c, 7);
    move(&c);
    const bool ret = add_at(&c, 1) == QUO_BUSY && slots_of(&c, 1).count == 0;
    cluster_stop(&c);
    return ret;
}

/* The leaver is dead, a hint alone has its slot, and the key was given to another slot meanwhile.
 */
static bool a_leavers_slot_does_not_come_late(void)
{
    struct cluster c;
    start_with_counter(&c, 8);
    const struct slots slots = slots_of(&c, LEAVER);
    hint_record(&c, COMER, SELF, COUNTERS, quo_slice(slots.key, slots.key_len),
                quo_slice(slots.record, slots.record_len));
    node_close(&c.nodes[LEAVER]);
    moves_publish(&c, QUO_ENTRY_GONE);
    moves_tell_all(&c);
    moves_publish(&c, QUO_ENTRY_NORMAL);
    moves_tell_all(&c);
    for (uint32_t i = 0; i < 2; i++) {
        link_set(&c, 1 - i, i, true);
        link_set(&c, i, COMER, true);
    }
    cluster_run(&c, 2 * MINUTE_US);
    assert_int_equal(add_at(&c, 1), QUO_OK);
    link_both(&c, 0, true);
    link_both(&c, 1, true);
    cluster_run(&c, 2 * MINUTE_US);
    const bool ret = slots_of(&c, 1).count == 1;
    cluster_stop(&c);
    return ret;
}

/* The leaver copies its slot and notes the key, and dies before any comparison. */
static bool a_noted_key_outlasts_its_replica(void)
{
    struct cluster c;
    cluster_prepare(&c, 10);
    for (uint32_t i = 0; i < c.map->namespace_count; i++) {
        c.map->namespaces[i].retention_s = 600;
        c.map->namespaces[i].rs = c.map->namespaces[i].ws = 2;
    }
    c.options.keyed_max = 2;
    cluster_open(&c);
    links_set(&c, true);
    cluster_run(&c, 10 * SECOND_US);
    for (key_hash = UINT64_MAX - 1; key_hash > UINT64_MAX - 4; key_hash--)
        assert_int_equal(add_at(&c, LEAVER), QUO_OK);
    links_set(&c, false);
    node_close(&c.nodes[LEAVER]);
    moves_publish(&c, QUO_ENTRY_GONE);
    moves_tell_all(&c);
    moves_publish(&c, QUO_ENTRY_NORMAL);
    moves_tell_all(&c);
    link_set(&c, 0, 1, true);
    link_set(&c, 1, 0, true);
    link_both(&c, 0, true);
    link_both(&c, 1, true);
    cluster_run(&c, 2 * MINUTE_US);
    key_hash = UINT64_MAX - 1;
    assert_int_equal(add_at(&c, COMER), QUO_OK);
    cluster_stop(&c);
    return was_found;
}

TEST(a_replica_whose_clock_is_ahead_makes_notes_once_it_is_not)
{
    struct cluster c;
    cluster_prepare(&c, 10);
    for (uint32_t i = 0; i < c.map->namespace_count; i++)
        c.map->namespaces[i].retention_s = 600;
    cluster_open(&c);
    links_set(&c, true);
    cluster_run(&c, 10 * SECOND_US);
    proxy_behind_ms = 60000;
    for (key_hash = UINT64_MAX - 1; key_hash > UINT64_MAX - 300; key_hash--)
        if (add_at(&c, LEAVER) != QUO_OK)
            break;
    proxy_behind_ms = 0;
    assert_int_equal(last_status, QUO_RING_FULL);
    for (int i = 0; i < 40 && add_at(&c, LEAVER) != QUO_OK; i++)
        cluster_run(&c, SECOND_US / 10);
    assert_int_equal(last_status, QUO_OK);
    cluster_stop(&c);
}

TEST(after_a_move_keys_become_notes_although_a_replica_is_cut_off)
{
    const uint64_t former[] = {SELF, SECOND, THIRD};
    struct cluster c;
    start_with_counter(&c, 11);
    move(&c);
    links_set(&c, true);
    cluster_run(&c, 2 * MINUTE_US);
    link_set(&c, 0, 1, false);
    link_set(&c, 1, 0, false);
    for (uint32_t count = 0; count <= QUO_RING_KEYED_MAX && last_status == QUO_OK;)
        if (quo_slot_choose(++key_hash, former, 3) == SELF)
            count += add_at(&c, 0) == QUO_OK;
    assert_int_equal(last_status, QUO_OK);
    cluster_stop(&c);
}

/* The client does not have to wait for the next comparison that is due, be it within a minute. */
TEST(a_replica_that_came_counts_soon)
{
    struct cluster c;
    for (uint32_t node = 0; node < NODES; node++) {
        if (node == LEAVER)
            continue;
        start_with_counter(&c, 9);
        move(&c);
        links_set(&c, true);
        cluster_run(&c, 2 * MINUTE_US);
        /* What was found equal before counts no more. */
        moves_publish(&c, QUO_ENTRY_NORMAL);
        moves_tell_all(&c);
        key_hash++;
        for (int i = 0; i < 40 && add_at(&c, node) != QUO_OK; i++)
            cluster_run(&c, SECOND_US / 20);
        assert_int_equal(last_status, QUO_OK);
        cluster_stop(&c);
    }
}

static void start_with_quorums(struct cluster *c, uint8_t rs, uint8_t ws)
{
    cluster_prepare(c, 12);
    for (uint32_t i = 0; i < c->map->namespace_count; i++) {
        c->map->namespaces[i].rs = rs;
        c->map->namespaces[i].ws = ws;
    }
    cluster_open(c);
}

/* Two of three replicas are left, and get the time to become equal. */
static void give_up_leaver(struct cluster *c)
{
    cluster_run(c, SECOND_US);
    assert_int_equal(c->refusals, 0);
    node_close(&c->nodes[LEAVER]);
    moves_publish(c, QUO_ENTRY_GONE);
    moves_tell_all(c);
    link_set(c, 0, 1, true);
    link_set(c, 1, 0, true);
    link_both(c, 0, true);
    link_both(c, 1, true);
    cluster_run(c, 2 * MINUTE_US);
}

static uint32_t count_copies_past_promises(uint8_t rs, uint8_t ws)
{
    struct cluster c;
    start_with_quorums(&c, rs, ws);
    client_acc(&c, 0, MOVED, NS_CAS, "strong", 1, quo_slice_of("v"));
    client_put(&c, 0, MOVED, NS_MIXED, "eventual", 1, quo_slice_of("v"));
    client_prep(&c, 1, MOVED, NS_CAS, "strong", 2);
    client_prep(&c, 1, MOVED, NS_MIXED, "eventual", 2);
    client_prep(&c, 1, MOVED, NS_CAS, "proposed", 2);
    give_up_leaver(&c);
    const uint32_t copies = contents_of(&c.nodes[1]).records;

    /* A proxy's proposal never passes. */
    client_acc(&c, 1, MOVED, NS_CAS, "proposed", 1, quo_slice_of("v"));
    cluster_run(&c, SECOND_US);
    assert_int_equal(contents_of(&c.nodes[1]).records, copies);
    cluster_stop(&c);
    return copies;
}

static bool promises_end_with_either_quorum(void)
{
    return count_copies_past_promises(1, 3) == 2 && count_copies_past_promises(3, 1) == 2;
}

static bool promises_bind_while_a_quorum_is_left(void)
{
    return count_copies_past_promises(2, 2) == 0;
}

TEST(a_copy_waits_for_room_among_displaced_writes_only_while_a_quorum_is_left)
{
    for (uint8_t ws = 2; ws <= 3; ws++) {
        struct cluster c;
        start_with_quorums(&c, 2, ws);
        client_put(&c, 1, MOVED, NS_MIXED, "k", 1, quo_slice_of("old"));
        client_acc(&c, 0, MOVED, NS_MIXED, "k", 2, quo_slice_of("new"));
        c.nodes[1].server->displaced.memory = QUO_DISPLACED_MEMORY_MAX;
        give_up_leaver(&c);
        assert_int_equal(contents_of(&c.nodes[0]).digest == contents_of(&c.nodes[1]).digest,
                         ws == 3);
        cluster_stop(&c);
    }
}

static const struct {
    enum quo_mutant mutant;
    bool (*holds)(void);
} rules[] = {
    {QUO_MUTANT_JOINS_WITH_LEFTOVERS, deleted_keys_stay_away},
    {QUO_MUTANT_FILLED_FROM_ONE, each_of_the_old_ones_is_heard},
    {QUO_MUTANT_FILLED_ACROSS_EPOCHS, equal_under_this_entry},
    {QUO_MUTANT_GATE_LEFT_BEHIND, old_writes_are_refused},
    {QUO_MUTANT_HORIZON_OUTLIVES_EMPTYING, old_promises_are_over},
    {QUO_MUTANT_LOST_TREES_STAY, saved_trees_go_with_their_records},
    {QUO_MUTANT_LEAVERS_HINT_DROPPED, hints_for_leavers_arrive},
    {QUO_MUTANT_KEY_IN_OWN_SLOT_ONLY, a_key_is_found_in_another_slot},
    {QUO_MUTANT_SLOT_NOTED_ALONE, a_noted_key_outlasts_its_replica},
    {QUO_MUTANT_KEYED_BEFORE_EQUAL, who_may_lack_it_does_not_add},
    {QUO_MUTANT_LEAVERS_SLOT_RESENT, a_leavers_slot_does_not_come_late},
    {QUO_MUTANT_PROMISE_OUTLIVES_QUORUM, promises_end_with_either_quorum},
    {QUO_MUTANT_ANY_LOSS_ENDS_PROMISES, promises_bind_while_a_quorum_is_left},
};

TEST(each_schedule_is_right)
{
    for (size_t i = 0; i < QUO_COUNT(rules); i++)
        if (!rules[i].holds())
            fail_msg("the schedule of mutant %u is wrong", (unsigned)rules[i].mutant);
}

TEST(and_wrong_without_its_rule)
{
    for (size_t i = 0; i < QUO_COUNT(rules); i++) {
        quo_mutant_planted = rules[i].mutant;
        const bool holds = rules[i].holds();
        quo_mutant_planted = QUO_MUTANT_NONE;
        if (holds)
            fail_msg("mutant %u survived", (unsigned)rules[i].mutant);
    }
}
