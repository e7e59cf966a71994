#include "storage-node/server/snapshots.h"

#include <stdlib.h>

#include "api/shared/base/list.h"
#include "quorate/ring.h"
#include "storage-node/server/internal.h"

#define MS UINT64_C(1000)
#define UNKEPT_MS 5000u /* how long a new snapshot waits for its read set */
#define CHECK_EVERY_MS 1000u
#define NOT_SHOWN UINT8_MAX

static void send_answer(struct quo_server *server, uint64_t peer, uint64_t id,
                        enum quo_status status, struct quo_slice bytes)
{
    (void)quo_send_snapshots(
        server->transport, peer, id,
        &(struct quo_msg_snapshots){.status = (uint8_t)status, .bytes = bytes});
}

static struct quo_snapshot *find_snapshot(const struct quo_server *server, struct quo_version id)
{
    struct quo_snapshot *at = server->snapshots.first;

    while (at != NULL && !quo_version_equal(at->id, id))
        at = at->next;
    return at;
}

static bool is_pausing_commits(const struct quo_snapshot *snapshot)
{
    return snapshot->state <= QUO_SNAPSHOT_PAUSED &&
           !(QUO_MUTANT(SNAPSHOT_OF_RESUMED) && snapshot->peer == 0);
}

static uint64_t measure_disk_room(const struct quo_server *server)
{
    struct quo_store_space space = {.room = 0};

    if (server->store->ops->space != NULL)
        (void)server->store->ops->space(server->store, &space);
    return space.room;
}

/* ---- ending ---- */

/* When a pause ends, the gathered writes are committed at once, so that back-to-back pauses cannot
 * starve them. */
static void update_commit_pause(struct quo_server *server)
{
    const bool was_paused = server->snapshots.is_paused;
    uint64_t kept = 0;

    server->snapshots.is_paused = false;
    for (const struct quo_snapshot *at = server->snapshots.first; at != NULL; at = at->next) {
        server->snapshots.is_paused |= is_pausing_commits(at) && !QUO_MUTANT(SNAPSHOT_UNPAUSED);
        kept += at->state == QUO_SNAPSHOT_KEPT;
    }
    atomic_store_explicit(&server->stats.snapshots, kept, memory_order_relaxed);
    if (was_paused)
        quo_group_commit(server);
}

static void free_if_ended_and_unused(struct quo_server *server, struct quo_snapshot *snapshot)
{
    if (snapshot->state != QUO_SNAPSHOT_ENDED || snapshot->readers > 0)
        return;
    if (snapshot->of != NULL)
        server->store->ops->snapshot_free(server->store, snapshot->of);
    free(snapshot->accepted);
    free(snapshot->least_n);
    free(snapshot);
}

static void end_snapshot(struct quo_server *server, struct quo_snapshot *snapshot)
{
    QUO_CHAIN_REMOVE(server->snapshots.first, snapshot);
    snapshot->state = QUO_SNAPSHOT_ENDED;
    free_if_ended_and_unused(server, snapshot);
}

void quo_snapshots_end_pauses_of_peer(struct quo_server *server, uint64_t peer)
{
    for (struct quo_snapshot *at = server->snapshots.first; at != NULL; at = at->next)
        if (is_pausing_commits(at) && at->peer == peer)
            at->ends_us = 0;
}

void quo_snapshots_free(struct quo_server *server)
{
    while (server->snapshots.first != NULL)
        end_snapshot(server, server->snapshots.first);
}

/* ---- the steps ---- */

/* Pauses commits [I1]. A second snapshot shares the running pause and does not extend it. */
static enum quo_status pause_commits(struct quo_server *server, uint64_t peer, uint64_t id,
                                     struct quo_version name)
{
    uint64_t ends_us = quo_mono_us(server->env) + QUO_SNAPSHOT_PAUSE_MS * MS;
    const uint64_t owner = name.node >> QUO_SNAPSHOT_OWNER_SHIFT;
    uint32_t count = 0, owned = 0;

