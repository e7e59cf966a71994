/* A read-modify-write: consensus on one key, CASPaxos (Rystsov 2018) with the corrections of
 * api/protocol/consensus.md.
 *
 *              promises of Rs            change applied           accepted by Ws
 *   TAG ──▶ PREP ─────────────▶ (FETCH) ─────────────▶ ACC ─────────────────────▶ answer
 *    ▲        │                              │          │
 *    │        │ nack                         │ nothing  │ nack, newer epoch
 *    │        ▼                              │ to write │
 *    └───── BACKOFF ◀────────────────────────┼──────────┘
 *              │ preempted again and again   ▼
 *              └──────▶ FORWARD ─────────▶ answer
 *
 * Between APPLY and ACC the driver may find that operations of the key are noted beside the record,
 * or have to be (notes.h). RECALL asks a read quorum, NOTE tells a write quorum, and then the
 * change is applied once more, for the same ballot.
 *
 * A warm start has the promise of its ballot from the last write of this proposer: its change is
 * applied at once and goes to ACC. A record that Ws replicas accept is all that it can answer with;
 * everything else starts at TAG then, as if there had been no promise [T13].
 *
 * If the first, local promises lack only one more, the change is applied at once, and one
 * replica elsewhere gets an early ACC while PREP goes on (rmw_early.c).
 *
 * If the promises of a read name an eventual write that the base hides, ADOPT fetches it before
 * ACC.
 *
 * If a write of several keys holds the key, HELD reads it now and then, and begins again when the
 * record has changed.
 *
 * An ACC that is lost after two of three replicas refused it may be on the third. By the time its
 * refusal is there too, nothing was sent after all. If the history that the next promises show is
 * too short to tell what came of the ACC, DOUBT waits for it.
 *
 * Nothing is sent in a step whose time is at or past the deadline: what a resolver has fenced can
 * then never be tried again.
 *
 * It answers QUO_VERDICT_WRITTEN whenever its decision holds, also when that decision is that the
 * condition was false: the driver knows what was decided. The receipt's version is then that of the
 * record which shows it: the one made, or if nothing had to be written the one kept (none: there is
 * none). A read answers FOUND or ABSENT likewise. The receipt of an adoption names only the
 * replicas that have its record on disk.
 *
 * Pure: the change itself is applied by the driver (QUO_EFFECT_APPLY).
 */
#ifndef QUORATE_COORDINATOR_RMW_H
#define QUORATE_COORDINATOR_RMW_H

#include "proxy/coordinator/clocks.h"
#include "proxy/coordinator/consistency.h"
#include "proxy/coordinator/fetch.h"

enum quo_rmw_purpose {
    QUO_RMW_WRITE = 1, /* a client's write */
    QUO_RMW_READ,   /* a read that no write-back could settle: identity, answers as a strong read */
    QUO_RMW_SETTLE, /* of a move: as READ, and the accept is never skipped [T14] */
};

struct quo_rmw_options {
    enum quo_rmw_purpose purpose;
    /* r promises and w acks, all on disk, are needed; the strong quorums if they are more. */
    struct quo_consistency want;
    uint64_t now_us;
    uint64_t round_trip_us; /* typical: the unit of the backoff */
    uint64_t patience_us;   /* with a key that stays held; then it begins again all the same */
    uint64_t seed;          /* of its chance */
    uint16_t first_round;   /* of a read that became this: its rounds so far */
    uint8_t round_trips;    /* likewise, for the receipt, as the next two */
    uint8_t hedges;
    uint8_t restarts;
    struct quo_freshness fresh; /* likewise, for when it becomes a plain read again */
    struct quo_version seen;    /* what it has seen */
    /* The eventual write that the read found, which Rs promises may not show; or none [V5]. */
    struct quo_version found;
    struct quo_version hidden;    /* The same goes for this one, which is not the newest record. */
    struct quo_version overtaken; /* The weak write that this read is to adopt, or none [S14]. */
    uint8_t overtaken_flags;      /* These are the flags of its record. */
    /* What is recorded is kept for a time that is counted from the ballot's: one that is more than
     * QUO_SKEW_MAX_MS below the clocks of all who promise it is refused, with QUO_SKEW. */
    bool dated;
    /* Of an operation that another proposer began: its first ballot (none: it made none), and
     * whether an ACC of it may have left. Ours are above it, a warm one too or it is not used. */
    struct quo_version first;
    bool sent;
    /* Emit FORWARD, once, when the key is contended. A distant bundle gives up instead, so that its
     * writes can be forwarded. A read emits it again and again, unless it `is_handed`. */
    bool may_forward;
    /* Another proposer has forwarded this read, or this single write without a key, and goes on
     * with it if it is refused. */
    bool is_handed;
    struct quo_version rival; /* This ballot has preempted such a read. */
    bool forward_first; /* emit FORWARD as soon as there is a ballot; if that fails, go on here */
    /* The promise of this ballot is held by a write quorum and a read quorum; the driver has the
     * record it was given with. None: start cold. Only in kind cas [T12]. */
    struct quo_version warm;
    bool is_bundle; /* it decides several writes, and has no Idempotency-Key even if `dated` */
    uint8_t keyed;  /* of a bundle: its writes that have one, and whose notes RECALL asks for */
    bool piggyback; /* ask for the next promise with every ACC; only in kind cas */
};

