/* Decodes what the nodes still have to deliver, compare and collect, and writes it as JSON. */
#include <inttypes.h>

#include "proxy/http/cluster/cluster.h"
#include "proxy/http/common/write_json.h"

#define TARGET_SIZE 32u /* See DEBTS in messages.def. */

struct quo_node_debt quo_repair_debt_decode(uint32_t node, struct quo_slice body)
{
    struct quo_node_debt debt = {.node = node};

    debt.is_known = body.len > 0 && quo_msg_debts_decode(body, &debt.says) == QUO_OK &&
                    debt.says.status == QUO_OK && debt.says.hints.len % TARGET_SIZE == 0;
    return debt;
}

static uint64_t add_saturating(uint64_t a, uint64_t b)
{
    return a > UINT64_MAX - b ? UINT64_MAX : a + b;
}

static uint64_t decode_hint_target(const struct quo_msg_debts *says, size_t at)
{
    return quo_get_u64(says->hints.data + at);
}

static struct quo_debt_hints decode_hint_totals(const struct quo_msg_debts *says, size_t at)
{
    const uint8_t *bytes = says->hints.data + at;
    const uint64_t oldest_ms = quo_get_u64(bytes + 24);

    return (struct quo_debt_hints){
        .count = quo_get_u64(bytes + 8),
        .bytes = quo_get_u64(bytes + 16),
        .age_s = oldest_ms != 0 && oldest_ms < says->now_ms ? (says->now_ms - oldest_ms) / 1000 : 0,
    };
}

static void add_hint_totals(struct quo_debt_hints *sum, struct quo_debt_hints one)
{
    sum->count = add_saturating(sum->count, one.count);
    sum->bytes = add_saturating(sum->bytes, one.bytes);
    sum->age_s = QUO_MAX(sum->age_s, one.age_s);
}

static struct quo_debt_hints sum_node_hints(const struct quo_msg_debts *says)
{
    struct quo_debt_hints sum = {.count = 0};

    for (size_t at = 0; at < says->hints.len; at += TARGET_SIZE)
        add_hint_totals(&sum, decode_hint_totals(says, at));
    return sum;
}

struct quo_debt_hints quo_repair_debt_sum_hints_for_node(const struct quo_node_debt *debts,
                                                         uint32_t count, uint64_t replica)
{
    struct quo_debt_hints sum = {.count = 0};

    for (uint32_t i = 0; i < count; i++) {
        const struct quo_msg_debts *says = &debts[i].says;
        for (size_t at = 0; debts[i].is_known && at < says->hints.len; at += TARGET_SIZE) {
            if (decode_hint_target(says, at) == replica)
                add_hint_totals(&sum, decode_hint_totals(says, at));
        }
    }
    return sum;
}

bool quo_repair_debt_estimate_seconds(const struct quo_node_debt *debts, uint32_t count,
                                      uint64_t *ret_s)
{
    uint64_t seconds = 0;

    for (uint32_t i = 0; i < count; i++) {
        const struct quo_msg_debts *says = &debts[i].says;
        if (!debts[i].is_known)
            return false;
        const uint64_t hints = sum_node_hints(says).count;
        if (hints == 0 && says->differing == 0 && says->trees == 0)
            continue;
        if (says->round_ms == 0)
            return false;
        seconds = QUO_MAX(seconds, says->round_ms / 1000 + 1);
    }
    *ret_s = seconds;
    return true;
}

/* The document */

static void write_node_name_json(struct quo_json_writer *w, const struct quo_map *map,
                                 uint64_t replica)
{
    const int node = quo_map_node(map, replica);

    if (node >= 0)
        quo_json_string(w, "node", map->nodes[node].name);
    else
        quo_json_printf(w, "node", "%016" PRIx64, replica);
}

static void write_hint_totals_json(struct quo_json_writer *w, const struct quo_debt_hints *hints)
{
    quo_json_number(w, "hints", hints->count);
    quo_json_number(w, "hint_bytes", hints->bytes);
    quo_json_number(w, "oldest_hint_seconds", hints->age_s);
}

static void write_repair_counters_json(struct quo_json_writer *w, const struct quo_msg_debts *says)
{
    quo_json_number(w, "hints_delivered_last_minute", says->drained);
    quo_json_number(w, "pairs", says->pairs);
    quo_json_number(w, "pairs_differing", says->differing);
    quo_json_number(w, "unequal_seconds", says->unequal_ms / 1000);
    quo_json_number(w, "trees_not_ready", says->trees);
    quo_json_number(w, "tombstones", says->tombstones);
}

static void write_hints_per_target_json(struct quo_json_writer *w, const struct quo_map *map,
                                        const struct quo_msg_debts *says)
{
    quo_json_open_list(w, "hints_for");
    for (size_t at = 0; at < says->hints.len; at += TARGET_SIZE) {
        const struct quo_debt_hints one = decode_hint_totals(says, at);
        quo_json_open_object(w, NULL);
        write_node_name_json(w, map, decode_hint_target(says, at));
        write_hint_totals_json(w, &one);
        quo_json_close(w);
    }
    quo_json_close(w);
}

static void write_node_repair_debt_json(struct quo_json_writer *w, const struct quo_map *map,
                                        const struct quo_node_debt *debt)
{
    quo_json_open_object(w, NULL);
    quo_json_string(w, "node", map->nodes[debt->node].name);
    quo_json_bool(w, "reachable", debt->is_known);
    if (debt->is_known) {
        const struct quo_debt_hints sum = sum_node_hints(&debt->says);
        write_hint_totals_json(w, &sum);
        write_hints_per_target_json(w, map, &debt->says);
        write_repair_counters_json(w, &debt->says);
        quo_json_int64(w, "clock_ahead_ms", (int64_t)debt->says.ahead_ms);
    }
    quo_json_close(w);
}

static void write_total_repair_debt_json(struct quo_json_writer *w,
                                         const struct quo_node_debt *debts, uint32_t count)
{
    struct quo_msg_debts total = {.status = QUO_OK};
    struct quo_debt_hints hints = {.count = 0};
    uint32_t away = 0;
    uint64_t seconds;

    for (uint32_t i = 0; i < count; i++) {
        const struct quo_msg_debts *says = &debts[i].says;
        away += !debts[i].is_known;
        if (!debts[i].is_known)
            continue;
        add_hint_totals(&hints, sum_node_hints(says));
        total.drained = add_saturating(total.drained, says->drained);
        total.pairs += says->pairs;
        total.differing += says->differing;
        total.unequal_ms = QUO_MAX(total.unequal_ms, says->unequal_ms);
        total.trees += says->trees;
        total.tombstones = add_saturating(total.tombstones, says->tombstones);
    }
    quo_json_number(w, "unreachable", away);
    write_hint_totals_json(w, &hints);
    write_repair_counters_json(w, &total);
    if (quo_repair_debt_estimate_seconds(debts, count, &seconds))
        quo_json_number(w, "converged_in_seconds", seconds);
    else
        quo_json_null(w, "converged_in_seconds");
}

void quo_repair_debt_render_json(const struct quo_node_debt *debts, uint32_t count,
                                 const struct quo_map *map, struct quo_text *text)
{
    struct quo_json_writer writer, *w = &writer;

    quo_json_begin(w, text);
    quo_json_number(w, "partitions", map->partition_count);
    quo_json_number(w, "nodes_asked", count);
    write_total_repair_debt_json(w, debts, count);
    quo_json_open_list(w, "nodes");
    for (uint32_t i = 0; i < count; i++)
        write_node_repair_debt_json(w, map, &debts[i]);
    quo_json_close(w);
    quo_json_finish_document(w, "\n");
}
