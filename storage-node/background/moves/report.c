/* Answers MOVES, which tells the mover how far this node has come. */
#include "quorate/moving.h"

#include "storage-node/background/internal.h"

/* Returns a bit for each voting replica not yet found equal with this one under the entry. */
static uint16_t unequal_replicas_mask(const struct quo_server *server, uint32_t partition)
{
    const struct quo_entry *entry = &server->partitions[partition].entry;
    uint64_t members[QUO_ENTRY_MEMBERS_MAX];
    uint8_t count = quo_entry_list_all_replicas(entry, members);
    uint16_t waits = 0;
    for (uint8_t i = 0; i < count; i++)
        if (members[i] != server->replica && quo_entry_is_voter(entry, members[i]) &&
            (server->background->exchanges == NULL ||
             quo_exchanges_equal_us(server, partition, members[i]) == 0))
            waits |= (uint16_t)(1u << i);
    return waits;
}

static uint8_t partition_move_stage(const struct quo_server *server, uint32_t partition)
{
    const struct quo_partition *ours = &server->partitions[partition];
    if (!quo_replica_must_fill(&ours->entry, server->replica))
        return QUO_MOVING_ADOPTED;
    if (quo_partition_has_leftovers(server, partition))
        return QUO_MOVING_EMPTYING;
    const struct quo_arrival *arrivals = server->background->moves.arrivals;
    const bool ready = arrivals != NULL && arrivals[partition].ready &&
                       arrivals[partition].epoch == ours->entry.epoch;
    return ready ? QUO_MOVING_READY : QUO_MOVING_FILLING;
}

static bool should_report_partition(const struct quo_server *server, uint32_t partition)
{
    const struct quo_partition *ours = &server->partitions[partition];
    /* Nobody is told of an entry that is not on disk. */
    return ours->adopting == NULL && (ours->entry.state != QUO_ENTRY_NORMAL || ours->has_moved);
}

/* Returns whether this node must catch up before any partition can move [V4]. Where it has no vote,
 * it is compared with others, and so recovers what it lost, only while nothing moves. An emptied
 * store is compared during a move too, if all replicas are reachable; but once it lacks nothing,
 * the move may be waiting for its vote. */
static bool must_catch_up_before_moves(const struct quo_server *server)
{
    struct quo_server_voting voting;
    if (quo_holes_has_healable(server))
        return true;
    quo_server_get_voting_status(server, &voting);
    if (voting.partitions == 0)
        return false;
    if (voting.loss != QUO_LOSS_EMPTIED || voting.missing != 0)
        return true;
    for (uint32_t i = 0; i < server->partition_count; i++)
        if ((server->partitions[i].has_forgotten &&
             server->partitions[i].entry.state == QUO_ENTRY_GONE) ||
            quo_returning_is_ready_to_vote(server, i))
            return true;
    return false;
}

void quo_server_build_moves_report(const struct quo_server *server, uint32_t from, uint8_t *items,
                                   struct quo_msg_moving *ret)
{
    size_t len = 0;
    *ret = (struct quo_msg_moving){.status = QUO_BUSY};
    if (!server->serving)
        return;
    if (!must_catch_up_before_moves(server))
        ret->status = QUO_OK;
    ret->epoch = server->stored.epoch;
    ret->digest = server->stored.digest;
    for (uint32_t i = from; i < server->partition_count; i++) {
        if (!should_report_partition(server, i))
            continue;
        if (len + QUO_MOVING_SIZE > QUO_MOVING_BYTES_MAX) {
            ret->next = i;
            break;
        }
        const struct quo_moving item = {
            .partition = (uint16_t)i,
            .epoch = server->partitions[i].entry.epoch,
            .stage = partition_move_stage(server, i),
            .waits = unequal_replicas_mask(server, i),
            .records = server->background->moves.arrivals != NULL
                           ? server->background->moves.arrivals[i].records
                           : 0,
        };
        quo_moving_encode_progress(&item, items + len);
        len += QUO_MOVING_SIZE;
    }
    ret->items = quo_slice(items, len);
}

void quo_handle_moves(struct quo_server *server, uint64_t peer, uint64_t id, struct quo_slice body)
{
    struct quo_msg_moving answer = {.status = QUO_MALFORMED};
    struct quo_msg_moves asked;
    uint8_t items[QUO_MOVING_BYTES_MAX];
    if (quo_msg_moves_decode(body, &asked) == QUO_OK)
        quo_server_build_moves_report(server, asked.from, items, &answer);
    (void)quo_send_moving(server->transport, peer, id, &answer);
}
