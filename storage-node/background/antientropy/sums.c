/* Avoids comparing partitions one by one when nothing differs. A node asks each peer for checksums
 * over the trees of all partitions that both hold. Partitions whose sums are equal are skipped for
 * half a round. */
#include "storage-node/background/internal.h"

/* A round of single comparisons takes every_us. The sums are requested this many times in it. */
#define SUMS_IN_A_ROUND 4u
/* A partition that was found equal is skipped for a round divided by this. */
#define ROUND_PART 2u
/* Sums do not pay off for peers that share fewer partitions than SHARED_MIN. Such a peer is looked
 * at again only after MUCH_LATER times the usual interval. */
#define SHARED_MIN 4u
#define MUCH_LATER 60u

static_assert(QUO_SUMS_SIZE == 8 * 64, "one bit of a word for each sum");

struct sums {
    uint64_t of[64]; /* partition i is in sum i % 64 */
    uint64_t known;  /* bit i is set if all trees in sum i can be compared */
    uint64_t entries;
    uint32_t shared; /* the number of partitions that both nodes hold */
};

static bool is_partition_comparable(const struct quo_server *server, uint32_t partition)
{
    const struct quo_partition *ours = &server->partitions[partition];
    return ours->entry.state == QUO_ENTRY_NORMAL && ours->adopting == NULL &&
           !ours->has_forgotten && quo_pairs_may(server, partition) &&
           quo_trees_are_ready(server, partition);
}

static bool both_vote_in(const struct quo_server *server, uint32_t partition, uint64_t replica)
{
    const struct quo_entry *entry = &server->partitions[partition].entry;
    return quo_entry_is_voter(entry, server->replica) && quo_entry_is_voter(entry, replica);
}

static struct sums checksum_shared_trees(const struct quo_server *server, uint64_t replica)
{
    struct sums sums = {.known = UINT64_MAX};
    for (uint32_t i = 0; i < server->partition_count; i++) {
        const struct quo_entry *entry = &server->partitions[i].entry;
        uint64_t *sum = &sums.of[i % 64];
        if (!both_vote_in(server, i, replica))
            continue;
        sums.shared++;
        sums.entries = quo_entry_add_to_digest(sums.entries, (uint16_t)i, entry);
        if (!is_partition_comparable(server, i)) {
            sums.known &= ~(UINT64_C(1) << i % 64);
            continue;
        }
        const uint8_t replicas = quo_pairs_replicas(entry, server->replica, replica);
        *sum = quo_entry_add_to_digest(*sum ^ quo_trees_root_hash(server, i, replicas), (uint16_t)i,
                                       entry);
    }
    return sums;
}

/* Notes that all partitions of these sums were equal at that moment of our clock. */
static void mark_partitions_equal(struct quo_server *server, uint64_t replica, uint64_t which,
                                  uint64_t mono_us)
{
    for (uint32_t i = 0; i < server->partition_count; i++)
        if ((which >> i % 64 & 1) != 0 && both_vote_in(server, i, replica) &&
            is_partition_comparable(server, i))
            quo_pairs_equal(server, i, &server->partitions[i].entry, replica, mono_us);
}

/* Asking */

/* The smaller id asks. But a node that has just started cannot wait for its peers to connect to it,
 * so after its own connection has come up each side asks once. */
static bool should_ask_peer_for_sums(const struct quo_server *server,
                                     const struct quo_exchange_peer *peer)
{
    return peer->up && (peer->replica > server->replica || peer->sums_us == 0);
}

static void compare_peer_sums(struct quo_server *server, struct quo_question *question,
                              const struct quo_peer_answer *answer);

static void ask_peer_for_sums(struct quo_server *server, uint32_t number, uint64_t now_us)
{
    struct quo_exchange_peer *peer = &server->background->exchanges->peers[number];
    const struct quo_msg_sums message = {.replica = server->replica};
    peer->sums_due_us = now_us + server->background->exchanges->every_us / SUMS_IN_A_ROUND;
    peer->sums_us = now_us;
    const uint64_t id = quo_ask_begin_question(server, &peer->sums, QUO_MESH_EXCHANGES,
                                               compare_peer_sums, UINT64_MAX);
    if (!QUO_EXCHANGES_SEND(server, number, id, sums, &message))
        quo_ask_end_question(server, &peer->sums);
}

void quo_sums_ask_due_peers(struct quo_server *server, uint64_t now_us)
{
    const struct quo_exchanges *x = server->background->exchanges;
    for (uint32_t i = 0; i < x->peer_count; i++)
        if (should_ask_peer_for_sums(server, &x->peers[i]) && now_us >= x->peers[i].sums_due_us)
            ask_peer_for_sums(server, i, now_us);
}

