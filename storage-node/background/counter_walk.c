#include "storage-node/background/counter_walk.h"

#include "storage-node/background/internal.h"

/* If the proxy has failed, the next walk finds the record again. */
static void ignore_answer(struct quo_server *server, struct quo_question *question,
                          const struct quo_peer_answer *answer)
{
    (void)server, (void)question, (void)answer;
}

/* Returns whether it has asked a proxy, with this question. */
static bool ask_proxy_if_chosen(struct quo_counter_walk *walk, const struct quo_range_entry *record,
                                struct quo_question *question)
{
    const struct quo_slice key = walk->choose(walk->server, record);
    return key.len > 0 && quo_mend_send_to_proxy_and_await(walk->server, question, ignore_answer,
                                                           quo_get_u32(record->key.data + 2), key);
}

static void on_page_read(struct quo_load *load)
{
    struct quo_counter_walk *walk = load->context;
    struct quo_server *server = walk->server;
    struct quo_range_entry record = {.key = {.len = 0}};
    size_t at = 0, asked = 0;
    walk->has_failed = load->status != QUO_OK || quo_tasks_must_stop(server);
    while (!walk->has_failed && asked < QUO_MENDS_MAX && quo_range_next(&walk->range, &at, &record))
        if (record.key.len > QUO_STORAGE_KEY_PREFIX && record.key.len <= QUO_STORAGE_KEY_MAX)
            asked += ask_proxy_if_chosen(walk, &record, &walk->questions[asked]);
    walk->range.lo.len = 0;
    if (!walk->has_failed && (walk->range.more || at < walk->range.len) &&
        record.key.len < sizeof walk->lo) {
        quo_slice_copy(walk->lo, record.key);
        walk->lo[record.key.len] = 0;
        walk->range.lo.len = record.key.len + 1;
    }
    server->store->ops->range_release(server->store, &walk->range);
    walk->is_reading = false;
    walk->wake_us = quo_mono_us(server->env) + QUO_SWEEP_PAUSE_US;
}

static void read_page(struct quo_counter_walk *walk, size_t lo_len)
{
    walk->range = (struct quo_range){
        .load = {.family = QUO_FAMILY_DATA, .done = on_page_read, .context = walk},
        .lo = quo_slice(walk->lo, lo_len),
        .hi = quo_slice(walk->hi, sizeof walk->hi),
        .count_max = QUO_SWEEP_ENTRIES_MAX,
        .bytes_max = QUO_SWEEP_BYTES_MAX,
        .value_max = QUO_RECORD_EXPIRY_HEAD,
    };
    walk->is_reading = true;
    walk->server->store->ops->range(walk->server->store, &walk->range);
}

uint64_t quo_counter_walk_deadline(const struct quo_server *server,
                                   const struct quo_counter_walk *walk)
{
    if (walk->is_reading || quo_tasks_must_stop(server))
        return UINT64_MAX;
    for (size_t i = 0; i < QUO_MENDS_MAX; i++)
        if (walk->questions[i].waits > 0)
            return UINT64_MAX;
    return walk->wake_us;
}

void quo_counter_walk_begin(struct quo_server *server, struct quo_counter_walk *walk,
                            uint32_t partition, quo_counter_choose_fn *choose)
{
    walk->server = server;
    walk->choose = choose;
    quo_put_u16(walk->lo, (uint16_t)partition);
    quo_put_u16(walk->hi, (uint16_t)partition);
    walk->lo[2] = QUO_COLLECTION_COUNTER;
    walk->hi[2] = QUO_COLLECTION_COUNTER + 1;
    read_page(walk, sizeof walk->hi);
}

bool quo_counter_walk_go_on(struct quo_counter_walk *walk)
{
    if (walk->range.lo.len == 0)
        return false;
    read_page(walk, walk->range.lo.len);
    return true;
}

void quo_counter_walk_release(struct quo_server *server, struct quo_counter_walk *walk)
{
    for (size_t i = 0; i < QUO_MENDS_MAX; i++)
        quo_ask_end_question(server, &walk->questions[i]);
    server->store->ops->range_release(server->store, &walk->range);
}
