/* This file keeps the choice of copies in the cluster's state, and serves /v1/cluster/copies. */
#include "proxy/http/cluster/copies.h"

#include <stdlib.h>

#include "proxy/http/common/read_json.h"
#include "proxy/http/common/write_json.h"

#define ATTEMPTS_MAX 16u
#define BODY_BYTES_MAX 256u

/* Reads the stored choice, and writes it if it has to change. */
struct choice_work {
    struct quo_http *http;
    struct quo_http_exchange *exchange; /* The request of this route, while it waits. */
    bool sets_declined, is_declined;
    uint32_t given; /* The id of a namespace to note, or 0. */
    uint32_t attempts;
    bool is_unsure;           /* A write may have taken effect. */
    quo_copies_done_fn *done; /* NULL for a request of this route. */
    void *context;
};

static const struct quo_map *newest_map(const struct quo_http *http)
{
    return &(*http->options.snapshot)->map;
}

/* Several reads may be under way, so answers can arrive out of order. */
static void keep_newer_choice(void *context, const struct quo_state_answer *stored)
{
    struct quo_http *http = context;

    if (stored->result == QUO_STATE_DONE &&
        quo_version_compare(stored->version, http->copies_version) > 0) {
        http->copies_version = stored->version;
        http->copies = quo_copies_decode_choice(stored->bytes);
    }
}

void quo_http_refresh_copies_choice(struct quo_http *http)
{
    struct quo_cluster_state *state = http->options.nodes_updates->state;
    const struct quo_copies_choice nothing = {0};
    char advice[QUO_COPIES_ADVICE_MAX];

    quo_advise_on_copies(http->options.map, &nothing, advice);
    if (advice[0] != '\0')
        state->ops->get(state, QUO_STATE_COPIES, keep_newer_choice, http);
}

/* Answers */

static void answer_choice(struct quo_http_exchange *exchange,
                          const struct quo_copies_choice *choice)
{
    const struct quo_map *map = newest_map(exchange->http);
    struct quo_json_writer writer, *w = &writer;

    quo_json_begin(w, &exchange->http->text);
    quo_json_bool(w, "declined", choice->is_declined);
    quo_json_open_list(w, "to_grow");
    for (uint32_t i = 0; i < map->namespace_count; i++) {
        if (quo_copies_should_grow(map, choice, &map->namespaces[i]))
            quo_json_string(w, NULL, map->namespaces[i].name);
    }
    quo_json_close(w);
    quo_json_finish_document(w, "\n");
    quo_http_reply_text(exchange, 200, "application/json");
}

/* `choice` is what the nodes have confirmed, or NULL. */
static void end_work(struct choice_work *work, const struct quo_copies_choice *choice)
{
    const struct choice_work last = *work;
    struct quo_problem problem;

    free(work);
    if (last.done != NULL)
        last.done(last.context, choice != NULL);
    if (last.exchange == NULL || !quo_http_exchange_resume(last.exchange, NULL))
        return;
    if (choice != NULL) {
        answer_choice(last.exchange, choice);
        return;
    }
    quo_problem_set(&problem,
                    last.is_unsure ? QUO_PROBLEM_OUTCOME_UNKNOWN : QUO_PROBLEM_QUORUM_UNAVAILABLE,
                    "The nodes that keep the choice of copies have not answered.");
    problem.advice = "Try again. quorate status says whether nodes are missing.";
    quo_http_refuse(last.exchange, &problem);
}

/* Reading and writing */

static void read_choice(struct choice_work *work);

/* The next read shows whether the write has taken effect. */
static void on_choice_written(void *context, const struct quo_state_answer *answer)
{
    struct choice_work *work = context;

    work->is_unsure |= answer->result == QUO_STATE_DONE || answer->result == QUO_STATE_UNKNOWN;
    read_choice(work);
}

