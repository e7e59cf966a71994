/* The state of the running node, and the steps from which main.c builds its life. */
#ifndef QUORATE_NODE_PROGRAM_NODE_H
#define QUORATE_NODE_PROGRAM_NODE_H

#include <pthread.h>
#include <stdatomic.h>

#include "api/shared/map/io/map_keeper.h"
#include "quorate/log.h"
#include "quorate/net.h"
#include "quorate/program.h"
#include "storage-node/admin/admin.h"
#include "storage-node/engine/identity.h"
#include "storage-node/engine/mark.h"
#include "storage-node/settings.h"
#include "storage-node/store_setting.h"

#define QUO_NODE_WHY_MAX 2048u

/* Everything of the running node. The loop's, but for what is atomic. */
struct quo_running_node {
    const char *build; /* Only main.c is compiled again for each commit. */
    struct quo_identity identity;
    int lock;
    struct quo_node_sizes sizes;
    struct quo_overload_limits limits;
    struct quo_node_info info; /* what the map says of this node */
    bool waits;                /* to be added to the map */
    bool was_removed;          /* from it */
    uint16_t port;             /* where it takes frames */
    bool open;                 /* and from strangers on other machines, too */
    struct quo_loop *loop;
    struct quo_store *store;
    struct quo_member_tls *links; /* their TLS; NULL: none */
    struct quo_tls *tls;          /* of the admin's port; NULL: none */
    struct quo_acceptor *acceptor;
    uint32_t more_connections;         /* as in struct quo_acceptor_options */
    struct quo_map_snapshot *snapshot; /* the newest map... */
    struct quo_map *map;               /* ...as the loop follows it */
    struct quo_map_keeper keeper;
    bool keeps_map;          /* on disk, but for the steps of a plan that came after it */
    bool grace_is_set;       /* by the operator; else it fits the map */
    struct quo_peers *peers; /* the other nodes */
    struct quo_server *server;
    struct quo_admin *admin; /* NULL: not served */
    struct quo_text metrics; /* as a proxy last got them */
    struct quo_mark mark;    /* as it was at the start */
    bool marked;             /* it names this boot */
    struct quo_voting_log voting_log;
    uint64_t disk_look_us; /* When to check next whether the disk is slow. */
    struct quo_turn_hook turn;
    struct quo_timed server_timer;
    struct quo_timed drain_timer;
    uint64_t drain_until_us; /* UINT64_MAX while not draining */
    struct quo_task drain;
    bool drained;
    bool told_started, told_failed;
    sigset_t signals;
    pthread_t signal_thread;
    atomic_bool ended; /* the next signal is for that thread alone */
};
extern struct quo_running_node quo_running_node;

static inline bool quo_node_is_draining(void)
{
    return quo_running_node.drain_until_us != UINT64_MAX;
}

/* checks.c reads what a start depends on, and ends the program if that is wrong. */

void quo_node_read_settings(const struct quo_node_arguments *arguments);
/* Returns the map, which the settings agree with. */
struct quo_map_snapshot *quo_node_read_map(const struct quo_node_arguments *arguments,
                                           const struct quo_identity *identity);
/* This comes before the store is opened, so that after a refusal an earlier release can go on. */
void quo_node_read_links(const struct quo_program *program);
const char *quo_node_listen_host(void);
bool quo_node_fits_grace(const struct quo_map *map);
/* Ends the program with the server's reason, and names the map file if that is at fault. */
[[noreturn]] void quo_node_refuse_start(enum quo_status status, const char *why);

/* commands.c has the options that do one thing and exit. */

[[noreturn]] void quo_node_init(const struct quo_node_arguments *arguments);
[[noreturn]] void quo_node_print_resources(void);
/* Refuses what a start refuses, but for what only a start can find out, and changes nothing. */
[[noreturn]] void quo_node_check(const struct quo_node_arguments *arguments);
[[noreturn]] void quo_node_accept_loss(const struct quo_node_arguments *arguments);

/* parts.c makes the parts, in this order. */

void quo_node_make_acceptor(void);
void quo_node_make_peers(void);
void quo_node_make_server(bool new_replicas);
void quo_node_make_admin(void);

/* marking.c keeps the mark, by which a node notices that its store is gone or older. */

/* The mark is there before the store first serves, so that a store that is gone is missed. Other
 * engines keep nothing that could be. */
void quo_node_read_mark(void);
/* Once this boot is on disk, the mark names it, and --accept-loss has had its effect. */
void quo_node_write_mark(void);

/* events.c logs how the node is doing. */

/* Logs each change once. The engine knows why it failed, but not when that matters. */
void quo_node_log_changes(void);
/* Checks once a second, and repeats the warning once a minute. */
void quo_node_log_slow_disk(uint64_t now_us);

/* following.c hands each newer map to the parts, and keeps it on disk. */

void quo_node_keep_map(void);

#endif
