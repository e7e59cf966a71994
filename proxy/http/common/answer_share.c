/* Browsers need these CORS headers before they let a page of another origin use a response. */
#include "proxy/http/common/answer.h"

/* The seconds for which a browser may cache a preflight. No browser accepts more. */
#define ASK_AGAIN "86400"
/* All request headers. '*' does not cover Authorization, and old browsers take it for a name. */
#define REQUEST_HEADERS                                                                            \
    "authorization, consistency, content-type, idempotency-key, if-match, if-none-match, prefer, " \
    "request-id, session-token, *"
/* All response headers except those that pages may always read. */
#define ANSWER_HEADERS                                                                             \
    "accept-patch, allow, consistency-receipt, content-location, date, etag, "                     \
    "idempotent-replayed, "                                                                        \
    "link, location, operation-id, preference-applied, quorate-ttl, request-id, retry-after, "     \
    "server-timing, session-token, www-authenticate"

static struct quo_http_header *find_header(struct quo_answer *answer, const char *name)
{
    for (size_t i = 0; i < answer->header_count; i++) {
        if (quo_slice_equals_string(answer->headers[i].name, name))
            return &answer->headers[i];
    }
    return NULL;
}

/* Caches must not give one origin a response that was meant for another. */
static void add_vary_origin(struct quo_answer *answer)
{
    struct quo_http_header *before = find_header(answer, "vary");

    if (before == NULL)
        quo_answer_add_header(answer, "vary", quo_slice_of("origin"));
    else if (quo_slice_equals_string(before->value, QUO_VARY_INDEX))
        before->value = quo_slice_of(QUO_VARY_INDEX ", origin");
    else
        before->value = quo_slice_of(QUO_VARY_READS ", origin");
}

void quo_answer_add_cors_headers(struct quo_answer *answer, struct quo_slice origin)
{
    const struct quo_http_header *allowed = find_header(answer, "allow");

    add_vary_origin(answer);
    if (origin.len == 0)
        return;
    quo_answer_add_header(answer, "access-control-allow-origin", origin);
    if (allowed == NULL || answer->status != 204) {
        quo_answer_add_header(answer, "access-control-expose-headers",
                              quo_slice_of(ANSWER_HEADERS));
        quo_answer_add_header(answer, "timing-allow-origin", origin);
        return;
    }
    quo_answer_add_header(answer, "access-control-allow-methods", allowed->value);
    quo_answer_add_header(answer, "access-control-allow-headers", quo_slice_of(REQUEST_HEADERS));
    quo_answer_add_header(answer, "access-control-max-age", quo_slice_of(ASK_AGAIN));
}
