/* Spreads the newest map between processes, with MAP and MAPPED (api/protocol/maps.md). */
#include "quorate/map_sharing.h"

#include <stdlib.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "api/shared/map/io/program_map.h"
#include "api/shared/map/machines.h"
#include "quorate/log.h"
#include "quorate/map_file.h"
#include "quorate/rpc.h"

#define SETTLED_US 3000000u  /* The time that a new map needs to reach all processes. */
#define COMPARE_US 60000000u /* How often our map is compared with that of a node. */
/* A node leaves the process that sent it a map this long to send it to the other nodes too. */
#define RELAY_AFTER_US 200000u

static uint32_t own_epoch(const struct quo_map_sharing *sharing)
{
    return (*sharing->options.newest)->map.epoch;
}

/* Returns the newest epoch whose text we no longer need from this node. A refusal counts only for
 * its sender, because another node may have the right map under the same epoch. */
static uint32_t newest_epoch_already_seen(const struct quo_map_sharing *sharing, uint32_t node)
{
    const uint32_t epoch = QUO_MAX(own_epoch(sharing), sharing->nodes[node].refused);

    return sharing->candidate != NULL ? QUO_MAX(epoch, sharing->candidate->map.epoch) : epoch;
}

static uint64_t new_request_id(const struct quo_map_sharing *sharing)
{
    return QUO_MAP_SHARING_ID | quo_mono_us(sharing->options.env);
}

/* Asks a node for a newer map or, if `offers` is set, sends it ours. */
static void request_or_send_map(struct quo_map_sharing *sharing, uint32_t node, bool offers,
                                uint64_t id)
{
    const struct quo_msg_map message = {
        .epoch = offers ? own_epoch(sharing) : newest_epoch_already_seen(sharing, node),
        .text = offers ? (*sharing->options.newest)->text : quo_slice(NULL, 0),
    };

    if (!sharing->nodes[node].up || sharing->nodes[node].deaf ||
        quo_send_map(sharing->options.nodes, node, id, &message) != QUO_OK)
        return;
    if (offers)
        sharing->nodes[node].offered = message.epoch;
}

/* Claims to have the previous epoch, so that the node sends its own text for our epoch. */
static void request_map_to_compare(struct quo_map_sharing *sharing, uint32_t node)
{
    const struct quo_msg_map message = {.epoch = own_epoch(sharing) - 1};

    (void)quo_send_map(sharing->options.nodes, node, new_request_id(sharing), &message);
}

/* Asks only for epochs, by claiming the highest one. Otherwise every node would send its map. */
static void ask_nodes_for_epochs(struct quo_map_sharing *sharing)
{
    const struct quo_msg_map message = {.epoch = UINT32_MAX};
    const uint64_t id = new_request_id(sharing);

    for (uint32_t i = 0; i < sharing->options.map->node_count; i++) {
        if (sharing->nodes[i].up && !sharing->nodes[i].deaf)
            (void)quo_send_map(sharing->options.nodes, i, id, &message);
    }
}

/* Asks a node that has a newer map for its text, unless another node was just asked for it. */
static void fetch_map(struct quo_map_sharing *sharing, uint32_t node)
{
    const uint64_t now_us = quo_mono_us(sharing->options.env);

    if (sharing->nodes[node].has <= newest_epoch_already_seen(sharing, node) ||
        (sharing->fetched > newest_epoch_already_seen(sharing, node) &&
         now_us < sharing->fetched_us + RELAY_AFTER_US))
        return;
    sharing->fetched = sharing->nodes[node].has;
    sharing->fetched_us = now_us;
    request_or_send_map(sharing, node, false, new_request_id(sharing));
}

static uint64_t digest_offer(const struct quo_map_sharing *sharing, struct quo_slice text)
{
    return XXH3_64bits(text.data, text.len) + own_epoch(sharing);
}

