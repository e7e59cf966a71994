/* The engines behind the store port. */
#ifndef QUORATE_NODE_ENGINE_H
#define QUORATE_NODE_ENGINE_H

#include "quorate/mailbox.h"
#include "quorate/store.h"

#define QUO_ENGINE_OPEN_TABLES 512

/* The RocksDB engine has two more families, which its users never see. */
#define QUO_FAMILY_ORDER ((enum quo_family)5) /* rocksdb/order_rocksdb.h */
#define QUO_FAMILY_LARGE ((enum quo_family)6) /* rocksdb/large_rocksdb.h */
#define QUO_DATABASE_FAMILIES 7
static_assert(QUO_FAMILY_COUNT == QUO_FAMILY_ORDER, "they follow the families of store.h");

struct quo_engine_options {
    const char *path;            /* data directory; made if missing (parent must exist) */
    struct quo_mailbox *mailbox; /* where completions are posted */
    uint64_t block_cache_bytes;
    uint64_t write_buffer_bytes;
    uint64_t changes_bytes;      /* for QUO_FAMILY_CHANGES; UINT64_MAX: it grows with the data */
    uint64_t disk_reserve_bytes; /* New data leaves these free, and commits a third of them. */
    uint64_t erase_every_ms;     /* between two rewrites of all tables; 0: there are none */
    uint32_t neighbours;         /* So many other nodes need as much room on the same disk. */
    uint32_t reader_threads;     /* 1 to 64: for single keys, and as many again for ranges */
    uint32_t compaction_threads; /* 0: one */
    uint32_t open_tables_max;    /* 0: QUO_ENGINE_OPEN_TABLES */
    uint32_t reclaim_every_ms;   /* between two looks for space to get back; 0: there are none */
    uint32_t partition_count;    /* used only to report progress and sizes */
    bool saves_space;            /* the last level is compressed with zstd, not LZ4 */
    bool has_turns;              /* the owner calls end_turn; else each load starts at once */
    /* Entries and deletion marks after which a range gives way if another one waits for a reader.
     * 0: half a million. */
    uint32_t range_steps_max;
    /* Told what an operator should know of: a dotted static name, and a sentence. From any thread.
     * NULL: nobody is. */
    void (*tell)(const char *event, const char *sentence);
};

/* RocksDB: one writer thread, one fsync per synced commit, readers for cache misses.
 * QUO_OK; QUO_CORRUPT: the log has a hole or files are damaged (the store must not be used);
 * QUO_IO_ERROR: cannot be opened, for instance because another process has it; QUO_NO_MEMORY; why
 * says it in a sentence.
 *
 * While the disk is full, commits end with QUO_DISK_FULL and reads go on; when there is room again,
 * a commit within some seconds succeeds. Closing requires that every commit and load was completed
 * and every pinned value released. */
enum quo_status quo_store_rocksdb_open(const struct quo_engine_options *options,
                                       struct quo_store **ret, char *why, size_t why_size);

/* Opens the store of a stopped node for `scan` and `close` alone, and changes nothing in `path`. A
 * node that starts meanwhile waits until it is closed. Returns as quo_store_rocksdb_open does, and
 * also, without a sentence, QUO_NOT_FOUND: there is no store; QUO_BUSY: a node has it open, and
 * RocksDB cannot read it safely. */
enum quo_status quo_store_rocksdb_open_read_only(const char *path, struct quo_store **ret,
                                                 char *why, size_t why_size);

/* Why the last commit that failed did so, in RocksDB's words; "" when none did. Requires a store of
 * quo_store_rocksdb_open. Loop thread; borrowed until the next turn. */
const char *quo_store_rocksdb_last_error(const struct quo_store *store);

/* Writes what an operator has to do about a damaged table that cannot be mended in place; "" when
 * there is none. Likewise. */
void quo_store_rocksdb_get_advice(struct quo_store *store, char *out, size_t size);

/* Returns how many partitions are still to be added to the key index. Likewise. */
uint32_t quo_store_rocksdb_count_unindexed(struct quo_store *store);

struct quo_store_figures {
    uint64_t memtable_bytes, cache_bytes, cache_pinned_bytes, table_bytes, live_bytes, keys;
    uint64_t compactions_running, flushes_running, compaction_pending_bytes, background_errors,
        write_stopped, commits, syncs, loads, reopened, erase_passes, damaged_blocks, holes,
        damaged_tables;
    uint64_t outdated_bytes, old_tables, unindexed_partitions, ranges_stopped;
    uint64_t disk_free_bytes, disk_bytes; /* 0: not known */
};
/* Likewise. Takes microseconds. */
void quo_store_rocksdb_get_metrics(struct quo_store *store, struct quo_store_figures *ret);

/* Keeps everything in memory, loses it at close. For tests. Commits complete in the next turn.
 * Returns NULL when out of memory. */
struct quo_store *quo_store_memory_new(struct quo_mailbox *mailbox);

/* Takes every write and finds nothing but META. For measuring everything but storage. */
struct quo_store *quo_store_null_new(struct quo_mailbox *mailbox);

#endif
