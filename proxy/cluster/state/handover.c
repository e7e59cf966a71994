#include "proxy/cluster/state/handover.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "quorate/map_snapshot.h"

#define ROUNDS_MAX 4u

/* A read of the map, which first checks what the nodes have stored. */
struct handover_read {
    struct quo_handover *handover;
    quo_state_fn *done;
    void *context;
    struct quo_version version; /* The version of the nodes' value. */
    uint8_t *text;              /* The map that the nodes have. */
    size_t len;
    uint32_t epoch; /* That map's epoch. */
    uint32_t rounds;
};

static void read_embedded_map(struct handover_read *call);
static void read_external_store_id(struct handover_read *call);

/* From here on, the external service holds the authoritative state. */
static void finish_by_reading_external_map(struct handover_read *call)
{
    const struct handover_read last = *call;
    struct quo_cluster_state *service = last.handover->service;

    last.handover->checked_us = quo_mono_us(last.handover->nodes->env);
    free(last.text);
    free(call);
    service->ops->get(service, QUO_STATE_MAP, last.done, last.context);
}

static void fail_as_unavailable(struct handover_read *call)
{
    const struct handover_read last = *call;

    free(last.text);
    free(call);
    last.done(last.context, &(struct quo_state_answer){.result = QUO_STATE_AWAY});
}

static void retry_handover(struct handover_read *call)
{
    free(call->text);
    call->text = NULL;
    if (++call->rounds < ROUNDS_MAX)
        read_embedded_map(call);
    else
        fail_as_unavailable(call);
}

static void on_external_store_marker_written(void *context, const struct quo_state_answer *answer)
{
    if (answer->result == QUO_STATE_DONE)
        finish_by_reading_external_map(context);
    else
        retry_handover(context);
}

static void mark_state_as_external(struct handover_read *call)
{
    struct quo_cluster_state *nodes = &call->handover->nodes->state;

    nodes->ops->cas(nodes, QUO_STATE_MAP, call->version, quo_slice_of(call->handover->nodes->mark),
                    on_external_store_marker_written, call);
}

static void on_map_copied(void *context, const struct quo_state_answer *answer)
{
    if (answer->result == QUO_STATE_DONE)
        mark_state_as_external(context);
    else
        retry_handover(context);
}

/* Returns 0 if the text is not a valid map. */
static uint32_t parse_map_epoch(struct quo_slice text)
{
    struct quo_map_snapshot *snapshot;
    char why[256];

    if (text.len == 0 || quo_map_snapshot_parse(text, &snapshot, why, sizeof why) != QUO_OK)
        return 0;
    const uint32_t epoch = snapshot->map.epoch;
    quo_map_snapshot_release(snapshot);
    return epoch;
}

static void on_external_map_read(void *context, const struct quo_state_answer *answer)
{
    struct handover_read *call = context;
    struct quo_cluster_state *service = call->handover->service;

    if (answer->result != QUO_STATE_DONE)
        fail_as_unavailable(call);
    else if (parse_map_epoch(answer->bytes) >= call->epoch)
        mark_state_as_external(call);
    else
        service->ops->cas(service, QUO_STATE_MAP, answer->version, quo_slice(call->text, call->len),
                          on_map_copied, call);
}

static void copy_map_to_external(struct handover_read *call, struct quo_slice text)
{
    struct quo_cluster_state *service = call->handover->service;

    call->epoch = parse_map_epoch(text);
    call->text = malloc(text.len);
    call->len = text.len;
    if (call->text == NULL || call->epoch == 0) {
        fail_as_unavailable(call);
        return;
    }
    memcpy(call->text, text.data, text.len);
    service->ops->get(service, QUO_STATE_MAP, on_external_map_read, call);
}

static void on_embedded_map_read(void *context, const struct quo_state_answer *answer)
{
    struct handover_read *call = context;

    call->version = answer->version;
    if (quo_state_do_peers_use_other_store(&call->handover->nodes->state))
        fail_as_unavailable(call);
    /* Our mark is fresh, or the nodes' state is unavailable to other proxies too. */
    else if (answer->result != QUO_STATE_DONE)
        finish_by_reading_external_map(call);
    else if (answer->bytes.len == 0)
        mark_state_as_external(call);
    else
        copy_map_to_external(call, answer->bytes);
}

