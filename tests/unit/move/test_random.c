/* Random clusters in which nodes fall silent, two movers drive, and plans are made and cancelled.
 * Whatever a mover publishes is held against what nodes really have, and in the end all rest. */
#include "../xorshift.h"
#include "cluster.h"
#include "tests/support/seeds.h"

enum {
    NODES_MAX = 12,
    PARTITIONS_MAX = 64,
    MOVERS = 2,
    SILENT_AFTER = 6,
    STORM = 300,
    LIMIT = 6000,
    SEEDS = 60
};

/* What a node has on disk of a partition. */
struct held {
    struct quo_entry entry;
    enum quo_moving_stage stage;
};

struct mover {
    struct quo_map *map, *next; /* as it has read it last */
    struct quo_move_reports *reports;
    uint32_t heard[NODES_MAX + 1]; /* when, by replica id */
    uint32_t epoch[NODES_MAX + 1];
};

static struct world {
    uint64_t chance;
    uint32_t now;
    struct quo_map *map;                      /* the cluster state */
    struct quo_entry planned[PARTITIONS_MAX]; /* what the last plan wanted when it was made */
    struct held held[NODES_MAX + 1][PARTITIONS_MAX];
    uint32_t away_until[NODES_MAX + 1];
    uint32_t replicas_named;
    uint8_t least; /* replicas, which the namespace has */
    struct mover movers[MOVERS];
} w;

static uint32_t below(uint32_t n)
{
    return n == 0 ? 0 : (uint32_t)(xorshift(&w.chance) >> 11) % n;
}

/* ---- nodes ---- */

static bool is_up(uint64_t replica)
{
    return w.now >= w.away_until[replica];
}

static bool has_this(uint64_t replica, uint32_t partition, const struct quo_entry *entry)
{
    return quo_entry_equal(&w.held[replica][partition].entry, entry);
}

/* Who comes fills itself from all who vote, once all have the entry. */
static void fill(uint64_t replica, uint32_t partition)
{
    struct held *held = &w.held[replica][partition];
    uint64_t members[QUO_ENTRY_MEMBERS_MAX];
    const uint8_t count = quo_entry_list_all_replicas(&held->entry, members);
    if (held->entry.state == QUO_ENTRY_NORMAL || held->stage == QUO_MOVING_READY)
        return;
    if (held->stage < QUO_MOVING_FILLING) {
        held->stage++;
        return;
    }
    for (uint8_t i = 0; i < count; i++)
        if (quo_entry_is_voter(&held->entry, members[i]) &&
            (!is_up(members[i]) || !has_this(members[i], partition, &held->entry)))
            return;
    held->stage = QUO_MOVING_READY;
}

static void node_acts(uint64_t replica)
{
    for (uint32_t i = 0; i < w.map->partition_count; i++) {
        const struct quo_entry *entry = &w.map->entries[i];
        struct held *held = &w.held[replica][i];
        if (entry->epoch > held->entry.epoch && below(3) == 0)
            *held = (struct held){.entry = *entry, .stage = QUO_MOVING_ADOPTED};
        else if (below(2) == 0)
            fill(replica, i);
    }
}

/* ---- movers ---- */

/* The newest map all of whose entries the node has. */
static uint32_t epoch_of(uint64_t replica)
{
    uint32_t epoch = w.map->epoch;
    for (uint32_t i = 0; i < w.map->partition_count; i++)
        if (w.held[replica][i].entry.epoch < w.map->entries[i].epoch)
            epoch = QUO_MIN(epoch, w.map->entries[i].epoch - 1);
    return epoch;
}

static void listen(struct mover *mover)
{
    for (uint32_t n = 0; n < mover->map->node_count; n++) {
        const uint64_t replica = mover->map->nodes[n].replica;
        if (is_up(replica) && below(3) > 0) {
            mover->heard[replica] = w.now;
            mover->epoch[replica] = epoch_of(replica);
            for (uint32_t i = 0; i < w.map->partition_count; i++)
                if (w.held[replica][i].entry.state != QUO_ENTRY_NORMAL)
                    hear(mover->reports, mover->map, replica, i, w.held[replica][i].entry.epoch,
                         w.held[replica][i].stage, 0);
        }
        const uint32_t ago = w.now - mover->heard[replica];
        mover->reports->nodes[n] =
            (struct quo_move_node){.answers = ago<2, .silent = ago> SILENT_AFTER,
                                   .owes = below(4) == 0,
                                   .epoch = mover->epoch[replica]};
    }
}

/* ---- what may be published ---- */

