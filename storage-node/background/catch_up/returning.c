/* Lets partitions vote again. Each is compared with all its other replicas, and votes once it has
 * everything that they have [L2]. */
#include "quorate/testpoints.h"
#include "storage-node/background/internal.h"

#define MS UINT64_C(1000)
#define LOOK_US (100u * MS)
#define WITNESSES_US (5000u * MS)
#define IDLE_US (1000u * MS) /* the pause after a check that could do nothing */

bool quo_returning_is_ready_to_vote(const struct quo_server *server, uint32_t partition)
{
    return server->partitions[partition].has_forgotten &&
           server->background->voting->returning[partition].is_due;
}

bool quo_returning_is_covered_by_peer_gc_seal(struct quo_server *server,
                                              struct quo_slice storage_key, uint64_t replica,
                                              struct quo_version version)
{
    const uint16_t partition = quo_get_u16(storage_key.data);
    const enum quo_floor_set set = quo_floor_set_of(server, quo_get_u32(storage_key.data + 2));
    const struct quo_told_floors told = quo_peer_gc_floors_get(server, partition, replica);
    return server->partitions[partition].has_forgotten && set < told.seals &&
           quo_version_compare(version, told.sealed[set]) <= 0;
}

static bool has_told_all(const struct quo_told_floors *told)
{
    return told->seals == QUO_FLOOR_SETS && told->gates == QUO_FLOOR_SETS;
}

/* Voting again */

/* This node has all that the others have. So what any of them has sealed is sealed here too, and
 * what all have sealed is cleared. The first replica does not clear: the others clear only when it
 * tells them to, and only its own floor shows that it has yet to do so. Returns false if the floors
 * cannot be written now. */
static bool adopt_peer_gc_floors(struct quo_server *server, uint32_t partition,
                                 enum quo_floor_set set)
{
    const struct quo_entry *entry = &server->partitions[partition].entry;
    struct quo_floors theirs = {.cleared = {UINT64_MAX, UINT64_MAX}};
    for (uint8_t i = 0; i < entry->n; i++) {
        if (entry->replicas[i] == server->replica)
            continue;
        const struct quo_told_floors told =
            quo_peer_gc_floors_get(server, partition, entry->replicas[i]);
        theirs.gate = quo_version_max(theirs.gate, told.gate[set]);
        theirs.sealed = quo_version_max(theirs.sealed, told.sealed[set]);
        if (quo_version_compare(told.sealed[set], theirs.cleared) < 0)
            theirs.cleared = told.sealed[set];
    }
    if (entry->replicas[0] == server->replica)
        theirs.cleared = QUO_VERSION_NONE;
    return entry->n == 1 || quo_floors_catch_up(server, partition, set, &theirs);
}

void quo_returning_resume_voting(struct quo_server *server, uint32_t partition)
{
    struct quo_voting *v = server->background->voting;
    if (!server->partitions[partition].has_forgotten)
        return;
    server->partitions[partition].has_forgotten = false;
    server->partitions[partition].horizon = 0;
    quo_server_note_missing_promises(server);
    v->returning[partition].is_due = false;
    v->count--;
    v->unstored = true;
    if (v->count > 0)
        return;
    v->store_us = 0;
    quo_changes_on_voting_changed(server);
}

/* [Y14] Returns whether the list accounts for all that the partition has fetched. A replica that is
 * being written to may take a few comparisons to be found equal. */
static bool name_refill_witnesses(struct quo_server *server, uint32_t partition)
{
    const struct quo_entry *entry = &server->partitions[partition].entry;
    struct quo_returning *r = &server->background->voting->returning[partition];
    const uint64_t now_us = quo_mono_us(server->env);
    uint8_t equal = 0;
    bool waits = false;
    if (!quo_fills_is_open(server, partition) || QUO_MUTANT(REFILL_UNWITNESSED))
        return true;
    if (r->witnesses_us == 0)
        r->witnesses_us = now_us + WITNESSES_US;
    for (uint8_t i = 0; i < entry->n; i++) {
        if (entry->replicas[i] == server->replica)
            continue;
        const uint64_t equal_us = quo_exchanges_equal_us(server, partition, entry->replicas[i]);
        if (equal_us != 0 && quo_fills_is_stored_before(server, partition, equal_us)) {
            equal |= (uint8_t)(1u << i);
        } else if (now_us < r->witnesses_us) {
            quo_exchanges_hurry(server, partition, entry->replicas[i]);
            waits = true;
        }
    }
    return !waits && quo_fills_close(server, partition, equal);
}

/* Lets the partition vote again if it has caught up with all other replicas. */
static void resume_voting_if_caught_up(struct quo_server *server, uint32_t partition)
{
    if (!quo_return_has_caught_up_with_all(&server->background->voting->returning[partition].caught,
                                           &server->partitions[partition].entry, server->replica) ||
        !adopt_peer_gc_floors(server, partition, QUO_FLOORS_PLAIN) ||
        !adopt_peer_gc_floors(server, partition, QUO_FLOORS_CAS) ||
        quo_displaced_has_obsolete(server, partition) || !name_refill_witnesses(server, partition))
        return;
    quo_returning_resume_voting(server, partition);
}

