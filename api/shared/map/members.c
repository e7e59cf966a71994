#include "api/shared/map/members.h"

#include <inttypes.h>
#include <stdio.h>

#include "quorate/cluster.h"

#define AT(type, member) offsetof(struct type, member), sizeof(((struct type *)0)->member)

static const struct quo_map_member root_fields[] = {
    {"cluster", QUO_TAKES_ID, false, AT(quo_map, cluster), 0, 0},
    {"epoch", QUO_TAKES_NUMBER, false, AT(quo_map, epoch), 1, UINT32_MAX},
    {"replicas", QUO_TAKES_NUMBER, false, AT(quo_map, replicas), 1, QUO_REPLICAS_MAX},
    {"partitions", QUO_TAKES_NUMBER, true, AT(quo_map, partition_count), 1, QUO_PARTITIONS_MAX},
    {"nodes", QUO_TAKES_LIST, false, QUO_PLACE_NODES, 0, 0, 0},
    {"proxies", QUO_TAKES_LIST, true, QUO_PLACE_PROXIES, 0, 0, 0},
    {"namespaces", QUO_TAKES_LIST, false, QUO_PLACE_NAMESPACES, 0, 0, 0},
    {"plan", QUO_TAKES_OBJECT, true, QUO_PLACE_PLAN, 0, 0, 0},
    {"cancelled_plan", QUO_TAKES_NUMBER, true, AT(quo_map, cancelled), 1, UINT32_MAX},
    {"entries", QUO_TAKES_LIST, true, QUO_PLACE_ENTRIES, 0, 0, 0},
    {"entries_check", QUO_TAKES_ID, true, AT(quo_map, entries_digest), 0, 0},
    {"wanted", QUO_TAKES_LIST, true, QUO_PLACE_WANTED, 0, 0, 0},
    {"removed", QUO_TAKES_LIST, true, QUO_PLACE_REMOVED, 0, 0, 0},
    {"closings", QUO_TAKES_LIST, true, QUO_PLACE_CLOSINGS, 0, 0, 0},
    {"ledgers", QUO_TAKES_SWITCH, true, AT(quo_map, has_ledgers), 0, 0},
};

static const struct quo_map_member plan_fields[] = {
    {"id", QUO_TAKES_NUMBER, false, AT(quo_map, plan.id), 1, UINT32_MAX},
    {"destroyed", QUO_TAKES_SWITCH, true, AT(quo_map, plan.destroyed), 0, 0},
    {"accept_loss", QUO_TAKES_SWITCH, true, AT(quo_map, plan.accept_loss), 0, 0},
    {"replicas", QUO_TAKES_NUMBER, true, AT(quo_map, plan.replicas), 1, QUO_REPLICAS_MAX},
    {"namespace", QUO_TAKES_NUMBER, true, AT(quo_map, plan.ns), 1, UINT32_MAX},
    {"n", QUO_TAKES_NUMBER, true, AT(quo_map, plan.n), 1, QUO_REPLICAS_MAX},
};

static const struct quo_map_member node_fields[] = {
    {"name", QUO_TAKES_TEXT, false, AT(quo_node_info, name), 0, 0},
    {"replica", QUO_TAKES_ID, false, AT(quo_node_info, replica), 0, 0},
    {"host", QUO_TAKES_TEXT, false, AT(quo_node_info, host), 0, 0},
    {"port", QUO_TAKES_NUMBER, false, AT(quo_node_info, port), 1, UINT16_MAX},
    {"weight", QUO_TAKES_NUMBER, true, AT(quo_node_info, weight), 1, QUO_WEIGHT_MAX},
    {"seat", QUO_TAKES_ID, true, AT(quo_node_info, seat), 0, 0},
    {"leaving", QUO_TAKES_SWITCH, true, AT(quo_node_info, leaving), 0, 0},
    {"zone", QUO_TAKES_TEXT, true, AT(quo_node_info, zone), 0, 0},
};

static const struct quo_map_member proxy_fields[] = {
    {"name", QUO_TAKES_TEXT, false, AT(quo_proxy_info, name), 0, 0},
    {"host", QUO_TAKES_TEXT, false, AT(quo_proxy_info, host), 0, 0},
    {"port", QUO_TAKES_NUMBER, false, AT(quo_proxy_info, port), 1, UINT16_MAX},
};