/* Whether all who vote have the entry on disk, and who comes is ready under it. */
static bool may_end(const struct quo_entry *entry, uint32_t partition)
{
    uint64_t members[QUO_ENTRY_MEMBERS_MAX];
    const uint8_t count = quo_entry_list_all_replicas(entry, members);
    for (uint8_t i = 0; i < count; i++) {
        if (!quo_entry_is_voter(entry, members[i]))
            continue;
        if (!has_this(members[i], partition, entry))
            return false;
        if (i >= entry->n && w.held[members[i]][partition].stage != QUO_MOVING_READY)
            return false;
    }
    return true;
}

/* Nobody changes places: the last ones go, or others come behind them. */
static void judge_resize(uint32_t partition, const struct quo_entry *after)
{
    const uint8_t both = QUO_MIN(after->n, after->n_next);
    assert_int_equal(after->state, QUO_ENTRY_JOINT);
    assert_int_equal(after->n_next, quo_map_planned_replicas(w.map));
    assert_memory_equal(after->next, after->replicas, both * sizeof *after->next);
    for (uint8_t i = both; i < after->n_next; i++) {
        assert_false(node_named(w.map, after->next[i])->leaving);
        assert_true(has_this(after->next[i], partition, &w.map->entries[partition]));
        assert_false(quo_entry_has_replica(&w.map->entries[partition], after->next[i]));
    }
}

static void judge_begin(uint32_t partition, const struct quo_entry *after)
{
    uint32_t changed = 0;
    if (after->n_next != after->n) {
        judge_resize(partition, after);
        return;
    }
    for (uint8_t i = 0; i < after->n; i++) {
        if (after->next[i] == after->replicas[i])
            continue;
        changed++;
        assert_false(node_named(w.map, after->next[i])->leaving);
        assert_true(has_this(after->next[i], partition, &w.map->entries[partition]));
        for (uint8_t k = 0; k < after->n; k++)
            assert_true(after->replicas[k] != after->next[i] &&
                        after->next[k] != after->replicas[i]);
    }
    assert_true(after->state == QUO_ENTRY_JOINT ? changed == 1 : changed >= 1);
}

static void judge_entry(uint32_t partition, const struct quo_entry *before,
                        const struct quo_entry *after)
{
    const size_t size = before->n * sizeof *before->replicas;
    if (quo_entry_equal(before, after))
        return;
    assert_int_equal(after->epoch, w.map->epoch + 1);
    for (uint8_t i = 0; i < after->n && after->state == QUO_ENTRY_GONE; i++)
        assert_true(after->next[i] == after->replicas[i] || w.map->plan.accept_loss ||
                    node_named(w.map, after->replicas[i])->leaving);
    if (before->state == QUO_ENTRY_NORMAL) {
        assert_memory_equal(after->replicas, before->replicas, size);
        judge_begin(partition, after);
    } else if (after->state == QUO_ENTRY_GONE) {
        assert_int_equal(before->state, QUO_ENTRY_JOINT);
        assert_memory_equal(after->replicas, before->replicas, size);
        assert_memory_equal(after->next, before->next, size);
    } else {
        assert_int_equal(after->state, QUO_ENTRY_NORMAL);
        assert_int_equal(after->n_next, 0);
        if (quo_entry_same_replicas(after, before))
            return;
        assert_int_equal(after->n, before->n_next);
        assert_memory_equal(after->replicas, before->next, after->n * sizeof *after->replicas);
        assert_true(w.map->plan.id != 0);
        assert_true(after->n < before->n || may_end(before, partition));
    }
}

static void judge(const struct quo_map *next)
{
    uint32_t moving = 0;
    assert_int_equal(next->entries_digest, quo_map_digest_entries(next));
    for (uint32_t i = 0; i < next->partition_count; i++) {
        judge_entry(i, &w.map->entries[i], &next->entries[i]);
        assert_true(next->entries[i].n >= next->replicas);
        moving += next->entries[i].state != QUO_ENTRY_NORMAL;
        for (uint8_t k = 0; k < next->entries[i].n; k++)
            assert_true(quo_map_node(next, next->entries[i].replicas[k]) >= 0);
    }
    assert_true(moving <= QUO_MOVES_MAX);
}

static enum quo_move_step drive(struct mover *mover)
{
    if (below(4) > 0)
        quo_map_copy(mover->map, w.map);
    listen(mover);
    const enum quo_move_step step =
        quo_move_compute_next_map(mover->map, mover->reports, mover->next);
    /* In the place of the one that it was made from, or not at all. */
    if (step == QUO_MOVE_PUBLISH && mover->map->epoch == w.map->epoch) {
        judge(mover->next);
        quo_map_copy(w.map, mover->next);
    }
    return mover->map->epoch == w.map->epoch ? step : QUO_MOVE_WAIT;
}

/* ---- plans ---- */

static uint64_t any_that_stays(void)
{
    QUO_REQUIRE(w.map->node_count > 0);
    uint32_t at = below(w.map->node_count);
    while (w.map->nodes[at].leaving)
        at = (at + 1) % w.map->node_count;
    return w.map->nodes[at].replica;
}