/* Returns a reference to the parsed map, or NULL if it was just refused or cannot be parsed. */
static struct quo_map_snapshot *parse_offered_map(struct quo_map_sharing *sharing,
                                                  struct quo_slice text, const char *from)
{
    struct quo_map_snapshot *snapshot;
    char why[512];

    if (sharing->refused_digest != 0 && sharing->refused_digest == digest_offer(sharing, text))
        return NULL;
    if (quo_map_snapshot_parse(text, &snapshot, why, sizeof why) == QUO_OK)
        return snapshot;
    quo_program_log_map_refused(from, why);
    sharing->refused_digest = digest_offer(sharing, text);
    return NULL;
}

/* Compares the maps in canonical form, because differently written files may be equivalent. */
static bool are_maps_equivalent(const struct quo_map *one, const struct quo_map *other)
{
    struct quo_text texts[2] = {{0}, {0}};

    quo_map_write(one, &texts[0]);
    quo_map_write(other, &texts[1]);
    const bool same = texts[0].failed || texts[1].failed ||
                      quo_slice_equal(quo_slice(texts[0].data, texts[0].size),
                                      quo_slice(texts[1].data, texts[1].size));
    quo_text_free(&texts[0]);
    quo_text_free(&texts[1]);
    return same;
}

static void report_nodes_have_our_map(const struct quo_map_sharing *sharing)
{
    if (sharing->options.on_shared != NULL)
        sharing->options.on_shared(sharing->options.context);
}

/* Returns whether the peer has the same map, and logs a conflict. No process adopts a map with the
 * epoch that it already has, so two different ones would coexist for ever. */
static bool check_peer_map_equal(const struct quo_map_snapshot *own, struct quo_slice text,
                                 const char *from)
{
    struct quo_map_snapshot *theirs;
    char why[512];

    if (quo_slice_equal(text, own->text))
        return true;
    if (quo_map_snapshot_parse(text, &theirs, why, sizeof why) != QUO_OK)
        return false;
    const bool same =
        theirs->map.epoch == own->map.epoch && are_maps_equivalent(&theirs->map, &own->map);
    if (theirs->map.epoch == own->map.epoch && !same)
        quo_log(QUO_LOG_ERROR, "map.differs",
                "from=\"%s\" epoch=%u why=\"it has another map of the same epoch\" do=\"take the "
                "correct map, raise its epoch, and have one node read it again\"",
                from, (unsigned)own->map.epoch);
    quo_map_snapshot_release(theirs);
    return same;
}

static void compare_with_node_map(struct quo_map_sharing *sharing, uint32_t node,
                                  const struct quo_msg_mapped *message, const char *from)
{
    const struct quo_map_snapshot *own = *sharing->options.newest;

    if (message->epoch != own->map.epoch || message->text.len == 0)
        return;
    const bool is_equal = check_peer_map_equal(own, message->text, from);

    sharing->nodes[node].compared = message->epoch;
    sharing->nodes[node].differs = is_equal ? 0 : message->epoch;
    if (is_equal)
        report_nodes_have_our_map(sharing);
}

/* Consumes a reference to the snapshot. A refused map is not considered again. */
static void try_adopt_map(struct quo_map_sharing *sharing, struct quo_map_snapshot *snapshot,
                          const char *from, bool in_force)
{
    const uint32_t epoch = snapshot->map.epoch;

    sharing->options.on_map(sharing->options.context, snapshot, from, in_force);
    sharing->received = epoch;
    sharing->received_us = quo_mono_us(sharing->options.env);
    if (own_epoch(sharing) < epoch)
        sharing->refused_digest = digest_offer(sharing, snapshot->text);
    else if (in_force)
        report_nodes_have_our_map(sharing);
    quo_map_snapshot_release(snapshot);
}

/* From nodes */

/* Returns whether the node counts towards a majority for the newer map. It does not if it has no
 * address, or if that map shows that it has left or is lost for good [G4]. */
