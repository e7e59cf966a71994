/* MongoDB by OP_MSG. A record is {_id, v: the value, h: its head}, and a swap compares the head. */
#include <bson/bson.h>
#include <err.h>

#include "client.h"

#define OP_MSG 2013u
#define MESSAGE_HEAD 21u /* size, two ids, operation, flags, and the kind of the one section */

static bson_t *make_write(const struct client *client)
{
    const bool is_strong = client->level != LEVEL_EVENTUAL;
    bson_t *filter = BCON_NEW("_id", client->name), *fields = bson_new(), *command;

    bson_append_utf8(fields, "v", -1, (const char *)client->value, VALUE_SIZE);
    bson_append_utf8(fields, "h", -1, (const char *)client->value, VALUE_HEAD);
    if (client->step == STEP_SWAP)
        BSON_APPEND_UTF8(filter, "h", client->tag);
    if (client->step == STEP_INSERT) {
        bson_concat(filter, fields);
        command = BCON_NEW("insert", "users", "documents", "[", BCON_DOCUMENT(filter), "]");
    } else {
        command = BCON_NEW("update", "users", "updates", "[", "{", "q", BCON_DOCUMENT(filter), "u",
                           "{", "$set", BCON_DOCUMENT(fields), "}", "}", "]");
    }
    if (is_strong)
        BCON_APPEND(command, "writeConcern", "{", "w", "majority", "j", BCON_BOOL(true), "}");
    else
        BCON_APPEND(command, "writeConcern", "{", "w", BCON_INT32(1), "}");
    bson_destroy(filter);
    bson_destroy(fields);
    return command;
}

static bson_t *make_command(const struct client *client)
{
    static const char *const concerns[] = {"linearizable", "majority", "local"};
    bson_error_t error;

    if (client->step == STEP_READ)
        return BCON_NEW("find", "users", "filter", "{", "_id", client->name, "}", "limit",
                        BCON_INT32(1), "singleBatch", BCON_BOOL(true), "readConcern", "{", "level",
                        concerns[client->level], "}");
    if (client->step != STEP_COMMAND)
        return make_write(client);
    bson_t *command = bson_new_from_json((const uint8_t *)client->command, -1, &error);
    if (command == NULL)
        errx(2, "the command is no JSON: %s", error.message);
    return command;
}

static void send_request(struct client *client)
{
    bson_t *command = make_command(client);

    BSON_APPEND_UTF8(command, "$db", client->step == STEP_COMMAND ? "admin" : "ycsb");
    const uint32_t head[6] = {BSON_UINT32_TO_LE(MESSAGE_HEAD + command->len), 0, 0,
                              BSON_UINT32_TO_LE(OP_MSG)};
    link_send(client->link, head, MESSAGE_HEAD);
    link_send(client->link, bson_get_data(command), command->len);
    bson_destroy(command);
}

static bool find_field(const bson_t *reply, const char *path, bson_iter_t *ret)
{
    bson_iter_t top;

    return bson_iter_init(&top, reply) && bson_iter_find_descendant(&top, path, ret);
}

static void take_reply(struct client *client, const bson_t *reply)
{
    enum outcome outcome = OUTCOME_DONE;
    struct bytes value = {NULL, 0};
    bson_iter_t field;
    uint32_t size = 0;

    if (bson_has_field(reply, "code") || bson_has_field(reply, "writeErrors") ||
        bson_has_field(reply, "writeConcernError")) {
        outcome = OUTCOME_FAILED;
    } else if (client->step != STEP_READ) {
        if (!find_field(reply, "n", &field) || bson_iter_as_int64(&field) != 1)
            outcome = client->step == STEP_SWAP ? OUTCOME_CONFLICT : OUTCOME_FAILED;
    } else if (find_field(reply, "cursor.firstBatch.0.v", &field) && BSON_ITER_HOLDS_UTF8(&field)) {
        value.at = (const uint8_t *)bson_iter_utf8(&field, &size);
        value.size = size;
        snprintf(client->tag, sizeof client->tag, "%.*s", (int)VALUE_HEAD, value.at);
    }
    client_answered(client, outcome, value);
}

static size_t read_answer(struct client *client, struct bytes bytes)
{
    uint32_t size = 0;
    bson_t reply;

    if (bytes.size >= sizeof size)
        memcpy(&size, bytes.at, sizeof size);
    size = BSON_UINT32_FROM_LE(size);
    if (bytes.size < sizeof size || bytes.size < size)
        return 0;
    if (size < MESSAGE_HEAD ||
        !bson_init_static(&reply, bytes.at + MESSAGE_HEAD, size - MESSAGE_HEAD))
        errx(1, "an answer is no OP_MSG");
    if (client->step != STEP_COMMAND) {
        take_reply(client, &reply);
        return size;
    }
    size_t length;
    char *json = bson_as_relaxed_extended_json(&reply, &length);
    client_answered(client, OUTCOME_DONE, (struct bytes){(const uint8_t *)json, length});
    bson_free(json);
    return size;
}

const struct dialect mongodb_dialect = {"mongodb", false, send_request, read_answer};
