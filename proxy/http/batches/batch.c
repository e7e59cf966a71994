#include <stdlib.h>

#include "proxy/http/batches/batches.h"
#include "proxy/http/server/exchange.h"

/* No further line begins while this many bytes of answers wait for the client. */
#define HELD_HIGH (256u * 1024)
/* The size assumed for the first answers, so that only a few begin until real sizes are known. */
#define FIRST_EXPECTED (HELD_HIGH / 4)
/* A refused line does not wait in admission control. So after this many in one turn of the loop,
 * the batches that cause them let other work go first. */
#define REFUSED_PER_TURN 64u

enum line_state { LINE_FREE = 0, LINE_RUNNING, LINE_DONE };

struct quo_batch_slot {
    struct quo_http_batch *batch;
    enum line_state state;
    struct quo_batch_order order;
    bool is_followed;                   /* It may be the `earlier_line` of another one. */
    struct quo_http_exchange *exchange; /* Set while it is RUNNING. */
    struct quo_text text;               /* Its answer, once it is DONE. */
};

/* A batch lives as long as its request. Line i is in slot i % QUO_HTTP_BATCH_WINDOW until its
 * answer is in `out`. */
struct quo_http_batch {
    struct quo_http_exchange *exchange;
    struct quo_slice rest;    /* The lines of the body that have not begun. */
    struct quo_period period; /* It holds for every line that writes. */
    uint32_t begun, told;     /* The lines begun, and those whose answer went to `out`. */
    uint32_t running;
    const struct quo_batch_slot *awaited; /* The next line waits for this one, which has its key. */
    struct quo_batch_slot lines[QUO_HTTP_BATCH_WINDOW];
    struct quo_batch_sum sum;
    struct quo_text out;
    struct quo_text sending; /* The library uses it while `is_sending`. */
    bool is_sending;
    uint64_t held;     /* The bytes of answers that the client has not taken. */
    uint64_t expected; /* The size of the next answer, estimated from earlier ones. */
    bool was_refused;  /* The last line was answered without being begun. */
    bool is_complete;  /* The summary line has been written. */
    char body[];       /* A copy, because the connection's buffer moves as it reads on. */
};

static void unlink_line(struct quo_http_batch *batch, const struct quo_http_exchange *ended)
{
    for (size_t i = 0; i < QUO_HTTP_BATCH_WINDOW; i++) {
        struct quo_http_exchange *other = batch->lines[i].exchange;

        if (other != NULL && other->earlier_line == ended)
            other->earlier_line = ended->earlier_line;
    }
}

/* A line has its answer, in http->answer. */
static void on_line_answered(struct quo_http_exchange *exchange)
{
    struct quo_batch_slot *line = exchange->line;
    struct quo_http_batch *batch = line->batch;
    struct quo_http *http = batch->exchange->http;
    bool is_write = quo_method_is_write(exchange->operation.method);

    quo_batch_write_line_answer_json(&http->answer, is_write, &line->text, &batch->sum);
    line->state = LINE_DONE;
    line->exchange = NULL;
    batch->held += line->text.size;
    batch->expected = QUO_MAX(batch->expected - batch->expected / 4, line->text.size);
    batch->running--;
    if (line->is_followed)
        unlink_line(batch, exchange);
    if (batch->awaited == line)
        batch->awaited = NULL;
    /* Continuing in the next turn sends answers together, and keeps new lines out of this callback.
     */
    quo_pieces_wake_producer(batch->exchange);
}

/* Returns the last running line with this key, or NULL. Any others are its peers. */
static struct quo_batch_slot *find_running_line(struct quo_http_batch *batch, uint64_t key_hash)
{
    for (uint32_t i = batch->begun; i > batch->told; i--) {
        struct quo_batch_slot *line = &batch->lines[(i - 1) % QUO_HTTP_BATCH_WINDOW];

        if (line->state == LINE_RUNNING && line->order.key_hash == key_hash)
            return line;
    }
    return NULL;
}

