#include "proxy/http/cluster/tokens.h"

#include <stdlib.h>

#include "proxy/access/file/access_file.h"
#include "proxy/http/cluster/instances.h"
#include "proxy/http/server/traffic.h"
#include "proxy/service/nodes/survey.h"

#define ATTEMPTS_MAX 16u
#define REPORTS_MS 2000u

struct tokens_work {
    struct quo_http *http;
    struct quo_http_exchange *exchange; /* NULL once nobody waits. */
    enum quo_method method;
    struct quo_access *added;                 /* The body of a POST. */
    char revoked[QUO_ISSUED_HASH_DIGITS + 2]; /* The hash in a DELETE; a longer one stays wrong. */
    uint32_t attempts;
    bool is_unsure;   /* A write may have taken effect. */
    bool is_prepared; /* This request has tried to create the cluster's state. */
    char destroyed[QUO_NAME_MAX +
                   1]; /* A DELETE may name a proxy whose silent instances are gone. */
    struct quo_traffic_sum *reports; /* For a GET, and such a DELETE. */
    bool has_all_reports;
    struct quo_text instances; /* For a GET. */
};

static void read_stored_tokens(struct tokens_work *work);
static void forget_destroyed(struct tokens_work *work);

/* Answers with the problem, or else with http->text, and frees the work. */
static void end_tokens_request(struct tokens_work *work, const struct quo_problem *problem)
{
    struct quo_http_exchange *exchange = work->exchange;
    struct quo_http *http = work->http;

    quo_access_free(work->added);
    free(work->reports);
    quo_text_free(&work->instances);
    free(work);
    if (exchange == NULL || !quo_http_exchange_resume(exchange, NULL))
        quo_text_free(&http->text);
    else if (problem != NULL)
        quo_http_refuse(exchange, problem);
    else
        quo_http_reply_text(exchange, 200, "application/json");
}

/* After a write with an unknown outcome, no refusal may claim that nothing has happened. */
static void refuse_tokens_request(struct tokens_work *work, struct quo_problem *problem)
{
    if (work->is_unsure) {
        quo_problem_set(problem, QUO_PROBLEM_OUTCOME_UNKNOWN,
                        "The change of the tokens may have taken effect, or may yet.");
        problem->advice = "Repeat the request; that is harmless.";
    }
    end_tokens_request(work, problem);
}

static void refuse_as_unavailable(struct tokens_work *work)
{
    struct quo_problem problem;

    quo_problem_set(&problem, QUO_PROBLEM_QUORUM_UNAVAILABLE,
                    "The list of tokens, which the nodes keep, cannot be read or changed now.");
    problem.advice = "Try again. quorate status says whether nodes are missing.";
    refuse_tokens_request(work, &problem);
}

static void answer_tokens_changed(struct tokens_work *work)
{
    quo_text_add(&work->http->text, "{\"tokens\":%u}\n",
                 work->added != NULL ? work->added->token_count : 1);
    end_tokens_request(work, NULL);
}

static void on_instances_written(void *context, const struct quo_state_answer *answer)
{
    struct tokens_work *work = context;

    if (answer->result == QUO_STATE_DONE)
        answer_tokens_changed(work);
    else if (++work->attempts >= ATTEMPTS_MAX)
        refuse_as_unavailable(work);
    else
        forget_destroyed(work);
}

static void remove_destroyed_instances(void *context, const struct quo_state_answer *stored)
{
    struct tokens_work *work = context;
    struct quo_cluster_state *state = work->http->options.nodes_updates->state;
    struct quo_text rest = {};

    if (stored->result == QUO_STATE_DONE)
        quo_instances_remove_silent(stored->bytes, quo_slice_of(work->destroyed), work->reports,
                                    &rest);
    if (stored->result != QUO_STATE_DONE || rest.failed)
        refuse_as_unavailable(work);
    else if (rest.size == stored->bytes.len)
        answer_tokens_changed(work);
    else
        state->ops->cas(state, QUO_STATE_INSTANCES, stored->version,
                        quo_slice(rest.data, rest.size), on_instances_written, work);
    quo_text_free(&rest);
}

/* This follows the change of the list, so that a refused request changes nothing. */
static void forget_destroyed(struct tokens_work *work)
{
    work->is_unsure = true;
    if (work->destroyed[0] == '\0')
        answer_tokens_changed(work);
    else
        quo_tokens_read_stored(work->http, QUO_STATE_INSTANCES, remove_destroyed_instances, work);
}

static void on_tokens_written(void *context, const struct quo_state_answer *answer)
{
    struct tokens_work *work = context;

    work->is_unsure |= answer->result == QUO_STATE_UNKNOWN;
    if (answer->result == QUO_STATE_DONE)
        forget_destroyed(work);
    else if (answer->result == QUO_STATE_AWAY || ++work->attempts == ATTEMPTS_MAX)
        refuse_as_unavailable(work);
    else
        read_stored_tokens(work);
}

