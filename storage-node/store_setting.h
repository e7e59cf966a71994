/* The node's only store: the configured engine, with the configured record cache in front of it.
 * Threads: the node's loop, except during start-up. */
#ifndef QUORATE_STORAGE_NODE_STORE_SETTING_H
#define QUORATE_STORAGE_NODE_STORE_SETTING_H

#include "quorate/mailbox.h"
#include "quorate/metrics.h"
#include "quorate/store.h"
#include "storage-node/machine.h"

#define QUO_NODE_STORE_PATH_MAX (QUO_CONFIG_TEXT_MAX + 8u)

/* Other engines keep nothing on disk. */
bool quo_node_uses_rocksdb(void);
const char *quo_node_store_path(char out[QUO_NODE_STORE_PATH_MAX]);

/* Fails the program if the store cannot be opened. `name_seed` must be random. */
struct quo_store *quo_node_open_store(struct quo_mailbox *mailbox,
                                      const struct quo_node_sizes *sizes, uint32_t open_tables_max,
                                      uint32_t partition_count, uint64_t name_seed);
/* Returns how many partitions the open store has yet to add to its key index. */
uint32_t quo_node_count_unindexed_partitions(void);

/* Callbacks for the admin pages, valid once the store is open. They ignore `context`. */
const char *quo_node_engine_last_error(void *context); /* "" if the engine works */
void quo_node_write_engine_advice(void *context, struct quo_text *text);
void quo_node_write_engine_metrics(void *context, struct quo_text *text);

#endif
