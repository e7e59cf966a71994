#include "proxy/http/answer/namespaces.h"

#include <yajl/yajl_gen.h>

#include "quorate/own_namespace.h"

static void print(void *context, const char *bytes, size_t len)
{
    quo_text_append(context, bytes, len);
}

static void put_name(yajl_gen gen, const char *name)
{
    yajl_gen_string(gen, (const unsigned char *)name, strlen(name));
}

static void put_text(yajl_gen gen, const char *name, const char *text)
{
    put_name(gen, name);
    put_name(gen, text);
}

static void put_number(yajl_gen gen, const char *name, uint32_t number)
{
    put_name(gen, name);
    yajl_gen_integer(gen, number);
}

static void put_namespace(yajl_gen gen, const struct quo_namespace *ns, uint32_t partitions)
{
    yajl_gen_map_open(gen);
    put_text(gen, "name", ns->name);
    put_text(gen, "kind", quo_kind_name(ns->kind));
    put_number(gen, "n", ns->n);
    put_number(gen, "rs", ns->rs);
    put_number(gen, "ws", ns->ws);
    put_text(gen, "read", quo_level_name(ns->read_level));
    put_text(gen, "write", quo_level_name(ns->write_level));
    put_number(gen, "timeout_ms", ns->timeout_ms);
    if (ns->stale_ms != 0)
        put_number(gen, "max_stale_ms", ns->stale_ms);
    if (ns->read_else != 0)
        put_text(gen, "read_else", quo_level_name(ns->read_else));
    if (ns->read_within_ms != 0)
        put_number(gen, "read_within_ms", ns->read_within_ms);
    if (ns->write_else != 0)
        put_text(gen, "write_else", quo_level_name(ns->write_else));
    if (ns->write_within_ms != 0)
        put_number(gen, "write_within_ms", ns->write_within_ms);
    put_number(gen, "value_max", ns->value_max);
    if (ns->kind != QUO_KIND_LWW)
        put_number(gen, "idempotency_retention", ns->retention_s);
    put_name(gen, "require_idempotency_key");
    yajl_gen_bool(gen, ns->require_idempotency_key);
    put_number(gen, "partitions", partitions);
    yajl_gen_map_close(gen);
}

static bool may_see(const struct quo_identity *who, const struct quo_namespace *ns)
{
    return who == NULL ||
           quo_identity_may(who, QUO_RIGHT_READ, quo_slice_of(ns->name), false, quo_slice(NULL, 0));
}

void quo_namespaces_render(const struct quo_map *map, const struct quo_identity *who,
                           struct quo_text *text)
{
    yajl_gen gen = yajl_gen_alloc(NULL);

    if (gen == NULL) {
        text->failed = true;
        return;
    }
    yajl_gen_config(gen, yajl_gen_print_callback, print, text);
    yajl_gen_map_open(gen);
    put_name(gen, "namespaces");
    yajl_gen_array_open(gen);
    for (uint32_t i = 0; i < map->namespace_count; i++) {
        if (&map->namespaces[i] != quo_map_cluster_namespace(map) &&
            may_see(who, &map->namespaces[i]))
            put_namespace(gen, &map->namespaces[i], map->partition_count);
    }
    yajl_gen_array_close(gen);
    yajl_gen_map_close(gen);
    yajl_gen_free(gen);
    quo_text_add(text, "\n");
}