static void on_state_created(void *context, enum quo_update_result result, uint32_t epoch)
{
    (void)result, (void)epoch;
    read_stored_tokens(context);
}

static void store_tokens(struct tokens_work *work, const struct quo_state_answer *stored,
                         struct quo_slice text)
{
    struct quo_updates *updates = work->http->options.nodes_updates;

    if (quo_slice_equal(text, stored->bytes)) {
        forget_destroyed(work);
    } else if (quo_updates_is_map_in_state_store(updates)) {
        updates->state->ops->cas(updates->state, QUO_STATE_TOKENS, stored->version, text,
                                 on_tokens_written, work);
    } else if (!work->is_prepared) {
        work->is_prepared = true;
        quo_update_begin(updates, quo_update_decide_no_change, on_state_created, work);
    } else {
        refuse_as_unavailable(work);
    }
}

/* The sender is judged by the list that is being changed, which can be newer than this proxy's.
 * Otherwise a token that has just been revoked could still add its successor. */
static bool decide_tokens_change(struct tokens_work *work, struct quo_tokens_change *change,
                                 struct quo_problem *problem)
{
    const struct quo_caller *caller = &work->exchange->caller;
    const struct quo_issued_token *own =
        caller->has_token ? quo_issued_find(change->issued, caller->sha256) : NULL;

    change->who = quo_access_identify_again(work->exchange);
    if (change->who == NULL || !quo_identity_has_right(change->who, QUO_RIGHT_GRANT) ||
        (own != NULL && own->is_revoked)) {
        quo_problem_set(problem, QUO_PROBLEM_UNAUTHENTICATED,
                        "The sender has just lost its rights.");
        problem->challenge = "Bearer realm=\"quorate\", error=\"invalid_token\"";
        return false;
    }
    return work->added != NULL ? quo_tokens_add(change, work->added, problem)
                               : quo_tokens_revoke(change, quo_slice_of(work->revoked), problem);
}

static void change_tokens(struct tokens_work *work, const struct quo_state_answer *stored,
                          const struct quo_issued *issued)
{
    struct quo_tokens_change change = {.file = work->http->access, .issued = issued};
    struct quo_problem problem;
    const bool is_allowed = decide_tokens_change(work, &change, &problem);
    const struct quo_slice lines = quo_slice(change.lines.data, change.lines.size);
    uint8_t *merged = malloc(issued->text.len + lines.len + 1);

    if (!is_allowed)
        refuse_tokens_request(work, &problem);
    else if (merged == NULL || change.lines.failed)
        refuse_as_unavailable(work);
    else
        store_tokens(work, stored, quo_issued_merge(issued->text, lines, merged));
    free(merged);
    quo_text_free(&change.lines);
}

static void on_tokens_read(void *context, const struct quo_state_answer *stored)
{
    struct tokens_work *work = context;
    struct quo_http *http = work->http;
    struct quo_issued *issued = NULL;

    if (stored->result == QUO_STATE_DONE && work->exchange != NULL)
        issued = quo_issued_parse_union(stored->bytes, http->access->issued->text);
    if (issued == NULL) {
        refuse_as_unavailable(work);
    } else if (quo_method_is_write(work->method)) {
        change_tokens(work, stored, issued);
    } else {
        quo_tokens_render(issued, quo_slice(work->instances.data, work->instances.size),
                          &(*http->options.snapshot)->map, work->reports, work->has_all_reports,
                          &http->text);
        end_tokens_request(work, NULL);
    }
    quo_issued_free(issued);
}

void quo_tokens_read_stored(struct quo_http *http, enum quo_state_key key, quo_state_fn *done,
                            void *context)
{
    struct quo_updates *updates = http->options.nodes_updates;

    if (quo_updates_is_map_in_state_store(updates))
        updates->state->ops->get(updates->state, key, done, context);
    else
        done(context, &(struct quo_state_answer){.result = quo_http_is_map_confirmed(http)
                                                               ? QUO_STATE_DONE
                                                               : QUO_STATE_AWAY});
}

static void read_stored_tokens(struct tokens_work *work)
{
    quo_tokens_read_stored(work->http, QUO_STATE_TOKENS, on_tokens_read, work);
}

/* Requires that the exchange waits. Returns NULL, and has refused it, when out of memory. */
static struct tokens_work *new_tokens_work(struct quo_http_exchange *exchange)
{
    struct tokens_work *work = malloc(sizeof *work);

    if (work == NULL) {
        quo_http_track_work_or_refuse(exchange, QUO_NO_MEMORY, &(struct quo_begun){0});
        return NULL;
    }
    *work = (struct tokens_work){
        .http = exchange->http, .exchange = exchange, .method = exchange->operation.method};
    exchange->holder = &work->exchange;
    return work;
}

