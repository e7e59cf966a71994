/* Restores lost keys from the other replicas. Each lists the keys that it holds in the hole. Each
 * key is judged by these lists and by what is left here, and missing records are written. */
#include "storage-node/background/catch_up/heal.h"

#include <stdlib.h>

#include "api/shared/base/list.h"
#include "storage-node/background/internal.h"

static struct quo_healing *healing_state_of(struct quo_copy *copy)
{
    return QUO_CONTAINER_OF(copy, struct quo_healing, copy);
}

/* Stops healing the hole, and tries again after a pause. */
static void postpone_healing(struct quo_copy *copy)
{
    struct quo_healing *h = healing_state_of(copy);
    quo_copy_stop(copy);
    h->of->heal_us = quo_mono_us(h->server->env) + QUO_HEAL_PAUSE_US;
    h->of = NULL;
}

void quo_heal_postpone_hole(struct quo_server *server, const struct quo_lost *lost)
{
    if (server->background->healing.of == lost)
        postpone_healing(&server->background->healing.copy);
}

/* Judging */

static bool holds_namespace(const struct quo_copy *copy, uint64_t replica,
                            const struct quo_namespace *ns)
{
    const int place = quo_pairs_place(&copy->entry, replica);
    return place >= 0 && place < quo_entry_count_holders(&copy->entry, ns);
}

/* Returns whether enough others have told which keys of the namespace they hold. */
static bool have_enough_peers_listed_keys(const struct quo_copy *copy,
                                          const struct quo_namespace *ns)
{
    const struct quo_namespace held =
        quo_namespace_resized(ns, quo_entry_count_holders(&copy->entry, ns));
    uint8_t heard = 0;
    for (uint32_t i = 0; i < copy->side_count; i++)
        heard += copy->sides[i].keys != NULL && holds_namespace(copy, copy->sides[i].replica, ns);
    return heard >= quo_heal_quorum_size(&held);
}

/* The entry must be unchanged and not moving, or replicas that were not asked may hold the keys. */
static bool may_compare_key_lists(struct quo_copy *copy)
{
    const struct quo_server *server = copy->server;
    const struct quo_partition *partition = &server->partitions[copy->partition];
    for (uint32_t i = 0; i < server->namespace_count; i++) {
        const struct quo_namespace *ns = server->namespaces[i];
        if (holds_namespace(copy, server->replica, ns) &&
            quo_holes_overlaps_namespace(copy->partition, quo_copy_page_lo(copy),
                                         quo_copy_page_hi(copy), ns) &&
            !have_enough_peers_listed_keys(copy, ns))
            return false;
    }
    return partition->adopting == NULL && copy->entry.state == QUO_ENTRY_NORMAL &&
           quo_entry_equal(&partition->entry, &copy->entry);
}

static void choose_heal_for_key(struct quo_copy *copy, struct quo_slice key,
                                const struct quo_range_entry *ours)
{
    struct quo_healing *h = healing_state_of(copy);
    const struct quo_namespace *ns =
        key.len >= QUO_STORAGE_KEY_PREFIX
            ? quo_request_namespace(copy->server, quo_get_u32(key.data + 2))
            : NULL;
    struct quo_heal_votes votes = {.holders = 0};
    struct quo_listed listed;
    uint32_t peer = 0;
    uint8_t flags;
    if (ours != NULL && quo_record_peek(ours->value, &votes.held, &flags) != QUO_OK)
        h->incomplete = true;
    if (ns == NULL || !holds_namespace(copy, copy->server->replica, ns))
        return;
    votes.sealed = quo_server_sealed_gc_floor(copy->server, (uint16_t)copy->partition, ns->id);
    for (uint32_t i = 0; i < copy->side_count; i++) {
        const struct quo_copy_side *side = &copy->sides[i];
        if (!holds_namespace(copy, side->replica, ns) ||
            !quo_copy_peer_has_key(side, key, &listed) ||
            quo_version_compare(listed.version, votes.newest) < 0)
            continue;
        const bool is_newer = !quo_version_equal(listed.version, votes.newest);
        votes.holders = is_newer ? 1 : (uint8_t)(votes.holders + 1);
        votes.newest = listed.version;
        peer = (uint32_t)side->peer;
    }
    const struct quo_namespace held =
        quo_namespace_resized(ns, quo_entry_count_holders(&copy->entry, ns));
    const enum quo_heal what = quo_heal_choose_action(&held, &votes);
    if (!quo_copy_queue_key(copy, key, what, peer,
                            what == QUO_HEAL_DROP ? votes.held : votes.newest))
        h->incomplete = true;
}

