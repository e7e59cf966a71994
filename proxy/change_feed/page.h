/* The state of one request for changes, which page.c and reads.c share. */
#ifndef QUORATE_CHANGES_PAGE_H
#define QUORATE_CHANGES_PAGE_H

#include "proxy/change_feed/lines.h"

/* This holds one node's answer in the current round. */
struct quo_changes_source {
    enum quo_status
        status; /* QUO_UNAVAILABLE if it was silent; QUO_NOT_FOUND if it is not needed */
    bool more;
    bool is_unexplained; /* Its cursor is void, and it knows of no loss [Y9]. */
    struct quo_slice lines;
    size_t taken; /* The bytes of the lines whose records are in the page's table. */
};

/* A record that the lines of this round name. */
struct quo_changes_record {
    struct quo_changes_page *page;
    struct quo_line line; /* The first line that named it. */
    struct quo_changed item;
    bool is_due;    /* It has to be read in this phase. */
    bool is_read;   /* `item` and `answered` are the result of a strong read. */
    bool is_passed; /* A cursor has passed one of its lines, so the client must hear of it. */
    uint8_t answered_count;
    uint64_t answered[QUO_MEMBERS_MAX];
};

struct quo_changes_page {
    struct quo_job job;
    quo_changes_fn *answer;
    void *context;
    struct quo_changes_request request;
    struct quo_position position;
    bool has_moved; /* A cursor has moved in some round. */
    uint8_t rounds;
    uint32_t pauses;
    struct quo_changes_answer failure; /* The answer if the time ends without progress. */

    /* The current round */
    uint32_t node_count, first_node;
    struct quo_changes_source sources[QUO_NODES_MAX]; /* By the node's index in the map. */
    bool has_answered[QUO_NODES_MAX];                 /* The source's status is QUO_OK. */
    uint32_t lacking;                                 /* Partitions left out [Y10]. */
    uint64_t epochs;                                  /* sum_partition_epochs() as a round began. */
    uint64_t now_ms;                                  /* The earliest of the nodes' clocks. */
    uint8_t *lines;                                   /* Holds the changes that the nodes sent. */
    size_t held_bytes;                                /* The largest size of `lines` so far. */
    struct quo_changes_record *records;               /* [limit] */
    uint32_t record_count;
    uint16_t *slots; /* A hash table of the records' indices plus 1; [2 * limit]. */
    uint32_t next_read, reads_pending;
    size_t value_bytes;
    bool reads_all; /* The second phase, which asks all replicas. */

    struct quo_changed *items; /* [limit] */
    uint8_t prefix[];
};

static inline bool quo_changes_is_snapshot_tail(const struct quo_changes_page *page)
{
    return !quo_version_is_none(page->request.snapshot);
}

/* reads.c */

/* Takes records from the sources in turn, and reads them [Y3]. Then it calls
 * quo_changes_on_records_read, perhaps before it returns. */
void quo_changes_read_records(struct quo_changes_page *page);
/* Moves the node's cursor past as many of its lines as the reads allow [Y4]. Returns whether that
 * was all of them. */
bool quo_changes_advance_cursor(struct quo_changes_page *page, uint32_t node);
/* Fills `items` with what the cursors have passed, and returns how many there are. */
uint32_t quo_changes_collect_items(struct quo_changes_page *page);
/* Frees what the round's records hold. */
void quo_changes_free_records(struct quo_changes_page *page);

/* page.c */

void quo_changes_on_records_read(struct quo_changes_page *page);

#endif
