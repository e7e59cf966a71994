/* The horizon is the time up to which ballots can be promised without a write for each
 * (api/protocol/replica.md, "Promises in memory"). It is stored above all promises that are only in
 * memory. After a crash everything up to it counts as promised, so no promise is taken back. */
#ifndef QUORATE_NODE_SERVER_HORIZON_H
#define QUORATE_NODE_SERVER_HORIZON_H

#include "quorate/status.h"
#include "storage-node/replica/replica.h"
#include "storage-node/server/promises.h"

struct quo_data_request;
struct quo_group;
struct quo_server;

/* All times here are the hlc of a version, or 0 for none. */
struct quo_horizon {
    struct quo_promises promises; /* the promises that are only in memory */
    uint64_t stored;              /* the horizon on disk */
    uint64_t coming;         /* the last horizon put in a group; equals `stored` once on disk */
    struct quo_group *group; /* the group that writes `coming`, or NULL once it is on disk */
    uint64_t newest;         /* the highest ballot promised in memory in this boot */
    bool is_left;            /* the server is stopping, and has written what promises it could */
};

/* The key in META, among the partitions' entries; its value is the horizon as a be64. Releases
 * without a horizon would forget promises. They see an unreadable entry here, and refuse the
 * store. */
#define QUO_HORIZON_KEY "epoch horizon"

/* Decodes the value stored under that key. Returns QUO_OK or QUO_CORRUPT. */
enum quo_status quo_horizon_decode(struct quo_horizon *horizon, struct quo_slice value);
/* Applies the stored horizon to the partitions. Call it at start-up, after loading their
 * entries. */
void quo_horizon_apply_to_partitions(struct quo_server *server);

/* Returns whether the horizon of a crash is above every ballot that the clock allows, so that the
 * replica can accept nothing until the clock catches up. */
bool quo_horizon_is_too_far_ahead(const struct quo_server *server);

/* Adds the key's promise in memory, and the horizon of a crash, to its view. */
void quo_horizon_add_promises_to_view(const struct quo_server *server,
                                      const struct quo_data_request *request,
                                      struct quo_replica_view *view);

/* Promises the ballot of a PREP in memory. Returns false, with nothing changed, if it has to be
 * written. *ret_holder: the group that the answer has to wait for; NULL: none. */
bool quo_horizon_try_promise_in_memory(struct quo_server *server,
                                       const struct quo_data_request *request,
                                       struct quo_group **ret_holder);
/* Promises the next ballot of an ACC in memory. The answer waits for this group, which stores the
 * record. Returns false, with nothing changed, if the promise has to be written. */
bool quo_horizon_try_promise_next_ballot(struct quo_group *group,
                                         const struct quo_data_request *request);

/* Adds overdue promises, and a new horizon if needed, to a group that is about to be committed. */
void quo_horizon_write_due_in_group(struct quo_group *group);
/* Call this when the group is on disk. */
void quo_horizon_on_group_stored(const struct quo_group *group);
/* Call this when a commit has failed, and all groups that were not yet on disk are discarded. */
void quo_horizon_on_commit_failed(struct quo_server *server);

/* Drops the horizon and the promises of a partition that has been emptied. */
void quo_horizon_forget_partition(struct quo_server *server, uint32_t partition);

/* Once a stopping server takes no more writes, writes all promises and removes the horizon [U5]. */
void quo_horizon_end_turn(struct quo_server *server);
bool quo_horizon_is_idle(const struct quo_server *server);

#endif
