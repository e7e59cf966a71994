#include <inttypes.h>

#include "api/shared/rpc/digest.h"
#include "proxy/http/cluster/cluster.h"
#include "proxy/http/common/write_json.h"
#include "proxy/text/base64.h"

static bool has_namespaces(const struct quo_map *map, uint8_t replicas)
{
    for (uint32_t i = 0; i < map->namespace_count; i++) {
        if (map->namespaces[i].n == replicas)
            return true;
    }
    return false;
}

void quo_equality_init(struct quo_equality *equality, const struct quo_map *map, uint16_t partition,
                       const struct quo_entry *entry)
{
    *equality = (struct quo_equality){.partition = partition, .epoch = entry->epoch};
    for (uint8_t replicas = 1; replicas <= entry->n; replicas++) {
        if (!has_namespaces(map, replicas))
            continue;
        struct quo_equality_group *group = &equality->groups[equality->group_count++];
        group->replicas = replicas;
        for (uint8_t i = 0; i < replicas; i++)
            group->digests[i].node = (uint32_t)quo_map_node(map, entry->replicas[i]);
    }
}

void quo_equality_skip_groups(struct quo_equality *equality, uint8_t replicas)
{
    while (equality->group_count > 0 && equality->groups[0].replicas < replicas)
        memmove(equality->groups, equality->groups + 1,
                --equality->group_count * sizeof *equality->groups);
}

void quo_equality_end_slice(struct quo_equality *equality, uint8_t replicas, struct quo_slice last)
{
    const size_t len = equality->cursor_len - (equality->cursor_len > 0);
    if (last.len == 0)
        return;
    const int order = memcmp(equality->cursor + 1, last.data, QUO_MIN(len, last.len));
    if (len > 0 && (order < 0 || (order == 0 && len <= last.len)))
        return;
    equality->cursor[0] = replicas;
    equality->cursor_len = 1 + quo_slice_copy(equality->cursor + 1, last).len;
}

struct quo_replica_digest quo_equality_read(uint32_t node, struct quo_slice body)
{
    struct quo_replica_digest digest = {.node = node};

    digest.is_known = body.len > 0 && quo_msg_digested_decode(body, &digest.says) == QUO_OK &&
                      digest.says.status == QUO_OK;
    return digest;
}

static bool is_same(const struct quo_msg_digested *a, const struct quo_msg_digested *b)
{
    return a->records == b->records && a->bytes == b->bytes && a->high == b->high &&
           a->low == b->low;
}

bool quo_equality_has_wrong_index(const struct quo_equality_group *group)
{
    for (uint8_t i = 0; i < group->replicas; i++)
        if (group->digests[i].says.steady == QUO_DIGESTED_INDEX_WRONG)
            return true;
    return false;
}

enum quo_equal quo_equality_of_group(const struct quo_equality_group *group)
{
    const struct quo_replica_digest *first = &group->digests[0];
    bool is_equal = true, is_steady = true, is_alike = true;

    if (quo_equality_has_wrong_index(group))
        return QUO_EQUAL_NO;
    for (uint8_t i = 0; i < group->replicas; i++) {
        const struct quo_replica_digest *digest = &group->digests[i];
        if (!digest->is_known)
            return QUO_EQUAL_UNKNOWN;
        is_equal = is_equal && is_same(&first->says, &digest->says);
        is_steady = is_steady && digest->says.steady != 0;
        is_alike = is_alike && quo_version_equal(first->says.sealed, digest->says.sealed);
    }
    if (is_equal)
        return QUO_EQUAL_YES;
    return is_steady && is_alike ? QUO_EQUAL_NO : QUO_EQUAL_UNKNOWN;
}

enum quo_equal quo_equality_of(const struct quo_equality *equality)
{
    enum quo_equal all = QUO_EQUAL_YES;

    for (uint32_t i = 0; i < equality->group_count; i++) {
        const enum quo_equal one = quo_equality_of_group(&equality->groups[i]);
        if (one == QUO_EQUAL_NO)
            return QUO_EQUAL_NO;
        if (one == QUO_EQUAL_UNKNOWN)
            all = QUO_EQUAL_UNKNOWN;
    }
    return all;
}

/* The document */

static void put_equal(struct quo_json_writer *w, enum quo_equal equal)
{
    if (equal == QUO_EQUAL_UNKNOWN)
        quo_json_null(w, "equal");
    else
        quo_json_bool(w, "equal", equal == QUO_EQUAL_YES);
}

static void put_digest(struct quo_json_writer *w, const struct quo_map *map,
                       const struct quo_replica_digest *digest)
{
    quo_json_open_object(w, NULL);
    quo_json_string(w, "node", digest->node < map->node_count ? map->nodes[digest->node].name : "");
    quo_json_bool(w, "answered", digest->is_known);
    if (digest->is_known) {
        quo_json_bool(w, "steady", digest->says.steady != 0);
        if (digest->says.steady == QUO_DIGESTED_INDEX_WRONG)
            quo_json_bool(w, "index_wrong", true);
        quo_json_number(w, "records", digest->says.records);
        quo_json_number(w, "bytes", digest->says.bytes);
        quo_json_printf(w, "digest", "%016" PRIx64 "%016" PRIx64, digest->says.high,
                        digest->says.low);
    }
    quo_json_close(w);
}

static void put_group(struct quo_json_writer *w, const struct quo_map *map,
                      const struct quo_equality_group *group)
{
    quo_json_open_object(w, NULL);
    quo_json_number(w, "replicas", group->replicas);
    put_equal(w, quo_equality_of_group(group));
    quo_json_open_list(w, "nodes");
    for (uint8_t i = 0; i < group->replicas; i++)
        put_digest(w, map, &group->digests[i]);
    quo_json_close(w);
    quo_json_close(w);
}

void quo_equality_render(const struct quo_equality *equality, const struct quo_map *map,
                         struct quo_text *text)
{
    struct quo_json_writer writer, *w = &writer;

    quo_json_begin(w, text);
    quo_json_number(w, "partition", equality->partition);
    quo_json_number(w, "partitions", map->partition_count);
    quo_json_number(w, "epoch", equality->epoch);
    put_equal(w, quo_equality_of(equality));
    quo_json_open_list(w, "groups");
    for (uint32_t i = 0; i < equality->group_count; i++)
        put_group(w, map, &equality->groups[i]);
    quo_json_close(w);
    if (equality->cursor_len > 0) {
        char cursor[2 * QUO_EQUALITY_CURSOR_MAX];
        cursor[quo_base64url_encode(quo_slice(equality->cursor, equality->cursor_len), cursor)] = 0;
        quo_json_string(w, "cursor", cursor);
    }
    quo_json_finish_document(w, "\n");
}
