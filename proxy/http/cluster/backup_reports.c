/* This file serves POST /v1/cluster/backups, which merges a report into the cluster's state. */
#include <stdlib.h>

#include "proxy/http/common/read_json.h"
#include "proxy/http/server/exchange.h"

#define REPORT_ATTEMPTS_MAX 16u
#define REPORT_BYTES_MAX 8192u

struct report_reader {
    struct quo_json_reader json;
    struct quo_backup_report *report;
    char member[QUO_PROBLEM_QUOTE_MAX]; /* The name of the current member, in quotation marks. */
};

struct report_work {
    struct quo_http *http;
    struct quo_http_exchange *exchange; /* NULL once nobody waits. */
    struct quo_backup_report report;
    uint32_t attempts;
    bool is_unsure; /* A write may have taken effect. */
};

static bool take_report_seconds(struct report_reader *reader, enum quo_json_part part,
                                struct quo_slice text, int64_t *ret)
{
    uint64_t number;

    if (part != QUO_JSON_PART_NUMBER || !quo_query_parse_number(text, &number) ||
        number > UINT32_MAX)
        return QUO_JSON_FAIL(&reader->json, "%s must be a whole number from 0 to %u",
                             reader->member, UINT32_MAX);
    *ret = (int64_t)number;
    return true;
}

/* The text ends up in operators' terminals. */
static bool take_report_text(struct report_reader *reader, enum quo_json_part part,
                             struct quo_slice text, char *out, uint32_t max)
{
    bool is_valid = part == QUO_JSON_PART_TEXT && text.len > 0 && text.len <= max;

    for (size_t i = 0; is_valid && i < text.len; i++)
        is_valid = text.data[i] >= ' ' && text.data[i] <= '~';
    if (!is_valid)
        return QUO_JSON_FAIL(&reader->json, "%s must have 1 to %u printable ASCII characters",
                             reader->member, max);
    out[quo_slice_copy(out, text).len] = '\0';
    return true;
}

static bool take_report_part(struct quo_json_reader *json, enum quo_json_part part,
                             struct quo_slice text)
{
    struct report_reader *reader = QUO_CONTAINER_OF(json, struct report_reader, json);
    struct quo_backup_report *report = reader->report;

    if (part == QUO_JSON_PART_NAME) {
        quo_problem_quote(text, reader->member);
        return true;
    }
    if (strcmp(reader->member, "\"machine\"") == 0)
        return take_report_text(reader, part, text, report->machine, QUO_BACKUP_MACHINE_MAX);
    if (strcmp(reader->member, "\"failure\"") == 0)
        return take_report_text(reader, part, text, report->failure, QUO_BACKUP_FAILURE_MAX);
    if (strcmp(reader->member, "\"max_age_seconds\"") == 0)
        return take_report_seconds(reader, part, text, &report->max_age_s);
    if (strcmp(reader->member, "\"age_seconds\"") == 0)
        return take_report_seconds(reader, part, text, &report->age_s[QUO_BACKUP_LOCAL]);
    if (strcmp(reader->member, "\"destination_age_seconds\"") == 0)
        return take_report_seconds(reader, part, text, &report->age_s[QUO_BACKUP_DESTINATION]);
    if (strcmp(reader->member, "\"has_destination\"") != 0)
        return QUO_JSON_FAIL(json, "a report has no member %s", reader->member);
    if (part != QUO_JSON_PART_BOOLEAN)
        return QUO_JSON_FAIL(json, "%s must be true or false", reader->member);
    report->has_destination = text.data[0] == '1';
    return true;
}

static bool parse_report(struct quo_slice body, struct quo_backup_report *report,
                         struct quo_problem *problem)
{
    struct report_reader reader = {
        .json = {.what = "body",
                 .wanted = "an object like {\"machine\": \"node-1\"} was expected",
                 .take = take_report_part,
                 .problem = problem},
        .report = report};

