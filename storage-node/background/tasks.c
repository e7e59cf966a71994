/* The table of tasks. They take their turns in this order, and are opened in reverse order. The
 * store reports its holes at once, so the hash trees that these invalidate must be open already.
 * The list of changes needs the boots when it is opened. */
#include "storage-node/background/internal.h"

enum quo_status quo_tasks_scan_meta_prefix(struct quo_server *server, const char *prefix,
                                           bool (*visit)(void *context, struct quo_slice key,
                                                         struct quo_slice value),
                                           void *context)
{
    const struct quo_slice lo = quo_slice_of(prefix);
    uint8_t past[16];
    QUO_REQUIRE(lo.len > 0 && lo.len <= sizeof past);
    memcpy(past, lo.data, lo.len);
    past[lo.len - 1]++;
    return server->store->ops->scan(server->store, QUO_FAMILY_META, lo, quo_slice(past, lo.len),
                                    visit, context);
}

static const struct quo_node_task *const all[] = {
    &quo_ask_task,        &quo_exchanges_task, &quo_heal_task,         &quo_missed_task,
    &quo_hints_task,      &quo_collector_task, &quo_trees_task,        &quo_changes_task,
    &quo_voting_task,     &quo_moves_task,     &quo_intents_task,      &quo_debt_task,
    &quo_slot_notes_task, &quo_removed_task,   &quo_usage_task,        &quo_deferred_task,
    &quo_erasure_task,    &quo_displaced_task, &quo_note_filters_task, NULL};

const struct quo_node_tasks quo_background_tasks = {
    .all = all,
    .state_size = sizeof(struct quo_background),
    .mesh = &quo_mesh_events,
    .answered = quo_ask_on_local_reply,
};
