/* Delivers hints: batch by batch, the oldest first, each as the STORE that its target missed, under
 * the partition's entry of now. */
#include "storage-node/background/internal.h"

#define MS UINT64_C(1000)
#define REST_US 50000u /* while the disk is full */

/* The course of a batch */

static void finish(struct quo_server *server, struct quo_hint_lane *lane)
{
    uint64_t now_us = quo_mono_us(server->env);
    enum quo_handoff_end end = lane->range.more ? QUO_HANDOFF_MORE : QUO_HANDOFF_ALL;
    if (lane->stopped)
        end = QUO_HANDOFF_STOPPED;
    quo_handoff_end(lane->target, end, lane->upto, lane->kept, now_us);
    server->store->ops->range_release(server->store, &lane->range);
    *lane = (struct quo_hint_lane){.server = server};
}

/* Whatever is under way is forgotten: an answer that still comes is of no use. */
static void stop(struct quo_server *server, struct quo_hint_lane *lane)
{
    lane->stopped = true;
    for (size_t i = 0; i < QUO_HINT_WINDOW; i++)
        quo_ask_end_question(server, &lane->sent[i].question);
    lane->sent_count = 0;
    lane->lost = lane->reading;
    if (!lane->reading)
        finish(server, lane);
}

static void remove_hint(struct quo_server *server, struct quo_hint_lane *lane, struct quo_slice key,
                        size_t bytes)
{
    /* Without memory it is delivered once more. */
    if (!quo_hints_remove(server, lane->target, key, bytes))
        lane->kept = true;
}

static struct quo_slice user_key_of(struct quo_slice key)
{
    return quo_slice(key.data + QUO_STORAGE_KEY_PREFIX, key.len - QUO_STORAGE_KEY_PREFIX);
}

static void on_answer(struct quo_server *server, struct quo_question *question,
                      const struct quo_peer_answer *answer);

/* Returns the id under which the hint is to be sent, to another node or to this one. */
static uint64_t note_sent(struct quo_server *server, struct quo_hint_lane *lane,
                          const struct quo_range_entry *entry)
{
    struct quo_hint_sent *sent = lane->sent;
    while (sent->question.waits > 0)
        sent++;
    sent->lane = lane;
    sent->key = entry->key;
    sent->bytes = entry->key.len + entry->value_len;
    lane->sent_count++;
    lane->expires_us = quo_mono_us(server->env) + QUO_HINT_TIMEOUT_MS * MS;
    if (QUO_MUTANT(HINT_DROPPED_EARLY))
        remove_hint(server, lane, entry->key, sent->bytes);
    return quo_ask_begin_question(server, &sent->question, QUO_MESH_HINTS, on_answer, UINT64_MAX);
}

/* Returns false when it cannot be sent now. */
static bool send_store(struct quo_server *server, struct quo_hint_lane *lane, uint64_t peer,
                       const struct quo_hint_key *hint, const struct quo_namespace *ns,
                       const struct quo_range_entry *entry)
{
    uint8_t carried[QUO_ENTRY_SIZE_MAX], *body;
    const uint16_t partition = quo_get_u16(hint->key.data);
    const struct quo_msg_store message = {
        .partition = partition,
        .ns = quo_get_u32(hint->key.data + 2),
        .kind = (uint8_t)ns->kind,
        .entry = quo_entry_encode_to_slice(&server->partitions[partition].entry, carried),
        /* The writer's own message, late. It may be on no replica yet, so it is no copy: a gate
         * above it refuses it. */
        .flags = QUO_STORE_SYNC,
        .key = user_key_of(hint->key),
        .record = entry->value,
    };
    const size_t len = quo_msg_store_size(&message);
    if (server->mesh->ops->reserve(server->mesh, peer, len, &body) != QUO_OK)
        return false;
    quo_msg_store_encode(&message, body);
    if (QUO_MUTANT(HINT_RETAGGED))
        quo_record_set_version(body + len - entry->value.len,
                               (struct quo_version){quo_wall_ms(server->env) << 16, 1});
    server->mesh->ops->seal(server->mesh, peer, QUO_MESSAGE_STORE, note_sent(server, lane, entry));
    quo_pace_spend_bytes(&server->background->exchanges->pace, QUO_FRAME_HEADER + len);
    return true;
}

