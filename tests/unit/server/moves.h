/* Four servers, of which the last one takes the place of the third in a partition. */
#ifndef QUORATE_TESTS_SERVER_MOVES_H
#define QUORATE_TESTS_SERVER_MOVES_H

#define NODES 4u
#include "quorate/moving.h"
#include "tests/unit/server/cluster.h"

#define SECOND_US 1000000u
#define MINUTE_US 60000000u
enum { LEAVER = 2, COMER = 3, MOVED = 3 };

/* Gives the partition to `next` in place of THIRD, or ends that. */
static inline void moves_publish(struct cluster *c, enum quo_entry_state state)
{
    struct quo_entry *entry = &c->map->entries[MOVED];
    const uint64_t next[] = {SELF, SECOND, STRANGER};
    c->map->epoch++;
    entry->epoch = c->map->epoch;
    entry->state = (uint8_t)state;
    entry->n_next = state == QUO_ENTRY_NORMAL ? 0 : 3;
    memset(entry->next, 0, sizeof entry->next);
    memcpy(state == QUO_ENTRY_NORMAL ? entry->replicas : entry->next, next, sizeof next);
    c->map->entries_digest = quo_map_digest_entries(c->map);
}
static inline void moves_follow(struct cluster *c, uint32_t node)
{
    quo_server_follow_map(c->nodes[node].server, c->map, QUO_DELETE_GRACE_MS);
    quo_server_end_turn(c->nodes[node].server);
}
static inline void moves_tell_all(struct cluster *c)
{
    for (uint32_t i = 0; i < NODES; i++)
        if (c->nodes[i].server != NULL)
            moves_follow(c, i);
    cluster_run(c, 10000);
}
/* An entry of before, under which STRANGER was a replica. */
static inline void moves_set_normal(struct cluster *c, uint64_t third)
{
    c->map->epoch += 2;
    c->map->entries[MOVED] = entry_of(c->map->epoch, SELF, SECOND, third);
    c->map->entries_digest = quo_map_digest_entries(c->map);
}
/* What a node tells of the partition; stage 0: nothing. */
static inline struct quo_moving moves_report(const struct cluster *c, uint32_t node)
{
    uint8_t items[QUO_MOVING_BYTES_MAX];
    struct quo_msg_moving report;
    struct quo_moving item = {.stage = 0};
    size_t at = 0;
    quo_server_build_moves_report(c->nodes[node].server, MOVED, items, &report);
    assert_int_equal(report.status, QUO_OK);
    if (quo_moving_decode_next_progress(report.items, &at, &item))
        assert_int_equal(item.partition, MOVED);
    return item;
}

/* Time goes by until the one that comes is at this stage. */
static inline bool moves_reach(struct cluster *c, enum quo_moving_stage stage)
{
    for (int i = 0; i < 600 && moves_report(c, COMER).stage < stage; i++)
        cluster_run(c, SECOND_US / 10);
    return moves_report(c, COMER).stage >= stage;
}

#endif
