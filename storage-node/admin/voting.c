/* Reports whether the node votes, and why not, in its log, health checks and metrics. */
#include <inttypes.h>
#include <stdio.h>

#include "quorate/log.h"
#include "storage-node/admin/admin.h"

#define LOOK_US 100000u

static const char *node_name(const struct quo_map *map, uint64_t replica)
{
    int index = quo_map_node(map, replica);
    return index < 0 ? "another node" : map->nodes[index].name;
}

static void describe_catch_up(struct quo_text *text, const struct quo_server_voting *voting,
                              const struct quo_map *map)
{
    quo_text_add(text, "does not vote in %" PRIu32 " partitions: %s; ", voting->partitions,
                 quo_data_loss_reason_text(voting->loss));
    if (voting->missing != 0)
        quo_text_add(text,
                     "it waits for %s, with which it has to compare its data; start that node, or "
                     "ask quorate status",
                     node_name(map, voting->missing));
    else if (voting->wait_ms > 0)
        quo_text_add(text,
                     "it copies what it lacks from the other nodes, and votes in %" PRIu64
                     " seconds at the earliest",
                     (voting->wait_ms + 999) / 1000);
    else if (voting->moves)
        quo_text_add(text, "it waits until a plan has taken back the move of some of them; if all "
                           "nodes wait for that, ask quorate status");
    else
        quo_text_add(text, "it compares its data with the other nodes");
}

bool quo_voting_explain_not_voting(const struct quo_server_voting *voting,
                                   const struct quo_map *map, struct quo_text *text)
{
    if (voting->met_twin != 0)
        quo_text_add(text,
                     "does not vote: %s is connected to another process with the same identity",
                     node_name(map, voting->met_twin));
    else if (voting->partitions > 0)
        describe_catch_up(text, voting, map);
    else if (voting->asks)
        quo_text_add(text, "does not vote yet: it asks the other nodes what they remember of it");
    else
        return false;
    return true;
}

static void log_duplicate_node(struct quo_voting_log *log, const struct quo_server_voting *voting,
                               const struct quo_map *map)
{
    if (voting->twins == log->twins)
        return;
    if (voting->last_twin != log->last_twin)
        quo_log(
            QUO_LOG_ERROR, "identity.refused",
            "node=%s why=\"a second process with this identity has connected while the first is "
            "still there; was its data directory copied?\" do=\"stop the copy, and give it its own "
            "identity with --init\"",
            node_name(map, voting->last_twin));
    log->twins = voting->twins;
    log->last_twin = voting->last_twin;
}

void quo_voting_log_changes(struct quo_voting_log *log, const struct quo_server *server,
                            const struct quo_map *map, uint64_t now_us)
{
    struct quo_server_voting voting;
    if (now_us < log->look_us)
        return;
    log->look_us = now_us + LOOK_US;
    quo_server_get_voting_status(server, &voting);
    log_duplicate_node(log, &voting, map);
    if (voting.met_twin != log->met_twin && voting.met_twin != 0)
        quo_log(QUO_LOG_ERROR, "identity.twice",
                "refused_by=%s why=\"another process with the identity of this data directory is "
                "running: this one takes no part\" do=\"stop one of them\"",
                node_name(map, voting.met_twin));
    log->met_twin = voting.met_twin;
    if (voting.partitions > 0 && voting.loss != log->loss)
        quo_log(QUO_LOG_WARN, "voting.stopped",
                "partitions=%" PRIu32 " why=\"%s: this node may lack acknowledged writes; it votes "
                "again when it has caught up with all other replicas\""
                " do=\"start all other nodes, and keep them running until then\"",
                voting.partitions, quo_data_loss_reason_text(voting.loss));
    if (voting.missing != log->missing && voting.missing != 0)
        quo_log(QUO_LOG_WARN, "voting.waits",
                "for=%s partitions=%" PRIu32 " do=\"start that node\"",
                node_name(map, voting.missing), voting.partitions);
    log->missing = voting.missing;
    if (voting.partitions == 0 && log->loss != QUO_LOSS_NONE)
        quo_log(QUO_LOG_INFO, "voting.resumed", "why=\"caught up with all other replicas\"");
    log->loss = voting.partitions > 0 ? voting.loss : QUO_LOSS_NONE;
}

void quo_voting_write_metrics(const struct quo_server *server, struct quo_text *text)
{
    static const char metric[] = "quorate_node_partitions_not_voting";
    struct quo_server_voting voting;
    char label[96];
    quo_server_get_voting_status(server, &voting);
    quo_metric_head(text, metric, "gauge",
                    "Partitions in which the node does not count toward quorums, because it may "
                    "have lost acknowledged writes.");
    for (int loss = QUO_LOSS_NONE + 1; loss < QUO_LOSS_COUNT; loss++) {
        snprintf(label, sizeof label, "why=\"%s\"", quo_data_loss_reason_text((enum quo_loss)loss));
        quo_metric_value(text, metric, label,
                         voting.loss == (enum quo_loss)loss ? voting.partitions : 0);
    }
}
