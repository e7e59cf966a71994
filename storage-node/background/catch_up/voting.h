/* Whether a server votes: answers proxies so that they count it (api/protocol/catching-up.md,
 * "Lives").
 *
 * Its lives are numbered, and told to the other nodes, which remember the last one (voting.c,
 * lives.c). A partition whose store may have forgotten something takes part in exchanges only,
 * until it has caught up with all its other replicas (returning.c).
 */
#ifndef QUORATE_NODE_BACKGROUND_VOTING_H
#define QUORATE_NODE_BACKGROUND_VOTING_H

#include "quorate/rpc.h"
#include "storage-node/background/ask.h"
#include "storage-node/background/background.h"
#include "storage-node/background/compare/pairs.h"
#include "storage-node/lives/lives.h"
#include "storage-node/server/tasks.h"

struct quo_group;

#define QUO_LIFE_ASK_MS 300u /* to hear from all other nodes, before a node votes without that */
#define QUO_LIFE_RENEW_MS 60000u /* a store that went back by less than this may not be noticed */
#define QUO_FLOOR_QUESTIONS_MAX 32u

/* After a power cut, a node's old connections stay open until they have been silent for two
 * seconds, and so it is refused like a twin. Only a refusal that lasts this long is reported. */
#define QUO_TWIN_PROVEN_US 4000000u

/* What is known of another node, and what it knows of us. */
struct quo_acquaintance {
    uint64_t replica;
    struct quo_life life;  /* the last that it told; on disk, or on its way there */
    bool unsure;           /* a write has failed that may have been that one */
    uint64_t conn;         /* over which it told that; 0: that is closed */
    bool up;               /* we can reach it */
    bool heard;            /* it knows nothing of us that we do not, and remembers this life */
    bool met_twin;         /* somebody else is connected to it under our identity */
    uint64_t met_twin_us;  /* since when it has said so */
    uint64_t refused_conn; /* the last on which a second process claimed its identity */
    uint64_t refused_us;   /* since when that one has been refused */
    struct quo_life knows; /* the last life of ours that it named */
    struct quo_question question; /* LIFE */
    uint64_t ask_us;              /* the next one, or when that under way is given up */
};

/* A partition that does not vote. */
struct quo_returning {
    struct quo_return caught;
    bool is_due; /* it lacked nothing, and would have voted if the partition had not moved */
};

/* A replica is asked what it has sealed of a partition, or for its gate. */
struct quo_floor_question {
    struct quo_question question; /* SCAN or QUERY */
    uint64_t replica;
    uint32_t partition, epoch;
};

/* Of a server that numbers its lives. One that does not has none, and always votes. */
struct quo_voting {
    struct quo_life life; /* this one */
    uint64_t began;       /* its number at first; 0: those before it are settled */
    struct quo_lives lives;
    bool accepts_loss; /* the operator has said so: nothing has to be got back */
    bool unstored;     /* lives, and what does not vote, are not on disk as they are here */
    bool is_stored;    /* the lives are */
    uint64_t store_us; /* not before, unless other writes go there anyway */
    uint64_t renew_us; /* the life goes on */
    uint64_t sure_us;  /* votes from then on, whoever has not been heard; 0: that is settled */
    uint64_t clock_us; /* the clock should have come to the horizon of a crash; 0: it has */

    uint32_t peer_count;
    struct quo_acquaintance *peers; /* by index of the map */
    bool all_heard;                 /* all others have said what they remember */
    uint64_t twins;                 /* of others, turned away here */
    uint64_t last_twin;             /* replica id of the last of them */

    enum quo_loss loss;
    uint32_t count;                  /* partitions that do not vote */
    struct quo_returning *returning; /* by partition */
    uint64_t wait_us;                /* how long what was forgotten may still count somewhere */
    uint64_t since_us;               /* comparisons that began before do not count */
    uint64_t look_us;                /* the next look for something to compare */
    uint32_t next;                   /* partition with which that begins */
};

/* voting.c */

extern const struct quo_node_task quo_voting_task;
/* The store may have forgotten something: from here on no partition votes until it has caught up.
 */
void quo_voting_stop(struct quo_server *server, enum quo_loss loss);
/* Writes which life a peer has told. Returns the group that brings it to disk; NULL: it cannot be
 * written now. */
struct quo_group *quo_voting_remember(struct quo_server *server, struct quo_acquaintance *peer,
                                      struct quo_life life);

/* lives.c. Those that are called for events do nothing without lives. */

quo_message_fn quo_handle_life;
void quo_lives_on_up(struct quo_server *server, uint32_t peer);
void quo_lives_on_down(struct quo_server *server, uint32_t peer);
/* A connection that was accepted is closed. */
void quo_lives_on_closed(struct quo_server *server, uint64_t conn);
void quo_lives_end_turn(struct quo_server *server);
uint64_t quo_lives_deadline(const struct quo_server *server);

/* returning.c */

/* Whether a partition has all that it needs to vote but a moment without moves. */
bool quo_returning_is_due(const struct quo_server *server, uint32_t partition);
/* A comparison that began at that moment has brought us all that the replica had then. */
void quo_returning_caught_up(struct quo_server *server, uint32_t partition,
                             const struct quo_entry *entry, uint64_t replica, uint64_t began_us);
/* Whether the replica, which holds nothing of a key, has dropped what was there in this version. */
bool quo_returning_was_dropped(struct quo_server *server, uint32_t partition, uint64_t replica,
                               struct quo_version version);
/* The partition was emptied: nothing that was forgotten of it matters. */
void quo_returning_forget(struct quo_server *server, uint32_t partition);
void quo_returning_end_turn(struct quo_server *server);
uint64_t quo_returning_deadline(const struct quo_server *server);
void quo_returning_show(const struct quo_server *server, struct quo_server_voting *ret);

/* told_floors.c */

/* What the replica has told under the entry in force; all zeros if it has told nothing. */
struct quo_told_floors quo_told_floors(const struct quo_server *server, uint32_t partition,
                                       uint64_t replica);
/* Asks the replica for its gate, or for what it has sealed, unless it is being asked. */
void quo_told_floors_ask(struct quo_server *server, uint32_t partition, uint64_t replica,
                         bool is_of_gate);
/* Whether one more question can be asked now. */
bool quo_told_floors_may_ask(const struct quo_server *server);
/* They are to be asked anew. */
void quo_told_floors_forget(struct quo_server *server);

#endif
