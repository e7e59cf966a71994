#include "proxy/change_feed/position.h"

/* Inlined so that this object needs no symbol of a library. */
#define XXH_INLINE_ALL
#include <xxhash.h>

#include "proxy/text/base64.h"

#define HASH_SIZE 8u
#define HEAD 15u
#define NODE_SIZE 18u
/* The top bits of a line's number. With EXTRA alone, the replica's place holds `skipped`. */
#define EXTRA (UINT64_C(1) << 47)
#define WITNESS (UINT64_C(1) << 46)
#define AHEAD (UINT64_C(1) << 45)

enum format { FORMAT_ORDINARY = 1, FORMAT_TAIL = 2 };

static void put_u48(uint8_t *out, uint64_t number)
{
    quo_put_u16(out, (uint16_t)(number >> 32));
    quo_put_u32(out + 2, (uint32_t)number);
}

static uint64_t get_u48(const uint8_t *bytes)
{
    return (uint64_t)quo_get_u16(bytes) << 32 | quo_get_u32(bytes + 2);
}

/* This catches a position that is used for other changes by mistake. It grants no rights, so a
 * client that computes a collision only misleads itself. */
static uint64_t hash_position(const struct quo_position_scope *scope, const uint8_t *bytes,
                              size_t len)
{
    uint8_t about[4 + QUO_VERSION_SIZE + QUO_KEY_MAX];

    quo_put_u32(about, scope->ns);
    quo_version_encode(bytes[HASH_SIZE] == FORMAT_TAIL ? scope->snapshot : QUO_VERSION_NONE,
                       about + 4);
    quo_slice_copy(about + 4 + QUO_VERSION_SIZE, scope->prefix);
    const uint64_t seed =
        XXH3_64bits_withSeed(about, 4 + QUO_VERSION_SIZE + scope->prefix.len, scope->cluster);
    return XXH3_64bits_withSeed(bytes + HASH_SIZE, len - HASH_SIZE, seed);
}

static uint32_t find_cursor_index(const struct quo_position *position, uint64_t replica)
{
    uint32_t i = 0;

    while (i < position->count && position->nodes[i].replica != replica)
        i++;
    return i;
}

/* Returns NULL if the position is full. */
static struct quo_position_node *find_or_add_node(struct quo_position *position, uint64_t replica)
{
    const uint32_t i = find_cursor_index(position, replica);

    if (i == QUO_NODES_MAX)
        return NULL;
    if (i == position->count)
        position->nodes[position->count++] = (struct quo_position_node){.replica = replica};
    return &position->nodes[i];
}

static size_t encode_node(uint8_t *out, uint64_t id, uint64_t flags, struct quo_line_cursor cursor)
{
    quo_put_u64(out, id);
    put_u48(out + 8, flags | cursor.number);
    quo_put_u32(out + 14, cursor.boot);
    return NODE_SIZE;
}

static void decode_node(const uint8_t *bytes, struct quo_position *position)
{
    const uint64_t id = quo_get_u64(bytes), number = get_u48(bytes + 8);
    const struct quo_line_cursor cursor = {number & (AHEAD - 1), quo_get_u32(bytes + 14)};
    struct quo_position_node *node;

    if (number == EXTRA) {
        position->skipped = id;
        position->filled_epoch = cursor.boot;
    } else if ((number & EXTRA) == 0) {
        if ((node = find_or_add_node(position, id)) != NULL)
            node->cursor = cursor;
    } else if ((node = find_or_add_node(position, ~id)) != NULL) {
        node->ahead = cursor;
        node->is_ahead = (number & AHEAD) != 0;
        node->is_witness = (number & WITNESS) != 0;
    }
}

size_t quo_position_format(const struct quo_position *position,
                           const struct quo_position_scope *scope, char out[QUO_POSITION_TEXT_MAX])
{
    uint8_t bytes[QUO_POSITION_BYTES_MAX];
    size_t len = HEAD;

    bytes[HASH_SIZE] = quo_version_is_none(scope->snapshot) ? FORMAT_ORDINARY : FORMAT_TAIL;
    put_u48(bytes + HASH_SIZE + 1, position->complete_ms);
    if (position->skipped != 0 || position->filled_epoch != 0)
        len += encode_node(bytes + len, position->skipped, EXTRA,
                           (struct quo_line_cursor){.boot = position->filled_epoch});
    for (uint32_t i = 0; i < position->count; i++) {
        const struct quo_position_node *node = &position->nodes[i];
        const uint64_t flags = (node->is_ahead ? AHEAD : 0) | (node->is_witness ? WITNESS : 0);
        len += encode_node(bytes + len, node->replica, 0, node->cursor);
        if (flags != 0)
            len += encode_node(bytes + len, ~node->replica, EXTRA | flags, node->ahead);
    }
    quo_put_u64(bytes, hash_position(scope, bytes, len));
    return quo_base64url_encode(quo_slice(bytes, len), out);
}

