/* This file reads and writes the mark in the data directory. */
#include "storage-node/program/node.h"

static struct quo_node_settings *const settings = &quo_node_settings;
static struct quo_running_node *const node = &quo_running_node;

void quo_node_read_mark(void)
{
    char why[QUO_NODE_WHY_MAX], quoted[QUO_NODE_WHY_MAX];

    if (!quo_node_uses_rocksdb())
        return;
    if (quo_mark_read_life_file(settings->data, &node->mark, why, sizeof why) != QUO_OK)
        quo_fail("%s", why);
    if (!node->mark.is_there &&
        quo_mark_write_life_file(settings->data, QUO_BOOT_NONE, why, sizeof why) != QUO_OK)
        quo_log(QUO_LOG_WARN, "mark.failed",
                "why=%s do=\"free disk space, and check the permissions\"",
                quo_log_quote(quo_slice_of(why), quoted, sizeof quoted));
}

void quo_node_write_mark(void)
{
    struct quo_server_voting voting;
    char why[QUO_NODE_WHY_MAX], quoted[QUO_NODE_WHY_MAX];

    if (node->marked)
        return;
    quo_server_get_voting_status(node->server, &voting);
    if (quo_boot_is_none(voting.boot))
        return;
    node->marked = true;
    if (quo_mark_write_life_file(settings->data, voting.boot, why, sizeof why) != QUO_OK)
        quo_log(QUO_LOG_WARN, "mark.failed",
                "why=%s do=\"free disk space, and check the permissions\"",
                quo_log_quote(quo_slice_of(why), quoted, sizeof quoted));
    if (!quo_mark_has_accept_loss_file(settings->data))
        return;
    quo_log(QUO_LOG_WARN, "loss.accepted",
            "why=\"--accept-loss was given: the node votes with what it has\" do=\"nothing: it "
            "applies to this start only\"");
    if (!quo_mark_remove_accept_loss_file(settings->data))
        quo_log(QUO_LOG_ERROR, "mark.failed",
                "why=\"cannot delete %s/ACCEPT-LOSS\""
                " do=\"delete it, or the next start votes with what it has, too\"",
                settings->data);
}
