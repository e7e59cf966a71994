/* What a server does about what its peers hold differently: it answers their questions about its
 * trees (tree_answers.c), and compares its partitions with theirs (exchanges.c), finds the keys
 * that differ (exchange_keys.c) and mends them (exchange_mend.c). What has not changed at all it
 * leaves out (sums.c).
 *
 * Of two replicas the one with the smaller id asks; the other one only tells it of the partition.
 * All partitions and peers get their turn once in QUO_EXCHANGE_EVERY_MS, unless the options say
 * otherwise; a peer that came up is gone through at once. Several comparisons are under way, since
 * each mostly pauses; one of them at a time goes through keys. They keep one pace with hints and
 * with the fetching of what was missed, and rest while writes queue up.
 */
#ifndef QUORATE_NODE_BACKGROUND_EXCHANGES_H
#define QUORATE_NODE_BACKGROUND_EXCHANGES_H

#include "quorate/rpc.h"
#include "storage-node/antientropy/exchange.h"
#include "storage-node/antientropy/pace.h"
#include "storage-node/background/ask.h"
#include "storage-node/background/compare/pairs.h"
#include "storage-node/background/copy.h"
#include "storage-node/server/server.h"
#include "storage-node/server/tasks.h"

#define QUO_RECHECKS_MAX 64u           /* pairs that were mended and are compared again at once */
#define QUO_EXCHANGE_RETRY_US 2000000u /* until a peer that came up is gone through once more */
#define QUO_EXCHANGE_REST_US 50000u    /* while writes queue up */

/* One partition and one peer, being compared. */
struct quo_comparison {
    bool active;
    bool wants_keys; /* it waits for its turn with them */
    bool again;      /* as of the pair */
    bool hurries;    /* as in quo_recheck */
    bool tells;      /* it asks once, for the sake of the entry that goes with the question */
    uint32_t partition, peer;
    struct quo_entry entry; /* under which both hold the partition */
    uint8_t replicas;       /* of the namespaces that both hold */
    uint64_t began_us;
    uint64_t theirs_us;           /* the peer's clock at its first look; 0: there was none */
    struct quo_question question; /* TREE */
    enum quo_exchange_effect asked;
    struct quo_exchange machine;
    uint32_t mended, failed;
    uint32_t settled; /* of the mended keys, those that needed a proxy */
    uint32_t missing; /* of those that failed, what the peer has and we still do not */
};

struct quo_exchange_peer {
    uint64_t replica;
    bool up;
    bool missed;          /* a partition could not be compared in the round since it came up */
    uint64_t up_us;       /* when that was */
    bool is_older;        /* of a release that does not know MISSED */
    uint64_t due_us;      /* the round of it goes on then... */
    uint32_t due;         /* ...with this partition */
    uint64_t sums_due_us; /* when it is asked for sums; */
    struct quo_question sums;
    uint64_t sums_us; /* when that question was sent */
};

struct quo_recheck {
    uint32_t partition, peer;
    bool again;   /* looks after what the last one mended */
    bool hurries; /* somebody waits for it here: does not leave it to the other one */
};

struct quo_exchanges {
    uint64_t every_us; /* a partition is compared with each peer */
    uint64_t pause_us; /* between the two looks at what differs */
    uint32_t peer_count;
    struct quo_exchange_peer *peers;               /* by index of the map */
    struct quo_pair (*pairs_known)[QUO_PAIRS_MAX]; /* by partition; pairs.h */
    uint64_t *behind_us;                           /* by partition; 0: it has caught up. behind.h */
    uint64_t started_us;

    /* Schedule */
    uint32_t partition, member; /* next in turn */
    uint32_t pairs;             /* in a round of turns; 0: to be counted */
    uint64_t wake_us;           /* the next turn; nothing is done before rest_us */
    uint64_t rest_us;
    struct quo_recheck rechecks[QUO_RECHECKS_MAX];
    uint32_t recheck_count;
    struct quo_pace pace;

    struct quo_comparison comparisons[QUO_EXCHANGES_MAX];
    size_t active_end;              /* none from here on is active, so turns need not look there */
    struct quo_copy keys;           /* of the leaves that differ */
    struct quo_comparison *keys_of; /* that goes through them; NULL: none */
};

/* Another node's question, being answered off the loop. */
struct quo_listing;
/* Likewise, of a proxy: digest.c. */
struct quo_digesting;

/* exchanges.c */

