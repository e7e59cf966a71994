/* Plans as JSON: what one would move, and how far one is. */
#ifndef QUORATE_HTTP_PLAN_ANSWER_H
#define QUORATE_HTTP_PLAN_ANSWER_H

#include "proxy/cluster/rules/move.h"
#include "proxy/cluster/rules/plan.h"
#include "quorate/cluster_state.h"
#include "quorate/metrics.h"

#define QUO_PLAN_WAITS_SHOWN 16u

/* A plan that nobody has begun; `next` is the map that it would begin with. */
void quo_plan_render_proposal(const char *name, const struct quo_map *next,
                              const struct quo_plan_size *size, struct quo_text *text);

/* What is known of a node that has said nothing of its partitions. */
struct quo_plan_silence {
    bool is_starting; /* it runs, and does not serve yet... */
    bool catches_up;  /* ...or serves, and has no vote yet; else it has not answered... */
    uint64_t seconds; /* ...for so long */
};

/* The plan that is under way, or with map->plan.id 0 one that is over. `service`: keeps the state
 * of the cluster; while it has trouble, all of the plan waits. NULL: none does. `silences`: by
 * index in the map. */
void quo_plan_render_progress(uint32_t id, const struct quo_map *map, const char *service,
                              const struct quo_state_trouble *trouble,
                              struct quo_move_reports *reports,
                              const struct quo_plan_silence *silences, struct quo_text *text);

#endif