enum quo_rmw_phase {
    QUO_RMW_TAG = 1,
    QUO_RMW_PREP,
    QUO_RMW_APPLY,
    QUO_RMW_RECALL,
    QUO_RMW_NOTE,
    QUO_RMW_ACC,
    QUO_RMW_BACKOFF,
    QUO_RMW_FORWARD,
    QUO_RMW_DOUBT,
    QUO_RMW_HELD,
    QUO_RMW_ADOPT,
};

enum quo_early { QUO_EARLY_NONE = 0, QUO_EARLY_POSSIBLE, QUO_EARLY_APPLYING, QUO_EARLY_SENT };

struct quo_rmw {
    struct quo_plan plan;
    struct quo_rmw_options options;
    uint64_t deadline_us;
    enum quo_rmw_phase phase;
    bool answered;
    bool over; /* the deadline passed: nothing is waited for */
    uint16_t round;
    uint64_t chance;

    struct quo_version ballot, next;
    struct quo_version first;           /* no ballot of which an ACC may have left is below it */
    struct quo_version last;            /* ballot of which an ACC left here */
    struct quo_version first_elsewhere; /* FORWARD: likewise, of ballots made there */
    struct quo_version seen;            /* above which the next ballot must be */
    struct quo_version rival;           /* A NACK of this round has shown this ballot. */
    bool sent;        /* an ACC of an earlier ballot, or elsewhere, may have been accepted */
    bool passed_over; /* such an ACC cannot take effect any more, but some replica may show it */
    bool warm;        /* this attempt started warm */
    bool forwarded;   /* it was handed on once */
    uint32_t preempted;
    uint32_t held;          /* looks at the key while a write of several keys held it */
    uint64_t held_since_us; /* HELD */
    uint64_t wake_us;       /* BACKOFF, HELD, ADOPT; FORWARD of a read */

    struct quo_query promises; /* of this ballot */
    struct quo_fetch fetch;
    quo_members contending;  /* members that refused because of another ballot */
    quo_members awaiting;    /* of them, promised it to a proposer that has yet to use it */
    uint64_t split_until_us; /* PREP, ACC: when a split vote is given up; 0: it is not split */
    uint64_t found_until_us; /* It waits this long for a promise that shows `found`; 0: no more. */
    struct quo_clocks clocks;

    struct {
        enum quo_early state;
        uint16_t round;
        uint16_t ack_round; /* Once the others have got their ACC, its answer counts as theirs. */
        struct quo_version base, floor;
    } early;

    bool has_adopted; /* This ballot's record has the value of a hidden write. */
    /* The blind record `by` has erased no operation above `upto` [S13]. */
    struct {
        struct quo_version by, upto;
    } erased;

    struct quo_notes notes;
    struct quo_tally noted;            /* RECALL, NOTE */
    uint16_t unnoted[QUO_MEMBERS_MAX]; /* notes that each member has still to answer for */
    struct quo_version
        chosen;   /* of a record that this operation has seen to be on a write quorum */
    bool chooses; /* ACC: of the record found, so that it is */

    struct quo_tally acks;
    struct {
        uint16_t round;
        quo_members silent;
    } doubt; /* the ACCs on which alone `sent` rests: nobody accepted one, and these may yet */
    quo_members asked;    /* ACCs of this ballot that left, as far as is known */
    quo_members promised; /* of them, answered with QUO_REPLY_NEXT */
    quo_members maybe;    /* of them, failed in a way that does not say what the replica did */

    struct quo_outcome outcome;

    /* RECALL, NOTE: a bit for each note that the member has answered for. Not set before. */
    uint8_t noted_by[QUO_MEMBERS_MAX][QUO_RING_MAX / 8];
};

/* `plan` is copied. */
void quo_rmw_init(struct quo_rmw *rmw, const struct quo_plan *plan,
                  const struct quo_rmw_options *options);
/* Requires QUO_EVENT_START first and once; TAGGED, APPLIED and FORWARDED only after the effect that
 * asks for them. Stale, repeated and unexpected replies change nothing. */
void quo_rmw_step(struct quo_rmw *rmw, const struct quo_event *event, struct quo_effects *effects);
/* The next moment at which it wants a QUO_EVENT_TIMER. */
uint64_t quo_rmw_deadline(const struct quo_rmw *rmw);
/* Whether a write may have taken effect, or may yet. */
bool quo_rmw_may_have_effect(const struct quo_rmw *rmw);
/* Whether it has been preempted so often that the key's writes should go to its own proxy. */
bool quo_rmw_is_contended(const struct quo_rmw *rmw);
/* Whether it is answered and no reply is awaited. */
bool quo_rmw_finished(const struct quo_rmw *rmw);
/* Members whose reply in the current round is awaited. */
quo_members quo_rmw_waiting(const struct quo_rmw *rmw);
/* [S11] Returns whether its record is chosen, and has probably displaced an eventual write. Whoever
 * asks for a SETTLE sends the release. */
bool quo_rmw_may_release(const struct quo_rmw *rmw);

#endif
