#include "api/shared/map/entry_text.h"

#include "api/shared/map/sentence.h"

/* Consumes a decimal number. Returns false if there is none, or if it is above `max`. */
static bool read_number(struct quo_slice *text, uint64_t max, uint64_t *ret)
{
    uint64_t number = 0;
    size_t len = 0;

    for (; len < text->len && text->data[len] >= '0' && text->data[len] <= '9'; len++) {
        number = number * 10 + (uint64_t)(text->data[len] - '0');
        if (number > max)
            return false;
    }
    if (len == 0)
        return false;
    *text = quo_slice(text->data + len, text->len - len);
    *ret = number;
    return true;
}

/* Consumes the character if it comes next, and returns whether it did. */
static bool skip_char(struct quo_slice *text, char c)
{
    if (text->len == 0 || text->data[0] != (uint8_t)c)
        return false;
    *text = quo_slice(text->data + 1, text->len - 1);
    return true;
}

static bool read_node_list(struct quo_slice *text, uint64_t *ret, uint8_t *ret_count)
{
    uint64_t place;

    *ret_count = 0;
    do {
        if (*ret_count == QUO_REPLICAS_MAX || !read_number(text, QUO_NODES_MAX - 1, &place))
            return false;
        ret[(*ret_count)++] = place + 1;
    } while (skip_char(text, ','));
    return true;
}

static bool read_namespace_growth(struct quo_slice *text, struct quo_growth *ret)
{
    uint64_t ns, from, to, needs_map;

    if (!read_number(text, UINT32_MAX, &ns) || !skip_char(text, ',') ||
        !read_number(text, QUO_REPLICAS_MAX, &from) || !skip_char(text, ',') ||
        !read_number(text, QUO_REPLICAS_MAX, &to) || !skip_char(text, ',') ||
        !read_number(text, UINT32_MAX, &needs_map))
        return false;
    *ret = (struct quo_growth){(uint32_t)ns, (uint32_t)needs_map, (uint8_t)from, (uint8_t)to};
    return true;
}

bool quo_entry_parse(struct quo_slice text, struct quo_entry *ret)
{
    struct quo_entry entry = {.state = QUO_ENTRY_NORMAL};
    uint64_t epoch;

    if (!read_number(&text, UINT32_MAX, &epoch) || epoch == 0 || !skip_char(&text, ':') ||
        !read_node_list(&text, entry.replicas, &entry.n))
        return false;
    entry.epoch = (uint32_t)epoch;
    if (skip_char(&text, '>'))
        entry.state = QUO_ENTRY_JOINT;
    else if (skip_char(&text, '!'))
        entry.state = QUO_ENTRY_GONE;
    if (entry.state != QUO_ENTRY_NORMAL && !read_node_list(&text, entry.next, &entry.n_next))
        return false;
    if (skip_char(&text, '+') && !read_namespace_growth(&text, &entry.growth))
        return false;
    if (text.len != 0 || !quo_entry_is_namespace_growth_valid(&entry))
        return false;
    *ret = entry;
    return true;
}

static bool resolve_replica_ids(uint64_t *places, uint8_t count, const struct quo_map *map)
{
    for (uint8_t i = 0; i < count; i++) {
        if (places[i] > map->node_count)
            return false;
        places[i] = map->nodes[places[i] - 1].replica;
        for (uint8_t j = 0; j < i; j++) {
            if (places[j] == places[i])
                return false;
        }
    }
    return true;
}

bool quo_entry_resolve_replica_ids(struct quo_entry *entry, const struct quo_map *map)
{
    return entry->epoch <= map->epoch && entry->n >= map->replicas &&
           (entry->state == QUO_ENTRY_NORMAL || entry->n_next >= map->replicas) &&
           resolve_replica_ids(entry->replicas, entry->n, map) &&
           resolve_replica_ids(entry->next, entry->n_next, map);
}

static void write_node_list(struct quo_sentence *text, const uint64_t *replicas, uint8_t count,
                            const struct quo_map *map)
{
    for (uint8_t i = 0; i < count; i++) {
        const int node = quo_map_node(map, replicas[i]);
        QUO_REQUIRE(node >= 0);
        quo_sentence_text(text, i > 0 ? "," : "");
        quo_sentence_number(text, (uint64_t)node);
    }
}

void quo_entry_format(const struct quo_entry *entry, const struct quo_map *map,
                      char out[QUO_ENTRY_TEXT_MAX])
{
    struct quo_sentence text = quo_sentence(out, QUO_ENTRY_TEXT_MAX);
    const struct quo_growth *growth = &entry->growth;
    const uint32_t numbers[] = {growth->ns, growth->from, growth->to, growth->needs_map};

    quo_sentence_number(&text, entry->epoch);
    quo_sentence_text(&text, ":");
    write_node_list(&text, entry->replicas, entry->n, map);
    if (entry->state != QUO_ENTRY_NORMAL) {
        quo_sentence_text(&text, entry->state == QUO_ENTRY_JOINT ? ">" : "!");
        write_node_list(&text, entry->next, entry->n_next, map);
    }
    for (size_t i = 0; i < QUO_COUNT(numbers) && (growth->ns | growth->needs_map) != 0; i++) {
        quo_sentence_text(&text, i == 0 ? "+" : ",");
        quo_sentence_number(&text, numbers[i]);
    }
}

bool quo_map_format_target_replicas(const struct quo_map *map, uint32_t partition,
                                    char out[QUO_ENTRY_TEXT_MAX])
{
    const struct quo_entry *entry = &map->entries[partition];
    struct quo_sentence text = quo_sentence(out, QUO_ENTRY_TEXT_MAX);
    struct quo_entry target;

    quo_map_get_target_entry(map, partition, &target);
    if (entry->state == QUO_ENTRY_NORMAL && quo_entry_same_replicas(&target, entry))
        return false;
    quo_sentence_number(&text, partition);
    quo_sentence_text(&text, ":");
    write_node_list(&text, target.replicas, target.n, map);
    return true;
}

bool quo_map_parse_target_replicas(struct quo_slice text, struct quo_map *map)
{
    uint64_t partition, places[QUO_REPLICAS_MAX];
    uint8_t count;

    if (!read_number(&text, QUO_PARTITIONS_MAX - 1, &partition) || !skip_char(&text, ':') ||
        !read_node_list(&text, places, &count) || text.len != 0 || map->wanted[partition][0] != 0)
        return false;
    for (uint8_t i = 0; i < count; i++)
        map->wanted[partition][i] = (uint16_t)places[i];
    return true;
}

bool quo_map_are_target_replicas_valid(const struct quo_map *map, uint32_t partition)
{
    const uint16_t *numbers = map->wanted[partition];
    const uint8_t replicas = quo_map_planned_replicas(map);
    struct quo_entry target;

    if (numbers[0] == 0 && map->entries[partition].n != replicas)
        return false;
    for (uint8_t i = 0; i < QUO_REPLICAS_MAX && numbers[0] != 0; i++) {
        if ((numbers[i] != 0) != (i < replicas) || numbers[i] > map->node_count)
            return false;
        for (uint8_t earlier = 0; earlier < i; earlier++) {
            if (numbers[i] != 0 && numbers[i] == numbers[earlier])
                return false;
        }
    }
    quo_map_get_target_entry(map, partition, &target);
    for (uint8_t i = 0; i < target.n; i++) {
        if (map->nodes[quo_map_node(map, target.replicas[i])].leaving)
            return false;
    }
    return true;
}
