/* Drops the records of removed namespaces (api/protocol/deletes.md), page by page. It uses ordinary
 * writes, so that the hash trees and the cache are updated.
 *
 * Settling an atomic batch may still write, and a drop may be refused. So the node repeats its
 * pass, doubling the pause each time.
 */
#include <stdlib.h>

#include "quorate/collection.h"
#include "quorate/own_namespace.h"
#include "storage-node/background/internal.h"

#define PAUSE_FIRST_US UINT64_C(1000000)
#define PAUSE_MAX_US (QUO_COLLECT_EVERY_MS * UINT64_C(1000))

struct quo_dropping {
    uint32_t removed; /* the number of removed namespaces */
    uint32_t next;    /* index in `namespaces_known` * QUO_COLLECTIONS + collection */
    uint64_t wake_us, pause_us;
    uint64_t pass_us;    /* when the next pass over the removed namespaces is due */
    uint64_t settled_us; /* until then, a cas key may still decide an atomic batch */
    uint64_t settled_ms; /* the same moment by the wall clock */
    bool is_settled;     /* all batches up to then are settled */
    bool is_ranging;
    struct quo_range range;
    struct quo_question drops;
    size_t lo_len;
    uint8_t lo[QUO_KEY_MAX + 1]; /* the first key of the next page */
    uint8_t heads[];             /* a storage key prefix for each partition */
};

static void ignore_answer(struct quo_server *server, struct quo_question *question,
                          const struct quo_peer_answer *answer)
{
    (void)server;
    (void)question;
    (void)answer;
}

static void drop_records_of_page(struct quo_server *server, struct quo_dropping *d)
{
    struct quo_range_entry entry;
    uint8_t flags;
    quo_ask_begin_question(server, &d->drops, QUO_MESH_REMOVED, ignore_answer, PAUSE_MAX_US);
    for (size_t at = 0; quo_range_next(&d->range, &at, &entry);) {
        const struct quo_entry *in_force = &server->partitions[quo_get_u16(entry.key.data)].entry;
        struct quo_data_request request =
            quo_write_own(server, d->drops.id, QUO_OP_DROP, in_force, entry.key);
        d->lo_len = QUO_MIN(entry.key.len - QUO_STORAGE_KEY_PREFIX, (size_t)QUO_KEY_MAX);
        memcpy(d->lo, entry.key.data + QUO_STORAGE_KEY_PREFIX, d->lo_len);
        d->lo[d->lo_len++] = 0;
        if (entry.key.len > QUO_STORAGE_KEY_MAX ||
            quo_record_peek(entry.value, &request.version, &flags) != QUO_OK)
            continue;
        d->drops.waits++;
        quo_write_start(server, &request, 0);
    }
    quo_ask_expect_one_answer_fewer(server, &d->drops);
}

static void on_page_read(struct quo_load *load)
{
    struct quo_server *server = load->context;
    struct quo_dropping *d = server->background->dropping;
    d->is_ranging = false;
    d->wake_us = quo_mono_us(server->env) + QUO_SWEEP_PAUSE_US;
    if (load->status == QUO_OK)
        drop_records_of_page(server, d);
    if (load->status != QUO_OK || !d->range.more) {
        d->next++;
        d->lo_len = 0;
    }
    server->store->ops->range_release(server->store, &d->range);
}

static void start_page_read(struct quo_server *server, struct quo_dropping *d, uint32_t id)
{
    for (uint32_t i = 0; i < server->partition_count; i++) {
        quo_put_u16(d->heads + (size_t)i * QUO_STORAGE_KEY_PREFIX, (uint16_t)i);
        quo_put_u32(d->heads + (size_t)i * QUO_STORAGE_KEY_PREFIX + 2, id);
    }
    d->range = (struct quo_range){
        .load = {.family = QUO_FAMILY_DATA, .done = on_page_read, .context = server},
        .lo = quo_slice(d->lo, d->lo_len),
        .hi = quo_slice(d->lo, 0),
        .heads = d->heads,
        .head_count = server->partition_count,
        .head_len = QUO_STORAGE_KEY_PREFIX,
        .count_max = QUO_SCAN_COUNT_MAX,
        .bytes_max = QUO_SCAN_BYTES_MAX,
        .value_max = QUO_RECORD_EXPIRY_HEAD,
    };
    d->is_ranging = true;
    server->store->ops->range(server->store, &d->range);
}

static uint64_t next_drop_us(const struct quo_server *server)
{
    const struct quo_dropping *d = server->background->dropping;
    return d == NULL || d->is_ranging || d->drops.waits > 0 || quo_tasks_must_stop(server)
               ? UINT64_MAX
               : d->wake_us;
}

