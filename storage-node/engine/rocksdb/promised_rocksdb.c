#include "storage-node/engine/rocksdb/promised_rocksdb.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "storage-node/engine/rocksdb/database_rocksdb.h"

/* At most this many stored keys are read, because more would fill the bitmap anyway. Releases that
 * wrote every promise have left one for each key. */
#define KEYS_MAX 1000000u

/* A key that shares its bit with another only costs one more lookup when it is read. */
static uint32_t filter_bit_for_key(struct quo_slice key)
{
    return (uint32_t)XXH3_64bits(key.data, key.len) % QUO_PROMISED_KEYS;
}

static bool has_bit(const _Atomic uint64_t *words, uint32_t number)
{
    return (atomic_load_explicit(&words[number / 64], memory_order_relaxed) >> number % 64 & 1) !=
           0;
}

/* The bit is nearly always set already, and reading it is cheaper than writing it. */
static void set_bit(_Atomic uint64_t *words, uint32_t number)
{
    if (!has_bit(words, number))
        atomic_fetch_or(&words[number / 64], UINT64_C(1) << number % 64);
}

void quo_promise_filter_add(struct quo_promise_filter *promised, struct quo_slice key)
{
    set_bit(promised->partitions, quo_database_partition_of_key(key));
    set_bit(promised->keys, filter_bit_for_key(key));
}

static void seek_partition(rocksdb_iterator_t *iterator, uint32_t partition)
{
    uint8_t at[2];

    quo_put_u16(at, (uint16_t)partition);
    rocksdb_iter_seek(iterator, (const char *)at, sizeof at);
}

/* Adds the first KEYS_MAX keys, and after those only the first key of each partition. */
static void add_stored_keys_to_filter(struct quo_promise_filter *promised,
                                      rocksdb_iterator_t *iterator)
{
    uint32_t count = 0;

    seek_partition(iterator, 0);
    while (rocksdb_iter_valid(iterator)) {
        struct quo_slice key;

        key.data = (const uint8_t *)rocksdb_iter_key(iterator, &key.len);
        quo_promise_filter_add(promised, key);
        if (++count < KEYS_MAX) {
            rocksdb_iter_next(iterator);
            continue;
        }
        atomic_store(&promised->too_many, true);
        if (quo_database_partition_of_key(key) + 1 == QUO_PROMISED_MAX)
            return;
        seek_partition(iterator, quo_database_partition_of_key(key) + 1);
    }
}

void quo_promise_filter_load(struct quo_promise_filter *promised, rocksdb_t *db,
                             rocksdb_column_family_handle_t *promises)
{
    rocksdb_readoptions_t *options = rocksdb_readoptions_create();
    char *message = NULL;

    /* An iterator that heeds range deletions hides some errors, see scan_rocksdb.c. */
    rocksdb_readoptions_set_ignore_range_deletions(options, 1);
    rocksdb_readoptions_set_fill_cache(options, 0);
    rocksdb_readoptions_set_total_order_seek(options, 1);
    rocksdb_iterator_t *iterator = rocksdb_create_iterator_cf(db, options, promises);
    add_stored_keys_to_filter(promised, iterator);
    rocksdb_iter_get_error(iterator, &message);
    rocksdb_iter_destroy(iterator);
    rocksdb_readoptions_destroy(options);
    if (message == NULL)
        atomic_store(&promised->complete, true);
    rocksdb_free(message);
}

bool quo_promise_filter_lacks_key(const struct quo_promise_filter *promised, struct quo_slice key)
{
    return atomic_load(&promised->complete) && !atomic_load(&promised->too_many) &&
           !has_bit(promised->keys, filter_bit_for_key(key));
}

bool quo_promise_filter_may_have_in_range(struct quo_promise_filter *promised, rocksdb_t *db,
                                          rocksdb_column_family_handle_t *promises,
                                          struct quo_slice lo, struct quo_slice hi)
{
    /* If hi is just a partition number, no key of that partition is below it. */
    const uint32_t end = quo_database_partition_of_key(hi) + (hi.len > 2);

    if (!atomic_load(&promised->complete))
        quo_promise_filter_load(promised, db, promises);
    if (!atomic_load(&promised->complete))
        return true;
    for (uint32_t partition = quo_database_partition_of_key(lo); partition < end; partition++)
        if (has_bit(promised->partitions, partition))
            return true;
    return false;
}