/* Key by key */

static void finish_healing_key(struct quo_copying *copying, bool is_done)
{
    healing_state_of(copying->copy)->incomplete |= !is_done;
    quo_copy_finish_key(copying);
}

static void on_healed_key_written(struct quo_server *server, struct quo_question *question,
                                  const struct quo_peer_answer *answer)
{
    struct quo_copying *copying = QUO_CONTAINER_OF(question, struct quo_copying, question);
    const struct quo_msg_reply *reply = answer->reply;
    const bool is_done =
        reply != NULL && (reply->status == QUO_OK || reply->status == QUO_SUPERSEDED);
    quo_count(&server->stats.healed, is_done && copying->key->what == QUO_HEAL_TAKE);
    finish_healing_key(copying, is_done);
}

/* Replaces what is left of the key here. Only the promise can be too far ahead, if the clock was
 * wrong when the hole was found. */
static void write_healed_key(struct quo_copying *copying, struct quo_slice record,
                             struct quo_version version)
{
    struct quo_copy *copy = copying->copy;
    struct quo_data_request request =
        quo_write_own(copy->server, quo_copy_begin_question(copying, on_healed_key_written),
                      QUO_OP_HEAL, &copy->entry, quo_copying_storage_key(copying));
    request.version = version;
    request.record = record;
    if (quo_replica_kind_promises((enum quo_kind)request.kind))
        request.next = healing_state_of(copy)->of->below;
    quo_write_start(copy->server, &request, 0);
}

static void on_peer_record_fetched(struct quo_server *server, struct quo_question *question,
                                   const struct quo_peer_answer *answer)
{
    struct quo_copying *copying = QUO_CONTAINER_OF(question, struct quo_copying, question);
    const struct quo_msg_reply *reply = answer->reply;
    struct quo_record record;
    (void)server;
    if (reply != NULL && reply->status == QUO_OK && (reply->flags & QUO_REPLY_VALUE) != 0 &&
        quo_record_decode(reply->record, &record) == QUO_OK &&
        quo_version_equal(record.version, copying->key->version))
        write_healed_key(copying, reply->record, record.version);
    else
        finish_healing_key(copying, false);
}

static void start_healing_key(struct quo_copying *copying)
{
    switch ((enum quo_heal)copying->key->what) {
    case QUO_HEAL_KEEP:
        write_healed_key(copying, quo_slice(NULL, 0), QUO_VERSION_NONE);
        break;
    case QUO_HEAL_DROP:
        write_healed_key(copying, quo_slice(NULL, 0), copying->key->version);
        break;
    case QUO_HEAL_TAKE:
        if (!quo_copy_fetch_record(copying, on_peer_record_fetched))
            finish_healing_key(copying, false);
        break;
    case QUO_HEAL_SETTLE:
        quo_mend_send_to_proxy(copying->copy->server, quo_copying_ns(copying),
                               quo_copying_user_key(copying));
        finish_healing_key(copying, false);
        break;
    }
}

/* Pages */

/* Once all keys of the page are healed, the hole shrinks to begin after them. */
static void shrink_hole_after_page(struct quo_copy *copy)
{
    struct quo_healing *h = healing_state_of(copy);
    struct quo_lost *lost = h->of;
    if (h->incomplete) {
        postpone_healing(copy);
        return;
    }
    memcpy(lost->lo, copy->hi, copy->hi_len);
    lost->lo_len = copy->hi_len;
    quo_copy_stop(copy);
    h->of = NULL;
    if (quo_storage_key_compare(quo_hole_part_lo_key(lost), quo_hole_part_hi_key(lost)) >= 0)
        quo_holes_close_healed(h->server, lost);
}

