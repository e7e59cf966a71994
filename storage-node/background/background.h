/* What a node does by itself: it compares its replicas with those of other nodes and mends them,
 * delivers hints, collects deletes, moves partitions, and catches up when its store has lost or
 * forgotten something. Here is what it tells of that; the tasks are in tasks.c.
 */
#ifndef QUORATE_NODE_BACKGROUND_H
#define QUORATE_NODE_BACKGROUND_H

#include "quorate/rpc.h"
#include "storage-node/lives/lives.h"
#include "storage-node/server/server.h"

/* For the options of a server. */
extern const struct quo_node_tasks quo_background_tasks;

/* How long ago, in microseconds, the partition and peer that were found equal least lately were, or
 * this node started; of those that it compares. 0 when there are none. */
uint64_t quo_server_unequal_us(const struct quo_server *server);
/* How many such pairs of partition and peer are not known to be equal: they were different when
 * last compared, or were not compared since both nodes are up. */
uint32_t quo_server_differing(const struct quo_server *server);

/* In how many partitions this node may lack what it missed while it was away (compare/behind.h). */
uint32_t quo_server_behind(const struct quo_server *server);

/* What is kept for another node, and what became of it since the start. */
struct quo_server_hints {
    uint64_t target;                                     /* replica id */
    uint64_t count, bytes;                               /* kept now */
    uint64_t oldest_ms;                                  /* wall clock; 0 without any */
    uint64_t kept, delivered, expired, useless, refused; /* so far */
};
/* Writes one for each node that hints were kept or refused for, QUO_NODES_MAX at most; returns how
 * many. */
size_t quo_server_hints(const struct quo_server *server,
                        struct quo_server_hints ret[QUO_NODES_MAX]);
/* Hints delivered in the last minute. */
uint64_t quo_server_hints_drained(const struct quo_server *server);

/* Whether the server votes, and why not. */
struct quo_server_voting {
    struct quo_life life; /* this one; none until it is on disk, or without numbers */
    uint32_t partitions;  /* held here, that do not vote */
    enum quo_loss loss;   /* why they do not */
    uint64_t wait_ms;     /* until comparisons count, if there are any such partitions */
    uint64_t missing;   /* a replica that they have to be compared with and that cannot be reached;
                           0: there is none */
    bool moves;         /* some wait until they have stopped moving */
    bool asks;          /* nothing votes yet: other nodes are asked what they remember */
    uint64_t met_twin;  /* nothing votes: this node says that somebody else uses our identity */
    uint64_t twins;     /* of other nodes, turned away since the start */
    uint64_t last_twin; /* replica id of the last of those */
};
void quo_server_voting(const struct quo_server *server, struct quo_server_voting *ret);
/* Whether the partition has nothing to catch up with, and is not about to be emptied. */
bool quo_server_votes(const struct quo_server *server, uint16_t partition);

/* How far this node has come with the partitions from `from` on that move, or did until their last
 * change: the answer to MOVES. `items` has room for QUO_MOVING_BYTES_MAX bytes; ret->items borrows
 * from it. */
void quo_server_moving(const struct quo_server *server, uint32_t from, uint8_t *items,
                       struct quo_msg_moving *ret);

/* Deletes, and values that expire, that this node still keeps: of partitions whose hash trees are
 * ready. 0 without a mesh. */
uint64_t quo_server_tombstones(const struct quo_server *server);

#endif
