/* What all nodes say of the partitions that move: a question to each, and what comes of the answers
 * for whoever takes the next step, or explains where the plan stands.
 *
 * Threads: the service's.
 */
#ifndef QUORATE_CLUSTER_INQUIRY_H
#define QUORATE_CLUSTER_INQUIRY_H

#include "proxy/cluster/rules/move.h"
#include "proxy/cluster/rules/plan.h"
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

/* How much the nodes that are left have, where too few are: before which moment every write that
 * was completed is surely on them.
 *
 * Threads: the service's.
 */

#define QUO_SAFETY_UNKNOWN UINT32_MAX

/* Zero-initialise. Nodes by index in the service's map. */
struct quo_safety {
    struct quo_service *service;
    const struct quo_map *map;
    void (*done)(void *context);
    void *context;
    uint32_t partition, ns; /* that is asked about */
    bool is_asking;
    uint32_t lost; /* partitions of which no replica answers */
    struct quo_safety_node {
        bool counts;     /* it holds a partition that lacks a quorum */
        uint32_t age_ms; /* of that moment; QUO_SAFETY_UNKNOWN: it cannot tell */
    } nodes[QUO_NODES_MAX];
};

/* Calls `done` once, perhaps before it returns. */
void quo_safety_begin(struct quo_safety *safety, struct quo_service *service,
                      const struct quo_map *map, void (*done)(void *context), void *context);

/* Says it in sentences, behind what `out` holds already; cuts off what has no room. */
void quo_safety_describe(const struct quo_safety *safety, uint64_t now_ms, char *out, size_t size);

/* How many bytes a plan moves, estimated: some of the partitions are measured at one replica each.
 *
 * Threads: the service's.
 */

#define QUO_SAMPLES_MAX 8u

/* Zero-initialise. */
struct quo_sample {
    void (*done)(void *context);
    void *context;
    uint32_t waiting; /* questions, and one more while they are being asked */
    uint32_t count;   /* partitions that were measured */
    uint64_t bytes;   /* of them */
};

/* Measures partitions that are to move from `map`, the service's, to what `next` wants. Calls
 * `done` once, perhaps before it returns. */
void quo_sample_begin(struct quo_sample *sample, struct quo_service *service,
                      const struct quo_map *map, const struct quo_map *next,
                      void (*done)(void *context), void *context);

/* Fills in bytes and seconds of a plan, from the sample and what nodes say of their disks. */
void quo_sample_estimate(const struct quo_sample *sample, uint32_t nodes,
                         struct quo_plan_size *size);

#endif