static const struct quo_copy_rules rules = {
    .part = QUO_MESH_HEAL,
    .may_judge = may_compare_key_lists,
    .judge = choose_heal_for_key,
    .start_key = start_healing_key,
    .end_page = shrink_hole_after_page,
    .give_up = postpone_healing,
};

/* A page covers one partition. If this node does not hold it, nobody reads it, so it is skipped. */
static void start_healing_hole(struct quo_server *server, struct quo_lost *lost)
{
    struct quo_healing *h = &server->background->healing;
    const uint32_t partition = lost->lo_len >= 2 ? quo_get_u16(lost->lo) : 0;
    const struct quo_entry *entry =
        partition < server->partition_count ? &server->partitions[partition].entry : NULL;
    const bool is_held = entry != NULL && quo_entry_has_replica(entry, server->replica);
    h->of = lost;
    h->incomplete = false;
    h->copy.partition = partition;
    quo_copy_begin_page(&h->copy, quo_hole_part_lo_key(lost), quo_hole_part_hi_key(lost));
    if (!is_held) {
        shrink_hole_after_page(&h->copy);
        return;
    }
    h->copy.entry = *entry;
    for (uint8_t i = 0; i < entry->n; i++)
        if (entry->replicas[i] != server->replica)
            quo_copy_add_peer(&h->copy, entry->replicas[i]);
}

/* Healing waits until the stale saved trees are deleted, because until then only the hole tells a
 * restart that they are invalid. */
static bool may_heal_now(const struct quo_server *server)
{
    return server->holes != NULL && server->background->exchanges != NULL &&
           server->background->trees->saved.stale_for == 0 && !quo_tasks_must_stop(server);
}

static uint64_t next_healing_us(const struct quo_server *server)
{
    const struct quo_healing *h = &server->background->healing;
    uint64_t deadline = UINT64_MAX;
    if (!may_heal_now(server) || h->copy.ranging)
        return UINT64_MAX;
    if (h->of != NULL)
        return quo_copy_deadline(&h->copy);
    for (const struct quo_lost *at = server->holes; at != NULL; at = at->next)
        deadline = QUO_MIN(deadline, at->heal_us);
    return deadline;
}

static void advance_healing(struct quo_server *server)
{
    struct quo_healing *h = &server->background->healing;
    const uint64_t now_us = quo_mono_us(server->env);
    if (!may_heal_now(server))
        return;
    for (struct quo_lost *at = server->holes; at != NULL && h->of == NULL; at = at->next)
        if (now_us >= at->heal_us && !h->copy.ranging) {
            start_healing_hole(server, at);
            break;
        }
    quo_copy_continue_page(&h->copy);
}

static bool has_no_read_running(const struct quo_server *server)
{
    return !server->background->healing.copy.ranging;
}

/* Starting and stopping */

static enum quo_status init_healing(struct quo_server *server,
                                    const struct quo_server_options *options, char *why,
                                    size_t why_size)
{
    (void)why;
    (void)why_size;
    struct quo_healing *h = &server->background->healing;
    h->server = h->copy.server = server;
    h->copy.rules = &rules;
    h->copy.replicas = 1;
    h->after_us =
        (options->heal_after_ms != 0 ? options->heal_after_ms : QUO_HEAL_AFTER_MS) * UINT64_C(1000);
    quo_holes_watch_store_for_damage(server);
    return QUO_OK;
}

static void free_healing(struct quo_server *server)
{
    struct quo_healing *h = &server->background->healing;
    quo_copy_stop(&h->copy);
    server->store->ops->range_release(server->store, &h->copy.range);
    QUO_CHAIN_FREE(server->holes);
}

const struct quo_node_task quo_heal_task = {
    .open = init_healing,
    .free = free_healing,
    .turn = advance_healing,
    .deadline = next_healing_us,
    .idle = has_no_read_running,
};
