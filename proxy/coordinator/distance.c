#include "proxy/coordinator/distance.h"

/* Longer round trips count as this long, which also limits how far a ballot leads the clock. */
#define TRIP_MAX_US 250000u
/* An early accept must save at least this much to be worth its cost. */
#define EARLY_GAIN_US 500u
/* From this round trip on, a few lost ballots use up a noticeable part of a timeout. */
#define FAR_US 5000u
/* Each reply raises `least_us` by at most this fraction, so a burst of late ones hardly moves
 * it. */
#define RISE_PARTS 2048u

void quo_distance_record_round_trip(struct quo_distance *distance, uint64_t us)
{
    const uint32_t sample = (uint32_t)QUO_MAX(QUO_MIN(us, TRIP_MAX_US), 1u);

    if (distance->least_us == 0)
        *distance = (struct quo_distance){sample, sample};
    distance->usual_us = (distance->usual_us * 7 + sample) / 8;
    distance->least_us = QUO_MIN(sample, distance->least_us + distance->least_us / RISE_PARTS + 1);
}

void quo_distance_set_plan_latency_hints(struct quo_plan *plan,
                                         const struct quo_distance *distances, quo_members local)
{
    uint32_t local_us = 0, farthest_us = 0;
    uint8_t nearest = QUO_MEMBER_NONE, close = 0;

    for (uint8_t i = 0; i < plan->count; i++) {
        const struct quo_distance *its = &distances[i];
        if (!quo_members_has(plan->up, i))
            continue;
        close += its->least_us < FAR_US;
        farthest_us = QUO_MAX(farthest_us, its->least_us);
        if (quo_members_has(local, i))
            local_us = QUO_MAX(local_us, its->usual_us);
        else if (its->least_us != 0 &&
                 (nearest == QUO_MEMBER_NONE || its->usual_us < distances[nearest].usual_us))
            nearest = i;
    }
    /* An early accept gains time only if the nearest remote replica is slower than the local ones.
     * On overloaded machines it may not be. */
    const bool gains = local != 0 && nearest != QUO_MEMBER_NONE &&
                       distances[nearest].least_us >= local_us + EARLY_GAIN_US;
    plan->early = gains ? QUO_MEMBER(nearest) : 0;
    plan->far_us = close < QUO_MAX(plan->rs, plan->ws) && farthest_us >= FAR_US ? farthest_us : 0;
}
