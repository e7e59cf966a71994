/* Keeps the eventual writes that records of consensus have replaced, until it is certain that they
 * have taken effect or lost to a later write (api/protocol/eventual.md). */
#ifndef QUORATE_NODE_SERVER_EVENTUAL_DISPLACED_H
#define QUORATE_NODE_SERVER_EVENTUAL_DISPLACED_H

#include "api/shared/base/derived_keys.h"
#include "quorate/version.h"
#include "storage-node/server/overlay.h"

#define QUO_DISPLACED_PREFIX_LEN (sizeof QUO_DISPLACED_PREFIX - 1)
#define QUO_DISPLACED_ROW_KEY_MAX (QUO_DISPLACED_PREFIX_LEN + QUO_STORAGE_KEY_MAX)

struct quo_data_request;
struct quo_group;
struct quo_server;

struct quo_displaced {
    struct quo_overlay_entry entry; /* Its key is the storage key, in `bytes`. */
    struct quo_displaced *previous, *next;
    /* The entry owns these bytes. For a long record they are empty once its row is on disk. */
    struct quo_slice record;
    struct quo_version version;
    /* The write also stands for those that were displaced before it, down to this version. */
    struct quo_version from;
    /* The write is no longer hidden once a record of at least this version is on disk. */
    struct quo_version hidden_until;
    bool is_hidden;       /* The key's record here may have an older value. */
    uint64_t ask_us;      /* At this time a proxy is asked to settle the key. */
    uint64_t stored_by;   /* The group with this sequence number writes its row; 0: none does. */
    uint64_t released_by; /* The group with this sequence number deletes it; 0: none does. */
    uint8_t bytes[];
};

struct quo_displaced_writes {
    struct quo_overlay table;
    struct quo_displaced *first, *last; /* They are in the order of `ask_us`. */
    uint32_t count;
    size_t memory;                 /* The entries count this much, which covers short records. */
    size_t record_bytes;           /* The records that are in memory take this much. */
    struct quo_hidden_keys *pages; /* These are being read, and mark hidden writes. */
    /* These requests of proxies wait for room. They are refused if none gets any by `until_us`. */
    struct {
        struct quo_parked *first, **end;
        size_t memory;
        uint64_t until_us;
    } waiting;
};

/* Returns NULL if the key has no displaced write. */
struct quo_displaced *quo_displaced_find(const struct quo_server *server, struct quo_slice key);
/* Returns the version of that write, or none. */
struct quo_version quo_displaced_version(const struct quo_server *server, struct quo_slice key);

/* Puts a blind record into the table, unless it has one that is at least as new. Returns the key's
 * entry, or NULL when out of memory. */
struct quo_displaced *quo_displaced_add(struct quo_server *server, struct quo_slice key,
                                        struct quo_slice record);
void quo_displaced_remove(struct quo_server *server, struct quo_displaced *write);
/* Frees the record if it is long. Requires that its row is on disk. */
void quo_displaced_unload(struct quo_server *server, struct quo_displaced *write);
/* Writes the key of its row under META, which has at most QUO_DISPLACED_ROW_KEY_MAX bytes. */
struct quo_slice quo_displaced_row_key(const struct quo_displaced *write, uint8_t *out);
/* Makes the write due at once, or after the usual pause. */
void quo_displaced_schedule(struct quo_server *server, struct quo_displaced *write, bool at_once);

/* [S7] Keeps a blind record of the request's key. Returns false if there is no room. *ret is the
 * group that stores it, or NULL if the disk already has this write or a newer one. */
bool quo_displaced_keep(struct quo_server *server, const struct quo_data_request *request,
                        struct quo_slice record, struct quo_group **ret);
/* Sets a proxy's request aside until the table has room. Returns false if that is not what it
 * lacks, or if too many wait. */
bool quo_displaced_await_room(struct quo_server *server, const struct quo_data_request *request);
/* Runs the waiting requests for which there is room, or refuses them if their time is over. */
void quo_displaced_resume_waiting(struct quo_server *server);
/* Returns when that is next due, or UINT64_MAX. */
uint64_t quo_displaced_resume_us(const struct quo_server *server);
/* Deletes the write with the next group, if that is possible now. Reads see it until then. */
void quo_displaced_release(struct quo_server *server, struct quo_displaced *write);

/* Returns the lowest `from` in the partition, or in all for UINT32_MAX. Without any write to wait
 * for, it returns the highest possible version. */
struct quo_version quo_displaced_oldest(const struct quo_server *server, uint32_t partition);
/* [S12] Returns whether this replica is leaving the partition, and must not do so yet. */
bool quo_displaced_holds_up_move(struct quo_server *server, uint16_t partition);

#endif