extern const struct quo_node_task quo_exchanges_task;
/* Whether what the peer says can be compared with what is held here. */
bool quo_exchanges_still_fit(const struct quo_server *server, const struct quo_comparison *c);
/* The keys of the differing leaves were gone through. */
void quo_exchanges_listed(struct quo_server *server, struct quo_comparison *comparison);
/* It cannot go on. */
void quo_exchanges_give_up(struct quo_server *server, struct quo_comparison *comparison);
/* Sends a message, which counts for the rate of all comparisons. Returns whether it was sent. */
#define QUO_EXCHANGES_SEND(server, peer, id, name, message)                                        \
    (quo_send_##name((server)->mesh, (peer), (id), (message)) == QUO_OK &&                         \
     quo_exchanges_count((server), quo_msg_##name##_size(message)))
/* A frame with such a body was sent. Returns true. */
bool quo_exchanges_count(struct quo_server *server, size_t len);
/* Whether mending may go on now: the pace allows it, and writes do not queue up. If not, `rest_us`
 * says until when. */
bool quo_exchanges_may_work(struct quo_server *server);
void quo_exchanges_spend(struct quo_server *server, size_t bytes);

/* The index of a replica in the map; -1: it is not there. */
int quo_exchanges_peer(const struct quo_server *server, uint64_t replica);
/* Whether the replica can be reached, and since when. */
bool quo_exchanges_is_up(const struct quo_server *server, uint64_t replica, uint64_t *ret_us);
bool quo_exchanges_any_up(const struct quo_server *server);
/* When the last comparison with the replica began that found the partition equal under the entry
 * in force; 0: none did. */
uint64_t quo_exchanges_equal_us(const struct quo_server *server, uint32_t partition,
                                uint64_t replica);
/* Compares the partition with the replica as soon as can be, unless that is under way, whichever of
 * the two has to otherwise. */
void quo_exchanges_hurry(struct quo_server *server, uint32_t partition, uint64_t replica);

/* sums.c */

void quo_sums_end_turn(struct quo_server *server, uint64_t now_us);
/* Entries have changed. */
void quo_sums_follow_entries(struct quo_server *server, uint64_t now_us);
uint64_t quo_sums_deadline(const struct quo_server *server);
/* Whether the pair was found equal so lately that it need not be compared in its turn. */
bool quo_sums_spare(const struct quo_server *server, uint32_t partition, uint32_t peer);
/* One handler per message; the body is borrowed until the return. */
quo_message_fn quo_handle_sums, quo_handle_alike;

/* exchange_keys.c */

/* Requires that none is there, and that no range is under way. */
void quo_keys_start(struct quo_server *server, struct quo_comparison *comparison);
void quo_keys_stop(struct quo_server *server);

/* exchange_mend.c */

/* Begins to mend a key. */
void quo_mend_start(struct quo_copying *copying);
/* Asks a proxy for a read-modify-write that changes nothing, if there is one: a user's key. */
void quo_mend_ask_proxy(struct quo_server *server, uint32_t ns, struct quo_slice key);
/* Likewise, but `question` waits for the proxy's answer, so that a node with many such keys goes at
 * the proxies' pace. Returns false, with the question ended, if no answer will come. */
bool quo_mend_await_proxy(struct quo_server *server, struct quo_question *question,
                          quo_answered_fn *answered, uint32_t ns, struct quo_slice key);
quo_message_fn quo_handle_mended;

/* tree_answers.c: one handler per message; the body is borrowed until the return. */

quo_message_fn quo_handle_tree, quo_handle_leaf;
void quo_listings_free(struct quo_server *server);
/* Whether these can be the fields of a question about trees; *ret is the entry. */
bool quo_tree_answers_decode(const struct quo_server *server, uint32_t partition, uint8_t replicas,
                             struct quo_slice entry, struct quo_entry *ret);
/* QUO_OK if such a question may be answered, else the status to refuse it with. */
enum quo_status quo_tree_answers_admit(struct quo_server *server, uint32_t partition,
                                       const struct quo_entry *carried);

#define QUO_LISTED_HEAD (2u + QUO_VERSION_SIZE) /* of a record: tells version and flags */

/* A key in a page: be16 length | storage key | version | u8 flags. */
struct quo_listed {
    struct quo_slice key;
    struct quo_version version;
    uint8_t flags;
};
/* Reads the one at *at and moves on. Returns false at the end, or where the bytes are none. */
bool quo_listed_next(struct quo_slice page, size_t *at, struct quo_listed *ret);
/* Whether an entry of a range over a partition is of these leaves, and of a namespace of at least
 * `replicas` replicas. */
bool quo_listed_parse(const struct quo_server *server, const struct quo_range_entry *entry,
                      uint8_t replicas, const uint64_t leaves[QUO_TREE_BRANCHES],
                      struct quo_listed *ret);

/* digest.c */

quo_message_fn quo_handle_digest;
/* Requires that no range is under way, or never calls back. */
void quo_digest_free(struct quo_server *server);

#endif
