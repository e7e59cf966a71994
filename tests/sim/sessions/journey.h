/* This is the state that journey.c and journey_pages.c share. */
#ifndef QUORATE_TESTS_SIM_JOURNEY_H
#define QUORATE_TESTS_SIM_JOURNEY_H

#include "proxy/collections/timeline.h"
#include "tests/sim/sim.h"

#define JOURNEY_TIMEOUT_MS 1000u
#define JOURNEY_STEPS 40u
#define JOURNEY_FIRST_ITEMS                                                                        \
    6u /* All replicas get these at the start, and only these are deleted. */

enum journey_subject {
    JOURNEY_KEY,
    JOURNEY_TIMELINE,
    JOURNEY_MERGE,
    JOURNEY_SET,
    JOURNEY_COUNTER,
};

/* An item is an entry, an element or an addition. Each has a number, and so a bit in a mask. */
struct journey {
    struct sim *sim;
    struct sim_rng rng;
    enum journey_subject subject;
    struct quo_token *token;
    struct quo_version version; /* This is the newest version of the key that the session knows. */
    struct quo_version listed;  /* This is the newest one that a listing has shown to it. */
    uint64_t present;           /* The session knows that these items were written. */
    uint64_t gone;              /* It knows that these were deleted. */
    uint64_t doomed;            /* Somebody has tried to delete these. */
    struct quo_entry_id ids[JOURNEY_FIRST_ITEMS];
    /* These describe the last request. */
    uint8_t item;
    bool is_own, is_delete, is_answered;
    enum quo_verdict verdict;
};

/* Writes or deletes `item`, as the session if `is_own` is set. Returns whether that succeeded. */
bool sim_journey_write(struct journey *j, struct sim_process *proxy, enum quo_level level);
/* Reads all items at level session, and judges the answer. Returns whether there was one. */
bool sim_journey_read(struct journey *j, struct sim_process *proxy);
/* The same for a listing of the key, in kind lww. */
bool sim_journey_list(struct journey *j, struct sim_process *proxy);

#endif
