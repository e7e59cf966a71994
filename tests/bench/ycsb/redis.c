/* Valkey or Redis. A write that is not eventual is followed by WAIT for one replica. */
#include <err.h>
#include <stdio.h>
#include <string.h>

#include "client.h"
#include "tests/bench/answers.h"

static void send_word(struct client *client, const void *bytes, size_t size)
{
    char head[32];

    link_send(client->link, head, (size_t)snprintf(head, sizeof head, "$%zu\r\n", size));
    link_send(client->link, bytes, size);
    link_send(client->link, "\r\n", 2);
}

/* Begins a command of so many words with the first of them; NULL ends those. */
static void send_command(struct client *client, char count, const char *const *words)
{
    const char head[] = {'*', count, '\r', '\n'};

    link_send(client->link, head, sizeof head);
    for (; *words != NULL; words++)
        send_word(client, *words, strlen(*words));
}

static bool needs_wait(const struct client *client)
{
    return client->step != STEP_READ && client->level != LEVEL_EVENTUAL;
}

static void send_request(struct client *client)
{
    static const char swap[] = "return redis.call('GETRANGE', KEYS[1], 0, 31) == ARGV[1] and "
                               "redis.call('SET', KEYS[1], ARGV[2])";
    const char *name = client->name;

    static_assert(VALUE_HEAD == 32, "as the script has it");
    if (client->step == STEP_READ) {
        send_command(client, '2', (const char *[]){"GET", name, NULL});
        return;
    }
    if (client->step == STEP_SWAP)
        send_command(client, '6', (const char *[]){"EVAL", swap, "1", name, client->tag, NULL});
    else
        send_command(client, '3', (const char *[]){"SET", name, NULL});
    send_word(client, client->value, VALUE_SIZE);
    if (needs_wait(client))
        send_command(client, '3', (const char *[]){"WAIT", "1", "5000", NULL});
}

static size_t read_answer(struct client *client, struct bytes bytes)
{
    struct bytes value = {NULL, 0};
    enum outcome outcome = OUTCOME_DONE;
    struct answer answer;
    const enum answer_state state =
        answer_resp((const char *)bytes.at, bytes.size, needs_wait(client) ? 2 : 1, &answer);

    if (state == ANSWER_BROKEN)
        errx(1, "an answer is no RESP");
    if (state == ANSWER_PARTIAL)
        return 0;
    if (answer.status == 500 || answer.least < 1) {
        outcome = OUTCOME_FAILED;
    } else if (answer.status == 404) {
        outcome = client->step == STEP_SWAP ? OUTCOME_CONFLICT : OUTCOME_FAILED;
    } else if (client->step == STEP_READ) {
        value.at = (const uint8_t *)memchr(bytes.at, '\n', answer.size) + 1;
        value.size = answer.size - (size_t)(value.at - bytes.at) - strlen("\r\n");
        snprintf(client->tag, sizeof client->tag, "%.*s",
                 value.size == VALUE_SIZE ? (int)VALUE_HEAD : 0, value.at);
    }
    client_answered(client, outcome, value);
    return answer.size;
}

const struct dialect redis_dialect = {"redis", false, send_request, read_answer};
