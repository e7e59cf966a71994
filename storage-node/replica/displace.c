/* Decides which eventual writes a replica keeps beside its record (api/protocol/eventual.md). */
#include "storage-node/replica/replica.h"

#include "quorate/testpoints.h"

bool quo_replica_displaces(const struct quo_replica_view *view,
                           const struct quo_replica_verdict *verdict, struct quo_version firm)
{
    return verdict->write && view->blind && !verdict->reply.blind &&
           quo_version_compare(view->version, firm) > 0 && !QUO_MUTANT(DISPLACED_FORGOTTEN);
}

bool quo_replica_keeps_hint(const struct quo_replica_view *view,
                            const struct quo_replica_verdict *verdict, struct quo_version version)
{
    const bool has_later_write = view->blind && quo_version_compare(view->version, version) > 0;

    return (verdict->status == QUO_NACK || verdict->status == QUO_SUPERSEDED) && !has_later_write &&
           quo_version_compare(version, view->floor) > 0 && !QUO_MUTANT(REFUSED_HINT_FORGOTTEN);
}
