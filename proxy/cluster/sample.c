/* Estimates the size of a plan from the sizes of a few partitions. */
#include "proxy/cluster/inquiry.h"

#include "proxy/service/nodes/survey.h"

#define TIMEOUT_MS 3000u
#define LEAST_S 2u /* The time for all processes to learn of the plan, and of its end. */

static void on_size_reply(void *context, const struct quo_survey_answer *answers, uint32_t count)
{
    struct quo_sample *sample = context;
    struct quo_msg_digested digested;

    if (count == 1 && answers[0].is_there &&
        quo_msg_digested_decode(answers[0].body, &digested) == QUO_OK &&
        digested.status == QUO_OK) {
        sample->count++;
        sample->bytes += digested.bytes;
    }
    if (--sample->waiting == 0)
        sample->done(sample->context);
}

/* Asks the first replica that is reachable. */
static void ask_partition_size(struct quo_sample *sample, struct quo_service *service,
                               const struct quo_map *map, uint32_t partition)
{
    const struct quo_entry *held = quo_service_get_map_entry(service, (uint16_t)partition);
    const struct quo_service_stats *stats = quo_service_stats(service);
    uint8_t entry[QUO_ENTRY_SIZE_MAX];
    const struct quo_msg_digest message = {
        .partition = (uint16_t)partition,
        .entry = quo_entry_encode_to_slice(held, entry),
        .replicas = held->n,
    };
    uint32_t node = 0;
    struct quo_survey_question question = {.answer_type = QUO_MESSAGE_DIGESTED,
                                           .node_count = 1,
                                           .nodes = &node,
                                           .timeout_ms = TIMEOUT_MS};

    for (uint8_t i = 0; i < held->n; i++) {
        const int at = quo_map_node(map, held->replicas[i]);
        if (at < 0 || quo_counted(&stats->node_up[at]) == 0)
            continue;
        node = (uint32_t)at;
        if (quo_survey_digest(service, question, &message, on_size_reply, sample, NULL) == QUO_OK)
            sample->waiting++;
        return;
    }
}

/* Returns whether the plan copies keys of the partition. Only its first `used` replicas hold
 * any. */
static bool plan_copies_partition(const struct quo_map *next, uint32_t partition, uint8_t used)
{
    const struct quo_entry *entry = &next->entries[partition];
    struct quo_entry target;

    quo_map_get_target_entry(next, partition, &target);
    return next->plan.ns != 0 ||
           memcmp(entry->replicas, target.replicas, used * sizeof *entry->replicas) != 0;
}

void quo_sample_ask_partition_sizes(struct quo_sample *sample, struct quo_service *service,
                                    const struct quo_map *map, const struct quo_map *next,
                                    void (*done)(void *context), void *context)
{
    const uint32_t stride = QUO_MAX(next->partition_count / QUO_SAMPLES_MAX, 1u);
    const uint8_t used = quo_plan_max_data_replicas(next);

    *sample = (struct quo_sample){.done = done, .context = context};
    for (uint32_t from = 0; from < next->partition_count; from += stride) {
        uint32_t partition = from;
        while (partition < from + stride && !plan_copies_partition(next, partition, used))
            partition++;
        if (partition < from + stride)
            ask_partition_size(sample, service, map, partition);
    }
    if (sample->waiting == 0)
        done(context);
}

/* Tables are compressed, but the pace of repair counts records as they are sent. */
static uint64_t uncompress(const struct quo_sample *sample, const struct quo_plan_size *size,
                           uint64_t bytes)
{
    return sample->raw > size->stored && size->stored > 0
               ? (uint64_t)((double)bytes * (double)sample->raw / (double)size->stored)
               : bytes;
}

void quo_sample_estimate_plan_size(const struct quo_sample *sample, uint32_t nodes,
                                   struct quo_plan_size *size)
{
    const uint64_t usual = uncompress(sample, size, size->each);
    const uint64_t excess = uncompress(sample, size, size->excess);
    /* Nodes do not count the latest writes, and the sample may miss a few large values. */
    const uint64_t each = QUO_MAX(sample->count > 0 ? sample->bytes / sample->count : 0, usual);
    uint32_t most = 0, most_copies = 0, all = 0;

    for (uint32_t i = 0; i < nodes; i++) {
        most = QUO_MAX(most, size->gets[i]);
        most_copies = QUO_MAX(most_copies, size->copies[i]);
        all += size->copies[i];
    }
    size->is_sampled = sample->count > 0 || size->each > 0 || all == 0;
    size->bytes = QUO_MAX(each * all, usual * all + excess);
    /* Partitions that move to a node at once take each step together, within a second. */
    size->seconds =
        QUO_MAX(QUO_MAX(each * most_copies, excess) / QUO_MEND_RATE, most / QUO_MOVES_NODE_MAX) +
        LEAST_S;
}