static void drop(struct quo_server *server, struct quo_hint_lane *lane,
                 const struct quo_range_entry *entry, uint64_t *counter)
{
    ++*counter;
    remove_hint(server, lane, entry->key, entry->key.len + entry->value_len);
}

static bool is_holder(const struct quo_entry *entry, uint64_t replica,
                      const struct quo_namespace *ns)
{
    return quo_entry_is_voter(entry, replica) &&
           quo_entry_has_replica_in_first_n(entry, replica, quo_entry_count_holders(entry, ns));
}

/* What was kept for one that has left goes to a replica of now, ourselves if need be: what only the
 * hint has would be lost with it. Each next hint goes to another one. Returns its replica id; 0:
 * none can be reached. */
static uint64_t find_heir(const struct quo_server *server, const struct quo_hint_key *hint,
                          const struct quo_namespace *ns)
{
    const struct quo_entry *entry = &server->partitions[quo_get_u16(hint->key.data)].entry;
    uint64_t members[QUO_ENTRY_MEMBERS_MAX], up_us;
    const uint8_t count = quo_entry_list_all_replicas(entry, members);
    for (uint8_t i = 0; i < count; i++) {
        const uint64_t replica = members[(hint->version.hlc + i) % count];
        if (is_holder(entry, replica, ns) &&
            (replica == server->replica || quo_exchanges_is_up(server, replica, &up_us)))
            return replica;
    }
    return 0;
}

/* Returns false when it cannot be sent now. */
static bool hand_on(struct quo_server *server, struct quo_hint_lane *lane,
                    const struct quo_range_entry *entry, const struct quo_hint_key *hint,
                    const struct quo_namespace *ns)
{
    const uint64_t heir = find_heir(server, hint, ns);
    if (heir == 0)
        return false;
    if (heir != server->replica)
        return send_store(server, lane, (uint64_t)quo_exchanges_peer(server, heir), hint, ns,
                          entry);
    /* As the STORE of its writer. The answer may come before the return. */
    struct quo_data_request request =
        quo_write_own(server, note_sent(server, lane, entry), QUO_OP_STORE,
                      &server->partitions[quo_get_u16(hint->key.data)].entry, hint->key);
    request.version = hint->version;
    request.record = entry->value;
    quo_write_start(server, &request, 0);
    return true;
}

/* What becomes of a hint. Returns false when the batch must stop before it. */
static bool go_through(struct quo_server *server, struct quo_hint_lane *lane,
                       const struct quo_range_entry *entry)
{
    struct quo_hint_key hint;
    if (quo_hint_key_decode(entry->key, &hint) != QUO_OK)
        return true;
    uint16_t number = quo_get_u16(hint.key.data);
    const struct quo_partition *partition =
        number < server->partition_count ? &server->partitions[number] : NULL;
    const struct quo_namespace *ns = quo_request_namespace(server, quo_get_u32(hint.key.data + 2));
    if (quo_handoff_is_expired(&server->background->hints->handoff, hint.version,
                               quo_wall_ms(server->env))) {
        drop(server, lane, entry, &lane->target->expired);
    } else if (partition == NULL || ns == NULL ||
               quo_keyed_has_counter_slot_owner_left(&partition->entry, hint.key)) {
        /* Hints of deferred additions, whose keys name no replica, end here too [Q8]. */
        drop(server, lane, entry, &lane->target->useless);
    } else if (partition->adopting != NULL) {
        lane->kept = true;
    } else if (!is_holder(&partition->entry, lane->target->replica, ns)) {
        if (QUO_MUTANT(LEAVERS_HINT_DROPPED))
            drop(server, lane, entry, &lane->target->useless);
        else if (!hand_on(server, lane, entry, &hint, ns))
            return false;
    } else if (!lane->target->up) {
        return false;
    } else {
        uint64_t peer = (uint64_t)(lane->target - server->background->hints->handoff.targets);
        if (!send_store(server, lane, peer, &hint, ns, entry))
            return false;
    }
    lane->upto = hint.version;
    return true;
}

