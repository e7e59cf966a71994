/* GET /v1/namespaces: those of which the sender may read anything, and what holds for requests that
 * say nothing else. Members are called as in the map file. */
#include "proxy/http/common/write_json.h"
#include "proxy/http/server/exchange.h"
#include "quorate/own_namespace.h"

static void put_namespace(struct quo_json_writer *w, const struct quo_namespace *ns,
                          uint32_t partitions)
{
    quo_json_object(w, NULL);
    quo_json_string(w, "name", ns->name);
    quo_json_string(w, "kind", quo_kind_name(ns->kind));
    quo_json_number(w, "n", ns->n);
    quo_json_number(w, "rs", ns->rs);
    quo_json_number(w, "ws", ns->ws);
    quo_json_string(w, "read", quo_level_name(ns->read_level));
    quo_json_string(w, "write", quo_level_name(ns->write_level));
    quo_json_number(w, "timeout_ms", ns->timeout_ms);
    if (ns->stale_ms != 0)
        quo_json_number(w, "max_stale_ms", ns->stale_ms);
    if (ns->read_else != 0)
        quo_json_string(w, "read_else", quo_level_name(ns->read_else));
    if (ns->read_within_ms != 0)
        quo_json_number(w, "read_within_ms", ns->read_within_ms);
    if (ns->write_else != 0)
        quo_json_string(w, "write_else", quo_level_name(ns->write_else));
    if (ns->write_within_ms != 0)
        quo_json_number(w, "write_within_ms", ns->write_within_ms);
    quo_json_number(w, "value_max", ns->value_max);
    if (ns->kind != QUO_KIND_LWW)
        quo_json_number(w, "idempotency_retention", ns->retention_s);
    quo_json_bool(w, "require_idempotency_key", ns->require_idempotency_key);
    quo_json_number(w, "partitions", partitions);
    quo_json_end(w);
}

static bool may_see(const struct quo_identity *who, const struct quo_namespace *ns)
{
    return who == NULL ||
           quo_identity_may(who, QUO_RIGHT_READ, quo_slice_of(ns->name), false, quo_slice(NULL, 0));
}

static void show_namespaces(struct quo_http_exchange *exchange)
{
    struct quo_http *http = exchange->http;
    const struct quo_map *map = http->options.map;
    struct quo_json_writer writer, *w = &writer;

    quo_json_begin(w, &http->text);
    quo_json_list(w, "namespaces");
    for (uint32_t i = 0; i < map->namespace_count; i++) {
        if (&map->namespaces[i] != quo_map_cluster_namespace(map) &&
            may_see(http->who, &map->namespaces[i]))
            put_namespace(w, &map->namespaces[i], map->partition_count);
    }
    quo_json_end(w);
    quo_json_finish(w, "\n");
    quo_send_text(exchange, 200, "application/json");
}

const struct quo_handler quo_namespaces_handler = {NULL, show_namespaces};
