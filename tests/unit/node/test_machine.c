/* The sizes that a node takes from its machine. */
#include <stdio.h>
#include <sys/stat.h>

#include "quorate/base.h"
#include "storage-node/machine.h"
#include "tests/conformance/engine_fixture.h"

#define MIB (UINT64_C(1) << 20)
#define GIB (1024 * MIB)

static struct scratch scratch;
static struct quo_node_settings settings;

static void write_file(const char *name, const char *text)
{
    char path[256];

    snprintf(path, sizeof path, "%s/%s", scratch.root, name);
    for (char *end = path + strlen(scratch.root); (end = strchr(end + 1, '/')) != NULL;) {
        *end = '\0';
        mkdir(path, 0700);
        *end = '/';
    }
    FILE *file = fopen(path, "we");
    QUO_INVARIANT(file != NULL);
    fprintf(file, "%s\n", text);
    assert_int_equal(fclose(file), 0);
}

static int begin(void **state)
{
    (void)state;
    settings.memory_bytes = settings.record_cache_bytes = settings.cache_bytes = QUO_CONFIG_AUTO;
    settings.write_buffer_bytes = QUO_CONFIG_AUTO;
    settings.reader_threads = settings.compaction_threads = QUO_CONFIG_AUTO;
    settings.shared_by = 1;
    scratch_make(&scratch);
    return 0;
}

static int end(void **state)
{
    (void)state;
    scratch_remove(&scratch);
    return 0;
}

AROUND_EACH_TEST(begin, end);

static uint64_t measure_memory(void)
{
    return quo_machine_read_limits(scratch.root).memory_bytes;
}

TEST(the_least_limit_of_all_enclosing_groups_counts)
{
    const uint64_t physical = measure_memory();

    assert_true(physical > 300 * MIB);
    write_file("proc/self/cgroup", "0::/system.slice/quorate-node.service");
    write_file("sys/fs/cgroup/system.slice/quorate-node.service/memory.max", "max");
    assert_int_equal(measure_memory(), physical);
    write_file("sys/fs/cgroup/system.slice/memory.max", "314572800");
    assert_int_equal(measure_memory(), 300 * MIB);
    write_file("sys/fs/cgroup/system.slice/quorate-node.service/memory.high", "209715200");
    assert_int_equal(measure_memory(), 200 * MIB);
    write_file("sys/fs/cgroup/other.slice/memory.max", "1");
    assert_int_equal(measure_memory(), 200 * MIB);
}

TEST(a_container_sees_its_own_group_at_the_top)
{
    write_file("proc/self/cgroup", "0::/");
    write_file("sys/fs/cgroup/memory.max", "209715200");
    assert_int_equal(measure_memory(), 200 * MIB);
    write_file("proc/self/cgroup", "5:cpu:/docker/1f\n4:memory:/docker/1f");
    write_file("sys/fs/cgroup/memory/memory.limit_in_bytes", "104857600");
    assert_int_equal(measure_memory(), 100 * MIB);
}

TEST(an_lxc_container_shows_its_limit_only_in_meminfo)
{
    write_file("proc/self/cgroup", "0::/");
    write_file("sys/fs/cgroup/memory.max", "max");
    write_file("proc/meminfo", "MemTotal:         204800 kB\nMemFree:          102400 kB");
    assert_int_equal(measure_memory(), 200 * MIB);
}

static uint32_t measure_cores(void)
{
    return quo_machine_read_limits(scratch.root).cores;
}

TEST(a_quota_of_processor_time_limits_the_cores)
{
    const uint32_t cores = measure_cores();

    write_file("proc/self/cgroup", "0::/pod/container");
    write_file("sys/fs/cgroup/pod/container/cpu.max", "max 100000");
    assert_int_equal(measure_cores(), cores);
    write_file("sys/fs/cgroup/pod/container/cpu.max", "110000 100000");
    assert_int_equal(measure_cores(), QUO_MIN(cores, 2u));
    write_file("sys/fs/cgroup/pod/cpu.max", "50000 100000");
    assert_int_equal(measure_cores(), 1);

    write_file("proc/self/cgroup", "4:memory:/docker/1f\n3:cpu,cpuacct:/docker/1f");
    write_file("sys/fs/cgroup/cpu,cpuacct/cpu.cfs_period_us", "100000");
    write_file("sys/fs/cgroup/cpu,cpuacct/cpu.cfs_quota_us", "-1");
    assert_int_equal(measure_cores(), cores);
    write_file("sys/fs/cgroup/cpu,cpuacct/cpu.cfs_quota_us", "100000");
    assert_int_equal(measure_cores(), 1);
}

TEST(sizes_follow_the_machine)
{
    static const struct {
        struct quo_machine machine;
        uint64_t record_mib, block_mib;
        uint32_t readers, compactions;
    } rows[] = {
        {{256 * MIB, 1}, 64, 64, 4, 1},
        {{512 * MIB, 2}, 64, 64, 4, 1},
        {{2 * GIB, 8}, 320, 192, 8, 4},
        {{128 * GIB, 96}, 21824, 10944, 32, 8},
    };

    for (size_t i = 0; i < QUO_COUNT(rows); i++) {
        const struct quo_node_sizes sizes = quo_machine_choose_sizes(rows[i].machine, &settings);
        assert_int_equal(sizes.record_cache_bytes, rows[i].record_mib * MIB);
        assert_int_equal(sizes.cache_bytes, rows[i].block_mib * MIB);
        assert_int_equal(sizes.write_buffer_bytes, 64 * MIB);
        assert_int_equal(sizes.reader_threads, rows[i].readers);
        assert_int_equal(sizes.compaction_threads, rows[i].compactions);
    }
}

TEST(nodes_divide_the_machine_that_they_share)
{
    const struct quo_machine machine = {8 * GIB, 32};

    settings.shared_by = 4;
    const struct quo_node_sizes sizes = quo_machine_choose_sizes(machine, &settings);
    assert_int_equal(sizes.record_cache_bytes, 320 * MIB);
    assert_int_equal(sizes.reader_threads, 8);
    assert_int_equal(sizes.compaction_threads, 4);
    settings.memory_bytes = 4 * GIB;
    assert_int_equal(quo_machine_choose_sizes(machine, &settings).memory_bytes, GIB);
}

TEST(what_is_set_counts)
{
    const struct quo_machine large = {128 * GIB, 96};

    settings.memory_bytes = 2 * GIB;
    settings.record_cache_bytes = 0;
    settings.reader_threads = 64;
    settings.write_buffer_bytes = GIB;
    const struct quo_node_sizes sizes = quo_machine_choose_sizes(large, &settings);
    assert_int_equal(sizes.record_cache_bytes, 0);
    assert_int_equal(sizes.cache_bytes, 192 * MIB);
    assert_int_equal(sizes.write_buffer_bytes, GIB);
    assert_int_equal(sizes.reader_threads, 64);
}
