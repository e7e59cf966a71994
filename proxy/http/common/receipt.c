#include "proxy/http/common/receipt.h"

#include "proxy/http/syntax/sf.h"

static bool reached(const struct quo_response *response)
{
    return response->verdict == QUO_VERDICT_FOUND || response->verdict == QUO_VERDICT_ABSENT ||
           response->verdict == QUO_VERDICT_WRITTEN;
}

static void put_levels(struct quo_sf_writer *w, const struct quo_response *response,
                       const struct quo_consistency *asked)
{
    if (reached(response))
        quo_sf_token(w, "level", quo_level_name(response->receipt.level));
    quo_sf_token(w, "asked", quo_level_name(asked->level));
    quo_sf_integer(w, "n", response->receipt.n != 0 ? response->receipt.n : asked->n);
}

static void put_counts(struct quo_sf_writer *w, const struct quo_receipt *receipt,
                       const struct quo_consistency *asked, bool is_write)
{
    if (is_write) {
        quo_sf_integer(w, "w", asked->w);
        quo_sf_integer(w, "dw", asked->dw);
    } else {
        /* The home of a session may have stood in for the replicas that its page needs. */
        const bool is_session_page = asked->session.r != 0 && receipt->need != 0;
        quo_sf_integer(w, "r", is_session_page ? receipt->need : asked->r);
    }
    quo_sf_integer(w, "replies", receipt->replies);
    quo_sf_integer(w, "acks", receipt->acks);
    quo_sf_integer(w, "disk", receipt->disk);
    if (asked->sloppy) {
        quo_sf_boolean(w, "sloppy", receipt->sloppy);
        quo_sf_integer(w, "hints", receipt->hints);
    }
    quo_sf_integer(w, "rtt", receipt->round_trips);
    if (receipt->hedges > 0)
        quo_sf_integer(w, "hedges", receipt->hedges);
}

static void put_id(struct quo_sf_writer *w, const char *name, struct quo_version id)
{
    char text[QUO_VERSION_TEXT + 1];

    quo_version_format(id, text);
    quo_sf_plain_string(w, name, quo_slice(text, QUO_VERSION_TEXT));
}

static void put_version(struct quo_sf_writer *w, const struct quo_response *response)
{
    const struct quo_receipt *receipt = &response->receipt;

    if (quo_version_is_none(receipt->version)) {
        /* A page has none, but its replicas may be equal. */
        if (response->verdict == QUO_VERDICT_FOUND)
            quo_sf_boolean(w, "stable", receipt->stable);
        return;
    }
    put_id(w, "version", receipt->version);
    quo_sf_boolean(w, "stable", receipt->stable);
}

/* Where the replica stands in the map, or -1. The search is for receipts of other proxies: it takes
 * longer the more nodes there are. */
static int node_of(const struct quo_receipt *receipt, size_t i, const struct quo_map *map)
{
    uint16_t peer = receipt->peer[i];

    if (peer < map->node_count && map->nodes[peer].replica == receipt->answered[i])
        return peer;
    return quo_map_node(map, receipt->answered[i]);
}

/* Where they are that have answered, each zone once; nothing without zones. */
static void put_zones(struct quo_sf_writer *w, const char *const *zones, size_t count)
{
    bool has_begun = false;

    for (size_t i = 0; i < count; i++) {
        size_t first = 0;
        while (strcmp(zones[first], zones[i]) != 0)
            first++;
        if (zones[i][0] == '\0' || first < i)
            continue;
        if (!has_begun)
            quo_sf_list_begin(w, "zones");
        has_begun = true;
        quo_sf_list_string(w, quo_slice_of(zones[i]));
    }
    if (has_begun)
        quo_sf_list_end(w);
}

static void put_replicas(struct quo_sf_writer *w, const struct quo_receipt *receipt,
                         const struct quo_map *map)
{
    size_t count = QUO_MIN(receipt->replies, QUO_COUNT(receipt->answered));
    const char *zones[QUO_COUNT(receipt->answered)];
    char id[QUO_HEX_TEXT];

    quo_sf_list_begin(w, "replicas");
    for (size_t i = 0; i < count; i++) {
        int node = node_of(receipt, i, map);

        zones[i] = node >= 0 ? map->nodes[node].zone : "";
        if (node >= 0) {
            quo_sf_list_string(w, quo_slice_of(map->nodes[node].name));
        } else {
            quo_put_hex(id, receipt->answered[i]);
            quo_sf_list_string(w, quo_slice(id, sizeof id));
        }
    }
    quo_sf_list_end(w);
    put_zones(w, zones, count);
}

size_t quo_receipt_format(const struct quo_response *response, const struct quo_consistency *asked,
                          bool is_write, const struct quo_namespace *ns, const struct quo_map *map,
                          char out[QUO_RECEIPT_MAX])
{
    const struct quo_receipt *receipt = &response->receipt;
    struct quo_sf_writer w;

    quo_sf_begin(&w, out, QUO_RECEIPT_MAX);
    put_levels(&w, response, asked);
    put_counts(&w, receipt, asked, is_write);
    put_version(&w, response);
    if (!is_write)
        quo_sf_boolean(&w, "repaired", receipt->repaired);
    if (receipt->superseded)
        quo_sf_boolean(&w, "superseded", true);
    if (receipt->is_bounded)
        quo_sf_integer(&w, "bound", receipt->bound_ms);
    if (!quo_version_is_none(asked->snapshot))
        put_id(&w, "snapshot", asked->snapshot);
    /* A client may repeat a passive write later, but not in another namespace of the same name. */
    if (is_write && asked->session.is_passive)
        quo_sf_integer(&w, "namespace", ns->id);
    if (receipt->epoch != 0)
        quo_sf_integer(&w, "epoch", receipt->epoch);
    put_replicas(&w, receipt, map);
    QUO_INVARIANT(!w.overflow);
    return w.len;
}

/* Does nothing if the node is no suspect, or its name does not fit. */
static size_t append_name(const struct quo_map *map, const bool *suspects, int node, size_t at,
                          char out[QUO_WAITED_MAX])
{
    if (node < 0 || (uint32_t)node >= map->node_count || !suspects[node])
        return at;
    const char *name = map->nodes[node].name;
    const size_t len = strlen(name), gap = at > 0;

    if (at + gap + len > QUO_WAITED_MAX)
        return at;
    if (gap > 0)
        out[at] = ' ';
    memcpy(out + at + gap, name, len);
    return at + gap + len;
}

size_t quo_waited_for(const struct quo_receipt *receipt, const struct quo_map *map,
                      const bool *suspects, char out[QUO_WAITED_MAX])
{
    size_t len = 0;

    for (uint8_t i = 0; i < receipt->missing_count; i++)
        len = append_name(map, suspects, receipt->missing[i], len, out);
    return len > 0 ? len : append_name(map, suspects, receipt->waited.node - 1, 0, out);
}
