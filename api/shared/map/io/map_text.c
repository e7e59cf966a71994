/* Writes a map as the text of a map file. */
#include <inttypes.h>

#include "api/shared/map/entry_text.h"
#include "api/shared/map/members.h"
#include "quorate/map_file.h"

/* Returns the separator after a list element: a comma for all but the last. */
static const char *comma_unless_last(uint32_t at, uint32_t count)
{
    return at + 1 < count ? "," : "";
}

static void write_zone(const char *zone, struct quo_text *text)
{
    if (zone[0] != '\0')
        quo_text_add(text, ", \"zone\": \"%s\"", zone);
}

static void write_nodes(const struct quo_map *map, struct quo_text *text)
{
    quo_text_add(text, "  \"nodes\": [\n");
    for (uint32_t i = 0; i < map->node_count; i++) {
        const struct quo_node_info *node = &map->nodes[i];
        quo_text_add(text,
                     "    {\"name\": \"%s\", \"replica\": \"%016" PRIx64
                     "\", \"host\": \"%s\", \"port\": %u, \"weight\": %" PRIu32,
                     node->name, node->replica, node->host, (unsigned)node->port, node->weight);
        if (node->seat != 0)
            quo_text_add(text, ", \"seat\": \"%016" PRIx64 "\"", node->seat);
        write_zone(node->zone, text);
        quo_text_add(text, "%s}%s\n", node->leaving ? ", \"leaving\": true" : "",
                     comma_unless_last(i, map->node_count));
    }
    quo_text_add(text, "  ],\n");
}

static void write_proxies(const struct quo_map *map, struct quo_text *text)
{
    quo_text_add(text, "  \"proxies\": [\n");
    for (uint32_t i = 0; i < map->proxy_count; i++) {
        const struct quo_proxy_info *proxy = &map->proxies[i];
        quo_text_add(text, "    {\"name\": \"%s\", \"host\": \"%s\", \"port\": %u}%s\n",
                     proxy->name, proxy->host, (unsigned)proxy->port,
                     comma_unless_last(i, map->proxy_count));
    }
    quo_text_add(text, "  ],\n");
}

static void write_namespace(const struct quo_namespace *ns, struct quo_text *text)
{
    const struct quo_map_members settings = quo_namespace_setting_members();
    char value[QUO_SETTING_TEXT_MAX];

    quo_text_add(text, "    {\"id\": %" PRIu32 ", \"name\": \"%s\"", ns->id, ns->name);
    for (size_t i = 0; i < settings.count; i++) {
        if (quo_namespace_format_setting(ns, &settings.members[i], value))
            quo_text_add(text, ", \"%s\": %s", settings.members[i].name, value);
    }
    quo_text_add(text, "}");
}

static void write_plan(const struct quo_map_plan *plan, struct quo_text *text)
{
    quo_text_add(
        text, ",\n  \"plan\": {\"id\": %" PRIu32 ", \"destroyed\": %s, \"accept_loss\": %s",
        plan->id, plan->destroyed ? "true" : "false", plan->accept_loss ? "true" : "false");
    if (plan->replicas != 0)
        quo_text_add(text, ", \"replicas\": %u", (unsigned)plan->replicas);
    if (plan->ns != 0)
        quo_text_add(text, ", \"namespace\": %" PRIu32 ", \"n\": %u", plan->ns, (unsigned)plan->n);
    quo_text_add(text, "}");
}

static void write_removed_nodes(const struct quo_map *map, struct quo_text *text)
{
    quo_text_add(text, ",\n  \"removed\": [\n");
    for (uint32_t i = 0; i < map->removed_count; i++) {
        quo_text_add(text, "    {\"name\": \"%s\", \"time\": %" PRIu64, map->removed[i].name,
                     map->removed[i].time_s);
        write_zone(map->removed[i].zone, text);
        quo_text_add(text, "}%s\n", comma_unless_last(i, map->removed_count));
    }
    quo_text_add(text, "  ]");
}

