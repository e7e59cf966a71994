#include "storage-node/machine.h"

#include <limits.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "quorate/base.h"

#define MIB (UINT64_C(1) << 20)
/* With its smallest caches a node needs this much. Of what it may use beyond that, the caches get a
 * quarter: the kernel keeps the tables in the rest, and three nodes on one machine still fit. */
#define MEMORY_LEAST (512 * MIB)
#define CACHE_LEAST (64 * MIB)
#define RECORD_CACHE_SHARE 6u
#define BLOCK_CACHE_SHARE 12u

#define READERS_LEAST 4u
#define READERS_MOST 32u
#define CORES_PER_COMPACTION 2u
#define COMPACTIONS_MOST 8u

/* Of the file memory.NAME. One that is missing, or says "max", sets no limit. */
static uint64_t read_limit(const char *folder, const char *name)
{
    char path[PATH_MAX], text[32] = "", *end;

    if (snprintf(path, sizeof path, "%s/memory.%s", folder, name) >= (int)sizeof path)
        return UINT64_MAX;
    FILE *file = fopen(path, "re");
    if (file == NULL)
        return UINT64_MAX;
    (void)!fgets(text, sizeof text, file);
    fclose(file);
    const uint64_t limit = strtoull(text, &end, 10);
    return end != text ? limit : UINT64_MAX;
}

/* The limit of each enclosing group counts too. A container may see only its own group, at the top
 * of the mount, and the walk ends there. */
static uint64_t least_limit(const char *root, const char *mount, const char *group)
{
    char folder[PATH_MAX];
    const int top = snprintf(NULL, 0, "%s%s", root, mount);
    uint64_t least = UINT64_MAX;

    if (snprintf(folder, sizeof folder, "%s%s%s", root, mount, group) >= (int)sizeof folder)
        return least;
    for (char *end = folder + strlen(folder); end != NULL; end = strrchr(folder + top, '/')) {
        *end = '\0';
        least = QUO_MIN(least, read_limit(folder, "max"));
        least = QUO_MIN(least, read_limit(folder, "high"));
        least = QUO_MIN(least, read_limit(folder, "limit_in_bytes"));
    }
    return least;
}

static uint64_t read_cgroup_limit(const char *root)
{
    static const char version_1[] = ":memory:", version_2[] = "0::";
    char line[PATH_MAX];
    uint64_t least = UINT64_MAX;

    snprintf(line, sizeof line, "%s/proc/self/cgroup", root);
    FILE *file = fopen(line, "re");
    if (file == NULL)
        return least;
    while (fgets(line, sizeof line, file) != NULL) {
        const char *memory = strstr(line, version_1);
        uint64_t limit = UINT64_MAX;
        line[strcspn(line, "\n")] = '\0';
        if (memory != NULL)
            limit = least_limit(root, "/sys/fs/cgroup/memory", memory + strlen(version_1));
        else if (strncmp(line, version_2, strlen(version_2)) == 0)
            limit = least_limit(root, "/sys/fs/cgroup", line + strlen(version_2));
        least = QUO_MIN(least, limit);
    }
    fclose(file);
    return least;
}

struct quo_machine quo_machine_measure(const char *root)
{
    const uint64_t physical = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE);
    const uint64_t limit = read_cgroup_limit(root);
    cpu_set_t cores;

    return (struct quo_machine){
        .memory_bytes = QUO_MIN(physical, limit),
        .cores = sched_getaffinity(0, sizeof cores, &cores) == 0 ? (uint32_t)CPU_COUNT(&cores) : 1,
    };
}

static uint64_t setting_or(uint64_t setting, uint64_t fitting)
{
    return setting != QUO_CONFIG_AUTO ? setting : fitting;
}

struct quo_node_sizes quo_machine_share(struct quo_machine machine,
                                        const struct quo_node_settings *settings)
{
    const uint64_t memory = setting_or(settings->memory_bytes, machine.memory_bytes);
    const uint64_t spare = memory - QUO_MIN(memory, MEMORY_LEAST);
    const uint32_t readers = QUO_MAX(machine.cores, READERS_LEAST);
    const uint32_t compactions = QUO_MAX(machine.cores / CORES_PER_COMPACTION, 1u);

    return (struct quo_node_sizes){
        .memory_bytes = memory,
        .record_cache_bytes =
            setting_or(settings->record_cache_bytes, CACHE_LEAST + spare / RECORD_CACHE_SHARE),
        .cache_bytes = setting_or(settings->cache_bytes, CACHE_LEAST + spare / BLOCK_CACHE_SHARE),
        .reader_threads =
            (uint32_t)setting_or(settings->reader_threads, QUO_MIN(readers, READERS_MOST)),
        .compaction_threads = (uint32_t)setting_or(settings->compaction_threads,
                                                   QUO_MIN(compactions, COMPACTIONS_MOST)),
    };
}