    for (const struct quo_snapshot *at = server->snapshots.first; at != NULL; at = at->next) {
        ends_us = is_pausing_commits(at) ? QUO_MIN(ends_us, at->ends_us) : ends_us;
        count++;
        owned += owner != 0 && at->id.node >> QUO_SNAPSHOT_OWNER_SHIFT == owner;
    }
    if (count >= QUO_SNAPSHOTS_MAX || owned >= QUO_SNAPSHOTS_OF_OWNER_MAX)
        return QUO_TOO_LARGE;
    const bool may_pause =
        server->serving && !server->draining && find_snapshot(server, name) == NULL;
    struct quo_snapshot *snapshot = may_pause ? malloc(sizeof *snapshot) : NULL;
    struct quo_accepted *accepted =
        snapshot != NULL ? malloc(QUO_SNAPSHOT_ACCEPTED_MAX * sizeof *accepted) : NULL;
    if (accepted == NULL) {
        free(snapshot);
        return QUO_BUSY;
    }
    *snapshot = (struct quo_snapshot){
        .accepted = accepted,
        .next = server->snapshots.first,
        .id = name,
        .state = QUO_SNAPSHOT_AWAITS_COMMIT,
        .peer = peer,
        .request = id,
        .ends_us = ends_us,
    };
    server->snapshots.first = snapshot;
    return QUO_OK;
}

/* This node counts itself in each partition where it could answer a strong read from its disk. */
static size_t encode_own_read_set(const struct quo_server *server, uint64_t peer, uint8_t *out)
{
    size_t len = 0;

    for (uint32_t i = 0; i < server->partition_count; i++) {
        const struct quo_data_request query = {
            .peer = peer, .op = QUO_OP_QUERY, .partition = (uint16_t)i};
        struct quo_read_set_row row = {.entry = server->partitions[i].entry};

        if (server->partitions[i].adopting == NULL &&
            quo_partition_may_answer_request(server, &query) &&
            (!quo_holes_has_any_in_partition(server, i) || QUO_MUTANT(LOST_IS_ABSENT)))
            row.counted = quo_read_set_replica_bit(&row.entry, server->replica);
        len += quo_read_set_row_encode(&row, out + len);
    }
    return len;
}

/* Nothing was committed since PAUSE was answered, so the store is still as it was then [I2]. */
static void take_snapshot(struct quo_server *server, uint64_t peer, uint64_t id,
                          struct quo_snapshot *snapshot)
{
    uint8_t *read_set = malloc((size_t)server->partition_count * QUO_READ_SET_ROW_MAX);

    snapshot->of = read_set != NULL ? server->store->ops->snapshot_new(server->store) : NULL;
    if (snapshot->of == NULL) {
        end_snapshot(server, snapshot);
        send_answer(server, peer, id, QUO_BUSY, quo_slice(NULL, 0));
    } else {
        snapshot->state = QUO_SNAPSHOT_TAKEN;
        snapshot->namespace_count = server->namespace_count;
        snapshot->last_line = server->last_line;
        snapshot->taken_us = quo_mono_us(server->env);
        snapshot->ends_us = snapshot->taken_us + UNKEPT_MS * MS;
        update_commit_pause(server);
        snapshot->room = measure_disk_room(server);
        send_answer(server, peer, id, QUO_OK,
                    quo_slice(read_set, encode_own_read_set(server, peer, read_set)));
    }
    free(read_set);
}

static void extend_snapshot_expiry(const struct quo_server *server, struct quo_snapshot *snapshot)
{
    snapshot->ends_us = QUO_MIN(quo_mono_us(server->env) + QUO_SNAPSHOT_IDLE_MS * MS,
                                snapshot->taken_us + QUO_SNAPSHOT_LIFE_MS * MS);
}

static enum quo_status keep_snapshot_with_read_set(struct quo_server *server,
                                                   struct quo_snapshot *snapshot,
                                                   struct quo_slice read_set)
{
    uint8_t *least_n = malloc(server->partition_count + read_set.len);
    struct quo_read_set_row row;
    size_t at = 0;

    if (least_n == NULL)
        return QUO_BUSY;
    for (uint32_t i = 0; i < server->partition_count; i++) {
        if (!quo_read_set_row_decode_next(read_set, &at, &row)) {
            free(least_n);
            return QUO_MALFORMED;
        }
        least_n[i] = NOT_SHOWN;
        for (uint8_t n = QUO_REPLICAS_MAX;
             n > 0 && quo_read_set_has_replica(&row, server->replica, n); n--)
            least_n[i] = n;
    }
    snapshot->state = QUO_SNAPSHOT_KEPT;
    snapshot->least_n = least_n;
    snapshot->read_set = memcpy(least_n + server->partition_count, read_set.data, read_set.len);
    snapshot->read_set_len = read_set.len;
    extend_snapshot_expiry(server, snapshot);
    return QUO_OK;
}

static void send_snapshot_list(struct quo_server *server, uint64_t peer, uint64_t id)
{
    const uint64_t now_us = quo_mono_us(server->env);
    uint8_t items[QUO_SNAPSHOTS_MAX * QUO_SNAPSHOT_ITEM_SIZE];
    size_t len = 0;

    for (const struct quo_snapshot *at = server->snapshots.first; at != NULL; at = at->next) {
        if (at->state != QUO_SNAPSHOT_KEPT || at->ends_us <= now_us)
            continue;
        quo_version_encode(at->id, items + len);
        quo_put_u32(items + len + QUO_VERSION_SIZE, (uint32_t)((at->ends_us - now_us) / MS));
        len += QUO_SNAPSHOT_ITEM_SIZE;
    }
    send_answer(server, peer, id, QUO_OK, quo_slice(items, len));
}

