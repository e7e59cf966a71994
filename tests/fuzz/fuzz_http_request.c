/* Bytes as a client may send them: request line and headers, and the same bytes as HTTP/2 frames.
 *
 *   METHOD target\n
 *   name: value\n ...
 *   \n
 *   body
 */
#include "proxy/http/dispatch.h"
#include "proxy/http/keys/keys.h"
#include "proxy/http/listings/listings.h"
#include "tests/fuzz/fuzz.h"

#include <stdlib.h>

#include "proxy/http/common/ask.h"
#include "proxy/http/common/parsed.h"
#include "proxy/http/syntax/etag.h"
#include "proxy/http/syntax/sf.h"

#define HEADERS_MAX 20u

static const struct quo_map *the_map(void)
{
    static struct quo_map *map;

    if (map == NULL) {
        map = calloc(1, sizeof *map);
        QUO_REQUIRE(map != NULL);
        map->partition_count = 8;
        map->namespace_count = 2;
        map->namespaces[0] = (struct quo_namespace){
            .id = 1,
            .name = "default",
            .kind = QUO_KIND_LWW,
            .n = 3,
            .rs = 2,
            .ws = 2,
            .read_level = QUO_LEVEL_STRONG,
            .write_level = QUO_LEVEL_STRONG,
            .timeout_ms = 1000,
            .value_max = 1000,
        };
        map->namespaces[1] = map->namespaces[0];
        map->namespaces[1].id = 2;
        memcpy(map->namespaces[1].name, "mixed", sizeof "mixed");
        map->namespaces[1].kind = QUO_KIND_MIXED;
    }
    return map;
}

/* Takes what stands before `end`, which is dropped, or everything. */
static struct quo_slice take(struct quo_slice *rest, uint8_t end)
{
    const uint8_t *at = rest->len > 0 ? memchr(rest->data, end, rest->len) : NULL;
    struct quo_slice taken = *rest;

    if (at == NULL) {
        *rest = quo_slice(NULL, 0);
        return taken;
    }
    taken.len = (size_t)(at - rest->data);
    *rest = quo_slice(at + 1, rest->len - taken.len - 1);
    return taken;
}

/* What is submitted is something that the service takes. */
static void check_submission(const struct quo_parsed *parsed, struct quo_slice body)
{
    struct quo_request request = quo_request_from_parsed(parsed, body);
    bool is_consensus = quo_request_is_consensus(&request);
    bool is_plain = request.type == QUO_REQUEST_PUT || request.type == QUO_REQUEST_DELETE;

    QUO_INVARIANT(parsed->key_len >= 1 && parsed->key_len <= QUO_KEY_MAX && parsed->ns != NULL);
    QUO_INVARIANT(request.write.tag_count <= QUO_CONDITIONS_MAX);
    QUO_INVARIANT(request.type == QUO_REQUEST_GET || is_plain || is_consensus);
    QUO_INVARIANT(!is_consensus || (request.consistency.strong && parsed->ns->id == 2));
}

static void parse_request(struct quo_slice bytes)
{
    struct quo_http_header headers[HEADERS_MAX];
    struct quo_slice line = take(&bytes, '\n');
    struct quo_http_request request = {.headers = headers};
    static struct quo_parsed parsed;
    struct quo_problem problem;
    char document[QUO_PROBLEM_DOCUMENT_MAX];

    request.method = take(&line, ' ');
    request.target = line;
    while (bytes.len > 0 && request.header_count < HEADERS_MAX) {
        struct quo_slice header = take(&bytes, '\n');

        if (header.len == 0)
            break;
        headers[request.header_count].name = take(&header, ':');
        headers[request.header_count++].value = header;
    }
    request.body = bytes;
    problem.type = QUO_PROBLEM_NONE;
    if (quo_request_parse(&request, the_map(), &parsed, &problem)) {
        QUO_INVARIANT(problem.type == QUO_PROBLEM_NONE);
        const enum quo_route route = parsed.route;
        if (parsed.method != QUO_METHOD_OPTIONS &&
            (route == QUO_ROUTE_KEY || route == QUO_ROUTE_ADD || route == QUO_ROUTE_COUNTER ||
             route == QUO_ROUTE_OPERATION || route == QUO_ROUTE_RESOLVE))
            check_submission(&parsed, bytes);
        return;
    }
    QUO_INVARIANT(problem.type != QUO_PROBLEM_NONE && problem.outcome == QUO_NOT_APPLIED);
    for (const char *c = problem.detail; *c != 0; c++)
        QUO_INVARIANT(*c >= 0x20 && *c <= 0x7e);
    QUO_INVARIANT(quo_problem_render(&problem, "id", 0, document) > 0);
}

