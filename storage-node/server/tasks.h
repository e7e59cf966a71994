/* What a node does by itself, as the server sees it: a table of tasks, of which it knows none by
 * name. At each of the moments below it calls all of them, in the order of the table.
 *
 * storage-node/background has the tasks. They know the server, as internal.h shows it, and set what
 * its answers depend on: the members of struct quo_partition, `doubts` and `holes`.
 */
#ifndef QUORATE_NODE_SERVER_TASKS_H
#define QUORATE_NODE_SERVER_TASKS_H

#include "quorate/cluster.h"
#include "quorate/rpc.h"
#include "quorate/transport.h"
#include "storage-node/server/server.h"

struct quo_data_request;
struct quo_group;

/* Handles one message; the body is borrowed until the return. */
typedef void quo_message_fn(struct quo_server *server, uint64_t peer, uint64_t id,
                            struct quo_slice body);
struct quo_message_handler {
    uint8_t type;
    quo_message_fn *handle;
};

/* What a newer map brings besides entries. */
struct quo_map_change {
    const struct quo_map *map; /* borrowed for the call */
    uint64_t delete_grace_ms;  /* as in the options of the server */
    bool has_new_namespaces;
};

/* A task leaves out what it has no use for: those members are NULL. */
struct quo_node_task {
    /* The messages that it answers; ends with a handler that is NULL. */
    const struct quo_message_handler *messages;

    /* At the start, from the last task to the first: the server has its entries and namespaces.
     * Returns as quo_server_new does. */
    enum quo_status (*open)(struct quo_server *server, const struct quo_server_options *options,
                            char *why, size_t why_size);
    /* Also after `open` has failed, or was not called. No read is under way, or never calls back.
     */
    void (*free)(struct quo_server *server);

    /* There is a newer map. Its entries are followed afterwards, and then `map_followed` is called
     * if the map names any. */
    void (*follow_map)(struct quo_server *server, const struct quo_map_change *change);
    void (*map_followed)(struct quo_server *server);

    /* The entry of the partition changes, and is stored with this group. */
    void (*follow_entry)(struct quo_group *group, uint32_t partition,
                         const struct quo_entry *previous, const struct quo_entry *next);
    /* At the start the map had a newer entry, which is stored with this group. */
    void (*start_entry)(struct quo_group *group, uint32_t partition);

    /* The group is about to go to the disk, and may take something along; has come there; or is
     * lost, with all groups behind it. */
    void (*commit)(struct quo_group *group);
    void (*on_disk)(struct quo_group *group);
    void (*lost)(struct quo_group *group);

    /* At the end of every turn of the loop: goes on with what is due. */
    void (*turn)(struct quo_server *server);
    /* The monotonic microseconds at which it wants a turn at the latest; UINT64_MAX: never. */
    uint64_t (*deadline)(const struct quo_server *server);
    /* Whether it reads nothing, and has nothing left to write before the server ends. */
    bool (*idle)(const struct quo_server *server);

    /* Another node can be reached, or no longer; or it has sent a frame, before the question that
     * this answers hears of it. `peer` is its index in the map. */
    void (*on_up)(struct quo_server *server, uint32_t peer);
    void (*on_down)(struct quo_server *server, uint32_t peer);
    void (*on_answer)(struct quo_server *server, const struct quo_frame *frame);
    /* A connection that was accepted is closed. */
    void (*closed)(struct quo_server *server, uint64_t conn);
    /* Whether the task answers this keyed SLOT, now or later, in place of the server. */
    bool (*take_addition)(struct quo_server *server, struct quo_data_request *request);
    /* The slot of this SLOT has many keys. Returns whether the task is making room; it writes
     * nothing before its next turn. */
    bool (*shorten_slot)(struct quo_server *server, const struct quo_data_request *request);
};

struct quo_node_tasks {
    const struct quo_node_task *const *all; /* ends with NULL */
    /* Of struct quo_background, in which they keep what they know; zeros at first. */
    size_t state_size;
    /* What becomes of the answers of other nodes. */
    const struct quo_transport_events *mesh;
    /* The answer to a request that a task made to this node itself (QUO_PEER_SELF). */
    void (*answered)(struct quo_server *server, uint64_t id, const struct quo_msg_reply *reply);
};

/* Calls one member of every task that has it. */
#define QUO_TASKS_CALL(server, member, ...)                                                        \
    do {                                                                                           \
        for (const struct quo_node_task *const *task_ = (server)->tasks->all; *task_ != NULL;      \
             task_++)                                                                              \
            if ((*task_)->member != NULL)                                                          \
                (*task_)->member(__VA_ARGS__);                                                     \
    } while (0)

#endif
