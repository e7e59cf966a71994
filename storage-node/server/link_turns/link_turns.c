#include <stdlib.h>

#include "api/shared/base/list.h"
#include "quorate/collection.h"
#include "quorate/own_namespace.h"
#include "storage-node/server/internal.h"

/* A namespace that has the node to itself may leave so many times `unsent_bytes` at a link. That
 * is a proxy's whole window, so a steady reader pays for no second reads. */
#define ALONE_FACTOR 8u
#define SHARED_US 1000000u /* A namespace counts as active for this long after a request. */
/* Reads expire only while their answers add up to so many times `unsent_bytes`. Fewer are no crowd,
 * but a slow line whose readers may be patient. */
#define CROWD_FACTOR 64u
#define REREADS_MAX 16u /* So many second reads may be under way for one link. */
/* A second read may fail or find a slow disk, so its room is kept only for this long. */
#define RESERVED_US 100000u

struct waiting_read {
    struct quo_fair_item item; /* It comes first, so that the queue's pointer is this struct's. */
    uint64_t since_us;
    struct quo_parked *parked;
    quo_reread_fn *reread;
};

/* Each link has its own queue, so that a slow proxy holds up no other. */
struct quo_link_queue {
    struct quo_link_queue *next;
    uint64_t peer;
    uint64_t waiting_bytes;               /* The sizes of the answers that wait, added up. */
    uint64_t reserved, reserved_until_us; /* The room for the answers that are being read again. */
    struct quo_fair_queue fair;
};

void quo_link_turns_note_namespace(struct quo_server *server, const struct quo_namespace *ns)
{
    struct quo_link_turns *turns = &server->link_turns;
    const uint32_t id = quo_collection_base(ns->id);

    if (id == turns->last_ns || quo_namespace_is_hidden(ns))
        return;
    if (turns->last_ns != 0)
        turns->shared_until_us = quo_mono_us(server->env) + SHARED_US;
    turns->last_ns = id;
}

static bool takes_turns(const struct quo_server *server, uint64_t peer)
{
    return server->unsent != NULL && server->overload.limits != NULL && peer != QUO_PEER_SELF &&
           !QUO_MUTANT(LINK_TAKES_ALL);
}

bool quo_link_turns_are_shared(const struct quo_server *server)
{
    return quo_mono_us(server->env) < server->link_turns.shared_until_us;
}

static uint32_t unsent_max(const struct quo_server *server)
{
    return server->overload.limits->unsent_bytes *
           (quo_link_turns_are_shared(server) ? 1 : ALONE_FACTOR);
}

static bool has_room(const struct quo_server *server, uint64_t peer, uint64_t reserved)
{
    return server->unsent(server->transport, peer) + reserved < unsent_max(server);
}

static struct quo_link_queue *find_queue(const struct quo_server *server, uint64_t peer)
{
    struct quo_link_queue *queue = server->link_turns.queues;

    while (queue != NULL && queue->peer != peer)
        queue = queue->next;
    return queue;
}

static struct quo_link_queue *add_queue(struct quo_server *server, uint64_t peer)
{
    struct quo_link_queue *queue = calloc(1, sizeof *queue);

    if (queue == NULL)
        return NULL;
    queue->peer = peer;
    /* Each read counts as one byte, so a namespace gets half of the requests that a link allows. */
    queue->fair.bytes_max = QUO_CONN_IN_FLIGHT_MAX;
    queue->fair.guaranteed = 1;
    QUO_CHAIN_APPEND(server->link_turns.queues, queue);
    return queue;
}

static void free_read(struct quo_link_queue *queue, struct waiting_read *read)
{
    queue->waiting_bytes -= read->item.cost;
    free(read->parked);
    free(read);
}

static bool enqueue_read(struct quo_server *server, struct quo_link_queue *queue,
                         const struct quo_data_request *request, uint32_t bytes,
                         quo_reread_fn *reread)
{
    const uint64_t now_us = quo_mono_us(server->env);
    const struct quo_namespace *ns =
        quo_request_namespace(server, quo_collection_base(request->ns_id));
    struct waiting_read *read = ns != NULL ? malloc(sizeof *read) : NULL;

    if (read == NULL)
        return false;
    *read = (struct waiting_read){
        .item = {.expires_us = now_us + server->overload.limits->wait_ms * UINT64_C(1000),
                 .cost = bytes,
                 .bytes = 1,
                 .flow = (uint16_t)(ns - server->namespaces_known),
                 .weight = QUO_MAX(ns->weight, 1),
                 .is_large = bytes > QUO_COST_SMALL_MAX,
                 .continues = request->reserved != 0},
        .since_us = now_us,
        .parked = quo_request_park(request),
        .reread = reread,
    };
    queue->waiting_bytes += bytes;
    if (read->parked == NULL || !quo_fair_add(&queue->fair, &read->item)) {
        free_read(queue, read);
        return false;
    }
    quo_link_turns_note_namespace(server, ns);
    quo_count(&server->stats.queued, 1);
    return true;
}