static void write_closings(const struct quo_closings *closings, struct quo_text *text)
{
    quo_text_add(text, ",\n  \"closings\": [\n");
    for (uint32_t i = 0; i < closings->count; i++) {
        const struct quo_closing *closing = &closings->list[i];
        quo_text_add(text, "    {\"namespace\": %" PRIu32, closing->ns);
        if (closing->prefix[0] != '\0')
            quo_text_add(text, ", \"prefix\": \"%s\"", closing->prefix);
        if (quo_closing_is_closed(closing))
            quo_text_add(text, ", \"command\": \"%s\"", closing->command);
        quo_text_add(text,
                     ", \"id\": \"%016" PRIx64 "\", \"epoch\": %" PRIu32
                     ", \"restored_ms\": %" PRIu64 "}%s\n",
                     closing->id, closing->epoch, closing->restored_ms,
                     comma_unless_last(i, closings->count));
    }
    quo_text_add(text, "  ]");
}

/*
 * Writes one of up to 65,536 items, eight per line. quo_text_add is avoided because it would double
 * the time to write a map.
 */
static void write_list_item(struct quo_text *text, uint32_t at, const char *item)
{
    const char *before = at == 0 ? "\n    \"" : at % 8 == 0 ? ",\n    \"" : ", \"";

    quo_text_append(text, before, strlen(before));
    quo_text_append(text, item, strlen(item));
    quo_text_append(text, "\"", 1);
}

static void write_entries(const struct quo_map *map, struct quo_text *text)
{
    char entry[QUO_ENTRY_TEXT_MAX];

    quo_text_add(text, ",\n  \"entries_check\": \"%016" PRIx64 "\",\n  \"entries\": [",
                 quo_map_digest_entries(map));
    for (uint32_t i = 0; i < map->partition_count; i++) {
        quo_entry_format(&map->entries[i], map, entry);
        write_list_item(text, i, entry);
    }
    quo_text_add(text, "\n  ]");
}

/* Lists only the partitions that have not reached their target. */
static void write_plan_targets(const struct quo_map *map, struct quo_text *text)
{
    char wanted[QUO_ENTRY_TEXT_MAX];
    uint32_t count = 0;

    quo_text_add(text, ",\n  \"wanted\": [");
    for (uint32_t i = 0; i < map->partition_count; i++) {
        if (quo_map_format_target_replicas(map, i, wanted))
            write_list_item(text, count++, wanted);
    }
    quo_text_add(text, "\n  ]");
}

void quo_map_write(const struct quo_map *map, struct quo_text *text)
{
    quo_text_add(text,
                 "{\n  \"cluster\": \"%016" PRIx64 "\",\n  \"epoch\": %" PRIu32
                 ",\n  \"replicas\": %u,\n  \"partitions\": %" PRIu32 ",\n",
                 map->cluster, map->epoch, (unsigned)map->replicas, map->partition_count);
    write_nodes(map, text);
    if (map->proxy_count > 0)
        write_proxies(map, text);
    quo_text_add(text, "  \"namespaces\": [\n");
    for (uint32_t i = 0; i < map->namespace_count; i++) {
        write_namespace(&map->namespaces[i], text);
        quo_text_add(text, "%s\n", comma_unless_last(i, map->namespace_count));
    }
    quo_text_add(text, "  ]");
    if (map->plan.id != 0)
        write_plan(&map->plan, text);
    if (map->has_ledgers)
        quo_text_add(text, ",\n  \"ledgers\": true");
    if (map->cancelled != 0)
        quo_text_add(text, ",\n  \"cancelled_plan\": %" PRIu32, map->cancelled);
    if (map->removed_count != 0)
        write_removed_nodes(map, text);
    if (map->closings.count != 0)
        write_closings(&map->closings, text);
    if (quo_map_has_entries(map))
        write_entries(map, text);
    if (map->plan.id != 0)
        write_plan_targets(map, text);
    quo_text_add(text, "\n}\n");
}
