#include "proxy/http/common/session.h"

#define HEADER "session-token"

bool quo_session_merge_token(struct quo_slice text, const struct quo_token_secret *secret,
                             struct quo_token *token, struct quo_problem *problem)
{
    struct quo_token one;

    switch (quo_token_decode(text, secret, &one)) {
    case QUO_OK:
        quo_token_merge(token, &one);
        return true;
    case QUO_NO_MEMORY:
        return QUO_FAIL_FOR_MEMORY(problem);
    case QUO_WRONG_CLUSTER:
        return QUO_FAIL(problem, QUO_PROBLEM_BAD_SESSION_TOKEN,
                        "The session token %s belongs to another cluster.", QUO_QUOTE(text));
    default:
        return QUO_FAIL(problem, QUO_PROBLEM_BAD_SESSION_TOKEN,
                        "%s is not a session token, or is damaged, or signed with another key.",
                        QUO_QUOTE(text));
    }
}

/* Merges the tokens of one header line. An intermediary may have joined several lines with commas
 * (RFC 9110 section 5.3). */
static bool merge_header_tokens(struct quo_slice line, const struct quo_token_secret *secret,
                                struct quo_token *token, struct quo_problem *problem)
{
    do {
        if (!quo_session_merge_token(quo_slice_trim(quo_slice_split_first(&line, ','), " \t"),
                                     secret, token, problem))
            return false;
    } while (line.data != NULL);
    return true;
}

bool quo_session_parse(const struct quo_http_request *request,
                       const struct quo_token_secret *secret, bool *ret_has, struct quo_token *ret,
                       struct quo_problem *problem)
{
    struct quo_slice name = quo_slice_of(HEADER);

    memset(ret, 0, sizeof *ret);
    *ret_has = false;
    for (size_t i = 0; i < request->header_count; i++) {
        const struct quo_http_header *header = &request->headers[i];

        if (!quo_slice_equal(header->name, name))
            continue;
        if (!merge_header_tokens(header->value, secret, ret, problem))
            return false;
        *ret_has = true;
    }
    return true;
}