void quo_sums_on_map_entries_changed(struct quo_server *server, uint64_t now_us)
{
    const struct quo_exchanges *x = server->background->exchanges;
    for (uint32_t i = 0; i < x->peer_count; i++)
        x->peers[i].sums_due_us =
            QUO_MIN(x->peers[i].sums_due_us, now_us + x->every_us / SUMS_IN_A_ROUND);
}

uint64_t quo_sums_deadline(const struct quo_server *server)
{
    const struct quo_exchanges *x = server->background->exchanges;
    uint64_t deadline = UINT64_MAX;
    for (uint32_t i = 0; i < x->peer_count; i++)
        if (should_ask_peer_for_sums(server, &x->peers[i]))
            deadline = QUO_MIN(deadline, x->peers[i].sums_due_us);
    return deadline;
}

static void compare_peer_sums(struct quo_server *server, struct quo_question *question,
                              const struct quo_peer_answer *answer)
{
    struct quo_exchange_peer *peer = QUO_CONTAINER_OF(question, struct quo_exchange_peer, sums);
    struct quo_msg_summed theirs;
    if (answer->type != QUO_MESSAGE_SUMMED || !server->serving ||
        quo_msg_summed_decode(answer->body, &theirs) != QUO_OK || theirs.sums.len != QUO_SUMS_SIZE)
        return;
    const struct sums ours = checksum_shared_trees(server, peer->replica);
    uint64_t equal = ours.known & theirs.known;
    if (ours.shared < SHARED_MIN)
        peer->sums_due_us += MUCH_LATER * server->background->exchanges->every_us / SUMS_IN_A_ROUND;
    for (uint32_t i = 0; i < 64; i++)
        if (quo_get_u64(theirs.sums.data + 8 * i) != ours.of[i])
            equal &= ~(UINT64_C(1) << i);
    if (equal == 0)
        return;
    mark_partitions_equal(server, peer->replica, equal, peer->sums_us);
    /* Only this node has compared the sums, so it tells the peer which were equal. */
    const struct quo_msg_alike message = {.replica = server->replica,
                                          .entries = ours.entries,
                                          .equal = equal,
                                          .since_us = theirs.now_us};
    (void)QUO_EXCHANGES_SEND(server, (uint64_t)(peer - server->background->exchanges->peers),
                             quo_ask_new_frame_id(server, QUO_MESH_EXCHANGES), alike, &message);
}

bool quo_sums_may_skip_comparison(const struct quo_server *server, uint32_t partition,
                                  uint32_t number)
{
    const struct quo_exchanges *x = server->background->exchanges;
    const struct quo_exchange_peer *peer = &x->peers[number];
    const struct quo_pair *pair = quo_pairs_find(server, partition, peer->replica);
    return is_partition_comparable(server, partition) && pair != NULL && !pair->differs &&
           pair->epoch == server->partitions[partition].entry.epoch &&
           pair->mono_us >= peer->up_us &&
           quo_mono_us(server->env) - pair->mono_us < x->every_us / ROUND_PART;
}

/* Answering */

void quo_handle_sums(struct quo_server *server, uint64_t peer, uint64_t id, struct quo_slice body)
{
    struct quo_msg_sums asked;
    uint8_t bytes[QUO_SUMS_SIZE];
    if (server->background->exchanges == NULL || !server->serving ||
        quo_msg_sums_decode(body, &asked) != QUO_OK)
        return; /* the asker does not wait for an answer */
    const uint64_t now_us = quo_mono_us(server->env);
    const struct sums sums = checksum_shared_trees(server, asked.replica);
    for (uint32_t i = 0; i < 64; i++)
        quo_put_u64(bytes + 8 * i, sums.of[i]);
    const struct quo_msg_summed answer = {
        .now_us = now_us, .known = sums.known, .sums = quo_slice(bytes, sizeof bytes)};
    (void)quo_send_summed(server->transport, peer, id, &answer);
}

void quo_handle_sums_alike(struct quo_server *server, uint64_t peer, uint64_t id,
                           struct quo_slice body)
{
    (void)peer;
    (void)id;
    struct quo_msg_alike told;
    if (server->background->exchanges == NULL || !server->serving ||
        quo_msg_alike_decode(body, &told) != QUO_OK || told.replica == server->replica ||
        quo_exchanges_peer(server, told.replica) < 0 || told.since_us > quo_mono_us(server->env))
        return;
    /* The result counts only if no partition's entry has changed since the sums were taken. */
    if (checksum_shared_trees(server, told.replica).entries == told.entries)
        mark_partitions_equal(server, told.replica, told.equal, told.since_us);
}
