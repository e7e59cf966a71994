/* GET /v1/sessions:begin gives a client its first token without asking any node. */
#include "proxy/http/server/exchange.h"

static void begin_session(struct quo_http_exchange *exchange)
{
    struct quo_http *http = exchange->http;
    const struct quo_token blank = {0};

    quo_answer_for_session_merge(&blank, http->options.secret, quo_http_get_answer_facts(exchange),
                                 &http->answer);
    quo_http_reply(exchange, 0);
}

const struct quo_handler quo_session_begin_handler = {NULL, begin_session};