static const struct quo_map_member namespace_fields[] = {
    {"id", QUO_TAKES_NUMBER, false, AT(quo_namespace, id), 1, UINT32_MAX},
    {"name", QUO_TAKES_TEXT, false, AT(quo_namespace, name), 0, 0},
    {"kind", QUO_TAKES_KIND, false, AT(quo_namespace, kind), 0, 0},
    {"n", QUO_TAKES_NUMBER, true, AT(quo_namespace, n), 1, QUO_REPLICAS_MAX},
    {"rs", QUO_TAKES_NUMBER, true, AT(quo_namespace, rs), 1, QUO_REPLICAS_MAX},
    {"ws", QUO_TAKES_NUMBER, true, AT(quo_namespace, ws), 1, QUO_REPLICAS_MAX},
    {"read", QUO_TAKES_LEVEL, true, AT(quo_namespace, read_level), 0, 0},
    {"write", QUO_TAKES_LEVEL, true, AT(quo_namespace, write_level), 0, 0},
    {"max_stale_ms", QUO_TAKES_NUMBER, true, AT(quo_namespace, stale_ms), 1, QUO_STALE_MAX_MS},
    {"read_else", QUO_TAKES_LEVEL, true, AT(quo_namespace, read_else), 0, 0},
    {"read_within_ms", QUO_TAKES_NUMBER, true, AT(quo_namespace, read_within_ms),
     QUO_TIMEOUT_MIN_MS, QUO_TIMEOUT_MAX_MS},
    {"write_else", QUO_TAKES_LEVEL, true, AT(quo_namespace, write_else), 0, 0},
    {"write_within_ms", QUO_TAKES_NUMBER, true, AT(quo_namespace, write_within_ms),
     QUO_TIMEOUT_MIN_MS, QUO_TIMEOUT_MAX_MS},
    {"timeout_ms", QUO_TAKES_NUMBER, true, AT(quo_namespace, timeout_ms), QUO_TIMEOUT_MIN_MS,
     QUO_TIMEOUT_MAX_MS},
    {"value_max", QUO_TAKES_NUMBER, true, AT(quo_namespace, value_max), 1, QUO_VALUE_MAX},
    {"idempotency_retention", QUO_TAKES_NUMBER, true, AT(quo_namespace, retention_s),
     QUO_RETENTION_MIN_S, QUO_RETENTION_MAX_S},
    {"require_idempotency_key", QUO_TAKES_SWITCH, true, AT(quo_namespace, require_idempotency_key),
     0, 0},
    {"group_depth", QUO_TAKES_NUMBER, true, AT(quo_namespace, group_depth), 0, QUO_GROUP_DEPTH_MAX},
    {"weight", QUO_TAKES_NUMBER, true, AT(quo_namespace, weight), 1, QUO_NAMESPACE_WEIGHT_MAX},
    {"bytes_max", QUO_TAKES_NUMBER, true, AT(quo_namespace, bytes_max), 0, QUO_NAMESPACE_BYTES_MAX},
    {"ttl", QUO_TAKES_NUMBER, true, AT(quo_namespace, ttl_s), 0, QUO_TTL_MAX_MS / 1000},
};

static const struct quo_map_member removed_fields[] = {
    {"name", QUO_TAKES_TEXT, false, AT(quo_removed_node, name), 0, 0},
    {"time", QUO_TAKES_NUMBER, false, AT(quo_removed_node, time_s), 1, UINT32_MAX},
    {"zone", QUO_TAKES_TEXT, true, AT(quo_removed_node, zone), 0, 0},
};

static const struct quo_map_member closing_fields[] = {
    {"namespace", QUO_TAKES_NUMBER, false, AT(quo_closing, ns), 1, UINT32_MAX},
    {"prefix", QUO_TAKES_TEXT, true, AT(quo_closing, prefix), 0, 0},
    {"id", QUO_TAKES_ID, false, AT(quo_closing, id), 0, 0},
    {"command", QUO_TAKES_TEXT, true, AT(quo_closing, command), 0, 0},
    {"epoch", QUO_TAKES_NUMBER, false, AT(quo_closing, epoch), 1, UINT32_MAX},
    {"restored_ms", QUO_TAKES_NUMBER, true, AT(quo_closing, restored_ms), 0, UINT64_C(1) << 48},
};

struct quo_map_members quo_map_json_members_at(enum quo_map_place place)
{
    switch (place) {
    case QUO_PLACE_ROOT:
        return (struct quo_map_members){root_fields, QUO_COUNT(root_fields)};
    case QUO_PLACE_NODE:
        return (struct quo_map_members){node_fields, QUO_COUNT(node_fields)};
    case QUO_PLACE_PROXY:
        return (struct quo_map_members){proxy_fields, QUO_COUNT(proxy_fields)};
    case QUO_PLACE_NAMESPACE:
        return (struct quo_map_members){namespace_fields, QUO_COUNT(namespace_fields)};
    case QUO_PLACE_PLAN:
        return (struct quo_map_members){plan_fields, QUO_COUNT(plan_fields)};
    case QUO_PLACE_REMOVED_NODE:
        return (struct quo_map_members){removed_fields, QUO_COUNT(removed_fields)};
    case QUO_PLACE_CLOSING:
        return (struct quo_map_members){closing_fields, QUO_COUNT(closing_fields)};
    case QUO_PLACE_CLOSINGS:
    case QUO_PLACE_OUTSIDE:
    case QUO_PLACE_NODES:
    case QUO_PLACE_PROXIES:
    case QUO_PLACE_NAMESPACES:
    case QUO_PLACE_ENTRIES:
    case QUO_PLACE_WANTED:
    case QUO_PLACE_REMOVED:
        break;
    }
    QUO_UNREACHABLE();
}

