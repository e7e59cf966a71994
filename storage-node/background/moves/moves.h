/* What a server does about partitions that move to it or away from it, by itself, once their entry
 * is on disk (api/protocol/moves.md, "What nodes do in a move"):
 *
 *   emptying.c  who comes deletes what it has of the partition from earlier, before it serves
 *               anything of it; who has left deletes it some time later
 *   filling.c   who comes gets pages of records from one of the old replicas
 *   remaining.c of which namespaces there are any
 *   arrival.c   it is compared with all of them, takes over their gate, and is ready
 *   keyed.c     whether an addition to a counter was done before, by a replica that had its key
 *   report.c    tells of it
 */
#ifndef QUORATE_NODE_BACKGROUND_MOVES_H
#define QUORATE_NODE_BACKGROUND_MOVES_H

#include "quorate/moving.h"
#include "quorate/rpc.h"
#include "quorate/store.h"
#include "storage-node/background/ask.h"
#include "storage-node/background/moves/remaining.h"
#include "storage-node/server/server.h"
#include "storage-node/server/tasks.h"

struct quo_group;
struct quo_data_request;
struct quo_slot_search;

#define QUO_EMPTYING_ENTRIES_MAX 1024u /* read at once, and deleted in one go */
#define QUO_EMPTYING_BYTES_MAX (256u * 1024)
#define QUO_EMPTYING_PAUSE_US 2000u /* after a read that found something */
#define QUO_EMPTIED_MAX 128u     /* partitions that wait for the disk, while others are emptied */
#define QUO_MOVES_REST_US 20000u /* while writes queue up */
#define QUO_FILLINGS_MAX 4u      /* partitions that pages are taken of at once */
#define QUO_SLOT_SEARCHES_MAX 64u

/* The partition being emptied. */
struct quo_emptying {
    bool active;
    bool ranging; /* `range` is under way */
    bool again;   /* an entry came meanwhile: from the beginning */
    bool found;   /* there was something */
    uint32_t partition;
    uint32_t family;                     /* the index of the one being gone through */
    uint8_t lo[QUO_STORAGE_KEY_MAX + 1]; /* the next page is of keys from here on */
    uint8_t hi[QUO_STORAGE_KEY_MAX + 1]; /* past the partition */
    size_t lo_len, hi_len;
    uint64_t wake_us;
    struct quo_range range;
};

/* A partition that is empty as soon as that is on disk. */
struct quo_emptied {
    uint32_t partition;
    uint64_t sequence; /* of the group that brings it there */
};

/* The partition that pages are taken of. */
struct quo_filling {
    bool active;
    uint32_t partition;
    uint32_t epoch;             /* of the entry under which it goes on */
    uint32_t peer;              /* that is asked; it had the partition before */
    uint32_t tries;             /* of them that failed */
    bool compared;              /* it is known whether there is anything to take, or cannot be */
    uint32_t ns;                /* of the page, as in storage keys; 0: the next is to be found */
    uint8_t after[QUO_KEY_MAX]; /* the page is of keys after this one */
    size_t after_len;
    struct quo_question question; /* to that peer; or the records that this node gives itself */
    uint64_t wake_us;             /* when nothing is under way */
    uint8_t *page;                /* items of SCANNED; NULL: the next one is to be asked for */
    size_t len, at;
    bool more;    /* pages of this namespace follow */
    bool refused; /* some of it could not be written: once more */
    struct quo_remaining remaining;
};

/* How far a partition that has come has got. */
struct quo_arrival {
    bool filled;       /* pages were taken of all there was */
    uint64_t records;  /* that came with them */
    uint32_t epoch;    /* what follows is true under this entry */
    uint64_t sequence; /* of the group that brings the others' gate to disk; 0: none yet */
    bool ready;
};

/* Who had the partition before, and its slots of counters. */
struct quo_former {
    uint64_t since_ms; /* wall clock, when that changed; 0: it has not */
    uint8_t n;         /* 0: several in turn */
    uint64_t replicas[QUO_REPLICAS_MAX];
};

