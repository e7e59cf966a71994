/* Applies what the background tasks know about a partition to the replies to requests. */
#include "quorate/collection.h"
#include "storage-node/server/internal.h"

bool quo_partition_may_answer_request(const struct quo_server *server,
                                      const struct quo_data_request *request)
{
    const struct quo_partition *partition = &server->partitions[request->partition];
    const struct quo_doubts *doubts = &server->doubts;
    if (quo_partition_has_leftovers(server, request->partition))
        return false;
    /* An addition to an outdated slot would overwrite its newer copies on other replicas. */
    const bool knows_slot = request->op != QUO_OP_SLOT || !doubts->has_unheard;
    const bool votes =
        !doubts->asks && !doubts->has_twin && knows_slot && !partition->has_forgotten;
    if (votes || QUO_MUTANT(VOTES_AT_ONCE))
        return true;
    if (request->peer == QUO_PEER_SELF)
        return request->op != QUO_OP_SLOT;
    return quo_request_is_from_node(server, request->peer);
}

enum quo_floor_set quo_floor_set_of(const struct quo_server *server, uint32_t ns_id)
{
    const struct quo_namespace *ns = quo_request_namespace(server, quo_collection_base(ns_id));
    return ns == NULL || ns->kind == QUO_KIND_CAS ? QUO_FLOORS_CAS : QUO_FLOORS_PLAIN;
}

const struct quo_floors *quo_request_gc_floors(const struct quo_server *server,
                                               const struct quo_data_request *request)
{
    /* Most requests are spared the lookup. Notes need it, because they count as kind lww. */
    bool is_cas = request->ns == NULL || quo_collection_of(request->ns_id) == QUO_COLLECTION_NOTES
                      ? quo_floor_set_of(server, request->ns_id) == QUO_FLOORS_CAS
                      : request->ns->kind == QUO_KIND_CAS;
    if ((request->kind & QUO_KIND_OTHER_FLOORS) != 0)
        is_cas = !is_cas;
    return &server->partitions[request->partition]
                .floors[is_cas ? QUO_FLOORS_CAS : QUO_FLOORS_PLAIN];
}

void quo_partition_add_gc_floors_to_view(const struct quo_server *server,
                                         const struct quo_data_request *request,
                                         struct quo_replica_view *view)
{
    const struct quo_floors *floors = quo_request_gc_floors(server, request);
    view->floor = floors->gate;
    view->sealed = floors->sealed;
    view->cleared = floors->cleared;
}

struct quo_version quo_server_sealed_gc_floor(const struct quo_server *server, uint16_t partition,
                                              uint32_t ns_id)
{
    return server->partitions[partition].floors[quo_floor_set_of(server, ns_id)].sealed;
}

void quo_server_note_missing_promises(struct quo_server *server)
{
    server->promises_from_us = QUO_MAX(quo_mono_us(server->env), 1);
}

struct quo_version quo_partition_missing_promises(const struct quo_server *server,
                                                  uint16_t partition)
{
    const bool lacks_now =
        server->holes != NULL || server->partitions[partition].entry.state != QUO_ENTRY_NORMAL;
    if ((!lacks_now && server->promises_from_us == 0) || QUO_MUTANT(HISTORY_ACROSS_MOVES))
        return QUO_VERSION_NONE;
    const uint64_t age_ms =
        lacks_now ? 0 : (quo_mono_us(server->env) - server->promises_from_us) / 1000;
    /* Another replica's clock may have been ahead of this one, and a ballot ahead of that. */
    const uint64_t now_ms = quo_wall_ms(server->env) + 2 * QUO_SKEW_MAX_MS;
    return (struct quo_version){.hlc = (now_ms - QUO_MIN(now_ms, age_ms)) << 16};
}
