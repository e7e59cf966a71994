/* A loop that has shown a weak version to a session makes sure afterwards that a write quorum has
 * it (api/protocol/confirmation.md). */
#ifndef QUORATE_SERVICE_SESSIONS_CONFIRM_H
#define QUORATE_SERVICE_SESSIONS_CONFIRM_H

#include "proxy/coordinator/plan.h"
#include "proxy/service/service.h"

struct quo_op;

/* Zero-initialise it. */
struct quo_confirms {
    struct quo_shown *first, **end; /* These versions are unconfirmed, the oldest first. */
    size_t memory;                  /* They take so many bytes. */
    struct quo_shown_key *keys;     /* This cache is allocated with the first weak version. */
    struct quo_confirm_lane {
        struct quo_shown *due, **end; /* These wait for room in the namespace's share. */
    } lanes[QUO_NAMESPACES_MAX];
    uint64_t turn_us; /* The list is gone through again at this time. */
    uint64_t stop_us; /* Unless it is 0, the proxy is stopping, and gives up at this time. */
};

/* This names one version of a record. `ns` includes the collection. */
struct quo_record_version {
    uint32_t ns;
    struct quo_slice key;
    struct quo_version version;
};

/* Returns whether this loop remembers that the version is firm. */
bool quo_confirm_is_firm(const struct quo_service *service, const struct quo_record_version *what);
/* Notes that a write quorum has this version, so that no read has to find that out. */
void quo_confirm_note_firm(struct quo_service *service, const struct quo_record_version *what);

/* Takes on a version of `size` bytes that a session is being shown, and that the receipt's holders
 * have. Sets the receipt's `is_firm`, or else its `stamp` if there is room. The version is read
 * after `delay_us`, unless it turns out to be firm before. Returns whether it is new to the loop.
 */
bool quo_confirm_note_shown(struct quo_service *service, const struct quo_record_version *what,
                            size_t size, uint64_t delay_us, struct quo_receipt *receipt);
/* Does the same for the answer of an operation, if a session will record that. */
void quo_confirm_note_answer(struct quo_service *service, const struct quo_op *op,
                             struct quo_response *response);
/* Call this for each event of a session's blind write that has been answered. */
void quo_confirm_note_late_acks(struct quo_service *service, const struct quo_op *op);
/* Returns how long it is worth waiting for replies from the plan's replicas before a read. */
uint64_t quo_confirm_delay_us(const struct quo_plan *plan);

/* Starts a strong read that must not show less than the version. Returns false if it cannot, and
 * then does not call `answer`. */
bool quo_confirm_read(struct quo_service *service, const struct quo_record_version *what,
                      struct quo_holders holders, uint32_t timeout_ms, quo_answer_fn *answer,
                      void *context);
/* Takes the answer of such a read. Returns whether it has left the version, or something newer, on
 * a write quorum, or has proved that the version never took effect. */
bool quo_confirm_end_read(struct quo_service *service, const struct quo_record_version *what,
                          const struct quo_response *read);

uint64_t quo_confirm_deadline(const struct quo_service *service);
void quo_confirm_expire(struct quo_service *service, uint64_t now_us);
void quo_confirm_free(struct quo_confirms *confirms);

#endif
