#include "proxy/http/common/hosts.h"

#include <strings.h>

#define BLANKS " \t"
#define BETWEEN "," BLANKS
#define NAME_SIGNS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._"

bool quo_host_names_are_valid(const char *text)
{
    return text[strspn(text, NAME_SIGNS BETWEEN)] == '\0';
}

static bool is_same_name(struct quo_slice a, struct quo_slice b)
{
    return a.len == b.len && a.len > 0 &&
           strncasecmp((const char *)a.data, (const char *)b.data, a.len) == 0;
}

static bool is_below(struct quo_slice name, const char *domain)
{
    const struct quo_slice end = quo_slice_of(domain);

    return name.len > end.len &&
           is_same_name(quo_slice(name.data + name.len - end.len, end.len), end);
}

/* Cuts the next item off a list whose items are separated by any of the signs. */
static struct quo_slice take_item(struct quo_slice *rest, const char *signs)
{
    const struct quo_slice all = quo_slice_trim(*rest, signs);
    size_t len = 0;

    while (len < all.len && (all.data[len] == 0 || strchr(signs, all.data[len]) == NULL))
        len++;
    *rest = len < all.len ? quo_slice(all.data + len, all.len - len) : quo_slice(NULL, 0);
    return quo_slice(all.data, len);
}

static bool is_dotted_number(struct quo_slice host)
{
    for (size_t i = 0; i < host.len; i++) {
        if (host.data[i] != '.' && (host.data[i] < '0' || host.data[i] > '9'))
            return false;
    }
    return true;
}

static struct quo_slice without_root(struct quo_slice host)
{
    host.len -= host.len > 0 && host.data[host.len - 1] == '.';
    return host;
}

bool quo_is_local_host(struct quo_slice authority)
{
    /* An IPv6 address has a colon before any dot, so it passes as a name without one. */
    const struct quo_slice host = quo_slice_split_first(&authority, ':'), name = without_root(host);

    return is_dotted_number(host) || memchr(host.data, '.', host.len) == NULL ||
           is_same_name(name, quo_slice_of("localhost")) || is_below(name, ".localhost") ||
           is_below(name, ".internal") || is_below(name, ".svc.cluster.local");
}

static bool check_name(struct quo_slice authority, const struct quo_host_rules *rules,
                       struct quo_problem *problem)
{
    if (quo_is_local_host(authority))
        return true;
    struct quo_slice port = authority;
    const struct quo_slice name = without_root(quo_slice_split_first(&port, ':'));
    for (struct quo_slice rest = rules->names; rest.len > 0;) {
        if (is_same_name(name, without_root(take_item(&rest, BETWEEN))))
            return true;
    }
    quo_problem_set(problem, QUO_PROBLEM_CROSS_SITE,
                    "The request is for %s, which may be a web site that has pointed its name at "
                    "this machine.",
                    QUO_QUOTE(authority));
    problem->title = "This proxy serves only local host names";
    problem->advice = "Use localhost or an IP address. If the name is yours, add it to the "
                      "proxy's setting host_names, or give the proxy an access file.";
    return false;
}

/* Web servers write an address with or without a port, and IPv6 with or without brackets. */
static bool is_loopback(struct quo_slice client)
{
    static const char mapped[] = "::ffff:";
    const size_t mapped_len = sizeof mapped - 1;

    if (client.len > 0 && client.data[0] == '[') {
        struct quo_slice rest = quo_slice(client.data + 1, client.len - 1);
        client = quo_slice_split_first(&rest, ']');
    }
    if (quo_slice_equals_string(client, "::1") ||
        quo_slice_equals_string(client, "0:0:0:0:0:0:0:1"))
        return true;
    if (client.len > mapped_len && memcmp(client.data, mapped, mapped_len) == 0)
        client = quo_slice(client.data + mapped_len, client.len - mapped_len);
    const struct quo_slice host = quo_slice_split_first(&client, ':');
    return host.len > 4 && memcmp(host.data, "127.", 4) == 0 && is_dotted_number(host);
}

static bool check_client(struct quo_slice client, const struct quo_host_rules *rules,
                         struct quo_problem *problem)
{
    if (!rules->refuses_other_machines || is_loopback(client))
        return true;
    quo_problem_set(problem, QUO_PROBLEM_CROSS_SITE,
                    "A web server says that it has forwarded the request for %s.",
                    QUO_QUOTE(client));
    problem->title = "This proxy serves only its own machine";
    problem->advice = "To serve other machines, give the proxy an access file. Or set access to "
                      "\"direct\", which lets everybody in who reaches that web server.";
    return false;
}

/* Checks one parameter of Forwarded, such as for="[::1]:4711". */
static bool check_parameter(struct quo_slice pair, const struct quo_host_rules *rules,
                            struct quo_problem *problem)
{
    const struct quo_slice name = quo_slice_split_first(&pair, '=');
    const struct quo_slice value = quo_slice_trim(pair, "\"");

    if (is_same_name(name, quo_slice_of("for")))
        return check_client(value, rules, problem);
    return !is_same_name(name, quo_slice_of("host")) || check_name(value, rules, problem);
}

typedef bool check_fn(struct quo_slice item, const struct quo_host_rules *rules,
                      struct quo_problem *problem);

/* Returns how the items of this header are checked, or NULL if it says nothing of forwarding. */
static check_fn *find_check(struct quo_slice header)
{
    if (quo_slice_equals_string(header, "x-forwarded-for") ||
        quo_slice_equals_string(header, "x-real-ip"))
        return check_client;
    if (quo_slice_equals_string(header, "x-forwarded-host"))
        return check_name;
    return quo_slice_equals_string(header, "forwarded") ? check_parameter : NULL;
}

/* A stranger can send these headers too, and the web server appends to them. So every item of
 * every line has to pass. */
bool quo_request_check_host(const struct quo_http_request *request,
                            const struct quo_host_rules *rules, struct quo_problem *problem)
{
    for (size_t i = 0; i < request->header_count; i++) {
        check_fn *const check = find_check(request->headers[i].name);

        for (struct quo_slice rest = request->headers[i].value; check != NULL && rest.len > 0;) {
            const struct quo_slice item = take_item(&rest, ";" BETWEEN);

            if (item.len > 0 && !check(item, rules, problem))
                return false;
        }
    }
    return check_name(request->authority, rules, problem);
}
