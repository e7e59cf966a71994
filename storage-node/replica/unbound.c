/* Makes the view by which a replica without a vote judges copies: without its separate promise and
 * its gate. */
#include "storage-node/replica/replica.h"

struct quo_replica_view quo_replica_nonvoting_view(const struct quo_replica_view *view)
{
    struct quo_replica_view unbound = *view;
    unbound.promised = view->blind ? QUO_VERSION_NONE : view->version;
    unbound.floor = view->sealed;
    unbound.cleared = (struct quo_version){UINT64_MAX, UINT64_MAX};
    return unbound;
}
