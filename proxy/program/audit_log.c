#include "proxy/program/audit_log.h"

#include <inttypes.h>
#include <stdio.h>

#define REPLICAS_MAX 512u

static const char *describe_violation(enum quo_audit_kind kind)
{
    switch (kind) {
    case QUO_AUDIT_WENT_BACK:
        return "an earlier answer had shown something newer";
    case QUO_AUDIT_TOO_OLD:
        return "it is older than max-stale allows";
    case QUO_AUDIT_LOST_SESSION:
        return "its session had seen something newer";
    }
    QUO_UNREACHABLE();
}

/* Lists the replicas that answered, as "node-1 node-2", cut to fit. */
static const char *format_answering_replicas(const struct quo_receipt *receipt,
                                             const struct quo_map *map, char out[REPLICAS_MAX])
{
    size_t at = 0;

    out[0] = 0;
    for (uint8_t i = 0; i < receipt->replies && i < QUO_MEMBERS_MAX; i++) {
        const int node = quo_map_node(map, receipt->answered[i]);
        const int len = snprintf(out + at, REPLICAS_MAX - at, "%s%s", at > 0 ? " " : "",
                                 node >= 0 ? map->nodes[node].name : "?");
        at = QUO_MIN(at + (size_t)len, REPLICAS_MAX - 1);
    }
    return out;
}

void quo_audit_log_finding(void *context, const struct quo_audit_finding *finding)
{
    struct quo_audit_log *log = context;
    const struct quo_namespace *ns = quo_map_namespace_by_id(log->map, finding->ns);
    const struct quo_receipt *receipt = finding->receipt;
    char key[256], shown[QUO_VERSION_TEXT + 1], expected[QUO_VERSION_TEXT + 1];
    char replicas[REPLICAS_MAX];

    if (!quo_log_gate_opens(&log->gate, quo_mono_us(log->env)))
        return;
    quo_version_format(receipt->version, shown);
    quo_version_format(finding->expected, expected);
    quo_log(QUO_LOG_ERROR, "audit.violation",
            "namespace=%s key=%s op=%s level=%s why=\"%s\" shown=%s epoch=%" PRIu32
            " replicas=\"%s\" expected=%s expected_epoch=%" PRIu32 " expected_ms_ago=%" PRIu64
            " suppressed=%" PRIu64
            " do=\"unless you have accepted a loss of data lately: see 'Answers that break a "
            "promise' in deploy/docs/reference/trouble.md\"",
            ns != NULL ? ns->name : "?", quo_log_quote(finding->key, key, sizeof key),
            finding->is_write ? "write" : "read", quo_level_name(receipt->level),
            describe_violation(finding->kind), shown, receipt->epoch,
            format_answering_replicas(receipt, log->map, replicas), expected,
            finding->expected_epoch, finding->ago_us / 1000, log->gate.left_out);
}
