/* Finds out whether trees that were loaded from the store cover all records of their partition, if
 * they do not say so. It reads one record of each namespace that occurs there, so that a new
 * namespace will not make the node read them all. */
#include "storage-node/background/internal.h"

static void go_to_next_partition(struct quo_coverage_check *check)
{
    check->partitions_left--;
    check->next_ns = 0;
}

static void on_record_read(struct quo_load *load)
{
    struct quo_server *server = load->context;
    struct quo_coverage_check *check = &server->background->trees->coverage;
    const uint32_t partition = check->partitions_left - 1;
    struct quo_range_entry entry = {.value_len = 0};
    const bool is_found = quo_range_next(&check->range, &(size_t){0}, &entry);
    const uint32_t ns =
        entry.key.len >= QUO_STORAGE_KEY_PREFIX ? quo_get_u32(entry.key.data + 2) : 0;

    check->is_reading = false;
    if (load->status != QUO_OK || (is_found && quo_request_namespace(server, ns) == NULL)) {
        go_to_next_partition(check);
    } else if (is_found) {
        check->next_ns = ns + 1;
    } else {
        server->background->trees->partitions[partition].may_omit_records = false;
        quo_saved_trees_save_soon(server, partition);
    }
    server->store->ops->range_release(server->store, &check->range);
}

bool quo_coverage_check_is_due(const struct quo_server *server)
{
    const struct quo_coverage_check *check = &server->background->trees->coverage;
    return check->partitions_left > 0 && !check->is_reading && !quo_tasks_must_stop(server);
}

void quo_coverage_check_end_turn(struct quo_server *server)
{
    struct quo_trees *trees = server->background->trees;
    struct quo_coverage_check *check = &trees->coverage;

    while (quo_coverage_check_is_due(server) &&
           !trees->partitions[check->partitions_left - 1].may_omit_records)
        go_to_next_partition(check);
    if (!quo_coverage_check_is_due(server))
        return;
    const uint32_t partition = check->partitions_left - 1;
    quo_put_u16(check->lo, (uint16_t)partition);
    quo_put_u32(check->lo + 2, check->next_ns);
    check->range = (struct quo_range){
        .load = {.family = QUO_FAMILY_DATA, .done = on_record_read, .context = server},
        .lo = quo_slice(check->lo, sizeof check->lo),
        .hi = quo_slice(check->hi, quo_partition_end_key(partition, check->hi)),
        .count_max = 1,
    };
    check->is_reading = true;
    server->store->ops->range(server->store, &check->range);
}
