/* Starts the TLS handshake of a link, and explains why one failed. */
#include <stdio.h>

#include "api/shared/runtime/link.h"
#include "api/shared/runtime/loop_h2o.h"
#include "quorate/member_tls.h"
#include "quorate/tls.h"

void quo_link_begin_tls_handshake(struct quo_link *link,
                                  void (*done)(h2o_socket_t *socket, const char *err))
{
    struct ssl_ctx_st *context = quo_member_tls_acquire_context(link->tls, link->is_server);

    link->secure = true;
    link->names = (struct quo_member_names){0};
    link->refusal = NULL;
    /* h2o acts as the client only if it is given a server name. It would compare the peer's
     * certificate with "quorate", which none contains, but skips that in TLS 1.3, the only version
     * used here. The real check is in take_hello, which compares the certificate's names with the
     * identity that the peer claims. The connection keeps its own reference to the context, and the
     * link may have been freed when this call returns. */
    h2o_socket_ssl_handshake(link->socket, context, link->is_server ? NULL : "quorate", done);
    quo_tls_release(context);
}

const char *quo_link_describe_tls_failure(const struct quo_link *link, const char *err,
                                          char out[QUO_LINK_TLS_FAILURE])
{
    /* h2o's messages say less than OpenSSL's, except about the peer's certificate. */
    const bool is_general =
        strcmp(err, "ssl handshake failure") == 0 || strcmp(err, h2o_socket_error_ssl_decode) == 0;

    if (link->refusal != NULL)
        snprintf(out, QUO_LINK_TLS_FAILURE, "TLS: the peer refuses: %s", link->refusal);
    else
        snprintf(out, QUO_LINK_TLS_FAILURE, "TLS: %s", is_general ? quo_tls_failure() : err);
    return out;
}

void quo_link_store_peer_names(void *transport, const struct quo_member_names *names)
{
    struct quo_link *link = ((h2o_socket_t *)transport)->data;

    link->names = *names;
}

void quo_link_store_tls_alert(void *transport, const char *what)
{
    struct quo_link *link = ((h2o_socket_t *)transport)->data;

    link->refusal = what;
}
