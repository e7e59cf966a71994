#include "proxy/cluster/survivors.h"

#include <stdlib.h>

#include "proxy/service/nodes/survey.h"

#define TIMEOUT_MS 3000u

struct survivors_call {
    struct quo_survivors *survivors;
    quo_state_fn *done;
    void *context;
    uint32_t judge; /* This node picks the winner if several proxies change the map at once. */
    uint32_t epoch;
    uint8_t *text; /* the next map */
    size_t len;
};

static void finish_call(struct survivors_call *call, const struct quo_state_answer *answer)
{
    const struct survivors_call last = *call;

    free(call);
    last.done(last.context, answer);
    free(last.text);
}

static void fail_call(struct survivors_call *call, enum quo_state_result result)
{
    finish_call(call, &(struct quo_state_answer){.result = result});
}

/* Asks nodes for a map newer than `epoch`, or sends them `text`, the map of that epoch. */
static enum quo_status request_or_send_map(struct survivors_call *call, const uint32_t *nodes,
                                           uint32_t count, uint32_t epoch, struct quo_slice text,
                                           quo_survey_fn *done)
{
    const struct quo_msg_map message = {.epoch = epoch, .text = text};
    const struct quo_survey_question question = {.answer_type = QUO_MESSAGE_MAPPED,
                                                 .node_count = count,
                                                 .nodes = nodes,
                                                 .timeout_ms = TIMEOUT_MS};

    return quo_survey_map(call->survivors->service, question, &message, done, call, NULL);
}

/* Reading */

static void pick_newest_map(void *context, const struct quo_survey_answer *answers, uint32_t count)
{
    struct survivors_call *call = context;
    const struct quo_map_snapshot *own = *call->survivors->newest;
    struct quo_state_answer newest = {.result = QUO_STATE_AWAY, .bytes = own->text};
    uint32_t epoch = own->map.epoch;

    for (uint32_t i = 0; i < count; i++) {
        struct quo_msg_mapped mapped;
        if (!answers[i].is_there || quo_msg_mapped_decode(answers[i].body, &mapped) != QUO_OK)
            continue;
        newest.result = QUO_STATE_DONE;
        if (mapped.epoch > epoch && mapped.text.len > 0) {
            epoch = mapped.epoch;
            newest.bytes = mapped.text;
        }
    }
    newest.version.hlc = epoch;
    finish_call(call, &newest);
}

static void get_newest_map_from_nodes(struct quo_cluster_state *state, enum quo_state_key key,
                                      quo_state_fn *done, void *context)
{
    struct quo_survivors *survivors = QUO_CONTAINER_OF(state, struct quo_survivors, state);
    const uint32_t epoch = (*survivors->newest)->map.epoch;
    struct survivors_call *call = calloc(1, sizeof *call);

    QUO_REQUIRE(key == QUO_STATE_MAP);
    if (call == NULL) {
        done(context, &(struct quo_state_answer){.result = QUO_STATE_AWAY});
        return;
    }
    *call = (struct survivors_call){.survivors = survivors, .done = done, .context = context};
    if (request_or_send_map(call, NULL, 0, epoch, quo_slice(NULL, 0), pick_newest_map) != QUO_OK)
        fail_call(call, QUO_STATE_AWAY);
}

/* Changing */

/* Checks that the node stored our map. Another proxy may have been first with the same epoch. */
static void on_map_read_back(void *context, const struct quo_survey_answer *answers, uint32_t count)
{
    struct survivors_call *call = context;
    struct quo_msg_mapped mapped;

    if (count != 1 || !answers[0].is_there ||
        quo_msg_mapped_decode(answers[0].body, &mapped) != QUO_OK)
        fail_call(call, QUO_STATE_UNKNOWN);
    else if (!quo_slice_equal(mapped.text, quo_slice(call->text, call->len)))
        fail_call(call, QUO_STATE_CHANGED);
    else
        finish_call(call, &(struct quo_state_answer){.result = QUO_STATE_DONE,
                                                     .version = {.hlc = call->epoch}});
}

static void on_map_delivered(void *context, const struct quo_survey_answer *answers, uint32_t count)
{
    struct survivors_call *call = context;

    if (count != 1 || !answers[0].is_there)
        fail_call(call, QUO_STATE_UNKNOWN);
    else if (request_or_send_map(call, &call->judge, 1, call->epoch - 1, quo_slice(NULL, 0),
                                 on_map_read_back) != QUO_OK)
        fail_call(call, QUO_STATE_UNKNOWN);
}

/* Cancelling a plan clears `leaving`, even for lost nodes, so the newest map is checked too. */
static bool is_node_leaving_or_lost(const struct quo_map *newest, const struct quo_node_info *node)
{
    const int at = quo_map_node(newest, node->replica);

    return node->leaving || (newest->plan.accept_loss && at >= 0 && newest->nodes[at].leaving);
}

/* Finds the node that decides [G2]. All proxies find the same one, in this map and later ones. */
static bool find_map_arbiter_node(struct survivors_call *call)
{
    const struct quo_map *own = call->survivors->map;
    struct quo_map_snapshot *next;
    char why[256];
    int judge = -1;

    if (quo_map_snapshot_parse(quo_slice(call->text, call->len), &next, why, sizeof why) != QUO_OK)
        return false;
    const struct quo_map *lossy =
        next->map.plan.accept_loss ? &next->map : &(*call->survivors->newest)->map;
    for (uint32_t i = 0; i < next->map.node_count; i++) {
        if (!is_node_leaving_or_lost(lossy, &next->map.nodes[i])) {
            judge = quo_map_node(own, next->map.nodes[i].replica);
            break;
        }
    }
    call->epoch = next->map.epoch;
    quo_map_snapshot_release(next);
    call->judge = (uint32_t)judge;
    return judge >= 0 && own->nodes[judge].port != 0;
}

static void store_map_on_arbiter_node(struct quo_cluster_state *state, enum quo_state_key key,
                                      struct quo_version version, struct quo_slice bytes,
                                      quo_state_fn *done, void *context)
{
    struct quo_survivors *survivors = QUO_CONTAINER_OF(state, struct quo_survivors, state);
    struct survivors_call *call = calloc(1, sizeof *call);
    uint8_t *text = malloc(bytes.len);

    (void)version; /* The next map's epoch follows from the version, and serves the same purpose. */
    QUO_REQUIRE(key == QUO_STATE_MAP);
    if (call == NULL || text == NULL) {
        free(call);
        free(text);
        done(context, &(struct quo_state_answer){.result = QUO_STATE_AWAY});
        return;
    }
    memcpy(text, bytes.data, bytes.len);
    *call = (struct survivors_call){
        .survivors = survivors, .done = done, .context = context, .text = text, .len = bytes.len};
    if (!find_map_arbiter_node(call) ||
        request_or_send_map(call, &call->judge, 1, call->epoch, quo_slice(text, bytes.len),
                            on_map_delivered) != QUO_OK)
        fail_call(call, QUO_STATE_AWAY);
}

void quo_survivors_init(struct quo_survivors *survivors, struct quo_service *service,
                        const struct quo_map *map, struct quo_map_snapshot *const *newest)
{
    static const struct quo_cluster_state_ops ops = {.get = get_newest_map_from_nodes,
                                                     .cas = store_map_on_arbiter_node};

    survivors->state.ops = &ops;
    survivors->service = service;
    survivors->map = map;
    survivors->newest = newest;
}
