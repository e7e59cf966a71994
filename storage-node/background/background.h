/* The status of a node's background tasks, which are listed in tasks.c. They compare and repair
 * replicas, deliver hints, collect deletes, move partitions, and catch up when the store has lost
 * or forgotten something. */
#ifndef QUORATE_NODE_BACKGROUND_H
#define QUORATE_NODE_BACKGROUND_H

#include "quorate/rpc.h"
#include "storage-node/catch_up/boots.h"
#include "storage-node/server/server.h"

/* The table of tasks, to be passed in the server's options. */
extern const struct quo_node_tasks quo_background_tasks;

/* Among the pairs of partition and peer that this node compares, finds the one that was found equal
 * longest ago. Returns the microseconds since then, or since the node started if it never was.
 * Returns 0 if there are no pairs. */
uint64_t quo_server_unequal_us(const struct quo_server *server);
/* Returns how many such pairs are not known to be equal: they differed when last compared, or have
 * not been compared since both nodes came up. */
uint32_t quo_server_differing(const struct quo_server *server);

/* Returns in how many partitions this node may still lack writes that it missed while it was away
 * (antientropy/behind.h). */
uint32_t quo_server_count_partitions_behind(const struct quo_server *server);

/* Returns how many milliseconds commits take if the disk has been slow lately, and otherwise 0. */
uint64_t quo_server_commit_ms_if_slow(const struct quo_server *server);

/* The hints stored for one other node, and totals since this node started. */
struct quo_server_hints {
    uint64_t target;       /* replica id */
    uint64_t count, bytes; /* kept now */
    uint64_t oldest_ms;    /* the wall-clock time of the oldest; 0 if there is none */
    uint64_t kept, delivered, expired, useless, refused; /* totals */
};
/* Fills in one element for each node for which hints were stored or refused, at most QUO_NODES_MAX.
 * Returns how many. */
size_t quo_server_hints(const struct quo_server *server,
                        struct quo_server_hints ret[QUO_NODES_MAX]);
/* Hints delivered in the last minute. */
uint64_t quo_server_hints_drained(const struct quo_server *server);

/* Whether the server votes, and why not. */
struct quo_server_voting {
    /* the current boot; none until it is on disk, or if boots are not numbered */
    struct quo_boot boot;
    uint32_t partitions; /* how many partitions held here do not vote */
    enum quo_loss loss;  /* why they do not */
    uint64_t wait_ms;    /* the time until their comparisons count, if there are any */
    uint64_t missing;    /* an unreachable replica that they must be compared with, or 0 */
    bool recovers;       /* Some of them have yet to be compared with a reachable replica. */
    bool moves;          /* some of them wait for a move to end */
    bool asks;           /* nothing votes yet: the node is asking peers about its boots */
    /* a peer that reports another process with our identity; nothing votes then */
    uint64_t met_twin;
    uint64_t twins;     /* how many twins of other nodes were rejected since the start */
    uint64_t last_twin; /* the replica id of the last rejected twin */
};
void quo_server_get_voting_status(const struct quo_server *server, struct quo_server_voting *ret);
/* Returns whether the partition votes: it need not catch up, and is not about to be emptied. */
bool quo_server_is_voting_in(const struct quo_server *server, uint16_t partition);

/* Builds the reply to MOVES: this node's progress with each partition, starting at `from`, that is
 * moving or whose last change ended a move. `items` must have room for QUO_MOVING_BYTES_MAX bytes,
 * and ret->items points into it. */
void quo_server_build_moves_report(const struct quo_server *server, uint32_t from, uint8_t *items,
                                   struct quo_msg_moving *ret);

/* Returns the age of the oldest line in the list of changes, or 0 if there is none. */
uint64_t quo_server_oldest_change_age_ms(const struct quo_server *server);

/* Returns how many tombstones and expiring values this node holds, in partitions whose hash trees
 * are ready. Returns 0 if it has no connections to other nodes (no mesh). */
uint64_t quo_server_count_tombstones(const struct quo_server *server);

/* Returns in how many partitions this node may hold additions that wait for their replica. */
uint32_t quo_server_count_deferring_partitions(const struct quo_server *server);

#endif
