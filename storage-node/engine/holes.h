/* The list of holes: the key ranges in which a store may have lost entries, each with the damaged
 * table block that caused it. It is saved in a file beside the tables.
 *
 * Threads: the caller's. The functions that take a directory block on I/O.
 */
#ifndef QUORATE_NODE_HOLES_H
#define QUORATE_NODE_HOLES_H

#include "quorate/store.h"
#include "storage-node/engine/rocksdb/table_block.h"

#define QUO_HOLES_MAX 64u /* a disk with more damage is not worth repairing */

struct quo_hole_entry {
    struct quo_hole_entry *next;
    uint64_t id;
    struct quo_hole hole;         /* its bounds point into `keys` */
    struct quo_table_block block; /* Its size is 0 if the hole is one lost large record. */
    bool emptied; /* the block was taken out of its table, or the record's stub deleted */
    bool told;    /* the hole has been announced since this process started */
    uint8_t keys[];
};

struct quo_hole_list {
    struct quo_hole_entry *first; /* newest first */
    uint32_t count;
    uint64_t last_id;
};

/* Copies the keys. Returns NULL at the limit or when out of memory. */
struct quo_hole_entry *quo_holes_add(struct quo_hole_list *list, const struct quo_hole *hole,
                                     const struct quo_table_block *block);
/* Frees the entry of this id, if there is one. */
void quo_holes_remove(struct quo_hole_list *list, uint64_t id);
struct quo_hole_entry *quo_holes_find_by_block(const struct quo_hole_list *list,
                                               const struct quo_table_block *block);
void quo_holes_free(struct quo_hole_list *list);

/* Reads the saved list into an empty one. Returns QUO_OK, also if there is no file; QUO_CORRUPT,
 * QUO_IO_ERROR or QUO_NO_MEMORY. */
enum quo_status quo_holes_read_file(struct quo_hole_list *list, int directory);
/* Saves the list. Returns QUO_OK once it is durable, or QUO_IO_ERROR or QUO_NO_MEMORY. */
enum quo_status quo_holes_write_file(const struct quo_hole_list *list, int directory);

#endif
