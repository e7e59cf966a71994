/* What a plan wants of the cluster: from the nodes that come, go or weigh something else, or the
 * number of replicas, to the map that says so, and what that would move. Pure.
 */
#ifndef QUORATE_CLUSTER_RULES_PLAN_H
#define QUORATE_CLUSTER_RULES_PLAN_H

#include "proxy/cluster/rules/namespace_wish.h"

#define QUO_PLAN_CHANGES_MAX QUO_NODES_MAX

enum quo_plan_change_type {
    QUO_PLAN_REPLACE = 1, /* `node` takes the place of the node `name` */
    QUO_PLAN_ADD,         /* `node` comes */
    QUO_PLAN_REMOVE,      /* the node `name` gives away what it has, and goes */
    QUO_PLAN_WEIGH,       /* the node `name` gets another weight */
    QUO_PLAN_NAME_ZONE,   /* the node `name` is in the zone node.zone */
};

struct quo_plan_change {
    enum quo_plan_change_type type;
    char name[QUO_NAME_MAX + 1];
    struct quo_node_info node; /* replica 0: to be asked from it; weight 0: not said */
    uint32_t weight;
};

struct quo_plan_wish {
    uint32_t count;
    struct quo_plan_change changes[QUO_PLAN_CHANGES_MAX];
    uint8_t replicas;             /* of each partition; 0: as many as there are */
    struct quo_namespace_wish ns; /* or this one */
    bool accept_loss, destroyed;  /* as struct quo_map_plan has them */
};

static inline bool quo_plan_brings_node(const struct quo_plan_change *change)
{
    return change->type == QUO_PLAN_REPLACE || change->type == QUO_PLAN_ADD;
}

enum quo_plan_fault {
    QUO_PLAN_FINE = 0,
    QUO_PLAN_BUSY,         /* another plan is under way */
    QUO_PLAN_NO_NODE,      /* it names a node that the map does not have */
    QUO_PLAN_NO_NAMESPACE, /* likewise a namespace */
    QUO_PLAN_TOO_FEW,      /* fewer nodes than replicas would stay */
    QUO_PLAN_NO_ROOM,      /* a disk is too small for what would come to it */
    QUO_PLAN_NO_QUORUM,    /* too few replicas answer for what was completed to be surely there */
    QUO_PLAN_OLD_RELEASE,  /* somebody would not understand the map */
    QUO_PLAN_SILENT_NODE,  /* a node cannot be asked whether it would */
    QUO_PLAN_INVALID,      /* the map would not be valid */
};

/* Makes the map with which the plan begins, whose epoch is its id; entries stay. What is wished of
 * a namespace is done with that map, which has no plan then, or done before. If the plan that is
 * under way does all that is wished, the id stays, and the epoch too unless the wish adds
 * something. `next` is memory that was zeroed before its first use. Returns what is wrong, with a
 * sentence in `why`. The replica ids of nodes that come may be 0: then QUO_PLAN_INVALID means
 * nothing. */
enum quo_plan_fault quo_plan_start(const struct quo_map *map, const struct quo_plan_wish *wish,
                                   struct quo_map *next, char *why, size_t why_size);

/* What a plan moves. */
struct quo_plan_size {
    uint32_t moving;              /* partitions */
    uint32_t lacking;             /* of them those with too few replicas for strong operations */
    uint8_t fewest;               /* replicas that hold each key meanwhile */
    uint32_t gets[QUO_NODES_MAX]; /* partitions, by index in the map of the plan */
    /* Of them those with keys: the last replicas of a partition have none if no namespace has so
     * many. */
    uint32_t copies[QUO_NODES_MAX];
    uint32_t gives[QUO_NODES_MAX];
    uint32_t holds[QUO_NODES_MAX]; /* afterwards */
    uint64_t each;    /* bytes of a partition on a disk, as nodes say; 0: they do not */
    bool is_sampled;  /* the next two say something: quo_sample_estimate */
    uint64_t bytes;   /* that are copied, as far as it can be told */
    uint64_t seconds; /* that it takes, if nothing is in the way */
};
/* The most replicas that some namespace has, but for the cluster's own, which is small. */
uint8_t quo_plan_used_replicas(const struct quo_map *map);
/* `up`: by index in the map of the plan, whether the node answers. */
enum quo_plan_fault quo_plan_measure(const struct quo_map *next, const bool *up,
                                     struct quo_plan_size *ret, char *why, size_t why_size);

/* Writes seconds since 1970 as 2026-03-01T14:03:10Z. */
#define QUO_PLAN_TIME_SIZE 32u
void quo_plan_write_time(uint64_t time_s, char out[QUO_PLAN_TIME_SIZE]);

/* Notes in `next` which nodes of `map` it does not have any more, and when they left. */
void quo_plan_note_removed(const struct quo_map *map, struct quo_map *next, uint64_t wall_ms);

/* What a node says of its disk, in bytes; UINT64_MAX: nothing. */
struct quo_plan_disk {
    uint64_t room; /* for more data */
    uint64_t held; /* by the data of the node */
};

/* Whether each node has room for the partitions that it gets, as large as those that nodes have
 * now. `disks`: by index in the map of the plan. Where nothing is known it has. Sets size->each. */
enum quo_plan_fault quo_plan_check_room(const struct quo_map *next, struct quo_plan_size *size,
                                        const struct quo_plan_disk *disks, char *why,
                                        size_t why_size);

/* Makes the map without the plan that is under way: what has moved stays where it is, partitions
 * under way go back. Returns false if there is none of this id. */
bool quo_plan_stop(const struct quo_map *map, uint32_t id, struct quo_map *next);

#endif
