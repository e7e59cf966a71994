/* These pure functions decide whom a proxy without an access file serves.
 *
 * The owner of a name can point it at a visitor's machine, whose browser then takes the API for a
 * part of that site (DNS rebinding). And a web server on the proxy's machine can pass on the
 * requests of anybody. Most web servers say so, in Forwarded (RFC 7239) or its older forms. */
#ifndef QUORATE_HTTP_COMMON_HOSTS_H
#define QUORATE_HTTP_COMMON_HOSTS_H

#include "proxy/http/common/problem.h"
#include "proxy/http/syntax/headers.h"

struct quo_host_rules {
    bool refuses_foreign_names;  /* The setting access is local or direct. */
    bool refuses_other_machines; /* It is local. */
    struct quo_slice names;      /* The setting host_names. */
};

/* Returns whether the text is a list of host names, separated by commas or spaces. */
bool quo_host_names_are_valid(const char *text);

/* Returns whether a request's host is an address, or a name that nobody on the internet can own:
 * one without a dot, or below localhost, internal or svc.cluster.local. */
bool quo_is_local_host(struct quo_slice authority);

/* Returns whether the request may be served. If not, the problem is CROSS_SITE. Requires
 * rules->refuses_foreign_names. */
bool quo_request_check_host(const struct quo_http_request *request,
                            const struct quo_host_rules *rules, struct quo_problem *problem);

#endif
