/* What STORE, PREP, ACC and SLOT have in common: their limits, and the way to what is held for
 * their key. */
#include <stdlib.h>

#include "quorate/collection.h"
#include "quorate/own_namespace.h"
#include "storage-node/server/internal.h"

/* Memory of one write besides its key and record. */
#define WRITE_OVERHEAD (sizeof(struct quo_unsynced) + sizeof(struct quo_waiter) + QUO_VERSION_SIZE)

static void apply_unsynced(struct quo_server *server, const struct quo_data_request *request,
                           struct quo_overlay_entry *entry)
{
    struct quo_unsynced *older = QUO_CONTAINER_OF(entry, struct quo_unsynced, entry);
    quo_apply(server, request, &(struct quo_held){.view = &older->view, .older = older});
}

static void apply_found(struct quo_server *server, const struct quo_data_request *request,
                        struct quo_found *found)
{
    quo_apply(server, request, &(struct quo_held){.view = &found->view, .found = found});
}

static void run(struct quo_server *server, const struct quo_data_request *request);

/* A write that has waited for a load must not try a disk that was found full meanwhile. Its commit
 * would admit further writes, and so the node would never pause. */
static bool is_pausing(const struct quo_server *server)
{
    return server->pause != QUO_OK && !server->committing &&
           quo_mono_us(server->env) < server->probe_at_us;
}

/* Writes of a key are judged in the order they came: what the first one changed is in the overlay
 * when the second is judged, and so is a new load, if the first had to start again. What was true
 * when they came may not be: the epoch may have moved on, the storage may have failed. */
static void apply_waiting(struct quo_server *server, struct quo_data_request *request,
                          enum quo_status status, struct quo_found *found)
{
    if (!quo_request_admit(server, request))
        return;
    struct quo_overlay_entry *entry = quo_overlay_find(&server->overlay, request->key);
    if (server->failed)
        quo_reply_refusal(server, request, QUO_READ_ONLY);
    else if (status != QUO_OK)
        quo_reply_refusal(server, request, status);
    else if (is_pausing(server))
        quo_reply_refusal(server, request, server->pause);
    else if (entry != NULL)
        run(server, request);
    else
        apply_found(server, request, found);
}

/* Whose answer shows the record takes it along; those behind him read anew. */
static void loaded(struct quo_reading *reading, enum quo_status status, struct quo_found *found)
{
    struct quo_server *server = reading->server;
    quo_overlay_remove(&server->overlay, &reading->entry);
    while (reading->waiting != NULL) {
        struct quo_parked *waiting = reading->waiting;
        reading->waiting = waiting->next;
        if (status == QUO_OK && found->taken)
            quo_write_resume(server, &waiting->request);
        else
            apply_waiting(server, &waiting->request, status, found);
        server->memory -= waiting->memory;
        free(waiting);
    }
    if (status == QUO_OK)
        quo_found_release(server, found);
    quo_reading_recycle(reading);
}

/* Returns false when out of memory. */
static bool wait_for(struct quo_reading *reading, const struct quo_data_request *request)
{
    struct quo_parked *waiting = quo_request_park(request);
    if (waiting == NULL)
        return false;
    *reading->waiting_end = waiting;
    reading->waiting_end = &waiting->next;
    reading->server->memory += waiting->memory;
    QUO_PROBE(STORE_WAITED_FOR_LOAD);
    return true;
}

static enum quo_status start_load(struct quo_server *server, const struct quo_data_request *request,
                                  bool promises)
{
    struct quo_reading *reading = quo_reading_new(server, request->key, promises);
    if (reading == NULL)
        return QUO_BUSY;
    if (!wait_for(reading, request)) {
        quo_reading_recycle(reading);
        return QUO_BUSY;
    }
    reading->entry = (struct quo_overlay_entry){
        .key = quo_slice(reading->key, reading->key_len),
        .state = QUO_OVERLAY_LOADING,
    };
    quo_overlay_insert(&server->overlay, &reading->entry);
    reading->done = loaded;
    quo_reading_start(reading);
    return QUO_OK;
}

static void run(struct quo_server *server, const struct quo_data_request *request)
{
    struct quo_overlay_entry *entry = quo_overlay_find(&server->overlay, request->key);
    if (entry != NULL && entry->state == QUO_OVERLAY_UNSYNCED) {
        apply_unsynced(server, request, entry);
        return;
    }
    if (entry != NULL) {
        if (!wait_for(QUO_CONTAINER_OF(entry, struct quo_reading, entry), request))
            quo_reply_refusal(server, request, QUO_BUSY);
        return;
    }
    bool promises = quo_replica_kind_promises(request->ns->kind);
    struct quo_found found;
    enum quo_status status = quo_read_now(server, request->key, promises, &found);
    if (status == QUO_OK) {
        apply_found(server, request, &found);
        quo_found_release(server, &found);
        return;
    }
    if (status == QUO_WOULD_BLOCK)
        status = start_load(server, request, promises);
    if (status != QUO_OK)
        quo_reply_refusal(server, request, status);
}

