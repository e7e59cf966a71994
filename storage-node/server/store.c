/* STORE: keeps a blind record if nothing newer is there. */
#include "api/rpc/deferred.h"
#include "storage-node/server/internal.h"

#define STORE_FLAGS (unsigned)(QUO_STORE_SYNC | QUO_STORE_WRITEBACK)

/* What is noted leaves the ring of its key. A proxy that knows no notes could then not tell any
 * more whether an Idempotency-Key was used, nor could others while a node that knows none makes up
 * the quorum. So as long as there is one nothing more is noted; notes that there are already are
 * copied all the same. */
static bool is_unwanted_note(const struct quo_server *server,
                             const struct quo_data_request *request)
{
    return quo_collection_of(request->ns_id) == QUO_COLLECTION_NOTES && !request->copy &&
           quo_server_oldest_peer(server) < QUO_PROTOCOL_NOTES;
}

uint32_t quo_counter_record_protocol(uint32_t id, struct quo_slice key, uint8_t flags)
{
    if (quo_collection_of(id) != QUO_COLLECTION_COUNTER || (flags & QUO_RECORD_TOMBSTONE) != 0)
        return QUO_PROTOCOL_VERSION;
    if (quo_deferred_add_type_of_key(id, key) != QUO_DEFERRED_NONE)
        return QUO_PROTOCOL_DEFERRED;
    const bool is_mark = key.len == 2 + quo_collection_name(key).len + QUO_MARK_KEY_SUFFIX;
    return is_mark ? QUO_PROTOCOL_DELETIONS : QUO_PROTOCOL_VERSION;
}

/* Whether an older proxy would misread the record: a deferred addition, the mark of a slot, or a
 * restored entry with an operation, whose key has another version (api/protocol/collections.md). */
static bool is_too_new(const struct quo_server *server, const struct quo_msg_store *message,
                       const struct quo_record *record)
{
    const uint8_t collection = quo_collection_of(message->ns);
    if (collection == QUO_COLLECTION_NONE || (message->flags & QUO_STORE_WRITEBACK) != 0 ||
        (record->flags & QUO_RECORD_TOMBSTONE) != 0)
        return false;
    const size_t at = 2 + quo_collection_name(message->key).len;
    const bool is_restored =
        collection == QUO_COLLECTION_TIMELINE &&
        message->key.len == at + 1 + QUO_VERSION_SIZE + sizeof(struct quo_opid) &&
        ~quo_get_u64(message->key.data + at + 1) != record->version.hlc;
    return quo_server_oldest_peer(server) <
           (is_restored ? QUO_PROTOCOL_DELETIONS
                        : quo_counter_record_protocol(message->ns, message->key, record->flags));
}

/* Returns false if it has refused a new deferred addition. */
static bool admit_deferred(struct quo_server *server, struct quo_data_request *request,
                           struct quo_slice key, const struct quo_record *record)
{
    bool is_allowed = false;
    if (quo_deferred_add_type_of_key(request->ns_id, key) != QUO_DEFERRED_ADDITION ||
        request->copy || (record->flags & QUO_RECORD_TOMBSTONE) != 0)
        return true;
    if (!quo_request_admit(server, request))
        return false;
    QUO_TASKS_CALL(server, allow_deferring, server, request, &is_allowed);
    if (!is_allowed)
        quo_reply_refusal(server, request, QUO_BUSY);
    return is_allowed;
}

void quo_handle_store(struct quo_server *server, uint64_t peer, uint64_t id, struct quo_slice body)
{
    quo_count(&server->stats.stores, 1);
    struct quo_msg_store message;
    struct quo_record record;
    if (quo_msg_store_decode(body, &message) != QUO_OK || (message.flags & ~STORE_FLAGS) != 0 ||
        quo_record_decode(message.record, &record) != QUO_OK || !quo_replica_is_blind(&record)) {
        quo_reply_status(server, peer, id, QUO_MALFORMED);
        return;
    }
    struct quo_data_request request = {
        .peer = peer,
        .id = id,
        .op = QUO_OP_STORE,
        .partition = message.partition,
        .kind = message.kind,
        .ns_id = message.ns,
        .sync = (message.flags & QUO_STORE_SYNC) != 0,
        .copy = (message.flags & QUO_STORE_WRITEBACK) != 0,
        .version = record.version,
        .record = message.record,
    };
    if (is_unwanted_note(server, &request) || is_too_new(server, &message, &record)) {
        quo_reply_status(server, peer, id, QUO_BAD_KIND);
        return;
    }
    uint8_t key[QUO_STORAGE_KEY_MAX];
    if (quo_request_init(server, &request, message.entry, message.key, key) != QUO_OK)
        quo_reply_status(server, peer, id, QUO_MALFORMED);
    else if (admit_deferred(server, &request, message.key, &record))
        quo_write_start(server, &request, record.value.len);
}
