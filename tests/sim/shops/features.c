/* Draws the features of a world of shops, and counts which of them have met on one key. */
#include "tests/sim/shops/shops.h"

static const char *const names[SIM_FEATURES] = {"convoys",
                                                "spanning batches",
                                                "locks",
                                                "periods",
                                                "deletion by prefix",
                                                "quotas",
                                                "deferred additions",
                                                "reads",
                                                "sessions",
                                                "sorted listings",
                                                "unsorted listings",
                                                "names",
                                                "waits",
                                                "snapshots",
                                                "changes",
                                                "plans",
                                                "growth",
                                                "days",
                                                "removal"};

static uint32_t used[SHOPS + 1][SHOP_KEYS]; /* The features that have worked on each key. */
static uint32_t met[SIM_FEATURES];          /* The features that each one has met, in all seeds. */

static uint32_t draw_features(struct sim_rng *rng, bool has_all)
{
    const uint32_t permille = has_all ? 1000 : 300 + 300 * (uint32_t)sim_below(rng, 3);
    uint32_t features = 1u << SIM_READS;

    /* A removal has to wait for over a minute, which takes many events. */
    for (uint32_t i = 0; i < SIM_FEATURES; i++)
        features |= (uint32_t)sim_chance(rng, i == SIM_REMOVAL && !has_all ? 100 : permille) << i;
    if ((features >> SIM_SPANNING & 1) != 0)
        features |= 1u << SIM_CONVOYS;
    if ((features >> SIM_GROWTH & 1) != 0)
        features |= 1u << SIM_PLANS;
    return features;
}

/* Network, disks and faults are those of an ordinary seed. Clocks are about right, so that the
 * moment of an expiry is known, and no disk forgets. */
struct sim_swarm sim_shops_draw(uint64_t seed, bool has_all)
{
    struct sim_swarm s = sim_swarm_draw(seed, QUO_KIND_CAS);
    struct sim_rng rng;

    sim_rng_seed(&rng, seed ^ 0x73686f70);
    s.features = draw_features(&rng, has_all);
    s.ops = s.transfer_ops = s.accounts = s.view_us = s.follow_us = 0;
    s.sessions = s.crowd_permille = s.wait_permille = s.fallback_permille = s.bounded_permille = 0;
    s.boots = s.idle = s.reuses_name = s.resizes = s.is_told_zones = false;
    s.move = (s.features >> SIM_PLANS & 1) != 0;
    s.grows = (s.features >> SIM_GROWTH & 1) != 0;
    s.spares = s.move ? (uint32_t)sim_between(&rng, 1, 2) : 0;
    s.nodes = SIM_WIDE_N + s.spares;
    s.group_depth *= 2; /* The items that are deleted together are then one group. */
    s.n = 3;
    s.rs = s.ws = 2;
    s.zones = s.trips_us[0] != 0 ? SIM_PLACES : 0;
    s.home_zones = s.fixed_zones = 0;
    s.move_us = (uint32_t)sim_between(&rng, 2 * SIM_MS, 50 * SIM_MS);
    s.plan_us = (uint32_t)sim_between(&rng, 20 * SIM_MS, 300 * SIM_MS);
    s.mesh = true;
    s.exchange_every_ms = 5000;
    s.grace_ms = 0;
    s.collect_every_ms = 2000;
    s.retention_s = QUO_RETENTION_DEFAULT_S;
    s.changes_max = (s.features >> SIM_CHANGES & 1) != 0 ? 200 : 0;
    s.ops_max = 256;
    s.skew_ms = QUO_MIN(s.skew_ms, 20u);
    s.late_permille = s.drift_ppm = 0;
    s.weight_fault[SIM_FAULT_CLOCK] = s.weight_fault[SIM_FAULT_WIPE] = 0;
    for (uint32_t kind = SIM_FAULT_OLDER; kind < SIM_FAULT_KINDS; kind++)
        s.weight_fault[kind] = 0;
    return s;
}

void sim_features_end_line(FILE *out, uint32_t features)
{
    for (uint32_t i = 0; i < SIM_FEATURES; i++)
        if ((features >> i & 1) != 0)
            fprintf(out, ", %s", names[i]);
    fputc('\n', out);
}

void sim_feature_used(enum sim_feature feature, uint32_t shop, uint32_t keys)
{
    for (uint32_t key = 0; key < SHOP_KEYS; key++)
        used[shop][key] |= (keys >> key & 1) << feature;
}

void sim_features_count_pairs(void)
{
    for (uint32_t shop = 0; shop <= SHOP_LIKES; shop++)
        for (uint32_t key = 0; key < SHOP_KEYS; key++)
            for (uint32_t i = 0; i < SIM_FEATURES; i++)
                met[i] |= (used[shop][key] >> i & 1) != 0 ? used[shop][key] : 0;
    memset(used, 0, sizeof used);
}

/* Only the narrow shop grows, only the wide one is removed, and a counter is no key of either. */
static bool can_meet(uint32_t earlier, uint32_t later)
{
    const uint32_t of_likes = 1u << SIM_PREFIXES | 1u << SIM_QUOTAS | 1u << SIM_READS |
                              1u << SIM_NAMES | 1u << SIM_SNAPSHOTS | 1u << SIM_CHANGES |
                              1u << SIM_PLANS | 1u << SIM_DAYS;

    if (earlier == SIM_DEFERRED || later == SIM_DEFERRED)
        return (of_likes >> (earlier == SIM_DEFERRED ? later : earlier) & 1) != 0;
    return earlier != SIM_GROWTH || later != SIM_REMOVAL;
}

bool sim_features_report_unmet(FILE *out)
{
    bool any = false;

    for (uint32_t i = 0; i < SIM_FEATURES; i++) {
        for (uint32_t k = 0; k < i; k++) {
            if ((met[i] >> k & 1) != 0 || !can_meet(k, i))
                continue;
            fprintf(out, "never met on one key: %s and %s\n", names[k], names[i]);
            any = true;
        }
    }
    return any;
}