static void parse_cursor(struct quo_slice bytes)
{
    struct quo_list_scope scope = {the_map(), 1, quo_slice_of("a/b"), false};
    static struct quo_list_place place;
    char text[QUO_LIST_CURSOR_MAX];

    if (!quo_list_cursor_parse(&scope, bytes, &place))
        return;
    const struct quo_slice after = quo_slice(place.after, place.after_len);
    const struct quo_slice until = quo_slice(place.until, place.until_len);
    scope.is_descending = place.is_descending;
    const size_t len = place.is_sorted
                           ? quo_list_cursor_format_sorted(&scope, after, until, text)
                           : quo_list_cursor_format(&scope, place.partition, after, text);
    QUO_INVARIANT(quo_slice_equal(bytes, quo_slice(text, len)));
}

/* What is taken for a name is the one way to write it. */
static void parse_names(struct quo_slice bytes)
{
    char etag[QUO_ETAG_SIZE + 1], text[QUO_OPERATION_ID_MAX + 1];
    struct quo_write counter = {0};
    struct quo_operation_id id;
    struct quo_version version;
    struct quo_problem problem;

    if (quo_etag_parse(bytes, &version)) {
        quo_etag_format(version, etag);
        QUO_INVARIANT(quo_slice_equal(bytes, quo_slice_of(etag)));
    }
    if (quo_operation_id_parse(bytes, &id))
        QUO_INVARIANT(quo_slice_equal(bytes, quo_slice(text, quo_operation_id_format(&id, text))));
    if (quo_counter_body_parse(bytes, &counter, &problem))
        QUO_INVARIANT(!counter.has_min || !counter.has_max || counter.min <= counter.max);
}

/* Whatever is taken of a query is within its limits. */
static void parse_query(struct quo_slice bytes)
{
    static struct quo_paging paging;
    struct quo_problem problem;
    struct quo_query_string query;
    struct quo_ask ask;

    if (!quo_query_parse(bytes, UINT64_MAX >> (64 - QUO_PARAMETER_COUNT), &query, &problem))
        return;
    if (quo_ask_parse_consistency_query(&query, &ask, &problem))
        QUO_INVARIANT(ask.ttl_ms <= QUO_TTL_MAX_MS && ask.timeout_ms <= QUO_TIMEOUT_MAX_MS);
    if (quo_paging_parse_query(&query, &paging, &problem))
        QUO_INVARIANT(paging.limit >= 1 && paging.limit <= QUO_SCAN_COUNT_MAX &&
                      paging.prefix_len <= QUO_KEY_MAX);
}

static void parse_fields(struct quo_slice bytes)
{
    struct quo_sf_item item;
    struct quo_problem problem;
    struct quo_ask ask = QUO_ASK_NOTHING;
    const char *why = NULL;
    size_t at = 0;
    bool is_item = quo_sf_parse_item(bytes, &item, &at, &why);

    QUO_INVARIANT(is_item || (why != NULL && at <= bytes.len));
    /* Whatever our header accepts is an item. */
    QUO_INVARIANT(!quo_ask_add_consistency_header(bytes, 0, &ask, &problem) || is_item);
    parse_query(bytes);
    /* A weak match is at least as easy as a strong one. */
    QUO_INVARIANT(!quo_etag_listed(bytes, "\"0\"", false) || quo_etag_listed(bytes, "\"0\"", true));
    quo_is_token(bytes, QUO_REQUEST_ID_MAX);
    parse_names(bytes);
    parse_cursor(bytes);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct quo_slice bytes = quo_slice(data, size);

    parse_request(bytes);
    parse_fields(bytes);
    return 0;
}
