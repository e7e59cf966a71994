/* What all nodes say of the partitions that move: a question to each, and what comes of the answers
 * for whoever takes the next step, or explains where the plan stands.
 *
 * Threads: the service's.
 */
#ifndef QUORATE_CLUSTER_INQUIRY_H
#define QUORATE_CLUSTER_INQUIRY_H

#include "proxy/cluster/rules/move.h"
#include "proxy/service/service.h"

/* Zero-initialise. Nodes by index in the service's map. */
struct quo_inquiry {
    struct quo_service *service;
    const struct quo_map *map;
    uint32_t from;   /* the partition that is asked from on */
    uint32_t rounds; /* of questions */
    quo_ticket ticket;
    void (*done)(void *context);
    void *context;
    struct quo_inquiry_node {
        bool answers;
        bool is_old;      /* it does not know what moves are */
        bool is_starting; /* it runs, and does not serve yet: perhaps its disk is full */
        bool catches_up;  /* it may have forgotten something: moves go on without it, or wait */
        bool owes;        /* it keeps hints for others; only asked of who leaves */
        uint32_t epoch;   /* of the newest map all of whose entries it has on disk... */
        uint64_t digest;  /* ...and of these */
        uint8_t *items;
        size_t len;
    } nodes[QUO_NODES_MAX];
};

/* Calls `done` once, perhaps before it returns. What was said before is forgotten. */
void quo_inquiry_begin(struct quo_inquiry *inquiry, struct quo_service *service,
                       const struct quo_map *map, void (*done)(void *context), void *context);
/* Ends it, whenever that is: `done` is not called any more. */
void quo_inquiry_free(struct quo_inquiry *inquiry);

/* Puts what was said into reports for a step from `newest`; `silent` stays for the caller to say.
 */
void quo_inquiry_report(const struct quo_inquiry *inquiry, const struct quo_map *newest,
                        struct quo_move_reports *reports);

#endif
