/* The sizes that a node takes from its machine. */
#include <stdio.h>
#include <stdlib.h>

#include "quorate/base.h"
#include "storage-node/machine.h"
#include "tests/support/test.h"

#define MIB (UINT64_C(1) << 20)
#define GIB (1024 * MIB)

static char root[64];
static struct quo_node_settings settings;

static void run_shell(const char *script, const char *path, const char *text)
{
    char command[512];

    snprintf(command, sizeof command, "cd %s && path='%s' text='%s' && %s", root, path, text,
             script);
    assert_int_equal(system(command), 0); /* NOLINT(cert-env33-c) */
}

static void write_file(const char *path, const char *text)
{
    run_shell("mkdir -p ${path%/*} && echo \"$text\" > $path", path, text);
}

static int begin(void **state)
{
    (void)state;
    settings.memory_bytes = settings.record_cache_bytes = settings.cache_bytes = QUO_CONFIG_AUTO;
    settings.reader_threads = settings.compaction_threads = QUO_CONFIG_AUTO;
    snprintf(root, sizeof root, "/tmp/quorate-machine-XXXXXX");
    return mkdtemp(root) == NULL;
}

static int end(void **state)
{
    (void)state;
    run_shell("rm -r $path", root, "");
    return 0;
}

AROUND_EACH_TEST(begin, end);

static uint64_t measure_memory(void)
{
    return quo_machine_measure(root).memory_bytes;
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
        const struct quo_node_sizes sizes = quo_machine_share(rows[i].machine, &settings);
        assert_int_equal(sizes.record_cache_bytes, rows[i].record_mib * MIB);
        assert_int_equal(sizes.cache_bytes, rows[i].block_mib * MIB);
        assert_int_equal(sizes.reader_threads, rows[i].readers);
        assert_int_equal(sizes.compaction_threads, rows[i].compactions);
    }
}

TEST(what_is_set_counts)
{
    const struct quo_machine large = {128 * GIB, 96};

    settings.memory_bytes = 2 * GIB;
    settings.record_cache_bytes = 0;
    settings.reader_threads = 64;
    const struct quo_node_sizes sizes = quo_machine_share(large, &settings);
    assert_int_equal(sizes.record_cache_bytes, 0);
    assert_int_equal(sizes.cache_bytes, 192 * MIB);
    assert_int_equal(sizes.reader_threads, 64);
}
