#include "proxy/cluster/state/etcd/etcd.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "proxy/cluster/state/etcd/client.h"
#include "proxy/cluster/state/etcd/condition.h"
#include "proxy/cluster/state/etcd/message.h"
#include "quorate/limits.h"
#include "quorate/log.h"

#define CALL_US 6000000u /* After this time a call tries no further endpoint. */
/* No value ever has this revision, so a compare-and-set with it always fails. */
#define REVISION_OF_NONE ((uint64_t)INT64_MAX)

/* A call belongs to its event loop, except while it is queued for or served by the thread. */
struct etcd_call {
    struct quo_task task;
    struct etcd_call *next;
    struct quo_mailbox *mailbox;
    enum quo_state_key key;
    bool is_cas;
    uint64_t revision;
    uint8_t *bytes;
    size_t len;
    uint64_t until_us;
    quo_state_fn *done;
    void *context;
    enum quo_state_result result;
    struct quo_etcd_value value;
};

struct quo_etcd {
    uint64_t cluster;
    pthread_t thread;
    struct quo_etcd_client *client; /* Used only by the thread. */
    pthread_mutex_t mutex;          /* Protects everything below. */
    pthread_cond_t changed;
    struct quo_etcd_condition condition;
    struct etcd_call *first, **last;
    uint32_t waiting;
    bool ends;
};

static uint64_t now_us(void)
{
    struct timespec now;

    clock_gettime(CLOCK_BOOTTIME, &now);
    return (uint64_t)now.tv_sec * 1000000 + (uint64_t)now.tv_nsec / 1000;
}

/* One call */

static bool is_stored_value_ours(const struct etcd_call *call)
{
    return call->value.revision != 0 && call->value.len == call->len &&
           memcmp(call->value.bytes, call->bytes, call->len) == 0;
}

/* `is_unsure` means that the change may have taken effect through an earlier endpoint. */
static bool parse_call_result(struct etcd_call *call, const char *text, bool is_unsure)
{
    if (!call->is_cas) {
        call->result = QUO_STATE_DONE;
        return quo_etcd_parse_get_response(text, &call->value);
    }
    if (!quo_etcd_parse_cas_response(text, &call->value))
        return false;
    if (call->value.is_put || (is_unsure && is_stored_value_ours(call)))
        call->result = QUO_STATE_DONE;
    else
        call->result = is_unsure ? QUO_STATE_UNKNOWN : QUO_STATE_CHANGED;
    return true;
}

static void format_etcd_key(const struct quo_etcd *etcd, enum quo_state_key key, char out[64])
{
    static const char *const names[] = {
        [QUO_STATE_MAP] = "map", [QUO_STATE_MOVER] = "mover", [QUO_STATE_ID] = "id"};

    snprintf(out, 64, "/quorate/%016" PRIx64 "/%s", etcd->cluster, names[key]);
}

static enum quo_etcd_reply
send_call_to_endpoint(struct quo_etcd *etcd, const struct etcd_call *call, struct quo_text *answer)
{
    struct quo_text question = {0};
    enum quo_etcd_reply reply;
    char key[64];

    format_etcd_key(etcd, call->key, key);
    if (call->is_cas)
        quo_etcd_format_cas_request(quo_slice_of(key), call->revision,
                                    quo_slice(call->bytes, call->len), &question);
    else
        quo_etcd_format_get_request(quo_slice_of(key), &question);
    reply = quo_etcd_client_send_request(etcd->client, call->is_cas ? "kv/txn" : "kv/range",
                                         &question, answer);
    quo_text_free(&question);
    return reply;
}

/* An error reported by one endpoint is more useful than another endpoint's silence. */
static void note_endpoint_failure(const struct quo_etcd *etcd, bool is_garbled,
                                  struct quo_etcd_end *end, char why[QUO_ETCD_ERROR_MAX])
{
    const bool was_answered = quo_etcd_client_is_server_error(etcd->client);

    if (end->was_answered && !was_answered)
        return;
    end->was_answered = was_answered;
    snprintf(why, QUO_ETCD_ERROR_MAX, "%s",
             is_garbled ? "its answer cannot be understood"
                        : quo_etcd_client_last_error(etcd->client));
}

/* Tries the endpoints in turn until one serves the call. Returns the worst of the failures. */
static enum quo_etcd_reply try_each_endpoint(struct quo_etcd *etcd, struct etcd_call *call,
                                             struct quo_etcd_end *end, char why[QUO_ETCD_ERROR_MAX])
{
    enum quo_etcd_reply worst = QUO_ETCD_NONE;

    *end = (struct quo_etcd_end){.change_size = call->is_cas ? call->len + 1 : 0, .why = why};
    for (uint32_t i = 0; i < quo_etcd_client_count_endpoints(etcd->client); i++) {
        struct quo_text answer = {0};
        enum quo_etcd_reply reply;

        if (i > 0 && now_us() >= call->until_us)
            break;
        reply = send_call_to_endpoint(etcd, call, &answer);
        end->is_good = reply == QUO_ETCD_GOOD &&
                       parse_call_result(call, answer.data, worst >= QUO_ETCD_DECIDED);
        quo_text_free(&answer);
        if (end->is_good)
            break;
        note_endpoint_failure(etcd, reply == QUO_ETCD_GOOD, end, why);
        worst = QUO_MAX(worst, reply == QUO_ETCD_GOOD ? QUO_ETCD_LOST : reply);
        quo_etcd_client_switch_endpoint(etcd->client);
    }
    return worst;
}

