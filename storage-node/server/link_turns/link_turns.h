/* [B17] Large answers take turns at a link that is backed up (api/protocol/overload.md). Only the
 * read shows how large its answer is. If that does not fit, it is thrown away, and the request
 * waits with that size as its cost. So what waits takes little memory, and to the protocol the
 * second read is only a request that arrived late. */
#ifndef QUORATE_NODE_SERVER_LINK_TURNS_LINK_TURNS_H
#define QUORATE_NODE_SERVER_LINK_TURNS_LINK_TURNS_H

#include "storage-node/server/server.h"

struct quo_data_request;

/* Zero-initialise. */
struct quo_link_turns {
    struct quo_link_queue *queues; /* There is one for each link at which reads wait. */
    uint32_t last_ns;              /* The namespace of the last request, or 0. */
    uint64_t shared_until_us;      /* Until this time several namespaces count as active. */
    uint64_t served_us;            /* When the queues were last served. */
};

void quo_link_turns_note_namespace(struct quo_server *server, const struct quo_namespace *ns);
/* Returns whether several namespaces have used the node lately. */
bool quo_link_turns_are_shared(const struct quo_server *server);

typedef void quo_reread_fn(struct quo_server *server, const struct quo_data_request *request);

/* Returns whether an answer of this size may be sent now. If not, `reread` gets a copy of the
 * request in its turn, or the request is refused as BUSY. */
bool quo_link_turns_ask(struct quo_server *server, const struct quo_data_request *request,
                        size_t bytes, quo_reread_fn *reread);
/* Returns whether a record of this size should be left out of an answer that cannot wait. */
bool quo_link_turns_is_too_large(const struct quo_server *server, uint64_t peer, size_t bytes);
/* Call the first at the end of each turn of the loop, and no later than the second says. */
void quo_link_turns_serve(struct quo_server *server);
uint64_t quo_link_turns_deadline(const struct quo_server *server);
/* Forgets the reads of a peer that has disconnected. */
void quo_link_turns_drop_peer(struct quo_server *server, uint64_t peer);
void quo_link_turns_free(struct quo_server *server);

#endif