bool quo_position_parse(struct quo_slice text, const struct quo_position_scope *scope,
                        struct quo_position *ret)
{
    uint8_t bytes[QUO_POSITION_TEXT_MAX / 4 * 3];
    size_t len = 0;

    if (text.len > QUO_POSITION_TEXT_MAX || !quo_base64url_decode(text, bytes, &len) ||
        len < HEAD || (len - HEAD) % NODE_SIZE != 0 || bytes[HASH_SIZE] < FORMAT_ORDINARY ||
        bytes[HASH_SIZE] > FORMAT_TAIL || quo_get_u64(bytes) != hash_position(scope, bytes, len))
        return false;
    ret->complete_ms = get_u48(bytes + HASH_SIZE + 1);
    ret->skipped = ret->filled_epoch = ret->count = 0;
    for (const uint8_t *at = bytes + HEAD; at < bytes + len; at += NODE_SIZE)
        decode_node(at, ret);
    return true;
}

struct quo_position_node quo_position_find_node(const struct quo_position *position,
                                                uint64_t replica)
{
    const uint32_t i = find_cursor_index(position, replica);

    return i < position->count ? position->nodes[i] : (struct quo_position_node){0};
}

struct quo_line_cursor quo_position_get_cursor(const struct quo_position *position,
                                               uint64_t replica)
{
    const struct quo_position_node node = quo_position_find_node(position, replica);

    return node.is_ahead ? node.ahead : node.cursor;
}

bool quo_position_set_cursor(struct quo_position *position, uint64_t replica,
                             struct quo_line_cursor cursor)
{
    const struct quo_line_cursor old = quo_position_get_cursor(position, replica);
    const bool is_same = old.number == cursor.number && old.boot == cursor.boot;
    struct quo_position_node *node = is_same ? NULL : find_or_add_node(position, replica);

    if (node != NULL)
        *(node->is_ahead ? &node->ahead : &node->cursor) = cursor;
    return node != NULL;
}

bool quo_position_run_ahead(struct quo_position *position, uint64_t replica)
{
    struct quo_position_node *node = find_or_add_node(position, replica);

    if (node != NULL && !node->is_ahead) {
        node->ahead = node->cursor;
        node->is_ahead = true;
    }
    return node != NULL;
}

bool quo_position_add_witness(struct quo_position *position, uint64_t replica)
{
    struct quo_position_node *node = find_or_add_node(position, replica);

    if (node != NULL)
        node->is_witness = true;
    return node != NULL;
}

bool quo_position_end_ahead(struct quo_position *position, bool is_confirmed)
{
    bool had_any = false;

    for (struct quo_position_node *at = position->nodes; at < position->nodes + position->count;
         at++) {
        had_any |= at->is_ahead;
        *at = (struct quo_position_node){.replica = at->replica,
                                         .cursor =
                                             at->is_ahead && is_confirmed ? at->ahead : at->cursor};
    }
    return had_any;
}

static bool is_in_cluster(const struct quo_map *map, uint64_t replica)
{
    const int node = quo_map_node(map, replica);

    return node >= 0 && map->nodes[node].port != 0;
}

void quo_position_drop_removed_nodes(struct quo_position *position, const struct quo_map *map)
{
    uint32_t kept = 0;

    for (uint32_t i = 0; i < position->count; i++)
        if (position->nodes[i].is_witness && !is_in_cluster(map, position->nodes[i].replica))
            quo_position_end_ahead(position, false);
    for (uint32_t i = 0; i < position->count; i++)
        if (is_in_cluster(map, position->nodes[i].replica))
            position->nodes[kept++] = position->nodes[i];
    position->count = kept;
    for (const struct quo_node_info *node = map->nodes; node < map->nodes + map->node_count; node++)
        if (node->port != 0 && node->seat != 0 && !is_in_cluster(map, node->seat)) {
            quo_position_set_cursor(position, node->seat, (struct quo_line_cursor){.boot = 1});
            return;
        }
}

bool quo_position_is_of_history(const struct quo_position *position, const struct quo_map *map,
                                const bool *is_void)
{
    /* Only a plan hands the data on. A map file that was edited may name any seat. */
    const bool has_had_plan = quo_map_has_entries(map);

    for (uint32_t i = 0; i < map->node_count; i++) {
        const struct quo_node_info *node = &map->nodes[i];
        if (find_cursor_index(position, node->replica) < position->count
                ? !is_void[i] && (node->port != 0 || has_had_plan)
                : has_had_plan && find_cursor_index(position, node->seat) < position->count)
            return true;
    }
    return position->count == 0;
}