/* Keys of other namespaces may be held by batches that were decided in a removed one [X12]. */
static bool are_batches_settled(struct quo_server *server, const struct quo_dropping *d)
{
    return quo_mono_us(server->env) >= d->settled_us &&
           (quo_settled_in_cluster_ms(server, PAUSE_FIRST_US) >= d->settled_ms ||
            QUO_MUTANT(REMOVAL_OUTRUNS_INTENT));
}

/* Returns false if the pass is over. */
static bool read_next_page(struct quo_server *server, struct quo_dropping *d)
{
    for (; d->next < server->namespace_count * QUO_COLLECTIONS; d->next++, d->lo_len = 0) {
        const struct quo_namespace *ns = &server->namespaces_known[d->next / QUO_COLLECTIONS];
        const uint32_t id = quo_collection_ns(ns->id, d->next % QUO_COLLECTIONS);
        if (quo_namespace_is_removed(ns) && quo_collection_fits(id, ns->kind) &&
            (ns->kind != QUO_KIND_CAS || d->is_settled)) {
            start_page_read(server, d, id);
            return true;
        }
    }
    d->next = 0;
    return false;
}

static void advance_namespace_drop(struct quo_server *server)
{
    struct quo_dropping *d = server->background->dropping;
    if (d == NULL || quo_mono_us(server->env) < next_drop_us(server))
        return;
    const uint64_t now_us = quo_mono_us(server->env);
    const bool is_early = now_us < d->settled_us;
    d->wake_us = now_us + QUO_EXCHANGE_REST_US;
    if (quo_tasks_should_delay_writes(server))
        return;
    if (!d->is_settled && are_batches_settled(server, d)) {
        /* The pass begins again, because it may have skipped a cas namespace already. */
        d->is_settled = true;
        d->next = 0;
        d->lo_len = 0;
        d->pass_us = 0;
        d->pause_us = PAUSE_FIRST_US;
    }
    if (now_us >= d->pass_us) {
        if (read_next_page(server, d))
            return;
        d->pass_us = QUO_MIN(now_us + d->pause_us, is_early ? d->settled_us : UINT64_MAX);
        d->pause_us = QUO_MIN(2 * d->pause_us, PAUSE_MAX_US);
    }
    /* Asking whether batches are settled reads nothing, so it is done more often than a pass. */
    d->wake_us =
        is_early || d->is_settled ? d->pass_us : QUO_MIN(d->pass_us, now_us + PAUSE_FIRST_US);
}

/* If memory runs out, the records stay until the next map or restart. */
static void schedule_drop_if_removed(struct quo_server *server)
{
    struct quo_dropping *d = server->background->dropping;
    uint32_t removed = 0;
    for (uint32_t i = 0; i < server->namespace_count; i++)
        removed += quo_namespace_is_removed(server->namespaces[i]);
    if (d == NULL && removed > 0)
        d = calloc(1, sizeof *d + (size_t)server->partition_count * QUO_STORAGE_KEY_PREFIX);
    server->background->dropping = d;
    if (d == NULL || d->removed == removed)
        return;
    d->removed = removed;
    d->wake_us = d->pass_us = 0;
    d->pause_us = PAUSE_FIRST_US;
    d->is_settled = false;
    d->settled_ms = quo_wall_ms(server->env) + QUO_FORGOTTEN_MS;
    d->settled_us = quo_mono_us(server->env) + QUO_FORGOTTEN_MS * UINT64_C(1000);
}

static enum quo_status schedule_drop_at_start(struct quo_server *server,
                                              const struct quo_server_options *options, char *why,
                                              size_t why_size)
{
    (void)options;
    (void)why;
    (void)why_size;
    schedule_drop_if_removed(server);
    return QUO_OK;
}

static void schedule_drop_on_new_map(struct quo_server *server, const struct quo_map_change *change)
{
    (void)change;
    schedule_drop_if_removed(server);
}

static bool has_no_read_running(const struct quo_server *server)
{
    return server->background->dropping == NULL || !server->background->dropping->is_ranging;
}

static void free_drop_state(struct quo_server *server)
{
    struct quo_dropping *d = server->background->dropping;
    if (d != NULL && d->is_ranging)
        server->store->ops->range_release(server->store, &d->range);
    free(d);
}

const struct quo_node_task quo_removed_task = {
    .open = schedule_drop_at_start,
    .free = free_drop_state,
    .follow_map = schedule_drop_on_new_map,
    .turn = advance_namespace_drop,
    .deadline = next_drop_us,
    .idle = has_no_read_running,
};