/* Appends `"name"` to a list: `"a", "b" or "c"`. */
static void append_quoted_choice(char *list, size_t size, const char *name, bool last)
{
    const size_t len = strlen(list);
    const char *between = len == 0 ? "" : last ? " or " : ", ";
    snprintf(list + len, size - len, "%s\"%s\"", between, name);
}

static const char *format_kind_choices(char *out, size_t size)
{
    out[0] = '\0';
    for (enum quo_kind kind = QUO_KIND_LWW; kind <= QUO_KIND_CRDT; kind++)
        append_quoted_choice(out, size, quo_kind_name(kind), kind == QUO_KIND_CRDT);
    return out;
}

/* The level "bounded" exists only for reads. */
static const char *format_level_choices(const struct quo_map_member *member, char *out, size_t size)
{
    const bool writes = member->offset == offsetof(struct quo_namespace, write_level);
    out[0] = '\0';
    for (unsigned level = 1; level < QUO_LEVELS; level++) {
        if (level != QUO_LEVEL_BOUNDED || !writes)
            append_quoted_choice(out, size, quo_level_name((enum quo_level)level),
                                 level == QUO_LEVELS - 1);
    }
    return out;
}

const char *quo_map_describe_allowed_values(enum quo_map_place place,
                                            const struct quo_map_member *member, char *out,
                                            size_t size)
{
    if (place == QUO_PLACE_ENTRIES)
        return "like \"7:0,1,2\", an epoch and numbers of nodes";
    if (place == QUO_PLACE_WANTED)
        return "like \"17:0,1,2\", a partition that is there once and numbers of nodes";
    if (place == QUO_PLACE_OUTSIDE || place == QUO_PLACE_NODES || place == QUO_PLACE_PROXIES ||
        place == QUO_PLACE_NAMESPACES || place == QUO_PLACE_REMOVED || place == QUO_PLACE_CLOSINGS)
        return "an object";
    QUO_INVARIANT(member != NULL);
    switch (member->type) {
    case QUO_TAKES_NUMBER:
        snprintf(out, size, "a whole number from %" PRIu64 " to %" PRIu64, member->min,
                 member->max);
        return out;
    case QUO_TAKES_ID:
        return "1 to 16 hexadecimal digits in quotes, not all 0";
    case QUO_TAKES_TEXT:
        snprintf(out, size, "text of 1 to %zu bytes", member->size - 1);
        return out;
    case QUO_TAKES_SWITCH:
        return "true or false";
    case QUO_TAKES_KIND:
        return format_kind_choices(out, size);
    case QUO_TAKES_LEVEL:
        return format_level_choices(member, out, size);
    case QUO_TAKES_LIST:
        return "a list";
    case QUO_TAKES_OBJECT:
        return "an object";
    }
    QUO_UNREACHABLE();
}

struct quo_map_members quo_namespace_setting_members(void)
{
    /* The first two members, id and name, are not settings. */
    return (struct quo_map_members){namespace_fields + 2, QUO_COUNT(namespace_fields) - 2};
}

bool quo_namespace_format_setting(const struct quo_namespace *ns,
                                  const struct quo_map_member *member,
                                  char out[QUO_SETTING_TEXT_MAX])
{
    const char *field = (const char *)ns + member->offset;
    uint64_t value = 0;

    QUO_REQUIRE(member->size <= sizeof value);
    memcpy(&value, field, member->size); /* little-endian (base.h) */
    if (member->type == QUO_TAKES_SWITCH)
        snprintf(out, QUO_SETTING_TEXT_MAX, "%s", value != 0 ? "true" : "false");
    else if (value == 0 || (value == 1 && member->offset == offsetof(struct quo_namespace, weight)))
        return false;
    else if (member->type == QUO_TAKES_NUMBER)
        snprintf(out, QUO_SETTING_TEXT_MAX, "%" PRIu64, value);
    else
        snprintf(out, QUO_SETTING_TEXT_MAX, "\"%s\"",
                 member->type == QUO_TAKES_KIND ? quo_kind_name((enum quo_kind)value)
                                                : quo_level_name((enum quo_level)value));
    return true;
}