static void read_embedded_map(struct handover_read *call)
{
    struct quo_cluster_state *nodes = &call->handover->nodes->state;

    nodes->ops->get(nodes, QUO_STATE_MAP, on_embedded_map_read, call);
}

/* The service's id */

static void on_store_id_written(void *context, const struct quo_state_answer *answer)
{
    struct handover_read *call = context;

    if (answer->result == QUO_STATE_AWAY || ++call->rounds == ROUNDS_MAX)
        fail_as_unavailable(call);
    else
        read_external_store_id(call);
}

static void on_store_id_read(void *context, const struct quo_state_answer *answer)
{
    struct handover_read *call = context;
    struct quo_handover *handover = call->handover;
    struct quo_cluster_state *service = handover->service;
    char id[17];

    if (answer->result != QUO_STATE_DONE) {
        fail_as_unavailable(call);
    } else if (answer->bytes.len == 0) {
        snprintf(id, sizeof id, "%016" PRIx64, quo_random(handover->nodes->env));
        service->ops->cas(service, QUO_STATE_ID, answer->version, quo_slice_of(id),
                          on_store_id_written, call);
    } else {
        snprintf(handover->nodes->mark, sizeof handover->nodes->mark, QUO_STATE_ELSEWHERE "%.*s",
                 (int)QUO_MIN(answer->bytes.len, sizeof id - 1), (const char *)answer->bytes.data);
        read_embedded_map(call);
    }
}

static void read_external_store_id(struct handover_read *call)
{
    struct quo_cluster_state *service = call->handover->service;

    service->ops->get(service, QUO_STATE_ID, on_store_id_read, call);
}

static bool is_state_kept_elsewhere(struct quo_cluster_state *state)
{
    return quo_state_do_peers_use_other_store(
        &QUO_CONTAINER_OF(state, struct quo_handover, state)->nodes->state);
}

static void get_state_after_handover(struct quo_cluster_state *state, enum quo_state_key key,
                                     quo_state_fn *done, void *context)
{
    struct quo_handover *handover = QUO_CONTAINER_OF(state, struct quo_handover, state);
    const uint64_t now_us = quo_mono_us(handover->nodes->env);
    struct handover_read *call;

    if (key != QUO_STATE_MAP && is_state_kept_elsewhere(state)) {
        done(context, &(struct quo_state_answer){.result = QUO_STATE_AWAY});
        return;
    }
    if (key != QUO_STATE_MAP || quo_map_cluster_namespace(handover->nodes->map) == NULL ||
        (handover->checked_us != 0 &&
         now_us - handover->checked_us < QUO_STATE_RENEW_MS * UINT64_C(1000))) {
        handover->service->ops->get(handover->service, key, done, context);
        return;
    }
    call = calloc(1, sizeof *call);
    if (call == NULL) {
        done(context, &(struct quo_state_answer){.result = QUO_STATE_AWAY});
        return;
    }
    *call = (struct handover_read){.handover = handover, .done = done, .context = context};
    if (strcmp(handover->nodes->mark, QUO_STATE_ELSEWHERE) == 0)
        read_external_store_id(call);
    else
        read_embedded_map(call);
}

static void compare_and_set_external(struct quo_cluster_state *state, enum quo_state_key key,
                                     struct quo_version version, struct quo_slice bytes,
                                     quo_state_fn *done, void *context)
{
    struct quo_handover *handover = QUO_CONTAINER_OF(state, struct quo_handover, state);

    handover->service->ops->cas(handover->service, key, version, bytes, done, context);
}

static void describe_external_trouble(struct quo_cluster_state *state,
                                      struct quo_state_trouble *ret)
{
    struct quo_handover *handover = QUO_CONTAINER_OF(state, struct quo_handover, state);

    handover->service->ops->describe_trouble(handover->service, ret);
}

void quo_handover_init(struct quo_handover *handover, struct quo_cluster_state *service,
                       struct quo_embedded_state *nodes)
{
    static const struct quo_cluster_state_ops ops = {.get = get_state_after_handover,
                                                     .cas = compare_and_set_external,
                                                     .describe_trouble = describe_external_trouble,
                                                     .is_elsewhere = is_state_kept_elsewhere};

    snprintf(nodes->mark, sizeof nodes->mark, QUO_STATE_ELSEWHERE); /* The id has yet to be read. */
    *handover = (struct quo_handover){
        .state = {.ops = &ops, .service = service->service}, .service = service, .nodes = nodes};
}