    *report = (struct quo_backup_report){.max_age_s = -1, .has_destination = -1, .age_s = {-1, -1}};
    return quo_json_body_read(body, &reader.json) &&
           (report->machine[0] != '\0' || QUO_JSON_FAIL(&reader.json, "%s", reader.json.wanted));
}

static void end_report_request(struct report_work *work, bool is_stored)
{
    struct quo_http_exchange *exchange = work->exchange;
    const bool is_unsure = work->is_unsure;
    struct quo_problem problem;

    free(work);
    if (exchange == NULL || !quo_http_exchange_resume(exchange, NULL))
        return;
    if (is_stored) {
        quo_text_add(&exchange->http->text, "{\"stored\":true}\n");
        quo_http_reply_text(exchange, 200, "application/json");
        return;
    }
    quo_problem_set(&problem,
                    is_unsure ? QUO_PROBLEM_OUTCOME_UNKNOWN : QUO_PROBLEM_QUORUM_UNAVAILABLE,
                    "The nodes have not confirmed the report.");
    problem.advice = "Send it again. quorate status says whether nodes are missing.";
    quo_http_refuse(exchange, &problem);
}

static void attempt_report(struct report_work *work);

static void on_backups_written(void *context, const struct quo_state_answer *answer)
{
    struct report_work *work = context;

    work->is_unsure |= answer->result == QUO_STATE_UNKNOWN;
    if (answer->result == QUO_STATE_CHANGED || answer->result == QUO_STATE_UNKNOWN)
        attempt_report(work);
    else
        end_report_request(work, answer->result == QUO_STATE_DONE);
}

static void on_backups_read(void *context, const struct quo_state_answer *stored)
{
    struct report_work *work = context;
    struct quo_cluster_state *state = work->http->options.nodes_updates->state;
    struct quo_backups backups = quo_backups_decode(stored->bytes);
    uint8_t bytes[QUO_BACKUPS_SIZE];

    if (stored->result != QUO_STATE_DONE) {
        end_report_request(work, false);
        return;
    }
    quo_backups_merge_report(&backups, &work->report, quo_wall_ms(work->http->env) / 1000);
    quo_backups_encode(&backups, bytes);
    state->ops->cas(state, QUO_STATE_BACKUPS, stored->version, quo_slice(bytes, sizeof bytes),
                    on_backups_written, work);
}

static void on_state_created_for_report(void *context, enum quo_update_result result,
                                        uint32_t epoch)
{
    (void)result, (void)epoch;
    attempt_report(context);
}

static void attempt_report(struct report_work *work)
{
    struct quo_updates *updates = work->http->options.nodes_updates;

    if (++work->attempts == 1 && !quo_updates_is_map_in_state_store(updates))
        quo_update_begin(updates, quo_update_decide_no_change, on_state_created_for_report, work);
    else if (work->attempts <= REPORT_ATTEMPTS_MAX && work->exchange != NULL)
        updates->state->ops->get(updates->state, QUO_STATE_BACKUPS, on_backups_read, work);
    else
        end_report_request(work, false);
}

static void begin_report_request(struct quo_http_exchange *exchange)
{
    struct quo_backup_report report;
    struct quo_problem problem;

    if (!parse_report(exchange->http->parsed.request->body, &report, &problem)) {
        quo_http_refuse(exchange, &problem);
        return;
    }
    struct report_work *work = malloc(sizeof *work);
    if (work == NULL) {
        quo_http_refuse_for_memory(exchange);
        return;
    }
    *work = (struct report_work){.http = exchange->http, .exchange = exchange, .report = report};
    quo_http_exchange_suspend(exchange);
    exchange->holder = &work->exchange;
    attempt_report(work);
}

static bool parse_report_request(struct quo_parsed *parsed, struct quo_problem *problem)
{
    struct quo_query_string query;

    return quo_query_parse(parsed->target.query, 0, &query, problem) &&
           quo_json_check_type_and_size(parsed->request, "a report", REPORT_BYTES_MAX, problem);
}

const struct quo_handler quo_backups_handler = {parse_report_request, begin_report_request};
