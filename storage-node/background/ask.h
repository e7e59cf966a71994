/* Questions to other nodes, and writes of this node to itself. Each has an id, by which its answer
 * comes back to the function that waits for it, or the news that there is none in time.
 */
#ifndef QUORATE_NODE_BACKGROUND_ASK_H
#define QUORATE_NODE_BACKGROUND_ASK_H

#include "quorate/transport.h"
#include "storage-node/server/tasks.h"

#define QUO_MESH_PART_SHIFT 56 /* of ids */

/* What a frame is for, in the highest byte of its id: for those who look at frames. */
enum quo_mesh_part {
    QUO_MESH_EXCHANGES = 1, /* compare/ */
    QUO_MESH_HINTS,         /* hints/ */
    QUO_MESH_COLLECTOR,     /* deletes/collector.c */
    QUO_MESH_SWEEP,         /* deletes/sweep.c, and to this node itself only */
    QUO_MESH_HEAL,          /* catch_up/heal.c */
    QUO_MESH_LIVES,         /* catch_up/lives.c */
    QUO_MESH_FLOORS,        /* catch_up/told_floors.c */
    QUO_MESH_FILLING,       /* moves/filling.c */
    QUO_MESH_MISSED,        /* catch_up/missed.c */
    QUO_MESH_NOTES,         /* slot_notes.c */
    QUO_MESH_REMOVED,       /* deletes/removed.c, and to this node itself only */
    QUO_MESH_MENDS,         /* compare/exchange_mend.c, and to proxies only */
    QUO_MESH_MAPS = 255,    /* map_sharing.h, which takes the answers */
};

struct quo_answer {
    uint8_t type;                      /* of the message; 0: none has come in time */
    struct quo_slice body;             /* of its frame; empty: this node has answered itself */
    const struct quo_msg_reply *reply; /* if it is a REPLY, else NULL */
};

struct quo_question;
/* The question is over, unless more answers belong to it, and may be asked anew. */
typedef void quo_answered_fn(struct quo_server *server, struct quo_question *question,
                             const struct quo_answer *answer);

/* It is part of what waits for the answer, which finds itself with QUO_CONTAINER_OF. All zeros at
 * first; while it is under way only these functions change it. */
struct quo_question {
    uint64_t id;
    uint32_t waits; /* answers that are to come; 0: it is not under way */
    uint64_t expires_us;
    quo_answered_fn *answered;
    struct quo_question *next, **link; /* those under way, the oldest first */
};

/* Returns the id under which the question is to be sent now, and waits for an answer for so long
 * (UINT64_MAX: for ever). Ends what was under way before. */
uint64_t quo_ask_begin(struct quo_server *server, struct quo_question *question,
                       enum quo_mesh_part part, quo_answered_fn *answered, uint64_t wait_us);
/* One answer fewer is to come. For writes that share a question: the one who makes them adds one to
 * `waits` for each, and ends with this, since some are answered before the next is made. */
void quo_ask_count_down(struct quo_server *server, struct quo_question *question);
/* No answer counts any more. No-op if the question is not under way. */
void quo_ask_end(struct quo_server *server, struct quo_question *question);
/* Returns the question under way that has this id; NULL: it is over. */
struct quo_question *quo_ask_find(const struct quo_server *server, uint64_t id);

/* Returns the id of a frame that nobody answers. */
uint64_t quo_ask_nobody(struct quo_server *server, enum quo_mesh_part part);

/* Adopts the entry that another node has named, if it is newer. */
void quo_ask_learn(struct quo_server *server, uint32_t partition, struct quo_slice entry);

extern const struct quo_transport_events quo_mesh_events;
/* Passes an answer to the question with this id, if that is still under way. */
void quo_ask_on_answer(struct quo_server *server, uint64_t id, const struct quo_answer *answer);
/* The answer to a write of this node to itself. */
void quo_ask_on_reply(struct quo_server *server, uint64_t id, const struct quo_msg_reply *reply);

/* Ends questions whose time is over. */
extern const struct quo_node_task quo_ask_task;

#endif
