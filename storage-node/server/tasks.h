/* The server's interface to its background tasks. It has a table of them and knows none by name. At
 * each of the moments below it calls all of them, in the order of the table.
 *
 * The tasks are in storage-node/background. They see the server through internal.h, and affect its
 * answers by setting the members of struct quo_partition, `doubts` and `holes`.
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

/* The changes that a newer map brings, other than entries. */
struct quo_map_change {
    const struct quo_map *map; /* borrowed for the call */
    uint64_t delete_grace_ms;  /* as in the options of the server */
    bool has_new_namespaces;
};

/* A task leaves the members that it does not need NULL. */
struct quo_node_task {
    /* The messages that it answers; ends with a handler that is NULL. */
    const struct quo_message_handler *messages;

    /* Called at start-up, from the last task to the first, once the server has its entries and
     * namespaces. Returns the same statuses as quo_server_new. */
    enum quo_status (*open)(struct quo_server *server, const struct quo_server_options *options,
                            char *why, size_t why_size);
    /* Called even if `open` failed or was not called. No read will call back afterwards. */
    void (*free)(struct quo_server *server);

    /* `follow_map` is called with a newer map, before its entries are adopted. `map_followed` is
     * called afterwards, if the map lists entries. */
    void (*follow_map)(struct quo_server *server, const struct quo_map_change *change);
    void (*map_followed)(struct quo_server *server);

    /* The entry of the partition changes, and is stored with this group. */
    void (*follow_entry)(struct quo_group *group, uint32_t partition,
                         const struct quo_entry *previous, const struct quo_entry *next);
    /* At the start the map had a newer entry, which is stored with this group. */
    void (*start_entry)(struct quo_group *group, uint32_t partition);

    /* `commit` is called just before the group is committed, and may add to it. `on_disk` is called
     * when it is on disk, and `lost` if it is lost, together with all later groups. */
    void (*commit)(struct quo_group *group);
    void (*on_disk)(struct quo_group *group);
    void (*lost)(struct quo_group *group);

    /* Called at the end of every turn of the loop, to do any work that is due. */
    void (*turn)(struct quo_server *server);
    /* The monotonic microseconds at which it wants a turn at the latest; UINT64_MAX: never. */
    uint64_t (*deadline)(const struct quo_server *server);
    /* Returns whether the task has no read running, and nothing to write before the server ends. */
    bool (*idle)(const struct quo_server *server);

    /* Called when another node becomes reachable or unreachable; `peer` is its index in the map.
     * `on_answer` sees each frame from another node before the question that it answers does. */
    void (*on_up)(struct quo_server *server, uint32_t peer);
    void (*on_down)(struct quo_server *server, uint32_t peer);
    void (*on_answer)(struct quo_server *server, const struct quo_frame *frame);
    /* Called when an incoming connection has closed. */
    void (*closed)(struct quo_server *server, uint64_t conn);
    /* Returns whether the task, not the server, answers this SLOT with an Idempotency-Key. */
    bool (*take_addition)(struct quo_server *server, struct quo_data_request *request);
    /* Called when the request's slot holds many keys. Returns whether the task is making room. The
     * task must not write before its next turn. */
    bool (*shorten_slot)(struct quo_server *server, const struct quo_data_request *request);
    /* For deferred additions. `allow_deferring` sets *ret if this STORE may bring a new one.
     * `on_deferred` is called when a pending record joins the group. `keep_keys` sets for how long
     * beyond the retention the slot of this SLOT has to keep its keys. */
    void (*allow_deferring)(const struct quo_server *server, const struct quo_data_request *request,
                            bool *ret);
    void (*on_deferred)(struct quo_group *group, const struct quo_data_request *request);
    void (*keep_keys)(const struct quo_server *server, const struct quo_data_request *request,
                      uint32_t *ret_s);
};

struct quo_node_tasks {
    const struct quo_node_task *const *all; /* ends with NULL */
    /* The size of struct quo_background, the tasks' state, which starts zeroed. */
    size_t state_size;
    /* The receiver for the connections to other nodes. */
    const struct quo_transport_events *mesh;
    /* Receives the reply to a request that a task made to this node itself (QUO_PEER_SELF). */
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
