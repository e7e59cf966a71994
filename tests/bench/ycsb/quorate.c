/* Quorate, with a connection of HTTP/1.1 for each client, or one of HTTP/2 for all. Values are in
 * the namespace `default`, counters in `bank`. */
#include <err.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "client.h"
#include "tests/bench/answers.h"

struct request {
    const char *headers[11]; /* as link_request takes them; method and path come first */
    char path[64], length[8], id[24];
};

/* Also puts the body into the client. */
static void make_request(struct client *client, struct request *ret)
{
    static const char *const levels[] = {"?level=strong", "?level=quorum", "?level=eventual"};
    static const char one_more[] = "{\"by\":1}";
    const bool adds = client->step == STEP_ADD, reads = client->step == STEP_READ;
    const char **header = ret->headers;
    char *end = stpcpy(ret->path, adds ? "/v1/counters/bank/" : "/v1/kv/default/");

    stpcpy(stpcpy(stpcpy(end, client->name), adds ? ":add" : ""), levels[client->level]);
    *header++ = ":method", *header++ = adds ? "POST" : reads ? "GET" : "PUT";
    *header++ = ":path", *header++ = ret->path;
    client->body_size = adds ? strlen(one_more) : reads ? 0 : VALUE_SIZE;
    memcpy(client->body, adds ? (const uint8_t *)one_more : client->value, client->body_size);
    if (!reads) {
        snprintf(ret->length, sizeof ret->length, "%zu", client->body_size);
        *header++ = "content-length", *header++ = ret->length;
    }
    if (client->step == STEP_SWAP)
        *header++ = "if-match", *header++ = client->tag;
    if (client->request_id != 0) {
        snprintf(ret->id, sizeof ret->id, "\"%" PRIx64 "\"", client->request_id);
        *header++ = "idempotency-key", *header++ = ret->id;
    }
    *header = NULL;
}

static void ask_http2(struct client *client)
{
    struct request request;

    make_request(client, &request);
    link_request(client, request.headers);
}

static void ask_http1(struct client *client)
{
    struct request request;
    char head[512], *end = head;

    make_request(client, &request);
    end = stpcpy(stpcpy(stpcpy(end, request.headers[1]), " "), request.path);
    end = stpcpy(end, " HTTP/1.1\r\nhost: x\r\n");
    for (const char **header = request.headers + 4; *header != NULL; header += 2)
        end = stpcpy(stpcpy(stpcpy(stpcpy(end, header[0]), ": "), header[1]), "\r\n");
    end = stpcpy(end, "\r\n");
    link_send(client->link, head, (size_t)(end - head));
    link_send(client->link, client->body, client->body_size);
}

/* What comes after the first `text` in the bytes; nothing if it is not there. */
static struct bytes bytes_after(struct bytes bytes, const char *text)
{
    const uint8_t *found = memmem(bytes.at, bytes.size, text, strlen(text));

    if (found == NULL)
        return (struct bytes){bytes.at, 0};
    found += strlen(text);
    return (struct bytes){found, bytes.size - (size_t)(found - bytes.at)};
}

static size_t take_body(struct client *client, struct bytes body)
{
    if (client->status == 412)
        client_answered(client, OUTCOME_CONFLICT, body);
    else
        client_answered(client, client->status / 100 == 2 ? OUTCOME_DONE : OUTCOME_FAILED,
                        client->step == STEP_ADD ? bytes_after(body, "\"value\":") : body);
    return body.size;
}

static size_t take_http1(struct client *client, struct bytes bytes)
{
    struct answer answer;
    const enum answer_state state = answer_http((const char *)bytes.at, bytes.size, &answer);

    if (state == ANSWER_BROKEN)
        errx(1, "an answer is no HTTP/1.1");
    if (state == ANSWER_PARTIAL)
        return 0;
    bytes.size = answer.size;
    if (client->step == STEP_READ && client->modifies) {
        const struct bytes tag = bytes_after(bytes, "\r\netag: ");
        const size_t size = tag.size - bytes_after(tag, "\r\n").size - strlen("\r\n");
        snprintf(client->tag, sizeof client->tag, "%.*s", tag.size > 0 ? (int)size : 0, tag.at);
    }
    client->status = answer.status;
    take_body(client, bytes_after(bytes, "\r\n\r\n"));
    return answer.size;
}

const struct dialect quorate_dialect = {"quorate", false, ask_http1, take_http1};
const struct dialect quorate_http2_dialect = {"quorate-http2", true, ask_http2, take_body};
