/* quorate-bench-ycsb: the core workloads of YCSB (Cooper et al., 2010) in a closed loop, for every
 * system alike, with every answer checked (judge.h). Prints one line of JSON.
 *
 * YCSB itself checks no order of answers, and its Java would take the cores from the system.
 */
#include <argp.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "client.h"
#include "tests/bench/number.h"
#include "tests/bench/samples.h"

#define MS (SECOND / 1000)
#define RETRY_AFTER (10 * MS)
#define PORTS_MAX 8u
#define STREAMS_MAX 64u   /* So many clients share one link of HTTP/2. */
#define NUMBER_DIGITS 10u /* A key's number follows its prefix, and takes at most this many. */

static const struct workload {
    const char *name;
    unsigned percent; /* of operations that modify */
    enum step step;   /* how they do */
    bool is_once;     /* for each key, in order, and however long that takes */
} workloads[] = {
    {"A", 50, STEP_WRITE, false},        {"B", 5, STEP_WRITE, false},
    {"C", 0, STEP_WRITE, false},         {"F", 50, STEP_SWAP, false},
    {"put", 100, STEP_WRITE, false},     {"add", 100, STEP_ADD, false},
    {"fill", 100, STEP_INSERT, true},    {"warm", 0, STEP_WRITE, true},
    {"create", 100, STEP_CREATE, false}, {"transfer", 100, STEP_TRANSFER, false},
    {"list", 0, STEP_LIST, false},       {"pay", 100, STEP_PAY, false},
};

static struct {
    const struct dialect *dialect;
    const struct workload *workload;
    enum level level;
    unsigned ports[PORTS_MAX], port_count, clients, keys, seconds, patience_ms, ramp_ms, accounts;
    unsigned count;
    bool is_uniform, is_sequential, is_keyed, is_spread, is_poor;
    const char *command, *prefix, *fee, *settlement, *journal;
} options = {.dialect = &quorate_dialect,
             .workload = workloads,
             .clients = 64,
             .keys = 100000,
             .seconds = 1,
             .patience_ms = 30000,
             .accounts = 2,
             .prefix = "user"};

static struct {
    struct judge *judge;
    struct client *clients;
    uint64_t now, start, end;
    uint32_t next_key, busy, begun;
    struct samples all, writes;
    uint64_t conflicts, failed, applied, short_pages, last_write, pause;
    int failed_status;
} run;

static void send_step(struct client *client, enum step step)
{
    if (step == STEP_INSERT || step == STEP_WRITE || step == STEP_SWAP || step == STEP_CREATE)
        client->write = judge_make_value(run.judge, client->key, client->count, client->value);
    const bool is_keyed =
        step == STEP_TRANSFER || step == STEP_PAY || (options.is_keyed && step != STEP_READ);
    client->request_id = is_keyed ? judge_draw(run.judge) | 1 : 0;
    client->step = step;
    client->sent = run.now;
    client->floor = judge_floor(run.judge, client->key);
    options.dialect->ask(client);
}

static bool is_over(void)
{
    return options.workload->is_once ? run.next_key == options.keys : run.now >= run.end;
}

bool client_may_continue(struct client *client)
{
    client->sent = run.now = now_ns();
    return !is_over();
}

static uint32_t choose_key(void)
{
    if (options.workload->is_once || options.is_sequential)
        return run.next_key++ % options.keys;
    return options.is_uniform ? (uint32_t)(judge_draw(run.judge) % options.keys)
                              : judge_draw_zipfian(run.judge);
}

static void name_key(char name[NAME_SIZE], uint32_t key)
{
    snprintf(name, NAME_SIZE, "%s%08" PRIu32, options.prefix, key);
}

/* The client's key pays one unit to each of the others, which are spaced evenly so that all
 * differ, and to the fee account. */
static void choose_accounts(struct client *client)
{
    const uint64_t spacing = 1 + judge_draw(run.judge) % (options.keys / options.accounts);
    unsigned count = 0;

    for (; count < options.accounts; count++)
        name_key(client->accounts[count].name,
                 (uint32_t)((client->key + count * spacing) % options.keys));
    if (options.settlement != NULL)
        snprintf(client->accounts[judge_draw(run.judge) % count].name, NAME_SIZE, "%s",
                 options.settlement);
    if (options.fee != NULL)
        snprintf(client->accounts[count++].name, NAME_SIZE, "%s", options.fee);
    for (unsigned i = 0; i < count; i++)
        client->accounts[i].by = i == 0 ? 1 - (int)count : 1;
    client->account_count = count;
}

