/* etcd over gRPC, on one connection like its own client. The numbers of fields are those of its
 * rpc.proto and kv.proto. */
#include <arpa/inet.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client.h"

#define GRPC_HEAD 5u /* a flag and the size */

enum {
    KEY = 1,
    PUT_VALUE = 2,
    RANGE_END = 2,
    RANGE_LIMIT = 3,
    RANGE_SERIALIZABLE = 7,
    RANGE_KEYS_ONLY = 8
};
enum { TXN_COMPARE = 1, TXN_SUCCESS = 2, TXN_FAILURE = 3, REQUEST_RANGE = 1, REQUEST_PUT = 2 };
enum { TXN_SUCCEEDED = 2, TXN_RESPONSES = 3, RESPONSE_RANGE = 1 };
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

/* Adds a condition and a write to a transaction. A key that does not exist has revision 0. */
static void put_swap(struct client *client, const char *name, size_t revision, const void *value,
                     size_t size)
{
    const size_t compare = open_field(client, TXN_COMPARE);

    put_number(client, COMPARE_TARGET, TARGET_MOD);
    put_bytes(client, COMPARE_KEY, name, strlen(name));
    put_number(client, COMPARE_MOD_REVISION, revision);
    close_field(client, compare);
    const size_t success = open_field(client, TXN_SUCCESS);
    const size_t request = open_field(client, REQUEST_PUT);
    put_bytes(client, KEY, name, strlen(name));
    put_bytes(client, PUT_VALUE, value, size);
    close_field(client, request);
    close_field(client, success);
}

/* Makes one branch of a transaction read all accounts. */
static void put_account_reads(struct client *client, unsigned branch)
{
    for (unsigned i = 0; i < client->account_count; i++) {
        const size_t operation = open_field(client, branch);
        const size_t request = open_field(client, REQUEST_RANGE);
        put_bytes(client, KEY, client->accounts[i].name, strlen(client->accounts[i].name));
        close_field(client, request);
        close_field(client, operation);
    }
}

static void put_page_range(struct client *client)
{
    char end[NAME_SIZE + 1];

    stpcpy(stpcpy(end, client->name), "~");
    put_bytes(client, RANGE_END, end, strlen(end));
    put_number(client, RANGE_LIMIT, PAGE_KEYS);
    put_number(client, RANGE_KEYS_ONLY, 1);
}

/* Sends the body, whose first bytes were left free for the head of gRPC. */
static void call_method(struct client *client, const char *method)
{
    const uint32_t size = htonl((uint32_t)(client->body_size - GRPC_HEAD));
    memcpy(client->body + 1, &size, sizeof size);
    link_request(client, (const char *[]){":method", "POST", ":path", method, "te", "trailers",
                                          "content-type", "application/grpc", NULL});
}

static void send_request(struct client *client)
{
    const char *method = "/etcdserverpb.KV/Txn";
    size_t revision = 0;

    client->body_size = GRPC_HEAD;
    if (client->step == STEP_READ || client->step == STEP_LIST) {
        method = "/etcdserverpb.KV/Range";
        put_bytes(client, KEY, client->name, strlen(client->name));
        put_number(client, RANGE_SERIALIZABLE, client->level == LEVEL_EVENTUAL);
        if (client->step == STEP_LIST)
            put_page_range(client);
    } else if (client->step == STEP_SWAP || client->step == STEP_CREATE) {
        if (client->step == STEP_SWAP)
            memcpy(&revision, client->tag, sizeof revision);
        put_swap(client, client->name, revision, client->value, VALUE_SIZE);
    } else if (client->step == STEP_ADD || client->step == STEP_TRANSFER) {
        client->has_balances = false;
        put_account_reads(client, TXN_SUCCESS);
    } else {
        method = "/etcdserverpb.KV/Put";
        put_write(client);
    }
    call_method(client, method);
}

/* Returns the field of this number that comes after `skipped` others: its bytes, or a number as
 * their size. Returns zeros if there is none. */
static struct bytes find_repeated(struct bytes message, unsigned field, unsigned skipped)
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
        if (tag >> 3 == field && skipped-- == 0)
            return (struct bytes){message.at + at, number};
        at += size;
    }
    return (struct bytes){NULL, 0};
}

static struct bytes find_field(struct bytes message, unsigned field)
{
    return find_repeated(message, field, 0);
}

/* etcd cannot add, so the client writes new balances on condition that those it has read still
 * hold. If they do not, the same transaction reads them again, which saves a round trip. */
static void write_balances(struct client *client, struct bytes reads)
{
    client->body_size = GRPC_HEAD;
    for (unsigned i = 0; i < client->account_count; i++) {
        const struct bytes range =
            find_field(find_repeated(reads, TXN_RESPONSES, i), RESPONSE_RANGE);
        const struct bytes pair = find_field(range, RANGE_PAIRS);
        const struct bytes value = find_field(pair, PAIR_VALUE);
        char digits[24] = "";

        if (value.at != NULL && value.size < sizeof digits)
            memcpy(digits, value.at, value.size);
        const int64_t balance = strtoll(digits, NULL, 10) + client->accounts[i].by;
        if (i == 0)
            client->first_balance = balance;
        snprintf(digits, sizeof digits, "%" PRId64, balance);
        put_swap(client, client->accounts[i].name, find_field(pair, PAIR_MOD_REVISION).size, digits,
                 strlen(digits));
    }
    put_account_reads(client, TXN_FAILURE);
    client->has_balances = true;
    call_method(client, "/etcdserverpb.KV/Txn");
}

static size_t read_answer(struct client *client, struct bytes bytes)
{
    const struct bytes message = {bytes.at + GRPC_HEAD, bytes.size - GRPC_HEAD};
    enum outcome outcome = OUTCOME_DONE;
    struct bytes value = message;
    char digits[24];

    if (client->grpc_status != 0 || bytes.size < GRPC_HEAD) {
        outcome = OUTCOME_FAILED;
        value.size = 0;
    } else if (client->step == STEP_READ) {
        const struct bytes pair = find_field(message, RANGE_PAIRS);
        const size_t revision = find_field(pair, PAIR_MOD_REVISION).size;
        memcpy(client->tag, &revision, sizeof revision);
        value = find_field(pair, PAIR_VALUE);
    } else if (client->step == STEP_ADD || client->step == STEP_TRANSFER) {
        const bool is_written = client->has_balances && find_field(message, TXN_SUCCEEDED).size > 0;
        if (!is_written && client_may_continue(client)) {
            write_balances(client, message);
            return bytes.size;
        }
        outcome = is_written ? OUTCOME_DONE : OUTCOME_CONFLICT;
        snprintf(digits, sizeof digits, "%" PRId64, client->first_balance);
        value = (struct bytes){(const uint8_t *)digits, strlen(digits)};
    } else if ((client->step == STEP_SWAP || client->step == STEP_CREATE) &&
               find_field(message, TXN_SUCCEEDED).size == 0) {
        outcome = OUTCOME_CONFLICT;
    }
    client_answered(client, outcome, value);
    return bytes.size;
}

const struct dialect etcd_dialect = {"etcd", true, send_request, read_answer};