/* Whether hints may be sent now: mending may go on, and the disk is not full. */
static bool may_work(struct quo_server *server)
{
    struct quo_hints *hints = server->background->hints;
    uint64_t now_us = quo_mono_us(server->env);
    if (now_us < hints->rest_us)
        return false;
    if (!quo_exchanges_may_work(server)) {
        hints->rest_us = server->background->exchanges->rest_us;
        return false;
    }
    /* On a full disk the deletions try whether there is room again, as writes do. */
    if (server->pause != QUO_OK && now_us < server->probe_at_us) {
        hints->rest_us = now_us + REST_US;
        return false;
    }
    return true;
}

static void go_on(struct quo_server *server, struct quo_hint_lane *lane)
{
    struct quo_range_entry entry;
    size_t at = lane->at;
    while (lane->sent_count < QUO_HINT_WINDOW && may_work(server) &&
           quo_range_next(&lane->range, &at, &entry)) {
        if (!go_through(server, lane, &entry)) {
            lane->stopped = true;
            lane->at = lane->range.len;
            break;
        }
        lane->at = at;
    }
    if (lane->sent_count == 0 && lane->at == lane->range.len)
        finish(server, lane);
}

/* Batches */

static void read_batch(struct quo_load *load)
{
    struct quo_hint_lane *lane = load->context;
    struct quo_server *server = lane->server;
    struct quo_range_entry first;
    size_t at = 0;
    struct quo_hint_key hint;
    lane->reading = false;
    if (lane->lost || load->status != QUO_OK) {
        lane->stopped = true;
        finish(server, lane);
        return;
    }
    bool found = quo_range_next(&lane->range, &at, &first);
    if (lane->whole && found && quo_hint_key_decode(first.key, &hint) == QUO_OK)
        quo_handoff_oldest(lane->target, hint.version);
    if (lane->whole && !found && lane->target->kept == lane->kept_before)
        quo_handoff_none(lane->target);
    go_on(server, lane);
}

static void start(struct quo_server *server, struct quo_hint_lane *lane,
                  struct quo_handoff_target *target)
{
    static const struct quo_version last = {UINT64_MAX, UINT64_MAX - 1};
    *lane = (struct quo_hint_lane){
        .server = server,
        .target = target,
        .reading = true,
        /* Nothing of it may be on its way to disk, if the counts are to follow it. */
        .whole = quo_version_is_none(target->cursor) && server->background->hints->arriving == 0,
        .kept_before = target->kept,
        .upto = target->cursor,
    };
    quo_hint_key_after(target->replica, target->cursor, lane->lo);
    quo_hint_key_after(target->replica, last, lane->hi);
    lane->range = (struct quo_range){
        .load = {.family = QUO_FAMILY_HINTS, .done = read_batch, .context = lane},
        .lo = quo_slice(lane->lo, sizeof lane->lo),
        .hi = quo_slice(lane->hi, sizeof lane->hi),
        .count_max = QUO_HINT_BATCH_MAX,
        .bytes_max = QUO_HINT_BATCH_BYTES,
        .value_max = QUO_RECORD_MAX,
    };
    server->store->ops->range(server->store, &lane->range);
}

/* Answers */

static void take_answer(struct quo_server *server, struct quo_hint_lane *lane,
                        const struct quo_hint_sent *answered, enum quo_status status)
{
    struct quo_handoff *handoff = &server->background->hints->handoff;
    lane->sent_count--;
    switch (quo_hint_fate(status)) {
    case QUO_HINT_DELIVERED:
        quo_handoff_count_delivered(handoff, lane->target, quo_mono_us(server->env));
        remove_hint(server, lane, answered->key, answered->bytes);
        break;
    case QUO_HINT_USELESS:
        lane->target->useless++;
        remove_hint(server, lane, answered->key, answered->bytes);
        break;
    case QUO_HINT_KEPT:
        lane->kept = true;
        break;
    case QUO_HINT_STOPPED:
        lane->stopped = true;
        lane->at = lane->range.len;
        break;
    }
}