struct quo_accepted quo_accepted_from_record(struct quo_slice bytes)
{
    struct quo_record record;

    QUO_REQUIRE(quo_record_decode(bytes, &record) == QUO_OK);
    for (size_t i = quo_ring_count(record.ring); i-- > 0;) {
        const struct quo_version at = quo_ring_at(record.ring, i).at;

        if (at.hlc != record.version.hlc)
            return (struct quo_accepted){record.version, at};
    }
    return (struct quo_accepted){.version = record.version};
}

void quo_snapshots_note_accepted(struct quo_server *server, const struct quo_accepted *accepted)
{
    for (struct quo_snapshot *at = server->snapshots.first; at != NULL; at = at->next) {
        if (at->accepted_count < QUO_SNAPSHOT_ACCEPTED_MAX)
            at->accepted[at->accepted_count++] = *accepted;
    }
}

static bool is_asked_for(const struct quo_accepted *accepted, const struct quo_version *asked,
                         size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (quo_version_equal(i == 0 ? accepted->follows : accepted->version, asked[i]))
            return true;
    }
    return QUO_MUTANT(SNAPSHOT_ACCEPTED_ALL);
}

/* Writes the reply to QUO_SNAPSHOT_ACCEPTED, and returns its length. */
static size_t find_accepted(const struct quo_snapshot *snapshot, struct quo_slice question,
                            uint8_t out[QUO_SNAPSHOT_VERSIONS_MAX * QUO_VERSION_SIZE])
{
    struct quo_version asked[1 + QUO_SNAPSHOT_VERSIONS_MAX];
    const size_t count = QUO_MIN(question.len / QUO_VERSION_SIZE, QUO_COUNT(asked));
    size_t found = 0;

    for (size_t i = 0; i < count; i++)
        asked[i] = quo_version_decode(question.data + i * QUO_VERSION_SIZE);
    for (uint32_t i = 0; i < snapshot->accepted_count && found < QUO_SNAPSHOT_VERSIONS_MAX; i++) {
        if (is_asked_for(&snapshot->accepted[i], asked, count))
            quo_version_encode(snapshot->accepted[i].version, out + found++ * QUO_VERSION_SIZE);
    }
    return found * QUO_VERSION_SIZE;
}

static void dispatch_snapshot_command(struct quo_server *server, uint64_t peer, uint64_t id,
                                      const struct quo_msg_snapshot *message)
{
    struct quo_snapshot *snapshot = find_snapshot(server, message->snapshot);
    const enum quo_snapshot_state state = snapshot != NULL ? snapshot->state : QUO_SNAPSHOT_ENDED;
    const uint8_t step = message->step;
    struct quo_slice bytes = quo_slice(NULL, 0);
    enum quo_status status = QUO_OK;
    uint8_t versions[QUO_SNAPSHOT_VERSIONS_MAX * QUO_VERSION_SIZE];

    if (step == QUO_SNAPSHOT_PAUSE) {
        status = pause_commits(server, peer, id, message->snapshot);
        if (status == QUO_OK)
            return;
    } else if (step == QUO_SNAPSHOT_RESUME && state == QUO_SNAPSHOT_PAUSED) {
        take_snapshot(server, peer, id, snapshot);
        return;
    } else if (step == QUO_SNAPSHOT_KEEP && state == QUO_SNAPSHOT_TAKEN) {
        status = keep_snapshot_with_read_set(server, snapshot, message->read_set);
    } else if ((step == QUO_SNAPSHOT_OPEN || step == QUO_SNAPSHOT_RENEW) &&
               state == QUO_SNAPSHOT_KEPT) {
        extend_snapshot_expiry(server, snapshot);
        bytes =
            quo_slice(snapshot->read_set, step == QUO_SNAPSHOT_OPEN ? snapshot->read_set_len : 0);
    } else if (step == QUO_SNAPSHOT_ACCEPTED && state == QUO_SNAPSHOT_KEPT) {
        bytes = quo_slice(versions, find_accepted(snapshot, message->read_set, versions));
    } else if (step == QUO_SNAPSHOT_END && snapshot != NULL) {
        end_snapshot(server, snapshot);
    } else {
        status = QUO_GONE;
    }
    send_answer(server, peer, id, status, bytes);
}

