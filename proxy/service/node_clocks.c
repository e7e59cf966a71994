#include "proxy/service/node_clocks.h"

/* Replies are frequent and all loops read these values, so small changes are not written. */
#define SAME_MS 20u

void quo_node_clocks_record_time(struct quo_node_clocks *clocks, uint64_t node, uint64_t node_ms,
                                 uint64_t mono_us)
{
    const uint64_t zero_ms = node_ms - mono_us / 1000;
    QUO_REQUIRE(node < QUO_NODES_MAX);
    uint64_t known = atomic_load_explicit(&clocks->zero_ms[node], memory_order_relaxed);

    if (zero_ms - known + SAME_MS > 2 * SAME_MS)
        atomic_store_explicit(&clocks->zero_ms[node], zero_ms, memory_order_relaxed);
}

bool quo_node_clocks_get_offset(const struct quo_node_clocks *clocks, uint32_t node,
                                uint64_t wall_ms, uint64_t mono_us, int64_t *ret_ms)
{
    uint64_t zero_ms = atomic_load_explicit(&clocks->zero_ms[node], memory_order_relaxed);

    if (zero_ms == 0)
        return false;
    *ret_ms = (int64_t)(zero_ms + mono_us / 1000 - wall_ms);
    return true;
}

uint64_t quo_node_clocks_base_ms_if_we_lag(const struct quo_node_clocks *clocks, uint32_t count,
                                           const uint16_t *votes, uint64_t wall_ms,
                                           uint64_t mono_us)
{
    uint32_t heard = 0, ahead = 0;
    int64_t least_ms = INT64_MAX;

    for (uint32_t node = 0; node < count; node++) {
        int64_t ms;

        if (!quo_node_clocks_get_offset(clocks, node, wall_ms, mono_us, &ms))
            continue;
        heard += votes[node];
        if (ms <= QUO_SKEW_MAX_MS)
            continue;
        ahead += votes[node];
        least_ms = QUO_MIN(least_ms, ms);
    }
    return 2 * ahead > heard ? wall_ms + (uint64_t)least_ms - mono_us / 1000 : 0;
}