/* Returns false if the line has to wait for an earlier one. */
static bool begin_batch_line_request(struct quo_http_batch *batch, struct quo_slice text)
{
    struct quo_batch_slot *line = &batch->lines[batch->begun % QUO_HTTP_BATCH_WINDOW];
    struct quo_batch_line parsed;
    struct quo_problem problem;

    QUO_INVARIANT(line->state == LINE_FREE);
    const bool is_parsed = quo_batch_line_parse(text, &parsed, &problem);
    struct quo_batch_slot *earlier =
        is_parsed ? find_running_line(batch, parsed.order.key_hash) : NULL;
    if (earlier != NULL &&
        (parsed.order.peers == NULL || parsed.order.peers != earlier->order.peers)) {
        batch->awaited = earlier;
        quo_batch_line_free(&parsed);
        return false;
    }
    batch->begun++;
    quo_count(&batch->exchange->http->stats.lines, 1);
    *line = (struct quo_batch_slot){.batch = batch, .order = parsed.order};
    line->exchange = quo_pieces_new_batch_line_exchange(batch->exchange, line);
    if (earlier != NULL) {
        earlier->is_followed = true;
        line->exchange->earlier_line = earlier->exchange;
    }
    line->state = LINE_RUNNING;
    batch->running++;
    if (is_parsed &&
        (!parsed.is_check ||
         QUO_FAIL(&problem, QUO_PROBLEM_BAD_BODY,
                  "A check guards the other lines only in an atomic batch: add atomic=1."))) {
        parsed.request.period = batch->period;
        batch->exchange->http->ops->serve(line->exchange, &parsed.request);
    } else {
        line->exchange->operation.method = QUO_METHOD_POST; /* Only writes say "not applied". */
        quo_http_refuse(line->exchange, &problem);
    }
    quo_batch_line_free(&parsed);
    batch->was_refused = line->state == LINE_DONE;
    batch->exchange->http->lines_refused += batch->was_refused;
    return true;
}

/* Answers leave in the order of the lines. */
static void collect_answers_in_order(struct quo_http_batch *batch)
{
    for (; batch->told < batch->begun; batch->told++) {
        struct quo_batch_slot *line = &batch->lines[batch->told % QUO_HTTP_BATCH_WINDOW];

        if (line->state != LINE_DONE || batch->out.size >= HELD_HIGH)
            return;
        if (line->text.failed)
            batch->out.failed = true;
        else
            quo_text_append(&batch->out, line->text.data, line->text.size);
        quo_text_free(&line->text);
        line->state = LINE_FREE;
    }
}

/* Other requests on this connection count towards its limit, but one line may always run. Expected
 * answers count like those already held: many large ones at once would starve other clients. */
static bool may_begin_next_line(const struct quo_http_batch *batch)
{
    bool is_full = quo_http_is_at_operation_limit(batch->exchange);
    uint64_t coming = batch->running * batch->expected;

    return !batch->exchange->admission.has_queued_line && batch->awaited == NULL &&
           batch->begun - batch->told < QUO_HTTP_BATCH_WINDOW && batch->held < HELD_HIGH &&
           (batch->running == 0 || (!is_full && batch->held + coming < HELD_HIGH));
}

/* Requires that the client has taken `sending`. */
static void send_collected_answers(struct quo_http_batch *batch)
{
    struct quo_text sent = batch->sending;

    batch->sending = batch->out;
    batch->out = sent;
    batch->out.size = 0;
    batch->is_sending = true;
    quo_pieces_send_one_chunk(batch->exchange, quo_slice(batch->sending.data, batch->sending.size),
                              batch->is_complete);
}

static void run_lines_and_send_answers(struct quo_http_exchange *exchange, bool was_taken)
{
    struct quo_http_batch *batch = exchange->work;
    struct quo_slice text;

    if (was_taken) {
        batch->is_sending = false;
        batch->held -= QUO_MIN(batch->held, batch->sending.size);
    }
    collect_answers_in_order(batch);
    while (batch->rest.len > 0 && may_begin_next_line(batch)) {
        if (batch->was_refused && exchange->http->lines_refused >= REFUSED_PER_TURN) {
            quo_pieces_yield_to_event_loop(exchange);
            break;
        }
        struct quo_slice rest = batch->rest;
        if (!quo_batch_next_line(&rest, &text) || begin_batch_line_request(batch, text))
            batch->rest = rest;
        collect_answers_in_order(batch);
    }
    if (batch->rest.len == 0 && batch->told == batch->begun && !batch->is_complete) {
        quo_batch_write_summary_json(&batch->sum, &batch->out);
        batch->is_complete = true;
    }
    /* If a line were missing, the client would match all later answers to the wrong requests. */
    if (batch->out.failed)
        quo_pieces_abort_connection(batch->exchange);
    else if (!batch->is_sending && batch->out.size > 0)
        send_collected_answers(batch);
}