static void begin_operation(struct client *client)
{
    const enum step step = options.workload->step;

    if (is_over())
        return;
    if (++run.begun == options.count)
        run.end = run.now;
    client->key = choose_key();
    name_key(client->name, client->key);
    if (step == STEP_LIST) {
        client->name[strlen(options.prefix)] = '\0';
    } else if (step == STEP_TRANSFER) {
        choose_accounts(client);
    } else if (step == STEP_PAY) {
        client->journal = options.journal;
        choose_accounts(client);
        snprintf(client->payment, sizeof client->payment, "%016" PRIx64 "%016" PRIx64,
                 judge_draw(run.judge), judge_draw(run.judge));
    } else if (step == STEP_ADD) {
        name_key(client->accounts[0].name, client->key);
        client->accounts[0].by = 1;
        client->account_count = 1;
    }
    client->modifies = judge_draw(run.judge) % 100 < options.workload->percent;
    client->count = 0;
    client->began = run.now;
    client->is_busy = true;
    run.busy++;
    if (options.command != NULL)
        send_step(client, STEP_COMMAND);
    else
        send_step(client,
                  step == STEP_LIST || (client->modifies && step != STEP_SWAP) ? step : STEP_READ);
}

static void note_write_or_end(uint64_t now)
{
    if (now > run.last_write && now - run.last_write > run.pause)
        run.pause = now - run.last_write;
    run.last_write = now;
}

/* Both systems write each key of a page once in plain text. */
static bool is_full_page(struct bytes page)
{
    const size_t size = strlen(options.prefix);
    unsigned count = 0;

    for (size_t at = 0; at + size < page.size; at++)
        count += memcmp(page.at + at, options.prefix, size) == 0 && page.at[at + size] == '0';
    return count == PAGE_KEYS;
}

static void note_done(struct client *client, struct bytes value)
{
    char digits[24];

    if (client->step == STEP_ADD) {
        snprintf(digits, sizeof digits, "%.*s", (int)value.size, value.at);
        client->count = (uint32_t)strtoul(digits, NULL, 10);
    } else if (client->step == STEP_LIST) {
        run.short_pages += !is_full_page(value);
    } else if (client->step != STEP_READ && client->step != STEP_TRANSFER &&
               client->step != STEP_PAY) {
        judge_written(run.judge, client->key, client->write, client->sent, run.now);
    }
    if (client->step != STEP_READ &&
        (options.workload->step == STEP_SWAP || options.workload->step == STEP_ADD))
        judge_incremented(run.judge, client->key, client->count);
    run.applied += client->modifies;
    if ((run.now < run.start || run.now >= run.end) && !options.workload->is_once)
        return;
    samples_add(&run.all, client->began, run.now);
    if (!client->modifies)
        return;
    samples_add(&run.writes, client->began, run.now);
    note_write_or_end(run.now);
}

/* An increment repeats its read and its swap at once until it succeeds. A level without swaps
 * writes blindly. */
void client_answered(struct client *client, enum outcome outcome, struct bytes value)
{
    run.now = now_ns();
    if (client->step == STEP_COMMAND) {
        printf("%.*s\n", (int)value.size, value.size > 0 ? (const char *)value.at : "");
        exit(outcome != OUTCOME_DONE);
    }
    if ((client->step == STEP_CREATE || client->step == STEP_PAY) && outcome == OUTCOME_CONFLICT)
        outcome = OUTCOME_FAILED;
    /* A transfer that lacked the money has its answer too. */
    if (client->is_poor && outcome == OUTCOME_CONFLICT) {
        run.conflicts++;
        client->modifies = false;
        outcome = OUTCOME_DONE;
    }
    const bool has_read = outcome == OUTCOME_DONE && client->step == STEP_READ;
    if (has_read)
        client->count = judge_read(run.judge, client->key, client->floor, value.at, value.size) + 1;
    run.conflicts += outcome == OUTCOME_CONFLICT;
    if (!is_over() && outcome == OUTCOME_CONFLICT) {
        send_step(client, STEP_READ);
        return;
    }
    if (!is_over() && has_read && client->modifies) {
        send_step(client, options.level == LEVEL_EVENTUAL ? STEP_WRITE : STEP_SWAP);
        return;
    }
    client->is_busy = false;
    run.busy--;
    if (outcome == OUTCOME_FAILED) {
        run.failed++;
        run.failed_status = client->status;
        client->wake = run.now + RETRY_AFTER;
        return;
    }
    if (outcome == OUTCOME_DONE)
        note_done(client, value);
    begin_operation(client);
}