/* This node may answer while go_on() still hands the hint over to it, and that goes on by itself.
 */
static void on_answer(struct quo_server *server, struct quo_question *question,
                      const struct quo_peer_answer *answer)
{
    const struct quo_hint_sent *sent = QUO_CONTAINER_OF(question, struct quo_hint_sent, question);
    struct quo_hint_lane *lane = sent->lane;
    const struct quo_msg_reply *reply = answer->reply;
    const bool is_of_peer = answer->body.len > 0;
    if (is_of_peer && reply != NULL && reply->status == QUO_WRONG_EPOCH)
        quo_ask_adopt_map_entry_if_newer(server, quo_get_u16(sent->key.data + QUO_HINT_KEY_PREFIX),
                                         reply->entry);
    take_answer(server, lane, sent,
                reply != NULL ? (enum quo_status)reply->status : QUO_UNAVAILABLE);
    if (is_of_peer)
        go_on(server, lane);
}

void quo_hints_on_up(struct quo_server *server, uint32_t peer)
{
    quo_handoff_up(&server->background->hints->handoff.targets[peer], quo_mono_us(server->env));
}

void quo_hints_on_down(struct quo_server *server, uint32_t peer)
{
    struct quo_handoff_target *target = &server->background->hints->handoff.targets[peer];
    quo_handoff_down(target);
    server->background->hints->moved = true;
    for (size_t i = 0; i < QUO_HINT_LANES; i++)
        if (server->background->hints->lanes[i].target == target)
            stop(server, &server->background->hints->lanes[i]);
}

/* Time */

static bool is_resting(const struct quo_server *server)
{
    return quo_tasks_must_stop(server) || !server->background->hints->counted;
}

static void start_what_is_due(struct quo_server *server)
{
    struct quo_hints *hints = server->background->hints;
    for (size_t i = 0; i < QUO_HINT_LANES; i++) {
        if (hints->lanes[i].target != NULL)
            continue;
        struct quo_handoff_target *target =
            may_work(server) ? quo_handoff_next(&hints->handoff, quo_mono_us(server->env),
                                                quo_wall_ms(server->env))
                             : NULL;
        if (target == NULL)
            return;
        start(server, &hints->lanes[i], target);
    }
}

void quo_hints_deliver(struct quo_server *server)
{
    uint64_t now_us = quo_mono_us(server->env);
    for (size_t i = 0; i < QUO_HINT_LANES; i++) {
        struct quo_hint_lane *lane = &server->background->hints->lanes[i];
        if (lane->target == NULL || lane->lost)
            continue;
        if (is_resting(server) || (lane->sent_count > 0 && now_us >= lane->expires_us))
            stop(server, lane);
        else if (!lane->reading)
            go_on(server, lane);
    }
    if (!is_resting(server))
        start_what_is_due(server);
}

uint64_t quo_hints_delivery_deadline(const struct quo_server *server)
{
    const struct quo_hints *hints = server->background->hints;
    uint64_t deadline = UINT64_MAX;
    bool has_free = false;
    for (size_t i = 0; i < QUO_HINT_LANES; i++) {
        const struct quo_hint_lane *lane = &hints->lanes[i];
        has_free = has_free || lane->target == NULL;
        if (lane->target == NULL || lane->reading)
            continue;
        if (lane->sent_count > 0)
            deadline = QUO_MIN(deadline, lane->expires_us);
        if (lane->sent_count < QUO_HINT_WINDOW && lane->at < lane->range.len)
            deadline = QUO_MIN(deadline, hints->rest_us);
    }
    if (!has_free)
        return deadline;
    uint64_t due_us =
        quo_handoff_deadline(&hints->handoff, quo_mono_us(server->env), quo_wall_ms(server->env));
    return QUO_MIN(deadline, due_us == UINT64_MAX ? due_us : QUO_MAX(due_us, hints->rest_us));
}
