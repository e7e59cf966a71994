/* An index of the tombstones and expiring records of each partition, so that a sweep need not read
 * the other records. It is kept in pages under META:
 *
 *   0xffff "gone" be16 partition | be64 the earliest time in the page | be64 random number
 *       ->  for each entry: be64 time | be16 length | storage key
 *
 * While a partition's index is complete, each such record has an entry whose time is no later than
 * the moment when the record is gone. Entries may be outdated, so a sweep looks each record up.
 *
 * A write adds no row: its entry joins the partition's open page in memory, which the journal of
 * the trees restores after a crash. That page is stored when it is full or due, or the trees are
 * saved.
 *
 * The floors of kind cas may lag behind the others by days. So that sweeps do not read the entries
 * in between again and again, they move them to postponed pages, which sort after all others.
 */
#ifndef QUORATE_NODE_BACKGROUND_EXPIRY_INDEX_H
#define QUORATE_NODE_BACKGROUND_EXPIRY_INDEX_H

#include "quorate/base.h"
#include "quorate/limits.h"

#define QUO_EXPIRY_ENTRY_HEAD 10u /* the bytes of an entry before its key */
#define QUO_EXPIRY_PAGE_BYTES (QUO_EXPIRY_ENTRY_HEAD + QUO_STORAGE_KEY_MAX)
#define QUO_EXPIRY_KEY_LEN 24u
/* A postponed page has this bit in the time of its key. */
#define QUO_EXPIRY_POSTPONED (UINT64_C(1) << 63)

enum quo_expiry_index_state {
    QUO_EXPIRY_INDEX_INCOMPLETE, /* The next sweep reads the partition, and builds the index. */
    QUO_EXPIRY_INDEX_BUILDING,
    QUO_EXPIRY_INDEX_COMPLETE,
};

/* A page that is being filled. It starts zeroed. */
struct quo_expiry_page {
    uint64_t sequence; /* The group that stored it last. */
    size_t len;
    bool is_postponed;
    uint8_t bytes[QUO_EXPIRY_PAGE_BYTES];
};

struct quo_expiry_entry {
    uint64_t gone_ms;
    struct quo_slice key;
};

struct quo_group;

/* Returns the time for a record's entry. A distant expiry gets an earlier one, which grows with the
 * record's age, so that the entry of a record that is deleted soon does not stay for years. */
uint64_t quo_expiry_entry_ms(uint64_t gone_ms, uint64_t written_ms, uint64_t now_ms);

/* Returns false if the page is too full. A key that it already has keeps the earlier time. */
bool quo_expiry_page_add(struct quo_expiry_page *page, struct quo_expiry_entry entry);
/* Reads the entry at *at, 0 at first, and moves on. Returns false at the end. */
bool quo_expiry_page_next(struct quo_slice page, size_t *at, struct quo_expiry_entry *ret);
/* Returns the earliest time in the page, or UINT64_MAX if it is empty. */
uint64_t quo_expiry_page_first_ms(const struct quo_expiry_page *page);
/* Adds the page to the group unless it is empty, and empties it. */
void quo_expiry_page_store(struct quo_expiry_page *page, struct quo_group *group);
/* Like quo_expiry_page_store, but the entries stay as blanks, with the time UINT64_MAX. So the page
 * still fills at the same entry as in a replay of the journal. */
void quo_expiry_page_store_and_blank(struct quo_expiry_page *page, struct quo_group *group);

/* Returns the lowest key that a page of this partition and time can have. */
struct quo_slice quo_expiry_index_key(uint32_t partition, uint64_t first_ms,
                                      uint8_t out[QUO_EXPIRY_KEY_LEN]);
/* Returns the earliest time in the page that has this key. */
uint64_t quo_expiry_index_key_ms(struct quo_slice key);

#endif