/* A client that has failed tries the next address. On a shared link only its breaking says so. */
static void look_after(struct client *client, bool is_shared)
{
    if (client->is_busy && run.now > client->sent + options.patience_ms * MS)
        link_break(client->link);
    if (client->is_busy || run.now < client->wake || is_over())
        return;
    if (client->wake != 0 && !is_shared && link_is_open(client->link))
        link_break(client->link);
    begin_operation(client);
    link_flush(client->link);
}

static void run_clients(void)
{
    const bool is_shared = options.dialect->is_http2;
    const unsigned ports = options.is_spread ? options.port_count : 1;
    const unsigned share = (options.clients + ports - 1) / ports;
    const unsigned each = !is_shared ? 1 : share < STREAMS_MAX ? share : STREAMS_MAX;
    uint64_t next_look = 0;

    run.clients = calloc(options.clients, sizeof *run.clients);
    if (run.clients == NULL)
        err(2, "memory");
    for (unsigned i = 0; i < options.clients; i++) {
        const unsigned left = options.clients - i;
        run.clients[i].level = options.level;
        run.clients[i].command = options.command;
        run.clients[i].is_poor = options.is_poor;
        if (i % each == 0)
            link_new(options.dialect, options.ports, options.port_count, i / each % ports,
                     &run.clients[i], left < each ? left : each);
    }
    run.now = now_ns();
    run.last_write = run.start = run.now + options.ramp_ms * MS;
    run.end = run.start + options.seconds * SECOND;
    /* Clients that all began at once would travel as one wave, and share more syncs than is fair.
     */
    for (unsigned i = 0; options.ramp_ms > 0 && i < options.clients; i++)
        run.clients[i].wake = run.now + judge_draw(run.judge) % (options.ramp_ms * MS / 2);
    for (; !is_over() || run.busy > 0; run.now = now_ns()) {
        if (run.now >= next_look) {
            for (unsigned i = 0; i < options.clients; i++)
                look_after(&run.clients[i], is_shared);
            next_look = run.now + 2 * MS;
        }
        links_serve(2);
    }
    note_write_or_end(run.end);
}

static void report(void)
{
    const struct findings found = judge_findings(run.judge);

    printf("{\"requests\": %zu, \"us\": %" PRIu64 ", ", run.all.count,
           (run.end - run.start) / 1000);
    samples_print(&run.all);
    printf(", \"writes\": {");
    samples_print(&run.writes);
    printf("}, \"applied\": %" PRIu64 ", \"failed_status\": %d", run.applied, run.failed_status);
    printf(", \"pause_us\": %" PRIu64 ", \"conflicts\": %" PRIu64 ", \"failed\": %" PRIu64
           ", \"wrong\": %" PRIu64 ", \"stale\": %" PRIu64 ", \"lost\": %" PRIu64 "}\n",
           run.pause / 1000, run.conflicts, run.failed, found.wrong + run.short_pages, found.stale,
           found.lost);
}

static const struct argp_option argp_options[] = {
    {"system", 'y', "NAME", 0, "quorate, quorate-http2, etcd, mongodb or redis (quorate)", 0},
    {"port", 'p', "PORT", 0, "on loopback; a client that fails goes on to the next one given", 0},
    {"spread", 'd', 0, 0, "the clients are divided among the ports from the start", 0},
    {"workload", 'w', "NAME", 0,
     "A, B, C, F, put, add, create, transfer, pay or list; fill or warm, each key once (A)", 0},
    {"level", 'l', "NAME", 0,
     "strong, majority or eventual; quorate-http2: also session, bounded or all (strong)", 0},
    {"clients", 'c', "N", 0, "one operation under way for each (64)", 0},
    {"keys", 'k', "N", 0, "how many there are (100000)", 0},
    {"uniform", 'u', 0, 0, "all keys are equally popular", 0},
    {"sequential", 'q', 0, 0, "use the keys in order", 0},
    {"prefix", 'n', "TEXT", 0, "with which all keys begin (user)", 0},
    {"accounts", 'a', "N", 0, "in each transfer (2)", 0},
    {"settlement", 'S', "KEY", 0, "takes the place of one account in every transfer", 0},
    {"fee", 'f', "KEY", 0, "one more account, which takes part in every transfer", 0},
    {"journal", 'j', "KEY", 0, "Quorate: the first ledger of every payment", 0},
    {"poor", 'o', 0, 0, "Quorate: a transfer is refused if its payer would owe more than 1", 0},
    {"keyed", 'i', 0, 0, "Quorate: writes have an Idempotency-Key", 0},
    {"seconds", 's', "N", 0, "to measure (1)", 0},
    {"count", 'N', "N", 0, "end earlier, when this many operations have begun", 0},
    {"ramp", 'r', "MS", 0, "not measured; the clients begin during its first half (0)", 0},
    {"patience", 't', "MS", 0, "after which a client gives up (30000)", 0},
    {"command", 'x', "JSON", 0, "MongoDB: only print the reply to this", 0},
    {0},
};