void quo_returning_on_caught_up_with(struct quo_server *server, uint32_t partition,
                                     const struct quo_entry *entry, uint64_t replica,
                                     uint64_t began_us)
{
    if (!server->partitions[partition].has_forgotten ||
        began_us < server->background->voting->since_us)
        return;
    struct quo_returning *r = &server->background->voting->returning[partition];
    const struct quo_told_floors told = quo_peer_gc_floors_get(server, partition, replica);
    if (entry->epoch != server->partitions[partition].entry.epoch || !has_told_all(&told))
        return;
    quo_return_mark_caught_up_with(&r->caught, entry, replica);
    bool lacks = false;
    for (uint8_t i = 0; i < entry->n; i++)
        lacks |= entry->replicas[i] != server->replica &&
                 quo_return_must_catch_up_with(&r->caught, entry, entry->replicas[i]);
    r->is_due |= !lacks && entry->state != QUO_ENTRY_NORMAL;
    resume_voting_if_caught_up(server, partition);
}

/* Looking for what is missing */

/* Requests the comparisons and floors that the partition still needs. Returns whether it made any
 * request. */
static bool request_needed_comparisons(struct quo_server *server, uint32_t partition)
{
    const struct quo_entry *entry = &server->partitions[partition].entry;
    const struct quo_return *caught = &server->background->voting->returning[partition].caught;
    bool any = false;
    for (uint8_t i = 0; i < entry->n; i++) {
        uint64_t replica = entry->replicas[i], up_us;
        if (!quo_pairs_share(server, partition, replica) ||
            !quo_return_must_catch_up_with(caught, entry, replica) ||
            !quo_exchanges_is_up(server, replica, &up_us))
            continue;
        any = true;
        const struct quo_told_floors told = quo_peer_gc_floors_get(server, partition, replica);
        if (has_told_all(&told))
            quo_exchanges_hurry(server, partition, replica);
        else
            quo_peer_gc_floors_ask(server, partition, replica, told.seals == QUO_FLOOR_SETS);
    }
    return any;
}

static bool can_queue_more_requests(const struct quo_server *server)
{
    return server->background->exchanges->recheck_count + QUO_REPLICAS_MAX <= QUO_RECHECKS_MAX &&
           quo_peer_gc_floors_may_ask(server);
}

void quo_returning_advance_catch_up(struct quo_server *server)
{
    struct quo_voting *v = server->background->voting;
    uint64_t now_us = quo_mono_us(server->env);
    bool any = false;
    if (v->count == 0 || now_us < QUO_MAX(v->since_us, v->look_us) || server->draining ||
        !server->serving)
        return;
    for (uint32_t i = 0; i < server->partition_count && can_queue_more_requests(server); i++) {
        uint32_t partition = v->next;
        v->next = (v->next + 1) % server->partition_count;
        if (server->partitions[partition].has_forgotten)
            resume_voting_if_caught_up(server, partition);
        if (server->partitions[partition].has_forgotten)
            any = request_needed_comparisons(server, partition) || any;
    }
    v->look_us = now_us + (any ? LOOK_US : IDLE_US);
}

uint64_t quo_returning_deadline(const struct quo_server *server)
{
    const struct quo_voting *v = server->background->voting;
    return v->count == 0 || quo_tasks_must_stop(server) ? UINT64_MAX
                                                        : QUO_MAX(v->since_us, v->look_us);
}

void quo_returning_get_status(const struct quo_server *server, struct quo_server_voting *ret)
{
    const struct quo_voting *v = server->background->voting;
    uint64_t now_us = quo_mono_us(server->env), up_us;
    for (uint32_t i = 0; v->count > 0 && i < server->partition_count; i++) {
        const struct quo_entry *entry = &server->partitions[i].entry;
        if (!server->partitions[i].has_forgotten || !quo_entry_has_replica(entry, server->replica))
            continue;
        ret->partitions++;
        ret->loss = v->loss;
        ret->moves |= !quo_pairs_may(server, i) && entry->state != QUO_ENTRY_NORMAL;
        for (uint8_t at = 0; at < entry->n; at++) {
            const uint64_t other = entry->replicas[at];
            if (!quo_pairs_share(server, i, other))
                continue;
            if (!quo_exchanges_is_up(server, other, &up_us))
                ret->missing = other;
            else if (entry->state == QUO_ENTRY_NORMAL) /* In a move, the other may not compare. */
                ret->recovers |=
                    quo_return_must_catch_up_with(&v->returning[i].caught, entry, other);
        }
    }
    if (ret->partitions > 0 && now_us < v->since_us)
        ret->wait_ms = (v->since_us - now_us + 999) / 1000;
    ret->recovers |= ret->wait_ms > 0;
}