/* ---- time, room and damage ---- */

/* Ends snapshots on timeout or low disk space [I7], and on new damage [I8]: repairing the store
 * releases its snapshots, and they may already have lacked the damaged data. */
static void end_expired_snapshots(struct quo_server *server)
{
    struct quo_snapshots *all = &server->snapshots;
    const uint64_t now_us = quo_mono_us(server->env);
    const uint64_t holes = atomic_load_explicit(&server->stats.holes, memory_order_relaxed);
    uint64_t room = UINT64_MAX;

    if (now_us >= all->check_us) {
        all->check_us = now_us + CHECK_EVERY_MS * MS;
        room = measure_disk_room(server);
    }
    for (struct quo_snapshot *at = all->first, *next; at != NULL; at = next) {
        const bool is_harmful =
            room < at->room / 2 || (holes != all->holes && !is_pausing_commits(at));
        next = at->next;
        if (now_us < at->ends_us && !is_harmful)
            continue;
        if (QUO_MUTANT(SNAPSHOT_OF_RESUMED) && at->state == QUO_SNAPSHOT_PAUSED && at->peer != 0) {
            at->peer = 0;
            at->ends_us = now_us + UNKEPT_MS * MS;
            continue;
        }
        quo_count(&server->stats.snapshots_dropped, at->state == QUO_SNAPSHOT_KEPT);
        end_snapshot(server, at);
    }
    all->holes = holes;
}

void quo_snapshots_end_turn(struct quo_server *server)
{
    if (server->snapshots.first == NULL)
        return;
    end_expired_snapshots(server);
    for (struct quo_snapshot *at = server->snapshots.first; at != NULL; at = at->next) {
        if (at->state != QUO_SNAPSHOT_AWAITS_COMMIT || server->committing)
            continue;
        at->state = QUO_SNAPSHOT_PAUSED;
        send_answer(server, at->peer, at->request, QUO_OK, quo_slice(NULL, 0));
    }
    update_commit_pause(server);
}

uint64_t quo_snapshots_deadline(const struct quo_server *server)
{
    uint64_t deadline = UINT64_MAX;

    for (const struct quo_snapshot *at = server->snapshots.first; at != NULL; at = at->next)
        deadline = QUO_MIN(deadline, QUO_MIN(at->ends_us, server->snapshots.check_us));
    return deadline;
}

void quo_handle_snapshot(struct quo_server *server, uint64_t peer, uint64_t id,
                         struct quo_slice body)
{
    struct quo_msg_snapshot message;

    if (quo_msg_snapshot_decode(body, &message) != QUO_OK) {
        send_answer(server, peer, id, QUO_MALFORMED, quo_slice(NULL, 0));
        return;
    }
    end_expired_snapshots(server);
    if (message.step == QUO_SNAPSHOT_LIST)
        send_snapshot_list(server, peer, id);
    else
        dispatch_snapshot_command(server, peer, id, &message);
    update_commit_pause(server);
}

/* ---- reading ---- */

struct quo_snapshot *quo_snapshot_acquire(struct quo_server *server, struct quo_version id)
{
    struct quo_snapshot *snapshot = find_snapshot(server, id);

    if (snapshot == NULL || snapshot->state != QUO_SNAPSHOT_KEPT)
        return NULL;
    extend_snapshot_expiry(server, snapshot);
    snapshot->readers++;
    return snapshot;
}

/* A node only ever appends to its namespaces, so those of the snapshot are the first ones. */
bool quo_snapshot_has_namespace(const struct quo_server *server,
                                const struct quo_snapshot *snapshot, const struct quo_namespace *ns)
{
    for (uint32_t i = snapshot->namespace_count; i < server->namespace_count; i++) {
        if (server->namespaces_known[i].id == ns->id)
            return false;
    }
    return true;
}

void quo_snapshot_release(struct quo_server *server, struct quo_snapshot *snapshot)
{
    if (snapshot == NULL)
        return;
    snapshot->readers--;
    free_if_ended_and_unused(server, snapshot);
}

void quo_handle_snapshot_range_read(struct quo_server *server, uint64_t peer, uint64_t id,
                                    struct quo_slice body)
{
    struct quo_msg_as_of message;

    if (quo_msg_as_of_decode(body, &message) != QUO_OK || quo_version_is_none(message.snapshot))
        quo_reply_status(server, peer, id, QUO_MALFORMED);
    else if (message.type == QUO_MESSAGE_LIST || message.type == QUO_MESSAGE_NAMES)
        quo_list_handle_now_or_snapshot(server, peer, id, &message);
    else
        quo_scan_handle_request(server, peer, id, &message);
}
