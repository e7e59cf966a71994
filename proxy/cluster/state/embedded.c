#include "proxy/cluster/state/embedded.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "quorate/log.h"

#define TIMEOUT_MS 3000u

struct embedded_call {
    struct quo_embedded_state *embedded;
    quo_state_fn *done;
    void *context;
};

static void finish_call(struct embedded_call *call, const struct quo_state_answer *answer)
{
    const struct embedded_call last = *call;

    free(call);
    last.done(last.context, answer);
}

static enum quo_state_result state_result_of(const struct quo_response *response)
{
    switch (response->verdict) {
    case QUO_VERDICT_FOUND:
    case QUO_VERDICT_ABSENT:
    case QUO_VERDICT_WRITTEN:
        return QUO_STATE_DONE;
    case QUO_VERDICT_DECLINED:
        return QUO_STATE_CHANGED;
    case QUO_VERDICT_UNAVAILABLE:
    case QUO_VERDICT_TIMEOUT:
    case QUO_VERDICT_REFUSED:
    case QUO_VERDICT_UNSATISFIED:
        break;
    }
    return response->outcome == QUO_UNKNOWN ? QUO_STATE_UNKNOWN : QUO_STATE_AWAY;
}

static bool is_state_kept_elsewhere(struct quo_cluster_state *state)
{
    struct quo_embedded_state *embedded = QUO_CONTAINER_OF(state, struct quo_embedded_state, state);

    return quo_wall_ms(embedded->env) < atomic_load(embedded->elsewhere_until_ms);
}

static bool is_external_store_marker(struct quo_slice bytes)
{
    const struct quo_slice begin = quo_slice_of(QUO_STATE_ELSEWHERE);

    return bytes.len >= begin.len && memcmp(bytes.data, begin.data, begin.len) == 0;
}

/*
 * While the mark is fresh, the state is kept elsewhere and the read returns AWAY. An expired mark
 * reads as an empty state.
 */
static void handle_external_store_marker(struct quo_embedded_state *embedded,
                                         struct quo_state_answer *said)
{
    const bool is_own = quo_slice_equal(said->bytes, quo_slice_of(embedded->mark));
    const uint64_t until_ms =
        quo_version_ms(said->version) + (is_own ? QUO_STATE_RENEW_MS : QUO_STATE_FRESH_MS);

    if (!is_external_store_marker(said->bytes))
        return;
    if (quo_wall_ms(embedded->env) >= until_ms) {
        said->bytes = quo_slice(NULL, 0);
        return;
    }
    if (!is_own && !is_state_kept_elsewhere(&embedded->state))
        quo_log(QUO_LOG_WARN, "state.elsewhere",
                "why=\"other proxies keep the cluster's state in %s\" "
                "do=\"give all proxies the same settings etcd.*, and restart those that had "
                "others\"",
                embedded->mark[0] != '\0' ? "another etcd than this one"
                                          : "etcd, and this one does not");
    if (!is_own)
        atomic_store(embedded->elsewhere_until_ms, until_ms);
    *said = (struct quo_state_answer){.result = QUO_STATE_AWAY};
}

static void on_state_response(void *context, const struct quo_response *response)
{
    struct embedded_call *call = context;
    struct quo_state_answer said = {.result = state_result_of(response)};

    if (said.result == QUO_STATE_DONE && response->verdict != QUO_VERDICT_ABSENT)
        said.version = response->receipt.version;
    if (response->verdict == QUO_VERDICT_FOUND)
        said.bytes = response->record.value;
    handle_external_store_marker(call->embedded, &said);
    finish_call(call, &said);
}

static void submit_state_request(struct quo_cluster_state *state, enum quo_state_key key,
                                 struct quo_request *request, quo_state_fn *done, void *context)
{
    static const char *const names[] = {
        [QUO_STATE_MAP] = "map",       [QUO_STATE_MOVER] = "mover",
        [QUO_STATE_TOKENS] = "tokens", [QUO_STATE_BACKUPS] = "backups",
        [QUO_STATE_COPIES] = "copies", [QUO_STATE_INSTANCES] = "instances"};
    struct quo_embedded_state *embedded = QUO_CONTAINER_OF(state, struct quo_embedded_state, state);
    const struct quo_ask ask = quo_ask_of_level(QUO_LEVEL_STRONG, TIMEOUT_MS);
    const struct quo_state_answer away = {.result = QUO_STATE_AWAY};
    const bool is_write = request->type != QUO_REQUEST_GET;
    struct embedded_call *call = malloc(sizeof *call);
    char why[256];

    if (call == NULL) {
        done(context, &away);
        return;
    }
    *call = (struct embedded_call){embedded, done, context};
    request->ns = quo_map_cluster_namespace(embedded->map);
    request->key = quo_slice_of(names[key]);
    if (request->ns == NULL ||
        quo_consistency_resolve(request->ns, &ask, is_write, &request->consistency, why,
                                sizeof why) != QUO_OK ||
        quo_service_submit(embedded->service, request, on_state_response, call, NULL) != QUO_OK)
        finish_call(call, &away);
}

static void get_state(struct quo_cluster_state *state, enum quo_state_key key, quo_state_fn *done,
                      void *context)
{
    struct quo_request request = {.type = QUO_REQUEST_GET};

    submit_state_request(state, key, &request, done, context);
}

static void compare_and_set_state(struct quo_cluster_state *state, enum quo_state_key key,
                                  struct quo_version version, struct quo_slice bytes,
                                  quo_state_fn *done, void *context)
{
    struct quo_request request = {
        .type = QUO_REQUEST_PUT,
        .write = {.type = QUO_CHANGE_PUT, .condition = QUO_CONDITION_ABSENT, .value = bytes},
    };

    if (!quo_version_is_none(version)) {
        request.write.condition = QUO_CONDITION_TAGS;
        request.write.tag_count = 1;
        request.write.tags[0] = version;
    }
    submit_state_request(state, key, &request, done, context);
}

void quo_embedded_state_init(struct quo_embedded_state *embedded, struct quo_env *env,
                             struct quo_service *service, const struct quo_map *map,
                             _Atomic uint64_t *elsewhere_until_ms)
{
    static const struct quo_cluster_state_ops ops = {
        .get = get_state, .cas = compare_and_set_state, .is_elsewhere = is_state_kept_elsewhere};

    embedded->state.ops = &ops;
    embedded->env = env;
    embedded->mark[0] = '\0';
    embedded->elsewhere_until_ms = elsewhere_until_ms;
    embedded->service = service;
    embedded->map = map;
}
