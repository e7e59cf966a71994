/* The state of one request for changes, which page.c, reads.c and ahead.c share. */
#ifndef QUORATE_CHANGES_PAGE_H
#define QUORATE_CHANGES_PAGE_H

#include "proxy/change_feed/lines.h"

/* This holds one node's answer in the current round. */
struct quo_changes_source {
    enum quo_status
        status; /* QUO_UNAVAILABLE if it was silent; QUO_NOT_FOUND if it is not needed */
    bool more;
    bool is_unexplained; /* Its cursor is void, and it knows of no loss [Y9]. */
    bool has_forgotten;  /* It may have lost lines since the last complete page [Y12]. */
    struct quo_slice lines;
    size_t taken; /* The bytes of the lines whose records are in the page's table. */
};

/* A record that the lines of this round name. */
struct quo_changes_record {
    struct quo_changes_page *page;
    struct quo_line line; /* The first line that named it. */
    struct quo_changed item;
    bool is_due;          /* It has to be read in this phase. */
    bool is_read;         /* `item` and `answered` are the result of a strong read. */
    bool is_out_of_reach; /* Its read has found no quorum, for the record or for its decision. */
    bool is_passed;       /* A cursor has passed one of its lines, so the client must hear of it. */
    uint8_t answered_count;
    uint64_t answered[QUO_MEMBERS_MAX];
};

struct quo_changes_page {
    struct quo_job job;
    quo_changes_fn *answer;
    void *context;
    struct quo_changes_request request;
    struct quo_position position;
    bool has_moved;  /* A cursor has moved in some round. */
    bool awaits_all; /* A late node was needed as a witness, so no round goes on without them. */
    uint8_t rounds;
    struct quo_waited waited;
    uint32_t pauses;
    struct quo_changes_answer failure; /* The answer if the time ends without progress. */

    /* The current round */
    uint32_t node_count, first_node;
    struct quo_changes_source sources[QUO_NODES_MAX]; /* By the node's index in the map. */
    bool has_answered[QUO_NODES_MAX];                 /* The source's status is QUO_OK. */
    bool will_answer[QUO_NODES_MAX]; /* Or else it only has to learn of newer entries. */
    bool has_called_witness;
    uint32_t lacking;                   /* Partitions left out [Y10]. */
    uint64_t epochs;                    /* The map's summary had these as a round began, */
    uint32_t filled_epoch;              /* and this. */
    uint64_t now_ms;                    /* The earliest of the nodes' clocks. */
    uint8_t *lines;                     /* Holds the changes that the nodes sent. */
    size_t held_bytes;                  /* The largest size of `lines` so far. */
    struct quo_changes_record *records; /* [limit] */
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

/* ahead.c */

/* Returns whether the line stands for a fill that may hold news for the follower. */
bool quo_changes_needs_witness(const struct quo_changes_page *page, const struct quo_line *line);
/* Returns whether all of the position's witnesses are among these nodes, and still fit to be one.
 */
bool quo_changes_has_all_witnesses(const struct quo_changes_page *page, const bool *nodes);
/* Makes one of the witnesses that the node's line names a witness of the position. Returns false if
 * none has answered; if none ever will, the node's status becomes QUO_TOO_OLD, or QUO_NOT_REPLICA
 * if only the snapshot lacks them. */
bool quo_changes_call_witness(struct quo_changes_page *page, uint32_t node,
                              const struct quo_line *line);
/* Drops the cursors ahead if other partitions have to be `skipped` now, or a witness is missing.
 * Returns whether there were any; then the nodes' answers are of no use. */
bool quo_changes_take_back_if_outdated(struct quo_changes_page *page, uint64_t skipped);
/* Makes the cursors ahead count if the witnesses are at their ends. Otherwise it takes the nodes
 * with such a cursor out of `is_at_end`. */
void quo_changes_confirm_ahead(struct quo_changes_page *page, bool *is_at_end);

/* page.c */

void quo_changes_on_records_read(struct quo_changes_page *page);

#endif
