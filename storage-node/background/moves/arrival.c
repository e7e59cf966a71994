/* Tracks the partitions in which this node is a new replica. Such a partition is ready when it has
 * been found equal with each voting old replica under the current entry [J2], and has stored their
 * highest gate. */
#include "storage-node/background/internal.h"

#define MS UINT64_C(1000)
#define LOOK_US (100u * MS)

bool quo_arrivals_is_new_replica(const struct quo_server *server, uint32_t partition)
{
    return server->background->moves.arrivals != NULL &&
           quo_replica_must_fill(&server->partitions[partition].entry, server->replica);
}

bool quo_arrivals_is_filling(const struct quo_server *server, uint32_t partition)
{
    return quo_arrivals_is_new_replica(server, partition) &&
           !server->background->moves.arrivals[partition].filled;
}

void quo_arrivals_mark_filled(struct quo_server *server, uint32_t partition)
{
    server->background->moves.arrivals[partition].filled = true;
    server->background->moves.arrive_us = 0;
}

void quo_arrivals_on_emptied(struct quo_server *server, uint32_t partition)
{
    if (server->background->moves.arrivals != NULL)
        server->background->moves.arrivals[partition] = (struct quo_arrival){.filled = false};
    server->background->moves.arrive_us = 0;
}

/* Resets the results from an earlier entry, under which other replicas may have voted. */
static struct quo_arrival *current_arrival_state(struct quo_server *server, uint32_t partition)
{
    struct quo_arrival *arrival = &server->background->moves.arrivals[partition];
    const uint32_t epoch = server->partitions[partition].entry.epoch;
    if (arrival->epoch != epoch)
        *arrival = (struct quo_arrival){
            .filled = arrival->filled, .records = arrival->records, .epoch = epoch};
    return arrival;
}

/* Adopts the old replicas' highest gate, so that this replica refuses what they refuse [J3]. With
 * the gate it could not have copied their older records, so this comes last. Gates do not rise
 * under a joint entry. */
static void adopt_highest_gc_gate(struct quo_server *server, uint32_t partition,
                                  struct quo_arrival *arrival)
{
    const struct quo_entry *entry = &server->partitions[partition].entry;
    struct quo_floors theirs[QUO_FLOOR_SETS] = {0};
    for (uint8_t i = 0; i < quo_replica_count_fill_sources(entry); i++) {
        const struct quo_told_floors told =
            quo_peer_gc_floors_get(server, partition, entry->replicas[i]);
        for (size_t set = 0; set < QUO_FLOOR_SETS; set++)
            theirs[set].gate = quo_version_max(theirs[set].gate, told.gate[set]);
    }
    if (arrival->sequence == 0 && quo_floors_have_gate(theirs) && !QUO_MUTANT(GATE_LEFT_BEHIND))
        arrival->sequence = quo_floors_take_gate(server, partition, theirs[QUO_FLOORS_PLAIN].gate,
                                                 theirs[QUO_FLOORS_CAS].gate);
    else
        arrival->ready = arrival->sequence <= server->stored_sequence;
}

/* Equality */

void quo_arrivals_mark_all_copied_from(struct quo_server *server, uint32_t partition,
                                       const struct quo_entry *entry, uint64_t replica)
{
    if (!quo_arrivals_is_new_replica(server, partition) ||
        entry->epoch != server->partitions[partition].entry.epoch)
        return;
    for (uint8_t i = 0; i < entry->n; i++)
        if (entry->replicas[i] == replica)
            current_arrival_state(server, partition)->covered |= (uint16_t)(1u << i);
}

static bool was_found_equal_with_replica(const struct quo_server *server, uint32_t partition,
                                         uint64_t replica)
{
    if (QUO_MUTANT(FILLED_ACROSS_EPOCHS)) {
        const struct quo_pair *pair = quo_pairs_find(server, partition, replica);
        return pair != NULL && pair->mono_us != 0;
    }
    const uint64_t equal_us = quo_exchanges_equal_us(server, partition, replica);
    return equal_us != 0 && quo_fills_is_stored_before(server, partition, equal_us);
}

