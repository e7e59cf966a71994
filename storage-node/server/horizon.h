/* The horizon: up to where ballots are promised without a write for each of them
 * (api/protocol/replica.md, "Promises in memory"). It stands in the store, above all promises that
 * are in memory alone. After a crash everything up to it counts as promised, so that none of them
 * is taken back.
 */
#ifndef QUORATE_NODE_SERVER_HORIZON_H
#define QUORATE_NODE_SERVER_HORIZON_H

#include "quorate/status.h"
#include "storage-node/replica/replica.h"
#include "storage-node/server/promises.h"

struct quo_data_request;
struct quo_group;
struct quo_server;

/* Each is the hlc of a version; 0: none. */
struct quo_horizon {
    struct quo_promises promises; /* in memory alone */
    uint64_t stored;              /* the horizon on disk */
    uint64_t coming;              /* the last that was written; the same if that is on disk */
    struct quo_group *group;      /* which brings that one; NULL when it is on disk */
    uint64_t newest;              /* of the ballots promised in memory in this life */
    bool is_left;                 /* all promises are on disk, or as many as could be written */
};

/* Under META, beside the entries of partitions. Its value is the horizon, be64. Releases that know
 * none take it for an entry that cannot be read, and refuse the store: they would forget promises.
 */
#define QUO_HORIZON_KEY "epoch horizon"

/* What the store has under that key. QUO_OK or QUO_CORRUPT. */
enum quo_status quo_horizon_read(struct quo_horizon *horizon, struct quo_slice value);
/* At the start, when the partitions have their stored entries: what a crash may have forgotten is
 * promised. */
void quo_horizon_open(struct quo_server *server);

/* Whether a crash has made this replica promise more than any ballot that its clock lets through:
 * it would accept nothing for as long. */
bool quo_horizon_is_far(const struct quo_server *server);

/* Adds to the view of a key what is promised besides what the store shows. */
void quo_horizon_show(const struct quo_server *server, const struct quo_data_request *request,
                      struct quo_replica_view *view);

/* Promises the ballot of a PREP in memory. Returns false, with nothing changed, if it has to be
 * written. *ret_holder: the group that the answer has to wait for; NULL: none. */
bool quo_horizon_promise(struct quo_server *server, const struct quo_data_request *request,
                         struct quo_group **ret_holder);
/* Promises the next ballot of an ACC in memory. The answer waits for this group, which brings the
 * record. Returns false, with nothing changed, if the promise has to be written. */
bool quo_horizon_promise_next(struct quo_group *group, const struct quo_data_request *request);

/* The group is about to go to the disk, and takes along what is due. */
void quo_horizon_commit(struct quo_group *group);
/* It has come there; or all groups are lost. */
void quo_horizon_settle(const struct quo_group *group);
void quo_horizon_revert(struct quo_server *server);

/* The partition was emptied: no promise of it binds any more. */
void quo_horizon_forget(struct quo_server *server, uint32_t partition);

/* Once the server takes no more writes, all promises are written, and then the horizon goes. */
void quo_horizon_end_turn(struct quo_server *server);
bool quo_horizon_is_idle(const struct quo_server *server);

#endif