static bool counts_toward_majority(const struct quo_node_info *node, const struct quo_map *newer)
{
    const int at = quo_map_node(newer, node->replica);

    return node->port != 0 && (at >= 0 ? !(newer->plan.accept_loss && newer->nodes[at].leaving)
                                       : !quo_map_has_entries(newer));
}

static bool most_nodes_have_map(const struct quo_map_sharing *sharing, const struct quo_map *newer)
{
    const struct quo_map *map = sharing->options.map;
    /* A plan's maps were agreed on, and are needed most while its new nodes are dead too. */
    bool ignores_silent = (newer->plan.id != 0 || map->plan.id != 0) && !newer->plan.accept_loss;
    const struct quo_votes votes = quo_map_divide_votes(map);
    uint32_t count = 0, known = 0;

    for (uint32_t i = 0; i < map->node_count; i++) {
        const bool counts = counts_toward_majority(&map->nodes[i], newer);
        known += counts ? votes.of[i] : 0;
        ignores_silent &= !counts || !sharing->nodes[i].up || sharing->nodes[i].has >= newer->epoch;
        if (sharing->nodes[i].has >= newer->epoch &&
            quo_map_node(newer, map->nodes[i].replica) >= 0)
            count += votes.of[i];
    }
    /* Joining nodes cannot be asked yet, and one of the others may be dead. */
    return 2 * count > QUO_MIN(known, quo_map_divide_votes(newer).total) ||
           (ignores_silent && count > QUO_MACHINE_VOTE);
}

static bool node_has_epoch(const struct quo_map_sharing *sharing, uint64_t replica, uint32_t epoch)
{
    const int node = quo_map_node(sharing->options.map, replica);

    return node >= 0 && sharing->nodes[node].has >= epoch;
}

static bool are_all_replicas_unknown(const struct quo_map *map, const struct quo_entry *entry)
{
    for (uint8_t i = 0; i < entry->n; i++) {
        if (quo_map_node(map, entry->replicas[i]) >= 0)
            return false;
    }
    return true;
}

/* Returns whether, for each partition that begins to move, an old replica has the newer map.
 * Otherwise new replicas would be asked before any old one knows of the move. Replicas that are
 * missing from our map cannot be asked, so their moves are deferred
 * (quo_map_defer_unconfirmed_moves). */
static bool do_old_replicas_have_map(const struct quo_map_sharing *sharing,
                                     const struct quo_map *newer)
{
    const struct quo_map *map = sharing->options.map;

    for (uint32_t i = 0; i < QUO_MIN(map->partition_count, newer->partition_count); i++) {
        const struct quo_entry *entry = &newer->entries[i];
        bool known = entry->state == QUO_ENTRY_NORMAL || entry->epoch <= map->entries[i].epoch ||
                     are_all_replicas_unknown(map, entry);
        for (uint8_t at = 0; at < entry->n && !known; at++)
            known = node_has_epoch(sharing, entry->replicas[at], newer->epoch);
        if (!known)
            return false;
    }
    return true;
}

static void drop_candidate(struct quo_map_sharing *sharing)
{
    quo_map_snapshot_release(sharing->candidate);
    sharing->candidate = NULL;
}

/* A proxy waits until most nodes have a map [C5], because a single node may have been started with
 * the wrong file. Requests that need the newer map then also succeed on most nodes. */
static void adopt_once_most_have_map(struct quo_map_sharing *sharing,
                                     struct quo_map_snapshot *newer, uint32_t node)
{
    if (newer != NULL) {
        drop_candidate(sharing);
        sharing->candidate = newer;
        sharing->candidate_node = node;
        sharing->candidate_us = quo_mono_us(sharing->options.env);
        if (sharing->options.on_candidate != NULL)
            sharing->options.on_candidate(&newer->map);
        ask_nodes_for_epochs(sharing);
    }
    newer = sharing->candidate;
    if (newer == NULL || !most_nodes_have_map(sharing, &newer->map) ||
        !do_old_replicas_have_map(sharing, &newer->map))
        return;
    sharing->candidate = NULL;
    try_adopt_map(sharing, newer, sharing->options.map->nodes[node].name, true);
}