static void on_instances_read(void *context, const struct quo_state_answer *stored)
{
    struct tokens_work *work = context;

    if (stored->bytes.len > 0)
        quo_text_append(&work->instances, stored->bytes.data, stored->bytes.len);
    if (stored->result == QUO_STATE_DONE && !work->instances.failed)
        read_stored_tokens(work);
    else
        refuse_as_unavailable(work);
}

static void on_proxy_reports(void *context, const struct quo_survey_answer *answers, uint32_t count)
{
    struct tokens_work *work = context;

    work->has_all_reports = count > 0;
    for (uint32_t i = 0; i < count; i++)
        work->has_all_reports &= answers[i].is_there;
    work->reports = quo_http_traffic_sum_reports(work->http, answers, count);
    /* Without all reports, an instance that runs could be taken for a destroyed one. */
    if (work->reports == NULL || (work->method == QUO_METHOD_DELETE && !work->has_all_reports))
        refuse_as_unavailable(work);
    else if (work->method == QUO_METHOD_DELETE)
        read_stored_tokens(work);
    else
        quo_tokens_read_stored(work->http, QUO_STATE_INSTANCES, on_instances_read, work);
}

static void ask_for_reports(struct tokens_work *work)
{
    quo_ticket ticket;

    if (quo_http_traffic_ask_for_reports(work->http, REPORTS_MS, on_proxy_reports, work, &ticket) !=
        QUO_OK)
        refuse_as_unavailable(work);
}

/* Copies the parameter destroyed, if there is one. `out` is zeroed. */
static bool parse_tokens_query(const struct quo_parsed *parsed, char out[QUO_NAME_MAX + 1],
                               struct quo_problem *problem)
{
    const uint64_t allowed = parsed->route == QUO_ROUTE_TOKEN ? QUO_PARAMETER_BIT(DESTROYED) : 0;
    struct quo_query_string query;
    struct quo_slice name;

    return quo_query_parse(parsed->target.query, allowed, &query, problem) &&
           (!quo_query_has(&query, QUO_PARAMETER_DESTROYED) ||
            quo_query_decode_value(&query, QUO_PARAMETER_DESTROYED, (uint8_t *)out, QUO_NAME_MAX,
                                   &name, problem));
}

static bool parse_added_tokens(struct quo_slice body, struct quo_access **ret,
                               struct quo_problem *problem)
{
    char *text = calloc(1, body.len + 1), why[384];

    const enum quo_status status =
        text == NULL ? QUO_NO_MEMORY
                     : quo_access_parse("", quo_slice_copy(text, body), ret, why, sizeof why);
    free(text);
    if (status != QUO_INVALID)
        return status == QUO_OK ||
               QUO_FAIL(problem, QUO_PROBLEM_OVERLOADED, "The proxy is out of memory.");
    /* The message can quote any bytes, and a problem has to be valid UTF-8. */
    for (char *c = why; *c != '\0'; c++)
        *c = (char)(*c >= ' ' && *c <= '~' ? *c : '?');
    quo_problem_set(problem, QUO_PROBLEM_BAD_BODY, "In line %s.", why + strlen(":"));
    problem->title = "The names, tokens or rights are not valid";
    problem->advice = "Correct what the detail names; deploy/docs/access.md explains the rights.";
    return false;
}

static void begin_tokens_request(struct quo_http_exchange *exchange)
{
    const struct quo_parsed *parsed = &exchange->http->parsed;
    struct quo_problem problem;

    if (exchange->http->access == NULL) {
        quo_problem_set(&problem, QUO_PROBLEM_ACCESS_OFF, "Tokens need the setting access.");
        quo_http_refuse(exchange, &problem);
        return;
    }
    quo_http_exchange_suspend(exchange);
    struct tokens_work *work = new_tokens_work(exchange);
    if (work == NULL)
        return;
    if (parsed->route == QUO_ROUTE_TOKEN) {
        const struct quo_slice hash = parsed->target.captures[0];

        quo_slice_copy(work->revoked,
                       quo_slice(hash.data, QUO_MIN(hash.len, sizeof work->revoked - 1)));
        QUO_INVARIANT(parse_tokens_query(parsed, work->destroyed, &problem));
    } else if (quo_method_is_write(parsed->method) &&
               !parse_added_tokens(parsed->request->body, &work->added, &problem)) {
        end_tokens_request(work, &problem);
        return;
    }
    if (!quo_method_is_write(parsed->method) || work->destroyed[0] != '\0')
        ask_for_reports(work);
    else
        read_stored_tokens(work);
}

/* The body is parsed only once the sender's right has been checked. */
static bool parse_tokens_request(struct quo_parsed *parsed, struct quo_problem *problem)
{
    char destroyed[QUO_NAME_MAX + 1] = {};

    if (parsed->request->body.len <= QUO_ACCESS_FILE_MAX)
        return parse_tokens_query(parsed, destroyed, problem);
    quo_problem_too_large(problem, parsed->request->body.len, QUO_ACCESS_FILE_MAX);
    return false;
}

const struct quo_handler quo_tokens_handler = {parse_tokens_request, begin_tokens_request};