/* Frees the batch's buffers when its request is gone. Returns whether it was incomplete. */
static bool on_request_gone(struct quo_http_exchange *exchange)
{
    struct quo_http_batch *batch = exchange->work;
    bool is_open = !batch->is_complete;

    for (size_t i = 0; i < QUO_HTTP_BATCH_WINDOW; i++) {
        struct quo_batch_slot *line = &batch->lines[i];

        if (line->state == LINE_RUNNING) {
            line->exchange->request = NULL;
            line->exchange->line = NULL;
            line->exchange->earlier_line = NULL;
        }
        quo_text_free(&line->text);
    }
    quo_text_free(&batch->out);
    quo_text_free(&batch->sending);
    return is_open;
}

/* Parses the query parameters, which apply to the whole batch. */
static bool parse_batch_query(struct quo_parsed *ret, struct quo_problem *problem)
{
    const unsigned allowed =
        QUO_PARAMETER_BIT(ATOMIC) | QUO_PARAMETER_BIT(TIMEOUT) | QUO_PARAMETERS_OF_PERIOD;
    struct quo_query_string query;

    if (!quo_query_parse(ret->target.query, allowed, &query, problem))
        return QUO_FAIL(problem, QUO_PROBLEM_BAD_QUERY,
                        "A batch has the query parameters not-before, not-after, atomic and, with "
                        "atomic=1, timeout. Put any other parameters in its lines.");
    if (!quo_query_parse_bool(&query, QUO_PARAMETER_ATOMIC, &ret->is_atomic, problem))
        return false;
    if (ret->is_atomic && (query.given & QUO_PARAMETERS_OF_PERIOD) != 0)
        return QUO_FAIL(problem, QUO_PROBLEM_BAD_QUERY, QUO_ATOMIC_HAS_NO_PERIOD);
    if (ret->is_atomic || !quo_query_has(&query, QUO_PARAMETER_TIMEOUT))
        return quo_ask_parse_consistency_query(&query, &ret->ask, problem);
    return QUO_FAIL(problem, QUO_PROBLEM_BAD_QUERY,
                    "Only an atomic batch has a timeout; in other batches, put it in each line.");
}

static bool has_more_lines_than_window(struct quo_slice rest)
{
    struct quo_slice text;
    uint32_t count = 0;

    while (count <= QUO_HTTP_BATCH_WINDOW && quo_batch_next_line(&rest, &text))
        count++;
    return count > QUO_HTTP_BATCH_WINDOW;
}

static void begin_batch(struct quo_http_exchange *exchange)
{
    static const struct quo_pieces_ops ops = {run_lines_and_send_answers, on_line_answered,
                                              on_request_gone};
    const struct quo_parsed *parsed = &exchange->http->parsed;
    struct quo_problem problem;
    struct quo_slice lines;

    if (!quo_batch_body_check(parsed->request, parsed->is_atomic, &lines, &problem)) {
        quo_http_refuse(exchange, &problem);
        return;
    }
    if (parsed->is_atomic) {
        quo_atomic_serve_batch_request(exchange, lines);
        return;
    }
    struct quo_http_batch *batch = exchange->work = malloc(sizeof *batch + lines.len);
    if (batch == NULL) {
        quo_http_refuse_for_memory(exchange);
        return;
    }
    *batch = (struct quo_http_batch){.exchange = exchange,
                                     .rest = quo_slice(batch->body, lines.len),
                                     .period = parsed->ask.period,
                                     .expected = FIRST_EXPECTED};
    quo_slice_copy(batch->body, lines);
    exchange->admission.is_long_batch = has_more_lines_than_window(lines);
    quo_pieces_begin_streamed_answer(exchange, QUO_HTTP_BATCH_TYPE, &ops);
}

const struct quo_handler quo_batch_handler = {parse_batch_query, begin_batch};
