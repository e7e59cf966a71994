#include "proxy/http/sessions/merge.h"

#include "proxy/http/common/read_json.h"
#include "proxy/http/server/exchange.h"

/* The state for merging the tokens of a body. */
struct merger {
    const struct quo_token_secret *secret;
    struct quo_token *token;
    bool has_any;
};

static bool merge_one_token(void *context, struct quo_slice text, struct quo_problem *problem)
{
    struct merger *merger = context;

    merger->has_any = true;
    return quo_session_merge_token(text, merger->secret, merger->token, problem);
}

bool quo_session_merge_request_tokens(const struct quo_http_request *request,
                                      const struct quo_token_secret *secret, struct quo_token *ret,
                                      struct quo_problem *problem)
{
    struct merger merger = {.secret = secret, .token = ret};
    bool has_header;

    if (!quo_session_parse(request, secret, &has_header, ret, problem))
        return false;
    if (request->body.len > 0 &&
        (!quo_json_check_type_and_size(request, ":merge", QUO_SESSION_BODY_MAX, problem) ||
         !quo_string_list_parse(request->body, "tokens", merge_one_token, &merger, problem)))
        return false;
    if (has_header || merger.has_any)
        return true;
    return QUO_FAIL(problem, QUO_PROBLEM_BAD_BODY,
                    "There is no token: send each one in a header Session-Token, or all as "
                    "{\"tokens\": [...]}.");
}

static void merge_sessions(struct quo_http_exchange *exchange)
{
    struct quo_http *http = exchange->http;
    struct quo_problem problem;
    struct quo_token token;

    if (!quo_session_merge_request_tokens(http->parsed.request, http->options.secret, &token,
                                          &problem)) {
        quo_http_refuse(exchange, &problem);
        return;
    }
    quo_answer_for_session_merge(&token, http->options.secret, quo_http_get_answer_facts(exchange),
                                 &http->answer);
    quo_http_reply(exchange, 0);
}

const struct quo_handler quo_session_handler = {NULL, merge_sessions};