/* Returns whether all voting old replicas are equal to this one and have reported their gates. Asks
 * those for which either is missing. Sets a bit in *witnesses for each that has all we have. */
static bool check_equal_with_old_replicas(struct quo_server *server, uint32_t partition,
                                          uint8_t *witnesses)
{
    const struct quo_entry *entry = &server->partitions[partition].entry;
    uint32_t equal = 0, known = 0, count = 0;
    uint64_t up_us;
    for (uint8_t i = 0; i < quo_replica_count_fill_sources(entry); i++) {
        const uint64_t replica = entry->replicas[i];
        if (!quo_entry_is_voter(entry, replica))
            continue;
        const bool up = quo_exchanges_is_up(server, replica, &up_us);
        *witnesses |= (uint8_t)(was_found_equal_with_replica(server, partition, replica) << i);
        const bool is_same =
            ((*witnesses | current_arrival_state(server, partition)->covered) >> i & 1) != 0;
        const bool gate =
            quo_peer_gc_floors_get(server, partition, replica).gates == QUO_FLOOR_SETS ||
            server->namespace_count == 0;
        count++;
        equal += is_same;
        known += gate;
        if (up && !is_same)
            quo_exchanges_hurry(server, partition, replica);
        /* [S12] The comparison may displace writes, for which a leaving replica withholds its gate.
         */
        if (up && !gate && (is_same || !quo_replica_is_leaving(entry, replica)))
            quo_peer_gc_floors_ask(server, partition, replica, true);
    }
    if (QUO_MUTANT(FILLED_FROM_ONE))
        return equal > 0;
    return equal == count && (known == count || QUO_MUTANT(FILLED_ACROSS_EPOCHS));
}

/* After the loss of all old replicas there is nothing to copy. */
static bool has_voting_old_replica(const struct quo_entry *entry)
{
    for (uint8_t i = 0; i < entry->n; i++)
        if (quo_entry_is_voter(entry, entry->replicas[i]))
            return true;
    return false;
}

/* Returns whether the partition must be checked again. */
static bool advance_partition_filling(struct quo_server *server, uint32_t partition)
{
    const struct quo_partition *ours = &server->partitions[partition];
    if (!quo_arrivals_is_new_replica(server, partition) || ours->adopting != NULL ||
        quo_partition_has_leftovers(server, partition))
        return false;
    struct quo_arrival *arrival = current_arrival_state(server, partition);
    if (arrival->ready)
        return false;
    arrival->filled = arrival->filled || !has_voting_old_replica(&ours->entry);
    uint8_t witnesses = 0;
    if (!arrival->filled)
        quo_missed_try_start_filling(server, partition);
    else if (check_equal_with_old_replicas(server, partition, &witnesses) &&
             quo_fills_close(server, partition, witnesses))
        adopt_highest_gc_gate(server, partition, arrival);
    return !arrival->ready;
}

/* Time */

static bool can_queue_comparisons(const struct quo_server *server)
{
    return server->background->exchanges->recheck_count + QUO_REPLICAS_MAX <= QUO_RECHECKS_MAX;
}

void quo_arrivals_advance_filling(struct quo_server *server)
{
    struct quo_moves *moves = &server->background->moves;
    const uint64_t now_us = quo_mono_us(server->env);
    bool any = false;
    if (moves->arrivals == NULL || now_us < moves->arrive_us)
        return;
    for (uint32_t i = 0; i < server->partition_count; i++) {
        if (!can_queue_comparisons(server)) {
            any = true;
            break;
        }
        const uint32_t partition = moves->next;
        moves->next = (moves->next + 1) % server->partition_count;
        any = advance_partition_filling(server, partition) || any;
    }
    moves->arrive_us = any ? now_us + LOOK_US : UINT64_MAX;
}

uint64_t quo_arrivals_deadline(const struct quo_server *server)
{
    return server->background->moves.arrivals != NULL ? server->background->moves.arrive_us
                                                      : UINT64_MAX;
}
