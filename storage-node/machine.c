#include "storage-node/machine.h"

#include "quorate/base.h"

#define MIB (UINT64_C(1) << 20)
/* A node needs this much memory with its smallest caches. The caches get a quarter of any memory
 * beyond that. The kernel caches tables in the rest, and three nodes still fit on one machine. */
#define MEMORY_LEAST (512 * MIB)
#define CACHE_LEAST (64 * MIB)
#define RECORD_CACHE_SHARE 6u
#define BLOCK_CACHE_SHARE 12u

/* This does not grow with the memory, because a start must fit it into the disk's reserve. */
#define WRITE_BUFFER_BYTES (64 * MIB)

#define READERS_LEAST 4u
#define READERS_MOST 32u
#define CORES_PER_COMPACTION 2u
#define COMPACTIONS_MOST 8u

static uint64_t setting_or_default(uint64_t setting, uint64_t fitting)
{
    return setting != QUO_CONFIG_AUTO ? setting : fitting;
}

struct quo_node_sizes quo_machine_choose_sizes(struct quo_machine machine,
                                               const struct quo_node_settings *settings)
{
    const uint64_t memory =
        setting_or_default(settings->memory_bytes, machine.memory_bytes) / settings->shared_by;
    const uint32_t cores = machine.cores / (uint32_t)settings->shared_by;
    const uint64_t spare = memory - QUO_MIN(memory, MEMORY_LEAST);
    const uint32_t readers = QUO_MAX(cores, READERS_LEAST);
    const uint32_t compactions = QUO_MAX(cores / CORES_PER_COMPACTION, 1u);

    return (struct quo_node_sizes){
        .memory_bytes = memory,
        .record_cache_bytes = setting_or_default(settings->record_cache_bytes,
                                                 CACHE_LEAST + spare / RECORD_CACHE_SHARE),
        .cache_bytes =
            setting_or_default(settings->cache_bytes, CACHE_LEAST + spare / BLOCK_CACHE_SHARE),
        .write_buffer_bytes = setting_or_default(settings->write_buffer_bytes, WRITE_BUFFER_BYTES),
        .reader_threads =
            (uint32_t)setting_or_default(settings->reader_threads, QUO_MIN(readers, READERS_MOST)),
        .compaction_threads = (uint32_t)setting_or_default(settings->compaction_threads,
                                                           QUO_MIN(compactions, COMPACTIONS_MOST)),
    };
}