struct quo_moves {
    uint64_t keep_us;   /* who has left keeps its data for so long */
    uint64_t *leave_us; /* by partition: it is deleted then, unless it comes again; 0: never */
    uint64_t look_us;   /* the next look for something to do; UINT64_MAX: there is nothing */
    struct quo_emptying emptying;
    struct quo_emptied emptied[QUO_EMPTIED_MAX];
    uint32_t emptied_count;

    struct quo_arrival *arrivals; /* by partition; NULL: there are no other nodes */
    uint64_t arrive_us;           /* the next look at them; UINT64_MAX: none is to come */
    uint32_t next;                /* partition with which that begins */
    struct quo_filling fillings[QUO_FILLINGS_MAX];
    int64_t budget; /* bytes; below 0: in debt */
    uint64_t budget_us;

    struct quo_former *formers;       /* by partition */
    struct quo_slot_search *searches; /* under way */
    uint32_t search_count;
};

/* moves.c */

extern const struct quo_node_task quo_moves_task;
/* Deletes with the group the mark of one that has come. */
void quo_moves_unmark(struct quo_group *group, uint32_t partition);

/* report.c */

quo_message_fn quo_handle_moves;

/* emptying.c */

/* Requires that none is under way. */
void quo_emptying_start(struct quo_server *server, uint32_t partition);
void quo_emptying_go_on(struct quo_server *server);
/* Whether the partition is empty but for the disk. */
bool quo_emptying_is_over(const struct quo_server *server, uint32_t partition);
/* An entry has come for it: it is emptied again if that is still wanted. */
void quo_emptying_again(struct quo_server *server, uint32_t partition);
/* Groups were lost: nothing that has to come to disk will. */
void quo_emptying_revert(struct quo_server *server);
uint64_t quo_emptying_deadline(const struct quo_server *server);

/* arrival.c: of partitions that have come */

/* Whether it still takes pages, and is of no use to others. */
bool quo_arrivals_fill(const struct quo_server *server, uint32_t partition);
/* Whether it has to be compared with all old replicas by itself. */
bool quo_arrivals_is(const struct quo_server *server, uint32_t partition);
/* What it held from earlier is gone. */
void quo_arrivals_emptied(struct quo_server *server, uint32_t partition);
void quo_arrivals_end_turn(struct quo_server *server);
uint64_t quo_arrivals_deadline(const struct quo_server *server);

/* filling.c */

/* Starts to take pages unless that is under way, or others come first. */
void quo_filling_start(struct quo_server *server, uint32_t partition);
void quo_filling_end_turn(struct quo_server *server);
uint64_t quo_filling_deadline(const struct quo_server *server);
void quo_filling_free(struct quo_server *server);

/* keyed.c */

/* Reads who had partitions before. QUO_OK, QUO_NO_MEMORY, QUO_IO_ERROR or QUO_CORRUPT. */
enum quo_status quo_keyed_open(struct quo_server *server);
/* Requires that no range is under way, or never calls back. */
/* Whether keys that are still remembered may have belonged to another replica. */
bool quo_keyed_has_moved(const struct quo_server *server, uint32_t partition,
                         const struct quo_namespace *ns);
void quo_keyed_free(struct quo_server *server);
/* The partition gets another entry, which is to be stored with a group. */
void quo_keyed_follow(struct quo_server *server, uint32_t partition,
                      const struct quo_entry *previous, const struct quo_entry *next);
void quo_keyed_put(struct quo_group *group, uint32_t partition);
/* Whether the key of a SLOT may be in another slot. Then looks for it in all of them, and answers.
 */
bool quo_keyed_take(struct quo_server *server, struct quo_data_request *request);
/* Whether the key is that of a slot whose replica has left. */
bool quo_keyed_has_left(const struct quo_entry *entry, struct quo_slice key);

#endif
