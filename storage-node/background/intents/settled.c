#include "storage-node/background/intents/settled.h"

#include "quorate/gauge.h"
#include "quorate/own_namespace.h"
#include "storage-node/background/internal.h"

#define ANSWER_US 5000000u

static void end_round_if_complete(struct quo_server *server)
{
    struct quo_settled *settled = &server->background->settled;

    if (settled->question.waits > 0)
        return;
    settled->ms = settled->round_ms;
    settled->done_us = quo_mono_us(server->env);
    settled->has_failed = false;
    quo_collector_wake(server);
}

static void on_gauges(struct quo_server *server, struct quo_question *question,
                      const struct quo_peer_answer *answer)
{
    struct quo_settled *settled = &server->background->settled;
    struct quo_msg_gauges gauges;

    (void)question;
    if (answer->type != QUO_MESSAGE_GAUGES ||
        quo_msg_gauges_decode(answer->body, &gauges) != QUO_OK) {
        settled->has_failed = true;
        return;
    }
    settled->round_ms =
        QUO_MIN(settled->round_ms, quo_gauge_value(gauges.values, QUO_GAUGE_SETTLED_MS));
    end_round_if_complete(server);
}

static bool must_ask(const struct quo_server *server, const struct quo_exchange_peer *peer)
{
    return peer->replica != server->replica && !peer->has_left;
}

static bool reaches_all_nodes(const struct quo_server *server)
{
    const struct quo_exchanges *exchanges = server->background->exchanges;

    for (uint32_t i = 0; i < exchanges->peer_count; i++)
        if (!exchanges->peers[i].up && must_ask(server, &exchanges->peers[i]))
            return false;
    return true;
}

static void ask_all_nodes(struct quo_server *server)
{
    const struct quo_exchanges *exchanges = server->background->exchanges;
    const struct quo_msg_gauge message = {.count_max = QUO_GAUGE_COUNT};
    struct quo_settled *settled = &server->background->settled;
    const uint64_t id =
        quo_ask_begin_question(server, &settled->question, QUO_MESH_SETTLED, on_gauges, ANSWER_US);

    settled->round_ms = quo_intents_settled_ms(server);
    for (uint32_t i = 0; i < exchanges->peer_count; i++) {
        if (!must_ask(server, &exchanges->peers[i]))
            continue;
        settled->question.waits++;
        (void)quo_send_gauge(server->mesh, i, id, &message);
    }
    quo_ask_expect_one_answer_fewer(server, &settled->question);
    end_round_if_complete(server);
}

static bool may_have_batches(const struct quo_server *server)
{
    for (uint32_t i = 0; i < server->namespace_count; i++)
        if (server->namespaces[i]->kind == QUO_KIND_CAS &&
            strcmp(server->namespaces[i]->name, QUO_CLUSTER_NAMESPACE) != 0)
            return true;
    return false;
}

uint64_t quo_settled_in_cluster_ms(struct quo_server *server, uint64_t every_us)
{
    const struct quo_settled *settled = &server->background->settled;
    const bool is_due =
        settled->done_us == 0 || quo_mono_us(server->env) >= settled->done_us + every_us;

    if (server->background->exchanges == NULL || !may_have_batches(server))
        return UINT64_MAX;
    if (is_due && settled->question.waits == 0 && reaches_all_nodes(server))
        ask_all_nodes(server);
    return settled->ms;
}

bool quo_settled_is_expected(const struct quo_server *server)
{
    const struct quo_settled *settled = &server->background->settled;

    return settled->question.waits > 0 && !settled->has_failed;
}
