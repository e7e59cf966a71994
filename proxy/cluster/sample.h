/* How many bytes a plan moves, estimated: some of the partitions are measured at one replica each.
 *
 * Threads: the service's.
 */
#ifndef QUORATE_CLUSTER_SAMPLE_H
#define QUORATE_CLUSTER_SAMPLE_H

#include "proxy/cluster/rules/plan.h"
#include "proxy/service/service.h"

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
