/* POST /v1/sessions:merge, with a body like {"tokens": ["AfW3...", ...]}. */
#ifndef QUORATE_HTTP_SESSIONS_MERGE_H
#define QUORATE_HTTP_SESSIONS_MERGE_H

#include "proxy/http/common/session.h"

#define QUO_SESSION_BODY_MAX 32768u /* The limit on the JSON body, in bytes. */

/* Works like quo_session_parse, but also merges the body's tokens. There must be a token in the
 * headers or the body. */
bool quo_session_merge_request_tokens(const struct quo_http_request *request,
                                      const struct quo_token_secret *secret, struct quo_token *ret,
                                      struct quo_problem *problem);

#endif