/* Reads the value, to find out whether a change with an unknown outcome took effect. */
static enum quo_state_result read_back_unsure_write(struct quo_etcd *etcd, struct etcd_call *call)
{
    struct etcd_call read = {.key = call->key, .until_us = now_us() + CALL_US};
    char why[QUO_ETCD_ERROR_MAX];
    struct quo_etcd_end end;

    try_each_endpoint(etcd, &read, &end, why);
    call->value = read.value;
    if (end.is_good && is_stored_value_ours(call))
        return QUO_STATE_DONE;
    /* Another revision means that another proxy changed the value, perhaps after our change. */
    return end.is_good && call->value.revision == call->revision ? QUO_STATE_AWAY
                                                                 : QUO_STATE_UNKNOWN;
}

/* On failure, `why` holds the reason, and the result points to it. */
static struct quo_etcd_end execute_call(struct quo_etcd *etcd, struct etcd_call *call,
                                        char why[QUO_ETCD_ERROR_MAX])
{
    struct quo_etcd_end end;
    const enum quo_etcd_reply worst = try_each_endpoint(etcd, call, &end, why);

    if (end.is_good)
        return end;
    if (!call->is_cas || worst < QUO_ETCD_DECIDED)
        call->result = QUO_STATE_AWAY;
    else
        call->result =
            worst == QUO_ETCD_DECIDED ? read_back_unsure_write(etcd, call) : QUO_STATE_UNKNOWN;
    return end;
}

/* The thread */

static void update_and_log_health(struct quo_etcd *etcd, const struct quo_etcd_end *end)
{
    char quoted[2 * QUO_ETCD_ERROR_MAX];
    enum quo_etcd_news news;

    pthread_mutex_lock(&etcd->mutex);
    news = quo_etcd_condition_record_call(&etcd->condition, end, now_us());
    pthread_mutex_unlock(&etcd->mutex);
    if (news == QUO_ETCD_IS_BACK)
        quo_log(QUO_LOG_INFO, "etcd.back", "endpoint=%s", quo_etcd_client_endpoint(etcd->client));
    else if (news != QUO_ETCD_NO_NEWS)
        quo_log(QUO_LOG_WARN, news == QUO_ETCD_IS_AWAY ? "etcd.away" : "etcd.takes_no_changes",
                "why=%s wait=\"changes of the cluster\" do=\"check etcd; reads and writes of data "
                "are not affected\"",
                quo_log_quote(quo_slice_of(end->why), quoted, sizeof quoted));
}

/* Sends a change that can never match, to test whether etcd has room for it and permits it. */
static void probe_etcd_with_write(struct quo_etcd *etcd)
{
    struct etcd_call call = {.key = QUO_STATE_MAP, .is_cas = true, .revision = REVISION_OF_NONE};
    char why[QUO_ETCD_ERROR_MAX];
    struct quo_etcd_end end;

    pthread_mutex_lock(&etcd->mutex);
    call.len = quo_etcd_condition_due_probe_size(&etcd->condition, now_us());
    pthread_mutex_unlock(&etcd->mutex);
    if (call.len == 0 || (call.bytes = calloc(1, call.len)) == NULL)
        return;
    call.until_us = now_us() + CALL_US;
    end = execute_call(etcd, &call, why);
    update_and_log_health(etcd, &end);
    free(call.bytes);
    free(call.value.bytes);
}

/* Waits for the next call. Returns NULL when the thread must end. */
static struct etcd_call *wait_for_next_call(struct quo_etcd *etcd)
{
    pthread_mutex_lock(&etcd->mutex);
    while (etcd->first == NULL && !etcd->ends)
        pthread_cond_wait(&etcd->changed, &etcd->mutex);
    struct etcd_call *call = etcd->first;
    if (call != NULL) {
        etcd->first = call->next;
        if (etcd->first == NULL)
            etcd->last = &etcd->first;
        etcd->waiting--;
    }
    pthread_mutex_unlock(&etcd->mutex);
    return call;
}

static void *run_worker_thread(void *context)
{
    struct quo_etcd *etcd = context;
    char why[QUO_ETCD_ERROR_MAX];
    struct etcd_call *call;

    while ((call = wait_for_next_call(etcd)) != NULL) {
        if (now_us() < call->until_us) {
            const struct quo_etcd_end end = execute_call(etcd, call, why);
            update_and_log_health(etcd, &end);
        }
        call->mailbox->ops->post(call->mailbox, &call->task);
        probe_etcd_with_write(etcd);
    }
    return NULL;
}

/* The loops */

static void free_call(struct etcd_call *call)
{
    free(call->bytes);
    free(call->value.bytes);
    free(call);
}

