/* The fewest replicas that have to move until each node has its share and no zone has too many of a
 * key: found as a flow of least cost from partitions by way of zones to nodes. It takes its time,
 * and is for small clusters. */
#ifndef QUORATE_TESTS_FEWEST_MOVES_H
#define QUORATE_TESTS_FEWEST_MOVES_H

#include <stdint.h>
#include <string.h>

#include "quorate/base.h"

enum { FLOW_POINTS = 4096, FLOW_WAYS = 1 << 16, FLOW_BONUS = 100000 };

static struct {
    int first[FLOW_POINTS], next[FLOW_WAYS], to[FLOW_WAYS], room[FLOW_WAYS], cost[FLOW_WAYS];
    int ways, points;
} flow;

static inline void flow_begin(int points)
{
    QUO_REQUIRE(points <= FLOW_POINTS);
    memset(flow.first, 0xff, sizeof flow.first);
    flow.ways = 0;
    flow.points = points;
}

static inline void flow_connect_one_way(int from, int to, int room, int cost)
{
    QUO_REQUIRE(flow.ways < FLOW_WAYS);
    flow.to[flow.ways] = to;
    flow.room[flow.ways] = room;
    flow.cost[flow.ways] = cost;
    flow.next[flow.ways] = flow.first[from];
    flow.first[from] = flow.ways++;
}

/* A way and the one back, which has an odd number. */
static inline void flow_connect(int from, int to, int room, int cost)
{
    flow_connect_one_way(from, to, room, cost);
    flow_connect_one_way(to, from, 0, -cost);
}

/* Sends one unit from point 0 to point 1 where that costs least (Bellman and Ford, with a queue).
 * Returns false if there is no way left. */
static inline bool flow_send_one(int *cost)
{
    static int least[FLOW_POINTS], by[FLOW_POINTS], queue[FLOW_POINTS];
    static bool waits[FLOW_POINTS];
    int head = 0, count = 1;

    for (int i = 0; i < flow.points; i++) {
        least[i] = INT32_MAX;
        waits[i] = false;
    }
    least[0] = queue[0] = 0;
    while (count > 0) {
        const int from = queue[head];
        head = (head + 1) % FLOW_POINTS;
        count--;
        waits[from] = false;
        for (int way = flow.first[from]; way >= 0; way = flow.next[way]) {
            const int to = flow.to[way];
            if (flow.room[way] == 0 || least[from] + flow.cost[way] >= least[to])
                continue;
            least[to] = least[from] + flow.cost[way];
            by[to] = way;
            if (!waits[to])
                queue[(head + count++) % FLOW_POINTS] = to;
            waits[to] = true;
        }
    }
    if (least[1] == INT32_MAX)
        return false;
    for (int at = 1; at != 0; at = flow.to[by[at] ^ 1]) {
        flow.room[by[at]]--;
        flow.room[by[at] ^ 1]++;
    }
    *cost += least[1];
    return true;
}

#endif
