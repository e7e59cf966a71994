/* These pure functions collect and show what each replica reports about a key, for GET
 * /v1/replicas/{ns}/{key}.
 *
 * Replicas with the same version hold the same bytes, so only one of them has to send the record.
 */
#ifndef QUORATE_HTTP_KEYS_REPLICAS_H
#define QUORATE_HTTP_KEYS_REPLICAS_H

#include "proxy/coordinator/answer.h"
#include "proxy/http/common/operation_id.h"
#include "quorate/metrics.h"
#include "quorate/record.h"
#include "quorate/rpc.h"

struct quo_key_replica {
    uint64_t replica;
    int node;                   /* Its index in the map, or -1 if it is not there. */
    uint64_t took_us;           /* The time until it answered or the wait ended. */
    bool is_heard;              /* It has answered. */
    enum quo_status refusal;    /* QUO_OK if it reported what it has. */
    struct quo_version version; /* The version of its record, or none. */
    bool on_disk;
    bool is_known;              /* The members from `flags` on are known from some replica. */
    bool was_asked_in_full;     /* It was asked for its record, whatever the size. */
    uint8_t flags;              /* enum quo_record_flag */
    struct quo_version changed; /* Its ETag; none if the key never had a value. */
    uint64_t size;              /* The size of the value in bytes. */
    uint64_t expires_ms;        /* UINT64_MAX means never. */
};

/* The atomic batch that is about to change the key. */
struct quo_key_holder {
    struct quo_version of; /* The version of the record with the intent; none if there is none. */
    struct quo_operation_id id;
    uint8_t batches; /* For a convoy, how many of its batches write the key; `id` is the first. */
    bool is_addition;
    int64_t by;  /* What that batch adds. */
    uint32_t ns; /* The namespace of the key at which `id` is resolved. */
    size_t key_len;
    uint8_t key[QUO_KEY_MAX];
};

struct quo_key_replicas {
    uint32_t ns;
    struct quo_slice key; /* Borrowed. */
    uint8_t count;
    struct quo_key_replica of[QUO_MEMBERS_MAX];
    struct quo_key_holder holder;
};

/* Records the answer of replica `i`. `body` is that of a REPLY, or empty if none came. After
 * WRONG_EPOCH, *ret_entry is the replica's own entry, borrowed from the body; otherwise it is
 * empty. */
void quo_key_replicas_store_answer(struct quo_key_replicas *replicas, uint8_t i,
                                   struct quo_slice body, uint64_t took_us,
                                   struct quo_slice *ret_entry);

/* Returns the index of a replica whose version's record is still unknown and which has not been
 * asked for it in full, or -1 if there is none. */
int quo_key_replicas_next_to_fetch(const struct quo_key_replicas *replicas);

/* Writes the JSON document. `now_ms`: decides what has expired. `text` fails when out of memory. */
void quo_key_replicas_render(const struct quo_key_replicas *replicas, const struct quo_map *map,
                             uint64_t now_ms, struct quo_text *text);

#endif