/* If each node passed a new map on at once, the last ones would get it from all others. */
static bool may_send_map_to_node(const struct quo_map_sharing *sharing, uint32_t node,
                                 uint64_t asked_us)
{
    return sharing->nodes[node].offered < own_epoch(sharing) &&
           (sharing->options.asked == NULL || sharing->received != own_epoch(sharing) ||
            asked_us >= sharing->received_us + RELAY_AFTER_US);
}

static void on_map_reply(struct quo_map_sharing *sharing, uint32_t node, uint64_t asked_us,
                         struct quo_slice body)
{
    const char *from = sharing->options.map->nodes[node].name;
    struct quo_msg_mapped message;

    if (quo_msg_mapped_decode(body, &message) != QUO_OK)
        return;
    sharing->nodes[node].has = message.epoch;
    sharing->nodes[node].asked_us = asked_us;
    compare_with_node_map(sharing, node, &message, from);
    /* A map that has not spread for so long must not hide the one that the other nodes take. */
    if (sharing->candidate != NULL && node != sharing->candidate_node &&
        message.epoch > own_epoch(sharing) && asked_us > sharing->candidate_us + SETTLED_US)
        drop_candidate(sharing);
    const bool is_news =
        message.text.len > 0 && message.epoch > newest_epoch_already_seen(sharing, node);
    struct quo_map_snapshot *newer =
        is_news ? parse_offered_map(sharing, message.text, from) : NULL;
    if (sharing->options.asked == NULL)
        adopt_once_most_have_map(sharing, newer, node);
    else if (newer != NULL)
        try_adopt_map(sharing, newer, from, false);
    if (is_news && message.epoch > newest_epoch_already_seen(sharing, node))
        sharing->nodes[node].refused = message.epoch;
    if (message.epoch < own_epoch(sharing) && may_send_map_to_node(sharing, node, asked_us))
        request_or_send_map(sharing, node, true, new_request_id(sharing));
    if (message.text.len == 0)
        fetch_map(sharing, node);
}

struct confirmation {
    uint64_t asked_us;
    uint32_t vote;
};

static int compare_times_latest_first(const void *a, const void *b)
{
    const struct confirmation *first = a, *second = b;

    return (first->asked_us < second->asked_us) - (first->asked_us > second->asked_us);
}

/* Reports the latest time since which half of the nodes have been asked, and have confirmed our map
 * [C10]. A node that does not support MAP cannot have a newer map. */
static void report_map_confirmed_current(const struct quo_map_sharing *sharing)
{
    const struct quo_map *map = sharing->options.map;
    struct confirmation confirmations[QUO_NODES_MAX];
    uint32_t total = 0, count = 0;

    if (sharing->options.on_current == NULL)
        return;
    const struct quo_votes votes = quo_map_divide_votes(map);
    for (uint32_t i = 0; i < map->node_count; i++) {
        const uint32_t has = sharing->nodes[i].has;

        total += map->nodes[i].port != 0 ? votes.of[i] : 0;
        if (sharing->nodes[i].deaf && sharing->nodes[i].up)
            confirmations[count++] =
                (struct confirmation){quo_mono_us(sharing->options.env), votes.of[i]};
        else if (has != 0 && has <= QUO_MAX(own_epoch(sharing), sharing->nodes[i].refused))
            confirmations[count++] = (struct confirmation){sharing->nodes[i].asked_us, votes.of[i]};
    }
    qsort(confirmations, count, sizeof *confirmations, compare_times_latest_first);
    for (uint32_t i = 0, agreeing = 0; i < count && total > 0; i++) {
        agreeing += confirmations[i].vote;
        if (2 * agreeing >= total) {
            sharing->options.on_current(sharing->options.context, confirmations[i].asked_us);
            return;
        }
    }
}

