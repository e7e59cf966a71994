#include "storage-node/engine/rocksdb/sizes_rocksdb.h"

#include <stdlib.h>
#include <sys/eventfd.h>

#include "storage-node/engine/rocksdb/state_rocksdb.h"

/* A store is measured again when it has changed by this share, or at all in this time. */
#define CHANGE_ONE_IN 32u
#define STALE_MS 600000
#define REST_FACTOR 100 /* So measuring takes at most 1 % of the keeper's time. */

void quo_sizes_note_store_bytes(struct rocks_store *s, uint64_t bytes)
{
    struct quo_sizes *sizes = &s->sizes;
    const uint64_t change = QUO_MAX(bytes, sizes->asked_bytes) - QUO_MIN(bytes, sizes->asked_bytes);

    if (change == 0)
        return;
    const int64_t now_ms = quo_rocks_monotonic_ms();
    if (now_ms < atomic_load(&sizes->rests_until_ms) ||
        (change < bytes / CHANGE_ONE_IN && now_ms < sizes->asked_ms + STALE_MS))
        return;
    sizes->asked_bytes = bytes;
    sizes->asked_ms = now_ms;
    atomic_store(&sizes->is_wanted, true);
    (void)eventfd_write(s->keeper_bell, 1);
}

/* A range that cannot be measured counts as empty. Its readers will report the cause. */
static uint64_t measure_range(const struct rocks_store *s, int family, struct quo_slice lo,
                              struct quo_slice hi)
{
    const char *first = quo_database_slice_to_chars(lo), *end = quo_database_slice_to_chars(hi);
    char *message = NULL;
    uint64_t bytes = 0;

    rocksdb_approximate_sizes_cf(s->database.db, s->database.families[family], 1, &first, &lo.len,
                                 &end, &hi.len, &bytes, &message);
    rocksdb_free(message);
    return bytes;
}

/* The partition is followed by a namespace, whose first byte is never 0xff. */
static uint64_t measure_partition(const struct rocks_store *s, int family, uint16_t partition)
{
    uint8_t end[3] = {[2] = UINT8_MAX};

    quo_put_u16(end, partition);
    return measure_range(s, family, quo_slice(end, 2), quo_slice(end, sizeof end));
}

static int compare_larger_first(const void *a, const void *b)
{
    const struct quo_partition_size *left = a, *right = b;

    return (left->bytes < right->bytes) - (left->bytes > right->bytes);
}

/* Returns the number of partitions that have data. The key index is not sorted by partition, so
 * each is charged for it by its share of DATA. */
static uint32_t measure_all(struct rocks_store *s, struct quo_partition_size *ret)
{
    const struct quo_slice first = quo_slice("", 0), end = quo_slice("\xff\xff\xff", 3);
    const uint64_t data_bytes = measure_range(s, QUO_FAMILY_DATA, first, end);
    const double index_share =
        (double)measure_range(s, QUO_FAMILY_ORDER, first, end) / (double)QUO_MAX(data_bytes, 1u);
    uint32_t count = 0;

    for (uint32_t i = 0; i < s->partition_count && !atomic_load(&s->reclaim.is_interrupted); i++) {
        const uint64_t own = measure_partition(s, QUO_FAMILY_DATA, (uint16_t)i);
        const uint64_t bytes = own + (uint64_t)((double)own * index_share) +
                               measure_partition(s, QUO_FAMILY_LARGE, (uint16_t)i);
        if (bytes > 0)
            ret[count++] = (struct quo_partition_size){bytes, (uint16_t)i};
    }
    qsort(ret, count, sizeof *ret, compare_larger_first);
    return count;
}

void quo_sizes_measure_if_wanted(struct rocks_store *s)
{
    struct quo_sizes *sizes = &s->sizes;

    if (s->database.db == NULL || s->partition_count == 0 ||
        !atomic_exchange(&sizes->is_wanted, false))
        return;
    struct quo_partition_size *ranked = calloc(s->partition_count, sizeof *ranked);
    if (ranked == NULL)
        return;
    const int64_t begin_ms = quo_rocks_monotonic_ms();
    const uint32_t count = measure_all(s, ranked);
    if (atomic_load(&s->reclaim.is_interrupted)) {
        atomic_store(&sizes->is_wanted, true);
        free(ranked);
        return;
    }
    atomic_store(&sizes->rests_until_ms,
                 begin_ms + QUO_MIN((quo_rocks_monotonic_ms() - begin_ms) * REST_FACTOR, STALE_MS));
    pthread_mutex_lock(&s->mutex);
    free(sizes->ranked);
    sizes->ranked = ranked;
    sizes->count = count;
    pthread_mutex_unlock(&s->mutex);
}

struct quo_partition_size quo_sizes_rank_partition(struct quo_store *store, uint32_t rank)
{
    struct rocks_store *s = rocks_of(store);
    struct quo_partition_size size = {0};

    pthread_mutex_lock(&s->mutex);
    if (rank < s->sizes.count)
        size = s->sizes.ranked[rank];
    pthread_mutex_unlock(&s->mutex);
    return size;
}