static void choose_by_name(int key, const char *name, struct argp_state *state)
{
    static const struct dialect *const dialects[] = {
        &quorate_dialect, &quorate_http2_dialect, &etcd_dialect, &mongodb_dialect, &redis_dialect};
    static const char *const levels[] = {"strong",  "majority", "eventual",
                                         "session", "bounded",  "all"};

    for (size_t i = 0; i < sizeof workloads / sizeof *workloads; i++) {
        if (key == 'w' && strcmp(name, workloads[i].name) == 0)
            options.workload = &workloads[i];
        else if (key == 'y' && i < 5 && strcmp(name, dialects[i]->name) == 0)
            options.dialect = dialects[i];
        else if (key == 'l' && i <= LEVEL_ALL && strcmp(name, levels[i]) == 0)
            options.level = (enum level)i;
        else
            continue;
        return;
    }
    argp_error(state, "%s is none of the names that --help shows for this option", name);
}

static void check_options(struct argp_state *state)
{
    const bool is_quorate =
        options.dialect == &quorate_dialect || options.dialect == &quorate_http2_dialect;

    if (options.port_count == 0 || !options.clients || !options.keys)
        argp_error(state, "--port, a client and a key are needed");
    if (options.is_keyed && !is_quorate)
        argp_error(state, "only Quorate has --keyed");
    if (options.workload->step >= STEP_ADD && !is_quorate && options.dialect != &etcd_dialect)
        argp_error(state, "only Quorate and etcd have the workload %s", options.workload->name);
    if (options.workload->step == STEP_PAY &&
        (!is_quorate || options.keys < 2 || options.accounts != 2 || options.fee != NULL))
        argp_error(state, "only Quorate has the workload pay, which is between two accounts");
    if (options.level >= LEVEL_SESSION && options.dialect != &quorate_http2_dialect)
        argp_error(state, "only quorate-http2 has this level");
    if (strlen(options.prefix) + NUMBER_DIGITS >= NAME_SIZE ||
        (options.fee != NULL && strlen(options.fee) >= NAME_SIZE) ||
        (options.journal != NULL && strlen(options.journal) >= NAME_SIZE) ||
        (options.settlement != NULL && strlen(options.settlement) >= NAME_SIZE))
        argp_error(state, "a prefix or account is too long: a key has at most %u bytes",
                   NAME_SIZE - 1);
    if (options.workload->step == STEP_TRANSFER &&
        (options.accounts < 2 || options.accounts >= ACCOUNTS_MAX ||
         options.accounts > options.keys))
        argp_error(state, "--accounts must be from 2 to %u, and at most --keys", ACCOUNTS_MAX - 1);
    if (options.command != NULL && options.dialect != &mongodb_dialect)
        argp_error(state, "only MongoDB takes --command");
}

static error_t parse_option(int key, char *value, struct argp_state *state)
{
    if (key == 'y' || key == 'w' || key == 'l')
        choose_by_name(key, value, state);
    else if (key == 'p' && options.port_count < PORTS_MAX)
        options.ports[options.port_count++] = number(value);
    else if (key == 'c')
        options.clients = number(value);
    else if (key == 'k')
        options.keys = number(value);
    else if (key == 's')
        options.seconds = number(value);
    else if (key == 'N')
        options.count = number(value);
    else if (key == 't')
        options.patience_ms = number(value);
    else if (key == 'u')
        options.is_uniform = true;
    else if (key == 'q')
        options.is_sequential = true;
    else if (key == 'n')
        options.prefix = value;
    else if (key == 'a')
        options.accounts = number(value);
    else if (key == 'f')
        options.fee = value;
    else if (key == 'j')
        options.journal = value;
    else if (key == 'S')
        options.settlement = value;
    else if (key == 'r')
        options.ramp_ms = number(value);
    else if (key == 'd')
        options.is_spread = true;
    else if (key == 'o')
        options.is_poor = true;
    else if (key == 'i')
        options.is_keyed = true;
    else if (key == 'x')
        options.command = value;
    else if (key == ARGP_KEY_END)
        check_options(state);
    else
        return ARGP_ERR_UNKNOWN;
    return 0;
}

int main(int argc, char **argv)
{
    static const struct argp argp = {.options = argp_options, .parser = parse_option};

    argp_parse(&argp, argc, argv, 0, NULL, NULL);
    run.judge = judge_new(options.keys, now_ns() ^ (uint64_t)getpid() << 40);
    samples_init(&run.all);
    samples_init(&run.writes);
    run_clients();
    report();
    return 0;
}
