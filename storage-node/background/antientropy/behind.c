#include "storage-node/background/antientropy/behind.h"

#include <stdlib.h>

#include "storage-node/background/internal.h"

uint64_t *quo_behind_alloc_since_times(const struct quo_server *server)
{
    const uint64_t now_us = QUO_MAX(quo_mono_us(server->env), 1);
    uint64_t *behind_us = calloc(server->partition_count, sizeof *behind_us);
    for (uint32_t i = 0; behind_us != NULL && i < server->partition_count; i++)
        behind_us[i] = now_us;
    return behind_us;
}

/* Only the replicas from before a move count, because a joining one has no data to offer yet. */
static bool reaches_only_minority(const struct quo_server *server, const struct quo_entry *entry)
{
    uint32_t reached = 0;
    uint64_t up_us;
    for (uint8_t i = 0; i < entry->n; i++)
        reached += entry->replicas[i] == server->replica ||
                   quo_exchanges_is_up(server, entry->replicas[i], &up_us);
    return 2 * reached < entry->n;
}

void quo_behind_on_replica_down(struct quo_server *server, uint64_t replica)
{
    const uint64_t now_us = QUO_MAX(quo_mono_us(server->env), 1);
    for (uint32_t i = 0; i < server->partition_count; i++) {
        const struct quo_entry *entry = &server->partitions[i].entry;
        if (quo_entry_has_replica(entry, replica) &&
            quo_entry_has_replica(entry, server->replica) && reaches_only_minority(server, entry)) {
            server->background->exchanges->behind_us[i] = now_us;
            quo_missed_schedule_fetch(server, i);
        }
    }
}

bool quo_behind_has_caught_up(const struct quo_server *server, uint32_t partition, uint64_t from_us)
{
    /* Only comparisons that began after it fell behind cover all that was missed. */
    const uint64_t since_us = QUO_MAX(from_us, server->background->exchanges->behind_us[partition]);
    const struct quo_entry *entry = &server->partitions[partition].entry;
    uint64_t up_us;
    for (uint8_t i = 0; i < entry->n; i++) {
        const uint64_t replica = entry->replicas[i];
        if (replica != server->replica && quo_entry_is_voter(entry, replica) &&
            quo_exchanges_is_up(server, replica, &up_us) &&
            quo_exchanges_equal_us(server, partition, replica) < since_us)
            return false;
    }
    return !reaches_only_minority(server, entry);
}

uint32_t quo_server_count_partitions_behind(const struct quo_server *server)
{
    const struct quo_exchanges *x = server->background->exchanges;
    uint32_t count = 0;
    for (uint32_t i = 0; x != NULL && i < server->partition_count; i++) {
        if (x->behind_us[i] != 0 &&
            (!quo_entry_has_replica(&server->partitions[i].entry, server->replica) ||
             quo_behind_has_caught_up(server, i, 0)))
            x->behind_us[i] = 0;
        count += x->behind_us[i] != 0;
    }
    return count;
}
