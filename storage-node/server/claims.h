/* [O6] A claim is in the partition of its entry, so a replica that is scanned can spare the proxy a
 * second round trip (api/protocol/collections.md, "Once: claims"). */
#ifndef QUORATE_NODE_SERVER_CLAIMS_H
#define QUORATE_NODE_SERVER_CLAIMS_H

#include "storage-node/server/internal.h"

/* Marks those of the encoded items that their claim names. It never waits for the disk: the proxy
 * reads the claims of the others itself. Requires a scan of the present, not of a snapshot. */
void quo_claims_mark_items(struct quo_server *server, const struct quo_data_request *request,
                           uint8_t *items, size_t size);

#endif