static void refuse_read(struct quo_server *server, const struct quo_data_request *request)
{
    QUO_PROBE(LINK_REFUSED);
    quo_count(&server->stats.queue_refused, 1);
    quo_request_refuse(server, request, QUO_BUSY);
}

/* A read whose turn has come waits again only if the link is in danger, as when values have grown.
 */
static bool may_send(const struct quo_server *server, const struct quo_link_queue *queue,
                     const struct quo_data_request *request)
{
    if (request->reserved != 0)
        return server->unsent(server->transport, request->peer) < QUO_OUTBOX_MAX / 2;
    return (queue == NULL || queue->fair.count == 0) && has_room(server, request->peer, 0);
}

bool quo_link_turns_ask(struct quo_server *server, const struct quo_data_request *request,
                        size_t bytes, quo_reread_fn *reread)
{
    struct quo_link_queue *queue = find_queue(server, request->peer);

    if (queue != NULL)
        queue->reserved -= QUO_MIN(queue->reserved, request->reserved);
    if (!takes_turns(server, request->peer) || bytes <= server->overload.limits->small_answer ||
        may_send(server, queue, request))
        return true;
    if (queue == NULL)
        queue = add_queue(server, request->peer);
    if (queue == NULL || !enqueue_read(server, queue, request, (uint32_t)bytes, reread))
        refuse_read(server, request);
    return false;
}

bool quo_link_turns_is_too_large(const struct quo_server *server, uint64_t peer, size_t bytes)
{
    return takes_turns(server, peer) && bytes > server->overload.limits->bulk.above &&
           !has_room(server, peer, 0);
}

static struct waiting_read *take_next_read(struct quo_link_queue *queue)
{
    return (struct waiting_read *)quo_fair_take_next(&queue->fair, false, 0, NULL, NULL);
}

static void free_queue(struct quo_server *server, struct quo_link_queue *queue)
{
    while (queue->fair.count > 0)
        free_read(queue, take_next_read(queue));
    QUO_CHAIN_REMOVE(server->link_turns.queues, queue);
    free(queue);
}

/* A node is not told when a proxy gives a read up. Such reads would keep the line busy in vain. */
static void refuse_expired_reads(struct quo_server *server, struct quo_link_queue *queue,
                                 uint64_t now_us)
{
    struct quo_fair_item *item = quo_fair_take_expired(&queue->fair, now_us);

    while (item != NULL) {
        struct waiting_read *read = (struct waiting_read *)item;

        item = item->next;
        refuse_read(server, &read->parked->request);
        free_read(queue, read);
    }
}

static void serve_queue(struct quo_server *server, struct quo_link_queue *queue, uint64_t now_us)
{
    if (queue->waiting_bytes > (uint64_t)CROWD_FACTOR * server->overload.limits->unsent_bytes)
        refuse_expired_reads(server, queue, now_us);
    if (now_us >= queue->reserved_until_us)
        queue->reserved = 0;
    while (queue->fair.count > 0 && has_room(server, queue->peer, queue->reserved)) {
        struct waiting_read *read = take_next_read(queue);
        struct quo_data_request *request = &read->parked->request;

        QUO_PROBE(LINK_WAITED);
        request->reserved = QUO_MAX(read->item.cost, unsent_max(server) / REREADS_MAX);
        queue->reserved += request->reserved;
        queue->reserved_until_us = now_us + RESERVED_US;
        quo_overload_warn_proxy(server, queue->peer, read->item.flow, false, read->since_us);
        read->reread(server, request);
        free_read(queue, read);
    }
    if (queue->fair.count == 0)
        free_queue(server, queue);
}

void quo_link_turns_serve(struct quo_server *server)
{
    struct quo_link_turns *turns = &server->link_turns;

    for (struct quo_link_queue *queue = turns->queues, *next; queue != NULL; queue = next) {
        next = queue->next;
        turns->served_us = quo_mono_us(server->env);
        serve_queue(server, queue, turns->served_us);
    }
}

uint64_t quo_link_turns_deadline(const struct quo_server *server)
{
    const struct quo_link_turns *turns = &server->link_turns;

    return turns->queues != NULL ? turns->served_us + QUO_FAIR_SWEEP_US : UINT64_MAX;
}

void quo_link_turns_drop_peer(struct quo_server *server, uint64_t peer)
{
    struct quo_link_queue *queue = find_queue(server, peer);

    if (queue != NULL)
        free_queue(server, queue);
}

void quo_link_turns_free(struct quo_server *server)
{
    while (server->link_turns.queues != NULL)
        free_queue(server, server->link_turns.queues);
}