static void on_node_frame(void *receiver, uint64_t peer, const struct quo_frame *frame)
{
    struct quo_map_sharing *sharing = receiver;

    if (frame->id < QUO_MAP_SHARING_ID) {
        sharing->of_nodes.events->on_frame(sharing->of_nodes.receiver, peer, frame);
        return;
    }
    const uint64_t asked_us = frame->id - QUO_MAP_SHARING_ID;
    if (frame->type == QUO_MESSAGE_MAPPED)
        on_map_reply(sharing, (uint32_t)peer, asked_us, frame->body);
    else
        sharing->nodes[peer].deaf = true;
    report_map_confirmed_current(sharing);
}

static void on_node_up(void *receiver, uint64_t peer)
{
    struct quo_map_sharing *sharing = receiver;

    sharing->of_nodes.events->on_up(sharing->of_nodes.receiver, peer);
    sharing->nodes[peer].up = true;
    sharing->nodes[peer].deaf = false;
    sharing->nodes[peer].refused = 0;
    sharing->nodes[peer].offered = sharing->nodes[peer].has = sharing->nodes[peer].compared = 0;
    request_or_send_map(sharing, (uint32_t)peer, false, new_request_id(sharing));
}

static void on_node_down(void *receiver, uint64_t peer)
{
    struct quo_map_sharing *sharing = receiver;

    sharing->nodes[peer].up = false;
    if (peer == sharing->candidate_node)
        drop_candidate(sharing);
    sharing->of_nodes.events->on_down(sharing->of_nodes.receiver, peer);
}

static const struct quo_transport_events events_of_nodes = {
    .on_frame = on_node_frame,
    .on_up = on_node_up,
    .on_down = on_node_down,
};

/* From processes that ask this node */

static void on_inbound_peer_frame(void *receiver, uint64_t peer, const struct quo_frame *frame)
{
    static const char stranger[] = "a process that is connected";
    struct quo_map_sharing *sharing = receiver;
    struct quo_msg_map message;

    if (frame->type != QUO_MESSAGE_MAP || quo_msg_map_decode(frame->body, &message) != QUO_OK) {
        sharing->of_asked.events->on_frame(sharing->of_asked.receiver, peer, frame);
        return;
    }
    const bool is_news = message.text.len > 0 && message.epoch > own_epoch(sharing);
    struct quo_map_snapshot *newer =
        is_news ? parse_offered_map(sharing, message.text, stranger) : NULL;
    if (newer != NULL)
        try_adopt_map(sharing, newer, stranger, false);
    const struct quo_msg_mapped answer = {
        .epoch = own_epoch(sharing),
        .text = own_epoch(sharing) > message.epoch ? (*sharing->options.newest)->text
                                                   : quo_slice(NULL, 0),
    };
    (void)quo_send_mapped(sharing->options.asked, peer, frame->id, &answer);
}

static void on_inbound_peer_up(void *receiver, uint64_t peer)
{
    const struct quo_map_sharing *sharing = receiver;

    sharing->of_asked.events->on_up(sharing->of_asked.receiver, peer);
}

static void on_inbound_peer_down(void *receiver, uint64_t peer)
{
    const struct quo_map_sharing *sharing = receiver;

    sharing->of_asked.events->on_down(sharing->of_asked.receiver, peer);
}

static const struct quo_transport_events events_of_asked = {
    .on_frame = on_inbound_peer_frame,
    .on_up = on_inbound_peer_up,
    .on_down = on_inbound_peer_down,
};

/* Time */

static uint64_t next_poll_time(struct quo_timed *timed)
{
    const struct quo_map_sharing *sharing =
        QUO_CONTAINER_OF(timed, const struct quo_map_sharing, timed);

    return sharing->told != own_epoch(sharing) ? 0 : sharing->next_us;
}

/* A proxy's status says whether all nodes have its map, so it compares with each of them, one at a
 * time. A node can get another map of the same epoch only by restarting. */
