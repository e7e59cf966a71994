#include "proxy/http/common/problem.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "proxy/http/common/write_json.h"

static const struct quo_problem_info registry[QUO_PROBLEM_COUNT] = {
#define QUO_PROBLEM(name, slug, status, retry, title, meaning, advice)                             \
    [QUO_PROBLEM_##name] = {slug, status, retry, title, meaning, advice},
#include "proxy/http/common/problems.def"
#undef QUO_PROBLEM
};

const struct quo_problem_info *quo_problem_info(enum quo_problem_type type)
{
    QUO_REQUIRE(type > QUO_PROBLEM_NONE && type < QUO_PROBLEM_COUNT);
    return &registry[type];
}

enum quo_problem_type quo_problem_by_slug(struct quo_slice slug)
{
    for (int type = QUO_PROBLEM_NONE + 1; type < QUO_PROBLEM_COUNT; type++) {
        if (quo_slice_equals_string(slug, registry[type].slug))
            return (enum quo_problem_type)type;
    }
    return QUO_PROBLEM_NONE;
}

void quo_problem_set(struct quo_problem *problem, enum quo_problem_type type, const char *format,
                     ...)
{
    va_list args;

    problem->type = type;
    problem->outcome = type == QUO_PROBLEM_OUTCOME_UNKNOWN ? QUO_UNKNOWN : QUO_NOT_APPLIED;
    problem->earlier = QUO_UNKNOWN;
    problem->need = problem->got = QUO_PROBLEM_UNSAID;
    problem->limit = problem->actual = QUO_PROBLEM_UNSAID;
    problem->has_value = problem->value_is_text = false;
    problem->title = problem->advice = NULL;
    problem->challenge = NULL;
    problem->retry_after_s = problem->allowed = 0;
    problem->operation = quo_slice(NULL, 0);
    va_start(args, format);
    vsnprintf(problem->detail, sizeof problem->detail, format, args);
    va_end(args);
}

void quo_problem_quota(struct quo_problem *problem, const struct quo_namespace *ns, uint64_t bytes)
{
    (void)QUO_FAIL_FOR_SIZE(problem, bytes, ns->bytes_max, QUO_PROBLEM_QUOTA_EXCEEDED,
                            "Namespace %s holds %" PRIu64 " bytes, and its bytes_max is %" PRIu64
                            ".",
                            ns->name, bytes, ns->bytes_max);
}

const char *quo_problem_quote(struct quo_slice bytes, char out[QUO_PROBLEM_QUOTE_MAX])
{
    static const char hex[] = "0123456789abcdef";
    size_t at = 0;

    out[at++] = '"';
    for (size_t i = 0; i < bytes.len; i++) {
        uint8_t c = bytes.data[i];

        if (at > 64) {
            memcpy(out + at, "...", 3);
            at += 3;
            break;
        }
        if (c >= 0x20 && c <= 0x7e && c != '"' && c != '\\') {
            out[at++] = (char)c;
        } else {
            out[at++] = '\\';
            out[at++] = 'x';
            out[at++] = hex[c >> 4];
            out[at++] = hex[c & 15];
        }
    }
    out[at++] = '"';
    out[at] = 0;
    return out;
}

static void put_if_said(struct quo_json_writer *w, const char *name, int64_t number)
{
    if (number != QUO_PROBLEM_UNSAID)
        quo_json_int64(w, name, number);
}

size_t quo_problem_render(const struct quo_problem *problem, const char *request_id, uint32_t line,
                          char out[QUO_PROBLEM_DOCUMENT_MAX])
{
    const struct quo_problem_info *info = quo_problem_info(problem->type);
    struct quo_json_writer writer, *w = &writer;

    quo_json_begin_in_buffer(w, out, QUO_PROBLEM_DOCUMENT_MAX);
    quo_json_printf(w, "type", "/problems/%s", info->slug);
    quo_json_string(w, "title", problem->title != NULL ? problem->title : info->title);
    quo_json_int64(w, "status", info->status);
    quo_json_string(w, "detail", problem->detail);
    if (line > 0)
        quo_json_int64(w, "line", line);
    quo_json_string(w, "outcome", quo_effectuality_name(problem->outcome));
    if (problem->type == QUO_PROBLEM_IDEMPOTENCY_KEY_REUSED)
        quo_json_string(w, "earlier_outcome", quo_effectuality_name(problem->earlier));
    put_if_said(w, "need", problem->need);
    put_if_said(w, "got", problem->got);
    put_if_said(w, "limit", problem->limit);
    put_if_said(w, "actual", problem->actual);
    quo_json_string(w, "do", problem->advice != NULL ? problem->advice : info->advice);
    quo_json_string(w, "request_id", request_id);
    if (problem->has_value && problem->value_is_text)
        quo_json_printf(w, "value", "%" PRId64, problem->value);
    else if (problem->has_value)
        quo_json_int64(w, "value", problem->value);
    if (problem->operation.len > 0)
        quo_json_utf8_string(w, "operation", problem->operation);
    return quo_json_finish_document(w, "\n");
}

size_t quo_problem_page(enum quo_problem_type type, char *out, size_t size)
{
    const struct quo_problem_info *info = quo_problem_info(type);
    int len = snprintf(out, size, "%s (HTTP %u)\n\n%s\n\nMeaning: %s\nWhat to do: %s\n", info->slug,
                       info->status, info->title, info->meaning, info->advice);

    QUO_INVARIANT(len > 0 && (size_t)len < size);
    return (size_t)len;
}

const char *quo_effectuality_name(enum quo_effectuality outcome)
{
    switch (outcome) {
    case QUO_NOT_APPLIED:
        return "not-applied";
    case QUO_APPLIED:
        return "applied";
    case QUO_UNKNOWN:
        break;
    }
    return "unknown";
}

const char *quo_http_reason(int status)
{
    static const struct {
        int status;
        const char *reason;
    } reasons[] = {
        {200, "OK"},
        {201, "Created"},
        {204, "No Content"},
        {304, "Not Modified"},
        {400, "Bad Request"},
        {401, "Unauthorized"},
        {403, "Forbidden"},
        {404, "Not Found"},
        {405, "Method Not Allowed"},
        {409, "Conflict"},
        {410, "Gone"},
        {412, "Precondition Failed"},
        {413, "Content Too Large"},
        {414, "URI Too Long"},
        {415, "Unsupported Media Type"},
        {417, "Expectation Failed"},
        {422, "Unprocessable Content"},
        {428, "Precondition Required"},
        {429, "Too Many Requests"},
        {431, "Request Header Fields Too Large"},
        {500, "Internal Server Error"},
        {503, "Service Unavailable"},
        {504, "Gateway Timeout"},
        {507, "Insufficient Storage"},
    };

    for (size_t i = 0; i < QUO_COUNT(reasons); i++) {
        if (reasons[i].status == status)
            return reasons[i].reason;
    }
    return "Status";
}
