#include "api/shared/runtime/machine.h"

#include <inttypes.h>
#include <limits.h>
#include <sched.h>
#include <stdio.h>
#include <unistd.h>

#define NO_LIMIT UINT64_MAX

/* Reads the one or two numbers that a file begins with. A missing file, "max" and -1 set no limit,
 * and so return false. */
static bool read_limit_file(const char *folder, const char *name, uint64_t ret[2])
{
    char path[PATH_MAX];

    if (snprintf(path, sizeof path, "%s%s", folder, name) >= (int)sizeof path)
        return false;
    FILE *file = fopen(path, "re");
    if (file == NULL)
        return false;
    const int count = fscanf(file, "%" SCNu64 " %" SCNu64, &ret[0], &ret[1]);
    fclose(file);
    return count > 0 && ret[0] != NO_LIMIT;
}

static uint64_t read_memory_limit(const char *folder)
{
    static const char *const names[] = {"/memory.max", "/memory.high", "/memory.limit_in_bytes"};
    uint64_t least = NO_LIMIT, numbers[2];

    for (size_t i = 0; i < QUO_COUNT(names); i++)
        if (read_limit_file(folder, names[i], numbers))
            least = QUO_MIN(least, numbers[0]);
    return least;
}

/* A group may run for `quota` microseconds in each `period`. */
static uint64_t read_core_limit(const char *folder)
{
    uint64_t quota[2] = {0}, period[2] = {0};

    if (read_limit_file(folder, "/cpu.max", quota))
        period[0] = quota[1];
    else if (read_limit_file(folder, "/cpu.cfs_quota_us", quota))
        (void)read_limit_file(folder, "/cpu.cfs_period_us", period);
    return period[0] == 0 ? NO_LIMIT : (quota[0] + period[0] - 1) / period[0];
}

/* The limit of each enclosing group counts too. A container may see only its own group, at the top
 * of the mount, and the walk ends there. */
static uint64_t least_limit_in_cgroup_path(const char *root, const char *mount, const char *group,
                                           uint64_t (*read_limit)(const char *folder))
{
    char folder[PATH_MAX];
    const int top = snprintf(NULL, 0, "%s/sys/fs/cgroup/%s", root, mount);
    uint64_t least = NO_LIMIT;

    if (snprintf(folder, sizeof folder, "%s/sys/fs/cgroup/%s%s", root, mount, group) >=
        (int)sizeof folder)
        return least;
    for (char *end = folder + strlen(folder); end != NULL; end = strrchr(folder + top, '/')) {
        *end = '\0';
        const uint64_t limit = read_limit(folder);
        least = QUO_MIN(least, limit);
    }
    return least;
}

static FILE *open_proc_file(const char *root, const char *name)
{
    char path[PATH_MAX];

    snprintf(path, sizeof path, "%s/proc/%s", root, name);
    return fopen(path, "re");
}

/* Each line of /proc/self/cgroup is "number:controllers:group". Version 1 of cgroups mounts each
 * list of controllers under its own name. Version 2 has one mount, and an empty list. */
static uint64_t read_cgroup_limit(const char *root, uint64_t (*read_limit)(const char *folder))
{
    char line[PATH_MAX];
    uint64_t least = NO_LIMIT;
    FILE *file = open_proc_file(root, "self/cgroup");

    if (file == NULL)
        return least;
    while (fgets(line, sizeof line, file) != NULL) {
        char *rest = line;
        (void)strsep(&rest, ":");
        const char *controllers = strsep(&rest, ":"), *group = strsep(&rest, "\n");
        const uint64_t limit =
            group != NULL ? least_limit_in_cgroup_path(root, controllers, group, read_limit)
                          : NO_LIMIT;
        least = QUO_MIN(least, limit);
    }
    fclose(file);
    return least;
}

/* LXC sets a container's limit on a group above those that the container can see, and shows it only
 * in /proc/meminfo. The system call behind sysconf still gives the memory of the host. */
static uint64_t read_memory_total(const char *root)
{
    uint64_t total = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE), kib;
    FILE *file = open_proc_file(root, "meminfo");

    if (file == NULL)
        return total;
    if (fscanf(file, "MemTotal: %" SCNu64, &kib) == 1)
        total = QUO_MIN(total, kib * 1024);
    fclose(file);
    return total;
}

struct quo_machine quo_machine_read_limits(const char *root)
{
    const uint64_t memory = read_memory_total(root);
    const uint64_t memory_limit = read_cgroup_limit(root, read_memory_limit);
    const uint64_t core_limit = read_cgroup_limit(root, read_core_limit);
    cpu_set_t set;
    const uint64_t cores =
        sched_getaffinity(0, sizeof set, &set) == 0 ? (uint64_t)CPU_COUNT(&set) : 1;

    return (struct quo_machine){
        .memory_bytes = QUO_MIN(memory, memory_limit),
        .cores = (uint32_t)QUO_MAX(QUO_MIN(cores, core_limit), 1u),
    };
}
