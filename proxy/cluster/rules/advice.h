/* Finds the least harmful step that leads on if the silent nodes are gone for good. Status, plans
 * and refusals all print this one result, and a command in it has passed judge.h. Pure. */
#ifndef QUORATE_CLUSTER_RULES_ADVICE_H
#define QUORATE_CLUSTER_RULES_ADVICE_H

#include "proxy/cluster/rules/judge.h"

enum quo_advice_step {
    QUO_ADVICE_NONE = 0, /* No node is missing. */
    QUO_ADVICE_WAIT,     /* The cluster takes the next step by itself. */
    QUO_ADVICE_PREPARE,  /* Something else comes first, such as making room or starting etcd. */
    QUO_ADVICE_VOTE,     /* The node cannot catch up, and has to vote with what it has. */
    QUO_ADVICE_STOP,     /* The node cannot heal, and has to be given up too. */
    QUO_ADVICE_REQUEST,  /* The request gives up the silent nodes. */
};

#define QUO_REMEDY_MAX 352u

struct quo_advice {
    enum quo_advice_step step;
    uint64_t replica;            /* The node of VOTE and STOP. */
    uint32_t silent;             /* The number of silent nodes. */
    char remedy[QUO_REMEDY_MAX]; /* The step, as the end of a sentence. */
    char sentence[QUO_REMEDY_MAX +
                  160]; /* It begins with the advice to start them. Empty for NONE. */
};

/* The memory in which candidates are judged. */
struct quo_advice_draft {
    struct quo_cluster_facts facts;
    struct quo_plan_spec request; /* REQUEST advises this; its new nodes are stand-ins. */
    struct quo_plan_size size;
    struct quo_map *next; /* The caller provides it, as for quo_plan_start. */
};

/* Requires a whole map, not a process's own copy, which lacks the plan's target. */
void quo_advise_next_step(const struct quo_map *map, const struct quo_cluster_facts *facts,
                          struct quo_advice_draft *draft, struct quo_advice *ret);

#endif
