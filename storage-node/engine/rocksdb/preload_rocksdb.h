/* RocksDB opens only a few tables at a start. It opens each of the others for the first request
 * that needs it, which then waits until the table's whole index and filter are read. So the keeper
 * opens them in advance. */
#ifndef QUORATE_NODE_ENGINE_PRELOAD_ROCKSDB_H
#define QUORATE_NODE_ENGINE_PRELOAD_ROCKSDB_H

struct rocks_store;

/* Opens at most as many tables as may stay open, unless the store is closing. Errors are left for
 * the reads to find. Runs in the keeper, which must not hold the gate. */
void quo_preload_tables(struct rocks_store *s);

#endif
