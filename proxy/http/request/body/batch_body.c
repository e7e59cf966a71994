#include "proxy/http/request/body/batch_body.h"

#include "proxy/http/request/body/json_type.h"
#include "proxy/text/json/text.h"

static bool is_blank(uint8_t c)
{
    return c == ' ' || c == '\t' || c == '\r';
}

static struct quo_slice trim(struct quo_slice line)
{
    while (line.len > 0 && is_blank(line.data[line.len - 1]))
        line.len--;
    while (line.len > 0 && is_blank(line.data[0]))
        line = quo_slice(line.data + 1, line.len - 1);
    return line;
}

bool quo_batch_take_line(struct quo_slice *rest, struct quo_slice *ret)
{
    while (rest->len > 0) {
        const uint8_t *end = memchr(rest->data, '\n', rest->len);
        size_t len = end != NULL ? (size_t)(end - rest->data) : rest->len;
        size_t taken = len + (end != NULL);

        *ret = trim(quo_slice(rest->data, len));
        *rest = quo_slice(rest->data + taken, rest->len - taken);
        if (ret->len > 0)
            return true;
    }
    return false;
}

static bool is_for_lines(const struct quo_http_request *request, bool is_atomic,
                         struct quo_problem *problem)
{
    static const char *const others[] = {"idempotency-key", "consistency", "if-match",
                                         "if-none-match", "session-token"};

    if (!quo_json_type_check(request, "a batch", problem))
        return false;
    for (size_t i = is_atomic; i < QUO_COUNT(others); i++) {
        if (quo_request_header(request, others[i]) == NULL)
            continue;
        quo_problem_set(problem, QUO_PROBLEM_BAD_HEADER,
                        "%s is for single requests; say it in the lines of the batch.", others[i]);
        return false;
    }
    return true;
}

static bool is_short(struct quo_slice body, struct quo_problem *problem)
{
    struct quo_slice rest = body, line;
    size_t lines = 0;

    if (body.len > QUO_HTTP_BATCH_BODY_MAX) {
        quo_problem_set(problem, QUO_PROBLEM_VALUE_TOO_LARGE,
                        "The body has %zu bytes; a batch may have %u.", body.len,
                        QUO_HTTP_BATCH_BODY_MAX);
        problem->limit = QUO_HTTP_BATCH_BODY_MAX;
        problem->actual = (int64_t)body.len;
        return false;
    }
    while (quo_batch_take_line(&rest, &line))
        lines++;
    if (lines <= QUO_HTTP_BATCH_LINES_MAX)
        return true;
    quo_problem_set(problem, QUO_PROBLEM_VALUE_TOO_LARGE,
                    "The body has %zu lines; a batch may have %u.", lines,
                    QUO_HTTP_BATCH_LINES_MAX);
    return false;
}

bool quo_batch_body_check(const struct quo_http_request *request, bool is_atomic,
                          struct quo_slice *ret_lines, struct quo_problem *problem)
{
    const struct quo_slice lines = quo_json_text(request->body);

    if (!is_for_lines(request, is_atomic, problem) || !is_short(request->body, problem))
        return false;
    /* No line of it could be read. */
    if (quo_json_is_utf16(lines)) {
        quo_problem_set(problem, QUO_PROBLEM_BAD_BODY,
                        "The body is UTF-16; a batch is sent as UTF-8.");
        return false;
    }
    *ret_lines = lines;
    return true;
}
