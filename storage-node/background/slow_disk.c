#include "storage-node/background/slow_disk.h"

#include "storage-node/background/internal.h"

/* A strong write needs several commits in a row, and has one second by default. */
#define SLOW_COMMIT_US UINT64_C(250000)
/* A disk is slow after five seconds of slow commits, and at most twenty seconds after the last. */
#define DEBT_SLOW_US UINT64_C(5000000)
#define DEBT_MAX_US UINT64_C(7500000)
#define REPAID_ONE_IN 8u

static void decay_slow_time(struct quo_slow_disk *disk, uint64_t until_us)
{
    disk->debt_us -= QUO_MIN(disk->debt_us, (until_us - disk->ended_us) / REPAID_ONE_IN);
    disk->ended_us = until_us;
}

static void count_slow_commit(struct quo_slow_disk *disk, uint64_t started_us, uint64_t now_us)
{
    if (now_us - started_us < SLOW_COMMIT_US)
        return;
    decay_slow_time(disk, started_us);
    disk->took_us = now_us - started_us;
    disk->debt_us = QUO_MIN(disk->debt_us + disk->took_us, DEBT_MAX_US);
    disk->ended_us = now_us;
}

void quo_slow_disk_record_commit(struct quo_group *group)
{
    struct quo_server *server = group->server;

    count_slow_commit(&server->background->slow_disk, group->started_us, quo_mono_us(server->env));
}

uint64_t quo_server_commit_ms_if_slow(const struct quo_server *server)
{
    struct quo_slow_disk disk = server->background->slow_disk;
    const uint64_t now_us = quo_mono_us(server->env), last_us = disk.took_us;

    /* The commit under way counts too, because it may never end. */
    if (server->committing)
        count_slow_commit(&disk, server->groups->started_us, now_us);
    decay_slow_time(&disk, now_us);
    return disk.debt_us >= DEBT_SLOW_US ? QUO_MAX(disk.took_us, last_us) / 1000 : 0;
}

void quo_slow_disk_handle_probe(struct quo_server *server, uint64_t peer, uint64_t id,
                                struct quo_slice body)
{
    static const uint8_t padding[QUO_PROBE_BYTES];
    const struct quo_slice key = quo_slice_of("probe");
    struct quo_msg_probe probe;
    const enum quo_status status = quo_msg_probe_decode(body, &probe) != QUO_OK ? QUO_MALFORMED
                                   : server->serving ? quo_request_may_write(server, body.len)
                                                     : QUO_BUSY;

    if (status != QUO_OK || QUO_MUTANT(PROBE_SKIPS_DISK)) {
        quo_reply_status(server, peer, id, status);
        return;
    }
    const struct quo_waiter answer = {
        .peer = peer, .id = id, .record = {.bytes = quo_slice(padding, probe.padding.len)}};
    struct quo_group *group = quo_group_gather(server, key.len);
    /* Deleting a key that never exists forces a sync, and stores nothing. */
    if (group != NULL && quo_group_wait(group, &answer))
        quo_group_delete(group, QUO_FAMILY_META, key);
    else
        quo_reply_status(server, peer, id, QUO_BUSY);
}
