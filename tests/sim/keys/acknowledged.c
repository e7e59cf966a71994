/* Holds the cluster to its promises about writes at any level (api/docs/guarantees.md): with
 * r + w > N a read sees them, and one that a surviving disk has acknowledged takes effect, unless a
 * later one does. */
#include "tests/sim/sim.h"

void sim_acknowledged_note(struct sim *sim, struct sim_op *op, const struct quo_response *response)
{
    const struct quo_receipt *receipt = &response->receipt;
    if (response->verdict != QUO_VERDICT_WRITTEN || response->is_consensus)
        return;
    op->acked.version = receipt->version;
    op->acked.n = receipt->n;
    op->acked.stamp = sim_stamp(sim);
    op->acked.disks = QUO_MIN(receipt->disk, op->consistency.dw);
    for (uint8_t i = 0; i < receipt->replies; i++)
        op->acked.nodes |= 1u << sim_node_of(sim, receipt->answered[i]);
}

/* Returns whether a move has gone on without this replica, which gives its disk up. */
static bool was_given_up(struct sim *sim, uint32_t partition, uint64_t replica)
{
    for (uint32_t i = 0; i < sim->map_count; i++) {
        const struct quo_entry *entry = &sim->maps[i]->map.entries[partition];
        if (quo_entry_has_replica(entry, replica) && !quo_entry_is_voter(entry, replica))
            return true;
    }
    return false;
}

/* A move hands a write to other disks, so with moves every disk counts. */
bool sim_acknowledged_has_disks(struct sim *sim, const struct sim_op *write)
{
    for (uint32_t n = 0; n < sim->swarm.nodes; n++) {
        const struct sim_disk *disk = &sim->disks[n];
        if (((write->acked.nodes >> n & 1) != 0 || sim->map_count > 1) &&
            (disk->wiped || disk->forgot ||
             was_given_up(sim, sim_key_partition(sim, write->seen.key),
                          sim->all->nodes[n].replica)))
            return false;
    }
    return true;
}

/* A key without any change is right only if it was deleted since, and the delete was collected. */
static bool is_missed(struct sim *sim, const struct sim_op *write, struct quo_version changed)
{
    const struct quo_version shown =
        quo_version_is_none(changed) ? sim->collected[write->seen.key] : changed;
    return quo_version_compare(shown, write->acked.version) < 0 &&
           sim_acknowledged_has_disks(sim, write);
}

/* However late a write takes effect, it has the ETag that its client was given. */
static void judge_etag(struct sim *sim, const struct quo_record *shown)
{
    const uint32_t value = sim_value_of(sim, shown->value);
    const struct sim_op *write = value != 0 ? &sim->ops[value - 1] : NULL;
    if (write != NULL && write->acked.stamp != 0 &&
        !quo_version_equal(write->acked.version, shown->changed))
        sim_violate(sim, SIM_CONSISTENCY, write->seen.key, "operation %u is read with another ETag",
                    value);
}

void sim_acknowledged_judge_read(struct sim *sim, const struct sim_op *read,
                                 const struct quo_response *response)
{
    if (read->type != QUO_REQUEST_GET || response->verdict > QUO_VERDICT_ABSENT)
        return;
    if (response->verdict == QUO_VERDICT_FOUND && read->seen.model == QUO_HISTORY_REGISTER)
        judge_etag(sim, &response->record);
    for (const struct sim_op *op = sim->ops; op < sim->ops + sim->op_count; op++)
        if (op->seen.key == read->seen.key && op->acked.stamp < read->call &&
            op->acked.disks + read->consistency.r > QUO_MAX(op->acked.n, response->receipt.n) &&
            is_missed(sim, op, response->record.changed))
            sim_violate(sim, SIM_CONSISTENCY, op->seen.key,
                        "operation %llu with r=%u misses operation %llu with w=%u",
                        (unsigned long long)read->seen.id, read->consistency.r,
                        (unsigned long long)op->seen.id, op->acked.disks);
}

const struct sim_op *sim_acknowledged_find_missing(struct sim *sim)
{
    for (const struct sim_op *op = sim->ops; op < sim->ops + sim->op_count; op++) {
        const struct quo_entry *entry = sim_map_entry(sim, sim_key_partition(sim, op->seen.key));
        for (uint8_t i = 0; i < QUO_MIN(entry->n, sim->swarm.n) && op->acked.disks > 0; i++) {
            const struct sim_disk *disk = &sim->disks[sim_node_of(sim, entry->replicas[i])];
            struct quo_record record = {0};
            (void)quo_record_decode(sim_disk_durable(disk, op->seen.key), &record);
            if (!disk->wiped && is_missed(sim, op, record.changed))
                return op;
        }
    }
    return NULL;
}
