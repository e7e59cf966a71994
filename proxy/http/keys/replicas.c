/* GET /v1/replicas/{ns}/{key} queries each replica, and writes nothing back. */
#include "proxy/http/keys/replicas.h"

#include <stdlib.h>

#include "proxy/coordinator/plan.h"
#include "proxy/http/server/exchange.h"
#include "proxy/service/nodes/survey.h"

/* If a move changes the replica set meanwhile, the query starts again, with up to this many
 * entries. */
#define ENTRIES_MAX 4u

struct replicas_work {
    struct quo_key_replicas replicas;
    struct quo_entry entry;
    uint32_t entries; /* The number of entries used so far. */
    /* Indices into `replicas`, in the order of the survey's nodes. */
    uint8_t asked[QUO_MEMBERS_MAX];
    const struct quo_namespace *ns;
    uint16_t partition;
    uint64_t deadline_us;
    size_t key_len;
    uint8_t key[];
};

/* A batch can be asked about at each of its keys, so the sender is shown one that it may read. */
static void hide_foreign_deciding_key(struct quo_http_exchange *exchange)
{
    struct replicas_work *work = exchange->work;
    struct quo_key_holder *holder = &work->replicas.holder;
    const struct quo_namespace *ns =
        quo_map_namespace_by_id(exchange->http->options.map, holder->ns);

    if (ns == NULL ||
        quo_access_may_read_key(exchange, ns, quo_slice(holder->key, holder->key_len)))
        return;
    holder->ns = work->ns->id;
    holder->key_len = quo_slice_copy(holder->key, quo_slice(work->key, work->key_len)).len;
}

static void send_replica_report(struct quo_http_exchange *exchange)
{
    struct quo_http *http = exchange->http;
    const struct replicas_work *work = exchange->work;

    if (!quo_http_exchange_resume(exchange, NULL))
        return;
    hide_foreign_deciding_key(exchange);
    quo_key_replicas_render(&work->replicas, http->options.map,
                            quo_service_now_ms(http->options.service), &http->text);
    quo_http_reply_text(exchange, 200, "application/json");
}

/* Starts afresh with the replicas that the entry names. */
static void reset_replica_list(struct replicas_work *work, const struct quo_entry *entry,
                               const struct quo_map *map)
{
    struct quo_plan plan;

    work->entry = *entry;
    work->entries++;
    quo_plan_init(&plan, entry, work->ns);
    work->replicas = (struct quo_key_replicas){
        .ns = work->ns->id, .key = quo_slice(work->key, work->key_len), .count = plan.count};
    for (uint8_t i = 0; i < plan.count; i++) {
        work->replicas.of[i].replica = plan.replica[i];
        work->replicas.of[i].node = quo_map_node(map, plan.replica[i]);
    }
}

static void query_all_replicas(struct quo_http_exchange *exchange);

/* Asks for a whole record that no replica has sent yet, because only the record says when the value
 * changed. Returns whether it asked. */
static bool fetch_next_full_record(struct quo_http_exchange *exchange);

static void on_replica_answers(void *context, const struct quo_survey_answer *answers,
                               uint32_t count)
{
    struct quo_http_exchange *exchange = context;
    struct replicas_work *work = exchange->work;
    struct quo_entry newer = work->entry, entry;
    struct quo_slice bytes;

    for (uint32_t i = 0; i < count; i++) {
        quo_key_replicas_store_answer(&work->replicas, work->asked[i], answers[i].body,
                                      answers[i].took_us, &bytes);
        if (bytes.len > 0 && quo_entry_decode(bytes, &entry) == QUO_OK && entry.epoch > newer.epoch)
            newer = entry;
    }
    if (newer.epoch > work->entry.epoch && work->entries < ENTRIES_MAX) {
        reset_replica_list(work, &newer, exchange->http->options.map);
        query_all_replicas(exchange);
    } else if (!fetch_next_full_record(exchange)) {
        send_replica_report(exchange);
    }
}

/* Returns how long to wait for answers. If a replica does not answer, some time must be left to ask
 * another one for the whole record. */