size_t quo_write_value_max(const struct quo_data_request *request)
{
    switch (quo_collection_of(request->ns_id)) {
    case QUO_COLLECTION_COUNTER:
        return QUO_SLOT_VALUE_MAX;
    case QUO_COLLECTION_NOTES:
        return QUO_NOTE_VALUE_SIZE;
    default:
        return QUO_VALUE_MAX;
    }
}

/* Bytes that the request may make us keep. */
static size_t memory_of(const struct quo_data_request *request)
{
    size_t record = request->op == QUO_OP_SLOT ? QUO_SLOT_VALUE_MAX : request->record.len;
    return request->key.len + record + WRITE_OVERHEAD;
}

/* Nodes drop a removed namespace one after the other, and would get it back from each other. */
static bool brings_back(const struct quo_server *server, const struct quo_data_request *request)
{
    return quo_namespace_is_removed(request->ns) &&
           (request->op & (QUO_OP_STORE | QUO_OP_ACC)) != 0 &&
           quo_request_is_from_node(server, request->peer);
}

/* A full disk always takes promises, deletes and the cluster's own state, so that it can be emptied
 * and nodes can be added. Notes make room in a ring, which a delete may need. */
static enum quo_status take_room(struct quo_server *server, const struct quo_data_request *request)
{
    struct quo_version version;
    uint8_t flags = 0;
    if ((request->op & (QUO_OP_STORE | QUO_OP_ACC | QUO_OP_SLOT)) == 0 ||
        quo_namespace_is_hidden(request->ns))
        return QUO_OK;
    if (request->op != QUO_OP_SLOT)
        (void)quo_record_peek(request->record, &version, &flags);
    if ((flags & (QUO_RECORD_TOMBSTONE | QUO_RECORD_INTENT)) == QUO_RECORD_TOMBSTONE)
        return QUO_MUTANT(FULL_REFUSES_DELETES) ? quo_request_take_room(server, 0, false) : QUO_OK;
    const bool uses_reserve = (request->kind & QUO_KIND_USES_RESERVE) != 0 ||
                              quo_collection_of(request->ns_id) == QUO_COLLECTION_NOTES;
    return quo_request_take_room(server, request->key.len + request->record.len,
                                 uses_reserve && !QUO_MUTANT(FULL_REFUSES_READS));
}

/* While a commit tries a disk that was full, there may be room again. A write that is answered only
 * from the disk can wait behind that commit: if the commit fails, so does the write. */
static enum quo_status may_write(struct quo_server *server, const struct quo_data_request *request)
{
    const enum quo_status status = quo_request_may_write(server, memory_of(request));
    const bool can_wait = server->committing && (request->sync || request->op == QUO_OP_PREP);
    return status == QUO_DISK_FULL && can_wait ? QUO_OK : status;
}

void quo_write_start(struct quo_server *server, struct quo_data_request *request, size_t value_len)
{
    if (!quo_request_admit(server, request))
        return;
    uint64_t now_ms = quo_wall_ms(server->env);
    enum quo_status status = quo_replica_skew(request->version, now_ms);
    if (status == QUO_OK)
        status = quo_replica_skew(request->next, now_ms);
    if (status == QUO_OK && value_len > quo_write_value_max(request))
        status = QUO_MALFORMED;
    if (status == QUO_OK && brings_back(server, request))
        status = QUO_BAD_KIND;
    if (status == QUO_OK)
        status = may_write(server, request);
    if (status == QUO_OK)
        status = take_room(server, request);
    if (status == QUO_OK)
        run(server, request);
    else
        quo_reply_refusal(server, request, status);
}

struct quo_data_request quo_write_own(const struct quo_server *server, uint64_t id,
                                      enum quo_replica_op op, const struct quo_entry *entry,
                                      struct quo_slice key)
{
    const uint32_t ns_id = quo_get_u32(key.data + 2);
    const struct quo_namespace *ns = quo_request_namespace(server, ns_id);
    return (struct quo_data_request){
        .peer = QUO_PEER_SELF,
        .id = id,
        .op = op,
        .partition = quo_get_u16(key.data),
        .kind = ns != NULL ? (uint8_t)ns->kind : 0,
        .ns_id = ns_id,
        .entry = *entry,
        .key = key,
        .sync = true,
    };
}

bool quo_write_copy(struct quo_server *server, uint64_t id, const struct quo_entry *entry,
                    struct quo_slice key, struct quo_slice bytes)
{
    struct quo_record record;
    if (quo_request_namespace(server, quo_get_u32(key.data + 2)) == NULL ||
        quo_record_decode(bytes, &record) != QUO_OK)
        return false;
    const bool blind = quo_replica_is_blind(&record);
    struct quo_data_request request =
        quo_write_own(server, id, blind ? QUO_OP_STORE : QUO_OP_ACC, entry, key);
    request.copy = true;
    request.version = record.version;
    request.record = bytes;
    if (!blind && !quo_replica_is_proposal(&record))
        return false;
    if (!quo_overload_queue_copy(server, &request, record.value.len))
        quo_write_start(server, &request, record.value.len);
    return true;
}

void quo_write_resume(struct quo_server *server, const struct quo_data_request *request)
{
    struct quo_data_request admitted = *request;
    if (!quo_request_admit(server, &admitted))
        return;
    if (is_pausing(server))
        quo_reply_refusal(server, &admitted, server->pause);
    else
        run(server, &admitted);
}
