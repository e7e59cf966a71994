/* Maps that change under running loops. */
#include <limits.h>
#include <pthread.h>
#include <sys/resource.h>

#include "quorate/loop.h"
#include "quorate/map_file.h"
#include "quorate/map_snapshot.h"
#include "tests/support/test.h"

#define LOOPS 3u
#define LAST_EPOCH 60u

static struct quo_map_snapshot *make(uint32_t epoch)
{
    struct quo_map_snapshot *snapshot;
    char text[512], why[200];
    const int len = snprintf(
        text, sizeof text,
        "{\"cluster\": \"a1\", \"epoch\": %u, \"replicas\": 1, \"partitions\": 1024,"
        " \"nodes\": [{\"name\": \"n\", \"replica\": \"b2\", \"host\": \"h%u\", \"port\": 1}],"
        " \"namespaces\": [{\"id\": 1, \"name\": \"ns\", \"kind\": \"lww\","
        " \"timeout_ms\": %u}], \"wanted\": []}",
        epoch, epoch, 100 + epoch);
    if (quo_map_snapshot_parse(quo_slice(text, (size_t)len), &snapshot, why, sizeof why) != QUO_OK)
        fail_msg("%s", why);
    return snapshot;
}

/* A loop in a thread of its own, with its own map. */
struct follower {
    pthread_t thread;
    pthread_barrier_t *ready;
    struct quo_map_snapshot *first;
    struct quo_loop *loop;
    struct quo_map *map;
    struct quo_map_inbox inbox;
    uint32_t taken;
};

static void take(struct quo_task *task)
{
    struct follower *follower = QUO_CONTAINER_OF(task, struct follower, inbox.task);
    struct quo_map_snapshot *newer = quo_map_inbox_take(&follower->inbox);
    char host[16];

    assert_true(newer->map.epoch > follower->map->epoch);
    quo_map_adopt_newer(follower->map, &newer->map);
    snprintf(host, sizeof host, "h%u", (unsigned)newer->map.epoch);
    assert_string_equal(follower->map->nodes[0].host, host);
    assert_int_equal(follower->map->namespaces[0].timeout_ms, 100 + newer->map.epoch);
    follower->taken++;
    if (newer->map.epoch == LAST_EPOCH)
        quo_loop_stop(follower->loop);
    quo_map_snapshot_release(newer);
}

static void *run(void *context)
{
    struct follower *follower = context;

    follower->loop = quo_loop_new();
    follower->map = quo_map_snapshot_copy_map(follower->first);
    quo_map_snapshot_release(follower->first);
    follower->inbox.task.run = take;
    follower->inbox.mailbox = quo_loop_mailbox(follower->loop);
    pthread_barrier_wait(follower->ready);
    quo_loop_run(follower->loop);
    pthread_barrier_wait(follower->ready);
    quo_loop_free(follower->loop);
    quo_map_free(follower->map);
    return NULL;
}

TEST(every_loop_ends_with_the_newest)
{
    struct follower followers[LOOPS] = {0};
    struct quo_map_snapshot *first = make(1);
    pthread_barrier_t ready;

    pthread_barrier_init(&ready, NULL, LOOPS + 1);
    for (uint32_t i = 0; i < LOOPS; i++) {
        followers[i].ready = &ready;
        followers[i].first = quo_map_snapshot_acquire(first);
        assert_int_equal(pthread_create(&followers[i].thread, NULL, run, &followers[i]), 0);
    }
    quo_map_snapshot_release(first);
    pthread_barrier_wait(&ready);
    for (uint32_t epoch = 2; epoch <= LAST_EPOCH; epoch++) {
        struct quo_map_snapshot *newer = make(epoch);
        for (uint32_t i = 0; i < LOOPS; i++)
            quo_map_inbox_post(&followers[i].inbox, quo_map_snapshot_acquire(newer));
        quo_map_snapshot_release(newer);
    }
    pthread_barrier_wait(&ready);
    for (uint32_t i = 0; i < LOOPS; i++) {
        pthread_join(followers[i].thread, NULL);
        assert_in_range(followers[i].taken, 1, LAST_EPOCH);
        assert_null(quo_map_inbox_take(&followers[i].inbox));
    }
    pthread_barrier_destroy(&ready);
}

/* Each step of a plan brings every loop a map, while requests wait for the kernel to clear pages.
 */
