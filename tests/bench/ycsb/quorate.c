/* Quorate, with a connection of HTTP/1.1 for each client, or one of HTTP/2 for many. Values are in
 * the namespace `default`, counters and accounts in `bank`. */
#include <err.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "client.h"
#include "tests/bench/answers.h"

struct request {
    const char *headers[13]; /* as link_request takes them; method and path come first */
    char path[128], length[24], id[24];
};

static void make_path(const struct client *client, struct request *ret)
{
    static const char *const levels[] = {
        "strong", "quorum", "eventual", "session", "bounded&max-stale=2s", "all"};
    const char *level = levels[client->level];

    if (client->step == STEP_TRANSFER)
        stpcpy(ret->path, "/v1/batch?atomic=1");
    else if (client->step == STEP_PAY)
        stpcpy(stpcpy(ret->path, "/v1/batch?atomic=1&id="), client->payment);
    else if (client->step == STEP_ADD)
        snprintf(ret->path, sizeof ret->path, "/v1/counters/bank/%s:add?level=%s", client->name,
                 level);
    else if (client->step == STEP_LIST)
        snprintf(ret->path, sizeof ret->path,
                 "/v1/kv/default?prefix=%s&order=key&limit=%u&level=%s", client->name, PAGE_KEYS,
                 level);
    else
        stpcpy(stpcpy(stpcpy(stpcpy(ret->path, "/v1/kv/default/"), client->name), "?level="),
               level);
}

/* Writes a payment like that of api/examples/bank/bank.py, and returns its size. */
static size_t make_payment(const struct client *client, char *body)
{
    const char *payer = client->accounts[0].name, *payee = client->accounts[1].name;
    const size_t folder = strcspn(payer, "/") + (strchr(payer, '/') != NULL);
    int size = 0;

    if (client->journal != NULL)
        size = snprintf(
            body, BODY_BYTES,
            "{\"op\":\"book\",\"ns\":\"bank\",\"key\":\"%s\",\"value\":\"%s pays %s 1\"}\n",
            client->journal, payer + folder, payee + folder);
    size += snprintf(body + size, BODY_BYTES - (size_t)size,
                     "{\"op\":\"book\",\"ns\":\"bank\",\"key\":\"%s\",\"by\":-1,\"min\":0,"
                     "\"if-match\":\"*\",\"value\":\"to %s\"}\n"
                     "{\"op\":\"book\",\"ns\":\"bank\",\"key\":\"%s\",\"by\":1,"
                     "\"if-match\":\"*\",\"value\":\"from %s\"}\n",
                     payer, payee + folder, payee, payer + folder);
    return (size_t)size;
}

/* Returns the method. */
static const char *make_body(struct client *client)
{
    char *body = (char *)client->body;

    client->body_size = 0;
    if (client->step == STEP_READ || client->step == STEP_LIST)
        return "GET";
    if (client->step == STEP_ADD) {
        client->body_size = (size_t)(stpcpy(body, "{\"by\":1}") - body);
        return "POST";
    }
    if (client->step == STEP_PAY) {
        client->body_size = make_payment(client, body);
        return "POST";
    }
    if (client->step == STEP_TRANSFER) {
        for (unsigned i = 0; i < client->account_count; i++)
            client->body_size +=
                (size_t)snprintf(body + client->body_size, BODY_BYTES - client->body_size,
                                 "{\"op\":\"add\",\"ns\":\"bank\",\"key\":\"%s\",\"by\":%d%s}\n",
                                 client->accounts[i].name, client->accounts[i].by,
                                 i == 0 && client->is_poor ? ",\"min\":-1" : "");
        return "POST";
    }
    client->body_size = VALUE_SIZE;
    memcpy(body, client->value, VALUE_SIZE);
    return "PUT";
}

/* Also puts the body into the client. */
static void make_request(struct client *client, struct request *ret)
{
    const char **header = ret->headers;

    make_path(client, ret);
    *header++ = ":method", *header++ = make_body(client);
    *header++ = ":path", *header++ = ret->path;
    if (client->body_size > 0) {
        snprintf(ret->length, sizeof ret->length, "%zu", client->body_size);
        *header++ = "content-length", *header++ = ret->length;
    }
    if (client->step == STEP_SWAP)
        *header++ = "if-match", *header++ = client->tag;
    else if (client->step == STEP_CREATE)
        *header++ = "if-none-match", *header++ = "*";
    else if (client->step == STEP_TRANSFER || client->step == STEP_PAY)
        *header++ = "content-type", *header++ = "application/x-ndjson";
    if (client->level == LEVEL_SESSION && client->session_token[0] != '\0')
        *header++ = "session-token", *header++ = client->session_token;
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
