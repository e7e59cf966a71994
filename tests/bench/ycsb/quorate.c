/* Quorate over HTTP/1.1: values in the namespace `default`, counters in `bank`. */
#include <err.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "client.h"
#include "tests/bench/answers.h"

static void ask(struct client *client)
{
    static const char *const levels[] = {"strong", "quorum", "eventual"};
    static const char one_more[] = "{\"by\":1}";
    const bool adds = client->step == STEP_ADD, reads = client->step == STEP_READ;
    const size_t size = adds ? strlen(one_more) : reads ? 0 : VALUE_SIZE;
    char head[512], *end = head;

    end += sprintf(end,
                   adds    ? "POST /v1/counters/bank/%s:add"
                   : reads ? "GET /v1/kv/default/%s"
                           : "PUT /v1/kv/default/%s",
                   client->name);
    end += sprintf(end, "?level=%s HTTP/1.1\r\nHost: x\r\n", levels[client->level]);
    if (!reads)
        end += sprintf(end, "Content-Length: %zu\r\n", size);
    if (client->step == STEP_SWAP)
        end += sprintf(end, "If-Match: %s\r\n", client->tag);
    if (client->request_id != 0)
        end += sprintf(end, "Idempotency-Key: \"%" PRIx64 "\"\r\n", client->request_id);
    end = stpcpy(end, "\r\n");
    link_send(client->link, head, (size_t)(end - head));
    link_send(client->link, adds ? (const uint8_t *)one_more : client->value, size);
}

/* What comes after the first `text` in the bytes; nothing if it is not there. */
static struct bytes after(struct bytes bytes, const char *text)
{
    const uint8_t *found = memmem(bytes.at, bytes.size, text, strlen(text));

    if (found == NULL)
        return (struct bytes){bytes.at, 0};
    found += strlen(text);
    return (struct bytes){found, bytes.size - (size_t)(found - bytes.at)};
}

static size_t take(struct client *client, struct bytes bytes)
{
    struct answer answer;
    const enum answer_state state = answer_http((const char *)bytes.at, bytes.size, &answer);

    if (state == ANSWER_BROKEN)
        errx(1, "an answer is no HTTP/1.1");
    if (state == ANSWER_PARTIAL)
        return 0;
    bytes.size = answer.size;
    const struct bytes body = after(bytes, "\r\n\r\n");
    if (client->step == STEP_READ && client->modifies) {
        const struct bytes tag = after(bytes, "\r\netag: ");
        const size_t size = tag.size - after(tag, "\r\n").size - strlen("\r\n");
        snprintf(client->tag, sizeof client->tag, "%.*s", tag.size > 0 ? (int)size : 0, tag.at);
    }
    if (answer.status == 412)
        client_answered(client, OUTCOME_CONFLICT, body);
    else
        client_answered(client, answer.status / 100 == 2 ? OUTCOME_DONE : OUTCOME_FAILED,
                        client->step == STEP_ADD ? after(body, "\"value\":") : body);
    return answer.size;
}

const struct dialect quorate_dialect = {"quorate", false, ask, take};
