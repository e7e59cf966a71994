/* etcd over gRPC, on one connection like its own client. The numbers of fields are those of its
 * rpc.proto and kv.proto. */
#include <arpa/inet.h>
#include <string.h>

#include "client.h"

#define GRPC_HEAD 5u /* a flag and the size */

enum { KEY = 1, PUT_VALUE = 2, RANGE_SERIALIZABLE = 7 };
enum { TXN_COMPARE = 1, TXN_SUCCESS = 2, REQUEST_PUT = 2, TXN_SUCCEEDED = 2 };
enum { COMPARE_TARGET = 2, COMPARE_KEY = 3, COMPARE_MOD_REVISION = 6, TARGET_MOD = 2 };
enum { RANGE_PAIRS = 2, PAIR_MOD_REVISION = 3, PAIR_VALUE = 5 };
enum { WIRE_BYTES = 2 };

static void put_number(struct client *client, unsigned field, uint64_t number)
{
    client->body[client->body_size++] = (uint8_t)(field << 3);
    for (; number > 127; number >>= 7)
        client->body[client->body_size++] = (uint8_t)(number | 128);
    client->body[client->body_size++] = (uint8_t)number;
}

/* Returns where its content begins. Its size always takes two bytes. */
static size_t open_field(struct client *client, unsigned field)
{
    client->body[client->body_size] = (uint8_t)(field << 3 | WIRE_BYTES);
    return client->body_size += 3;
}

static void close_field(struct client *client, size_t begin)
{
    client->body[begin - 2] = (uint8_t)((client->body_size - begin) | 128);
    client->body[begin - 1] = (uint8_t)((client->body_size - begin) >> 7);
}

static void put_bytes(struct client *client, unsigned field, const void *bytes, size_t size)
{
    const size_t begin = open_field(client, field);

    memcpy(client->body + begin, bytes, size);
    client->body_size += size;
    close_field(client, begin);
}

static void put_write(struct client *client)
{
    put_bytes(client, KEY, client->name, strlen(client->name));
    put_bytes(client, PUT_VALUE, client->value, VALUE_SIZE);
}

static void put_swap(struct client *client)
{
    const size_t compare = open_field(client, TXN_COMPARE);
    size_t revision;

    memcpy(&revision, client->tag, sizeof revision);
    put_number(client, COMPARE_TARGET, TARGET_MOD);
    put_bytes(client, COMPARE_KEY, client->name, strlen(client->name));
    put_number(client, COMPARE_MOD_REVISION, revision);
    close_field(client, compare);
    const size_t success = open_field(client, TXN_SUCCESS);
    const size_t request = open_field(client, REQUEST_PUT);
    put_write(client);
    close_field(client, request);
    close_field(client, success);
}

static void send_request(struct client *client)
{
    const char *method = "/etcdserverpb.KV/Put";

    client->body_size = GRPC_HEAD;
    if (client->step == STEP_READ) {
        method = "/etcdserverpb.KV/Range";
        put_bytes(client, KEY, client->name, strlen(client->name));
        put_number(client, RANGE_SERIALIZABLE, client->level != LEVEL_STRONG);
    } else if (client->step == STEP_SWAP) {
        method = "/etcdserverpb.KV/Txn";
        put_swap(client);
    } else {
        put_write(client);
    }
    const uint32_t size = htonl((uint32_t)(client->body_size - GRPC_HEAD));
    memcpy(client->body + 1, &size, sizeof size);
    link_request(client, (const char *[]){":method", "POST", ":path", method, "te", "trailers",
                                          "content-type", "application/grpc", NULL});
}

/* The first field of this number: its bytes, or a number as their size. Zeros if there is none. */
static struct bytes find_field(struct bytes message, unsigned field)
{
    for (size_t at = 0; at < message.size;) {
        const unsigned tag = message.at[at++];
        size_t number = 0;
        for (unsigned shift = 0; at < message.size && shift < 64; shift += 7) {
            number |= (size_t)(message.at[at] & 127) << shift;
            if (message.at[at++] < 128)
                break;
        }
        const size_t size = (tag & 7) == WIRE_BYTES ? number : 0;
        if (size > message.size - at)
            break;
        if (tag >> 3 == field)
            return (struct bytes){message.at + at, number};
        at += size;
    }
    return (struct bytes){NULL, 0};
}

static size_t read_answer(struct client *client, struct bytes bytes)
{
    const struct bytes message = {bytes.at + GRPC_HEAD, bytes.size - GRPC_HEAD};
    enum outcome outcome = OUTCOME_DONE;
    struct bytes value = {NULL, 0};

    if (client->grpc_status != 0 || bytes.size < GRPC_HEAD) {
        outcome = OUTCOME_FAILED;
    } else if (client->step == STEP_READ) {
        const struct bytes pair = find_field(message, RANGE_PAIRS);
        const size_t revision = find_field(pair, PAIR_MOD_REVISION).size;
        memcpy(client->tag, &revision, sizeof revision);
        value = find_field(pair, PAIR_VALUE);
    } else if (client->step == STEP_SWAP && find_field(message, TXN_SUCCEEDED).size == 0) {
        outcome = OUTCOME_CONFLICT;
    }
    client_answered(client, outcome, value);
    return bytes.size;
}

const struct dialect etcd_dialect = {"etcd", true, send_request, read_answer};
