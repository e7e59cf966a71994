/* This header is shared by followers.c and followed.c. */
#ifndef QUORATE_SIM_FOLLOWED_H
#define QUORATE_SIM_FOLLOWED_H

#include "proxy/change_feed/lines.h"
#include "tests/sim/sim.h"

#define SIM_FOLLOWED_NAMESPACE 1u

void sim_followed_reset(void);
/* The follower has got its first position. It lists by itself what was written until now. */
void sim_followed_begin(void);
/* The follower sends a request: a complete page has to cover what is on a write quorum now. */
void sim_followed_ask(void);
void sim_followed_judge(struct sim *sim, const struct quo_changes_answer *page);
/* Whether a delete of the item has reached its quorum so late that the feed may miss it. */
bool sim_followed_is_late(const struct quo_changed *item);

/* When a position was asked for, and the epoch of the map that its proxy had then. */
struct sim_position_origin {
    uint64_t us;
    uint32_t epoch;
};

/* followers.c: fails the run unless something has happened that may end this position. */
void sim_followers_judge_too_old(struct sim *sim, struct sim_position_origin origin);
/* Returns whether the nodes of this run leave all records of a refill out of their lists. */
bool sim_followers_are_refills_unlisted(const struct sim *sim);

#endif