static uint32_t query_timeout_ms(const struct quo_http_exchange *exchange, bool in_full)
{
    const struct replicas_work *work = exchange->work;
    const uint64_t now_us = quo_mono_us(exchange->http->env);
    const uint64_t left_us = now_us < work->deadline_us ? work->deadline_us - now_us : 0;

    return (uint32_t)(((in_full ? left_us : left_us / 4 * 3) + 999) / 1000);
}

/* Queries the replicas at the first `count` indices in work->asked. */
static void query_chosen_replicas(struct quo_http_exchange *exchange, uint32_t count, bool in_full)
{
    struct replicas_work *work = exchange->work;
    uint8_t entry[QUO_ENTRY_SIZE_MAX];
    uint32_t nodes[QUO_MEMBERS_MAX];
    struct quo_begun begun = {0};
    const struct quo_msg_query message = {
        .partition = work->partition,
        .ns = work->ns->id,
        .kind = (uint8_t)work->ns->kind,
        .entry = quo_entry_encode_to_slice(&work->entry, entry),
        .value_max = in_full ? UINT32_MAX : QUO_INLINE_VALUE_MAX,
        .key = quo_slice(work->key, work->key_len),
    };
    const struct quo_survey_question question = {.answer_type = QUO_MESSAGE_REPLY,
                                                 .node_count = count,
                                                 .nodes = nodes,
                                                 .timeout_ms = query_timeout_ms(exchange, in_full)};

    for (uint32_t i = 0; i < count; i++)
        nodes[i] = (uint32_t)work->replicas.of[work->asked[i]].node;
    quo_http_track_work_or_refuse(exchange,
                                  quo_survey_query(exchange->http->options.service, question,
                                                   &message, on_replica_answers, exchange,
                                                   &begun.ticket),
                                  &begun);
}

static void query_all_replicas(struct quo_http_exchange *exchange)
{
    struct replicas_work *work = exchange->work;
    uint32_t count = 0;

    for (uint8_t i = 0; i < work->replicas.count; i++) {
        if (work->replicas.of[i].node >= 0)
            work->asked[count++] = i;
    }
    if (count == 0)
        send_replica_report(exchange);
    else
        query_chosen_replicas(exchange, count, false);
}

static bool fetch_next_full_record(struct quo_http_exchange *exchange)
{
    struct replicas_work *work = exchange->work;
    const int unknown = quo_key_replicas_next_to_fetch(&work->replicas);

    if (unknown < 0 || quo_mono_us(exchange->http->env) >= work->deadline_us)
        return false;
    work->replicas.of[unknown].was_asked_in_full = true;
    work->asked[0] = (uint8_t)unknown;
    query_chosen_replicas(exchange, 1, true);
    return true;
}

/* This route takes no level, because it shows each replica separately. */
static bool parse_replicas_request(struct quo_parsed *ret, struct quo_problem *problem)
{
    struct quo_query_string query;

    return quo_request_find_namespace(ret, problem) && quo_request_parse_key(ret, problem) &&
           quo_query_parse(ret->target.query, QUO_PARAMETER_BIT(TIMEOUT), &query, problem) &&
           quo_request_parse_timeout(&query, ret->ns->timeout_ms, ret, problem);
}

static void begin_replicas_request(struct quo_http_exchange *exchange)
{
    const struct quo_parsed *parsed = &exchange->http->parsed;
    struct quo_http *http = exchange->http;
    const struct quo_slice key = quo_slice(parsed->key, parsed->key_len);

    if (!quo_http_check_operation_limit(exchange))
        return;
    struct replicas_work *work = malloc(sizeof *work + key.len);
    if (work == NULL) {
        quo_http_refuse_for_memory(exchange);
        return;
    }
    *work = (struct replicas_work){
        .ns = parsed->ns,
        .partition = quo_map_partition(http->options.map, parsed->ns->id, key),
        .deadline_us = exchange->started_us + parsed->ask.timeout_ms * UINT64_C(1000),
        .key_len = key.len,
    };
    memcpy(work->key, key.data, key.len);
    reset_replica_list(work, quo_service_get_map_entry(http->options.service, work->partition),
                       http->options.map);
    quo_http_exchange_suspend(exchange);
    exchange->work = work;
    query_all_replicas(exchange);
}

const struct quo_handler quo_replicas_handler = {parse_replicas_request, begin_replicas_request};