static void note_planned(void)
{
    for (uint32_t i = 0; i < w.map->partition_count; i++)
        quo_map_get_target_entry(w.map, i, &w.planned[i]);
}

static void begin_plan(uint64_t leaves, uint64_t comes)
{
    plan(w.map, leaves, comes);
    note_planned();
}

static void cancel_plan(void)
{
    w.map->epoch++;
    w.map->plan = (struct quo_map_plan){0};
    w.map->replicas = QUO_REPLICAS_MAX;
    for (uint32_t i = 0; i < w.map->partition_count; i++) {
        const struct quo_entry *entry = &w.map->entries[i];
        w.map->replicas = QUO_MIN(w.map->replicas, entry->n);
        if (entry->state != QUO_ENTRY_NORMAL)
            w.map->replicas = QUO_MIN(w.map->replicas, entry->n_next);
    }
}

static void change_plan(void)
{
    uint32_t stay = 0;
    for (uint32_t i = 0; i < w.map->node_count; i++)
        stay += !w.map->nodes[i].leaving;
    const bool has_spare = w.replicas_named < NODES_MAX;
    if (w.map->plan.id != 0) {
        cancel_plan();
    } else if (below(4) == 0) {
        const uint32_t most = QUO_MIN(stay, QUO_REPLICAS_MAX);
        plan_replicas(w.map, (uint8_t)(w.least + below(most - w.least + 1)));
        note_planned();
    } else if (below(3) > 0 && has_spare) {
        begin_plan(below(2) == 0 ? any_that_stays() : 0, ++w.replicas_named);
    } else if (stay > w.map->replicas) {
        begin_plan(any_that_stays(), 0);
    }
    w.map->plan.accept_loss = w.map->plan.destroyed = w.map->plan.id != 0 && below(4) == 0;
}

static void begin_world(uint64_t seed)
{
    const uint8_t replicas = (uint8_t)(1 + seed % 4);
    w = (struct world){.chance = seed * 2 + 1, .now = 100};
    w.replicas_named = replicas + 1 + below(3);
    w.least = replicas;
    w.map = make_map(w.replicas_named, replicas, 1u << below(7));
    for (uint32_t n = 1; n <= NODES_MAX; n++)
        for (uint32_t i = 0; i < w.map->partition_count; i++)
            w.held[n][i].entry = w.map->entries[i];
    for (uint32_t m = 0; m < MOVERS; m++) {
        w.movers[m] = (struct mover){.map = new_map(), .next = new_map()};
        w.movers[m].reports = calloc(1, sizeof *w.movers[m].reports);
        assert_non_null(w.movers[m].reports);
        quo_map_copy(w.movers[m].map, w.map);
    }
}

static void end_world(void)
{
    for (uint32_t m = 0; m < MOVERS; m++) {
        free(w.movers[m].map);
        free(w.movers[m].next);
        free(w.movers[m].reports);
    }
    free(w.map);
}

static void turn(bool storm)
{
    w.now++;
    for (uint64_t replica = 1; replica <= NODES_MAX; replica++) {
        if (storm && below(60) == 0)
            w.away_until[replica] = w.now + below(4 * SILENT_AFTER);
        if (is_up(replica))
            node_acts(replica);
    }
    if (storm && below(40) == 0)
        change_plan();
}

/* All partitions rest where the plan wanted them at its beginning, whoever has carried it on, and
 * who left is in the map no more. */
static void judge_end(void)
{
    for (uint32_t i = 0; i < w.map->partition_count; i++) {
        assert_int_equal(w.map->entries[i].state, QUO_ENTRY_NORMAL);
        assert_int_equal(w.map->entries[i].n, w.map->replicas);
        for (uint8_t place = 0; place < w.map->replicas; place++)
            assert_true(quo_entry_has_replica(&w.planned[i], w.map->entries[i].replicas[place]));
    }
    for (uint32_t i = 0; i < w.map->node_count; i++)
        assert_false(w.map->nodes[i].leaving);
}

TEST(test_moves_end_and_keep_the_rules)
{
    uint64_t seed;
    for (struct seeds seeds = seeds_draw(SEEDS); seeds_next(&seeds, &seed);) {
        begin_world(seed);
        for (int i = 0; i < STORM; i++) {
            turn(true);
            drive(&w.movers[below(MOVERS)]);
        }
        /* One more plan, so that there is something to end. */
        memset(w.away_until, 0, sizeof w.away_until);
        if (w.map->plan.id == 0)
            begin_plan(0, 0);
        uint32_t turns = 0;
        do {
            turn(false);
            assert_true(turns++ < LIMIT);
        } while (drive(&w.movers[below(MOVERS)]) != QUO_MOVE_DONE);
        judge_end();
        end_world();
    }
}
