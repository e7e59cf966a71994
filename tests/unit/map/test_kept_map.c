/* The map that a program keeps for its next start, and when it goes on with that. */
#include <unistd.h>

#include "quorate/kept_map.h"
#include "quorate/map_file.h"
#include "tests/support/test.h"

static char directory[] = "/tmp/quorate-test-XXXXXX";
static char why[256];

static int make_directory(void **state)
{
    (void)state;
    return mkdtemp(directory) == NULL ? 1 : 0;
}
static int remove_directory(void **state)
{
    char path[64];

    (void)state;
    snprintf(path, sizeof path, "%s/" QUO_KEPT_MAP_NAME, directory);
    unlink(path);
    return rmdir(directory);
}

AROUND_ALL_TESTS(make_directory, remove_directory);

static struct quo_map_snapshot *make_map(const char *cluster, uint32_t epoch)
{
    struct quo_map_snapshot *snapshot;
    char text[512];

    snprintf(text, sizeof text,
             "{\"cluster\": \"%s\", \"epoch\": %u, \"replicas\": 1, \"partitions\": 8,"
             " \"nodes\": [{\"name\": \"n\", \"replica\": \"b2\", \"host\": \"h\", \"port\": 1}],"
             " \"namespaces\": [{\"id\": 1, \"name\": \"ns\", \"kind\": \"lww\"}]}",
             cluster, (unsigned)epoch);
    if (quo_map_snapshot_parse(quo_slice_of(text), &snapshot, why, sizeof why) != QUO_OK)
        fail_msg("%s", why);
    return snapshot;
}

/* One that says itself who holds the partitions, of which the first moved in epoch `moved`. */
static struct quo_map_snapshot *make_moved(uint32_t epoch, uint32_t moved)
{
    struct quo_map_snapshot *first = make_map("a1", epoch), *snapshot;
    struct quo_map *map = quo_map_snapshot_copy_map(first);
    struct quo_text text = {0};

    map->nodes[1] = map->nodes[0];
    map->nodes[1].replica = 0xb3;
    map->nodes[1].port = 2;
    snprintf(map->nodes[1].name, sizeof map->nodes[1].name, "m");
    map->node_count = 2;
    for (uint32_t i = 0; i < map->partition_count; i++)
        map->entries[i].epoch = 1;
    map->entries[0].epoch = moved;
    map->entries[0].replicas[0] = moved % 2 == 0 ? 0xb3 : 0xb2;
    map->entries_digest = quo_map_digest_entries(map);
    quo_map_write(map, &text);
    if (quo_map_snapshot_parse(quo_slice(text.data, text.size), &snapshot, why, sizeof why) !=
        QUO_OK)
        fail_msg("%s", why);
    quo_text_free(&text);
    quo_map_free(map);
    quo_map_snapshot_release(first);
    return snapshot;
}

static void keep_one(struct quo_map_snapshot *map)
{
    assert_int_equal(quo_kept_map_write(directory, map->text, why, sizeof why), QUO_OK);
    quo_map_snapshot_release(map);
}

static void keep(const char *cluster, uint32_t epoch)
{
    keep_one(make_map(cluster, epoch));
}

/* The epoch that a program starts with that has this map file. */
static uint32_t start_with(struct quo_map_snapshot *file)
{
    struct quo_map_snapshot *kept =
        quo_kept_map_read_if_preferred(directory, &file->map, why, sizeof why);
    const uint32_t epoch = kept != NULL ? kept->map.epoch : file->map.epoch;

    quo_map_snapshot_release(kept);
    quo_map_snapshot_release(file);
    return epoch;
}

static uint32_t start(void)
{
    return start_with(make_map("a1", 5));
}

TEST(the_newer_one_of_the_same_cluster_counts)
{
    assert_int_equal(start(), 5);
    keep("a1", 6);
    assert_int_equal(start(), 6);
    keep("a1", 4);
    assert_int_equal(start(), 5);
    /* The program was set up anew for this cluster. */
    keep("a2", 6);
    assert_int_equal(start(), 5);
}

/* Somebody has raised the epoch of an old file, which names nodes that are gone. */
TEST(a_file_that_is_older_than_it_says_does_not_count)
{
    keep_one(make_moved(9, 8));
    assert_int_equal(start(), 9);
    assert_string_equal(why, "");
    for (uint32_t epoch = 9; epoch < 11; epoch++) {
        assert_int_equal(start_with(make_map("a1", epoch)), 9);
        assert_non_null(strstr(why, "does not say where partitions have moved"));
    }
    assert_int_equal(start_with(make_moved(12, 7)), 9);
    assert_non_null(strstr(why, "partitions have moved since this map was made"));
    assert_int_equal(start_with(make_moved(12, 11)), 12);
    assert_string_equal(why, "");
}

/* Earlier releases kept such a file, too: the right one has to help, whatever its epoch. */
TEST(a_mended_file_counts)
{
    for (uint32_t kept = 6; kept < 12; kept += 5) {
        keep("a1", kept);
        assert_int_equal(start_with(make_moved(9, 8)), 9);
        assert_string_equal(why, "");
    }
    keep_one(make_moved(12, 7));
    assert_int_equal(start_with(make_moved(9, 8)), 9);
}

TEST(what_cannot_be_read_does_not_count)
{
    assert_int_equal(quo_kept_map_write(directory, quo_slice_of("{"), why, sizeof why), QUO_OK);
    assert_int_equal(start(), 5);
}

TEST(it_says_where_nothing_can_be_kept)
{
    assert_int_equal(quo_kept_map_write("/proc/nowhere", quo_slice_of("{"), why, sizeof why),
                     QUO_IO_ERROR);
    assert_string_equal(why, "cannot write /proc/nowhere/MAP: No such file or directory");
}