static void deliver_call_result(struct quo_task *task)
{
    struct etcd_call *call = QUO_CONTAINER_OF(task, struct etcd_call, task);
    struct quo_state_answer said = {.result = call->result};

    if (call->result == QUO_STATE_DONE) {
        said.version.hlc = call->value.revision;
        if (!call->is_cas)
            said.bytes = quo_slice(call->value.bytes, call->value.len);
    }
    call->done(call->context, &said);
    free_call(call);
}

static bool enqueue_call(struct quo_etcd *etcd, struct etcd_call *call)
{
    pthread_mutex_lock(&etcd->mutex);
    const bool has_room = etcd->waiting < QUO_ETCD_CALLS_MAX;
    if (has_room) {
        etcd->waiting++;
        *etcd->last = call;
        etcd->last = &call->next;
        pthread_cond_signal(&etcd->changed);
    }
    pthread_mutex_unlock(&etcd->mutex);
    return has_room;
}

static void submit_call(struct quo_cluster_state *state, const struct etcd_call *wanted,
                        struct quo_slice bytes)
{
    struct quo_etcd_state *own = QUO_CONTAINER_OF(state, struct quo_etcd_state, state);
    const struct quo_state_answer away = {.result = QUO_STATE_AWAY};
    struct etcd_call *call = malloc(sizeof *call);

    if (call != NULL) {
        *call = *wanted;
        call->task.run = deliver_call_result;
        call->mailbox = own->mailbox;
        call->until_us = now_us() + CALL_US;
        call->result = QUO_STATE_AWAY;
        call->len = bytes.len;
        call->bytes = malloc(bytes.len + 1);
        if (call->bytes != NULL && bytes.len > 0)
            memcpy(call->bytes, bytes.data, bytes.len);
        if (call->bytes != NULL && enqueue_call(own->etcd, call))
            return;
        free_call(call);
    }
    wanted->done(wanted->context, &away);
}

static void get_state(struct quo_cluster_state *state, enum quo_state_key key, quo_state_fn *done,
                      void *context)
{
    const struct etcd_call call = {.key = key, .done = done, .context = context};

    submit_call(state, &call, quo_slice(NULL, 0));
}

static void compare_and_set_state(struct quo_cluster_state *state, enum quo_state_key key,
                                  struct quo_version version, struct quo_slice bytes,
                                  quo_state_fn *done, void *context)
{
    const struct etcd_call call = {
        .key = key, .is_cas = true, .revision = version.hlc, .done = done, .context = context};

    submit_call(state, &call, bytes);
}

static void describe_etcd_trouble(struct quo_cluster_state *state, struct quo_state_trouble *ret)
{
    struct quo_etcd *etcd = QUO_CONTAINER_OF(state, struct quo_etcd_state, state)->etcd;

    pthread_mutex_lock(&etcd->mutex);
    quo_etcd_condition_describe(&etcd->condition, now_us(), ret);
    pthread_mutex_unlock(&etcd->mutex);
}

void quo_etcd_state_init(struct quo_etcd_state *state, struct quo_etcd *etcd,
                         struct quo_mailbox *mailbox)
{
    static const struct quo_cluster_state_ops ops = {
        .get = get_state, .cas = compare_and_set_state, .describe_trouble = describe_etcd_trouble};

    *state = (struct quo_etcd_state){
        .state = {.ops = &ops, .service = "etcd"}, .etcd = etcd, .mailbox = mailbox};
}

/* Setup and teardown */

static void free_etcd(struct quo_etcd *etcd)
{
    quo_etcd_client_free(etcd->client);
    pthread_cond_destroy(&etcd->changed);
    pthread_mutex_destroy(&etcd->mutex);
    free(etcd);
}

enum quo_status quo_etcd_new(const struct quo_etcd_options *options, struct quo_etcd **ret,
                             char *why, size_t why_size)
{
    struct quo_etcd *etcd = calloc(1, sizeof *etcd);
    enum quo_status status;

    snprintf(why, why_size, "cannot be used: out of memory");
    if (etcd == NULL)
        return QUO_NO_MEMORY;
    etcd->cluster = options->cluster;
    etcd->last = &etcd->first;
    pthread_mutex_init(&etcd->mutex, NULL);
    pthread_cond_init(&etcd->changed, NULL);
    status = quo_etcd_client_new(options, &etcd->client, why, why_size);
    if (status == QUO_OK && pthread_create(&etcd->thread, NULL, run_worker_thread, etcd) == 0) {
        *ret = etcd;
        return QUO_OK;
    }
    if (status == QUO_OK) {
        snprintf(why, why_size, "cannot be used: no thread can be started");
        status = QUO_NO_MEMORY;
    }
    free_etcd(etcd);
    return status;
}

void quo_etcd_free(struct quo_etcd *etcd)
{
    if (etcd == NULL)
        return;
    pthread_mutex_lock(&etcd->mutex);
    etcd->ends = true;
    pthread_cond_signal(&etcd->changed);
    pthread_mutex_unlock(&etcd->mutex);
    pthread_join(etcd->thread, NULL);
    free_etcd(etcd);
}
