/* GET /v1/kv/{ns}/{key}/replicas: what each replica has of a key, as it says itself. Pure.
 *
 * A replica that holds the record of another one's version holds the same bytes, so one of them is
 * enough to know what the version is.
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
    int node;                   /* its place in the map; -1: it has none */
    uint64_t took_us;           /* until it answered, or nobody waited for it any more */
    bool is_heard;              /* it has answered */
    enum quo_status refusal;    /* QUO_OK: it shows what it has */
    struct quo_version version; /* of its record; none: it has none */
    bool on_disk;
    bool is_known; /* some replica has shown the record of this version: the rest is said */
    bool was_asked_in_full;     /* for its record, whatever its size */
    uint8_t flags;              /* enum quo_record_flag */
    struct quo_version changed; /* its ETag; none: the key never had a value */
    uint64_t size;              /* of the value */
    uint64_t expires_ms;        /* UINT64_MAX: never */
};

/* The atomic batch that is about to change the key. */
struct quo_key_holder {
    struct quo_version of; /* the record that says so; none: nobody holds the key */
    struct quo_operation_id id;
    uint32_t ns; /* of the key at which it is decided */
    size_t key_len;
    uint8_t key[QUO_KEY_MAX];
};

struct quo_key_replicas {
    uint8_t count;
    struct quo_key_replica of[QUO_MEMBERS_MAX];
    struct quo_key_holder holder;
};

/* Takes in what one of them has said: the body of a REPLY; empty: nothing. *ret_entry: with
 * WRONG_EPOCH, the entry that it goes by, borrowed from the body; else empty. */
void quo_key_replicas_hear(struct quo_key_replicas *replicas, uint8_t i, struct quo_slice body,
                           uint64_t took_us, struct quo_slice *ret_entry);

/* One of them that holds a version of which nobody has shown the record yet, and was not asked for
 * it in full; -1: there is none. */
int quo_key_replicas_unknown(const struct quo_key_replicas *replicas);

/* Writes the JSON document. `now_ms`: decides what has expired. `text` fails when out of memory. */
void quo_key_replicas_render(const struct quo_key_replicas *replicas, const struct quo_map *map,
                             uint64_t now_ms, struct quo_text *text);

#endif
