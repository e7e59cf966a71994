/* The keys and values of a ledger (api/protocol/ledgers.md). All of this is a stored format.
 *
 *   NAME/\1ledger             the head: the balance and the latest entries
 *   NAME/\1ledger/page/TIME   a head that was full, under the time of its last entry, in
 * hexadecimal NAME/\1ledger/id/ID       the proof of a payment whose first ledger this is
 *
 *   head, page: u8 format | u8 flags | u64 number, i64 sum and u64 time before its first entry |
 *               u64 time before which entries are trimmed | entries
 *   entry:      u64 time | i64 amount | booking
 *   booking:    u8 kind | u8 length of the id | u16 length of the text | two u64 digests, if it is
 *               of kind FIRST | id | text
 *   proof:      i64 sum | i64 amount | the two digests
 *
 * Numbers are big-endian, and times are microseconds since 1970. Pure.
 */
#ifndef QUORATE_PROXY_LEDGER_H
#define QUORATE_PROXY_LEDGER_H

#include "quorate/base.h"
#include "quorate/limits.h"

#define QUO_LEDGER_SUFFIX "/\1ledger"

/* Any proxy must carry a line out alike, so the size at which a head is filed can never change. */
constexpr size_t QUO_LEDGER_FULL_BYTES = 1024;
constexpr size_t QUO_LEDGER_HEADER_SIZE = 34;
constexpr size_t QUO_LEDGER_ENTRY_MIN = 20;
constexpr size_t QUO_LEDGER_PROOF_SIZE = 32;
constexpr size_t QUO_BOOKING_OVERHEAD_MAX = 20;

/* Keys */

/* Returns the key of the head if `key` belongs to a ledger, and an empty slice otherwise. */
struct quo_slice quo_ledger_head_of(struct quo_slice key);
/* Returns whether a ledger may have this name. */
bool quo_ledger_is_name(struct quo_slice name);
/* These write a key into `out`. They require the head of a ledger with a valid name, and an id of
 * at most QUO_PAYMENT_ID_MAX bytes. The third writes what all other keys of the ledger begin with,
 * and the fourth what its pages begin with. */
struct quo_slice quo_ledger_page_key(struct quo_slice head, uint64_t time_us,
                                     uint8_t out[QUO_KEY_MAX]);
struct quo_slice quo_ledger_id_key(struct quo_slice head, struct quo_slice id,
                                   uint8_t out[QUO_KEY_MAX]);
struct quo_slice quo_ledger_prefix(struct quo_slice head, uint8_t out[QUO_KEY_MAX]);
struct quo_slice quo_ledger_page_prefix(struct quo_slice head, uint8_t out[QUO_KEY_MAX]);
/* Finds the time in the key of a page. Returns false if the key does not end in one. */
bool quo_ledger_page_time(struct quo_slice key, uint64_t *ret_us);

/* Bookings, which are the values of a transaction's lines */

enum quo_booking_kind : uint8_t {
    QUO_BOOKING_ENTRY = 1,
    QUO_BOOKING_FIRST, /* This entry also keeps its payment's id. */
    QUO_BOOKING_TRIM,  /* It trims the entries before the time in the line's `by`. */
    QUO_BOOKING_SEAL,  /* It begins the deletion of the whole ledger. */
};

/* [X38] These tell a repetition from another payment with the same id. */
struct quo_payment_digests {
    uint64_t amounts; /* It covers the names and amounts, but no journal. */
    uint64_t texts;   /* It also covers journals and texts. */
};

struct quo_booking {
    enum quo_booking_kind kind;
    struct quo_slice id, text;
    struct quo_payment_digests digests; /* Only kind FIRST has them. */
};

static inline bool quo_booking_makes_entry(const struct quo_booking *booking)
{
    return booking->kind <= QUO_BOOKING_FIRST;
}

/* Requires room for the id, the text and QUO_BOOKING_OVERHEAD_MAX. */
struct quo_slice quo_booking_encode(const struct quo_booking *booking, uint8_t *out);
/* Returns false unless the bytes are exactly one booking. *ret borrows from them. */
bool quo_booking_decode(struct quo_slice bytes, struct quo_booking *ret);

/* Heads and pages */

/* This is how a ledger stands after some entry. Before the first one, all is 0. */
struct quo_ledger_position {
    uint64_t n, time_us;
    int64_t sum;
};

struct quo_ledger_entry {
    struct quo_ledger_position after;
    int64_t by;
    struct quo_booking booking;
};

/* A decoded head or page, which borrows from its value. All zero is a new ledger. */
struct quo_ledger {
    struct quo_ledger_position opening, closing; /* These are before and after its entries. */
    uint64_t trimmed_us;                         /* Earlier entries are shown to nobody. */
    bool has_proofs;                             /* An entry of kind FIRST has left the head. */
    bool is_sealed;                              /* The ledger is being deleted. */
    bool is_full;
    struct quo_slice entries;
};

/* Returns false for a value of another form. */
bool quo_ledger_decode(struct quo_slice value, struct quo_ledger *ret);
bool quo_ledger_is_sealed(struct quo_slice value);
/* Takes the oldest entry off a decoded ledger, whose opening moves on. Returns false at the end. */
bool quo_ledger_take_entry(struct quo_ledger *ledger, struct quo_ledger_entry *ret);

/* Lets the entries of a head go, once they are filed. */
void quo_ledger_drop_entries(struct quo_ledger *ledger);
/* Encodes a head or page, without the texts of entries that are trimmed. Requires room for its
 * entries and QUO_LEDGER_HEADER_SIZE. */
struct quo_slice quo_ledger_encode(const struct quo_ledger *ledger, uint8_t *out);
/* Writes the entry that follows the ledger's last, and returns its size, which is that of the
 * encoded booking and less than QUO_LEDGER_ENTRY_MIN more. */
size_t quo_ledger_encode_next_entry(const struct quo_ledger *ledger, uint64_t now_ms, int64_t by,
                                    struct quo_slice booking, uint8_t *out);

/* Proofs of payments */

struct quo_payment_proof {
    int64_t sum, by;
    struct quo_payment_digests digests;
};

/* Requires an entry of kind FIRST. */
struct quo_payment_proof quo_payment_proof_of(const struct quo_ledger_entry *entry);
/* Finds the proof for this id among the entries of a head. Returns false if there is none. */
bool quo_ledger_find_proof(struct quo_slice value, struct quo_slice id,
                           struct quo_payment_proof *ret);
struct quo_slice quo_payment_proof_encode(const struct quo_payment_proof *proof,
                                          uint8_t out[QUO_LEDGER_PROOF_SIZE]);
bool quo_payment_proof_decode(struct quo_slice value, struct quo_payment_proof *ret);

#endif