static void compare_with_next_node(struct quo_map_sharing *sharing, uint32_t first)
{
    const uint32_t count = sharing->options.map->node_count, epoch = own_epoch(sharing);

    for (uint32_t i = 0, node = first; i < count; i++, node = (node + 1) % count) {
        if (sharing->nodes[node].up && sharing->nodes[node].has == epoch &&
            sharing->nodes[node].compared != epoch) {
            request_map_to_compare(sharing, node);
            return;
        }
    }
}

/* A new map is announced to all nodes by its epoch only; those that lack it then get the text. */
static void poll_nodes_for_maps(struct quo_timed *timed, uint64_t mono_us)
{
    struct quo_map_sharing *sharing = QUO_CONTAINER_OF(timed, struct quo_map_sharing, timed);
    const uint32_t count = sharing->options.map->node_count;
    uint32_t node = (uint32_t)(quo_random(sharing->options.env) % count);

    sharing->next_us = mono_us + (sharing->options.map->plan.id != 0 ? QUO_MAP_SHARING_PLAN_US
                                                                     : QUO_MAP_SHARING_US);
    const bool confirms = sharing->options.on_current != NULL && mono_us >= sharing->confirm_us;
    if (confirms) {
        sharing->confirm_us = mono_us + QUO_MAP_SHARING_US;
        ask_nodes_for_epochs(sharing);
        report_map_confirmed_current(sharing);
    }
    if (sharing->told != own_epoch(sharing)) {
        sharing->told = own_epoch(sharing);
        sharing->compare_us = mono_us + SETTLED_US;
        ask_nodes_for_epochs(sharing);
        return;
    }
    if (sharing->options.asked == NULL && sharing->options.map->plan.id == 0)
        compare_with_next_node(sharing, node);
    for (uint32_t i = 0; i < count; i++, node = (node + 1) % count) {
        if (!sharing->nodes[node].up || sharing->nodes[node].deaf)
            continue;
        if (mono_us < sharing->compare_us || sharing->options.map->plan.id != 0) {
            if (!confirms)
                request_or_send_map(sharing, node, false, new_request_id(sharing));
            return;
        }
        sharing->compare_us = mono_us + COMPARE_US;
        request_map_to_compare(sharing, node);
        return;
    }
}

bool quo_map_sharing_is_ahead_of_nodes(const struct quo_map_sharing *sharing)
{
    uint32_t newest = 0;

    for (uint32_t i = 0; i < sharing->options.map->node_count; i++)
        newest = QUO_MAX(newest, sharing->nodes[i].has);
    return newest < own_epoch(sharing);
}

uint64_t quo_map_sharing_find_differing_node(const struct quo_map_sharing *sharing)
{
    const uint32_t epoch = sharing->options.map->epoch;

    for (uint32_t i = 0; i < sharing->options.map->node_count; i++) {
        if (sharing->nodes[i].up && sharing->nodes[i].has == epoch &&
            sharing->nodes[i].differs == epoch)
            return sharing->options.map->nodes[i].replica;
    }
    return 0;
}

static struct quo_map_receiver intercept_transport_events(struct quo_transport *transport,
                                                          const struct quo_transport_events *events,
                                                          struct quo_map_sharing *sharing)
{
    const struct quo_map_receiver before = {transport->events, transport->receiver};

    QUO_REQUIRE(before.events != NULL);
    transport->events = events;
    transport->receiver = sharing;
    return before;
}

void quo_map_sharing_open(struct quo_map_sharing *sharing,
                          const struct quo_map_sharing_options *options)
{
    sharing->options = *options;
    sharing->told = own_epoch(sharing);
    sharing->compare_us = quo_mono_us(options->env) + SETTLED_US;
    sharing->timed.deadline = next_poll_time;
    sharing->timed.expire = poll_nodes_for_maps;
    sharing->of_nodes = intercept_transport_events(options->nodes, &events_of_nodes, sharing);
    if (options->asked != NULL)
        sharing->of_asked = intercept_transport_events(options->asked, &events_of_asked, sharing);
}