static void on_choice_read(void *context, const struct quo_state_answer *stored)
{
    struct choice_work *work = context;
    struct quo_cluster_state *state = work->http->options.nodes_updates->state;
    const struct quo_copies_choice before = quo_copies_decode_choice(stored->bytes);
    struct quo_copies_choice choice = before;
    uint8_t bytes[QUO_COPIES_CHOICE_SIZE_MAX];

    if (stored->result != QUO_STATE_DONE) {
        end_work(work, NULL);
        return;
    }
    keep_newer_choice(work->http, stored);
    if (work->sets_declined)
        choice.is_declined = work->is_declined;
    if (work->given != 0)
        quo_copies_note_given(&choice, newest_map(work->http), work->given);
    if (choice.is_declined == before.is_declined &&
        memcmp(choice.given, before.given, sizeof choice.given) == 0)
        end_work(work, &choice);
    else
        state->ops->cas(state, QUO_STATE_COPIES, stored->version,
                        quo_copies_encode_choice(&choice, bytes), on_choice_written, work);
}

static void read_choice(struct choice_work *work)
{
    struct quo_cluster_state *state = work->http->options.nodes_updates->state;

    if (++work->attempts <= ATTEMPTS_MAX)
        state->ops->get(state, QUO_STATE_COPIES, on_choice_read, work);
    else
        end_work(work, NULL);
}

static void on_state_created(void *context, enum quo_update_result result, uint32_t epoch)
{
    (void)result, (void)epoch;
    read_choice(context);
}

/* A cluster that was never changed has no state yet. A mere question does not create it. */
static void begin_work(struct choice_work *work)
{
    struct quo_updates *updates = work->http->options.nodes_updates;

    if (quo_updates_is_map_in_state_store(updates))
        read_choice(work);
    else if (work->sets_declined || work->given != 0)
        quo_update_begin(updates, quo_update_decide_no_change, on_state_created, work);
    else
        end_work(work, &(struct quo_copies_choice){0});
}

void quo_http_store_given_copies(struct quo_http *http, uint32_t id, quo_copies_done_fn *done,
                                 void *context)
{
    struct choice_work *work = malloc(sizeof *work);

    if (work == NULL) {
        done(context, false);
        return;
    }
    *work = (struct choice_work){.http = http, .given = id, .done = done, .context = context};
    begin_work(work);
}

/* Requests */

struct body_reader {
    struct quo_json_reader json;
    struct choice_work *work;
};

static bool take_body_part(struct quo_json_reader *json, enum quo_json_part part,
                           struct quo_slice text)
{
    struct choice_work *work = QUO_CONTAINER_OF(json, struct body_reader, json)->work;

    if (part == QUO_JSON_PART_NAME && quo_slice_equal(text, quo_slice_of("declined")))
        return true;
    if (part != QUO_JSON_PART_BOOLEAN || work->sets_declined)
        return QUO_JSON_FAIL(json, "%s", json->wanted);
    work->sets_declined = true;
    work->is_declined = text.data[0] == '1';
    return true;
}

static bool parse_body(struct quo_slice body, struct choice_work *work, struct quo_problem *problem)
{
    struct body_reader reader = {
        .json = {.what = "body",
                 .wanted = "{\"declined\": true} or {\"declined\": false} was expected",
                 .take = take_body_part,
                 .problem = problem},
        .work = work};

    return quo_json_body_read(body, &reader.json) &&
           (work->sets_declined || QUO_JSON_FAIL(&reader.json, "%s", reader.json.wanted));
}

static void begin_copies_request(struct quo_http_exchange *exchange)
{
    const struct quo_parsed *parsed = &exchange->http->parsed;
    struct choice_work wanted = {.http = exchange->http, .exchange = exchange};
    struct quo_problem problem;

    if (parsed->method == QUO_METHOD_POST &&
        !parse_body(parsed->request->body, &wanted, &problem)) {
        quo_http_refuse(exchange, &problem);
        return;
    }
    struct choice_work *work = malloc(sizeof *work);
    if (work == NULL) {
        quo_http_refuse_for_memory(exchange);
        return;
    }
    *work = wanted;
    exchange->holder = &work->exchange;
    quo_http_exchange_suspend(exchange);
    begin_work(work);
}

static bool parse_copies_request(struct quo_parsed *parsed, struct quo_problem *problem)
{
    struct quo_query_string query;

    return quo_query_parse(parsed->target.query, 0, &query, problem) &&
           (parsed->method != QUO_METHOD_POST ||
            quo_json_check_type_and_size(parsed->request, "a choice", BODY_BYTES_MAX, problem));
}

const struct quo_handler quo_copies_handler = {parse_copies_request, begin_copies_request};
