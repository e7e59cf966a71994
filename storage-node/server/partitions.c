/* Applies what the background tasks know about a partition to the replies to requests. */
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

void quo_partition_add_gc_floors_to_view(const struct quo_server *server, uint32_t partition,
                                         struct quo_replica_view *view)
{
    const struct quo_floors *floors = &server->partitions[partition].floors;
    view->floor = floors->gate;
    view->sealed = floors->sealed;
    view->cleared = floors->cleared;
}

struct quo_version quo_server_sealed_gc_floor(const struct quo_server *server, uint16_t partition)
{
    return server->partitions[partition].floors.sealed;
}