TEST(the_next_map_takes_the_memory_of_the_last)
{
    long least = LONG_MAX;

    for (uint32_t epoch = 1; epoch <= 10; epoch++) {
        struct rusage before, after;
        getrusage(RUSAGE_SELF, &before);
        struct quo_map_snapshot *snapshot = make(epoch);
        struct quo_map *map = quo_map_snapshot_copy_map(snapshot);
        getrusage(RUSAGE_SELF, &after);
        assert_int_equal(map->epoch, epoch);
        quo_map_free(map);
        quo_map_snapshot_release(snapshot);
        least = QUO_MIN(least, after.ru_minflt - before.ru_minflt);
    }
    /* A page holds some thirty partitions of the 1,024. */
    assert_in_range(least, 0, 16);
}

/* A map of two nodes, of which one leaves, with all that a map can have. */
static struct quo_map_snapshot *make_large(void)
{
    struct quo_map_snapshot *first = make(1), *large;
    struct quo_map *map = quo_map_snapshot_copy_map(first);
    struct quo_text text = {0};
    char why[200];

    map->nodes[1] = map->nodes[0];
    map->nodes[1].replica++;
    snprintf(map->nodes[1].name, sizeof map->nodes[1].name, "another");
    map->nodes[0].leaving = true;
    map->nodes[0].weight = 77;
    map->node_count = 2;
    map->namespaces[1] = map->namespaces[0];
    map->namespaces[1].id++;
    snprintf(map->namespaces[1].name, sizeof map->namespaces[1].name, "more");
    map->namespace_count = 2;
    map->proxies[0] = (struct quo_proxy_info){.name = "proxy", .host = "host", .port = 5};
    map->proxy_count = 1;
    map->plan = (struct quo_map_plan){.id = 1, .destroyed = true};
    map->entries_digest = quo_map_digest_entries(map);
    quo_map_compute_target_replicas(map, true);
    quo_map_write(map, &text);
    quo_map_free(map);
    if (quo_map_snapshot_parse(quo_slice(text.data, text.size), &large, why, sizeof why) != QUO_OK)
        fail_msg("%s", why);
    quo_text_free(&text);
    quo_map_snapshot_release(first);
    return large;
}

TEST(nothing_of_a_map_is_left_in_the_next)
{
    char why[200];
    struct quo_map *expected = calloc(1, sizeof *expected);
    struct quo_map_snapshot *large = make_large();

    assert_int_equal(large->map.wanted[0][0], 2);
    quo_map_snapshot_release(large);
    struct quo_map_snapshot *small = make(2);
    assert_ptr_equal(small, large);
    assert_int_equal(quo_map_parse(small->text, expected, why, sizeof why), QUO_OK);
    assert_memory_equal(&small->map, expected, sizeof *expected);

    struct quo_map *copy = quo_map_snapshot_copy_map(small);
    assert_int_equal(copy->wanted[0][0], 0);
    quo_map_free(copy);
    quo_map_snapshot_release(small);
    free(expected);
}

TEST(the_text_is_kept_without_its_mark)
{
    struct quo_map_snapshot *snapshot;
    char why[200];
    assert_int_equal(
        quo_map_snapshot_parse(quo_slice_of("\xef\xbb\xbf{\"x\""), &snapshot, why, sizeof why),
        QUO_INVALID);
    assert_string_equal(why, "line 1: unknown member 'x'");
    struct quo_map_snapshot *good = make(7);
    assert_int_equal(good->text.data[0], '{');
    assert_int_equal(good->text.data[good->text.len - 1], '}');
    quo_map_snapshot_release(good);
    assert_int_equal(quo_map_snapshot_read_file("/nonexistent/map", &snapshot, why, sizeof why),
                     QUO_NOT_FOUND);
    assert_string_equal(why, "/nonexistent/map: No such file or directory");
}

/* The memory of a map that nobody holds any more is used for the next one. */
TEST(a_removed_node_keeps_nothing_of_an_earlier_map)
{
    static const char *const removed[] = {"\"name\": \"node-10\", \"zone\": \"east\"",
                                          "\"name\": \"n1\""};
    struct quo_map_snapshot *snapshot = NULL;
    char text[512], why[200];

    for (size_t i = 0; i < QUO_COUNT(removed); i++) {
        quo_map_snapshot_release(snapshot);
        snprintf(
            text, sizeof text,
            "{\"cluster\": \"a1\", \"epoch\": 1, \"replicas\": 1, \"namespaces\": [],"
            " \"nodes\": [{\"name\": \"n\", \"replica\": \"b2\", \"host\": \"h\", \"port\": 1}],"
            " \"removed\": [{%s, \"time\": 1}]}",
            removed[i]);
        if (quo_map_snapshot_parse(quo_slice_of(text), &snapshot, why, sizeof why) != QUO_OK)
            fail_msg("%s", why);
    }
    assert_string_equal(snapshot->map.removed[0].name, "n1");
    assert_string_equal(snapshot->map.removed[0].zone, "");
    quo_map_snapshot_release(snapshot);
}
