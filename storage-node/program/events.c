/* This file logs when the node starts to serve, and when its store fails, recovers or is slow. */
#include <inttypes.h>

#include "storage-node/program/node.h"

static struct quo_node_settings *const settings = &quo_node_settings;
static struct quo_running_node *const node = &quo_running_node;

void quo_node_log_changes(void)
{
    char quoted[640], host[320];
    bool failed = !quo_server_writable(node->server) && !quo_node_is_draining();

    if (quo_server_serving(node->server) && !node->told_started) {
        node->told_started = true;
        quo_log(QUO_LOG_INFO, "node.started",
                "name=%s replica=%016" PRIx64 " host=%s port=%u epoch=%u engine=%s release=%s "
                "build=%s memory_bytes=%" PRIu64 " record_cache_bytes=%" PRIu64
                " cache_bytes=%" PRIu64 " write_buffer_bytes=%" PRIu64,
                node->info.name, node->identity.replica,
                quo_log_quote(quo_slice_of(node->info.host), host, sizeof host),
                (unsigned)node->port, (unsigned)node->map->epoch, settings->engine, QUO_RELEASE,
                node->build, node->sizes.memory_bytes, node->sizes.record_cache_bytes,
                node->sizes.cache_bytes, node->sizes.write_buffer_bytes);
        if (node->waits)
            quo_log(QUO_LOG_INFO, "node.waits", "why=\"%s\"",
                    node->was_removed
                        ? "this node was removed from the cluster\" do=\"switch it off, or quorate "
                          "add or quorate replace to have it again"
                        : "the cluster has no node with this replica id\" do=\"quorate add or "
                          "quorate replace");
        quo_notify_ready();
    }
    if (failed && !node->told_failed)
        quo_log(
            QUO_LOG_ERROR, "storage.failed",
            "why=%s do=\"free space if the disk is full; otherwise check the disk, and "
            "restart\"",
            quo_log_quote(quo_slice_of(quo_node_engine_last_error(NULL)), quoted, sizeof quoted));
    if (!failed && node->told_failed && !quo_node_is_draining())
        quo_log(QUO_LOG_INFO, "storage.recovered", "name=%s", node->info.name);
    node->told_failed = failed;
    quo_node_write_mark();
    quo_voting_log_changes(&node->voting_log, node->server, node->map,
                           quo_mono_us(quo_loop_env(node->loop)));
}

void quo_node_log_slow_disk(uint64_t now_us)
{
    if (now_us < node->disk_look_us)
        return;
    const uint64_t slow_ms = quo_server_commit_ms_if_slow(node->server);
    node->disk_look_us = now_us + (slow_ms > 0 ? 60 : 1) * UINT64_C(1000000);
    if (slow_ms > 0)
        quo_log(QUO_LOG_WARN, "storage.slow",
                "name=%s commit_ms=%" PRIu64
                " do=\"check the disk and what else uses it; stop no other node meanwhile\"",
                node->info.name, slow_ms);
}
